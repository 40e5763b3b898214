"""Computes checksums of arrays and tensors without copying them."""

from __future__ import annotations

import ctypes
import hashlib
import zlib
from typing import Any

import numpy as np

from .._arrays import Floats

_BLOCK_BYTES = 1 << 20
_SAMPLED_FLOATS = 1 << 14


def crc(array: Any) -> int:
    # CRC-32 is several times as fast as SHA-256, and forgery is no concern here.
    return zlib.crc32(array.view(np.uint8))


def sample_at(address: int, count: int) -> Floats:
    """Samples evenly spaced floats of a vector.

    The stride is odd, so that it reaches all columns of most layers.
    """
    memory: Any = (ctypes.c_float * count).from_address(address)
    vector: Floats = np.frombuffer(memory, np.float32)
    return vector[:: count // _SAMPLED_FLOATS | 1].copy()


def checksum(array: Any) -> str:
    """The checksum of all of an array. It copies at most one block at a time."""
    length = max(1, _BLOCK_BYTES // array.itemsize)
    flat = np.asarray(array).reshape(-1) if array.flags.c_contiguous else array.flat
    sums = [crc(flat[k : k + length]) for k in range(0, array.size, length)]
    return hashlib.sha256(repr(sums).encode()).hexdigest()


def array_of(tensor: Any) -> Any:
    """A numpy view of a dense tensor, as integers: numpy lacks some PyTorch types."""
    import torch

    kinds = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}
    kind = kinds.get(tensor.element_size(), tensor.dtype)
    return tensor.detach().cpu().view(kind).numpy()
