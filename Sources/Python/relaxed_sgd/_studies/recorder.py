"""Logs the time stamps of another program's updates, for `relaxed staleness --log`."""

from __future__ import annotations

import mmap
import os
import threading
import weakref
from pathlib import Path
from time import monotonic_ns
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .._runs import Runs

_HEADER = b"worker,beforeReadNs,beforeWriteNs,afterWriteNs\n"
# A file grows by this much at a time. It is a multiple of every size of pages.
_BLOCK_BYTES = 1 << 16

_recorders: weakref.WeakSet[Recorder] = weakref.WeakSet()


class Recorder:
    """Measures the staleness of your own trainer, in any threads and processes of one machine.

        recorder = relaxed_sgd.Recorder("logs")  # once; pass it to the workers
        ...
        recorder.read()  # in each worker, before it reads the model
        loss(model(x), y).backward()
        with recorder.write():
            optimizer.step()
        ...
        print(recorder.result())

    Each thread is a worker, and has a file of its own in the folder. Workers share
    nothing, and need not close anything: a line is safe as soon as its update has ended.

    Args:
        folder: Where the logs go. It is created if it does not exist.
        join: Add to the logs that the folder has. This is for processes that each create
            a recorder, as under torchrun or mpiexec.

    Raises:
        FileExistsError: The folder already has CSV files, and `join` is false.
    """

    def __init__(self, folder: str | os.PathLike[str], *, join: bool = False) -> None:
        self.folder = Path(folder).absolute()
        self.folder.mkdir(parents=True, exist_ok=True)
        if not join and any(self.folder.glob("*.csv*")):
            raise FileExistsError(
                f"{folder}: found CSV files, expected a folder without earlier logs;"
                " remove them, or give join=True if they belong to this run"
            )
        self._forget_workers()
        _recorders.add(self)

    def read(self) -> None:
        """Call this just before the worker reads the model for its next gradient."""
        try:
            log = self._threads.log
        except AttributeError:
            log = self._threads.log = _WorkerLog(self.folder)
        log.before_read = monotonic_ns()

    def write(self) -> _WorkerLog:
        """Returns the context in which the worker changes the model: `with recorder.write():`.

        An update is logged when the context ends without an exception.
        """
        try:
            log: _WorkerLog = self._threads.log
        except AttributeError:
            raise _unread() from None
        return log

    def result(self, **options: Any) -> Runs:
        """The staleness in the logs so far, as `staleness(log=folder, **options)` gives it.

        The result prints as a table, and has `plot`. `+` joins it with other runs.
        """
        from .._verbs import staleness

        return staleness(log=self.folder, **options)

    def __getstate__(self) -> Path:
        return self.folder

    def __setstate__(self, folder: Path) -> None:
        Recorder.__init__(self, folder, join=True)

    def _forget_workers(self) -> None:
        self._threads = threading.local()


def _unread() -> RuntimeError:
    return RuntimeError("write: found no read() of this thread since its last write")


class _WorkerLog:
    """The log of one thread.

    Lines go into a mapped block of the file. So they need no system call, which would
    release the interpreter's lock, and they survive any end of the process. The unused
    part of a block holds empty lines, which readers skip.
    """

    __slots__ = ("_before_write", "_block", "_form", "_path", "before_read")

    def __init__(self, folder: Path) -> None:
        # No two living threads of a machine have the same number.
        worker = threading.get_native_id()
        self._path = folder / f"worker-{worker}.csv"
        self._form = b"%d,%%d,%%d,%%d\n" % worker
        self.before_read = self._before_write = 0
        self._add_block(_HEADER)

    def __enter__(self) -> None:
        if not self.before_read:
            raise _unread()
        self._before_write = monotonic_ns()

    def __exit__(self, error: object, value: object, traceback: object) -> None:
        line = self._form % (self.before_read, self._before_write, monotonic_ns())
        self.before_read = 0
        if error is None:
            try:
                self._block.write(line)
            except ValueError:
                self._add_block(line)

    def _add_block(self, first_line: bytes) -> None:
        with open(self._path, "a+b") as file:
            start = file.tell()
            # Writing reserves the space. A full disk then raises here, instead of
            # killing the process when it touches the mapping.
            file.write(first_line.ljust(_BLOCK_BYTES, b"\n"))
            file.flush()
            self._block = mmap.mmap(file.fileno(), _BLOCK_BYTES, offset=start)
        self._block.seek(len(first_line))


def _enter_child() -> None:
    """Keeps the child of a fork from writing into its parent's file."""
    for recorder in _recorders:
        recorder._forget_workers()


os.register_at_fork(after_in_child=_enter_child)
