"""Exchanges messages among ranks that each have a process."""

from __future__ import annotations

from typing import Any

from .. import _library as c
from .. import _wire
from .content import copied
from .exchange import Exchange
from .function_table import FunctionTable
from .part import bytes_of
from .rank import Rank, ask
from .window import Apply, Window

_MOST_COMPARED_CALLS = 1000


class ProcessExchange(Exchange):
    """Sends the encoded content of each message through the library."""

    def __init__(self, window: Window, functions: FunctionTable) -> None:
        super().__init__(window)
        self._functions = functions
        # The first collectives of this process's rank, to compare after the runs.
        self.calls: list[str] = []

    async def send(self, rank: Rank, message: Any, to: int, grows: bool) -> bool:
        content, length = copied(message)
        letter = _wire.encoded((content, rank.step, rank.step_size))
        await ask(c.SEND, number=to, length=length, content=letter)
        return True

    def take(self, rank: Rank, arrival: c.CCall) -> Any:
        content, *step = _wire.decoded(bytes_of(arrival))
        if arrival.number == rank.leader:
            rank.step, rank.step_size = step
        return content

    async def push(
        self, worker: object, message: Any, apply: Apply, grows: bool
    ) -> int:
        content, length = copied(message)
        letter = _wire.encoded((self._functions.describe(apply, worker), content))
        return int((await ask(c.PUSH_OWN, length=length, content=letter)).number)

    def apply(self, arrival: c.CCall) -> int:
        function, message = _wire.decoded(bytes_of(arrival))
        return self.window.apply(self._functions.find(*function), message, arrival)

    def join(self, rank: Rank, call: str) -> None:
        if len(self.calls) < _MOST_COMPARED_CALLS:
            self.calls.append(call)

    def needs_task(self, rank: Rank, name: str) -> bool:
        # Only these two collectives could mistake a message of the loop for their own.
        return name in ("gather", "broadcast")
