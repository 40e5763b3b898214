"""Runs the loop of one rank of a user's algorithm, from one `await` to the next."""

from __future__ import annotations

import contextlib
from collections.abc import Coroutine
from typing import Any

from .. import _library as c
from . import awaits
from .part import Answer
from .worker import Worker


class Program:
    def __init__(
        self, name: str, worker: Worker, loop: Coroutine[Any, Any, None]
    ) -> None:
        self.worker = worker
        self._name, self._rank, self._loop = name, worker._rank, loop
        # `_announced` counts the background collectives that the library has been told
        # about. `_held` is an operation that is held back until it has been told about
        # all.
        self._announced = 0
        self._held: Answer | None = None

    def resume(self, result: c.CCall | None) -> Answer:
        """Takes the result of the latest operation, and returns the next one."""
        collectives = self.worker._collectives
        if result is not None:
            if result.first:
                return collectives.advance(result.first, result)
            self._rank.seconds = result.seconds
        asked, self._held = self._held or self._next(result), None
        if self._announced < collectives.started:
            self._announced += 1
            asked, self._held = Answer(c.START_TASK), asked
        if self._rank.has_used_step_size:
            return asked
        return Answer(asked.operation + c.WITHOUT_STEP_SIZE, *asked[1:])

    def place(self) -> str | None:
        """The source line at which the loop or its helper waits. None after its end."""
        place = None
        call: object = self._loop
        while frame := getattr(call, "cr_frame", None):
            if frame.f_globals.get("__package__") != __package__:
                place = f"{frame.f_code.co_filename}:{frame.f_lineno}"
            call = getattr(call, "cr_await", None)
        return place

    def close(self) -> None:
        # A loop that awaits in `finally` cannot be closed. Ignore that, because its run
        # is over.
        with contextlib.suppress(RuntimeError):
            self._loop.close()

    def _next(self, result: c.CCall | None) -> Answer:
        asked = awaits.resume(self._loop, self._rank, result)
        if self.worker._model is not None:
            self.worker._model.check_parameters()
        if isinstance(asked, Answer):
            return asked
        if asked is not StopIteration:
            raise RuntimeError(
                f"an algorithm can only await the methods of its worker, but {self.place()} awaits something else"
            )
        if not self._rank.has_ended:
            raise RuntimeError(
                f"{self._name}: rank {self.worker.rank} returned at step {self.worker.step}, before"
                " the run's end; loop over all of worker.steps(), or as the worker of a"
                " server, loop indefinitely; await worker.leave() ends one worker"
            )
        return Answer()
