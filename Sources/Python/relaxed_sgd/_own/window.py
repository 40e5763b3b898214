"""Applies the pushes of a user-defined algorithm to the model of its server."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .. import _library as c
from .part import floats_at, required_parameters, truth_of, write
from .rank import Rank

Apply = Callable[..., object]

# After this many passes per worker without any progress, the loop is taken to be endless.
_MOST_IDLE_PASSES = 1000


class Window:
    """This process's state for the window (the server's model) of one run."""

    def __init__(self, shape: tuple[int, ...]) -> None:
        self._shape = shape
        self._state: dict[str, Any] = {}
        # All ranks share one count, because a rank that lets no time pass keeps the
        # others from running.
        self._idle_passes = self._newest_step = 0

    def apply(self, apply: Apply, message: Any, arrival: c.CCall) -> int:
        """Applies an arrived push, and returns the operation to answer the library with."""
        x = floats_at(arrival.values, arrival.count).reshape(self._shape)
        more = [self._state] if len(required_parameters(apply)) > 4 else []
        result = apply(x, message, arrival.step_size, arrival.number, *more)
        if truth_of(result) is False:
            return c.DROP
        write(x, arrival.values)
        return c.RETURN

    def note_progress(self) -> None:
        """Records that a push has advanced the run, even if the push was lost."""
        self._idle_passes = 0

    def count_pass(self, rank: Rank) -> None:
        if rank.step > self._newest_step:
            self._newest_step, self._idle_passes = rank.step, 0
        self._idle_passes += 1
        if self._idle_passes > (most := _MOST_IDLE_PASSES * rank.workers):
            raise RuntimeError(
                f"no worker has pushed in {most} passes of the loop, or apply has dropped all, so the"
                f' step stays at {rank.step}; with model="window", only push advances the step'
            )
