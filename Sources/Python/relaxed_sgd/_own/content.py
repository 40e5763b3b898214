"""Copies the content of messages, and counts its bytes."""

from __future__ import annotations

import copy
import sys
from typing import Any

import numpy as np

from .._arrays import Floats, as_numbers
from .._wire import SPARSE, is_tensor


def like(array: Any, values: Floats) -> Any:
    """The values with the shape of `array`, and as a tensor if that is one."""
    shaped = values.reshape(np.shape(array))
    return sys.modules["torch"].from_numpy(shaped) if is_tensor(array) else shaped


def copied(message: Any) -> tuple[Any, int]:
    """Returns a copy of the message and its size in bytes. A number counts as 8."""
    if isinstance(message, (bytes, bytearray, memoryview)):
        content = bytes(message)
        return content, len(content)
    if isinstance(message, tuple):
        parts = [copied(part) for part in message]
        return tuple(part for part, _ in parts), sum(size for _, size in parts)
    if is_tensor(message):
        stored = [getattr(message, n)() for n in SPARSE.get(str(message.layout), ())]
        size = sum(t.numel() * t.element_size() for t in stored or [message])
        return message.detach().clone(), size
    if hasattr(message, "tocoo"):
        own = message if hasattr(message, "indptr") else message.tocoo()
        places = (
            [own.indices, own.indptr]
            if hasattr(own, "indptr")
            else getattr(own, "coords", None) or [own.row, own.col]
        )
        return message.copy(), sum(array.nbytes for array in (own.data, *places))
    array = as_numbers(message, "message")
    size = getattr(message, "nbytes", array.nbytes)
    return copy.copy(message) if np.isscalar(message) else array.copy(), size
