"""Runs `relaxed bench`, also on the user's arrays."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from .. import _library as c
from .. import _randomness
from .._arrays import as_floats
from .._job import Job
from .._options import is_list, text_of
from .._own.parts import Parts
from .._serving import serve
from .._session import Session
from . import plots
from .reports import as_html, write_report

if TYPE_CHECKING:
    import pandas

_SUBJECTS = ("codecs", "collectives", "mailboxes")
_PRINTED = (
    *("tensor", "algorithm", "mailbox", "givenCodec", "codec", "workers", "bytes"),
    *(
        "bitsPerSecond",
        "latencySeconds",
        "doneSeconds.p50Seconds",
        "seconds.p50Seconds",
    ),
    *("predictedSeconds", "busBytesPerSecond", "bytesPerSecond", "ratio"),
    *("encodeBytesPerSecond", "decodeBytesPerSecond", "relativeSquaredError"),
    *("resultRelativeSquaredError", "breakEvenBytesPerSecond"),
)
# The types of safetensors. NumPy has no bfloat16, so integers hold its bits.
_TYPES = {"float32": "F32", "float16": "F16", "uint16": "BF16"}


@dataclass(frozen=True, repr=False)
class Benchmark:
    """The result of `bench`. It prints as the command's answer, tables and warnings.

    Attributes:
        record: What `--json` writes. `relaxed report` and `bench compare` read it.
        text: What the command has printed.
    """

    record: dict[str, Any]
    text: str

    def __repr__(self) -> str:
        return self.text

    def _repr_html_(self) -> str:
        return as_html(self.text, lambda: self.to_pandas().filter(_PRINTED))

    def to_pandas(self) -> pandas.DataFrame:
        """A row for each contestant and size or array, with the record's keys.

        The columns that the command prints come first.
        """
        import pandas

        frame = pandas.json_normalize(self.record["rows"])
        first = [column for column in _PRINTED if column in frame]
        return frame[first + [column for column in frame if column not in first]]

    def plot(self, *, ax: Any = None) -> Any:
        """Draws the median times with matplotlib, and returns the axes.

        The time of a codec alone is that of encoding and decoding. Several bandwidths or
        sizes give a line for each contestant, and a single one gives a bar.
        """
        return plots.times(self.record.get("totals") or self.record["rows"], ax)

    def report(self, path: str | os.PathLike[str], **options: Any) -> None:
        """Writes a page, a table or one figure. See `Runs.report`."""
        write_report([json.dumps(self.record)], path, options)


def bench(subject: str, arrays: Any = None, /, **options: Any) -> Benchmark:
    """Times codecs, collectives or mailboxes.

    The benchmark runs in a new process, which does not share the threads of this one.
    With a codec of your own, it runs in this process.

    Args:
        subject: "codecs", "collectives" or "mailboxes".
        arrays: What codecs encode, or collectives exchange: an array, a list of them, or a dict from names to
            arrays. Entries that are None are left out, such as gradients of frozen
            parameters. For collectives, a list of dicts gives each worker its own
            gradient.
        options: The options of `relaxed bench SUBJECT`, such as `codec=["sign", "fp16"]`,
            `workers=[2, 4]` or `bandwidth=["1Gbps", "10Gbps"]`. `codec` also takes your
            own objects, as in `train`.

    Raises:
        ValueError: An array or an option is unusable.
        RuntimeError: The benchmark has failed, or has found wrong results.
    """
    if not isinstance(subject, str) or subject not in _SUBJECTS:
        found = repr(subject) if isinstance(subject, str) else type(subject).__name__
        raise ValueError(f"subject: found {found}, expected one of {_SUBJECTS}")
    if arrays is not None and (subject == "mailboxes" or "input" in options):
        raise ValueError(
            "arrays: only codecs and collectives take them, and not together with input"
        )
    parts = Parts(None, spans_processes=False)
    options.update(parts.named({"codec": options.get("codec")}))
    with tempfile.TemporaryDirectory() as folder:
        options["json"] = options.get("json") or Path(folder, "record.json")
        if not isinstance(options["json"], (str, Path)) or options["json"] == "-":
            raise ValueError(f"json: found {options['json']!r}, expected a path")
        if arrays is not None:
            options["input"] = _input(subject, arrays, Path(folder))
        words = [word for item in options.items() for word in _words(*item)]
        words = ["bench", subject, *words]
        try:
            text = _run_here(words, parts) if parts.all else run_apart(words)
        except (ValueError, RuntimeError) as error:
            if folder in str(error):
                raise type(error)(str(error).replace(folder + "/", "")) from None
            raise
        record = json.loads(Path(options["json"]).read_text())
        if any(row.get("wrong") for row in record["rows"]):
            raise RuntimeError(
                "codec: found wrong results, expected equal messages for equal numbers and seeds"
            )
        return Benchmark(record, text.replace(folder + "/", ""))


def run_apart(words: list[str]) -> str:
    """Runs the command in a new process, and returns what it has printed."""
    command = [sys.executable, "-m", "relaxed_sgd", *words]
    ended = subprocess.run(
        command, check=False, capture_output=True, text=True, errors="replace"
    )
    text = ended.stdout + ended.stderr
    if ended.returncode != 0:
        kind = ValueError if ended.returncode == 2 else RuntimeError
        lines = text.splitlines() or [f"exit code {ended.returncode}"]
        raise kind(lines[-1].removeprefix("error: "))
    return text


def _run_here(words: list[str], parts: Parts) -> str:
    with _randomness.preserved(), Job() as job:
        try:
            job.start(words, parts=parts.all)
            serve(job, Session(None, parts, None), lambda: None)
            while not job.has_ended():
                pass
            return job.text(c.OUTPUT) + job.text(c.NOTES)
        finally:
            parts.close()


def _words(keyword: str, value: Any) -> list[str]:
    name = keyword.replace("_", "-")
    if value is None or value is False and len(name) > 1:
        return []
    if len(name) == 1:
        number = int(value) if isinstance(value, bool) else value
        return [f"-{name}", text_of(number, keyword)]
    if value is True:
        return [f"--{name}"]
    if name == "codec" and is_list(value):
        # The settings of one codec have commas between them.
        value = ";".join(text_of(item, keyword) for item in value)
    return [f"--{name}={text_of(value, keyword)}"]


def _input(subject: str, arrays: Any, folder: Path) -> str:
    """Writes the arrays, and returns the value of `--input`."""
    files = {"arrays": arrays}
    if isinstance(arrays, (list, tuple)) and any(
        isinstance(item, Mapping) for item in arrays
    ):
        if subject != "collectives":
            raise ValueError("arrays: only collectives take a dict for each worker")
        files = {f"worker{rank}": own for rank, own in enumerate(arrays)}
    paths = [folder / f"{name}.safetensors" for name in files]
    for path, own in zip(paths, files.values()):
        _write(_named(own, keeps_halves=subject == "collectives"), path)
    return ",".join(map(str, paths))


def _stored(array: Any, keyword: str, keeps_halves: bool) -> NDArray[Any]:
    """The array as float32, or with `keeps_halves` in its own 16 bits if it has them."""
    floats = as_floats(array, keyword)
    kind = str(getattr(array, "dtype", "")).removeprefix("torch.")
    if keeps_halves and kind == "bfloat16":
        return np.asarray(floats.view(np.uint32) >> 16, np.uint16)
    return floats.astype(np.float16) if keeps_halves and kind == "float16" else floats


def _named(arrays: Any, keeps_halves: bool) -> dict[str, NDArray[Any]]:
    if isinstance(arrays, Mapping):
        pairs = list(arrays.items())
    elif is_list(arrays) and not hasattr(arrays, "shape"):
        pairs = list(enumerate(arrays))
    else:
        pairs = [("array", arrays)]
    named = {
        str(name): _stored(array, f"arrays[{name!r}]", keeps_halves)
        for name, array in pairs
        if array is not None
    }
    if not any(array.size > 1 for array in named.values()):
        raise ValueError("arrays: found no array of several numbers, expected one")
    return named


def _write(arrays: dict[str, NDArray[Any]], path: Path) -> None:
    """Writes a safetensors file, because it keeps every name and the order."""
    header, end = {}, 0
    for name, array in arrays.items():
        offsets = [end, end := end + array.nbytes]
        kind = _TYPES[array.dtype.name]
        header[name] = {"dtype": kind, "shape": array.shape, "data_offsets": offsets}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    with path.open("wb") as file:
        file.write(np.uint64(len(text)).tobytes() + text)
        for array in arrays.values():
            array.tofile(file)
