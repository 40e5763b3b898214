"""Repeats the beginning of runs. It calls the user's code, so it runs only in a sandbox."""

from __future__ import annotations

import contextlib
import json
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from .. import _library as c
from .._arrays import Floats
from .._comparison import Record
from .._computer import Figures, RunState
from .._data.arrays import Loans
from .._inspection.checksum import crc
from .._inspection.sandbox import Impossible, note_progress
from .._job import Job
from .._own.parts import Parts
from .._problem import Problem
from .._randomness import drawn_from
from .._serving import serve
from .._session import Session
from .._torch_problem import TorchProblem
from .code import Code
from .watch import Watch
from .witness import LOSSES, SIZES, STEPS, Trail, Witness

_OUTPUTS = (
    *("json", "csv", "staleness_out", "model_out", "gradient_out", "update_log"),
    *("record_order", "compute_trace", "trace", "svg", "jobs", "seed", "seeds"),
)
_NOT_IN_SURVEYS = ("tune", "codec_time", "placement", "ranks_per_process")


class Trials:
    """Repeats the first steps of runs.

    `options` contains the user's objects. `words` turns the options into a command
    line, once those objects have names. A sandbox pickles all of this.
    """

    def __init__(
        self,
        problem: Problem | None,
        code: Code,
        options: dict[str, Any],
        words: Callable[[Any], list[str]],
        loans: Loans,
    ) -> None:
        self._problem = problem
        self._code = code
        self._words = words
        # The words name these arrays, so a copy in another process needs them, too.
        self._loans = loans
        self._options = {k: v for k, v in options.items() if k not in _OUTPUTS}

    def repeat(
        self, kind: str, series: int, record: Record, witness: Witness, times: int
    ) -> list[Trail]:
        """Recomputes one trail of a witness `times` times.

        If `times` is 1, evaluations are skipped.
        """
        if witness.torch_threads and (torch := sys.modules.get("torch")):
            torch.set_num_threads(witness.torch_threads)
        saved, seed = witness.trails[kind], record["settings"]["seed"]
        if kind != STEPS:
            compute: Any = self._sizes if kind == SIZES else self._loss
            return [[[r[0], compute(*r)] for r in saved] for _ in range(times)]
        # Add a second seed, whose saved record supplies the tuned step size or the
        # measured time.
        options = {**self._options, "seeds": [seed, seed % 2 + 1]}

        def choose(run: Any) -> bool:
            return (run["series"], run["identity"]["seed"]) == (series, str(seed))

        limits = witness.limits_threads or isinstance(self._problem, TorchProblem)
        task = _Task(
            choose, crc, record, len(saved), evaluates=times > 1, limits_threads=limits
        )
        return [self._made(options, task).steps[: task.length] for _ in range(times)]

    def survey(self, times: int, describe: Any = crc) -> list[list[Trail]]:
        """Records the first steps of `times` consecutive virtual runs.

        It does so for each combination of user-defined parts.
        """
        options = {k: v for k, v in self._options.items() if k not in _NOT_IN_SURVEYS}
        if options["clock"] != "virtual":
            # Use two workers. The workers of a real run may not fit into one process,
            # and two exercise the same code.
            options["workers"] = None if getattr(self._problem, "_clients", ()) else 2
        options.update(clock="virtual", compute=options.get("compute") or "1ms")
        found: dict[str | None, list[Trail]] = {}

        def choose(run: Any) -> bool:
            return len(found.get(run["identity"].get("code"), ())) < times

        while (trial := self._made(options, _Task(choose, describe))).chosen:
            kind = trial.chosen["identity"].get("code")
            found.setdefault(kind, []).append(trial.steps)
        return list(found.values())

    def _sizes(self, name: str, _: int, first: int, count: int) -> int:
        parts = Parts(self._problem, spans_processes=False)
        parts.named(self._options)
        (schedule,) = (part for part in parts.all if part.name == name)
        sizes = np.empty(count, np.float32)
        call = c.CCall(values=sizes.ctypes.data, first=first, count=count)
        if drawn_from(lambda: schedule.answer(call))[1]:
            raise Impossible(f"{name} draws random step sizes")
        return crc(sizes)

    def _loss(self, name: str, _: float) -> float:
        assert self._problem is not None
        x, computer = self._problem.x0.flatten(), self._problem._computer(is_alone=True)
        is_test = name == LOSSES[1]
        with self._problem._during_job():
            figures, generators = drawn_from(
                lambda: computer.figures(x, RunState(), is_test=is_test)
            )
        if generators:
            raise Impossible(f"{name} draws random numbers")
        return figures["loss"]

    def _made(self, options: dict[str, Any], task: _Task) -> _Trial:
        parts = Parts(self._problem, spans_processes=False)
        words = self._words(parts.named(options))
        session = Session(self._problem, parts, None)
        session.limits_threads = task.limits_threads
        session.follower = session.observer = trial = _Trial(session, self._code, task)
        with Job() as job, contextlib.closing(parts), contextlib.suppress(_Enough):
            job.start(
                words, self._problem, parts.all, fingerprints=self._code.fingerprints
            )
            serve(job, session, lambda: None)
            # This raises the error that has ended the job early.
            job.has_ended()
        return trial


class _Task(NamedTuple):
    choose: Callable[[Any], bool]
    describe: Callable[[Floats], Any]
    record: Record | None = None
    length: int = sys.maxsize
    evaluates: bool = False
    limits_threads: bool = True


class _Enough(BaseException):
    """Raised to end a trial early."""


class _Trial(Watch):
    """Runs the beginning of the first run in the plan that the task selects."""

    def __init__(self, session: Session, code: Code, task: _Task) -> None:
        self.chosen: Any = None
        self._task = task
        super().__init__(session, code, lambda: self.chosen, task.describe)

    def answer(self, plan: list[Any]) -> str:
        self.chosen = next(filter(self._task.choose, plan), None)
        if self.chosen is None:
            raise _Enough
        skipped = [k for k, run in enumerate(plan) if run is not self.chosen]
        seeds = {k for k in skipped if plan[k]["series"] == self.chosen["series"]}
        records = [self._task.record if k in seeds else None for k in range(len(plan))]
        return json.dumps({"records": records, "skipped": skipped})

    def add(self, place: int, run: Any) -> None:
        raise _Enough

    def figures(
        self, compute: Callable[[], Figures], x: Floats, is_test: bool
    ) -> Figures:
        # Any finite loss lets the run continue.
        return compute() if self._task.evaluates else {"loss": 1e6}

    def _begin_step(self, rank: object) -> None:
        super()._begin_step(rank)
        note_progress()
        if self.has_ended or len(self.steps) >= self._task.length:
            raise _Enough
