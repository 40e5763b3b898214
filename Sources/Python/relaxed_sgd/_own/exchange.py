"""Defines how the content of messages gets from one rank of an own algorithm to another."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from .. import _library as c
from .rank import Rank
from .window import Apply, Window


class Exchange(ABC):
    """Serves the ranks of one run in this process. The library orders and prices messages."""

    def __init__(self, window: Window) -> None:
        self.window = window
        self._ranks: dict[int, Rank] = {}

    def add(self, rank: Rank) -> None:
        self._ranks[rank.number] = rank

    def leader_of(self, rank: Rank) -> Rank:
        """The rank of this process that knows the current step of `rank`."""
        return self._ranks.get(rank.leader, rank)

    @abstractmethod
    async def send(self, rank: Rank, message: Any, to: int, grows: bool) -> bool:
        """Returns whether the message will arrive."""

    @abstractmethod
    def take(self, rank: Rank, arrival: c.CCall) -> Any:
        """The content of the message that the rank has received."""

    @abstractmethod
    async def push(
        self, worker: object, message: Any, apply: Apply, grows: bool
    ) -> int:
        """Returns tau, or -1 if the message makes no update."""

    def apply(self, arrival: c.CCall) -> int:
        """Answers RELAXED_APPLY, which only follows a push whose content has travelled."""
        raise NotImplementedError

    @abstractmethod
    def join(self, rank: Rank, call: str) -> None:
        """Notes the rank's next collective, which must be the same on all workers."""

    @abstractmethod
    def needs_task(self, rank: Rank, name: str) -> bool:
        """Whether the next collective that the loop awaits needs a channel of its own."""

    def begin_collective(self, rank: Rank) -> None:
        """Precedes the first message of a collective or mix."""

    def note_started_receive(self) -> None:
        """Says that messages may be in flight during later collectives."""

    def end_task(self, rank: Rank) -> None:
        """Forgets the rank's current task."""
