"""Joins the processes of clock="mpi", and ends all of them if one fails."""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import json
import os
import signal
import sys
import threading
import time
import traceback
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NoReturn

from . import _library as c
from ._own import stalls

# The count is 0 until MPI has started.
_process, _count = ctypes.c_int64(), ctypes.c_int64()
_LAUNCHED = os.environ.get("PMI_SIZE", os.environ.get("OMPI_COMM_WORLD_SIZE", "1"))
# Children of a fork inherit the hooks below.
_OWNER = os.getpid()


def process() -> int:
    """The number of this process among those of mpiexec, from 0. This starts MPI.

    From then on, `print` shows nothing in the other processes, unless it writes to `sys.stderr`.
    """
    if not _count:
        c.check(c.library().relaxed_mpi_start(_process, _count))
        c.check(c.library().relaxed_mpi_on_stall(stalls.REPORT))
        _watch_exceptions()
        if is_follower():
            sys.stdout.flush()
            sys.stdout = open(os.devnull, "w")  # noqa: SIM115
    return _process.value


def is_follower() -> bool:
    return _process.value > 0


def place() -> tuple[int, int]:
    """The number of this process and the count of all. Both are 0 until MPI starts."""
    return _process.value, _count.value


def act_as(number: int, count: int) -> None:
    """Makes `process` return this number in a sandbox, which must not join MPI."""
    _process.value = number
    _count.value = count


def warn_if_launched() -> None:
    """Warns if mpiexec has launched a call that names no clock.

    The user may have forgotten clock="mpi".
    """
    launched = ctypes.c_int64()
    c.check(c.library().relaxed_mpi_launched(launched))
    if launched.value > 1:
        warnings.warn(
            f'without clock="mpi", each of the {launched.value} processes runs alone',
            stacklevel=4,
        )


def broadcast(data: bytes, root: int = 0) -> bytes:
    """Returns the data of process `root` in every process."""
    call, length = c.library().relaxed_mpi_broadcast, ctypes.c_int64(len(data))
    c.check(call(root, ctypes.byref(length), 8))
    buffer = ctypes.create_string_buffer(data[: length.value], length.value)
    c.check(call(root, buffer, length.value))
    return buffer.raw


def of_leader(value: Any) -> Any:
    """Returns the value of process 0 in every process, after a trip through JSON."""
    return json.loads(broadcast(json.dumps(value).encode()))


def first_finding(text: str | None, who: str = "process") -> str:
    """The text of the first process that has one, prefixed by its number, or ""."""
    own = f"{who} {process()}: {text}".encode() if text else b""
    texts = (broadcast(own, root) for root in range(_count.value))
    return next(filter(None, texts), b"").decode()


def require_same_calls(runs: list[list[str]]) -> None:
    """Raises in all processes if the collectives of a worker differed from those of worker 0."""
    firsts = of_leader(runs)
    errors = (
        f"found a {call}, expected a {expected} as on rank 0"
        for own, first in zip(runs, firsts)
        for call, expected in zip(own, first)
        # Compare only if the numbers of runs match. A process that was not a worker in
        # some runs of a sweep cannot pair them up.
        if call != expected and len(runs) == len(firsts)
    )
    if error := first_finding(next(errors, None), "rank"):
        raise ValueError(error)


@contextlib.contextmanager
def together() -> Iterator[None]:
    """Runs one call on this process's own cores. An exception ends all processes."""
    process()
    allowed, torch = os.sched_getaffinity(0), sys.modules.get("torch")
    try:
        with contextlib.ExitStack() as stack:
            cores = _own_cores(allowed)
            stack.callback(_pin, allowed)
            _pin({cpu for core in cores for cpu in core})
            if torch is not None:
                stack.callback(torch.set_num_threads, torch.get_num_threads())
                torch.set_num_threads(min(len(cores), torch.get_num_threads()))
            # Python would handle Ctrl-C only after a long call into compiled code has
            # returned.
            usual = signal.default_int_handler
            is_main = threading.current_thread() is threading.main_thread()
            if (
                _count.value > 1
                and is_main
                and signal.getsignal(signal.SIGINT) is usual
            ):
                signal.signal(signal.SIGINT, signal.SIG_DFL)
                stack.callback(signal.signal, signal.SIGINT, usual)
            yield
    except BaseException as error:
        if _count.value > 1:
            # Let process 0 go first. Most errors happen in all processes, and should be
            # reported only once.
            time.sleep(1.5 * is_follower())
            abort(error)
        raise


def _own_cores(allowed: set[int]) -> list[list[int]]:
    """Divides the cores among the local processes that have the same CPU affinity."""
    own = f"{os.uname().nodename} {sorted(allowed)}".encode()
    rivals = [k for k in range(_count.value) if broadcast(own, k) == own]
    cores: dict[object, list[int]] = {}
    for cpu in sorted(allowed):
        siblings = Path(
            f"/sys/devices/system/cpu/cpu{cpu}/topology/thread_siblings_list"
        )
        cores.setdefault(siblings.read_text() if siblings.exists() else cpu, []).append(
            cpu
        )
    units = (
        list(cores.values())
        if len(cores) >= len(rivals)
        else [[cpu] for cpu in sorted(allowed)]
    )
    each, place = len(units) // len(rivals), rivals.index(process())
    return units[place * each : (place + 1) * each] or [sorted(allowed)]


def _pin(cpus: set[int]) -> None:
    for thread in os.listdir("/proc/self/task"):
        with contextlib.suppress(OSError):
            os.sched_setaffinity(int(thread), cpus)


def abort(error: BaseException) -> None:
    """Prints the traceback and ends all processes, unless this is the only one."""
    if _count.value > 1:
        lines = traceback.format_exception(type(error), error, error.__traceback__)
        print(f"process {process()} failed:\n" + "".join(lines), file=sys.stderr)
        _end_all(130 if isinstance(error, KeyboardInterrupt) else 1)


def _end_all(code: int) -> NoReturn:
    with contextlib.suppress(OSError, ValueError):
        sys.stdout.flush()
    with contextlib.suppress(ImportError):
        c.library().relaxed_mpi_end(code)
    # Otherwise mpi4py would wait for the others at exit.
    time.sleep(0.2)
    os.kill(os.getpid(), signal.SIGKILL)
    sys.exit(code)


def _others_wait() -> bool:
    """Whether other processes would wait indefinitely if this one just ended with an error."""
    is_awaited = "PMI_SIZE" in os.environ or "mpi4py.MPI" in sys.modules
    is_awaited &= os.environ.get("RELAXED_INDEPENDENT_TASKS") != "1"
    return os.getpid() == _OWNER and (
        _count.value > 1 or (_LAUNCHED != "1" and is_awaited)
    )


def _watch_exceptions() -> None:
    """Makes an uncaught exception end all processes at once.

    An exit hook is not enough: it runs only after all threads have ended, which may
    never happen.
    """
    earlier = sys.excepthook

    def end(*error: Any) -> None:
        earlier(*error)
        if _others_wait():
            _end_all(1)

    sys.excepthook = end


@atexit.register
def at_exit() -> None:
    if _count:
        c.library().relaxed_mpi_on_stall(None)
    if _others_wait():
        # Use the C library's on_exit, because Python's atexit does not get the exit
        # code, such as that of sys.exit(3).
        ctypes.CDLL(None).on_exit(c.library().relaxed_mpi_end, None)
    elif _count and os.getpid() == _OWNER:
        c.library().relaxed_mpi_end(0)


if _LAUNCHED != "1":
    _watch_exceptions()
