"""Finds out how much more memory this process may use."""

from __future__ import annotations

import contextlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

# For each version of control groups: the files of the limit and of the use, and the line
# of memory.stat with the cached files that the kernel drops first.
_NAMES = {
    "cgroup2": ("memory.max", "memory.current", "inactive_file"),
    "cgroup": ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"),
}


def available_bytes(proc: Path = Path("/proc")) -> int:
    """The least that the machine, or a control group of Slurm or Docker, has left."""
    found = re.search(r"MemAvailable: *(\d+)", _text(proc / "meminfo"))
    free = [int(found[1]) << 10 if found else sys.maxsize]
    for kind, group in _groups(proc / "self"):
        limit, use, cache = _NAMES[kind]
        cached = re.search(
            rf"^{cache} (\d+)", _text(group / "memory.stat"), re.MULTILINE
        )
        # A group without a limit has the word "max", or no such file.
        with contextlib.suppress(ValueError):
            used = int(_text(group / use)) - (int(cached[1]) if cached else 0)
            free.append(int(_text(group / limit)) - used)
    return min(free)


def _groups(process: Path) -> Iterator[tuple[str, Path]]:
    """The folders of the process's control group and its ancestors, whose limits all apply."""
    own = {}
    for line in _text(process / "cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers == "" or "memory" in controllers.split(","):
            own["cgroup" if controllers else "cgroup2"] = Path(path)
    for line in _text(process / "mountinfo").splitlines():
        mount, _, system = line.partition(" - ")
        kind = system.partition(" ")[0]
        if kind in own:
            root, top = map(Path, mount.split()[3:5])
            inner = (
                own[kind].relative_to(root)
                if own[kind].is_relative_to(root)
                else Path()
            )
            for folder in (inner, *inner.parents):
                yield kind, top / folder


def _text(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""
