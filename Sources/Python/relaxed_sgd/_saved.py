"""Keeps finished runs in a folder beside the file of `json`, for `resume`."""

from __future__ import annotations

import hashlib
import io
import json
import os
import zipfile
from pathlib import Path
from typing import Any

import numpy as np

from ._runs import Run


class SavedRuns:
    """A file for each run, named after its identity. Reading one runs no code."""

    def __init__(self, record: str) -> None:
        self.folder = Path(f"{record}.runs").absolute()

    def save(self, run: Run) -> None:
        buffers = io.BytesIO()
        if run._snapshot is not None:
            import torch

            torch.save(run._snapshot, buffers)
        text = json.dumps([run.record, run.clients], default=str).encode()
        self.folder.mkdir(exist_ok=True)
        path = self._path(run.record["identity"])
        partial = path.with_suffix(f".{os.getpid()}.partial")
        try:
            with partial.open("wb") as file:
                np.savez(
                    file,
                    parameters=run.parameters,
                    record=np.frombuffer(text, np.uint8),
                    buffers=np.frombuffer(buffers.getvalue(), np.uint8),
                )
            partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)

    def load(self, identity: dict[str, Any]) -> Run | None:
        """None if the run is missing or damaged, so that it is made again."""
        try:
            with self._path(identity).open("rb") as file, np.load(file) as arrays:
                record, clients = json.loads(arrays["record"].tobytes())
                parameters, buffers = arrays["parameters"], arrays["buffers"].tobytes()
        except (FileNotFoundError, ValueError, KeyError, EOFError, zipfile.BadZipFile):
            return None
        snapshot = None
        if buffers:
            import torch

            snapshot = torch.load(io.BytesIO(buffers), weights_only=True)
        return Run(record, parameters, None, snapshot, clients)

    def _path(self, identity: dict[str, Any]) -> Path:
        text = json.dumps(identity, sort_keys=True)
        return self.folder / f"{hashlib.sha256(text.encode()).hexdigest()[:32]}.npz"
