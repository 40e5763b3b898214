"""Takes down what the user's code computes in the first steps of a run."""

from __future__ import annotations

import ctypes
import hashlib
import zlib
from collections import Counter
from collections.abc import Callable, Sequence

from .. import _library as c
from .._computer import Figures
from .._job import Job
from .._own.part import Answer, Part

_STEPS = 3
# For a loop that never exchanges anything.
_MOST_STEPS = 1024
_LONGEST_TRAIL = 512
_EXCHANGES = (c.SUM, c.MIX, c.SEND, c.PUSH, c.PUSH_OWN)


class Witness:
    """A checksum of results. `trail` has the first of them apart, each with its part's name."""

    def __init__(self, digest: str = "", trail: Sequence[tuple[str, int]] = ()) -> None:
        self.digest, self.trail = digest, list(trail)

    def add(self, part: str, checksum: int) -> None:
        self.digest = hashlib.sha256(f"{self.digest}{checksum}".encode()).hexdigest()[
            :16
        ]
        if len(self.trail) < _LONGEST_TRAIL:
            self.trail.append((part, checksum))

    def difference(self, other: Witness) -> str | None:
        """Names the part whose result differs first. None if all are equal."""
        if self.digest == other.digest:
            return None
        parts = (a[0] for a, b in zip(self.trail, other.trail) if a[1] != b[1])
        return f"{next(parts, 'your code')} gives other results in the first steps"


class Watch:
    """Follows one run for three steps, and until a whole step after each own part has acted.

    An algorithm acts by its first exchange after a gradient. `parts` come with their fingerprints,
    and `code` has those of the run. `count` is d for an own problem, and otherwise 0.
    """

    def __init__(
        self, parts: Sequence[tuple[Part, str]], code: str, count: int
    ) -> None:
        self.witness, self.has_ended = Witness(), False
        self._parts, self._count = parts, count
        used = [(part, own) for part, own in parts if own in code]
        self._awaited = {own for part, own in used if part.facts["kind"] != c.SCHEDULE}
        self._has_gradient = False
        # The part that has changed x, unless an earlier result shows another.
        self._mover = next(
            (p.name for p, _ in used if p.facts["kind"] == c.SCHEDULE), "the algorithm"
        )
        # By the rank of an own loop: the address and the bytes of its x.
        self._models: dict[int, tuple[int, int]] = {}
        self._minibatches: dict[int, int] = {}
        # The steps that each rank has begun: all, and those since no part is awaited.
        self._steps: Counter[object] = Counter()
        self._later_steps: Counter[object] = Counter()

    def figures(self, figures: Figures) -> None:
        if not self._has_gradient:
            self.witness.add("the loss", zlib.crc32(f"{figures['loss']:.6g}".encode()))

    def gradient(self, request: c.CRequest) -> None:
        if request.rank == c.NO_RANK:
            return
        self._has_gradient = True
        self._add(self._mover, request.x, 4 * self._count)
        self._add("the gradient", request.gradient, 4 * self._count)
        if not self._models and self._minibatches.get(request.rank) != request.step:
            self._minibatches[request.rank] = request.step
            self._begin_step(request.rank)

    def call(self, call: c.CCall, answer: Answer) -> None:
        if call.kind in (c.START, c.RESUME):
            self._follow_loop(call, answer.operation % c.FIXED_SIZE)
        # Step sizes are asked for in advance. With an own problem, x shows them.
        elif call.kind in (c.STEP, c.DECODE) or (
            call.kind == c.STEP_SIZES and not self._count
        ):
            part, fingerprint = self._parts[call.part]
            self._add(part.name, call.values, 4 * call.count)
            self._awaited.discard(fingerprint)
            if not (self._models or self._count):
                self._begin_step((call.part, call.instance))

    def _follow_loop(self, call: c.CCall, operation: int) -> None:
        part, fingerprint = self._parts[call.part]
        if call.kind == c.START:
            self._mover, self._models[call.rank] = (
                part.name,
                (call.values, 4 * call.count),
            )
        self._has_gradient |= operation == c.COMPUTE_GRADIENT
        if operation in _EXCHANGES and self._has_gradient:
            self._awaited.discard(fingerprint)
        if operation == c.NEXT_STEP:
            self._add(part.name, *self._models[call.rank])
            self.witness.add(part.name, zlib.crc32(repr(call.seconds).encode()))
            self._begin_step(call.rank)

    def _begin_step(self, rank: object) -> None:
        self._steps[rank] += 1
        self._later_steps[rank] += not self._awaited
        self.has_ended = self._steps[rank] > (
            _STEPS if self._later_steps[rank] > 1 else _MOST_STEPS
        )

    def _add(self, part: str, address: int, length: int) -> None:
        memory = (ctypes.c_char * length).from_address(address or 0)
        self.witness.add(part, zlib.crc32(memory))


class WatchedJob(Job):
    """Shows its replies to a watch.

    `choose` gets each call about whole runs, and returns the watch for what follows.
    `on_end` is called when a watch has seen enough.
    """

    def __init__(
        self,
        choose: Callable[[int], Watch | None],
        on_end: Callable[[], None] = lambda: None,
    ) -> None:
        super().__init__()
        self._choose, self._on_end = choose, on_end
        self._watch: Watch | None = None
        # On the virtual clock, one thread answers all calls.
        self._call = c.CCall()

    def reply_and_take(self, rank: int, seconds: float, request: c.CRequest) -> int:
        if self._watch is not None:
            self._watch.gradient(request)
            self._check(self._watch)
        return super().reply_and_take(rank, seconds, request)

    def reply_figures(self, request: c.CRequest, figures: Figures) -> None:
        if self._watch is not None:
            self._watch.figures(figures)
        super().reply_figures(request, figures)

    def call_of(self, request: c.CRequest) -> c.CCall:
        self._call = super().call_of(request)
        return self._call

    def reply_call(self, request: c.CRequest, answer: Answer) -> None:
        if self._call.kind in (c.PLAN, c.BEGIN, c.FINISHED):
            self._watch = self._choose(self._call.kind)
        elif self._watch is not None:
            self._watch.call(self._call, answer)
            self._check(self._watch)
        super().reply_call(request, answer)

    def _check(self, watch: Watch) -> None:
        if watch.has_ended:
            self._watch = None
            self._on_end()
