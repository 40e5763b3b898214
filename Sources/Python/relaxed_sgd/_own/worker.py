"""Defines what the loop of a user-defined algorithm can do.

The caller's thread runs all loops.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import AsyncIterator, Callable
from typing import Any, NamedTuple, TypeVar, cast

from .. import _library as c
from .._arrays import Floats, as_count, as_floats, as_numpy
from .._computer import WorkerModel
from .collectives import Collectives, Operation
from .exchange import Exchange
from .inbox import Inbox, Pending
from .part import floats_at, ranks_of
from .rank import Rank, amount, ask, require
from .window import Window

Method = TypeVar("Method", bound=Callable[..., Operation])


class Neighbours(NamedTuple):
    """One round of a graph, as a worker sees it."""

    #: The ranks to send to.
    targets: list[int]
    #: The ranks to receive from, and the weight of each in the mixing matrix.
    sources: list[int]
    weights: list[float]


def _collective(method: Method) -> Method:
    """Wraps a collective to record when it was called, and to choose its channel."""

    @functools.wraps(method)
    def call(self: Worker, *arguments: Any, **keywords: Any) -> Operation:
        begin = functools.partial(method, self, *arguments, **keywords)
        operation: Any = self._collectives.run(begin, self.seconds, method.__name__)
        operation.__qualname__ = f"Worker.{method.__name__}"
        return cast(Operation, operation)

    return cast(Method, call)


class Worker:
    """One rank of an own algorithm. Modelled time passes only at an `await`.

    Attributes:
        rank: From 0 to `workers` - 1. A server has the rank `workers`.
        workers: N, without the server.
        rows: The number of this worker's rows.
        weight: N times its share of all rows. Gradients do not include this factor.
        seed: The run's seed, which is the same for all ranks.
    """

    def __init__(
        self,
        rank: Rank,
        exchange: Exchange,
        start: c.CCall,
        vectors: tuple[Floats, Floats],
        *,
        rows_of: Callable[[int], int],
        has_graph: bool,
        attach: Callable[[], WorkerModel],
    ) -> None:
        self.rank, self.workers = rank.number, rank.workers
        self.rows: int = start.first
        self.weight: float = start.factor
        self.seed: int = start.seed
        self._rank, self._exchange = rank, exchange
        self._inbox = Inbox(rank, exchange)
        self._collectives = Collectives(rank, exchange, self._inbox)
        self._rows_of, self._has_graph, self._attach = rows_of, has_graph, attach
        self._x, self._gradient = vectors
        self._model: WorkerModel | None = None
        self._has_minibatch = False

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
        if self._model is not None:
            self._model.take_gradients()
        return self._gradient

    @gradient.setter
    def gradient(self, values: Any) -> None:
        if self._model is not None:
            self._model.show_gradients()
        _assign(self._gradient, values, "gradient")

    @property
    def model(self) -> Any:
        """This rank's copy of a PyTorch model, whose parameters are views of `x`."""
        if self._model is None:
            self._model = self._attach()
        return self._model.module

    @property
    def seconds(self) -> float:
        """The time on this rank's clock."""
        return self._rank.seconds

    @property
    def server(self) -> int:
        """The rank of the server."""
        require(self._rank.home == c.SERVER, "server", "Algorithm(server=...)")
        return self.workers

    @property
    def step(self) -> int:
        """The current step. For the workers of a server, it is the server's round."""
        return self._exchange.leader_of(self._rank).step

    @property
    def step_size(self) -> float:
        """The run's step size for the current step."""
        self._rank.has_used_step_size = True
        return self._exchange.leader_of(self._rank).step_size

    def rows_of(self, rank: int) -> int:
        """The number of rows of another worker."""
        return self._rows_of(rank) if rank != self.workers else 0

    # Steps

    def steps(self) -> AsyncIterator[int]:
        """Yields the step numbers from 0. The run pauses for evaluations and ends here."""
        require(self._rank.leader == self.rank, "steps", "to be called by the server")
        return _Steps(self._rank, self._exchange.window)

    async def backward(self, *, again: bool = False) -> Floats:
        """Computes the mean gradient of the next minibatch at `x`, and takes `compute`.

        It replaces `gradient`, and the `.grad` of the parameters of `model`. With `again`,
        it takes the rows and the random numbers of the latest minibatch.
        """
        require(self.rank < self.workers, "backward", "rows, which a server lacks")
        require(
            self._has_minibatch or not again,
            "backward(again=True)",
            "a backward() before it",
        )
        self._has_minibatch = True
        await ask(c.REPEAT_GRADIENT if again else c.COMPUTE_GRADIENT)
        return self._gradient

    async def descend(self, step_size: float | None = None) -> None:
        """Moves `x` along `gradient` with the run's `optimizer`. It takes no time."""
        size = self.step_size if step_size is None else step_size
        with self._model.descending() if self._model else contextlib.nullcontext():
            await ask(c.DESCEND, real=amount(size, "step_size"))

    async def compute(self, seconds: float) -> None:
        """Advances this rank's clock by `seconds`, or by more if it is a straggler."""
        await ask(c.COMPUTE, real=amount(seconds, "seconds"))

    async def record_staleness(self, tau: int) -> None:
        """Records that the latest gradient has missed `tau` updates of other workers.

        A server records it for the sender of its latest message.
        """
        is_measured = self._rank.home == c.WINDOW
        require(
            not is_measured, "record_staleness", "no window, which measures tau itself"
        )
        await ask(c.RECORD_STALENESS, number=as_count(tau, "tau", least=0))

    async def leave(self) -> None:
        """Ends this worker's part in the run. It does not return, and the others continue."""
        require(self.rank < self.workers, "leave", "to be called by a worker")
        await ask(c.LEAVE)

    async def draw(self) -> list[int]:
        """The workers that the setting `participants` draws for the current step."""
        require(self._rank.leader == self.rank, "draw", "to be called by the server")
        return ranks_of(await ask(c.DRAW_CLIENTS))

    # Messages

    async def send(self, message: Any, to: int, *, grows: bool = True) -> None:
        """Sends a copy of an array, a tensor, bytes, or a tuple of these.

        The clock charges their bytes. The call does not wait for the receiver. With
        `grows=False`, here and in collectives, `as_parameters` leaves the size as it is.
        """
        await self._exchange.send(self._rank, message, self._rank.peer(to, "to"), grows)

    async def receive(self, source: int, timeout: float | None = None) -> Any:
        """Waits for the next message of a rank. Returns None after `timeout` modelled seconds."""
        found = await self._inbox.next(
            self._rank.peer(source, "source"), self._rank.deadline(timeout)
        )
        return found and found[1]

    async def receive_any(self, timeout: float | None = None) -> Any:
        """Waits for the first message of any rank. Returns the sender and the message.

        It returns None after `timeout` modelled seconds.
        """
        return await self._inbox.next(-1, self._rank.deadline(timeout))

    async def try_receive(self, source: int) -> Any:
        """The next message of a rank if it has arrived, otherwise None. It takes no time."""
        return await self.receive(source, 0)

    # Collectives

    def start(self, operation: Operation) -> Pending:
        """Begins a collective, `mix` or `receive`, whose result you can await later.

        Its messages travel while the worker computes. It copies its arguments now. All
        workers must start their collectives in the same order.
        """
        code = getattr(operation, "cr_code", None)
        if code is Collectives.run.__code__:
            return self._collectives.start(operation)
        if code is not Worker.receive.__code__:
            raise ValueError(
                f"start: found {getattr(operation, '__name__', type(operation).__name__)},"
                " expected a collective, mix or receive without await, as in worker.start(worker.mean(x))"
            )
        given = dict(inspect.getcoroutinelocals(operation))
        operation.close()
        return self._inbox.claim(given["source"], given["timeout"])

    @_collective
    async def sum(
        self, array: Any, *, grows: bool = True, out: Floats | None = None
    ) -> Any:
        """The sum over all workers as float32, by the run's `collective`.

        A numpy array as `out`, such as `gradient`, gets the result. That saves a copy.
        """
        return await self._collectives.sum(array, grows, out)

    @_collective
    async def mean(
        self, array: Any, *, grows: bool = True, out: Floats | None = None
    ) -> Any:
        """The mean over all workers. Multiply by `weight` first to weight them by rows."""
        return await self._collectives.sum(array, grows, out, self.workers)

    @_collective
    async def barrier(self) -> None:
        """Waits for all workers."""
        await self._collectives.barrier()

    @_collective
    async def broadcast(
        self, message: Any = None, root: int = 0, *, grows: bool = True
    ) -> Any:
        """Returns the message of rank `root`, broadcast along a binomial tree."""
        return await self._collectives.broadcast(message, root, grows)

    @_collective
    async def gather(self, message: Any, *, grows: bool = True) -> list[Any]:
        """Returns the messages of all workers by rank, gathered around the ring."""
        return await self._collectives.gather(message, grows)

    @_collective
    async def mix(self, array: Any, *, grows: bool = True) -> Any:
        """The weighted average with the neighbours in the graph's next round."""
        self._require_graph("mix")
        return await self._collectives.mix(array, grows)

    async def neighbours(self) -> Neighbours:
        """Returns the neighbours in the graph's next round, for an exchange of your
        own.

        It takes no time.
        """
        self._require_graph("neighbours")
        result = await ask(c.NEIGHBOURS)
        ranks = ranks_of(result)
        weights = floats_at(result.values, result.count)[len(ranks) :].tolist()
        return Neighbours(ranks[: result.number], ranks[result.number :], weights)

    # The window of a server

    async def pull(self) -> int:
        """Copies the server's model to `x`. Returns the number of its updates so far."""
        require(self._rank.home == c.WINDOW, "pull", 'model="window"')
        return int((await ask(c.PULL)).number)

    async def push(
        self,
        message: Any,
        apply: Callable[..., object] | None = None,
        *,
        grows: bool = True,
    ) -> int:
        """Updates the server's model, and returns tau: its updates since the last `pull`.

        It returns -1 if `faults` has lost the message, or `apply` has dropped it.

        Args:
            message: A gradient, along which the server steps with the run's `optimizer`.
                With `apply`, anything that `send` takes.
            apply: `apply(x, message, step_size, tau)` changes the server's x in place when
                the message arrives. A fifth parameter gets a dict for the server's state,
                which is empty when a run begins. If it returns False, the message is dropped.
            grows: As for `send`.
        """
        require(self._rank.home == c.WINDOW, "push", 'model="window"')
        self._rank.has_used_step_size = True
        if apply is not None:
            return await self._exchange.push(self, message, apply, grows)
        values = as_floats(message, "push")
        _check_size(values, self._x, "push")
        self._exchange.window.note_progress()
        return int((await ask(c.PUSH, grows=grows, values=values)).number)

    def _require_graph(self, name: str) -> None:
        require(self._has_graph, name, 'a parameter such as topology="ring"')
        require(self.rank < self.workers, name, "to be called by a worker")


class _Steps:
    def __init__(self, rank: Rank, window: Window) -> None:
        self._rank, self._window = rank, window

    def __aiter__(self) -> _Steps:
        return self

    async def __anext__(self) -> int:
        rank, result = self._rank, await ask(c.NEXT_STEP)
        if result.number < 0:
            rank.has_ended = True
            raise StopAsyncIteration
        rank.step, rank.step_size = result.number, result.step_size
        if rank.home == c.WINDOW:
            self._window.count_pass(rank)
        return int(result.number)


def _assign(target: Floats, values: Any, keyword: str) -> None:
    if inspect.iscoroutine(values):
        values.close()
        raise ValueError(f"{keyword}: found a call without await, expected numbers")
    if values is not target:
        array = as_numpy(values, keyword)
        _check_size(array, target, keyword)
        target[...] = array.reshape(target.shape)


def _check_size(values: Any, target: Floats, keyword: str) -> None:
    if values.size != target.size:
        raise ValueError(
            f"{keyword}: found {values.size} numbers, expected {target.size} like x0"
        )
