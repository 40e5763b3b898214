"""Saves the runs of one call, and finds the saved runs that it may reuse."""

from __future__ import annotations

import uuid
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from .._fingerprint import VERSION
from .._notes import add_notes, warn
from .._runs import Run
from .candidates import Candidates
from .checker import KEEPS_STATE, Checker, Verdict
from .code import Code
from .labels import Labels
from .records import RESUMED_BY, SAVED_AS, Identity, has_code, key_of, runs_in
from .saved import Entry, SavedRuns
from .witness import STEPS, Witness

_NOT_RESUMED = (
    "saved runs are kept, but not resumed: {}; ignore_mismatch=True reuses them"
)
_NOT_POOLED = "the new seeds are not averaged with those of an earlier call: {}"
_OVERRULED = "ignore_mismatch=True has reused saved runs, although {}"
_POOLED = "ignore_mismatch=True has pooled runs of {} whose code or data may differ: {} of {} seeds are saved runs that failed a check"
_UNCHECKED = (
    "saved runs may have other code than this call, because a check could not run: {}"
)
_OTHER_DEFAULTS = "saved runs are kept, but not resumed: their version had another {}"
_OTHER_VERSION = "saved runs are reused without comparing their code, because another version of relaxed_sgd or Python may have saved them; if your code has changed, give json another name"


