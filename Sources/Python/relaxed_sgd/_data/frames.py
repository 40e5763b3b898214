"""Writes a data frame as a table whose first line declares the columns.

DeclaredColumns.swift describes that line. The rows are as `to_csv` writes them, so that
a frame and its CSV file give a model the same values.
"""

from __future__ import annotations

import base64
import json
import re
from pathlib import Path
from typing import Any

import numpy as np

from .labels import declaration

_MARK = "#relaxed-frame:"
# Marks a frame that stands for an array, in its `attrs`.
_OF_ARRAY = "relaxed-array"
# The name of a category of only blanks, because an empty field is a missing value.
_BLANK = "(blank)"
_NESTED = re.compile(r"(large_|fixed_size_)?list|struct|map")
# Until this year, some time zones had offsets with seconds, which ISO 8601 lacks.
_LAST_YEAR_OF_ODD_ZONES = 1972


def is_frame(data: Any) -> bool:
    return hasattr(data, "to_csv") and hasattr(data, "columns")


def names_of(frame: Any) -> list[str]:
    return [str(name) for name in frame.columns]


def frame_of(array: Any, names: list[str]) -> Any:
    """A frame for an array. Its numbers may stand for dates, as days since 1970."""
    import pandas

    frame = pandas.DataFrame(array, columns=names)
    frame.attrs[_OF_ARRAY] = True
    return frame


def with_zeros(frame: Any) -> Any:
    """The frame with 0 for the entries that its sparse columns of floats do not store.

    Since pandas 3, `from_spmatrix` shows the zeros of a matrix as NaN.
    """
    import pandas

    places = [
        k
        for k, own in enumerate(frame.dtypes)
        if isinstance(own, pandas.SparseDtype)
        and own.subtype.kind == "f"
        and pandas.isna(own.fill_value)
    ]
    filled = frame.copy(deep=False) if places else frame
    for k in places:
        own = frame.iloc[:, k].array
        column = pandas.arrays.SparseArray(
            own.sp_values, sparse_index=own.sp_index, fill_value=0.0
        )
        filled.isetitem(k, column)
    return filled


def write_frame(
    frame: Any,
    keyword: str,
    file: Path,
    *,
    label: Any = None,
    decimal: str = ".",
    keeps_blanks: bool,
) -> None:
    """Raises a ValueError that names a column if its type has no meaning for a model.

    With `keeps_blanks`, a blank category gets a name. Otherwise it is a missing value.
    """
    import pandas

    if frame.columns.nlevels > 1:
        raise ValueError(
            f"{keyword}: found columns with {frame.columns.nlevels} levels of names,"
            " expected one name for each column"
        )
    names = names_of(frame)
    if not names:
        raise ValueError(f"{keyword}: found a frame without columns, expected rows")
    columns, letters, of_labels = {}, "", ""
    for k, name in enumerate(names):
        place = f"{keyword}: column {name!r}"
        column = frame.iloc[:, k].reset_index(drop=True)
        if isinstance(column.dtype, pandas.SparseDtype):
            column = column.sparse.to_dense()
        if str(label) == (name if str(label) in names else str(k + 1)):
            declared = declaration(np.asarray(column.dropna().drop_duplicates()))
            of_labels = ":" + base64.b64encode(json.dumps(declared).encode()).decode()
        if str(column.dtype).startswith(("category", "dictionary", "interval")):
            columns[k] = _category_names(column, keeps_blanks=keeps_blanks)
            letters += "c"
        elif frame.attrs.get(_OF_ARRAY):
            columns[k] = _values(column, place, is_label=name == str(label))
            letters += "a"
        else:
            columns[k] = _values(column, place, is_label=name == str(label))
            has_strings = pandas.api.types.infer_dtype(column) == "string"
            letters += "s" if has_strings and column.notna().any() else "-"
    quoted = ['"' + name.replace('"', '""') + '"' for name in names]
    with file.open("w", encoding="utf-8", newline="") as stream:
        print(_MARK + letters + of_labels, *quoted, sep=",", file=stream)
        table = pandas.DataFrame(columns, copy=False)
        table.to_csv(stream, index=False, header=False, decimal=decimal)


def _category_names(column: Any, *, keeps_blanks: bool) -> Any:
    if str(column.dtype).startswith("dictionary"):
        column = column.astype(object)
    column = column.astype("category")
    names = list(column.cat.categories.astype(str))
    if keeps_blanks:
        names = [name if name.strip() else _BLANK for name in names]
    # A missing value has the code -1.
    return np.array([*names, None], object)[column.cat.codes.to_numpy()]


def _values(column: Any, place: str, *, is_label: bool) -> Any:
    import pandas

    type_name, kind = str(column.dtype), column.dtype.kind
    if kind == "c" or _NESTED.match(type_name):
        raise ValueError(
            f"{place}: found the type {type_name}, expected real numbers, booleans,"
            " categories, dates, durations or strings"
        )
    # The library reads other periods as they are written, such as 2024-02.
    if type_name.startswith(("period[Q", "period[W")):
        return _dates(column.dt.start_time, place, is_label=is_label)
    if kind == "M":
        return _dates(column, place, is_label=is_label)
    if kind == "m" and is_label:
        return pandas.to_timedelta(column).dt.total_seconds() / 86_400
    return column


def _dates(column: Any, place: str, *, is_label: bool) -> Any:
    import pandas

    if is_label:
        dates = pandas.to_datetime(column, utc=True).dt.tz_localize(None)
        return (dates.to_numpy() - np.datetime64(0, "D")) / np.timedelta64(1, "D")
    years = column.dt.year.dropna()
    if years.empty:
        return column
    if years.min() < 1000 or years.max() > 9999:
        raise ValueError(
            f"{place}: found the years {years.min():.0f} to {years.max():.0f},"
            " expected 1000 to 9999"
        )
    has_zone = getattr(column.dropna().iloc[0], "tzinfo", None) is not None
    if has_zone and years.min() <= _LAST_YEAR_OF_ODD_ZONES:
        return column.dt.tz_convert("UTC")
    return column
