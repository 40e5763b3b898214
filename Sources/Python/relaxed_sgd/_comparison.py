"""Shows runs of any calls side by side: as a table, and with matplotlib."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

import numpy as np

from ._keywords import keyword_of
from ._point import flattened

Record = dict[str, Any]

# Other names of a point's keys, with their divisors and labels.
_AXES = {
    "minutes": ("seconds", 60, "minutes"),
    "hours": ("seconds", 3600, "hours"),
    "epochs": ("epoch", 1, "epochs"),
    "bytes": ("bytesSent", 1, "bytes sent"),
    "priced_bytes": ("pricedBytesSent", 1, "bytes as priced"),
}


def labels(records: Sequence[Record], *, with_seed: bool) -> list[str]:
    """Each run's algorithm, and every setting in which the runs differ."""
    identities = [record.get("identity") or {} for record in records]
    hidden = {"algorithm", "version"} | (set() if with_seed else {"seed"})
    # A fingerprint tells a reader nothing, so it appears only if all else is equal.
    kinds = [
        len({_key(own, without) for own in identities})
        for without in ({"seed"}, {"seed", "code"})
    ]
    hidden |= {"code"} if kinds[0] == kinds[1] else set()
    keys = sorted({key for own in identities for key in own} - hidden)
    differing = [k for k in keys if len({own.get(k) for own in identities}) > 1]
    return [
        " ".join(
            [record["settings"]["algorithm"]]
            + [f"{keyword_of(k)}={own[k] or True}" for k in differing if k in own]
        )
        for record, own in zip(records, identities)
    ]


def _key(identity: dict[str, str], without: set[str]) -> frozenset[tuple[str, str]]:
    return frozenset(item for item in identity.items() if item[0] not in without)


def series(records: Sequence[Record]) -> list[list[Record]]:
    """The seeds of each series. A seed that comes again begins another one."""
    groups: dict[object, list[Record]] = {}
    seen: Counter[object] = Counter()
    for record in records:
        settings = record["settings"]
        key = _key(record.get("identity") or {}, {"seed"}), settings["workers"]
        seen[key, settings["seed"]] += 1
        groups.setdefault((key, seen[key, settings["seed"]]), []).append(record)
    return list(groups.values())


def kept_point(record: Record) -> dict[str, Any]:
    kept = record.get("keptPoint")
    return {} if kept is None else dict(record["points"][kept])


def metrics(records: Sequence[Record]) -> list[str]:
    """The names of the user's own figures."""
    points = (point for record in records for point in record["points"])
    return sorted({name for point in points for name in point.get("figures") or {}})


def table(records: Sequence[Record], columns: Sequence[str]) -> str:
    """A line for each run, with these figures of the model that it has kept."""
    lines = [["run", *columns, "status"]]
    for label, record in zip(labels(records, with_seed=True), records):
        # A run that has diverged has kept an earlier model, which is no result.
        point = {} if record["status"] == "diverged" else kept_point(record)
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
    if ax is None:
        from matplotlib import pyplot

        ax = pyplot.subplots(layout="constrained")[1]
    groups = series(records)
    for label, seeds in zip(labels([g[0] for g in groups], with_seed=False), groups):
        curves = [_curve(record, x, y) for record in seeds]
        markers = ["x" if record["status"] == "diverged" else "." for record in seeds]
        # A mean would hide that a seed has diverged.
        if (
            band
            and len(seeds) > 1
            and "x" not in markers
            and all(c.size for c in curves)
        ):
            _draw_band(curves, label, ax)
            continue
        # The seeds of a series have one colour and one entry in the legend.
        (line,) = ax.plot(*curves[0], marker=markers[0], label=label)
        for curve, marker in zip(curves[1:], markers[1:]):
            ax.plot(*curve, marker=marker, color=line.get_color())
    ax.set(xlabel=_title(records, x), ylabel=_title(records, y))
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
    """Draws the mean at the evaluations of the shortest run."""
    places = min(curves, key=lambda curve: curve[0, -1])[0]
    heights = np.array(
        [
            c[1] if np.array_equal(c[0], places) else np.interp(places, *c)
            for c in curves
        ]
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
            return f"simulated {title}"
        return f"{title}, simulated for some runs" if "virtual" in clocks else title
    if key == "loss" and all(record.get("test") for record in records):
        return "test loss"
    return title
