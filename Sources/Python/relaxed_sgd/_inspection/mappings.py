"""Identifies an array in a memory-mapped file without reading all of it."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import Any

import numpy as np

# Smaller arrays are read faster than the list of mappings.
_LEAST_BYTES = 1 << 20
_SAMPLED_ELEMENTS = 8


def stamp(array: Any) -> str | None:
    """The file of a large mapped array, its place there, and a few of its elements.

    None for other arrays. Unlike a checksum, it can miss a change in memory, so it
    must not decide whether a saved run is reused.
    """
    if array.nbytes < _LEAST_BYTES:
        return None
    address = array.__array_interface__["data"][0]
    # A mapping may have no file, and its file may have been deleted.
    with contextlib.suppress(OSError):
        for line in Path("/proc/self/maps").read_bytes().splitlines():
            addresses, _, offset, _, _, *path = line.split(maxsplit=5)
            start, end = (int(part, 16) for part in addresses.split(b"-"))
            if start <= address < end and path and path[0].startswith(b"/"):
                file = os.stat(path[0])
                place = int(offset, 16) + address - start, array.strides
                places = np.linspace(0, array.size - 1, _SAMPLED_ELEMENTS, dtype=int)
                sample = array.flat[places].tobytes().hex()
                return f"{path[0]!r} {file.st_size} {file.st_mtime_ns} {place} {sample}"
    return None
