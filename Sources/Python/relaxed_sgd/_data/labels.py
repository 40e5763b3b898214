"""Tells the library the type of labels, and gives predicted classes that type again.

DeclaredLabels.swift describes the declaration, which a model keeps in its file.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._arrays import as_numbers, as_numpy
from .._notes import warn

_MOST_CLASSES = 1000
_TRUTHS = {"false": 0, "true": 1}


def declaration(distinct: NDArray[Any]) -> dict[str, Any]:
    """Describes labels by their distinct values, of which none is missing."""
    distinct = _unboxed(distinct)
    if distinct.dtype.kind in "fiub":
        return {"type": distinct.dtype.name}
    if distinct.dtype.kind != "U" or len(distinct) > _MOST_CLASSES:
        return {"type": "object"}
    values = sorted(distinct.tolist())
    first: dict[str, str] = {}
    for value in values:
        if (other := first.setdefault(value.strip(), value)) != value:
            warn(f"the labels {other!r} and {value!r} are read as one class")
    return {"type": "str", "values": values}


def encoded(
    labels: Any, keyword: str, *, are_targets: bool
) -> tuple[NDArray[Any], dict[str, Any]]:
    """The labels of an array as numbers, and their declaration.

    Categories of integers are classes, unless they `are_targets` of a regression.
    """
    given = as_numpy(labels, keyword)
    values = _unboxed(given)
    is_category = str(getattr(labels, "dtype", "")) == "category" and not are_targets
    if values.dtype.kind not in ("Uiu" if is_category else "U"):
        return as_numbers(values, keyword), declaration(values)
    if given.dtype == object and len({isinstance(v, str) for v in given.flat}) > 1:
        raise ValueError(
            f"{keyword}: found strings and other or missing labels, expected one type"
        )
    distinct, places = np.unique(values, return_inverse=True)
    names = [str(value).strip() for value in distinct]
    if values.dtype.kind != "U":
        if len(distinct) > _MOST_CLASSES:
            return as_numbers(values, keyword), declaration(values)
        return places.reshape(values.shape), {**declaration(distinct), "classes": names}
    # These are the names and the order that the same labels have in a table.
    classes, numbers = np.unique(names, return_inverse=True)
    declared = {**declaration(distinct), "classes": classes.tolist()}
    return numbers[places].reshape(values.shape), declared


def typed(classes: list[str], declared: Mapping[str, Any]) -> NDArray[Any]:
    """The classes of a model as they were given, as far as its file says."""
    if values := declared.get("values"):
        by_name = {value.strip(): value for value in values}
        by_meaning = {_meaning(value): value for value in values}
        given = [by_name.get(c) or by_meaning.get(_meaning(c), c) for c in classes]
        return np.array(given)
    meanings = [_meaning(name) for name in classes]
    # `positive` makes classes such as "not 3" or -1, which the type may not hold.
    with contextlib.suppress(KeyError, ValueError, TypeError, OverflowError):
        numbers = np.array(meanings, declared["type"])
        kind = numbers.dtype.kind
        if kind == "f" or (kind in "iub" and numbers.tolist() == meanings):
            return numbers
    return _guessed(classes)


def _unboxed(values: NDArray[Any]) -> NDArray[Any]:
    """An array of Python's strings or numbers with the type that NumPy has for them."""
    scalars = str, int, float, np.generic
    if values.dtype.kind in "OT" and all(isinstance(v, scalars) for v in values.flat):
        return np.array(values.tolist())
    return values


def _meaning(name: str) -> float | str:
    """The value that all spellings of a class have in common."""
    for parse in (int, float):
        with contextlib.suppress(ValueError):
            return parse(name)
    return _TRUTHS.get(name.strip().lower(), " ".join(name.split()))


def _guessed(classes: list[str]) -> NDArray[Any]:
    """The classes as booleans or numbers if that loses nothing, otherwise as strings."""
    if sorted(classes) == ["False", "True"]:
        return np.array([name == "True" for name in classes])
    meanings = [_meaning(name) for name in classes]
    is_exact = [str(meaning) for meaning in meanings] == classes
    return np.array(meanings if is_exact else classes)
