"""Shows results outside a terminal: in the files of `relaxed report`, and in notebooks."""

from __future__ import annotations

import html
import importlib.util
import os
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .. import _options, _processes
from .._job import Job

if TYPE_CHECKING:
    import pandas


def write_report(
    records: Sequence[str], path: str | os.PathLike[str], options: dict[str, Any]
) -> None:
    """Runs `relaxed report` on the JSON texts of some records."""
    if not isinstance(path, (str, os.PathLike)):
        raise ValueError(f"path: found {path!r}, expected a path")  # noqa: TRY004
    if options.get("out") is not None:
        raise ValueError("out cannot be combined with path, its other name")
    if _processes.is_follower():
        return
    words = _options.words("report", {**options, "out": path})
    with tempfile.TemporaryDirectory(prefix="relaxed-") as folder, Job() as job:
        words.append("--")
        for index, text in enumerate(records):
            words.append(os.path.join(folder, f"runs{index or ''}.json"))
            Path(words[-1]).write_text(text, encoding="utf-8")
        job.start(["report", *words])
        while not job.has_ended():
            pass


def as_html(text: str, frame: Callable[[], pandas.DataFrame]) -> str:
    """The frame as a table, and then the printed text, which has the answer and the warnings."""
    printed = f"<pre>{html.escape(text)}</pre>"
    if importlib.util.find_spec("pandas") is None:
        return printed
    table: str = frame().to_html(index=False, na_rep="-", float_format="{:.4g}".format)
    return table + printed
