"""Exchanges messages among ranks that all run in this process."""

from __future__ import annotations

import math
from collections import Counter, defaultdict, deque
from typing import Any

from .. import _library as c
from .content import copied
from .exchange import Exchange
from .rank import Rank, ask
from .window import Apply, Window


class SimulatedExchange(Exchange):
    """Keeps the content of messages in Python. The library gets only their lengths."""

    def __init__(self, window: Window) -> None:
        super().__init__(window)
        # The queued messages by receiver and task, then by sender. Each is stored with
        # the sender's count in `_begun`.
        self._mail: dict[tuple[int, int], dict[int, deque[tuple[int, Any]]]] = (
            defaultdict(dict)
        )
        # Three counts of collectives for each rank: those it has joined, those it has
        # awaited immediately, and those it has begun on its loop's own channel.
        self._joined, self._awaited, self._begun = (Counter[int]() for _ in range(3))
        # For each unfinished collective, by number: the first rank that called it, that
        # call, and the number of callers so far.
        self._open: dict[int, tuple[int, str, int]] = {}
        # The number of the first awaited collective during which a background receive
        # may be in flight.
        self._first_apart = math.inf

    async def send(self, rank: Rank, message: Any, to: int, grows: bool) -> bool:
        content, length = copied(message)
        order = 0 if rank.task else self._begun[rank.number]
        if not rank.task and not rank.is_server and self._begun[to] > order:
            raise _crossing(rank.number, to)
        if (await ask(c.SEND, grows=grows, number=to, length=length)).number < 0:
            return False
        box = self._mail[to, rank.task]
        box.setdefault(rank.number, deque()).append((order, content))
        return True

    def take(self, rank: Rank, arrival: c.CCall) -> Any:
        queue = self._mail[rank.number, rank.task].get(arrival.number)
        if not queue or (not rank.is_server and queue[0][0] > self._begun[rank.number]):
            raise RuntimeError(
                f"rank {rank.number} receives from rank {arrival.number}, which has already begun a"
                " collective or mix; all workers must call these in the same order, and"
                " barrier() before them keeps them apart from receive_any and try_receive"
            )
        return queue.popleft()[1]

    async def push(
        self, worker: object, message: Any, apply: Apply, grows: bool
    ) -> int:
        content, length = copied(message)
        arrival = await ask(c.PUSH_OWN, grows=grows, length=length)
        if arrival.number < 0:
            self.window.note_progress()
            return -1
        return int((await ask(self.window.apply(apply, content, arrival))).number)

    def join(self, rank: Rank, call: str) -> None:
        number = self._joined[rank.number] = self._joined[rank.number] + 1
        first, expected, count = self._open.pop(number, (rank.number, call, 0))
        if call != expected:
            raise ValueError(
                f"rank {rank.number}: found a {call}, expected a {expected} as on rank {first}"
            )
        if count + 1 < rank.workers:
            self._open[number] = first, call, count + 1

    def needs_task(self, rank: Rank, name: str) -> bool:
        self._awaited[rank.number] += 1
        return self._awaited[rank.number] >= self._first_apart

    def begin_collective(self, rank: Rank) -> None:
        """Raises if there are unread messages, which the collective would consume."""
        if rank.task:
            return
        begun = self._begun[rank.number] = self._begun[rank.number] + 1
        for sender, queue in self._mail[rank.number, 0].items():
            if queue and sender < rank.workers and queue[0][0] < begun:
                raise _crossing(sender, rank.number)

    def note_started_receive(self) -> None:
        if self._first_apart == math.inf:
            self._first_apart = max(self._awaited.values(), default=0) + 1

    def end_task(self, rank: Rank) -> None:
        self._mail.pop((rank.number, rank.task), None)


def _crossing(sender: int, receiver: int) -> RuntimeError:
    return RuntimeError(
        f"rank {receiver} began a collective or mix before it received a message of rank"
        f" {sender}; receive the message first, or send it afterwards"
    )
