"""Holds a trained built-in model."""

from __future__ import annotations

import functools
import os
from pathlib import Path
from typing import Any

from numpy.typing import NDArray

from .labels import typed
from .model_file import ModelFile
from .predictor import FORMS, Predictor
from .stored import StoredBytes


class Model:
    """A trained built-in model. `run.model` is one, and `Model(path)` opens a saved one.

    Raises:
        ValueError: The file is not a model of `model_out`, `--model-out` or LIBLINEAR.
    """

    _predictor: Predictor | None = None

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
        file = self._file()
        declared = file.reading.get("labels", {})
        return typed(file.classes, declared) if file.classes else None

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

        The model stays loaded after the first call.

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
        if write not in FORMS:
            raise ValueError(f"write: found {write!r}, expected {', '.join(FORMS)}")
        if self._predictor is None or self._predictor.process != os.getpid():
            self._predictor = Predictor(self._content.read())
        values = self._predictor.predict(rows, write, options)
        if write != "labels" or self.classes is None:
            return values
        return self.classes.take(values)
