"""Checks that all processes of clock="mpi" compute the same."""

from __future__ import annotations

import warnings

from .. import _processes
from .code import CALLBACK, Code, difference
from .witness import Witness
from .witnesses import Witnesses


def require_agreement(code: Code, witnesses: Witnesses, *, saves: bool) -> list[str]:
    """Raises in all processes if both a value and a witness differ. Otherwise returns notes.

    Process 0 needs the witnesses if it `saves`. All make the trials, because the user's code
    may communicate by itself.
    """
    # Only process 0 calls the callback.
    own = {name: values for name, values in code.values.items() if name != CALLBACK}
    values, times, saves = _processes.of_leader([own, code.start_times, saves])
    value, behaviour = difference(own, values), None
    if _processes.first_finding(value) or saves:
        found = witnesses.of_all()
        expected = _processes.of_leader([vars(witness) for witness in found])
        differences = (a.difference(Witness(**b)) for a, b in zip(found, expected))
        behaviour = next(filter(None, differences), None)
        agrees = not behaviour and any(witness.digest for witness in found)
        if error := _processes.first_finding(None if agrees else value):
            raise ValueError(
                f"{error}; all processes need the code, data and first parameters of process 0,"
                " so seed what is random, and read the rank from worker.rank"
            )
    finding = _processes.first_finding(
        f"{value}, but the first steps agree"
        if value
        else behaviour or difference(code.start_times, times)
    )
    if not finding or _processes.is_follower():
        return []
    warnings.warn(finding, stacklevel=6)
    return [finding]
