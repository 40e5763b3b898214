"""Answers the requests of a job, on the caller's thread and on a thread for each worker."""

from __future__ import annotations

import contextlib
import contextvars
import ctypes
import functools
import json
import sys
import threading
import time
from collections.abc import Callable
from typing import cast

import numpy as np

from . import _library as c
from . import _processes, _threads
from ._arrays import Floats
from ._computer import ListingComputer, Minibatch
from ._job import POLL_SECONDS, Job
from ._own import awaits
from ._own.algorithm import OwnAlgorithm
from ._own.part import Answer, bytes_of, floats_at, truth_of
from ._point import Point
from ._session import Session

# The end of the job wakes the threads of workers, so they need not poll.
_WORKER_POLL_SECONDS = 0.5


def serve(job: Job, session: Session, between_requests: Callable[[], None]) -> None:
    """Serves the job until it ends. Raises the first exception of any thread."""
    problem, request, result = session.problem, c.CRequest(), c.TIMEOUT
    workers = _WorkerThreads(job, session)
    server = _Server(job, session, c.ANY_RANK, POLL_SECONDS)
    with contextlib.ExitStack() as stack:
        if any(isinstance(part, OwnAlgorithm) for part in session.parts.all):
            stack.enter_context(awaits.listening())
        if problem is not None:
            problem._check_unchanged()
            stack.enter_context(problem._during_job())
        try:
            while result == c.TIMEOUT or (result == c.OK and not _begins(job, request)):
                between_requests()
                result = server.advance(request, result)
            # Start the threads before replying. The run waits for this reply, so their
            # start-up is not part of its time.
            if result == c.OK and (count := job.progress().threads):
                server = _Server(job, session, c.NO_RANK, POLL_SECONDS)
                if torch := sys.modules.get("torch"):
                    stack.callback(torch.set_num_threads, torch.get_num_threads())
                workers.start(count)
            while result != c.ENDED and workers.error is None:
                between_requests()
                result = server.advance(request, result)
        except BaseException as error:
            # Abort first. Otherwise the other processes would report the abandoned job
            # instead of the real error.
            if session.parts.spans_processes:
                _processes.abort(error)
            job.abandon(request)
            raise
        finally:
            workers.stop()
            server.reset()
    if workers.error is not None:
        if result == c.OK:
            job.abandon(request)
        raise workers.error


def _begins(job: Job, request: c.CRequest) -> bool:
    """Whether the request belongs to a run of the user's problem."""
    return bool(request.kind != c.CALL or job.call_of(request).kind == c.BEGIN)


