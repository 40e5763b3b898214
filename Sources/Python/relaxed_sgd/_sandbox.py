"""Runs the methods of an object in copies of this process, where they change nothing else."""

from __future__ import annotations

import contextlib
import contextvars
import ctypes
import fcntl
import gc
import mmap
import os
import resource
import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable
from multiprocessing.connection import Connection, Pipe
from typing import Any

from ._checksum import mappings

_LEAST_PATIENCE_SECONDS = 2
_STALLED = "your code stalls in a forked process, as when it waits for a thread"


class Impossible(Exception):
    """A function gave no result in the sandbox. The text says why."""


class Sandbox:
    """Keeps a fork of this process as it is now. Each call runs in a fresh fork of that one.

    A child that is forked during a job cannot start jobs, so make the sandbox first.
    """

    def __init__(self, subject: object) -> None:
        self._connection, theirs = Pipe()
        self._process, self._failure = 0, ""
        # Python and JAX warn that the child of a process with threads may stall.
        with theirs, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            try:
                self._process = os.fork()
            except OSError as error:
                self._failure = f"this process cannot fork: {error}"
                return
            if self._process == 0:
                try:
                    _isolate(theirs.fileno())
                    _serve(theirs, subject)
                finally:
                    os._exit(0)

    def call(self, seconds: float, method: Callable[..., Any], *arguments: Any) -> Any:
        """Returns method(subject, *arguments), which is expected to take about `seconds`."""
        if self._failure:
            raise Impossible(self._failure)
        try:
            patience = _LEAST_PATIENCE_SECONDS + 3 * seconds
            self._connection.send((patience, method, arguments))
            result, failure = self._connection.recv()
        except (OSError, EOFError):
            result, failure = None, "the forked process has ended"
        if failure == _STALLED:
            # Further calls would only wait as long.
            self._failure = failure
        if failure:
            raise Impossible(failure)
        return result

    def close(self) -> None:
        self._connection.close()
        if self._process:
            for kill in (os.kill, os.killpg):
                with contextlib.suppress(OSError):
                    kill(self._process, signal.SIGKILL)
            with contextlib.suppress(OSError):
                os.waitpid(self._process, 0)
            self._process = 0


def note_progress() -> None:
    """Gives the function that runs in a sandbox its whole time again."""
    limit = signal.getitimer(signal.ITIMER_REAL)[1]
    signal.setitimer(signal.ITIMER_REAL, limit, limit)


def _isolate(kept: int) -> None:
    """Cuts what a fork shares with its parent: signals, open files and shared memory."""
    os.setsid()
    for number in (signal.SIGALRM, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    # The finalizers of the parent's garbage could delete its files.
    gc.freeze()
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - {kept}:
        with contextlib.suppress(OSError):
            path = f"/proc/self/fd/{descriptor}"
            mode = fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE
            if descriptor > 2 and mode != os.O_WRONLY and os.path.isfile(path):
                own = os.open(path, os.O_RDONLY)
                os.lseek(own, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
            else:
                own = os.open(os.devnull, os.O_RDWR)
            os.dup2(own, descriptor)
            os.close(own)
    sys.stdout = sys.stderr = open(os.devnull, "w")  # noqa: SIM115
    for addresses, rights, _ in mappings():
        if rights == "rw-s":
            span = map(ctypes.c_size_t, (addresses.start, len(addresses)))
            ctypes.CDLL(None).mprotect(*span, mmap.PROT_READ)


def _serve(connection: Connection, subject: object) -> None:
    while True:
        patience, method, arguments = connection.recv()
        if (child := os.fork()) == 0:
            # For code that spins, or that stalls with the interpreter's lock.
            signal.setitimer(signal.ITIMER_REAL, 30 * patience, 30 * patience)
            connection.send(_outcome(method, (subject, *arguments), patience))
            os._exit(0)
        if status := os.waitpid(child, 0)[1]:
            crash = (
                "your code ends a forked process, as when it writes to shared memory"
            )
            connection.send((None, _STALLED if status == signal.SIGALRM else crash))


def _outcome(
    function: Callable[..., Any], arguments: Any, patience: float
) -> tuple[Any, str]:
    outcomes, autocast = [(None, _STALLED)], _autocast()

    def work() -> None:
        try:
            with autocast:
                outcomes.append((function(*arguments), ""))
        except Impossible as reason:
            outcomes.append((None, str(reason)))
        except BaseException as error:  # noqa: BLE001
            outcomes.append((None, f"a forked process raises {error!r}"))

    # On the thread that has forked, OpenMP would wait for the parent's pool of threads.
    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,))
    thread.start()
    while thread.is_alive():
        before = time.process_time()
        thread.join(patience)
        if time.process_time() - before < patience / 50:
            break
    return outcomes[-1]


def _autocast() -> Any:
    """Gives another thread the mixed precision that PyTorch has on this one."""
    torch = sys.modules.get("torch")
    if torch is None or not torch.is_autocast_cpu_enabled():
        return contextlib.nullcontext()
    return torch.autocast("cpu", torch.get_autocast_cpu_dtype(), cache_enabled=False)
