"""Gives a fresh process harmless substitutes for the open files of its parent.

A file descriptor is pickled as a number. Without a substitute, a copy of the user's code
would read or write whatever has that number in the fresh process, such as its connection.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
from typing import NamedTuple


class Substitute(NamedTuple):
    number: int
    # The file to read. None if writes are discarded and reads fail.
    path: str | None = None
    position: int = 0


def current() -> list[Substitute]:
    """The substitutes for this process's descriptors, except the standard streams."""
    substitutes = []
    for number in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):
            if number > 2:
                substitutes.append(_substitute(number))
    return substitutes


def _substitute(number: int) -> Substitute:
    # This path also leads to a file that was renamed or deleted.
    path = f"{os.path.realpath('/proc/self')}/fd/{number}"
    mode = fcntl.fcntl(number, fcntl.F_GETFL) & os.O_ACCMODE
    if mode != os.O_WRONLY and os.path.isfile(path):
        return Substitute(number, path, os.lseek(number, 0, os.SEEK_CUR))
    return Substitute(number)


def install(substitutes: list[Substitute]) -> None:
    """Opens each substitute under its number, and replaces what had that number."""
    for substitute in substitutes:
        opened = _opened(substitute)
        if opened != substitute.number:
            os.dup2(opened, substitute.number)
            os.close(opened)


def rewind(substitutes: list[Substitute]) -> None:
    """Moves each file to its parent's position, where each check must begin."""
    for number, _, position in substitutes:
        with contextlib.suppress(OSError):
            os.lseek(number, position, os.SEEK_SET)


def _opened(substitute: Substitute) -> int:
    if substitute.path is not None:
        with contextlib.suppress(OSError):
            # The parent may have reused the number for a pipe, which must not block.
            return os.open(substitute.path, os.O_RDONLY | os.O_NONBLOCK)
    return os.open(os.devnull, os.O_WRONLY)
