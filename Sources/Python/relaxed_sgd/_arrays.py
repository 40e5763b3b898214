"""Checks and converts the user's arrays: those of numpy, PyTorch and JAX."""

from __future__ import annotations

import operator
import sys
from typing import Any

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float32]
Indices = NDArray[np.int64]

FLOAT32 = np.dtype(np.float32)


def as_numpy(value: Any, keyword: str) -> NDArray[Any]:
    """The value as a numpy array, without a copy where that is possible."""
    torch = sys.modules.get("torch")
    if torch is not None and isinstance(value, torch.Tensor):
        if value.device.type != "cpu":
            raise ValueError(
                f"{keyword}: found a tensor on {value.device}, expected cpu"
            )
        value = value.detach()
        value = value.float() if value.dtype == torch.bfloat16 else value
        value = value if value.layout == torch.strided else value.to_dense()
    mask = getattr(value, "_mask", None) if isinstance(value, np.ndarray) else None
    if mask is not None and np.any(mask):
        raise ValueError(
            f"{keyword}: found masked values, expected numbers; use .filled(...)"
        )
    try:
        array: NDArray[Any] = np.asarray(value)
    except (ValueError, RuntimeError) as error:
        raise ValueError(f"{keyword}: found no array of one shape: {error}") from None
    # numpy does not know JAX's bfloat16 as a kind of float.
    is_bfloat16 = array.dtype.type.__name__ == "bfloat16"
    return array.astype(np.float32) if is_bfloat16 else array


def as_numbers(value: Any, keyword: str) -> NDArray[Any]:
    """The value as an array of real numbers."""
    array = value if type(value) is np.ndarray else as_numpy(value, keyword)
    if array.dtype.kind not in "fiub":
        found = (
            type(value).__name__ if array.ndim == 0 else f"an array of {array.dtype}"
        )
        raise ValueError(f"{keyword}: found {found}, expected real numbers")
    return array


def as_floats(value: Any, keyword: str) -> Floats:
    """The value as a contiguous array of float32. Numbers that are too large become inf."""
    array = as_numbers(value, keyword)
    if array.dtype == FLOAT32 and (flags := array.flags).c_contiguous and flags.aligned:
        return array
    with np.errstate(over="ignore"):
        return array.astype(np.float32, order="C")


def as_number(value: Any, keyword: str) -> float:
    array = as_numbers(value, keyword)
    if array.size != 1:
        raise ValueError(
            f"{keyword}: found the shape {array.shape}, expected one number"
        )
    return float(array.item())


def as_count(value: Any, keyword: str, least: int = 1, bits: int = 63) -> int:
    """Converts the value to an integer that C can hold.

    The range is checked here, because ctypes would silently drop the higher bits.
    """
    is_whole = type(value) is int or (
        hasattr(value, "__index__") and np.ndim(value) == 0
    )
    if not (is_whole and least <= operator.index(value) < 1 << bits):
        found = repr(value) if np.ndim(value) == 0 else type(value).__name__
        raise ValueError(
            f"{keyword}: found {found}, expected a whole number of at least {least}"
        )
    return operator.index(value)
