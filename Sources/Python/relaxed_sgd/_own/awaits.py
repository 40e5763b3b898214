"""Finds the coroutines that the loop of an own algorithm has created, but never awaited.

Python warns when it frees such a coroutine. Listening for that costs a right loop nothing,
and covers the user's own `async def` helpers, too.
"""

from __future__ import annotations

import contextlib
import gc
import linecache
import re
import threading
import warnings
from collections.abc import Coroutine, Iterator
from typing import Any

from .rank import Rank

_WARNING = "coroutine '(.*)' was never awaited"


class _Running(threading.local):
    rank: Rank | None = None
    error: str | None = None
    # Whether the garbage collector is running. It may free coroutines of other code,
    # such as those of an earlier failure.
    is_collecting = False


_running = _Running()
# All threads share the hooks of `warnings`, so the last listener removes them.
_lock, _hooks = threading.Lock(), contextlib.ExitStack()
_listeners = 0


def resume(loop: Coroutine[Any, Any, None], rank: Rank, result: object) -> Any:
    """Resumes the loop, and returns what it awaits next.

    Raises StopIteration at the loop's end, and an error if it has forgotten an await.
    """
    _running.rank = rank
    try:
        return loop.send(result)
    except StopIteration:
        return StopIteration
    finally:
        _running.rank = None
        if (error := _running.error) is not None:
            _running.error = None
            raise RuntimeError(error)


@contextlib.contextmanager
def listening() -> Iterator[None]:
    global _listeners
    with _lock:
        _listeners += 1
        if _listeners == 1:
            _hooks.enter_context(_hooked())
    try:
        yield
    finally:
        with _lock:
            _listeners -= 1
            if _listeners == 0:
                _hooks.close()


@contextlib.contextmanager
def _hooked() -> Iterator[None]:
    def show(message: Any, kind: Any, file: str, line: int, *more: Any) -> None:
        rank, found = _running.rank, re.match(_WARNING, str(message))
        # Ignore a rank that has ended. A loop that awaits each result one step later
        # rightly has one coroutine left at its end.
        if not found or rank is None or rank.has_ended or _running.is_collecting:
            earlier(message, kind, file, line, *more)
        elif _running.error is None:
            name, code = found[1].rpartition(".")[2], linecache.getline(file, line)
            _running.error = f"{file}:{line}: {name}() does nothing without await\n  {code.strip()}".strip()

    def note(phase: str, details: object) -> None:
        _running.is_collecting = phase == "start"

    # Avoid warnings.catch_warnings, which would also undo the filters of modules that
    # the run imports.
    module: Any = warnings
    earlier, module.showwarning = module.showwarning, show
    warnings.filterwarnings("always", _WARNING, RuntimeWarning)
    entry = module.filters[0]
    gc.callbacks.append(note)
    try:
        yield
    finally:
        gc.callbacks.remove(note)
        with contextlib.suppress(ValueError):
            module.filters.remove(entry)
        if module.showwarning is show:
            module.showwarning = earlier
