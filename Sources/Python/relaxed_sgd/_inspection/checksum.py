"""Computes checksums of arrays and tensors without copying them."""

from __future__ import annotations

import ctypes
import hashlib
import zlib
from collections.abc import Callable
from typing import Any

import numpy as np

from .._arrays import Floats

MOST_BYTES = 256 << 20
_BLOCK_BYTES = 1 << 20
_SAMPLES, _SAMPLE_BYTES = 64, 4096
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


def checksum(array: Any, *, is_sampled: bool = False) -> str:
    """The checksum of an array.

    With `is_sampled`, it covers only evenly spaced pieces, including the first and the
    last.
    """
    length = max(1, (_SAMPLE_BYTES if is_sampled else _BLOCK_BYTES) // array.itemsize)
    starts: Any = range(0, array.size, length)
    if is_sampled:
        starts = np.linspace(0, array.size - length, _SAMPLES, dtype=np.int64)
    flat = np.asarray(array).reshape(-1) if array.flags.c_contiguous else array.flat
    sums = [crc(flat[k : k + length]) for k in starts]
    return hashlib.sha256(repr(sums).encode()).hexdigest()


def needs_sampling(array: Any, files: Callable[[], list[range]]) -> bool:
    """Whether an array is large, or mapped from a file. `files` is a cached `mapped_files`."""
    if array.nbytes <= _SAMPLES * _SAMPLE_BYTES:
        return False
    address = array.__array_interface__["data"][0]
    return array.nbytes > MOST_BYTES or any(address in file for file in files())


def mapped_files() -> list[range]:
    """The addresses at which this process has mapped files."""
    with open("/proc/self/maps", errors="replace") as file:
        lines = [line.split() for line in file]
    # Shared memory is listed as a deleted file.
    return [
        range(*(int(end, 16) for end in words[0].split("-")))
        for words in lines
        if words[5:] and words[5].startswith("/") and words[-1] != "(deleted)"
    ]


def array_of(tensor: Any) -> Any:
    """A numpy view of a dense tensor, as integers: numpy lacks some PyTorch types."""
    import torch

    kinds = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}
    kind = kinds.get(tensor.element_size(), tensor.dtype)
    return tensor.detach().cpu().view(kind).numpy()
