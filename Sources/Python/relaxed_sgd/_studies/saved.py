"""Keeps finished runs in a folder beside the file of `json`, for `resume`."""

from __future__ import annotations

import hashlib
import json
import os
from pathlib import Path
from typing import Any

from .. import _wire
from .._runs import Run


class SavedRuns:
    """A file for each run, named after its identity. Reading one runs no code."""

    def __init__(self, record: str) -> None:
        self.folder = Path(f"{record}.runs").absolute()

    def save(self, run: Run) -> None:
        data = _wire.encoded(run._as_data())
        self.folder.mkdir(exist_ok=True)
        path = self._path(run.record["identity"])
        partial = path.with_suffix(f".{os.getpid()}.partial")
        try:
            partial.write_bytes(hashlib.sha256(data).digest() + data)
            partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)

    def load(self, identity: dict[str, Any]) -> Run | None:
        """None if the run is missing or damaged, so that it is made again."""
        try:
            content = self._path(identity).read_bytes()
        except FileNotFoundError:
            return None
        checksum, data = content[:32], content[32:]
        return (
            Run._from_data(_wire.decoded(data))
            if hashlib.sha256(data).digest() == checksum
            else None
        )

    def _path(self, identity: dict[str, Any]) -> Path:
        text = json.dumps(identity, sort_keys=True)
        return self.folder / f"{hashlib.sha256(text.encode()).hexdigest()[:32]}.run"
