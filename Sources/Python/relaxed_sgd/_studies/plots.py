"""Draws the results of studies and benchmarks with matplotlib."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from .. import _comparison
from .._comparison import Record
from .prices import Row, prices

# Finer bins than these would show mostly noise.
_MOST_BINS = 64
# The first of these keys that varies among the rows of a benchmark is its x axis.
_AXES = {
    "bitsPerSecond": "bandwidth (bit/s)",
    "bytes": "bytes",
    "latencySeconds": "latency (s)",
    "workers": "workers N",
}


def sooner(records: Sequence[Record], ax: Any) -> Any:
    """Draws the speed-ups in time to the target and in rows per second against N."""
    curves: dict[str, list[Row]] = defaultdict(list)
    for study in prices(records):
        for row in [*study.rows, *study.rivals]:
            varied = (f"{k}={v}" for k, v in (row.get("varied") or {}).items())
            words = filter(None, [row["algorithm"], *varied, study.name])
            curves[", ".join(words)].append(row)
    if not any(row.get("sooner") for rows in curves.values() for row in rows):
        raise ValueError(
            'x: found no "sooner" in these runs, expected a staleness study with repeats, and with enough budget'
        )
    ax = _comparison.axes(ax)
    for name, rows in curves.items():
        _draw_sooner(name, sorted(rows, key=lambda row: row["workers"]), ax)
    counts = sorted({row["workers"] for rows in curves.values() for row in rows})
    ticks = counts[:: (len(counts) + 5) // 6]
    clocks = {record["identity"]["clock"] for record in records}
    ax.set(
        xscale="log",
        yscale="log",
        xlabel="workers N" + " (simulated)" * (clocks == {"virtual"}),
        ylabel="speed-up over one worker",
    )
    ax.set_xticks(ticks, [f"{count:,}" for count in ticks])
    ax.set_xticks([], minor=True)
    _label_plainly(ax)
    return _comparison.with_legend(ax)


def _draw_sooner(name: str, rows: list[Row], ax: Any) -> None:
    def column(key: str) -> Any:
        return np.array([row.get(key) for row in rows], float)

    workers = column("workers")
    bars = ax.errorbar(
        workers,
        column("sooner"),
        np.nan_to_num(column("soonerStandardError")),
        marker=".",
        capsize=2,
        label=f"{name}: in time to target",
    )
    color = bars[0].get_color()
    speeds = column("speedOverBaseline")
    ax.plot(workers, speeds, "--", color=color, label=f"{name}: in rows/s")
    if not np.isnan(bounds := column("soonerAtMost")).all():
        label = f"{name}: in time to target, at most"
        ax.plot(workers, bounds, "v", color=color, fillstyle="none", label=label)


def _label_plainly(ax: Any) -> None:
    """Writes 0.5 and 20 on the logarithmic y axis, instead of powers of ten."""
    from matplotlib import ticker

    low, high = ax.get_ylim()
    factors = (
        (1,) if high > 100 * low else (1, 2, 5) if high > 5 * low else range(1, 10)
    )
    ax.yaxis.set_major_locator(ticker.LogLocator(subs=list(factors)))
    ax.yaxis.set_major_formatter("{x:g}")
    ax.yaxis.set_minor_formatter(ticker.NullFormatter())


def tau(records: Sequence[Record], ax: Any) -> Any:
    """Draws the distribution of tau of each series that has stale gradients.

    The overlap is dashed, in the same colour, where it differs from tau.
    """
    counted = _comparison.counts(records)
    records = [own for own, name in zip(records, counted) if name == "staleness"]
    histograms = {}
    for name, places in _comparison.series(records):
        of_runs = [records[place].get("staleness") or {} for place in places]
        taus = _pooled(of_runs)
        overlaps = _pooled([own.get("overlap") or {} for own in of_runs])
        if any(taus) or any(overlaps):
            histograms[name] = taus, overlaps
    if not histograms:
        raise ValueError(
            "x: found no tau above 0 in these runs, expected an asynchronous algorithm with 2 or more workers"
        )
    ax = _comparison.axes(ax)
    has_long_tail = any(_has_long_tail(taus) for taus, _ in histograms.values())

    def draw(counts: Counter[int], **style: Any) -> Any:
        edges = _growing_edges(counts) if has_long_tail else _edges(counts)
        sums = np.histogram(list(counts), edges, weights=list(counts.values()))[0]
        return ax.stairs(sums / sum(counts.values()) / np.diff(edges), edges, **style)

    for name, (taus, overlaps) in histograms.items():
        color = draw(taus, label=name).get_edgecolor()
        if overlaps and overlaps != taus:
            draw(overlaps, label=f"{name}: overlap", color=color, linestyle="--")
    if has_long_tail:
        ax.set_xscale("symlog", linthresh=10)
        ax.xaxis.set_major_formatter("{x:g}")
        ax.set(
            xlim=-0.5, yscale="log", xlabel="tau", ylabel="share of the updates per tau"
        )
    else:
        ax.set(xlabel="tau", ylabel="share of the updates")
        ax.locator_params(axis="x", integer=True)
    return _comparison.with_legend(ax)


def _pooled(distributions: Sequence[Record]) -> Counter[int]:
    """The updates with each value, over these distributions."""
    counts: Counter[int] = Counter()
    for distribution in distributions:
        counts.update(dict(distribution.get("histogram") or ()))
    return counts


def _quantile(counts: Counter[int], share: float) -> int:
    taus = sorted(counts)
    shares = np.cumsum([counts[tau] for tau in taus]) / sum(counts.values())
    return taus[int(np.searchsorted(shares, share))]


def _has_long_tail(counts: Counter[int]) -> bool:
    """Whether equal bins would put most updates into the first one or two."""
    return _quantile(counts, 0.999) > 25 * (_quantile(counts, 0.5) + 1)


def _growing_edges(counts: Counter[int]) -> Any:
    """The edges of bins that each grow by a third, and hold all updates."""
    edges, most = [0], max(counts)
    while edges[-1] <= most:
        edges.append(edges[-1] + max(1, edges[-1] // 3))
    return np.array(edges) - 0.5


def _edges(counts: Counter[int]) -> Any:
    """The edges of equal bins that hold all but the stalest thousandth of the updates."""
    most = _quantile(counts, 0.999)
    width = most // _MOST_BINS + 1
    return np.arange(0, most + width + 1, width) - 0.5


def times(rows: Sequence[Row], ax: Any) -> Any:
    """Draws the times of a benchmark against the bandwidth or the size, or else as bars."""
    swept = [key for key in _AXES if len({row.get(key) for row in rows}) > 1]
    curves: dict[str, list[Row]] = defaultdict(list)
    for row in rows:
        words = [row.get(key) for key in ("algorithm", "mailbox")]
        words.append(row.get("givenCodec") or row.get("codec"))
        words += [f"{key}={row[key]:g}" for key in swept[1:]]
        curves[" ".join(filter(None, words))].append(row)
    ax = _comparison.axes(ax)
    if not swept:
        ax.barh(list(curves), [_seconds(own[0]) for own in curves.values()])
        ax.invert_yaxis()
        ax.set(xlabel="median seconds")
        return ax
    for name, own in curves.items():
        points = sorted((row[swept[0]], _seconds(row)) for row in own)
        ax.loglog(*zip(*points), marker=".", label=name)
    ax.set(xlabel=_AXES[swept[0]], ylabel="median seconds")
    return _comparison.with_legend(ax)


def _seconds(row: Row) -> float:
    if timed := row.get("doneSeconds") or row.get("seconds"):
        return float(timed["p50Seconds"])
    rates = row["encodeBytesPerSecond"], row["decodeBytesPerSecond"]
    return float(sum(row["bytes"] / rate for rate in rates))


FIGURES: dict[str, Callable[[Sequence[Record], Any], Any]] = {
    "sooner": sooner,
    "tau": tau,
}
