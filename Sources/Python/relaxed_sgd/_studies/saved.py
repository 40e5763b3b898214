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
from .._fingerprint import VERSION
from .._runs import Run, Runs
from .code import Values
from .records import RESUMED_BY, SAVED_AS, amend, runs_in, with_runs
from .witness import EVALUATION, LOSSES, Witness

_CHECKSUM_BYTES = 32
_MOST_NEARBY = 256
# What a staleness study adds to the record of a run after that has finished.
_OF_STUDY = (
    *("race", "rival", "lossTables", "pairs", "delaysOfRepeats"),
    *("gradientError", "controls", "undisturbedRowsPerSecond"),
)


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
    """A saved run without its model. The file's checksum has not been verified."""

    record: Record
    values: Values
    witness: Witness
    # The id of the call that made the run. Empty if an older version saved it.
    call: str = ""
    # The version of its fingerprints.
    version: str = VERSION


class SavedRuns:
    """A file for each run, named after its identity and its witness.

    Calls that share the folder only add or extend files, so they lose no run, even without locks.
    """

    def __init__(self, record: str) -> None:
        self._record = Path(os.path.realpath(record))
        self.folder = Path(f"{record}.runs").absolute()

    def save(self, run: Run, entry: Entry) -> None:
        evidence = entry._replace(record={})._asdict()
        data = _wire.encoded((*run._as_data(), json.dumps(evidence, default=vars)))
        try:
            self.folder.mkdir(exist_ok=True)
            _replace(self.path(run.record), hashlib.sha256(data).digest(), data)
        except OSError as error:
            raise RuntimeError(f"json: a run could not be saved: {error}") from None

    def update(self, run: Run) -> None:
        """Adds the later results of a staleness study to a saved run."""
        added = {key: run.record[key] for key in _OF_STUDY if key in run.record}
        # A run that was reused under another identity stays as it was saved.
        if not added or SAVED_AS in run.record or run.status == "interrupted":
            return
        entry, saved = self.entry(self.path(run.record)), self.load(run.record)
        if entry and saved and not added.items() <= saved.record.items():
            saved.record.update(added)
            self.save(saved, entry)

    def load(self, record: Record) -> Run | None:
        """The run with this identity and witness. None if it is missing or damaged."""
        try:
            content = self.path(record).read_bytes()
        except FileNotFoundError:
            return None
        checksum, data = content[:_CHECKSUM_BYTES], content[_CHECKSUM_BYTES:]
        is_intact = hashlib.sha256(data).digest() == checksum
        return Run._from_data(_wire.decoded(data)) if is_intact else None

    def entries(self) -> list[Entry]:
        """All saved runs, oldest first."""
        paths = sorted(self._files(), key=lambda p: (p.stat().st_mtime_ns, p))
        return list(filter(None, map(self.entry, paths)))

    def nearby_entries(self) -> list[Entry]:
        """The latest runs of all studies in this study's directory, newest first.

        A script that makes one seed often names its file after that seed.
        """
        times = {}
        for path in self.folder.parent.glob("*.runs/*.run"):
            with contextlib.suppress(OSError):
                times[path] = path.stat().st_mtime_ns
        paths = sorted(times, key=times.__getitem__, reverse=True)[:_MOST_NEARBY]
        return list(filter(None, map(self.entry, paths)))

    def entry(self, path: Path) -> Entry | None:
        """Reads one entry. None if the file is missing, or its beginning is damaged."""
        errors = OSError, ValueError, LookupError, TypeError
        with contextlib.suppress(*errors), path.open("rb") as file:
            file.seek(_CHECKSUM_BYTES)
            text, *more = _wire.texts_in(file)
            record = json.loads(text)[0]
            if self.path(record).name == path.name:
                return _entry(record, json.loads(more[0]) if more else {})
        return None

    def content(self) -> dict[str, Any]:
        """The content of the record file. It has no runs if it is missing or damaged."""
        with contextlib.suppress(OSError, ValueError, TypeError):
            content = dict(json.loads(self._record.read_bytes()))
            _comparison.series(runs_in(content))
            return content
        return {"schema": 1, "runs": []}

    def completed(
        self, content: dict[str, Any], earlier: Iterable[Record] = ()
    ) -> dict[str, Any]:
        """Adds to `content` the finished runs that only `earlier` or the folder has."""
        saved, own = [entry.record for entry in self.entries()], runs_in(content)
        # ignore_mismatch lasts for one call. Afterwards the run is listed again as it
        # was saved.
        earlier = [r for r in earlier if SAVED_AS not in r or RESUMED_BY in r]
        earlier = [r for r in earlier if r["status"] != "interrupted"]
        # Amend old records, too, because a call that was killed could not do so.
        amend((r for r in [*own, *earlier] if not self.path(r).exists()), saved)
        others = {self.path(record).name: record for record in earlier}
        listed = {self.path(r).name for r in own if r["status"] != "interrupted"}
        for record in saved:
            name = self.path(record).name
            if name not in others and name not in listed and self.load(record):
                others[name] = record
        added = [record for name, record in others.items() if name not in listed]
        return with_runs(content, [*added, *own]) if added else content

    def amend_record(self, made: list[Record], earlier: list[Record] | None) -> None:
        """Amends the record file that the library has written.

        Unless `earlier` is None, this also adds all other finished runs to the file.
        """
        files = None
        # Repeat while the folder changes. Another call may finish meanwhile, and its
        # runs must not be lost.
        while files != (files := self._files()):
            content = self.content()
            written = json.dumps(content)
            amend(runs_in(content), made)
            if earlier is not None:
                content = self.completed(content, earlier)
            if json.dumps(content) != written:
                text = json.dumps(content, indent=2, sort_keys=True)
                _replace(self._record, f"{text}\n".encode())

    def _files(self) -> set[Path]:
        return set(self.folder.glob("*.run"))

    def path(self, record: Record) -> Path:
        text = json.dumps(record.get(SAVED_AS, record.get("identity")), sort_keys=True)
        text += str(record.get("witness", ""))
        return self.folder / f"{hashlib.sha256(text.encode()).hexdigest()[:32]}.run"


def _entry(record: Record, evidence: dict[str, Any]) -> Entry:
    """Reads the evidence that any version has saved with a run."""
    values = evidence.get("values", {})
    if "call" in evidence:
        witness = Witness(**evidence["witness"])
        # The first release with these witnesses did not record the version of Python.
        version = evidence.get("version", "2")
        return Entry(record, values, witness, evidence["call"], version)
    # Before that, witnesses were defined differently. The record has the first loss.
    name = LOSSES[record.get("test") is not None]
    losses = [
        [name, float(point["loss"])]
        for point in record["points"][:1]
        if "problem" in record["identity"] and not point["updates"] and point["loss"]
    ]
    return Entry(record, values, Witness({EVALUATION: losses}), version="1")


def _replace(path: Path, *pieces: bytes) -> None:
    # Use a UUID in the name, because processes on two machines can have the same
    # process id.
    partial = path.with_name(f".{uuid.uuid4().hex}.partial")
    try:
        with partial.open("wb") as file:
            file.writelines(pieces)
        with contextlib.suppress(OSError):
            shutil.copymode(path, partial)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
