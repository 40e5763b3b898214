"""Adds the line of the user's code to the warnings about long waits over MPI."""

from __future__ import annotations

import ctypes
import os
import sys
import threading
import traceback
import weakref
from collections.abc import Callable
from pathlib import Path

_PACKAGE = Path(__file__).parents[1]
_loop: weakref.WeakMethod[Callable[[], str | None]] | None = None


def watch(place: Callable[[], str | None]) -> None:
    """`place` is a method that says where this process's loop waits."""
    global _loop
    _loop = weakref.WeakMethod(place)


def _place() -> str | None:
    of_loop = _loop() if _loop else None
    if of_loop and (place := of_loop()):
        return place
    main = sys._current_frames().get(threading.main_thread().ident or 0)
    caller = None
    for frame in traceback.extract_stack(main):
        if _PACKAGE in Path(frame.filename).parents:
            break
        caller = f"{frame.filename}:{frame.lineno}"
    return caller


def _report(line: bytes) -> None:
    place = _place()
    os.write(2, line + os.fsencode(f", in {place}\n" if place else "\n"))


REPORT = ctypes.CFUNCTYPE(None, ctypes.c_char_p)(_report)
