"""Keeps the file of a large model out of memory until it is needed."""

from __future__ import annotations

import contextlib
import mmap
import os
import resource
import tempfile
import weakref

_LARGE_BYTES = 1 << 20


class StoredBytes:
    """Bytes in a temporary file without a name, which cannot outlive the process.

    They stay in memory if they are few, or if disk space or descriptors are short.
    """

    def __init__(self, content: bytes) -> None:
        self._content = content
        self._descriptor: int | None = None
        if len(content) < _LARGE_BYTES:
            return
        with contextlib.suppress(OSError), tempfile.TemporaryFile() as file:
            if 2 * file.fileno() < resource.getrlimit(resource.RLIMIT_NOFILE)[0]:
                file.write(content)
                file.flush()
                self._descriptor = os.dup(file.fileno())
                self._content = b""
                weakref.finalize(self, os.close, self._descriptor).atexit = False

    def read(self) -> bytes:
        if self._descriptor is None:
            return self._content
        # Threads and forked processes share the position of a file, but not of a mapping.
        with mmap.mmap(self._descriptor, 0, access=mmap.ACCESS_READ) as mapped:
            return mapped[:]
