"""Receives the messages of one rank of a user-defined algorithm."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Coroutine, Generator
from typing import Any

from .. import _library as c
from .exchange import Exchange
from .rank import Rank, ask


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


class Inbox:
    def __init__(self, rank: Rank, exchange: Exchange) -> None:
        self._rank, self._exchange = rank, exchange
        # The started receives that have no result yet, by sender.
        self._claims: dict[int, deque[Pending]] = {}

    def claim(self, source: int, timeout: float | None) -> Pending:
        """Reserves the next message from `source` for a receive in the background."""

        async def wait() -> None:
            await self.next(source, claim._deadline, claim)
            if not claim._result:
                self._settle(source, claim, None)

        self._exchange.note_started_receive()
        claim = Pending(wait, self._rank.deadline(timeout))
        self._claims.setdefault(self._rank.peer(source, "source"), deque()).append(
            claim
        )
        return claim

    def _settle(self, source: int, claim: Pending, message: Any) -> None:
        claim._result.append(message)
        self._claims[source].remove(claim)
        if not self._claims[source]:
            del self._claims[source]

    async def next(
        self, source: int, deadline: float, own: Pending | None = None
    ) -> tuple[int, Any] | None:
        """Waits for the next message that no background receive has reserved.

        If `own` is given, it stops as soon as that receive has its result.
        """
        while own is None or not own._result:
            firsts = {r: q[0] for r, q in self._claims.items() if source in (r, -1)}
            until = min([deadline, *(claim._deadline for claim in firsts.values())])
            found: tuple[int, Any] | None = await self.arrival(source, until)
            if found is None and until < deadline:
                sender = min(firsts, key=lambda rank: firsts[rank]._deadline)
                self._settle(sender, firsts[sender], None)
            elif found is not None and found[0] in firsts:
                self._settle(found[0], firsts[found[0]], found[1])
            else:
                return found
        return None

    async def arrival(self, source: int, deadline: float = math.inf) -> Any:
        if deadline < math.inf:
            found = await ask(c.RECEIVE_UNTIL, number=source, real=deadline)
        else:
            found = await ask(c.RECEIVE, number=source)
        if (sender := found.number) < 0:
            return None
        return sender, self._exchange.take(self._rank, found)
