"""Turns the simulator's report into a summary, as text and as JSON.

The report has rows of three kinds, with tabs between the fields:

    count  NAME       VALUE
    site   TRANSFERS  FUNCTION  BINARY  OFFSET
    line   TRANSFERS  ADDRESS   CPUS    FUNCTION  BINARY  OFFSET
"""

import json
import shutil
import sys
from collections import Counter
from pathlib import Path

from .build import output
from .options import Options

Row = list[str]
Record = dict[str, object]

STOPS = {123: "all threads sleep indefinitely", 124: "the time limit was reached"}
COUNTS = """\
simulate: {cores} cores, {simulated_seconds:.6f} simulated seconds, {threads} threads started
  line transfers {transfers:,} (across L3s {transfers_across_l3:,}, across sockets {transfers_across_sockets:,})
  futex sleeps {futex_sleeps:,}, wakes {futex_wakes:,}; yields {yields:,}; membarriers {membarriers:,}; stalls {stalls:,}"""
FUNCTION_HEADING = "   transfers  function (busiest source line)"
FUNCTION = "{transfers:12,}  {function:.90} ({at})"
LINE_HEADING = "   transfers  cache line, CPUs that used it, last function that wrote"
LINE = "{transfers:12,}  {address} {cpus:3}  {last_writer:.90}"


def demangled(name: str) -> str:
    tool = ["swift-demangle", "--simplified", "--compact"]
    if not name.startswith("$s"):
        tool = ["c++filt"]
    return output(*tool, name).strip() if shutil.which(tool[0]) else name


def source_line(binary: Path, offset: str) -> str:
    if not binary.is_file():
        return "?"
    tool = shutil.which("llvm-addr2line") or "addr2line"
    return Path(output(tool, "-e", str(binary), offset).split()[0]).name


def by_transfers(rows: list[Row], kind: str) -> list[Row]:
    """Returns the rows of one kind without their first field, the busiest first."""
    chosen = [row[1:] for row in rows if row[0] == kind]
    return sorted(chosen, key=lambda row: -int(row[0]))


def top_functions(rows: list[Row], program: Path, copy: Path) -> list[Record]:
    """Returns the ten functions with the most transfers, each with its busiest line."""
    totals: Counter[str] = Counter()
    busiest: dict[str, tuple[Path, str]] = {}
    for transfers, function, binary, offset in by_transfers(rows, "site"):
        totals[function] += int(transfers)
        # Only the original has line numbers.
        original = program if Path(binary) == copy else Path(binary)
        busiest.setdefault(function, (original, offset))
    return [
        {
            "transfers": total,
            "function": demangled(function),
            "at": source_line(*busiest[function]),
        }
        for function, total in totals.most_common(10)
    ]


def top_cache_lines(rows: list[Row]) -> list[Record]:
    return [
        {
            "transfers": int(transfers),
            "address": address,
            "cpus": int(cpus),
            "last_writer": demangled(function),
        }
        for transfers, address, cpus, function, *_ in by_transfers(rows, "line")[:10]
    ]


def summarize(report: str, options: Options, copy: Path) -> None:
    """Prints the summary, and writes it for --json. `copy` is the program that ran."""
    rows = [line.split("\t") for line in report.splitlines()]
    counts = {row[1]: int(row[2]) for row in rows if row[0] == "count"}
    seconds, stopped = counts.pop("picoseconds") / 1e12, STOPS.get(counts.pop("stop"))
    summary: Record = {
        "cores": options.shape.cores,
        "simulated_seconds": seconds,
        "stopped": stopped,
        **counts,
    }
    text = [COUNTS.format(**summary)]
    if stopped:
        text.append(f"  STOPPED: {stopped}")
    if options.lists_top:
        functions = top_functions(rows, options.program, copy)
        lines = top_cache_lines(rows)
        summary.update(functions=functions, cache_lines=lines)
        text += [FUNCTION_HEADING, *(FUNCTION.format(**row) for row in functions)]
        text += [LINE_HEADING, *(LINE.format(**row) for row in lines)]
    print("\n".join(text), file=sys.stderr)
    if options.json_path:
        Path(options.json_path).write_text(json.dumps(summary, indent=2) + "\n")
