"""Sends and receives the messages of an own algorithm."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Coroutine, Generator
from typing import Any

from .. import _library as c
from .. import _wire
from .._arrays import as_count
from .content import copied
from .part import bytes_of
from .rank import Rank, amount, ask


class Pending:
    """An operation that `Worker.start` has begun. Awaiting it gives its result."""

    def __init__(
        self,
        wait: Callable[[], Coroutine[Any, Any, object]],
        deadline: float = math.inf,
    ) -> None:
        self._wait, self._deadline = wait, deadline
        self._result: list[Any] = []

    def __await__(self) -> Generator[Any, Any, Any]:
        if not self._result:
            yield from self._wait().__await__()
        return self._result[0]


class Messenger(Rank):
    """What a worker can do with one other rank."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        # The started collective whose code is running, or 0 for the loop itself.
        self._task = 0
        # The collectives and calls of `mix` that have used the channel of the loop.
        self._exchanges = 0
        # The started receives that have no result yet, by sender.
        self._claims: dict[int, deque[Pending]] = {}

    async def send(self, message: Any, to: int, *, grows: bool = True) -> None:
        """Sends a copy of an array, a tensor, bytes, or a tuple of these.

        The clock charges their bytes. The call does not wait for the receiver. With
        `grows=False`, here and in collectives, `as_parameters` leaves the size as it is.
        """
        await self._send(message, self._peer(to, "to"), grows)

    async def receive(self, source: int, timeout: float | None = None) -> Any:
        """Waits for the next message of a rank. Returns None after `timeout` modelled seconds."""
        found = await self._next(self._peer(source, "source"), self._deadline(timeout))
        return found and found[1]

    async def receive_any(self, timeout: float | None = None) -> Any:
        """Waits for the first message of any rank. Returns the sender and the message.

        It returns None after `timeout` modelled seconds.
        """
        return await self._next(-1, self._deadline(timeout))

    async def try_receive(self, source: int) -> Any:
        """The next message of a rank if it has arrived, otherwise None. It takes no time."""
        return await self.receive(source, 0)

    async def _send(self, message: Any, to: int, grows: bool) -> bool:
        """Returns whether the message will arrive."""
        content, length = copied(message)
        if self._team.travellers:
            letter = _wire.encoded((content, self._step, self._step_size))
            await ask(c.SEND, number=to, length=length, content=letter)
            return True
        receiver = self._team.workers.get(to, self)
        order = 0 if self._task else self._exchanges
        if not self._task and self.rank < self.workers and receiver._exchanges > order:
            raise _crossing(self.rank, to)
        if (await ask(c.SEND, grows=grows, number=to, length=length)).number < 0:
            return False
        box = self._team.mail[to, self._task]
        box.setdefault(self.rank, deque()).append((order, content))
        return True

    def _claim(self, source: int, timeout: float | None) -> Pending:
        """Reserves the next message of a rank. It travels whether or not anybody waits."""

        async def wait() -> None:
            await self._next(source, claim._deadline, claim)
            if not claim._result:
                self._settle(source, claim, None)

        claim = Pending(wait, self._deadline(timeout))
        self._claims.setdefault(self._peer(source, "source"), deque()).append(claim)
        return claim

    def _settle(self, source: int, claim: Pending, message: Any) -> None:
        claim._result.append(message)
        self._claims[source].remove(claim)
        if not self._claims[source]:
            del self._claims[source]

    async def _next(
        self, source: int, deadline: float, own: Pending | None = None
    ) -> tuple[int, Any] | None:
        """The next message that no started receive takes. It stops once `own` has its result."""
        while own is None or not own._result:
            firsts = {r: q[0] for r, q in self._claims.items() if source in (r, -1)}
            until = min([deadline, *(claim._deadline for claim in firsts.values())])
            found: tuple[int, Any] | None = await self._arrival(source, until)
            if found is None and until < deadline:
                sender = min(firsts, key=lambda rank: firsts[rank]._deadline)
                self._settle(sender, firsts[sender], None)
            elif found is not None and found[0] in firsts:
                self._settle(found[0], firsts[found[0]], found[1])
            else:
                return found
        return None

    async def _arrival(self, source: int, deadline: float = math.inf) -> Any:
        if deadline < math.inf:
            found = await ask(c.RECEIVE_UNTIL, number=source, real=deadline)
        else:
            found = await ask(c.RECEIVE, number=source)
        if (sender := found.number) < 0:
            return None
        if not self._team.travellers:
            return sender, self._take(sender)
        content, *step = _wire.decoded(bytes_of(found))
        if sender == self._leader:
            self._step, self._step_size = step
        return sender, content

    def _deadline(self, timeout: float | None) -> float:
        if timeout is None or timeout == math.inf:
            return math.inf
        return self.seconds + amount(timeout, "timeout")

    def _take(self, sender: int) -> Any:
        queue = self._team.mail[self.rank, self._task].get(sender)
        if not queue or (self.rank < self.workers and queue[0][0] > self._exchanges):
            raise RuntimeError(
                f"rank {self.rank} receives from rank {sender}, which has already begun a"
                " collective or mix; all workers must call these in the same order, and"
                " barrier() before them keeps them apart from receive_any and try_receive"
            )
        return queue.popleft()[1]

    def _begin_exchange(self) -> None:
        """Refuses unread messages, which a collective or mix would take for its own."""
        if self._task:
            return
        self._exchanges += 1
        for sender, queue in self._team.mail[self.rank, 0].items():
            if queue and sender < self.workers and queue[0][0] < self._exchanges:
                raise _crossing(sender, self.rank)

    def _peer(self, rank: Any, keyword: str, *, may_be_own: bool = False) -> int:
        peer = as_count(rank, keyword, least=0)
        last = self.workers - (self._team.home != c.SERVER)
        if peer > last or (peer == self.rank and not may_be_own):
            raise ValueError(
                f"{keyword}: found {peer} on rank {self.rank},"
                f" expected another rank from 0 to {last}"
            )
        return peer


def _crossing(sender: int, receiver: int) -> RuntimeError:
    return RuntimeError(
        f"rank {receiver} began a collective or mix before it received a message of rank"
        f" {sender}; receive the message first, or send it afterwards"
    )
