"""Draws a progress bar on standard error, in a terminal or a notebook."""

from __future__ import annotations

import os
import sys
import time

_SECONDS_BETWEEN_DRAWINGS = 0.2
_BAR_WIDTH = 20


class ProgressBar:
    """One line that is redrawn in place, and erased at the end."""

    def __init__(self, *, quiet: bool) -> None:
        self._stream = sys.stderr
        self._is_shown = not quiet and _is_watched(self._stream)
        self._start = self._drawn_at = time.monotonic()
        self._width = 0

    def is_due(self) -> bool:
        waited = time.monotonic() - self._drawn_at
        return self._is_shown and waited >= _SECONDS_BETWEEN_DRAWINGS

    def draw(self, share: float, text: str) -> None:
        self._drawn_at = time.monotonic()
        minutes, seconds = divmod(int(self._drawn_at - self._start), 60)
        bar = ("#" * int(share * _BAR_WIDTH)).ljust(_BAR_WIDTH, "-")
        line = f"[{bar}] {int(share * 100):3}% {minutes}:{seconds:02}  {text}"
        # A line that wraps cannot be redrawn.
        line = line.ljust(self._width)[: self._columns() - 1]
        self._width = len(line)
        self._write(f"\r{line}")

    def erase(self) -> None:
        if self._width:
            self._write(f"\r{' ' * self._width}\r")

    def _write(self, text: str) -> None:
        self._stream.write(text)
        self._stream.flush()

    def _columns(self) -> int:
        try:
            return os.get_terminal_size(self._stream.fileno()).columns or 80
        except (OSError, ValueError):
            return 80


def _is_watched(stream: object) -> bool:
    if type(stream).__module__.startswith("ipykernel."):
        return True
    return bool(getattr(stream, "isatty", lambda: False)())
