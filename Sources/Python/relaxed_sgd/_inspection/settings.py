"""Carries the global settings of numpy, PyTorch and JAX to a fresh process.

Without them, unchanged code would give other results there.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from .. import _processes
from .._threads import autocast_dtypes


def current(packages: set[str]) -> list[Callable[[], object]]:
    """Functions that give a thread of another process the settings of this thread.

    They cover only these `packages`, because importing another one can take seconds.
    """
    # A formatter is a function that may not be picklable.
    printing: dict[str, Any] = {**np.get_printoptions(), "formatter": None}
    calls: list[Callable[[], object]] = [
        partial(_set_arguments, sys.argv),
        partial(np.seterr, **np.geterr()),
        partial(np.set_printoptions, **printing),
        partial(_processes.act_as, *_processes.place()),
    ]
    if "torch" in packages and (torch := sys.modules.get("torch")):
        calls += [
            partial(torch.set_default_dtype, torch.get_default_dtype()),
            partial(torch.set_num_threads, torch.get_num_threads()),
            partial(_set_onednn, torch.backends.mkldnn.enabled),
        ]
        if (dtype := autocast_dtypes(torch).get("cpu")) is not None:
            calls.append(partial(_enter_autocast, dtype))
    if "jax" in packages and (jax := sys.modules.get("jax")):
        plain = (bool, int, float, str)
        values = {k: v for k, v in jax.config.values.items() if type(v) in plain}
        calls.append(partial(_configure_jax, values))
    return calls


def thread_counts() -> dict[str, int]:
    """The threads of each BLAS and OpenMP library. Their number changes how sums round."""
    # Without this package, only the environment has set them, and a process inherits it.
    pools = sys.modules.get("threadpoolctl")
    found = pools.threadpool_info() if pools else []
    return {pool["filepath"]: pool["num_threads"] for pool in found}


def set_thread_counts(counts: dict[str, int]) -> None:
    """Call this after the user's libraries have been loaded."""
    if counts:
        from threadpoolctl import ThreadpoolController

        for pool in ThreadpoolController().lib_controllers:
            pool.set_num_threads(counts.get(pool.filepath, pool.num_threads))


def _set_arguments(arguments: list[str]) -> None:
    sys.argv = arguments


def _set_onednn(is_enabled: bool) -> None:
    import torch

    torch.backends.mkldnn.enabled = is_enabled


def _enter_autocast(dtype: Any) -> None:
    import torch

    torch.autocast("cpu", dtype, cache_enabled=False).__enter__()


def _configure_jax(values: dict[str, Any]) -> None:
    import jax

    for name, own in jax.config.values.items():
        if values.get(name, own) != own:
            jax.config.update(name, values[name])
