"""Gives the library a path for any data: it lends arrays, and writes frames to a file."""

from __future__ import annotations

import contextlib
import os
import tempfile
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from .._arrays import as_numpy
from .arrays import (
    Loans,
    arrays_of,
    as_json,
    checked_matrix,
    is_matrix,
    lend,
    numbers_of,
)
from .frames import frame_of, is_frame, names_of, with_zeros, write_frame
from .labels import encoded
from .model_file import ModelFile

# The array that names the columns. See ArrayNames.swift.
_NAMES = "relaxed-frame"
# The array that declares the labels. See DeclaredLabels.swift.
_LABELS = "relaxed-labels"
_FOR_TABLES = "label ignore category missing sparse hash factors columns format".split()  # noqa: SIM905


def paths_for_training(
    data: Any, given: Mapping[str, Any], folder: Path, loans: Loans
) -> tuple[str | None, dict[str, Any]]:
    """The path of the data, and the keywords to add or replace, such as `test`."""
    label: Any = given.get("label")
    test = given.get("test")
    if is_frame(data) and np.ndim(label) > 0 and len(label) == len(data):
        raise ValueError(
            "label: found labels, expected the name of a column; or pass (frame, labels)"
        )
    sets = {"data": data, "test": _aligned(test, data)}
    are_paths = all(own is None or _is_path(own) for own in sets.values())
    start = None if are_paths else _model_at(given.get("model_in"))
    for keyword, own in sets.items():
        if _is_pair(own):
            sets[keyword] = _suiting(start, own[0], keyword), _dense(own[1], keyword)
        elif is_frame(own):
            sets[keyword] = _suiting(start, own, keyword)
    pairs = [keyword for keyword, own in sets.items() if _has_frame(own)]
    options: dict[str, Any] = {}
    for keyword in pairs:
        sets[keyword] = sets[keyword][0], _labels(sets[keyword], keyword, given)
    are_tables = any(map(is_frame, sets.values())) or bool(
        pairs and not _may_be_arrays(sets, given, start)
    )
    if pairs and are_tables:
        if label is None:
            usual = start.label if start else None
            label = options["label"] = usual or _label_name(sets[pairs[0]])
        for keyword in pairs:
            sets[keyword] = _labelled(sets[keyword], keyword, str(label))
    decimal = "."
    if are_tables:
        label = start.label if start and label is None else label
        decimal = _decimal(given, start, options)
    keeps_blanks = start.keeps_categories if start else is_frame(sets["data"])

    def path(keyword: str) -> str:
        own, file = sets[keyword], folder / keyword
        if is_frame(own):
            write_frame(
                own,
                keyword,
                file,
                label=label,
                decimal=decimal,
                keeps_blanks=keeps_blanks,
            )
            return str(file)
        if _is_path(own):
            return _checked_path(own, keyword)
        has_names = start is None and "data" in pairs and keyword in pairs
        are_targets = (
            not start.classes if start else "squared" in str(given.get("objective"))
        )
        arrays = _arrays_of_pair(
            own, keyword, has_names=has_names, are_targets=are_targets
        )
        # A new model ends with the last feature that a row has, as for a LIBSVM file.
        if "indices" in arrays and keyword == "data" and start is None:
            used = int(arrays["indices"].max(initial=0)) + 1
            arrays["shape"][1] = min(used, arrays["shape"][1])
        # The path ends in the keyword, which the library's messages then show.
        loans.lend(arrays, str(file))
        return str(file)

    if test is not None:
        options["test"] = path("test")
    return None if data is None else path("data"), options


def path_for_predicting(
    rows: Any, model: ModelFile, options: dict[str, Any], stack: contextlib.ExitStack
) -> tuple[str, str]:
    """The path of the rows, and its folder unless the user gave it. May add `options`."""
    # Two rows of numbers are no pair.
    if _is_pair(rows) and np.ndim(rows[0]) > 1:
        rows = rows[0]
    if _is_path(rows):
        return _checked_path(rows, "rows"), ""
    if is_matrix(rows) and rows.ndim == 1:
        rows = rows.reshape(1, -1)
    rows = _suiting(model, rows, "rows")
    # A model has no rules for tables if it was trained on arrays.
    if is_frame(rows) and (model.columns or model.reading.get("table")):
        if model.columns and set(model.columns) <= set(names_of(rows)):
            rows = rows.loc[:, np.isin(names_of(rows), model.columns)]
        decimal = _decimal(options, model, options)
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="relaxed-"))
        file = Path(folder, "rows")
        write_frame(
            rows, "rows", file, decimal=decimal, keeps_blanks=model.keeps_categories
        )
    elif (numbers := numbers_of(rows, "rows")).ndim < 2:
        raise ValueError(
            f"rows: found the shape {numbers.shape}, expected (rows, columns)"
        )
    else:
        folder = f"/relaxed-thread-{threading.get_ident()}"
        lend(arrays_of(numbers, "rows"), folder + "/rows", stack)
    return folder + "/rows", folder + "/"


