"""Reads the table and the answer of a staleness study from the records of its runs."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple

from .. import _library as c
from .._comparison import Record, is_of_log
from .._keywords import respell

Row = dict[str, Any]
# The first columns of a study's data frame. The library sorts its keys by name.
COLUMNS = (
    *("algorithm", "workers", "speedUp", "loss", "pricePercent"),
    *("shorterStepsPercent", "rowOrderPercent", "stalenessCostPercent"),
    *("meanTau", "p99Tau", "meanOverlap", "p99Overlap", "rowsNeeded", "sooner"),
)


class Prices(NamedTuple):
    """The results of one study."""

    # The settings that distinguish it from other studies among the same runs.
    name: str
    text: str
    details: str
    rows: list[Row]
    # The row of each of its runs, by the run's index.
    row_of: dict[int, Row]
    rivals: list[Row]


def prices(records: Sequence[Record]) -> list[Prices]:
    """The studies among these runs. Only the runs of several calls can be more than one."""
    found = []
    for name, places in _groups(records).items():
        file = json.dumps({"schema": 1, "runs": [records[k] for k in places]})
        study = json.loads(c.text(c.library().relaxed_study, file.encode()))
        if rows := {_line(row, row): row for row in study["rows"]}:
            lines = {k: _line(records[k]["settings"], records[k]) for k in places}
            row_of = {k: rows[line] for k, line in lines.items() if line in rows}
            text, details = (respell(study[k]).strip("\n") for k in ("text", "details"))
            found.append(
                Prices(name, text, details, study["rows"], row_of, study["rivals"])
            )
    return found


def _line(settings: Row, owner: Row) -> str:
    """The key by which the library pools runs into one row."""
    key = settings["algorithm"], settings["workers"], owner.get("varied") or {}
    return json.dumps(key, sort_keys=True)


def _groups(records: Sequence[Record]) -> dict[str, list[int]]:
    """Splits the runs, so that no row pools runs with other settings, data or code."""
    identities = [
        {**(r.get("identity") or {}), "witness": r.get("witness"), "seed": None}
        for r in records
    ]
    firsts: dict[str, Row] = {}
    differing: set[str] = set()
    for record, own in zip(records, identities):
        first = firsts.setdefault(_line(record["settings"], record), own)
        differing.update(key for key, _ in own.items() ^ first.items())
    groups = defaultdict(list)
    for place, own in enumerate(identities):
        words = (f"{key} {own.get(key) or 'default'}" for key in sorted(differing))
        if not is_of_log(records[place]):
            groups[", ".join(words)].append(place)
    return groups
