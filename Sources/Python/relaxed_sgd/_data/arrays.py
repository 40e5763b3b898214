"""Writes arrays and sparse matrices as NPZ files, in which numbers keep their values."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from .._arrays import as_numbers, as_numpy
from .frames import is_frame


def is_matrix(rows: Any) -> bool:
    return hasattr(rows, "tocsr")


def numbers_of(rows: Any, keyword: str) -> Any:
    """The rows as an array of real numbers, or as compressed sparse rows."""
    if is_matrix(rows):
        return rows.tocsr()
    # pandas would make objects of booleans next to numbers.
    if is_frame(rows) and {own.kind for own in rows.dtypes} > {"b"}:
        rows = rows.astype({n: "i1" for n, own in rows.dtypes.items() if own == bool})
    array = as_numpy(rows, keyword)
    if array.ndim == 1 and array.size and isinstance(array[0], str):
        raise ValueError(
            f"{keyword}: found text, expected numbers; text is not split into words here,"
            " so turn it into features first, as scikit-learn's TfidfVectorizer does"
        )
    return as_numbers(array if array.ndim else rows, keyword)


def arrays_of(rows: Any, keyword: str) -> dict[str, Any]:
    """The arrays that stand for the result of `numbers_of`. See SparseArchive.swift."""
    if not is_matrix(rows):
        return {"x": rows}
    values = as_numbers(rows.data[: rows.nnz], keyword)
    if (odd := np.flatnonzero(~(np.abs(values) <= np.finfo(np.float32).max))).size:
        row = np.searchsorted(rows.indptr, odd[0], "right")
        raise ValueError(
            f"{keyword}: found {values[odd[0]]} in row {row}, column"
            f" {rows.indices[odd[0]] + 1}, expected finite 32-bit floats"
        )
    return {
        "indices": rows.indices[: rows.nnz],
        "indptr": rows.indptr,
        "shape": np.array(rows.shape),
        "data": with_nine_digits(values).astype(np.float32, copy=False),
    }


def with_nine_digits(values: Any) -> Any:
    """Rounds doubles as the text of a LIBSVM file does, and leaves integers exact.

    Saved runs and models recognise a matrix by a checksum of the floats that result.
    """
    if values.dtype.kind != "f" or values.itemsize < 8:
        return values
    scales = 10 ** (8 - np.floor(np.log10(np.abs(values).clip(1e-50, 1e50))))
    rounded = np.rint(values * scales) / scales
    return np.where(values == np.rint(values), values, rounded).astype(np.float64)


def as_json(value: Any) -> Any:
    return np.frombuffer(json.dumps(value).encode(), np.uint8)


def write_arrays(arrays: Mapping[str, Any], file: Path) -> None:
    contiguous: Any = {name: np.ascontiguousarray(own) for name, own in arrays.items()}
    try:
        with file.open("wb") as stream:
            np.savez(stream, **contiguous)
    except ValueError as error:
        # After Ctrl-C, NumPy can fail to close its archive, which hides the interrupt.
        if isinstance(error.__context__, KeyboardInterrupt):
            raise error.__context__ from None
        raise


def without_files(message: str, folder: str) -> str:
    """Removes a temporary folder from a message, and the names of the arrays in its files."""
    if not folder:
        return message
    return re.sub(rf"{re.escape(folder)}(\w*)(: [xy]\b)?", r"\1", message)
