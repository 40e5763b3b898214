"""The command line of `simulate`."""

import argparse
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

from .machine import Shape

# Each row: the name, the default, the meaning. A default with a unit is a time.
SETTINGS = [
    ("per-l3", 8, "Cores per L3 cache"),
    ("per-node", 32, "Cores per NUMA node"),
    ("per-socket", 64, "Cores per socket"),
    ("instruction", "0.1ns", "Time of one instruction"),
    ("pause", "27ns", "Time of the pause instruction"),
    ("atomic", "4ns", "Time of a fence or locked instruction, without its transfer"),
    ("same-l3", "23ns", "Time of a line transfer inside an L3"),
    ("other-l3", "107ns", "Time of a line transfer between L3s"),
    ("other-socket", "197ns", "Time of a line transfer between sockets"),
    ("overlap", 24, "Cache misses of one thread that can overlap"),
    ("syscall", "500ns", "Time of a system call, such as sched_yield"),
    ("wake", "2us", "Time that the waker spends on each woken thread"),
    ("wake-latency", "10us", "Time until a woken thread runs"),
    ("membarrier", "2us", "Time of a membarrier, plus 50ns per thread"),
    ("interrupt", "1us", "Time that a membarrier takes from each running thread"),
    ("quantum", "10ns", "How far a thread may run ahead on cached lines"),
    ("spin-batch", "2us", "How far a spinning thread may run ahead"),
    ("seed", 1, "Seed of --stalls and of getrandom"),
    ("limit", "10s", "Stop at this simulated time, with exit code 124"),
]
POSITIVE = ["per-l3", "per-node", "per-socket", "overlap", "instruction", "pause"]
PICOSECONDS = {"ns": 1e3, "us": 1e6, "ms": 1e9, "s": 1e12}
MOST_CORES = 256


@dataclass(frozen=True)
class Options:
    shape: Shape
    program: Path
    arguments: list[str]
    # The options of the Valgrind tool, with times in picoseconds.
    tool_arguments: list[str]
    is_native: bool
    lists_top: bool
    json_path: str


def duration(text: str) -> int:
    """Returns a time such as 2us in picoseconds."""
    if text == "0":
        return 0
    if match := re.fullmatch(r"(\d+\.?\d*)(ns|us|ms|s)", text):
        picoseconds = round(float(match[1]) * PICOSECONDS[match[2]])
        if picoseconds <= 1000 * PICOSECONDS["s"]:
            return picoseconds
    raise argparse.ArgumentTypeError(
        f"found '{text}', expected a time of at most 1000s with a unit, such as 2us"
    )


def stall(text: str) -> tuple[int, int, int]:
    cpu, start, length = text.split(":")
    return int(cpu), duration(start), duration(length)


def stalls(text: str) -> tuple[int, int]:
    every, length = map(duration, text.split(":"))
    if length >= every:
        raise argparse.ArgumentTypeError("FOR must be shorter than EVERY")
    return every, length


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        description="Run a Linux x86-64 program on a simulated machine with many cores. "
        "Times have a unit: 27ns, 2us, 1.5ms, 1s.",
        usage="simulate [options] CORES PROGRAM [ARGUMENTS...]",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("cores", type=int, metavar="CORES", help=f"1 to {MOST_CORES}.")
    add(
        "command",
        nargs=argparse.REMAINDER,
        metavar="PROGRAM",
        help="The program and its arguments.",
    )
    add(
        "--native",
        action="store_true",
        help="Only show the machine to the program and its children. Simulate nothing.",
    )
    add(
        "--top",
        action="store_true",
        help="List the ten functions and cache lines with the most transfers.",
    )
    add("--json", default="", metavar="FILE", help="Write the summary as JSON.")
    add(
        "--stall",
        type=stall,
        action="append",
        default=[],
        metavar="CPU:AT:FOR",
        help="Stop one CPU once. Can be repeated.",
    )
    add(
        "--stalls",
        type=stalls,
        default=(0, 0),
        metavar="EVERY:FOR",
        help="Stop each CPU once per period.",
    )
    for name, default, meaning in SETTINGS:
        is_count = isinstance(default, int)
        add(
            f"--{name}",
            dest=name,
            type=int if is_count else duration,
            default=default,
            metavar="N" if is_count else "TIME",
            help=f"{meaning}. Default: {default}.",
        )
    return parser


def parse_options() -> Options:
    """Reads the command line. Bad input ends the process with exit code 2."""
    parser = make_parser()
    given = parser.parse_args()
    values: dict[str, int] = {name: getattr(given, name) for name, _, _ in SETTINGS}
    if not 1 <= given.cores <= MOST_CORES:
        parser.error(f"CORES must be 1 to {MOST_CORES}")
    if any(not 0 <= cpu < given.cores for cpu, _, _ in given.stall):
        parser.error("a stalled CPU must be below CORES")
    for name in POSITIVE:
        if values[name] < 1:
            parser.error(f"--{name} must be positive")
    program = shutil.which(given.command[0]) if given.command else None
    if program is None:
        parser.error("PROGRAM is missing or not executable")

    values["cores"] = given.cores
    values["stalls-every"], values["stalls-for"] = given.stalls
    tool_arguments = [f"--{name.replace('-', '_')}={values[name]}" for name in values]
    for cpu, start, length in given.stall:
        tool_arguments.append(f"--stall={cpu}:{start}:{length}")
    return Options(
        shape=Shape(
            given.cores, values["per-l3"], values["per-node"], values["per-socket"]
        ),
        program=Path(program),
        arguments=given.command[1:],
        tool_arguments=tool_arguments,
        is_native=given.native,
        lists_top=given.top,
        json_path=given.json,
    )
