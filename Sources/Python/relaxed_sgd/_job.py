"""Wraps a job of the library: one command line that runs on threads of its own."""

from __future__ import annotations

import ctypes
import json
import os
import weakref
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from . import _library as c
from ._arrays import Floats, Indices
from ._computer import Figures
from ._keywords import respell
from ._own.part import Answer, Part
from ._problem import Problem

# The longest time that the caller's thread waits inside the library, where it cannot
# see Ctrl-C.
POLL_SECONDS = 0.05


class Job:
    """One job of the library.

    Call `start` inside the `with` block, so that Ctrl-C cannot leave a job unclosed.
    """

    def __init__(self) -> None:
        self._library = c.library()
        self._handle = ctypes.c_uint64()

    def __enter__(self) -> Job:  # noqa: PYI034
        return self

    def __exit__(self, *exception: object) -> None:
        self.cancel()
        # Ignore the result. Closing fails only if the job never started, or if a second
        # Ctrl-C has abandoned a thread that still uses the job's memory.
        self._library.relaxed_job_close(self._handle)

    def start(
        self,
        words: Sequence[str],
        problem: Problem | None = None,
        parts: Sequence[Part] = (),
        *,
        reports_points: bool = False,
        fingerprints: Sequence[str] = ("",),
        model_folder: Path | None = None,
    ) -> None:
        """Starts the job. `fingerprints` has the problem's, then one for each part."""
        for part, fingerprint in zip(parts, fingerprints[1:]):
            part.details.fingerprint = fingerprint.encode()
        described = None
        own = [c.CPart(name=c.c_string(p.name, "name"), **p.facts) for p in parts]
        additions = c.CAdditions(
            size=ctypes.sizeof(c.CAdditions),
            parts=(c.CPart * len(own))(*own),
            part_count=len(own),
            reports_points=reports_points,
            fingerprint=fingerprints[0].encode(),
            follows_runs=bool(fingerprints[0]),
            model_folder=None if model_folder is None else os.fsencode(model_folder),
            details=(c.CPartDetails * len(own))(*(p.details for p in parts)),
        )
        if problem is not None:
            if problem._owners is not None:
                additions.owners = problem._owners.ctypes.data
            additions.drops_last = problem._drops_last
            additions.lists_gradients = problem._lists_gradients
            shapes = np.array(
                [n for shape in problem._shapes for n in (len(shape), *shape)], np.int64
            )
            additions.shapes, additions.shape_count = shapes.ctypes.data, shapes.size
            sizes = np.array(problem._layer_sizes, np.int64)
            described = c.CProblem(
                size=ctypes.sizeof(c.CProblem),
                name=c.c_string(problem._name, "name"),
                x0=problem.x0.ctypes.data,
                parameter_count=problem.x0.size,
                row_count=problem.rows,
                test_row_count=problem._test_rows,
                layer_sizes=sizes.ctypes.data,
                layer_count=sizes.size,
                max_rows=problem._max_rows,
                step_size=problem._step_size,
            )
        strings = c.c_strings([os.fsencode(word) for word in words])
        result = self._library.relaxed_job_start_with(
            len(words), strings, described, additions, self._handle
        )
        c.check(result, respell)

    def has_ended(self) -> bool:
        """Waits for a moment. Raises if the job has ended with an error."""
        result = self._library.relaxed_job_wait(self._handle, POLL_SECONDS)
        return c.check(result, respell) == c.OK

    def end(self, *, calls_python: bool = True) -> None:
        """Cancels the job, and waits for the results so far.

        It waits only a second for a job that `calls_python`, whose code may be stuck.
        """
        self.cancel()
        while self._library.relaxed_job_wait(self._handle, 1) == c.TIMEOUT:
            if calls_python:
                return

    def cancel(self) -> None:
        self._library.relaxed_job_cancel(self._handle)

    def take(self, rank: int, seconds: float, request: c.CRequest) -> int:
        """Fills `request` and returns OK, or returns TIMEOUT or ENDED."""
        return c.check(
            self._library.relaxed_next_request(self._handle, rank, seconds, request)
        )

    def list_gradient(self, request: c.CRequest, ranges: Indices) -> None:
        """Says what was written. Each row of `ranges` has a first index and a length."""
        call = self._library.relaxed_list_gradient
        c.check(call(self._handle, request.id, ranges.ctypes.data, len(ranges)))

    def reply_and_take(
        self,
        rank: int,
        seconds: float,
        request: c.CRequest,
        returned_at: ctypes.c_uint64 | None = None,
    ) -> int:
        """Reports that the gradient of `request` is written, then takes the next one.

        `returned_at` gets the time of `monotonic_ns` at which the library's call ended.
        """
        call = self._library.relaxed_reply_and_next
        return c.check(call(self._handle, rank, seconds, request, returned_at))

    def reply_figures(self, request: c.CRequest, figures: Figures) -> None:
        names = c.c_strings([c.c_string(name, "loss") for name in figures])
        values = (ctypes.c_double * len(figures))(*figures.values())
        reply = self._library.relaxed_reply_figures
        c.check(reply(self._handle, request.id, len(figures), names, values))

    def call_of(self, request: c.CRequest) -> c.CCall:
        call = c.CCall()
        c.check(self._library.relaxed_request_call(self._handle, request.id, call))
        return call

    def reply_call(self, request: c.CRequest, answer: Answer) -> None:
        if answer.text is not None:
            text = answer.text.encode()
            c.check(self._library.relaxed_reply_text(self._handle, request.id, text))
            return
        reply = c.CAnswer(*answer[:4])
        if answer.values is not None:
            reply.values, reply.count = answer.values.ctypes.data, answer.values.size
        content = answer.content, len(answer.content or b"")
        c.check(
            self._library.relaxed_reply_content(
                self._handle, request.id, reply, *content
            )
        )

    def lend(self, request: c.CRequest, count: int) -> tuple[Floats, Floats]:
        """Views of x and of the gradient of a request that has a rank.

        The memory stays mapped for as long as any view of it lives, even after the job.
        """
        hold = _Hold()
        c.check(self._library.relaxed_hold(self._handle, request.id, hold.handle))
        return hold.view(request.x, count), hold.view(request.gradient, count)

    def abandon(self, request: c.CRequest) -> None:
        """Cancels the job, and gives the request back if it has no reply yet."""
        self.cancel()
        self._library.relaxed_reply_gradient(self._handle, request.id)

    def progress(self) -> c.CProgress:
        progress = c.CProgress()
        c.check(self._library.relaxed_job_progress(self._handle, progress))
        return progress

    def text(self, which: int) -> str:
        return c.text(self._library.relaxed_job_text, self._handle, which)

    def record(self, run: int) -> Any:
        return json.loads(c.text(self._library.relaxed_run_record, self._handle, run))

    def parameters(self, run: int) -> tuple[Floats, int]:
        """The model that a run has kept, and the serial of its requests."""
        facts = c.CRunFacts()
        c.check(self._library.relaxed_run_describe(self._handle, run, facts))
        x = np.empty(facts.parameter_count, np.float32)
        c.check(
            self._library.relaxed_run_parameters(
                self._handle, run, x.ctypes.data, x.size
            )
        )
        return x, facts.serial


class _Hold:
    def __init__(self) -> None:
        self.handle = ctypes.c_uint64()
        # Do not release the memory at exit, when other handlers may still read a view.
        weakref.finalize(self, c.library().relaxed_release, self.handle).atexit = False

    def view(self, address: int, count: int) -> Floats:
        memory: Any = (ctypes.c_float * count).from_address(address)
        memory.hold = self
        return np.frombuffer(memory, np.float32)
