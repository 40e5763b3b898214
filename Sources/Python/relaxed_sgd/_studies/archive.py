"""Saves the runs of one call, and finds the saved runs that it may reuse."""

from __future__ import annotations

import uuid
from collections import Counter, defaultdict
from typing import Any

from .._fingerprint import fingerprint
from .._runs import Run, add_notes, warn
from .checker import Checker, Verdict
from .code import Code, difference
from .records import Identity, key_of, runs_in
from .saved import Entry, SavedRuns
from .witness import EVALUATION, SIZES, STEPS, Witness, first_difference

_NOT_RESUMED = (
    "saved runs are kept, but not resumed: {}; ignore_mismatch=True reuses them"
)
_OVERRULED = "ignore_mismatch=True has reused saved runs, although {}"
_OTHER_VERSION = "another version has saved them, whose checks cannot be compared"


class Archive:
    """A record's `witness` is a label. Seeds are pooled only if they have the same one."""

    def __init__(self, saved: SavedRuns, *, resumes: bool) -> None:
        self._saved = saved
        self._call = uuid.uuid4().hex
        # The library replaces the record with one that has only the runs of this call.
        self._earlier = runs_in(saved.content()) if resumes else None
        # The newest first.
        self.entries = saved.entries()[::-1] if resumes else []
        # By series: the label of this call's runs, and those whose runs have failed a check.
        self._labels: dict[object, str | None] = {}
        self._refuted: dict[object, set[str | None]] = defaultdict(set)

    def save(self, run: Run, witness: Witness, code: Code) -> None:
        record = run.record
        if any(witness.trails.values()):
            series = key_of(record["identity"], "seed")
            label = self._labels.get(series)
            refuted = () if label else self._refuted[series]
            record["witness"] = label or _label(witness)
            # A run that computes something else needs another label and another file.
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
        """The runs to reuse by their places, and notes."""
        alike = defaultdict(list)
        for entry in self.entries:
            alike[_settings(entry.record["identity"])].append(entry)
        runs: dict[int, Run] = {}
        compared: Counter[str] = Counter()
        notes = []
        for place, planned in enumerate(plan):
            identity = planned["identity"]
            entries = alike[_settings(identity)]
            own = [
                e for e in entries if e.record["identity"]["seed"] == identity["seed"]
            ]
            mismatches: list[str] = []
            # The verdict on another seed says whether a new run is pooled with it.
            for entry in own + entries:
                verdict = self._verdict(entry, planned, code, checker)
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
                runs[place] = self._adopted(run, own[0], identity, code)
        if (note := _NOT_RESUMED.format(_OTHER_VERSION)) in notes:
            # The user can still decide before the runs are made again.
            warn(note)
        if compared and code.sampled:
            notes.append(f"the fingerprint only samples {', '.join(code.sampled[:4])}")
        checks = "".join(f"; {count} had {text}" for text, count in compared.items())
        return runs, [f"resuming: {len(runs)} of {len(plan)} runs{checks}", *notes]

    def _verdict(
        self, entry: Entry, planned: Any, code: Code, checker: Checker | None
    ) -> Verdict:
        series = key_of(planned["identity"], "seed")
        if series != key_of(entry.record["identity"], "seed"):
            change = difference(code.values_of(planned["identity"]), entry.values)
            usual = "a fingerprint is missing" if entry.call else _OTHER_VERSION
            return Verdict(mismatch=change or usual)
        verdict = Verdict()
        if checker is not None:
            verdict = checker.verdict(planned, entry.record, entry.witness, entry.call)
        if verdict.mismatch:
            self._refuted[series].add(entry.record.get("witness"))
        else:
            self._labels.setdefault(series, entry.record.get("witness"))
        return verdict

    def _adopted(self, run: Run, entry: Entry, identity: Identity, code: Code) -> Run:
        """Files a copy of a saved run under this call's fingerprints."""
        run.record["identity"] = identity
        self._labels.setdefault(key_of(identity, "seed"), run.record.get("witness"))
        if identity != entry.record["identity"]:
            replaces = self._saved.path(entry.record).name
            entry = entry._replace(values=code.values_of(identity), replaces=replaces)
        self._saved.save(run, entry)
        return run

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
    """A hash of the results that all seeds share. It ignores a run's length, and rounding."""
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
