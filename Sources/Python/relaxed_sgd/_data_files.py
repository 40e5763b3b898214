"""Writes arrays and data frames to temporary files, which the library then reads."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import numpy as np

from ._arrays import as_numbers


def as_tables(data: Any, test: Any, label: Any) -> tuple[Any, Any, dict[str, Any]]:
    """Makes pairs (frame, labels) into frames with a label column, if they need that.

    They do if they hold more than numbers. Also returns the options that read the tables.
    """
    options: dict[str, Any] = {}
    if _is_frame(data) and np.ndim(label) > 0 and len(label) == len(data):
        raise ValueError(
            "label: found labels, expected the name of a column; or pass (frame, labels)"
        )
    pairs = [pair for pair in (data, test) if _is_pair(pair) and _is_frame(pair[0])]
    is_table = _is_frame(data) or _is_frame(test) or not all(map(_is_numeric, pairs))
    if pairs and is_table:
        if label is None:
            label = options["label"] = _label_name(pairs[0])
        data, test = (
            _labelled(own, keyword, str(label)) if any(own is p for p in pairs) else own
            for own, keyword in ((data, "data"), (test, "test"))
        )
    if _is_frame(data):
        # Otherwise names such as 0, 1, 2 would look like a row.
        options["header"] = "yes"
    return data, test, options


def _is_pair(data: Any) -> bool:
    return isinstance(data, (tuple, list)) and len(data) == 2


def _is_frame(data: Any) -> bool:
    return hasattr(data, "to_csv") and hasattr(data, "columns")


def _is_numeric(pair: Any) -> bool:
    types = [*pair[0].dtypes, np.asarray(pair[1]).dtype]
    return all(isinstance(own, np.dtype) and own.kind in "fiub" for own in types)


def _label_name(pair: Any) -> str:
    """The name of a series of labels, or else one that no column has."""
    name = getattr(pair[1], "name", None)
    name = name if isinstance(name, str) and name.isidentifier() else "label"
    while name in map(str, pair[0].columns):
        name += "_"
    return name


def _labelled(pair: Any, keyword: str, name: str) -> Any:
    frame, labels = pair[0], np.asarray(pair[1])
    if labels.shape not in ((len(frame),), (len(frame), 1)):
        raise ValueError(
            f"{keyword}: found {len(frame)} rows and labels of the shape"
            f" {labels.shape}, expected one label for each row"
        )
    if name in map(str, frame.columns):
        raise ValueError(
            f"{keyword}: found labels and a column {name!r}, expected one of the two"
        )
    # Rows and labels belong together by their position, not by the frame's index.
    return frame.assign(**{name: labels.ravel()})


def _write_table(frame: Any, keyword: str, file: Path) -> None:
    if frame.columns.nlevels > 1:
        raise ValueError(
            f"{keyword}: found columns with {frame.columns.nlevels} levels of names,"
            " expected one name for each column"
        )
    frame.to_csv(file, index=False)


def path_of(data: Any, keyword: str, folder: Path) -> str:
    """Returns `data` if it is a path, or else writes it to `folder`."""
    if isinstance(data, (str, os.PathLike)):
        path = os.fsdecode(data)
        if "\0" in path:
            raise ValueError(f"{keyword}: found a null character in {path!r}")
        return path
    # Name the file after the keyword, so that the library's messages and tables show
    # that name. The library detects the format itself.
    file = folder / keyword
    if _is_frame(data):
        _write_table(data, keyword, file)
        return str(file)
    if not _is_pair(data):
        raise ValueError(
            f"{keyword}: found {type(data).__name__}, expected a path, a pair of arrays"
            " (rows, labels), a data frame of pandas"
            + (" or a Problem" if keyword == "data" else "")
        )
    is_sparse = hasattr(data[0], "tocsr")
    rows = data[0].tocsr(copy=True) if is_sparse else as_numbers(data[0], keyword)
    labels = as_numbers(data[1], keyword)
    if (
        labels.shape[:1] != rows.shape[:1]
        or labels.ndim == 0
        or labels.size != len(labels)
    ):
        raise ValueError(
            f"{keyword}: found rows of the shape {rows.shape} and labels of the shape"
            f" {labels.shape}, expected one label for each row"
        )
    if is_sparse:
        _write_libsvm(rows, labels.ravel(), file)
    else:
        _write_arrays(rows, labels.ravel(), file)
    return str(file)


def _write_arrays(rows: Any, labels: Any, file: Path) -> None:
    try:
        with file.open("wb") as stream:
            np.savez(stream, x=np.ascontiguousarray(rows), y=labels)
    except ValueError as error:
        # After Ctrl-C, NumPy can fail to close its archive, which hides the interrupt.
        if isinstance(error.__context__, KeyboardInterrupt):
            raise error.__context__ from None
        raise


def aligned(test: Any, data: Any) -> Any:
    """Reorders the test columns to match the training columns, if both have names."""
    if not all(_is_pair(own) and hasattr(own[0], "columns") for own in (test, data)):
        return test
    wanted, found = list(data[0].columns), list(test[0].columns)
    if missing := [name for name in wanted if name not in found]:
        raise ValueError(
            f"test: found no column {missing[0]!r}, expected those of the training rows"
        )
    return test if wanted == found else (test[0][wanted], test[1])


def _write_libsvm(rows: Any, labels: Any, file: Path) -> None:
    rows.sum_duplicates()
    with file.open("w") as stream:
        for label, start, end in zip(labels.tolist(), rows.indptr, rows.indptr[1:]):
            pairs = zip(rows.indices[start:end].tolist(), rows.data[start:end].tolist())
            print(f"{label:.9g}", *(f"{j + 1}:{v:.9g}" for j, v in pairs), file=stream)
