"""Decides which seeds of different calls are averaged together."""

from __future__ import annotations

import functools
from collections import defaultdict
from typing import Any

from .._comparison import Record
from .._fingerprint import fingerprint
from .checker import Checker, Verdict
from .records import has_code, key_of
from .saved import Entry, SavedRuns
from .witness import EVALUATION, SIZES, STEPS, Witness, first_difference


class Labels:
    """Gives each record a label under the key `witness`, by what the user's code computed.

    Seeds are averaged together only if their labels are equal.
    """

    def __init__(self, saved: SavedRuns) -> None:
        self._saved = saved
        # For each series, `_own` has the label of this call's runs, and `_refuted` has
        # the labels of earlier runs that failed a check.
        self._own: dict[object, str | None] = {}
        self._refuted: dict[object, set[str | None]] = defaultdict(set)

    @functools.cached_property
    def _nearby(self) -> list[Entry]:
        return [e for e in self._saved.nearby_entries() if "witness" in e.record]

    def join(self, series: object, record: Record) -> None:
        """Gives new runs of the series the label of this record, unless they have one."""
        self._own.setdefault(series, record.get("witness"))

    def check(self, entry: Entry, planned: Any, checker: Checker) -> Verdict:
        """Checks an earlier run. The verdict decides whether new runs get its label."""
        series = key_of(planned["identity"], "seed")
        verdict = checker.verdict(planned, entry.record, entry.witness, entry.call)
        if verdict.mismatch:
            self._refuted[series].add(entry.record.get("witness"))
        else:
            self.join(series, entry.record)
        return verdict

    def check_other_seeds(self, missing: list[Any], checker: Checker) -> list[Verdict]:
        """Checks the earlier runs with which the `missing` runs of one series would be averaged.

        Only the first steps need a check. The label itself covers the rest of a witness.
        """
        series = key_of(missing[0]["identity"], "seed")
        if series in self._own or not has_code(missing[0]["identity"]):
            return []
        by_label = defaultdict(list)
        for entry in self._nearby:
            is_alike = key_of(entry.record["identity"], "seed") == series
            if is_alike and entry.witness.trails.get(STEPS):
                by_label[entry.record["witness"]].append(entry)
        verdicts = []
        for label, entries in by_label.items():
            seeds = {entry.record["identity"]["seed"] for entry in entries}
            # `give` compares runs with equal seeds directly, which needs no process.
            is_repeated = all(run["identity"]["seed"] in seeds for run in missing)
            is_decided = series in self._own or label in self._refuted[series]
            if not (is_repeated or is_decided):
                verdicts.append(self.check(entries[0], missing[0], checker))
        return verdicts

    def give(self, entry: Entry) -> None:
        """Labels the record of a new run."""
        record, witness = entry.record, entry.witness
        if not any(witness.trails.values()):
            return
        series = key_of(record["identity"], "seed")
        label = self._own.get(series)
        refuted = () if label else self._refuted[series]
        record["witness"] = label or _first_label(witness)
        # A run with different results needs a different label, so that it gets its own
        # file.
        while record["witness"] in refuted or self._is_taken(entry, bool(label)):
            record["witness"] = fingerprint(record["witness"])
        self._own[series] = record["witness"]

    def _is_taken(self, entry: Entry, is_settled: bool) -> bool:
        """Whether a run with this identity and label has had other results.

        Runs of other studies count only until the label of the series is settled.
        """
        keys = "identity", "witness"
        earlier = [self._saved.entry(self._saved.path(entry.record))]
        if not is_settled:
            earlier += (
                other
                for other in self._nearby
                if all(other.record[key] == entry.record[key] for key in keys)
            )
        return any(
            first_difference(trail, other.witness.trails.get(kind, [])) is not None
            for other in filter(None, earlier)
            for kind, trail in entry.witness.trails.items()
        )


def _first_label(witness: Witness) -> str:
    """Hashes the results that all seeds share, ignoring run length and rounding."""
    losses = [f"{loss:.3g}" for _, loss in witness.trails[EVALUATION]]
    return fingerprint([losses, [block[1] for block in witness.trails[SIZES][:1]]])
