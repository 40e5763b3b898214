"""Runs the methods of an object in forked processes, so they have no side effects."""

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
from pathlib import Path
from typing import Any

from .checksum import mappings

_LEAST_PATIENCE_SECONDS = 2
_STALLED = "your code stalls in a forked process, as when it waits for a thread"
_CRASHED = "your code ends a forked process, as when it writes to shared memory"
# The audit events that change files, and how many of their first arguments are paths.
_FILE_EVENTS = {"open": 1, "os.remove": 1, "os.rename": 2, "shutil.rmtree": 1}


class Impossible(Exception):
    """A function gave no result in the sandbox. The text says why."""


class Sandbox:
    """Keeps a fork of this process as it is now. Each call runs in a fresh fork of that one.

    A child that is forked during a job cannot start jobs, so make the sandbox first.
    """

    def __init__(self, subject: object) -> None:
        self._connection, theirs = Pipe()
        self._process = 0
        # The reason why no call can succeed, or "" if calls can.
        self._failure = ""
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
                    _protect_files()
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
            result, failure = self._receive()
        except (OSError, EOFError):
            result, failure = None, "the forked process has ended"
        if failure == _STALLED:
            # Remember the failure, because further calls would wait just as long and
            # then fail.
            self._failure = failure
        if failure:
            raise Impossible(failure)
        return result

    def _receive(self) -> tuple[Any, str]:
        """Receives the result of a call and its failure text.

        The child's exit status follows the result, or arrives alone after a crash.
        """
        message = self._connection.recv()
        if isinstance(message, int):
            return None, _STALLED if message == signal.SIGALRM else _CRASHED
        self._connection.recv()
        result, failure = message
        return result, failure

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
    """Restarts the time limit of the function that runs in a sandbox."""
    limit = signal.getitimer(signal.ITIMER_REAL)[1]
    signal.setitimer(signal.ITIMER_REAL, limit, limit)


def _isolate(kept: int) -> None:
    """Detaches a fork from its parent's signals, open files and shared memory."""
    os.setsid()
    for number in (signal.SIGALRM, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    # Freeze the garbage collector, because finalizers of inherited objects could delete
    # the parent's files.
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


def _protect_files() -> None:
    """Aborts a call before it writes to any file but a new temporary one."""
    allowed = {os.devnull}

    def check(event: str, arguments: tuple[Any, ...]) -> None:
        flags = arguments[2] if event == "open" else os.O_WRONLY
        if flags & os.O_ACCMODE == os.O_RDONLY:
            return
        for name in arguments[: _FILE_EVENTS.get(event, 0)]:
            if isinstance(name, (str, bytes, os.PathLike)):
                path = os.path.abspath(os.fsdecode(name))
                if flags & os.O_EXCL and not os.path.exists(path):
                    allowed.add(path)
                # The module tempfile also reports that it opens its folder.
                if path not in allowed and not (
                    event == "open" and os.path.isdir(path)
                ):
                    raise Impossible(f"your code writes to {os.path.basename(path)}")

    sys.dont_write_bytecode = True
    sys.addaudithook(check)
    if torch := sys.modules.get("torch"):
        # torch.save opens its file in C++, which raises no audit event, so wrap it.
        save = torch.save

        def checked_save(obj: Any, f: Any, *arguments: Any, **keywords: Any) -> None:
            check("open", (f, "w", os.O_WRONLY))
            save(obj, f, *arguments, **keywords)

        vars(torch)["save"] = checked_save


def _serve(connection: Connection, subject: object) -> None:
    while True:
        patience, method, arguments = connection.recv()
        if (child := os.fork()) == 0:
            # A hard time limit, for code that spins or that stalls while it holds the
            # GIL.
            signal.setitimer(signal.ITIMER_REAL, 30 * patience, 30 * patience)
            connection.send(_outcome(method, (subject, *arguments), patience))
            os._exit(0)
        # Send the exit status last. The caller waits for it, so it cannot end this
        # process and orphan the child.
        connection.send(os.waitpid(child, 0)[1])


def _outcome(
    function: Callable[..., Any], arguments: Any, patience: float
) -> tuple[Any, str]:
    """Returns (result, "") if the function succeeds, and otherwise (None, reason)."""
    outcomes = [(None, _STALLED)]
    autocast = _autocast()

    def work() -> None:
        try:
            with autocast:
                outcomes.append((function(*arguments), ""))
        except Impossible as reason:
            outcomes.append((None, str(reason)))
        except BaseException as error:  # noqa: BLE001
            outcomes.append((None, f"a forked process raises {error!r}"))

    # Run on a new thread. On the thread that forked, OpenMP would wait for the parent's
    # thread pool, which does not exist here.
    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,))
    thread.start()
    while thread.is_alive():
        before = time.process_time()
        thread.join(patience)
        is_idle = time.process_time() - before < patience / 50
        if is_idle and _others_sleep():
            break
    return outcomes[-1]


def _others_sleep() -> bool:
    """Whether all other threads sleep. Waiting for a core or a disk is not sleep."""
    for thread in Path("/proc/self/task").iterdir():
        with contextlib.suppress(OSError):
            state = (thread / "stat").read_text().rpartition(")")[2].split()[0]
            if state in ("R", "D") and int(thread.name) != threading.get_native_id():
                return False
    return True


def _autocast() -> Any:
    """Copies this thread's PyTorch autocast (mixed precision) to another thread."""
    torch = sys.modules.get("torch")
    if torch is None or not torch.is_autocast_cpu_enabled():
        return contextlib.nullcontext()
    return torch.autocast("cpu", torch.get_autocast_cpu_dtype(), cache_enabled=False)