class _Server:
    """Answers requests on one thread."""

    def __init__(self, job: Job, session: Session, rank: int, seconds: float) -> None:
        self._job, self._session = job, session
        self._rank, self._seconds = rank, seconds
        problem, is_alone = session.problem, rank == c.ANY_RANK
        self._count = 0 if problem is None else problem.x0.size
        self._computer = (
            None if problem is None else problem._computer(is_alone=is_alone)
        )
        self._lists_gradients = problem is not None and problem._lists_gradients
        self._serial = 0
        self._views: dict[tuple[int, int], tuple[Floats, Floats]] = {}
        self._own: tuple[Floats, Floats] | None = None
        # The evaluated model that belongs to the next point.
        self._evaluated: Floats | None = None
        self._returned_at = ctypes.c_uint64()

    def advance(self, request: c.CRequest, result: int) -> int:
        """Answers `request` if the last `result` was OK, then takes the next request."""
        if result == c.OK:
            return self._answer(request)
        return self._job.take(self._rank, self._seconds, request)

    def reset(self) -> None:
        """Releases the last run's memory."""
        if self._computer is not None:
            self._computer.reset()
        self._views.clear()
        self._evaluated = None

    def _answer(self, request: c.CRequest) -> int:
        job, session, computer = self._job, self._session, self._computer
        if request.serial != self._serial:
            self.reset()
            self._serial = request.serial
            if self._rank < 0:
                session.parts.running = None
        if request.kind == c.CALL or computer is None:
            call = job.call_of(request)
            answer = self._answer_call(request, call)
            session.observer.answered(call, answer)
            job.reply_call(request, answer)
            return job.take(self._rank, self._seconds, request)
        state = session.states[request.serial]
        if request.kind != c.GRADIENT:
            trained = floats_at(request.x, self._count)
            x = session.evaluated(trained)
            if self._evaluated is None and session.callback is not None:
                self._evaluated = x
            is_test = request.kind == c.TEST
            compute = functools.partial(computer.figures, x, state, is_test=is_test)
            figures = session.observer.figures(compute, x, is_test)
            if is_test:
                session.note_test(figures["loss"], trained, x)
            job.reply_figures(request, figures)
            return job.take(self._rank, self._seconds, request)
        began = time.monotonic_ns()
        rows = bytearray(ctypes.string_at(request.rows, 8 * request.row_count))
        indices = np.frombuffer(rows, np.int64)
        minibatch = Minibatch(indices, request.rank, request.step, request.seed)
        if request.rank != c.NO_RANK:
            x, out = self._lent(request, self._count)
            running = session.parts.running
            own = None if running is None else running.model_of(request.rank)
            if (
                session.problem is not None
                and running is not None
                and (number := running.round())
            ):
                session.problem._begin_round(number, state)
            if own is None and self._lists_gradients:
                lister = cast("ListingComputer", computer)
                ranges = lister.listed_gradient(x, minibatch, out, state)
                if ranges is not None:
                    job.list_gradient(request, ranges)
            else:
                (own or computer).gradient(x, minibatch, out, state)
            session.observer.gradient(request)
        else:
            # Use our own buffers, because the library cannot keep this request's memory
            # mapped after the reply.
            if self._own is None:
                self._own = (
                    np.empty(self._count, np.float32),
                    np.empty(self._count, np.float32),
                )
            x, out = self._own
            ctypes.memmove(x.ctypes.data, request.x, x.nbytes)
            computer.gradient(x, minibatch, out, state)
            ctypes.memmove(request.gradient, out.ctypes.data, out.nbytes)
        computed = time.monotonic_ns() - began
        result = job.reply_and_take(
            self._rank, self._seconds, request, self._returned_at
        )
        if result == c.OK and self._rank >= 0:
            waited = time.monotonic_ns() - self._returned_at.value
            state.lock_waits.add(self._rank, waited, computed)
        return result

    def _answer_call(self, request: c.CRequest, call: c.CCall) -> Answer:
        parts = self._session.parts
        if call.kind == c.POINT:
            return Answer(number=self._ends_at_point(call))
        problem = self._session.problem
        if call.kind == c.FINISHED and parts.running and problem is not None:
            # Check the frozen parameters, which a loop could have changed through
            # worker.model.
            problem._check_unchanged()
        if c.PLAN <= call.kind < c.APPLY:
            return self._session.answer(call, request.serial)
        part = parts.all[int(call.part)]
        if call.kind != c.START or not isinstance(part, OwnAlgorithm):
            return part.answer(call)
        parts.running = part
        if self._computer is None:
            # Clear the views here. The runs of a built-in model have no serial number,
            # so nothing else would clear them.
            self._views.clear()
        else:
            state = self._session.states[request.serial]
            # Drop any buffers that are left from measuring the time of a gradient.
            state.workers.pop(call.rank, None)
            state.has_loops = True
        return part.start(call, *self._lent(request, call.count))

    def _ends_at_point(self, call: c.CCall) -> bool:
        problem, callback = self._session.problem, self._session.callback
        x, self._evaluated = self._evaluated, None
        if problem is None or callback is None or x is None:
            return False
        snapshot = self._session.states[self._serial].snapshot_at(x)
        point = Point(
            json.loads(bytes_of(call)),
            x.reshape(problem.x0.shape).copy(),
            lambda: problem._model_at(x, snapshot),
        )
        # Only a truth value can end the run. Other results, such as a logger's count of
        # bytes, are ignored.
        return bool(truth_of(callback(point)))

    def _lent(self, request: c.CRequest, count: int) -> tuple[Floats, Floats]:
        addresses = request.x, request.gradient
        if addresses not in self._views:
            self._views[addresses] = self._job.lend(request, count)
        return self._views[addresses]


class _WorkerThreads:
    def __init__(self, job: Job, session: Session) -> None:
        self._job, self._session = job, session
        self._threads: list[threading.Thread] = []
        self._is_stopping = False
        self.error: BaseException | None = None

    def start(self, count: int) -> None:
        contexts = _threads.callers_settings()
        if self._session.limits_threads:
            contexts.append(_threads.one_core())
        for rank in range(count):
            server = _Server(self._job, self._session, rank, _WORKER_POLL_SECONDS)
            is_prepared = threading.Event()
            # A daemon, so that a gradient that never returns cannot keep Python from ending.
            thread = threading.Thread(
                target=contextvars.copy_context().run,
                args=(self._serve, server, contexts, is_prepared),
                name=f"worker {rank}",
                daemon=True,
            )
            thread.start()
            self._threads.append(thread)
            # BLAS must not compute on this thread while a worker changes its count.
            is_prepared.wait()

    def stop(self) -> None:
        self._is_stopping = True
        for thread in self._threads:
            thread.join()

    def _serve(
        self,
        server: _Server,
        contexts: list[_threads.Context],
        is_prepared: threading.Event,
    ) -> None:
        request, result = c.CRequest(), c.TIMEOUT
        try:
            with contextlib.ExitStack() as stack:
                for context in contexts:
                    stack.enter_context(context())
                is_prepared.set()
                while result == c.OK or (result == c.TIMEOUT and not self._is_stopping):
                    result = server.advance(request, result)
        except BaseException as error:  # noqa: BLE001
            if self.error is None:
                self.error = error
            self._job.abandon(request)
        finally:
            is_prepared.set()
            server.reset()
