"""Records a run's witness from the results that the run computes anyway."""

from __future__ import annotations

import math
import sys
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import numpy as np

from .. import _library as c
from .. import _randomness
from .._arrays import Floats
from .._computer import Figures
from .._inspection.checksum import crc, sample_at
from .._own.part import Answer
from .._session import Observer, Session
from .code import Code
from .witness import EVALUATION, LOSSES, SIZES, STEPS, Trail, Witness

_STEPS = 3
# Limits on the recording. They apply to a loop that never exchanges anything, and to
# runs with very many workers.
_MOST_STEPS = 1024
_MOST_RESULTS = 4096
# The latest steps by rank when the library has just timed a minibatch. It does that on
# rank 0 alone, and stops at step 10.
_MEASURED = {0: 10}
_EXCHANGES = (c.SUM, c.MIX, c.SEND, c.PUSH, c.PUSH_OWN)


class Watch(Observer):
    """Follows a run for three steps, and for a whole step after each own part has acted.

    An algorithm acts by its first exchange after a gradient. `upcoming` returns the run of the
    plan that the library makes next.
    """

    def __init__(
        self,
        session: Session,
        code: Code,
        upcoming: Callable[[], Any],
        describe: Any = crc,
    ) -> None:
        self._x0 = None if session.problem is None else session.problem.x0
        self._parts = list(zip(session.parts.all, code.fingerprints[1:]))
        self._is_steered = code.callback_steers
        self._upcoming = upcoming
        self._describe = describe
        self._sizes: Trail = []
        self._losses: Trail = []
        self._began = time.monotonic()
        # The time until the last result, from which a check derives its time limit.
        self._seconds = 0.0
        # The instance of the user's loop that is running. A step size search makes one
        # for each trial.
        self._loop: int | None = None
        self._follows_others = self._has_gradient = False
        self._restart()

    def witness(self, planned: Any, record: Any) -> Witness:
        """Returns the witness of the run that has just finished."""
        is_repeatable = (
            planned["identity"]["clock"] == "virtual" or record["deterministic"]
        )
        # With a built-in model, only a user-defined loop shows where a search ends and
        # the run begins.
        has_search = any(map(record.get, ("tuning", "pilot")))
        is_alone = self._x0 is not None or self._models or not has_search
        # Checks never call the callback, so they cannot repeat steps that the callback
        # has changed.
        has_steps = is_repeatable and is_alone and not self._is_steered
        steps = self.steps if has_steps and planned is self._run else []
        torch = sys.modules.get("torch")
        return Witness(
            {SIZES: self._sizes, EVALUATION: self._losses, STEPS: steps},
            self._seconds,
            torch.get_num_threads() if torch else 0,
            self._follows_others,
            limits_threads=True,
        )

    def figures(
        self, compute: Callable[[], Figures], x: Floats, is_test: bool
    ) -> Figures:
        if self._has_gradient or self._x0 is None:
            return compute()
        here, first = (sample_at(own.ctypes.data, x.size) for own in (x, self._x0))
        figures, generators = _randomness.drawn_from(compute)
        if (
            np.allclose(here, first, atol=0)
            and not generators
            and math.isfinite(figures["loss"])
        ):
            self._losses.append([LOSSES[is_test], float(figures["loss"])])
            self._seconds = time.monotonic() - self._began
        return figures

    def gradient(self, request: c.CRequest) -> None:
        if request.step == 0 and self._minibatches == _MEASURED:
            self._restart()
        self._has_gradient = True
        is_new = self._minibatches.get(request.rank) != request.step
        self._minibatches[request.rank] = request.step
        if not self.has_ended and self._x0 is not None:
            self._add(self._mover, sample_at(request.x, self._x0.size))
            self._add("the gradient", sample_at(request.gradient, self._x0.size))
            if is_new and not self._models:
                self._begin_step(request.rank)

    def answered(self, call: c.CCall, answer: Answer) -> None:
        if call.kind == c.FINISHED:
            self._sizes = []
            self._follows_others = True
        elif call.kind == c.START and call.instance != self._loop:
            self._loop = call.instance
            self._restart()
        if call.kind in (c.PLAN, c.BEGIN, c.FINISHED):
            self._losses = []
            self._began = time.monotonic()
            self._restart()
        elif call.kind == c.STEP_SIZES:
            name = self._parts[call.part][0].name
            sizes = crc(sample_at(call.values, call.count))
            self._sizes.append([name, sizes, call.first, call.count])
        elif not self.has_ended and call.kind <= c.RESUME:
            self._follow_part(call, answer.operation % c.FIXED_SIZE, answer.real)

    def _restart(self) -> None:
        """Discards the steps so far. They belong to another run, a search or a measurement."""
        self._follows_others |= self._has_gradient
        self._has_gradient = False
        self._run = self._upcoming()
        identity = self._run["identity"] if self._run else {}
        is_single = identity.get("workers") == "1" and identity["clock"] != "mpi"
        self.has_ended = not (identity.get("clock") == "virtual" or is_single)
        self.steps: Trail = []
        used = (own for part, own in self._parts if part.facts["kind"] != c.SCHEDULE)
        # The fingerprints of the run's user-defined parts that have not acted yet.
        self._awaited = {own for own in used if own in identity.get("code", "")}
        # The part that is blamed if x differs, unless an earlier result points to
        # another.
        self._mover = "the algorithm"
        # For each rank of a user-defined loop: the address and the length of its x.
        self._models: dict[int, tuple[int, int]] = {}
        # By rank: the step of its latest gradient.
        self._minibatches: dict[int, int] = {}
        # The steps that each rank has begun. `_begun_later` counts only the steps after
        # all parts have acted.
        self._begun: Counter[object] = Counter()
        self._begun_later: Counter[object] = Counter()
        self._is_past_first_steps = False

    def _follow_part(self, call: c.CCall, operation: int, real: float) -> None:
        part, fingerprint = self._parts[call.part]
        if call.kind == c.START:
            self._mover = part.name
            self._models[call.rank] = call.values, call.count
        self._has_gradient |= operation == c.COMPUTE_GRADIENT
        if call.kind in (c.STEP, c.DECODE):
            self._awaited.discard(fingerprint)
            self._add(part.name, sample_at(call.values or 0, call.count))
            if not self._models and self._x0 is None:
                self._begin_step((call.part, call.instance))
        elif operation in _EXCHANGES and self._has_gradient:
            self._awaited.discard(fingerprint)
        elif operation == c.COMPUTE:
            self._add(part.name, np.array([real], np.float32))
        elif operation == c.NEXT_STEP:
            self._add(part.name, sample_at(*self._models[call.rank]))
            self._begin_step(call.rank)

    def _begin_step(self, rank: object) -> None:
        self._begun[rank] += 1
        self._begun_later[rank] += not self._awaited
        self._is_past_first_steps = self._begun[rank] > _STEPS
        most = _STEPS if self._begun_later[rank] > 1 else _MOST_STEPS
        self.has_ended = self._begun[rank] > most or len(self.steps) >= _MOST_RESULTS

    def _add(self, part: str, floats: Floats) -> None:
        # Skip later steps while waiting for a part to act. Their effect shows in the
        # next recorded x.
        if not (self._is_past_first_steps and self._awaited):
            self.steps.append([part, self._describe(floats)])
            self._seconds = time.monotonic() - self._began
