"""Runs methods on copies of an object in a fresh process, so they have no side effects.

As with `jobs`, a new interpreter gets the object from cloudpickle. A fork would be
cheaper, but it can hang the threads of OpenBLAS and JAX, in both processes.

A compiled library that opens a file by name can still write to it, and so can a server.
"""

from __future__ import annotations

import contextlib
import gc
import os
import pickle
import resource
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from multiprocessing.connection import Connection, Pipe
from multiprocessing.reduction import recv_handle, send_handle
from pathlib import Path
from typing import IO, Any

from . import descriptors, settings

_LEAST_PATIENCE_SECONDS = 2
_STALLED = "your code stalls in another process, as when it waits for a thread"
_CRASHED = "the process that runs a copy of your code has ended"
# The audit events that change files, and how many of their first arguments are paths.
_FILE_EVENTS = {"open": 1, "os.remove": 1, "os.rename": 2, "shutil.rmtree": 1}
# With these variables, the new process would try to join its parent's MPI job.
_OF_LAUNCHERS = ("PMI_", "PMIX_", "OMPI_")
_PROGRAM = f"""
import os, sys
os.closerange(3, 1 << 16)
sys.path[:] = sys.argv[1:]
from {__name__} import serve
serve()
"""


class Impossible(Exception):
    """A function gave no result in the sandbox. The text says why."""


class Sandbox:
    """The first call copies the subject and starts the process. Each call gets a new copy."""

    def __init__(self, subject: object) -> None:
        self._subject = subject
        self._connection: Connection | None = None
        self._process = 0
        # The reason why no call can succeed, or "" if calls can.
        self._failure = ""

    def call(self, seconds: float, method: Callable[..., Any], *arguments: Any) -> Any:
        """Returns method(subject, *arguments), which is expected to take about `seconds`."""
        if self._failure:
            raise Impossible(self._failure)
        try:
            connection = self._connection or self._start()
            patience = _LEAST_PATIENCE_SECONDS + 3 * seconds
            connection.send((patience, method, arguments))
            result, failure = connection.recv()
        except (Impossible, OSError, EOFError) as error:
            self._failure = str(error) if isinstance(error, Impossible) else _CRASHED
            raise Impossible(self._failure) from None
        if failure == _STALLED:
            # Further calls would wait just as long, and then fail.
            self._failure = failure
        if failure:
            raise Impossible(failure)
        return result

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None
        if self._process:
            with contextlib.suppress(OSError):
                os.killpg(self._process, signal.SIGKILL)
            with contextlib.suppress(OSError):
                os.waitpid(self._process, 0)
            self._process = 0

    def _start(self) -> Connection:
        substitutes = descriptors.current()
        with contextlib.ExitStack() as stack:
            try:
                # Only checks need cloudpickle, so other calls do not import it.
                from . import copying

                file = stack.enter_context(tempfile.TemporaryFile())
                packages = copying.dump(self._subject, file)
                own = pickle.dumps(
                    (settings.current(packages), settings.thread_counts())
                )
            except Exception as error:  # noqa: BLE001
                reason = f"your code cannot be copied to another process ({error})"
                raise Impossible(reason) from None
            self._connection, theirs = Pipe()
            with theirs:
                self._process = _spawn(theirs)
            self._connection.send(substitutes)
            send_handle(self._connection, file.fileno(), self._process)
        # After socket.setdefaulttimeout, sending a handle makes the connection non-blocking.
        os.set_blocking(self._connection.fileno(), True)
        self._connection.send_bytes(own)
        return self._connection


def _spawn(connection: Connection) -> int:
    """Starts `serve` in a process group of its own, with the connection as its input.

    The module subprocess would fork on some versions of Python.
    """
    if not sys.executable or getattr(sys, "frozen", False):
        raise Impossible("this program has no Python interpreter to start")
    try:
        return os.posix_spawn(
            sys.executable,
            [sys.executable, "-c", _PROGRAM, *map(str, sys.path)],
            {k: v for k, v in os.environ.items() if not k.startswith(_OF_LAUNCHERS)},
            file_actions=[
                (os.POSIX_SPAWN_DUP2, connection.fileno(), 0),
                (os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0),
                (os.POSIX_SPAWN_DUP2, 1, 2),
            ],
            setpgroup=0,
            setsigmask=(),
            setsigdef=(signal.SIGALRM, signal.SIGCHLD),
        )
    except OSError as error:
        raise Impossible(f"no process could be started ({error})") from None


def serve() -> None:
    """The main function of the sandbox's process."""
    try:
        # The substitutes come first, so that no file of this process gets their numbers.
        with Connection(0) as first:
            substitutes = first.recv()
            descriptors.install(substitutes)
            connection = Connection(os.dup(0))
        # The lowest free number is now that of the standard input.
        os.set_inheritable(os.open(os.devnull, os.O_RDONLY), True)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        file = os.fdopen(recv_handle(connection), "rb")
        calls, threads = connection.recv()
        _protect_files()
        while True:
            patience, *task = connection.recv()
            descriptors.rewind(substitutes)
            arguments = file, calls, threads, patience, *task
            outcome = _outcome(_on_copy, arguments, patience)
            signal.setitimer(signal.ITIMER_REAL, 0)
            connection.send(outcome)
    finally:
        # Skip finalizers, because those of the copies could delete the user's files.
        os._exit(0)


def _on_copy(
    file: IO[bytes],
    calls: list[Callable[[], object]],
    threads: dict[str, int],
    patience: float,
    method: Callable[..., Any],
    arguments: tuple[Any, ...],
) -> Any:
    from .copying import load

    # Free the copy of the previous call first.
    gc.collect()
    for call in calls:
        call()
    subject = load(file)
    settings.set_thread_counts(threads)
    # A hard time limit, for code that spins or that stalls while it holds the GIL.
    signal.setitimer(signal.ITIMER_REAL, 30 * patience, 30 * patience)
    return method(subject, *arguments)


def note_progress() -> None:
    """Restarts the time limit of the function that runs in a sandbox."""
    limit = signal.getitimer(signal.ITIMER_REAL)[1]
    signal.setitimer(signal.ITIMER_REAL, limit, limit)


def _protect_files() -> None:
    """Aborts a call before it writes to any file but a new temporary one."""
    allowed = {os.devnull}

    def check(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "sqlite3.connect" and _may_write_database(arguments[0], allowed):
            name = os.path.basename(os.fsdecode(arguments[0]))
            raise Impossible(f"your code opens the database {name}")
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


def _may_write_database(database: Any, allowed: set[str]) -> bool:
    """Whether SQLite could change a file of the user's through this name or URI."""
    name = os.fsdecode(database)
    options = name.partition("?")[2].split("&") if name.startswith("file:") else []
    is_harmless = {"mode=ro", "mode=memory", "immutable=1"} & set(options)
    return not (
        name in ("", ":memory:") or is_harmless or os.path.abspath(name) in allowed
    )


def _outcome(
    function: Callable[..., Any], arguments: Any, patience: float
) -> tuple[Any, str]:
    """Returns (result, "") if the function succeeds, and otherwise (None, reason)."""
    outcomes = [(None, _STALLED)]

    def work() -> None:
        try:
            outcomes.append((function(*arguments), ""))
        except Impossible as reason:
            outcomes.append((None, str(reason)))
        except BaseException as error:  # noqa: BLE001
            outcomes.append((None, f"your code raises {error!r} in another process"))

    thread = threading.Thread(target=work)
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
