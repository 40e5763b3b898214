"""Builds the files that a simulation needs, and keeps them in a temporary folder."""

import fcntl
import hashlib
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[1] / "Simulator"
CACHE = Path(tempfile.gettempdir()) / f"many-cores-{os.getuid()}"
PRELOAD = Path("/usr/libexec/valgrind/vgpreload_core-amd64-linux.so")

# A Valgrind tool is a static program at a fixed address, without the C library.
TOOL_OPTIONS = """
    -O2 -Wall -fno-stack-protector -fno-builtin -fno-strict-aliasing -fno-pie -no-pie
    -DVGA_amd64=1 -DVGO_linux=1 -DVGP_amd64_linux=1
    -static -nodefaultlibs -nostartfiles -u _start
    -Wl,-Ttext-segment=0x58000000,--build-id=none
"""


def output(*command: str) -> str:
    return subprocess.check_output(command, stdin=subprocess.DEVNULL, text=True)


def cached(kind: str, key: object, fill: Callable[[Path], None]) -> Path:
    """Returns the folder for this key. The first call for a key fills it."""
    CACHE.mkdir(mode=0o700, exist_ok=True)
    if CACHE.lstat().st_uid != os.getuid():
        sys.exit(f"simulate: {CACHE} belongs to another user")
    folder = CACHE / f"{kind}-{hashlib.sha256(repr(key).encode()).hexdigest()[:12]}"
    with open(CACHE / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
                draft = Path(scratch, "draft")
                draft.mkdir()
                fill(draft)
                draft.rename(folder)
    return folder


def tool() -> Path:
    """Returns the folder with the compiled simulator, for VALGRIND_LIB."""

    def compile_into(folder: Path) -> None:
        output(
            "gcc",
            *TOOL_OPTIONS.split(),
            "-o",
            str(folder / "many-cores-amd64-linux"),
            *map(str, sorted(SOURCES.glob("*.c"))),
            *output("pkg-config", "--cflags", "--libs", "valgrind").split(),
            "-lgcc-sup-amd64-linux",
        )
        (folder / PRELOAD.name).symlink_to(PRELOAD)

    texts = [path.read_bytes() for path in sorted(SOURCES.iterdir())]
    return cached("tool", (TOOL_OPTIONS, texts), compile_into)


def native_library() -> Path:
    """Returns the library that shows a described machine to a program, for LD_PRELOAD."""
    source = SOURCES.with_name("native.c")

    def compile_into(folder: Path) -> None:
        output(
            "gcc", "-O2", "-shared", "-fPIC", str(source), "-o", f"{folder}/native.so"
        )

    return cached("native", source.read_bytes(), compile_into) / "native.so"


def without_debug_info(program: Path) -> Path:
    """Returns a copy of the program, because Valgrind cannot read all debug information."""

    def copy_into(folder: Path) -> None:
        output("objcopy", "--strip-debug", str(program), str(folder / program.name))
        # The program finds its resources next to itself.
        for neighbour in set(program.parent.iterdir()) - {program}:
            (folder / neighbour.name).symlink_to(neighbour)

    key = program, program.stat().st_mtime_ns, program.stat().st_size
    return cached("program", key, copy_into) / program.name
