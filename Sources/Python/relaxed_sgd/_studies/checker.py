"""Checks in a sandbox whether the user's code still reproduces a saved witness."""

from __future__ import annotations

from typing import Any, NamedTuple

from .._comparison import Record
from .._inspection.sandbox import Impossible, Sandbox
from .trials import Trials
from .witness import EVALUATION, SIZES, STEPS, Trail, Witness, first_difference

KEEPS_STATE = "your code keeps state from one run to the next"


class Verdict(NamedTuple):
    # The kinds of trails (see `Witness`) that were compared and found equal.
    equal: tuple[str, ...] = ()
    # Why the other kinds were not compared.
    skipped: str = ""
    mismatch: str = ""


class Checker:
    def __init__(self, trials: Trials, *, is_enabled: bool = True) -> None:
        """Unless it `is_enabled`, the checker calls no code and finds no fault."""
        self._is_enabled = is_enabled
        self._sandbox = Sandbox(trials)
        # Cached verdicts. The key is the compared trail, or for first steps the series
        # and the call.
        self._known: dict[str, Verdict] = {}

    def close(self) -> None:
        self._sandbox.close()

    def verdict(
        self, planned: Any, record: Record, witness: Witness, call: str = ""
    ) -> Verdict:
        """Checks whether the user's code reproduces the witness of a saved run.

        The first steps are checked for only one seed of each series and `call`.
        """
        found, series = Verdict(), planned["series"]
        if not self._is_enabled:
            return found
        # Another version may have saved the record, with other fingerprints.
        identity = {**planned["identity"], "seed": record["identity"]["seed"]}
        record = {**record, "identity": identity}
        for kind in filter(witness.trails.get, (SIZES, EVALUATION, STEPS)):
            key = repr((series, call) if kind == STEPS else witness.trails[kind])
            if key not in self._known:
                self._known[key] = self._compared(kind, series, record, witness)
            equal, skipped, mismatch = self._known[key]
            if mismatch:
                return Verdict(mismatch=mismatch)
            found = Verdict(found.equal + equal, found.skipped or skipped)
        return found

    def verdict_when_repeated(self) -> Verdict:
        """Checks that a second run in the same process gives the same results."""
        if not self._is_enabled:
            return Verdict()
        try:
            pairs = self._sandbox.call(0, Trials.survey, 2)
        except Impossible as reason:
            return Verdict(skipped=str(reason))
        for first, second in pairs:
            if (place := first_difference(first, second)) is not None:
                return Verdict(mismatch=_blame(first, place, STEPS))
        return Verdict()

    def _compared(
        self, kind: str, series: int, record: Record, witness: Witness
    ) -> Verdict:
        task = witness.seconds, Trials.repeat, kind, series, record, witness
        # If the first trial differs, confirm the mismatch with two consecutive trials,
        # which also evaluate the model as a real run does.
        for times in (1, 2):
            try:
                found = self._sandbox.call(*task, times)
            except Impossible as reason:
                return Verdict(skipped=str(reason))
            if (place := first_difference(found[0], witness.trails[kind])) is None:
                return Verdict((kind,))
        assert place is not None
        varies = first_difference(found[0], found[1])
        has_state = varies is not None and varies <= place
        has_changed = any(verdict.mismatch for verdict in self._known.values())
        if has_state and witness.follows_others and not has_changed:
            return Verdict(skipped=KEEPS_STATE)
        return Verdict(mismatch=_blame(found[0], place, kind))


def _blame(trail: Trail, place: int, kind: str) -> str:
    part = trail[place][0] if place < len(trail) else "your code"
    where = ": it returns other step sizes" if kind == SIZES else f" in the {kind}"
    return f"{part} gives other results{where}"
