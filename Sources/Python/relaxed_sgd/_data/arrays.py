"""Lends arrays and sparse matrices to the library, which reads them in place of a file."""

from __future__ import annotations

import ctypes
import json
import os
import re
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

import numpy as np

from .. import _library as c
from .._arrays import as_numbers, as_numpy
from .frames import is_frame


def is_matrix(rows: Any) -> bool:
    return hasattr(rows, "tocsr")


def checked_matrix(matrix: Any, keyword: str) -> Any:
    """The matrix, unless an index lies beyond its shape. SciPy converts it unchecked."""
    if matrix.format in ("csr", "csc") and matrix.nnz:
        count = matrix.shape[0 if matrix.format == "csc" else -1]
        indices = matrix.indices[: matrix.nnz]
        for index in (indices.min(), indices.max()):
            if not 0 <= index < count:
                raise ValueError(
                    f"{keyword}: indices: found {index},"
                    f" expected whole numbers from 0 to {count - 1}"
                )
    return matrix


def numbers_of(rows: Any, keyword: str) -> Any:
    """The rows as an array of real numbers, or as compressed sparse rows."""
    if is_matrix(rows):
        # The library checks compressed rows while it reads them.
        return rows if rows.format == "csr" else checked_matrix(rows, keyword).tocsr()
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
    """The arrays that stand for the result of `numbers_of`. See SparseMatrix.swift."""
    if not is_matrix(rows):
        return {"x": rows}
    count = rows.nnz
    return {
        "indices": rows.indices[:count],
        "indptr": rows.indptr,
        "shape": np.array(rows.shape),
        "data": as_numbers(rows.data[:count], keyword),
    }


def as_json(value: Any) -> Any:
    return np.frombuffer(json.dumps(value).encode(), np.uint8)


def lend(arrays: Mapping[str, Any], path: str, stack: ExitStack) -> None:
    """Lets `path` stand for the arrays until the stack is closed."""
    kept = [own if own.flags.forc else own.copy() for own in arrays.values()]
    described = (c.CArray * len(kept))()
    for entry, name, own in zip(described, arrays, kept):
        entry.name, entry.type = name.encode(), own.dtype.str.encode()
        entry.data = own.ctypes.data
        entry.shape = (ctypes.c_int64 * own.ndim)(*own.shape)
        entry.dimensions, entry.is_column_major = own.ndim, not own.flags.c_contiguous
    library, encoded = c.library(), os.fsencode(path)
    # The callbacks run in reverse order, so the arrays outlive their loan.
    stack.callback(kept.clear)
    stack.callback(library.relaxed_take_back, encoded)
    result = library.relaxed_lend(encoded, described, len(kept))
    c.check(result, lambda line: without_files(line, os.path.dirname(path) + os.sep))


class Loans(ExitStack):
    """The arrays that one call has lent. A copy in another process lends its own there."""

    def __init__(self) -> None:
        super().__init__()
        self._by_path: dict[str, Mapping[str, Any]] = {}

    def lend(self, arrays: Mapping[str, Any], path: str) -> None:
        lend(arrays, path, self)
        self._by_path[path] = arrays
        self.callback(self._by_path.pop, path)

    def __reduce__(self) -> tuple[Any, ...]:
        return _lend_copies, (self._by_path,)


_OF_COPY = Loans()


def _lend_copies(by_path: Mapping[str, Mapping[str, Any]]) -> Loans:
    """Takes back the arrays of the previous copy, which have the same paths."""
    _OF_COPY.close()
    for path, arrays in by_path.items():
        _OF_COPY.lend(arrays, path)
    return _OF_COPY


def without_files(message: str, folder: str) -> str:
    """Removes a temporary folder from a message, and the names of the arrays in its files."""
    if not folder:
        return message
    return re.sub(rf"{re.escape(folder)}(\w*)(: [xy]\b)?", r"\1", message)
