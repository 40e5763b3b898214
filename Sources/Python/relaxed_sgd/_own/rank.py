"""Holds the state of one rank of a user's algorithm, and its calls to the library."""

from __future__ import annotations

import math
import types
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any

from .. import _library as c
from .._arrays import as_count
from .part import Answer


@dataclass
class Rank:
    number: int
    workers: int
    # A relaxed_home.
    home: int
    seconds: float
    step: int = 0
    step_size: float = 0
    # The started collective whose code is running, or 0 for the loop itself.
    task: int = 0
    has_used_step_size: bool = False
    has_ended: bool = False

    @property
    def is_server(self) -> bool:
        return self.number == self.workers

    @property
    def leader(self) -> int:
        """The rank that counts this rank's steps: the server if there is one."""
        return self.workers if self.home == c.SERVER else self.number

    def peer(self, rank: Any, keyword: str, *, may_be_own: bool = False) -> int:
        peer = as_count(rank, keyword, least=0)
        last = self.workers - (self.home != c.SERVER)
        if peer > last or (peer == self.number and not may_be_own):
            raise ValueError(
                f"{keyword}: found {peer} on rank {self.number},"
                f" expected another rank from 0 to {last}"
            )
        return peer

    def deadline(self, timeout: float | None) -> float:
        if timeout is None or timeout == math.inf:
            return math.inf
        return self.seconds + amount(timeout, "timeout")


@types.coroutine
def ask(
    operation: int, *, grows: bool = True, **arguments: Any
) -> Generator[Answer, c.CCall, c.CCall]:
    return (yield Answer(operation + (0 if grows else c.FIXED_SIZE), **arguments))


def require(holds: bool, name: str, what: str) -> None:
    if not holds:
        raise ValueError(f"{name} needs {what}")


def amount(value: float, keyword: str) -> float:
    if not 0 <= value < math.inf:
        raise ValueError(
            f"{keyword}: found {value}, expected a finite number of at least 0"
        )
    return float(value)
