"""Prepares a worker's thread: it gets the caller's settings, and computes on one core."""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import numpy as np

Context = Callable[[], contextlib.AbstractContextManager[Any]]

# Some libraries have one thread count for the whole process. So the first worker of all
# concurrent calls saves each library's count, and the last worker restores it.
_lock = threading.Lock()
_saved: dict[str, tuple[Any, int]] = {}
_workers = 0


def callers_settings() -> list[Context]:
    """Contexts that give another thread this thread's settings of numpy, PyTorch and JAX.

    A new thread inherits the flushing of denormals by itself. PyTorch's `no_grad` and
    `inference_mode` are left out, because workers compute gradients.
    """
    errors: dict[str, Any] = {**np.geterr(), "call": np.geterrcall()}
    contexts: list[Context] = [partial(np.errstate, **errors)]
    if torch := sys.modules.get("torch"):
        # The cache of autocast would keep the initial weights for all steps.
        contexts += (
            partial(torch.autocast, device, dtype, cache_enabled=False)
            for device, dtype in autocast_dtypes(torch).items()
        )
        device = torch.empty(0).device
        if device.type != "cpu":
            contexts.append(lambda: device)
    if jax := sys.modules.get("jax"):
        contexts.append(partial(_configured_jax, jax, jax.config.values))
    return contexts


def autocast_dtypes(torch: Any) -> dict[str, Any]:
    """The type of this thread's mixed precision on each device that uses it."""
    if hasattr(torch, "get_autocast_dtype"):
        devices = filter(torch.is_autocast_enabled, ("cpu", "cuda"))
        return {device: torch.get_autocast_dtype(device) for device in devices}
    # PyTorch before 2.4 has other calls.
    is_enabled = torch.is_autocast_cpu_enabled()
    return {"cpu": torch.get_autocast_cpu_dtype()} if is_enabled else {}


@contextlib.contextmanager
def _configured_jax(jax: Any, values: dict[str, Any]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for name, own in jax.config.values.items():
            # For example, `jax.debug_nans` sets "jax_debug_nans" for one thread.
            context = vars(jax).get(name.removeprefix("jax_"))
            if callable(context) and values.get(name, own) != own:
                stack.enter_context(context(values[name]))
        yield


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
