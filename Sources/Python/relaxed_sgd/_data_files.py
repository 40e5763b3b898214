"""Writes arrays to temporary files, from which the library trains its built-in models."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import numpy as np

from ._arrays import as_numbers


def path_of(data: Any, keyword: str, folder: Path) -> str:
    """Returns `data` if it is a path, or else writes (rows, labels) to `folder`."""
    if isinstance(data, (str, os.PathLike)):
        path = os.fsdecode(data)
        if "\0" in path:
            raise ValueError(f"{keyword}: found a null character in {path!r}")
        return path
    if not (isinstance(data, (tuple, list)) and len(data) == 2):
        raise ValueError(
            f"{keyword}: found {type(data).__name__}, expected a path, a pair of arrays"
            " (rows, labels)" + (" or a Problem" if keyword == "data" else "")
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
    # Name the file after the keyword, so that the library's messages and tables show
    # that name. The library detects the format itself.
    file = folder / keyword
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
    if not all(
        isinstance(pair, (tuple, list))
        and len(pair) == 2
        and hasattr(pair[0], "columns")
        for pair in (test, data)
    ):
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
