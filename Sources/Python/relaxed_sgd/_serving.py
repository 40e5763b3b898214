"""Answers the requests of a job, on the caller's thread and on a thread for each worker."""

from __future__ import annotations

import ctypes
import threading
from collections.abc import Callable

import numpy as np

from . import _library as c
from ._arrays import Floats
from ._computer import Minibatch
from ._job import POLL_SECONDS, Job
from ._problem import Problem

# The end of the job wakes the threads of workers, so they need not poll.
_WORKER_POLL_SECONDS = 0.5


def serve(job: Job, problem: Problem, between_requests: Callable[[], None]) -> None:
    """Returns when the job has ended. Raises the first exception of any thread."""
    request = c.CRequest()
    while (result := job.take(c.ANY_RANK, POLL_SECONDS, request)) == c.TIMEOUT:
        between_requests()
    if result == c.ENDED:
        return
    # The run waits for the first reply, so starting the threads is not part of its time.
    count = job.progress().threads
    workers = _WorkerThreads(job, problem)
    rank = c.NO_RANK if count else c.ANY_RANK
    server = _Server(job, problem, rank, POLL_SECONDS)
    with problem._during_job():
        try:
            workers.start(count)
            while result != c.ENDED and workers.error is None:
                between_requests()
                result = server.advance(request, result)
        except BaseException:
            job.abandon(request)
            raise
        finally:
            workers.stop()
            server.reset()
    if workers.error is not None:
        raise workers.error


class _Server:
    """Answers requests on one thread."""

    def __init__(self, job: Job, problem: Problem, rank: int, seconds: float) -> None:
        self._job, self._rank, self._seconds = job, rank, seconds
        self._count = problem.x0.size
        self._computer = problem._computer(is_alone=rank == c.ANY_RANK)
        self._serial = 0
        self._views: dict[tuple[int, int], tuple[Floats, Floats]] = {}
        self._own: tuple[Floats, Floats] | None = None

    def advance(self, request: c.CRequest, result: int) -> int:
        """Answers the request if the last `result` was OK, and takes the next in its place."""
        if result == c.OK:
            return self._answer(request)
        return self._job.take(self._rank, self._seconds, request)

    def reset(self) -> None:
        """Lets go of the last run's memory."""
        self._computer.reset()
        self._views.clear()

    def _answer(self, request: c.CRequest) -> int:
        if request.serial != self._serial:
            self.reset()
            self._serial = request.serial
        if request.kind != c.GRADIENT:
            x = _copy(request.x, np.empty(self._count, np.float32))
            figures = self._computer.figures(x, is_test=request.kind == c.TEST)
            self._job.reply_figures(request, figures)
            return self._job.take(self._rank, self._seconds, request)
        rows = bytearray(ctypes.string_at(request.rows, 8 * request.row_count))
        indices = np.frombuffer(rows, np.int64)
        minibatch = Minibatch(indices, request.rank, request.step, request.seed)
        if request.rank != c.NO_RANK:
            x, out = self._lent(request)
            self._computer.gradient(x, minibatch, out)
        else:
            # The library cannot keep this memory mapped for views that outlive the reply.
            if self._own is None:
                self._own = (
                    np.empty(self._count, np.float32),
                    np.empty(self._count, np.float32),
                )
            x, out = self._own
            self._computer.gradient(_copy(request.x, x), minibatch, out)
            ctypes.memmove(request.gradient, out.ctypes.data, out.nbytes)
        return self._job.reply_and_take(self._rank, self._seconds, request)

    def _lent(self, request: c.CRequest) -> tuple[Floats, Floats]:
        addresses = request.x, request.gradient
        if addresses not in self._views:
            self._views[addresses] = self._job.lend(request, self._count)
        return self._views[addresses]


def _copy(address: int, target: Floats) -> Floats:
    ctypes.memmove(target.ctypes.data, address, target.nbytes)
    return target


class _WorkerThreads:
    def __init__(self, job: Job, problem: Problem) -> None:
        self._job, self._problem = job, problem
        self._threads: list[threading.Thread] = []
        self._is_stopping = False
        self.error: BaseException | None = None

    def start(self, count: int) -> None:
        for rank in range(count):
            server = _Server(self._job, self._problem, rank, _WORKER_POLL_SECONDS)
            # A daemon, so that a gradient that never returns cannot keep Python from ending.
            thread = threading.Thread(
                target=self._serve,
                args=(server,),
                name=f"worker {rank}",
                daemon=True,
            )
            thread.start()
            self._threads.append(thread)

    def stop(self) -> None:
        self._is_stopping = True
        for thread in self._threads:
            thread.join()

    def _serve(self, server: _Server) -> None:
        request, result = c.CRequest(), c.TIMEOUT
        try:
            self._problem._on_worker_thread()
            while result == c.OK or (result == c.TIMEOUT and not self._is_stopping):
                result = server.advance(request, result)
        except BaseException as error:  # noqa: BLE001
            if self.error is None:
                self.error = error
            self._job.abandon(request)
        finally:
            server.reset()