def _suiting(model: ModelFile | None, rows: Any, keyword: str) -> Any:
    """The rows as the model reads them: with the names and the types of its table."""
    if is_frame(rows) and (model is None or model.fills_gaps):
        rows = with_zeros(rows)
    if model is None:
        return rows
    if is_frame(rows):
        truths = (name for name, own in rows.dtypes.items() if own.kind == "b")
        types = {name: "Int8" for name in truths if str(name) in model.numeric}
        return rows.astype(types) if types else rows
    array: Any = rows if is_matrix(rows) else as_numpy(rows, keyword)
    if array.ndim != 2 or (array.shape[1] == model.width and array.dtype != object):
        return rows
    if names := model.names_for(array.shape[1]):
        if is_matrix(array):
            array = checked_matrix(array, keyword).toarray()
        return _suiting(model, frame_of(array, names), keyword)
    # A matrix may hold the features that `relaxed data convert` makes of a table.
    if model.columns and not is_matrix(rows):
        raise ValueError(
            f"{keyword}: found {array.shape[1]} columns,"
            f" expected {len(model.columns)}, as in the training data"
        )
    return rows


def _dense(labels: Any, keyword: str) -> Any:
    """The labels, with 0 for those that a sparse column of SciPy or pandas does not store."""
    if is_matrix(labels):
        is_column = labels.ndim == 1 or labels.shape[1] == 1
        if not is_column:
            raise ValueError(
                f"{keyword}: found labels of the shape {labels.shape},"
                " expected one label for each row"
            )
        return checked_matrix(labels, keyword).toarray()
    if is_frame(labels) and labels.shape[1] == 1:
        labels = labels.iloc[:, 0]
    if not str(getattr(labels, "dtype", "")).startswith("Sparse"):
        return labels
    import pandas

    column = pandas.Series(labels)
    filled = with_zeros(column.to_frame()).iloc[:, 0]
    return filled.sparse.to_dense().rename(column.name)


def _is_path(data: Any) -> bool:
    return isinstance(data, (str, os.PathLike))


def _is_pair(data: Any) -> bool:
    return isinstance(data, (tuple, list)) and len(data) == 2


def _has_frame(data: Any) -> bool:
    return _is_pair(data) and is_frame(data[0])


def _model_at(path: Any) -> ModelFile | None:
    """None unless the path has a model. The library reports what is wrong with it."""
    errors = OSError, ValueError, LookupError, TypeError, AttributeError
    with contextlib.suppress(*errors):
        if _is_path(path) and os.path.isfile(path):
            return ModelFile.of(Path(path).read_bytes())
    return None


def _decimal(
    given: Mapping[str, Any], model: ModelFile | None, options: dict[str, Any]
) -> str:
    """The decimal mark for a frame's numbers. It is the one that its strings have."""
    if given.get("decimal") is None and model is not None and model.decimal == ",":
        options["decimal"] = ","
        return ","
    return "," if given.get("decimal") == "," else "."


def _suits_array(dtype: Any) -> bool:
    return isinstance(dtype, np.dtype) and dtype.kind in "fiub" and dtype.itemsize <= 8


def _may_be_arrays(
    sets: Mapping[str, Any], given: Mapping[str, Any], start: ModelFile | None
) -> bool:
    """Whether the pairs with frames can be passed as arrays, which is much faster."""
    pairs = list(filter(_has_frame, sets.values()))
    if not all(_suits_array(own) for frame, _ in pairs for own in frame.dtypes):
        return False
    if start is not None:
        return not start.reading.get("table") and start.columns is None
    if any(given.get(keyword) is not None for keyword in _FOR_TABLES):
        return False
    has_array = any(_is_pair(own) and not _has_frame(own) for own in sets.values())
    has_numbers = all(_suits_array(labels.dtype) for _, labels in pairs)
    if has_array or not _has_frame(sets["data"]):
        return has_numbers or not (_has_frame(sets["data"]) or _is_path(sets["data"]))
    group = str(given.get("partition")).partition(":")[2]
    has_named_groups = group in names_of(sets["data"][0]) and not group.isdigit()
    # The hinge loss has sparse rows, which keep their names only if they come from a table.
    if not has_numbers or has_named_groups or "hinge" in str(given.get("objective")):
        return False
    return all(_is_plain(frame) and not labels.hasnans for frame, labels in pairs)


