"""Checks that all processes of clock="mpi" compute the same."""

from __future__ import annotations

import contextlib
from typing import Any

import numpy as np

from .. import _processes
from .._arrays import Floats
from .._inspection.sandbox import Impossible, Sandbox
from .._notes import warn
from .code import CALLBACK, Code, difference
from .trials import Trials

_ROUNDING = 1e-4


def require_agreement(code: Code, trials: Trials, *, is_overruled: bool) -> list[str]:
    """Checks that the user's code has the same values in all processes.

    Raises in all processes if a difference affects the results. Otherwise returns
    warnings.
    """
    # Only process 0 calls the callback.
    own = {name: values for name, values in code.values.items() if name != CALLBACK}
    values, times = _processes.of_leader([own, code.start_times])
    finding = difference(own, values)
    if _processes.first_finding(finding):
        steps = None
        with (
            contextlib.closing(Sandbox(trials)) as box,
            contextlib.suppress(Impossible),
        ):
            kinds = box.call(0, Trials.survey, 1, _sketch)
            steps = [result[1] for (trail,) in kinds for result in trail]
        is_harmless, effect = _effect(steps, _processes.of_leader(steps))
        finding = finding and f"{finding}, {effect}"
        if error := _processes.first_finding(None if is_harmless else finding):
            if not is_overruled:
                raise ValueError(
                    f"{error}; all processes need the code, data and first parameters of process 0,"
                    " so seed what is random, and read the rank from worker.rank, or pass ignore_mismatch=True"
                )
            return [f"ignore_mismatch=True has overruled a check: {error}"]
    finding = _processes.first_finding(finding or difference(code.start_times, times))
    if not finding or _processes.is_follower():
        return []
    warn(finding)
    return [finding]


def _sketch(floats: Floats) -> list[float]:
    """Summarises a vector by its norm and a fixed projection of similar size."""
    own = floats.astype(np.float64)
    return [float(np.linalg.norm(own)), float(own @ np.cos(np.arange(own.size) ** 2))]


def _effect(here: Any, there: Any) -> tuple[bool, str]:
    if not (here and there):
        return False, "and no trial could show whether that is only rounding"
    if here == there:
        return True, "but the first steps agree"
    if len(here) == len(there):
        a, b = np.array(here), np.array(there)
        if (abs(a - b) <= _ROUNDING * b[:, :1]).all():
            return True, "but the first steps differ only by rounding"
    return False, "and the first steps differ by more than rounding"
