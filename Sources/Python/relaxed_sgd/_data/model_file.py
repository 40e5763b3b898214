"""Reads the names and the weights in the file of a built-in model."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

Doubles = NDArray[np.float64]

_TYPES = {"F32": "<f4", "F64": "<f8"}


@dataclass
class Linear:
    """The scores are `values @ weights + intercepts`, for values in their own units."""

    names: list[str]
    # A row for each name, and a column for each score.
    weights: Doubles
    intercepts: Doubles

    def unscale(self, offsets: Any, scales: Any) -> None:
        """Adapts the weights of (value - offset) / scale to the values themselves."""
        self.weights = self.weights / np.asarray(scales)[:, None]
        self.intercepts = self.intercepts - np.asarray(offsets) @ self.weights


class ModelFile:
    """What the file of a model says about its data.

    Attributes:
        columns: The columns that the model reads. None if they have no names.
        label: The name of the column of labels.
        classes: The names of the classes, in the order of their scores. Empty for numbers.
        reading: The rules with which its training data were read.
        numeric: Those of `columns` that it reads as numbers.
        width: The number of inputs, if it was trained on a table as dense rows.
    """

    columns: list[str] | None = None
    label: str | None = None
    classes: list[str]
    reading: dict[str, Any]
    numeric: frozenset[str] = frozenset()
    width: int | None = None

    @staticmethod
    def of(content: bytes) -> ModelFile:
        is_safetensors = content[7:9] == b"\0{"
        return _SafeTensors(content) if is_safetensors else _LibLinear(content)

    @property
    def decimal(self) -> str:
        return "," if self.reading.get("table", {}).get("hasDecimalComma") else "."

    @property
    def keeps_categories(self) -> bool:
        """Whether all declared categories stay apart from missing values."""
        return "literalColumns" in self.reading.get("table", {})

    @property
    def fills_gaps(self) -> bool:
        """Whether the entries that a sparse column does not store are 0."""
        table = self.reading.get("table")
        return table is None or bool(table.get("fillsGapsWithZeros"))

    def names_for(self, count: int) -> list[str] | None:
        """The training table's names for the columns of an array of this width."""
        table = self.reading.get("table", {})
        whole = table.get("columns", [])
        choices = (
            self.columns or [whole[k] for k in table.get("ratingColumns", [])[:2]],
            [name for name in whole if name != self.label],
        )
        return next((names for names in choices if len(names) == count), None)

    def linear(self) -> Linear:
        raise NotImplementedError

    def without_weights(self) -> ModelFile:
        """A copy that has only the attributes, and so takes little memory."""
        copy = ModelFile()
        vars(copy).update({k: v for k, v in vars(self).items() if k[0] != "_"})
        return copy

    def _read_trailer(self, lines: list[str], labels: list[str]) -> None:
        """Reads how sparse rows were prepared. `labels` are those of the classes."""
        notes = dict(line.split(" ", 1) for line in lines)
        self._first_feature = 0 if "features" in notes else 1
        self._table = json.loads(notes.get("table", "{}"))
        self.reading = json.loads(notes.get("preparation", "{}")).get("reading", {})
        self.label = self._table.get("label")
        if self._table:
            self.columns = [own["name"] for own in self._table["columns"]]
            self.numeric = frozenset(
                own["name"] for own in self._table["columns"] if "scale" in own
            )
        of_arrays = self.reading.get("classes", {}).get("names")
        names = self._table.get("classNames", of_arrays)
        self.classes = [names[int(label)] for label in labels] if names else labels


def _logarithm(name: str) -> str:
    return f"log({name})"


