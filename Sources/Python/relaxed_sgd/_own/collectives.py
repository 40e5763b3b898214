"""Runs the collectives of an own algorithm, at once or beside its loop."""

from __future__ import annotations

import functools
import inspect
import warnings
from collections.abc import Callable, Coroutine
from typing import Any, NamedTuple, TypeVar, cast

from .. import _library as c
from .._arrays import as_floats
from .content import copied, like
from .messages import Messenger, Pending
from .part import Answer, floats_at, ranks_of
from .rank import ask

Operation = Coroutine[Any, Any, Any]
Method = TypeVar("Method", bound=Callable[..., Operation])

_MOST_COMPARED_CALLS = 1000


class Neighbours(NamedTuple):
    """One round of a graph, as a worker sees it."""

    #: The ranks to send to.
    targets: list[int]
    #: The ranks to receive from, and the weight of each in the mixing matrix.
    sources: list[int]
    weights: list[float]


def _collective(method: Method) -> Method:
    """Lets a collective know when it was called, and chooses its channel."""

    @functools.wraps(method)
    def call(self: Member, *arguments: Any, **keywords: Any) -> Operation:
        begin = functools.partial(method, self, *arguments, **keywords)
        operation: Any = self._run(begin, self.seconds, method.__name__)
        operation.__qualname__ = f"Worker.{method.__name__}"
        return cast(Operation, operation)

    return cast(Method, call)


