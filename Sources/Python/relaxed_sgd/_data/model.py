"""Predicts with a built-in model, through the library's verb predict."""

from __future__ import annotations

import functools
import os
import re
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import _library as c
from .. import _options
from .._job import Job
from .._keywords import respell
from .._notes import warn
from .arrays import without_files
from .files import path_for_predicting
from .labels import typed
from .model_file import ModelFile
from .stored import StoredBytes

_FORMS = "labels", "scores", "probabilities"
# The library's notes that cast doubt on the predictions.
_DOUBTS = re.compile(
    "does not know|model lacks|was empty|is left out|numbering may|did not finish"
)
# How the library writes a character that a terminal cannot show.
_ESCAPE = re.compile(r"\\x([0-9a-f]{2})|\\u\{([0-9a-f]{1,5})\}")


class Model:
    """A trained built-in model. `run.model` is one, and `Model(path)` opens a saved one.

    Raises:
        ValueError: The file is not a model of `model_out`, `--model-out` or LIBLINEAR.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        if not isinstance(path, (str, os.PathLike)):
            raise ValueError(f"path: found {type(path).__name__}, expected a path")  # noqa: TRY004
        content = Path(path).read_bytes()
        try:
            ModelFile.of(content)
        except (ValueError, LookupError, TypeError, AttributeError):
            raise ValueError(
                f"{os.fsdecode(path)}: found another kind of file, expected a model"
            ) from None
        self._content = StoredBytes(content)

    @staticmethod
    def _of(content: bytes) -> Model:
        model = Model.__new__(Model)
        model._content = StoredBytes(content)
        return model

    def __reduce__(self) -> tuple[Any, ...]:
        return Model._of, (self._content.read(),)

    def _file(self) -> ModelFile:
        """The result is not kept, because it holds a copy of the weights."""
        return ModelFile.of(self._content.read())

    @functools.cached_property
    def classes(self) -> NDArray[Any] | None:
        """The classes in the order of their scores. None if the model predicts numbers."""
        return _classes(self._file())

    @property
    def weights(self) -> dict[str, Any]:
        """The weights of a linear model by the names of their columns.

        They apply to the values in their own units, with dates and durations in days.
        A category is called `COLUMN=CATEGORY`, and `log(COLUMN)` stands for
        sign(x) ln(1 + |x|). If the model has a score for each class, each weight is an
        array in the order of `classes`.

        Raises:
            ValueError: The model is not linear, or its categories are hashed.
        """
        linear = self._file().linear()
        is_single = linear.intercepts.size == 1
        values = linear.weights[:, 0].tolist() if is_single else linear.weights
        return dict(zip(linear.names, values))

    @property
    def intercept(self) -> Any:
        """The score of a linear model if all values of `weights` are 0."""
        intercepts = self._file().linear().intercepts
        return intercepts.item() if intercepts.size == 1 else intercepts

    def predict(
        self, rows: Any, *, write: str = "labels", **options: Any
    ) -> NDArray[Any]:
        """Returns what `relaxed predict --out` writes, with an element for each row.

        Args:
            rows: A data frame, a path, an array or a sparse matrix. The labels of a pair
                (rows, labels) are not used. The columns of a table may be in any order.
            write: "labels" gives classes or numbers. "scores" and "probabilities" give a
                column for each of `classes`. A binary linear model of sparse rows
                gives a single number, which is for the second class.
            **options: Keywords for reading the rows, such as `missing`.

        Raises:
            ValueError: The rows do not suit the model.
        """
        if write not in _FORMS:
            raise ValueError(f"write: found {write!r}, expected {', '.join(_FORMS)}")
        with tempfile.TemporaryDirectory(prefix="relaxed-") as name, Job() as job:
            folder = Path(name)
            model, out = folder / "model", folder / "predictions"
            content = self._content.read()
            model.write_bytes(content)
            file = ModelFile.of(content)
            path, options = path_for_predicting(rows, file, options, folder)
            words = [f"--write={write}", f"--out={out}", "--", str(model), path]
            job.start(["predict", *_options.words("train", options), *words])
            try:
                while not job.has_ended():
                    pass
            except ValueError as error:
                raise ValueError(without_files(str(error), name + os.sep)) from None
            notes = respell(without_files(job.text(c.NOTES), name + os.sep))
            lines = out.read_text(encoding="utf-8").split("\n")[:-1]
        for note in filter(_DOUBTS.search, _sentences(notes)):
            warn(note)
        return _array(lines, write, file)


def _classes(file: ModelFile) -> NDArray[Any] | None:
    return typed(file.classes, file.reading.get("labels", {})) if file.classes else None


def _array(lines: list[str], write: str, file: ModelFile) -> NDArray[Any]:
    classes = _classes(file)
    if write != "labels" or classes is None:
        numbers = np.array(" ".join(lines).split(), np.float64)
        is_single = numbers.size == len(lines)
        return numbers if is_single else numbers.reshape(len(lines), -1)
    places = {name: place for place, name in enumerate(file.classes)}
    unescaped = {_unescaped(name): place for name, place in places.items()}
    for line in set(lines) - places.keys():
        places[line] = unescaped[_unescaped(line)]
    return classes[[places[line] for line in lines]]


def _unescaped(name: str) -> str:
    return _ESCAPE.sub(lambda found: chr(int(found[1] or found[2], 16)), name)


def _sentences(notes: str) -> list[str]:
    return [" ".join(note.split()) for note in re.split(r"(?m)^note: ", notes)]
