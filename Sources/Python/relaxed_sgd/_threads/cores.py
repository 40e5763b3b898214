"""Limits a worker's thread to one core."""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Iterator
from functools import partial
from typing import Any

from .settings import Context

# Some libraries have one thread count for the whole process. So the first worker of all
# concurrent calls saves each library's count, and the last worker restores it.
_lock = threading.Lock()
_saved: dict[str, tuple[Any, int]] = {}
_workers = 0


def one_core() -> Context:
    """A context that limits a worker to one thread of BLAS, OpenMP and PyTorch.

    It also changes PyTorch's default for future threads, which the caller must restore.
    """
    # Only real threads need threadpoolctl, so other calls do not import it.
    from threadpoolctl import ThreadpoolController

    return partial(_limited, ThreadpoolController().lib_controllers)


@contextlib.contextmanager
def _limited(pools: list[Any]) -> Iterator[None]:
    global _workers
    try:
        with _lock:
            _workers += 1
            for pool in pools:
                _saved.setdefault(pool.filepath, (pool, pool.num_threads))
                pool.set_num_threads(1)
            if torch := sys.modules.get("torch"):
                # Query the count first, because PyTorch initialises it at a thread's
                # first use, which would undo our setting.
                torch.get_num_threads()
                torch.set_num_threads(1)
        yield
    finally:
        with _lock:
            _workers -= 1
            while _saved and not _workers:
                pool, count = _saved.popitem()[1]
                pool.set_num_threads(count)
