"""Shows runs of any calls side by side: as a table, and with matplotlib."""

from __future__ import annotations

import json
import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from . import _library as c
from ._point import flattened

Record = dict[str, Any]

# Aliases for the keys of a point. Each maps to the key, a divisor and an axis label.
_AXES = {
    "minutes": ("seconds", 60, "minutes"),
    "hours": ("seconds", 3600, "hours"),
    "epochs": ("epoch", 1, "epochs"),
    "bytes": ("bytesSent", 1, "bytes sent"),
    "priced_bytes": ("pricedBytesSent", 1, "timed bytes"),
}


def _described_series(records: Sequence[Record]) -> list[dict[str, Any]]:
    if not records:
        return []
    file = json.dumps({"schema": 1, "runs": records}).encode()
    return list(json.loads(c.text(c.library().relaxed_series, file)))


def series(records: Sequence[Record]) -> list[tuple[str, list[int]]]:
    """Groups runs as `relaxed report` does. Returns each name and run indices."""
    return [(own["name"], own["runs"]) for own in _described_series(records)]


def counts(records: Sequence[Record]) -> list[str]:
    """What the staleness of each run counts: "staleness" for tau, also in old records."""
    found = {
        place: counted
        for own in _described_series(records)
        for place, counted in zip(own["runs"], own["counts"])
    }
    return [found[place] for place in range(len(records))]


def labels(records: Sequence[Record]) -> list[str]:
    """The name of each run's series, and its seed if there are several."""
    names = {place: name for name, places in series(records) for place in places}
    seeds = [record["settings"]["seed"] for record in records]
    has_several = len(set(seeds)) > 1
    return [names[k] + f", seed {seed}" * has_several for k, seed in enumerate(seeds)]


def summaries(records: Sequence[Record]) -> list[Any]:
    """The `summary` of a record file. Empty unless a series has several seeds."""
    groups = [[records[k] for k in places] for _, places in series(records)]
    if len(groups) == len(records):
        return []
    texts = (
        c.text(c.library().relaxed_summarise, json.dumps(g).encode()) for g in groups
    )
    return list(filter(None, map(json.loads, texts)))


def is_of_log(record: Record) -> bool:
    """Whether the record comes from the log of another program."""
    return record["settings"]["objective"] == "unknown" and not record["train"]["rows"]


def kept_point(record: Record) -> dict[str, Any]:
    kept = record.get("keptPoint")
    return {} if kept is None else dict(record["points"][kept])


def metrics(records: Sequence[Record]) -> list[str]:
    """The names of the user's own metrics."""
    points = (point for record in records for point in record["points"])
    return sorted({name for point in points for name in point.get("figures") or {}})


def table(records: Sequence[Record], columns: Sequence[str]) -> str:
    """A table with a line for each run, showing these metrics of its kept model."""
    lines = [["run", *columns, "status"]]
    for label, record in zip(labels(records), records):
        # The model that a diverged run has kept is an earlier one, and a log has none.
        lacks_model = record["status"] == "diverged" or is_of_log(record)
        point = {} if lacks_model else kept_point(record)
        values = [_value(point, column) for column in columns]
        cells = ["-" if math.isnan(value) else f"{value:.5g}" for value in values]
        lines.append([label, *cells, record["status"]])
    widths = [max(map(len, cells)) for cells in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    return "\n".join(
        "  ".join([first.ljust(widths[0]), *map(str.rjust, rest, widths[1:])])
        for first, *rest in lines
    )


def check(records: Sequence[Record], name: str, keyword: str) -> None:
    points = [flattened(point) for record in records for point in record["points"]]
    known = {key for point in points for key in point if point[key] is not None}
    known |= {other for other, axis in _AXES.items() if axis[0] in known}
    if name not in known:
        raise ValueError(
            f"{keyword}: found {name!r}, expected one of {', '.join(sorted(known))}"
        )


def plot(records: Sequence[Record], x: str, y: str, ax: Any, *, band: bool) -> Any:
    check(records, x, "x")
    check(records, y, "y")
    ax = axes(ax)
    for label, places in series(records):
        seeds = [records[place] for place in places]
        curves = [_curve(record, x, y) for record in seeds]
        markers = ["x" if record["status"] == "diverged" else "." for record in seeds]
        # Draw no mean if a seed has diverged, because the mean would hide that.
        if (
            band
            and len(seeds) > 1
            and "x" not in markers
            and all(curve.size for curve in curves)
        ):
            _draw_band(curves, label, ax)
            continue
        # The seeds of a series have one colour and one entry in the legend.
        (line,) = ax.plot(*curves[0], marker=markers[0], label=label)
        for curve, marker in zip(curves[1:], markers[1:]):
            ax.plot(*curve, marker=marker, color=line.get_color())
    ax.set(xlabel=_title(records, x), ylabel=_title(records, y))
    return with_legend(ax)


def axes(given: Any) -> Any:
    """The given axes, or else those of a new figure."""
    if given is not None:
        return given
    from matplotlib import pyplot

    return pyplot.subplots(layout="constrained")[1]


def with_legend(ax: Any) -> Any:
    ax.grid(alpha=0.3)
    ax.legend(fontsize="small")
    return ax


def _curve(record: Record, x: str, y: str) -> Any:
    points = sorted(
        [*(record.get("probes") or []), *record["points"]], key=lambda p: p["updates"]
    )
    pairs = np.array([(_value(point, x), _value(point, y)) for point in points])
    return pairs[~np.isnan(pairs).any(axis=1)].T


def _draw_band(curves: list[Any], label: str, ax: Any) -> None:
    """Draws the mean of the curves, at the evaluations of the shortest run."""
    places = min(curves, key=lambda curve: curve[0, -1])[0]
    heights = np.array(
        [y if np.array_equal(x, places) else np.interp(places, x, y) for x, y in curves]
    )
    mean, error = heights.mean(axis=0), heights.std(axis=0, ddof=1) / len(curves) ** 0.5
    (line,) = ax.plot(places, mean, marker=".", label=label)
    ax.fill_between(
        places,
        mean - error,
        mean + error,
        color=line.get_color(),
        alpha=0.2,
        linewidth=0,
    )


def _value(point: dict[str, Any], name: str) -> float:
    figures = flattened(point)
    key, divisor, _ = (
        (name, 1, "") if name in figures else _AXES.get(name, (name, 1, ""))
    )
    return math.nan if figures.get(key) is None else float(figures[key]) / divisor


def _title(records: Sequence[Record], name: str) -> str:
    key, _, title = _AXES.get(name, (name, 1, name))
    if key == "seconds":
        clocks = {(r.get("exchange") or {}).get("clock", "native") for r in records}
        if clocks == {"virtual"}:
            return f"modelled {title}"
        return f"{title}, modelled for some runs" if "virtual" in clocks else title
    if key == "loss" and all(record.get("test") for record in records):
        return "test loss"
    return title
