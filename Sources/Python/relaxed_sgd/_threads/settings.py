"""Gives a worker's thread the settings of the caller's thread."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import numpy as np

Context = Callable[[], contextlib.AbstractContextManager[Any]]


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
