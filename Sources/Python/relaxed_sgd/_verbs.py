"""Runs the verbs train and staleness with keywords for their options."""

from __future__ import annotations

import math
import os
import tempfile
from pathlib import Path
from typing import Any

from . import _library as c
from . import _options
from ._data_files import path_of
from ._job import Job
from ._problem import Problem
from ._progress import ProgressBar
from ._runs import Run, Runs
from ._serving import serve


def train(data: Any = None, **options: Any) -> Runs:
    """Trains a model with one or more algorithms, as `relaxed train` does.

    Args:
        data: A `Problem` or `TorchProblem`. For a built-in model, a path or a pair of
            arrays (rows, labels). Default: the bundled flights.
        **options: The command's options, such as `step_size=0.1` for `--step-size 0.1`.
            A list of values makes a sweep, and `sweep={"period": [4, 16]}` varies a setting
            of the algorithms. `quiet=True` hides the progress bar. `keywords()` lists all.

    Returns:
        The runs, also if there is only one. A run that diverges has that `status`.

    Raises:
        ValueError: An option or the data is unusable. The message names the keyword.
    """
    return _run("train", data, options)


def staleness(data: Any = None, **options: Any) -> Runs:
    """Measures staleness by algorithm and number of workers, as `relaxed staleness` does.

    It takes the same arguments as `train`.
    """
    return _run("staleness", data, options)


def _run(verb: str, data: Any, options: dict[str, Any]) -> Runs:
    # --quiet would also drop the table, which is printed only on request here.
    is_quiet = bool(_options.words(verb, {"quiet": options.pop("quiet", None)}))
    if isinstance(data, Problem):
        if options.get("test") is not None:
            raise ValueError("test: give the test rows to the Problem or TorchProblem")
        return _runs_of([verb, *_options.words(verb, options)], data, is_quiet, "")
    with tempfile.TemporaryDirectory(prefix="relaxed-") as folder:
        if options.get("test") is not None:
            options["test"] = path_of(options["test"], "test", Path(folder))
        words = [verb, *_options.words(verb, options)]
        if data is not None:
            words += ["--", path_of(data, "data", Path(folder))]
        try:
            return _runs_of(words, None, is_quiet, folder + os.sep)
        except ValueError as error:
            raise ValueError(str(error).replace(folder + os.sep, "")) from None


def _runs_of(
    words: list[str], problem: Problem | None, is_quiet: bool, folder: str
) -> Runs:
    bar = ProgressBar(quiet=is_quiet)

    def show_progress() -> None:
        if bar.is_due():
            progress = job.progress()
            loss = "" if math.isnan(progress.loss) else f", loss {progress.loss:.4g}"
            bar.draw(progress.fraction, job.text(c.ACTIVITY) + loss)

    with Job() as job:
        job.start(words, problem)
        try:
            if problem is not None:
                serve(job, problem, show_progress)
            while not job.has_ended():
                show_progress()
        except ValueError as error:
            clearer = None if problem is None else problem._explained(error)
            if clearer is None:
                raise
            raise clearer from error
        finally:
            bar.erase()
        shape = (-1,) if problem is None else problem.x0.shape
        loader = None if problem is None else problem._loader()
        runs = [
            Run(job.record(k), job.parameters(k).reshape(shape), loader)
            for k in range(job.progress().runs)
        ]
        text = job.text(c.OUTPUT) + job.text(c.NOTES)
        table = _options.respell(text.replace(folder, "")).strip("\n")
        return Runs(runs, table, job.text(c.RECORDS))
