"""Defines the model and the steps of one rank of an own algorithm."""

from __future__ import annotations

import math
import types
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Callable, Generator
from typing import Any

from .. import _library as c
from .._arrays import Floats, as_count, as_numpy
from .._computer import Computer
from .part import Answer
from .travellers import Travellers

# After this many steps per worker without any push, the loop is taken to be endless.
_MOST_IDLE_STEPS = 1000


class Team:
    """What the ranks of one run share."""

    def __init__(
        self, home: int, has_graph: bool, travellers: Travellers | None
    ) -> None:
        self.home, self.has_graph = home, has_graph
        # None unless each rank has a process. The team then has only this process's rank.
        self.travellers = travellers
        self.rows: list[int] = []
        self.workers: dict[int, Any] = {}
        # The library orders and prices messages. Their content waits here, by receiver and
        # task, then by sender, with the number of exchanges that the sender had begun.
        self.mail: dict[tuple[int, int], dict[int, deque[tuple[int, Any]]]] = (
            defaultdict(dict)
        )
        # The steps of all ranks since the latest push of any rank.
        self.idle_steps = 0
        # By the number of a collective: its first caller and call, and its callers so far.
        self.collectives: dict[int, tuple[int, str, int]] = {}
        # Across processes: the first collectives of this rank, to compare after the runs.
        self.calls: list[str] = []
        # The most collectives that a rank has awaited at once, and the first of them that
        # needs a channel of its own, because a started receive may be in flight.
        self.exchanges = 0
        self.first_apart: float = math.inf
        # What the function of `push` keeps.
        self.state: dict[str, Any] = {}


@types.coroutine
def ask(
    operation: int, *, grows: bool = True, **arguments: Any
) -> Generator[Answer, c.CCall, c.CCall]:
    return (yield Answer(operation + (0 if grows else c.FIXED_SIZE), **arguments))


class Rank:
    """What a worker can do alone."""

    def __init__(
        self,
        team: Team,
        start: c.CCall,
        vectors: tuple[Floats, Floats],
        attach: Callable[[], tuple[Any, Computer]],
    ) -> None:
        self.rank: int = start.rank
        self.workers: int = start.number
        self.rows: int = start.first
        self.weight: float = start.factor
        self.seed: int = start.seed
        self.seconds: float = start.seconds
        self._team, self._attach = team, attach
        self._x, self._gradient = vectors
        self._model: Any = None
        self._computer: Computer | None = None
        self._step, self._step_size = 0, 0.0
        self._has_ended = False
        # The rank that counts the steps.
        self._leader = self.workers if team.home == c.SERVER else self.rank

    def __repr__(self) -> str:
        return f"<Worker {self.rank} of {self.workers}>"

    @property
    def x(self) -> Floats:
        """This rank's parameters, with the shape of `x0`. Assigning copies into them."""
        return self._x

    @x.setter
    def x(self, values: Any) -> None:
        _assign(self._x, values, "x")

    @property
    def gradient(self) -> Floats:
        """The result of `backward`. Assigning copies into it."""
        return self._gradient

    @gradient.setter
    def gradient(self, values: Any) -> None:
        _assign(self._gradient, values, "gradient")

    @property
    def model(self) -> Any:
        """This rank's copy of a PyTorch model, whose parameters are views of `x`."""
        if self._model is None:
            self._model, self._computer = self._attach()
        return self._model

    @property
    def server(self) -> int:
        """The rank of the server."""
        self._require(self._team.home == c.SERVER, "server", "Algorithm(server=...)")
        return self.workers

    @property
    def step(self) -> int:
        """The current step. For the workers of a server, it is the server's round."""
        return int(self._team.workers.get(self._leader, self)._step)

    @property
    def step_size(self) -> float:
        """The run's step size for the current step."""
        return float(self._team.workers.get(self._leader, self)._step_size)

    def rows_of(self, rank: int) -> int:
        """The number of rows of another worker."""
        return self._team.rows[rank] if rank != self.workers else 0

    # Steps

    def steps(self) -> AsyncIterator[int]:
        """Counts the steps from 0. Here the run pauses for evaluations, and ends."""
        self._require(self._leader == self.rank, "steps", "to be called by the server")
        return _Steps(self)

    async def backward(self) -> Floats:
        """Computes the mean gradient of the next minibatch at `x`, and takes `compute`.

        It replaces `gradient`, and the `.grad` of the parameters of `model`.
        """
        self._require(
            self.rank < self.workers, "backward", "rows, which a server lacks"
        )
        await ask(c.COMPUTE_GRADIENT)
        return self._gradient

    async def descend(self, step_size: float | None = None) -> None:
        """Moves `x` along `gradient` with the run's `optimizer`. It takes no time."""
        size = self.step_size if step_size is None else step_size
        await ask(c.DESCEND, real=amount(size, "step_size"))

    async def compute(self, seconds: float) -> None:
        """Lets this much time pass, and more for a straggler."""
        await ask(c.COMPUTE, real=amount(seconds, "seconds"))

    async def record_staleness(self, tau: int) -> None:
        """Records that the latest gradient has missed `tau` updates of other workers.

        A server records it for the sender of its latest message.
        """
        is_measured = self._team.home == c.WINDOW
        self._require(
            not is_measured, "record_staleness", "no window, which measures tau itself"
        )
        await ask(c.RECORD_STALENESS, number=as_count(tau, "tau", least=0))

    async def leave(self) -> None:
        """Ends this worker's part in the run. It does not return, and the others continue."""
        self._require(self.rank < self.workers, "leave", "to be called by a worker")
        await ask(c.LEAVE)

    def _count_idle_step(self) -> None:
        # One count for all: a rank that lets no time pass keeps the others from running.
        self._team.idle_steps += 1
        if self._team.idle_steps > (most := _MOST_IDLE_STEPS * self.workers):
            raise RuntimeError(
                f"no worker has pushed in {most} passes of the loop, so the step stays at"
                f' {self._step}; with model="window", only push advances the step'
            )

    @staticmethod
    def _require(holds: bool, name: str, what: str) -> None:
        if not holds:
            raise ValueError(f"{name} needs {what}")


class _Steps:
    def __init__(self, worker: Rank) -> None:
        self._worker = worker

    def __aiter__(self) -> _Steps:
        return self

    async def __anext__(self) -> int:
        worker, result = self._worker, await ask(c.NEXT_STEP)
        if result.number < 0:
            worker._has_ended = True
            raise StopAsyncIteration
        worker._step, worker._step_size = result.number, result.step_size
        if worker._team.home == c.WINDOW:
            worker._count_idle_step()
        return int(result.number)


def _assign(target: Floats, values: Any, keyword: str) -> None:
    if values is not target:
        array = as_numpy(values, keyword)
        check_size(array, target, keyword)
        target[...] = array.reshape(target.shape)


def check_size(values: Any, target: Floats, keyword: str) -> None:
    if values.size != target.size:
        raise ValueError(
            f"{keyword}: found {values.size} numbers, expected {target.size} like x0"
        )


def amount(value: float, keyword: str) -> float:
    if not 0 <= value < math.inf:
        raise ValueError(
            f"{keyword}: found {value}, expected a finite number of at least 0"
        )
    return float(value)
