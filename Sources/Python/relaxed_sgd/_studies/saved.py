"""Keeps finished runs in a folder beside the file of `json`, for `resume` and `load`."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import shutil
import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from .. import _comparison, _wire
from .._comparison import Record
from .._runs import Run, Runs
from .records import amend, key_of, runs_in, with_runs

_CHECKSUM_BYTES = 32


def load(path: str | os.PathLike[str]) -> Runs:
    """Opens all runs that calls with `json=path` have finished, with their models.

    It needs neither their script nor their data, and runs no code from the files.

    Raises:
        ValueError: There is no such study.
    """
    if not isinstance(path, (str, os.PathLike)):
        raise ValueError(f"path: found {path!r}, expected a path")  # noqa: TRY004
    saved = SavedRuns(os.fsdecode(path))
    content = saved.completed(saved.content())
    runs = []
    for record in runs_in(content):
        run = saved.load(record) if record["status"] != "interrupted" else None
        runs.append(run or Run(record, np.empty(0, np.float32), None))
        runs[-1].record = record
    if not runs:
        found = "no runs" if os.path.exists(path) else "no such file"
        raise ValueError(
            f"{path}: found {found}, expected the json of train or staleness"
        )
    count = sum(run.parameters.size == 0 for run in runs)
    note = f"{saved.folder.name} has no intact model for {count} of {len(runs)} runs"
    loaded = Runs(runs, "", json.dumps(content))._with_table()
    return loaded._with_notes([note] if count else [])


class Entry(NamedTuple):
    """A saved run without its model. Its checksum has not been compared."""

    record: Record
    # JSON that explains its fingerprints and its witness. Older files have none.
    evidence: str = "{}"


class SavedRuns:
    """A file for each run, named after its identity and its witness.

    Calls that share the folder only add files, so they lose no run, even without locks.
    """

    def __init__(self, record: str) -> None:
        self._record = Path(os.path.realpath(record))
        self.folder = Path(f"{record}.runs").absolute()

    def save(self, run: Run, evidence: dict[str, Any]) -> None:
        data = _wire.encoded((*run._as_data(), json.dumps(evidence)))
        self.folder.mkdir(exist_ok=True)
        _replace(self._path(run.record), hashlib.sha256(data).digest() + data)

    def load(self, record: Record) -> Run | None:
        """The run with this identity and witness. None if it is missing or damaged."""
        try:
            content = self._path(record).read_bytes()
        except FileNotFoundError:
            return None
        checksum, data = content[:_CHECKSUM_BYTES], content[_CHECKSUM_BYTES:]
        return (
            Run._from_data(_wire.decoded(data))
            if hashlib.sha256(data).digest() == checksum
            else None
        )

    def entries(self) -> list[Entry]:
        """The oldest first."""
        found = []
        for path in sorted(self._files(), key=lambda p: (p.stat().st_mtime_ns, p)):
            with (
                contextlib.suppress(ValueError, LookupError, TypeError),
                path.open("rb") as file,
            ):
                file.seek(_CHECKSUM_BYTES)
                text, *evidence = _wire.texts_in(file)
                record = json.loads(text)[0]
                if self._path(record) == path:
                    found.append(Entry(record, *evidence))
        return found

    def content(self) -> dict[str, Any]:
        """The record file. It has no runs if it is missing or damaged."""
        with contextlib.suppress(OSError, ValueError, TypeError):
            content = dict(json.loads(self._record.read_bytes()))
            _comparison.series(runs_in(content))
            return content
        return {"schema": 1, "runs": []}

    def completed(
        self, content: dict[str, Any], earlier: Iterable[Record] = ()
    ) -> dict[str, Any]:
        """The content with the finished runs that only `earlier` or the folder has."""
        saved = [entry.record for entry in self.entries()]
        own, earlier = (
            runs_in(content),
            [r for r in earlier if r["status"] != "interrupted"],
        )
        # A call that was killed has not amended its record.
        amend((r for r in [*own, *earlier] if not self._path(r).exists()), saved)
        others = {_key(record): record for record in earlier}
        listed = {_key(record) for record in own if record["status"] != "interrupted"}
        for record in saved:
            if (
                (key := _key(record)) not in others
                and key not in listed
                and self.load(record)
            ):
                others[key] = record
        added = [record for key, record in others.items() if key not in listed]
        return with_runs(content, [*added, *own]) if added else content

    def amend_record(self, made: list[Record], earlier: list[Record] | None) -> None:
        """Amends what the library has written. Unless `earlier` is None, it also gets all other runs."""
        files = None
        # Another call may have finished meanwhile, and this one replaced its record.
        while files != (files := self._files()):
            content = self.content()
            written = json.dumps(content)
            amend(runs_in(content), made)
            if earlier is not None:
                content = self.completed(content, earlier)
            if json.dumps(content) != written:
                _replace(
                    self._record,
                    f"{json.dumps(content, indent=2, sort_keys=True)}\n".encode(),
                )

    def _files(self) -> set[Path]:
        return set(self.folder.glob("*.run"))

    def _path(self, record: Record) -> Path:
        text = json.dumps(record.get("identity"), sort_keys=True) + str(
            record.get("witness", "")
        )
        return self.folder / f"{hashlib.sha256(text.encode()).hexdigest()[:32]}.run"


def _key(record: Record) -> object:
    return key_of(record.get("identity")), str(record.get("witness"))


def _replace(path: Path, content: bytes) -> None:
    # Processes on two machines can have the same id.
    partial = path.with_name(f".{uuid.uuid4().hex}.partial")
    try:
        partial.write_bytes(content)
        with contextlib.suppress(OSError):
            shutil.copymode(path, partial)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
