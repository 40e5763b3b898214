"""Saves the runs of one call, and finds the saved runs that it may reuse."""

from __future__ import annotations

import uuid
from collections import Counter, defaultdict
from typing import Any

from .._fingerprint import fingerprint
from .._runs import Run, add_notes, warn
from .checker import Checker, Verdict
from .code import Code, all_differences, changes
from .records import SAVED_AS, Identity, key_of, runs_in
from .saved import Entry, SavedRuns
from .witness import EVALUATION, SIZES, STEPS, Witness, first_difference

_NOT_RESUMED = (
    "saved runs are kept, but not resumed: {}; ignore_mismatch=True reuses them"
)
_OVERRULED = "ignore_mismatch=True has reused saved runs, although {}"
_POOLED = "ignore_mismatch=True has pooled runs of {} whose code or data may differ: {} of {} seeds are saved runs that failed a check"
_OTHER_VERSION = "another version has saved them, whose checks cannot be compared"


class Archive:
    """Saves and resumes the runs of one call.

    Each saved record gets a label under the key `witness`, derived from what the user's
    code computed. Seeds are averaged together only if their labels are equal.
    """

    def __init__(self, saved: SavedRuns, *, resumes: bool) -> None:
        self._saved = saved
        self._call = uuid.uuid4().hex
        # Remember the earlier runs, because the library overwrites the record file with
        # only the runs of this call.
        self._earlier = runs_in(saved.content()) if resumes else None
        # The saved runs, newest first.
        self.entries = saved.entries()[::-1] if resumes else []
        # For each series, `_labels` has the label of this call's runs, and `_refuted`
        # has the labels of saved runs that failed a check.
        self._labels: dict[object, str | None] = {}
        self._refuted: dict[object, set[str | None]] = defaultdict(set)
        # For each series, the warning for new runs that are averaged with runs that
        # ignore_mismatch has reused.
        self._pooled: dict[object, list[str]] = {}

    def save(self, run: Run, witness: Witness, code: Code) -> None:
        record = run.record
        series = key_of(record["identity"], "seed")
        add_notes(record, self._pooled.get(series, []), are_warnings=True)
        if any(witness.trails.values()):
            label = self._labels.get(series)
            refuted = () if label else self._refuted[series]
            record["witness"] = label or _label(witness)
            # A run with different results needs a different label, so that it gets its
            # own file.
            while record["witness"] in refuted or self._is_taken(record, witness):
                record["witness"] = fingerprint(record["witness"])
            self._labels[series] = record["witness"]
        values = code.values_of(record["identity"])
        self._saved.save(run, Entry(record, values, witness, self._call))

    def close(self, runs: list[Run]) -> None:
        """Completes the record, after the library has written it."""
        try:
            self._saved.amend_record([run.record for run in runs], self._earlier)
        except OSError as error:
            warn(f"json: the record is incomplete, but load finds all runs: {error}")

    def resume(
        self, plan: list[Any], code: Code, checker: Checker | None, *, overrules: bool
    ) -> tuple[dict[int, Run], list[str]]:
        """Returns the saved runs to reuse, by their index in the plan, and notes."""
        series = defaultdict(list)
        for place, planned in enumerate(plan):
            series[key_of(planned["identity"], "seed")].append(place)
        runs: dict[int, Run] = {}
        compared: Counter[str] = Counter()
        notes = []
        for key, places in series.items():
            entries = self._closest_first(plan[places[0]]["identity"], code)
            overruled = {}
            for place in places:
                identity = plan[place]["identity"]
                seed = identity["seed"]
                own = [e for e in entries if e.record["identity"]["seed"] == seed]
                mismatches: list[str] = []
                # Check the saved runs of other seeds, too. That decides whether a new
                # run is averaged with them.
                for entry in own if overrules and own else own + entries:
                    verdict = self._verdict(
                        entry, plan[place], code, checker, overrules
                    )
                    if not verdict.mismatch:
                        if entry in own and (run := self._saved.load(entry.record)):
                            runs[place] = run
                            compared[_compared(verdict, identity)] += 1
                        mismatches = []
                        break
                    mismatches.append(verdict.mismatch)
                if mismatches and not overrules:
                    notes.append(_NOT_RESUMED.format(mismatches[0]))
                elif mismatches and own and (run := self._saved.load(own[0].record)):
                    notes.append(_OVERRULED.format(mismatches[0]))
                    add_notes(run.record, notes[-1:], are_warnings=True)
                    # Only this call's record changes. The saved file stays as it is.
                    run.record[SAVED_AS] = run.record["identity"]
                    overruled[place] = (
                        key_of(run.record[SAVED_AS], "seed"),
                        run.record.get("witness"),
                    )
                    run.record["identity"] = identity
                    self._labels.setdefault(key, run.record.get("witness"))
                    runs[place] = run
            if len({overruled.get(place) for place in places}) > 1:
                name = runs[min(overruled)].algorithm
                notes.append(_POOLED.format(name, len(overruled), len(places)))
                self._pooled[key] = notes[-1:]
                for place in overruled:
                    add_notes(runs[place].record, notes[-1:], are_warnings=True)
                warn(notes[-1])
        if (note := _NOT_RESUMED.format(_OTHER_VERSION)) in notes:
            # Warn at once, so that the user can still stop before the runs are
            # repeated.
            warn(note)
        if compared and code.sampled:
            notes.append(f"the fingerprint only samples {', '.join(code.sampled[:4])}")
        checks = "".join(f"; {count} had {text}" for text, count in compared.items())
        return runs, [f"resuming: {len(runs)} of {len(plan)} runs{checks}", *notes]

    def _closest_first(self, identity: Identity, code: Code) -> list[Entry]:
        """The saved runs with these settings, most similar code first, then newest first."""
        values, settings = code.values_of(identity), _settings(identity)

        def distance(entry: Entry) -> tuple[int, int, int]:
            changed = changes(values, entry.values)
            unknown = sum(not entry.values.get(part) for part in values)
            return unknown, len(changed), sum(map(len, changed.values()))

        alike = (e for e in self.entries if _settings(e.record["identity"]) == settings)
        return sorted(alike, key=distance)

    def _verdict(
        self,
        entry: Entry,
        planned: Any,
        code: Code,
        checker: Checker | None,
        overrules: bool,
    ) -> Verdict:
        series = key_of(planned["identity"], "seed")
        if series != key_of(entry.record["identity"], "seed"):
            values = code.values_of(planned["identity"])
            form = "now {}, saved {}" if overrules else "{}, not {}"
            if change := all_differences(values, entry.values, form):
                return Verdict(
                    mismatch=f"{change}, compared with the closest saved run"
                )
            return Verdict(
                mismatch="a fingerprint is missing" if entry.call else _OTHER_VERSION
            )
        verdict = Verdict()
        if checker is not None:
            verdict = checker.verdict(planned, entry.record, entry.witness, entry.call)
        if verdict.mismatch:
            self._refuted[series].add(entry.record.get("witness"))
            return Verdict(mismatch=f"{verdict.mismatch} than in the saved run")
        self._labels.setdefault(series, entry.record.get("witness"))
        return verdict

    def _is_taken(self, record: Any, witness: Witness) -> bool:
        """Whether saving would overwrite a run with other results."""
        entry = self._saved.entry(self._saved.path(record))
        return entry is not None and any(
            first_difference(trail, entry.witness.trails.get(kind, [])) is not None
            for kind, trail in witness.trails.items()
        )


def _settings(identity: Identity) -> object:
    return key_of(identity, "seed", "problem", "code", "version")


def _label(witness: Witness) -> str:
    """Hashes the results that all seeds share, ignoring run length and rounding."""
    losses = [f"{loss:.3g}" for _, loss in witness.trails[EVALUATION]]
    return fingerprint([losses, [block[1] for block in witness.trails[SIZES][:1]]])


def _compared(verdict: Verdict, identity: Identity) -> str:
    has_code = identity.keys() & {"problem", "code"}
    *others, last = "settings", "fingerprint" if has_code else "data", *verdict.equal
    text = f"the same {', '.join(others)} and {last}"
    if STEPS in verdict.equal:
        text += " (of one seed in each series)"
    if verdict.skipped:
        text += f" (a check was skipped: {verdict.skipped})"
    return text
