"""Defines how message contents travel between the ranks of a user's algorithm."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from .. import _library as c
from .rank import Rank
from .window import Apply, Window


class Exchange(ABC):
    """Carries messages for the ranks of one run in this process.

    The library decides their order and their modelled time.
    """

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
        """Sends a message, and returns whether it will arrive."""

    @abstractmethod
    def take(self, rank: Rank, arrival: c.CCall) -> Any:
        """The content of the message that the rank has received."""

    @abstractmethod
    async def push(
        self, worker: object, message: Any, apply: Apply, grows: bool
    ) -> int:
        """Pushes to the server. Returns tau, or -1 if the message makes no update."""

    def apply(self, arrival: c.CCall) -> int:
        """Answers RELAXED_APPLY, which arrives only for a push that carried content."""
        raise NotImplementedError

    @abstractmethod
    def join(self, rank: Rank, call: str) -> None:
        """Records the rank's next collective, which must be the same on all workers."""

    @abstractmethod
    def needs_task(self, rank: Rank, name: str) -> bool:
        """Whether the next collective that the loop awaits needs a channel of its own."""

    def begin_collective(self, rank: Rank) -> None:
        """Called before the first message of a collective or mix."""

    def note_started_receive(self) -> None:
        """Records that messages may be in flight during later collectives."""

    def end_task(self, rank: Rank) -> None:
        """Forgets the rank's current task."""