class _SafeTensors(ModelFile):
    def __init__(self, content: bytes) -> None:
        end = 8 + int.from_bytes(content[:8], "little")
        self._header = json.loads(content[8:end])
        self._data = memoryview(content)[end:]
        facts = self._header["__metadata__"]
        self._inputs = json.loads(facts.get("columns", "null"))
        self._first_feature = int(facts.get("first-feature", 1))
        self.label = facts.get("label")
        self.classes = json.loads(facts.get("classes", "[]"))
        self.reading = json.loads(facts.get("reading", "{}"))
        if self._inputs is not None:
            sources = (
                own["kind"].get("indicator", {}).get("column", own["name"])
                for own in self._inputs
            )
            self.columns = list(dict.fromkeys(sources))
            self.numeric = frozenset(
                own["name"] for own in self._inputs if "indicator" not in own["kind"]
            )
            self.width = len(self._inputs)
        if "sparse-rows" in facts:
            lines = ("\n" + facts["sparse-rows"]).split("\n# ")[1:]
            self._read_trailer(lines, self.classes)

    @property
    def has_ratings(self) -> bool:
        return "layers.0.weight" not in self._header

    def _tensor(self, name: str, default: Any = None) -> Any:
        if name not in self._header:
            return default
        entry = self._header[name]
        start, end = entry["data_offsets"]
        values = np.frombuffer(self._data[start:end], _TYPES[entry["dtype"]])
        return values.astype(np.float64).reshape(entry["shape"])

    def linear(self) -> Linear:
        if self.has_ratings or "layers.1.weight" in self._header:
            found = "a model of ratings" if self.has_ratings else "a neural network"
            raise ValueError(f"weights: found {found}, expected a linear model")
        weights = self._tensor("layers.0.weight").T
        names = [str(self._first_feature + k) for k in range(len(weights))]
        if self._inputs is not None:
            names = [own["name"] for own in self._inputs]
        for k in np.flatnonzero(self._tensor("standardisation.logarithm", [])):
            names[k] = _logarithm(names[k])
        unit = self._tensor("targets.scale", 1)
        intercepts = unit * self._tensor("layers.0.bias")
        intercepts += self._tensor("targets.offset", 0)
        found_linear = Linear(names, unit * weights, intercepts)
        if (scales := self._tensor("standardisation.scale")) is not None:
            found_linear.unscale(self._tensor("standardisation.offset"), scales)
        return found_linear


class _LibLinear(ModelFile):
    def __init__(self, content: bytes) -> None:
        head, body = content.replace(b"\r", b"").split(b"\nw\n", 1)
        lines = filter(None, map(str.split, head.decode("utf-8-sig").splitlines()))
        self._head = {key: values for key, *values in lines}
        self._weights, *trailer = (b"\n" + body).split(b"\n# ")
        solver = self._head["solver_type"][0]
        labels = [] if "SVR" in solver else [s.lstrip("+") for s in self._head["label"]]
        # A binary model has one score, which is that of its first label.
        is_binary = len(labels) == 2 and solver != "MCSVM_CS"
        labels = labels[::-1] if is_binary else labels
        self._scores = 1 if is_binary else max(1, len(labels))
        self._read_trailer([line.decode() for line in trailer], labels)

    def linear(self) -> Linear:
        if "hashedFeatures" in self._table:
            raise ValueError("weights: found hashed features, which have no names")
        numbers = np.array(self._weights.split(), np.float64).reshape(-1, self._scores)
        count = int(self._head["nr_feature"][0])
        intercepts = float(self._head["bias"][0]) * numbers[count:].sum(axis=0)
        if not self._table:
            names = [str(self._first_feature + k) for k in range(count)]
            return Linear(names, numbers[:count], intercepts)
        found = Linear([], numbers[:count], intercepts)
        offsets, scales = np.zeros(count), np.ones(count)
        for column in self._table["columns"]:
            name, k = column["name"], len(found.names)
            if scale := column.get("scale"):
                offsets[k], scales[k] = scale["offset"], scale["divisor"]
                found.names.append(_logarithm(name) if scale["isLogarithmic"] else name)
            else:
                found.names += [f"{name}={code}" for code in column["codes"]]
        found.unscale(offsets, scales)
        return found