class Member(Messenger):
    """What a worker can do with all others."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._collectives = self._awaited = 0
        # The collectives that were started, and how many of them the library knows.
        self._started = self._announced = 0
        # Those in flight by number, each with its first operation until that is made.
        self._tasks: dict[int, tuple[Operation, Pending, list[Answer]]] = {}

    def start(self, operation: Operation) -> Pending:
        """Begins a collective, `mix` or `receive`, whose result you can await later.

        Its messages travel while the worker computes. It copies its arguments now. All
        workers must start their collectives in the same order.
        """
        code = getattr(operation, "cr_code", None)
        if code is Member._run.__code__:
            return self._begin(operation)
        if code is not Messenger.receive.__code__:
            raise ValueError(
                f"start: found {getattr(operation, '__name__', type(operation).__name__)},"
                " expected a collective, mix or receive without await, as in worker.start(worker.mean(x))"
            )
        given = dict(inspect.getcoroutinelocals(operation))
        operation.close()
        self._team.first_apart = min(self._team.first_apart, self._team.exchanges + 1)
        return self._claim(given["source"], given["timeout"])

    @_collective
    async def sum(self, array: Any, *, grows: bool = True) -> Any:
        """The sum over all workers as float32, by the run's `collective`."""
        return await self._sum(array, grows)

    @_collective
    async def mean(self, array: Any, *, grows: bool = True) -> Any:
        """The mean over all workers. Multiply by `weight` first to weight them by rows."""
        return await self._sum(array, grows, self.workers)

    @_collective
    async def barrier(self) -> None:
        """Waits for all workers."""
        self._join("barrier")
        await ask(c.BARRIER)

    @_collective
    async def broadcast(
        self, message: Any = None, root: int = 0, *, grows: bool = True
    ) -> Any:
        """The message of `root`, which travels along a binomial tree."""
        self._join(f"broadcast from {self._peer(root, 'root', may_be_own=True)}")
        self._begin_exchange()
        place = (self.rank - root) % self.workers
        if place > 0:
            _, message = await self._arrival(
                (root + (place & place - 1)) % self.workers
            )
        elif self._task:
            message = copied(message)[0]
        reach = place & -place or 1 << self.workers.bit_length()
        while reach := reach // 2:
            if place + reach < self.workers:
                await self._pass(message, (self.rank + reach) % self.workers, grows)
        return message

    @_collective
    async def gather(self, message: Any, *, grows: bool = True) -> list[Any]:
        """The messages of all workers by rank, which travel around the ring."""
        self._join("gather")
        self._begin_exchange()
        count, found = self.workers, {self.rank: copied(message)[0]}
        for hop in range(count - 1):
            await self._pass(
                found[(self.rank - hop) % count], (self.rank + 1) % count, grows
            )
            origin = (self.rank - hop - 1) % count
            _, found[origin] = await self._arrival((self.rank - 1) % count)
        return [found[rank] for rank in range(count)]

    @_collective
    async def mix(self, array: Any, *, grows: bool = True) -> Any:
        """The weighted average with the neighbours in the graph's next round."""
        self._require_graph("mix")
        self._begin_exchange()
        result = await ask(c.MIX, grows=grows, values=as_floats(array, "mix"))
        return like(array, floats_at(result.values, result.count))

    async def neighbours(self) -> Neighbours:
        """The graph's next round, for an exchange of your own. It takes no time."""
        self._require_graph("neighbours")
        result = await ask(c.NEIGHBOURS)
        ranks = ranks_of(result)
        weights = floats_at(result.values, result.count)[len(ranks) :].tolist()
        return Neighbours(ranks[: result.number], ranks[result.number :], weights)

    async def _sum(self, array: Any, grows: bool, divisor: int = 1) -> Any:
        values = as_floats(array, "sum or mean")
        self._join(f"sum or mean of {values.size} numbers")
        self._begin_exchange()
        result = await ask(c.SUM, grows=grows, values=values)
        return like(array, floats_at(result.values, result.count, divisor))

    async def _pass(self, message: Any, to: int, grows: bool) -> None:
        if not await self._send(message, to, grows):
            raise RuntimeError(
                f"a collective of rank {to} missed a message of rank {self.rank} at step {self.step};"
                " with faults or leave, use send, and receive with a timeout"
            )

    async def _run(
        self, begin: Callable[[], Operation], called: float, name: str
    ) -> Any:
        if self._task:
            return await begin()
        if self.seconds > called:
            warnings.warn(
                "a collective begins when it is awaited, so this one overlaps nothing;"
                " worker.start(...) begins it at once",
                stacklevel=2,
            )
        self._awaited += 1
        self._team.exchanges = max(self._team.exchanges, self._awaited)
        # Across processes, only these two could take a message of the loop for their own.
        if (
            name in ("gather", "broadcast")
            if self._team.travellers
            else self._awaited >= self._team.first_apart
        ):
            return await self._begin(begin())
        return await begin()

    def _begin(self, operation: Operation) -> Pending:
        """Runs a collective up to its first message, so that it has read its arguments."""
        number = self._started = self._started + 1

        async def wait() -> None:
            await ask(c.AWAIT_TASK, number=number)

        pending, first = Pending(wait), list[Answer]()
        self._tasks[number] = operation, pending, first
        asked = self._advance(number, None)
        values = None if asked.values is None else asked.values.copy()
        first.append(asked._replace(values=values))
        return pending

    def _advance(self, task: int, result: c.CCall | None) -> Answer:
        """The next operation of a started collective."""
        if task not in self._tasks:
            return Answer()
        operation, pending, first = self._tasks[task]
        self._task = task
        try:
            return first.pop() if first else cast(Answer, operation.send(result))
        except StopIteration as end:
            pending._result.append(end.value)
            del self._tasks[task]
            self._team.mail.pop((self.rank, task), None)
            return Answer()
        finally:
            self._task = 0

    def _join(self, call: str) -> None:
        """Raises unless all workers make the same call."""
        has_server = self._team.home in (c.WINDOW, c.SERVER)
        self._require(not has_server, call, "an algorithm without a server")
        call = f"started {call}" if self._task else call
        if self._team.travellers:
            if len(self._team.calls) < _MOST_COMPARED_CALLS:
                self._team.calls.append(call)
            return
        self._collectives += 1
        pending = self._team.collectives
        first, expected, count = pending.pop(self._collectives, (self.rank, call, 0))
        if call != expected:
            raise ValueError(
                f"rank {self.rank}: found a {call}, expected a {expected} as on rank {first}"
            )
        if count + 1 < self.workers:
            pending[self._collectives] = first, call, count + 1

    def _require_graph(self, name: str) -> None:
        self._require(self._team.has_graph, name, 'a parameter such as topology="ring"')
        self._require(self.rank < self.workers, name, "to be called by a worker")