def _is_plain(frame: Any) -> bool:
    """Whether a frame of numbers means the same as an array and as a table."""
    names = names_of(frame)
    if frame.columns.nlevels > 1 or len({*names, ""}) <= len(names):
        return False
    for name, (_, column) in zip(names, frame.items()):
        kind = column.dtype.kind
        may_number_rows = kind in "iu" and column.is_unique
        if name != name.strip() or kind == "b" or may_number_rows:
            return False
        if kind == "f" and np.isinf(column.to_numpy()).any():
            return False
    return True


def _labels(pair: Any, keyword: str, given: Mapping[str, Any]) -> Any:
    """The labels of a frame as a series that keeps their type."""
    import pandas

    frame, labels = pair
    if np.shape(labels) not in ((len(frame),), (len(frame), 1)):
        raise ValueError(
            f"{keyword}: found {len(frame)} rows and labels of the shape"
            f" {tuple(np.shape(labels))}, expected one label for each row"
        )
    types = pandas.Series, pandas.Index, pandas.api.extensions.ExtensionArray
    labels = pandas.Series(
        labels if isinstance(labels, types) else np.ravel(np.asarray(labels))
    )
    asks_for_numbers = "squared" in str(given.get("objective")) or str(
        given.get("positive")
    ) in ("0", "1")
    # The labels of a test array are read as numbers, too.
    asks_for_numbers |= _is_pair(given.get("test")) and not _has_frame(given["test"])
    return labels.astype(int) if labels.dtype == bool and asks_for_numbers else labels


def _label_name(pair: Any) -> str:
    """The name of a series of labels, or else one that no column has."""
    name = pair[1].name
    name = name if isinstance(name, str) and name.isidentifier() else "label"
    while name in names_of(pair[0]):
        name += "_"
    return name


def _labelled(pair: Any, keyword: str, name: str) -> Any:
    frame = pair[0].reset_index(drop=True)
    if name in names_of(frame):
        raise ValueError(
            f"{keyword}: found labels and a column {name!r}, expected one of the two"
        )
    # Rows and labels belong together by their position, not by the frame's index.
    return frame.assign(**{name: pair[1].reset_index(drop=True)})


def _aligned(test: Any, data: Any) -> Any:
    """Reorders the test columns to match the training columns, if both have names."""
    if not all(_is_pair(own) and hasattr(own[0], "columns") for own in (test, data)):
        return test
    wanted, found = list(data[0].columns), list(test[0].columns)
    if missing := [name for name in wanted if name not in found]:
        raise ValueError(
            f"test: found no column {missing[0]!r}, expected those of the training rows"
        )
    return test if wanted == found else (test[0][wanted], test[1])


def _checked_path(data: Any, keyword: str) -> str:
    path = os.fsdecode(data)
    if "\0" in path:
        raise ValueError(f"{keyword}: found a null character in {path!r}")
    return path


def _arrays_of_pair(
    data: Any, keyword: str, *, has_names: bool, are_targets: bool
) -> dict[str, Any]:
    if not _is_pair(data):
        raise ValueError(
            f"{keyword}: found {type(data).__name__}, expected a path, a pair of arrays"
            " (rows, labels), a data frame of pandas"
            + (" or a Problem" if keyword == "data" else "")
        )
    rows = numbers_of(data[0], keyword)
    labels, declared = encoded(data[1], keyword, are_targets=are_targets)
    if (
        labels.shape[:1] != rows.shape[:1]
        or labels.ndim == 0
        or labels.size != len(labels)
    ):
        raise ValueError(
            f"{keyword}: found rows of the shape {rows.shape} and labels of the shape"
            f" {labels.shape}, expected one label for each row"
        )
    arrays = {_LABELS: as_json(declared), **arrays_of(rows, keyword)}
    arrays["y"] = labels.ravel()
    if has_names:
        names = {
            "columns": names_of(data[0]),
            "label": _label_name(data),
            "classes": ["False", "True"] if labels.dtype == bool else None,
        }
        arrays[_NAMES] = as_json(names)
    return arrays
