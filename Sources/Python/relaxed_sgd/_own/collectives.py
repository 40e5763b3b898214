"""Runs the collectives of a user's algorithm, either blocking or in the background."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Coroutine
from typing import Any, cast

import numpy as np

from .. import _library as c
from .._arrays import Floats, as_floats
from .content import copied, like
from .exchange import Exchange
from .inbox import Inbox, Pending
from .part import Answer, floats_at
from .rank import Rank, ask, require

Operation = Coroutine[Any, Any, Any]


class Collectives:
    """One rank's side of the collectives. `Worker` documents each of them."""

    def __init__(self, rank: Rank, exchange: Exchange, inbox: Inbox) -> None:
        self._rank, self._exchange, self._inbox = rank, exchange, inbox
        # The number of collectives that have become tasks.
        self.started = 0
        # The collectives in flight, by number. Each holds its first operation until the
        # library has taken it.
        self._tasks: dict[int, tuple[Operation, Pending, list[Answer]]] = {}

    async def sum(
        self, array: Any, grows: bool, out: Floats | None, divisor: int = 1
    ) -> Any:
        values = as_floats(array, "sum or mean")
        if out is not None:
            is_floats = isinstance(out, np.ndarray) and out.dtype == np.float32
            fits = is_floats and out.size == values.size and out.flags.writeable
            require(fits, "out", f"a numpy array of {values.size} float32 to write to")
        self._join(f"sum or mean of {values.size} numbers")
        self._exchange.begin_collective(self._rank)
        result = await ask(c.SUM, grows=grows, values=values)
        floats = floats_at(result.values, result.count, divisor, out)
        return like(array, floats) if out is None else out

    async def barrier(self) -> None:
        self._join("barrier")
        await ask(c.BARRIER)

    async def broadcast(self, message: Any, root: int, grows: bool) -> Any:
        rank, count = self._rank.number, self._rank.workers
        self._join(f"broadcast from {self._rank.peer(root, 'root', may_be_own=True)}")
        self._exchange.begin_collective(self._rank)
        place = (rank - root) % count
        if place > 0:
            _, message = await self._inbox.arrival((root + (place & place - 1)) % count)
        elif self._rank.task:
            message = copied(message)[0]
        reach = place & -place or 1 << count.bit_length()
        while reach := reach // 2:
            if place + reach < count:
                await self._pass(message, (rank + reach) % count, grows)
        return message

    async def gather(self, message: Any, grows: bool) -> list[Any]:
        rank, count = self._rank.number, self._rank.workers
        self._join("gather")
        self._exchange.begin_collective(self._rank)
        found = {rank: copied(message)[0]}
        for hop in range(count - 1):
            await self._pass(found[(rank - hop) % count], (rank + 1) % count, grows)
            origin = (rank - hop - 1) % count
            _, found[origin] = await self._inbox.arrival((rank - 1) % count)
        return [found[origin] for origin in range(count)]

    async def mix(self, array: Any, grows: bool) -> Any:
        self._exchange.begin_collective(self._rank)
        result = await ask(c.MIX, grows=grows, values=as_floats(array, "mix"))
        return like(array, floats_at(result.values, result.count))

    async def _pass(self, message: Any, to: int, grows: bool) -> None:
        if not await self._exchange.send(self._rank, message, to, grows):
            raise RuntimeError(
                f"a collective of rank {to} missed a message of rank {self._rank.number} at step {self._rank.step};"
                " with faults or leave, use send, and receive with a timeout"
            )

    async def run(
        self, begin: Callable[[], Operation], called: float, name: str
    ) -> Any:
        """Runs a collective, in the loop itself or as a separate task.

        `called` is the time on the rank's clock at which the user's code called it.
        """
        if self._rank.task:
            return await begin()
        if self._rank.seconds > called:
            warnings.warn(
                "a collective begins when it is awaited, so this one overlaps nothing;"
                " worker.start(...) begins it at once",
                stacklevel=2,
            )
        if self._exchange.needs_task(self._rank, name):
            return await self.start(begin())
        return await begin()

    def start(self, operation: Operation) -> Pending:
        """Runs a collective up to its first message, so that it has read its arguments."""
        number = self.started = self.started + 1

        async def wait() -> None:
            await ask(c.AWAIT_TASK, number=number)

        pending, first = Pending(wait), list[Answer]()
        self._tasks[number] = operation, pending, first
        asked = self.advance(number, None)
        values = None if asked.values is None else asked.values.copy()
        first.append(asked._replace(values=values))
        return pending

    def advance(self, task: int, result: c.CCall | None) -> Answer:
        """The next operation of a started collective."""
        if task not in self._tasks:
            return Answer()
        operation, pending, first = self._tasks[task]
        self._rank.task = task
        try:
            return first.pop() if first else cast(Answer, operation.send(result))
        except StopIteration as end:
            pending._result.append(end.value)
            del self._tasks[task]
            self._exchange.end_task(self._rank)
            return Answer()
        finally:
            self._rank.task = 0

    def _join(self, call: str) -> None:
        has_server = self._rank.home in (c.WINDOW, c.SERVER)
        require(not has_server, call, "an algorithm without a server")
        call = f"started {call}" if self._rank.task else call
        self._exchange.join(self._rank, call)