class Archive:
    """Saves and resumes the runs of one call."""

    def __init__(self, saved: SavedRuns, *, resumes: bool, overrules: bool) -> None:
        self._saved = saved
        self._overrules = overrules
        self._call = uuid.uuid4().hex
        # Remember the earlier runs, because the library overwrites the record file with
        # only the runs of this call.
        self._earlier = runs_in(saved.content()) if resumes else None
        self._candidates = None
        if self._earlier is not None:
            self._candidates = Candidates(saved, self._earlier)
        self._labels = Labels(saved)
        # For each series, the warnings for new runs that are averaged with runs that
        # have not passed their checks.
        self._pooled: dict[object, list[str]] = defaultdict(list)
        self._notes: list[str] = []
        # The number of reused runs, by the text that says what was compared.
        self._compared: Counter[str] = Counter()

    def save(self, run: Run, witness: Witness, code: Code) -> None:
        identity = run.record["identity"]
        add_notes(run.record, self._pooled[key_of(identity, "seed")], are_warnings=True)
        entry = Entry(run.record, code.values_of(identity), witness, self._call)
        self._labels.give(entry)
        self._saved.save(run, entry)

    def close(self, runs: list[Run]) -> None:
        """Completes the record, after the library has written it."""
        try:
            for run in runs:
                self._saved.update(run)
            self._saved.amend_record([run.record for run in runs], self._earlier)
        except (OSError, RuntimeError) as error:
            warn(f"json: the record is incomplete, but load finds all runs: {error}")

    def resume(
        self, plan: list[Any], code: Code, checker: Checker
    ) -> tuple[dict[int, Run], list[str]]:
        """Returns the saved runs to reuse, by their index in the plan, and notes.

        Without `resumes` it reuses none, and only decides which seeds are averaged.
        """
        series: dict[object, dict[int, Any]] = defaultdict(dict)
        for place, planned in enumerate(plan):
            series[key_of(planned["identity"], "seed")][place] = planned
        runs: dict[int, Run] = {}
        for own in series.values():
            if self._candidates is not None:
                runs.update(self._resume_series(own, self._candidates, code, checker))
            missing = [planned for place, planned in own.items() if place not in runs]
            if missing and not self._overrules:
                self._check_other_seeds(missing, checker)
        if self._candidates is None or not self._candidates.entries:
            return runs, self._notes
        checks = "".join(f"; {n} had {text}" for text, n in self._compared.items())
        return runs, [
            f"resuming: {len(runs)} of {len(plan)} runs{checks}",
            *self._notes,
        ]

    def _resume_series(
        self, plan: dict[int, Any], candidates: Candidates, code: Code, checker: Checker
    ) -> dict[int, Run]:
        identity = next(iter(plan.values()))["identity"]
        series = key_of(identity, "seed")
        entries = candidates.closest_first(identity, code)
        form = "now {}, saved {}" if self._overrules else "{}, not {}"
        objection = partial(
            candidates.objection, identity=identity, code=code, form=form
        )
        runs: dict[int, Run] = {}
        # The series and the label of each run that ignore_mismatch has reused.
        overruled = {}
        for place, planned in plan.items():
            seed = planned["identity"]["seed"]
            own = [e for e in entries if e.record["identity"]["seed"] == seed]
            # Check the saved runs of other seeds, too. That decides whether a new run
            # is averaged with them.
            tried = own if self._overrules and own else own + entries
            entry, verdict = self._first_match(tried, planned, objection, checker)
            if entry is not None:
                doubts = self._doubts(verdict, series)
                if entry in own and (run := self._saved.load(entry.record)):
                    add_notes(run.record, doubts, are_warnings=True)
                    runs[place] = self._reused(run, planned["identity"], verdict)
            elif tried and not self._overrules:
                self._notes.append(_NOT_RESUMED.format(verdict.mismatch))
            elif own and (run := self._saved.load(own[0].record)):
                self._notes.append(_OVERRULED.format(verdict.mismatch))
                add_notes(run.record, self._notes[-1:], are_warnings=True)
                saved_series = key_of(run.record["identity"], "seed")
                overruled[place] = saved_series, run.record.get("witness")
                self._labels.join(series, run.record)
                runs[place] = _renamed(run, planned["identity"])
        if not entries and (cause := candidates.changed_default(identity)):
            self._notes.append(_OTHER_DEFAULTS.format(cause))
        if len({overruled.get(place) for place in plan}) > 1:
            name = runs[min(overruled)].algorithm
            text = _POOLED.format(name, len(overruled), len(plan))
            self._pooled[series].append(text)
            for place in overruled:
                add_notes(runs[place].record, [text], are_warnings=True)
            self._warn(text)
        return runs

    def _check_other_seeds(self, missing: list[Any], checker: Checker) -> None:
        verdicts = self._labels.check_other_seeds(missing, checker)
        for verdict in verdicts[-1:]:
            if verdict.mismatch:
                self._notes.append(_NOT_POOLED.format(verdict.mismatch))
            self._doubts(verdict, key_of(missing[0]["identity"], "seed"))

    def _doubts(self, verdict: Verdict, series: object) -> list[str]:
        """Warns if a check was skipped. Returns the warnings for the records."""
        if not verdict.skipped:
            return []
        text = _UNCHECKED.format(verdict.skipped)
        self._pooled[series].append(text)
        # Code with state is valid, and no check can decide it. Its own category lets
        # users silence this warning alone.
        category = RuntimeWarning if verdict.skipped == KEEPS_STATE else UserWarning
        self._warn(text, category, can_be_overruled=True)
        return [text]

    def _reused(self, run: Run, identity: Identity, verdict: Verdict) -> Run:
        """Counts a run that no check has refuted, and gives it today's identity."""
        is_same = run.record["identity"] == identity
        self._compared[_compared(verdict, identity, has_same_code=is_same)] += 1
        if is_same:
            return run
        add_notes(run.record, [_OTHER_VERSION], are_warnings=True)
        self._warn(_OTHER_VERSION, can_be_overruled=True)
        run.record[RESUMED_BY] = VERSION
        return _renamed(run, identity)

    def _warn(
        self,
        text: str,
        category: type[Warning] = UserWarning,
        *,
        can_be_overruled: bool = False,
    ) -> None:
        """Warns at once, so that the user can still stop the call."""
        if text not in self._notes:
            self._notes.append(text)
            if not (can_be_overruled and self._overrules):
                warn(text, category)

    def _first_match(
        self,
        entries: Iterable[Entry],
        planned: Any,
        objection: Callable[[Entry], str],
        checker: Checker,
    ) -> tuple[Entry | None, Verdict]:
        """The first entry that no check refutes. Otherwise None, and the first mismatch."""
        first = ""
        for entry in entries:
            if not (mismatch := objection(entry)):
                verdict = self._labels.check(entry, planned, checker)
                if not verdict.mismatch:
                    return entry, verdict
                mismatch = f"{verdict.mismatch} than in the saved run"
            first = first or mismatch
        return None, Verdict(mismatch=first)


def _renamed(run: Run, identity: Identity) -> Run:
    """Gives a run another identity in this call's record. Its file stays as it is."""
    run.record[SAVED_AS] = run.record["identity"]
    run.record["identity"] = identity
    return run


def _compared(verdict: Verdict, identity: Identity, *, has_same_code: bool) -> str:
    inputs = ["fingerprint" if has_code(identity) else "data"] if has_same_code else []
    *others, last = "settings", *inputs, *verdict.equal
    text = f"the same {', '.join(others)}{' and ' * bool(others)}{last}"
    if STEPS in verdict.equal:
        text += " (of one seed in each series)"
    if verdict.skipped:
        text += f" (a check was skipped: {verdict.skipped})"
    return text
