"""Holds the user's side of one job, and answers the calls about whole runs."""

from __future__ import annotations

import json
import math
import zlib
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol

import numpy as np

from . import _library as c
from . import _processes, _randomness, _wire
from ._arrays import Floats
from ._computer import Figures, RunState
from ._data.model import Model
from ._notes import add_notes
from ._own.part import Answer, bytes_of, floats_at, write
from ._own.parts import Parts
from ._point import Point
from ._problem import Problem
from ._runs import Run
from ._torch_problem import TorchProblem


class Follower(Protocol):
    """Chooses the runs of a job, and takes their results."""

    def answer(self, plan: list[Any]) -> str:
        """The reply to RELAXED_PLAN."""

    def add(self, place: int, run: Run) -> None:
        """Receives the finished run that has the index `place` in the plan."""


class Observer:
    """Sees the results of the user's code before the library does.

    This base class ignores them.
    """

    def figures(
        self, compute: Callable[[], Figures], x: Floats, is_test: bool
    ) -> Figures:
        return compute()

    def gradient(self, request: c.CRequest) -> None:
        """Called on a worker's thread after each gradient."""

    def answered(self, call: c.CCall, answer: Answer) -> None:
        pass


class Session:
    def __init__(
        self,
        problem: Problem | None,
        parts: Parts,
        callback: Callable[[Point], object] | None,
    ) -> None:
        self.problem, self.parts, self.callback = problem, parts, callback
        self.follower: Follower
        self.observer = Observer()
        # The folder to which the library writes each run's built-in model.
        self.model_folder: Path | None = None
        # Whether each worker's thread computes on one core.
        self.limits_threads = True
        # The state of each run, by its serial number. Only the caller's thread adds
        # entries.
        self.states: dict[int, RunState] = defaultdict(RunState)
        # The states of the global generators at the beginning of the run.
        self._generators: list[Any] = []
        # The run's lowest test loss, the checksum of the x that had it, and the
        # parameters that were evaluated for that x.
        self._best: tuple[float, int, Floats] | None = None

    def notes(self) -> list[str]:
        """The notes on the user's code, for the table and the records."""
        if self.problem is None:
            return self.parts.notes
        own = "across processes, buffers are averaged only for evaluations, and not before each round"
        applies = self.parts.spans_processes and self.problem._averages_buffers()
        return [*self.parts.notes, *self.problem._notes(), *[own] * applies]

    def answer(self, call: c.CCall, serial: int) -> Answer:
        problem = self.problem
        if call.kind == c.PLAN:
            return Answer(text=self.follower.answer(json.loads(bytes_of(call))))
        if call.kind == c.FINISHED or problem is None:
            x, record = floats_at(call.values, call.count), json.loads(bytes_of(call))
            if self._has_raced_for_numbers(record):
                record.update(deterministic=False, variesBy="threads")
            add_notes(record, self.notes())
            if serial in self.states:
                add_notes(
                    record, self.states[serial].lock_waits.warnings(), are_warnings=True
                )
            run = self.run(record, x, serial, with_figures=True)
            file = self.model_files().get(call.number)
            run._model = None if file is None else Model._of(file.read_bytes())
            self.follower.add(call.number, run)
            # Until now, Ctrl-C would have left only the file.
            if file is not None:
                file.unlink()
            # The library may free its copy of the parameters.
            return Answer(number=True)
        if call.kind == c.BEGIN:
            # Simulated workers share one generator and so draw different numbers.
            # Separate processes need their number in the seed to do the same.
            process = [_processes.process()] if self.parts.spans_processes else []
            _randomness.seed_all(_randomness.seed_from(call.seed, *process))
            self._generators = _randomness.states()
            self.states.clear()
            self.states[serial], self._best = (
                RunState(bool(call.first), call.seed, call.number),
                None,
            )
            for part in self.parts.all:
                part.begin(self.states[serial])
            return Answer(
                number=problem._averages_buffers() and not self.parts.spans_processes
            )
        elif call.kind == c.EXPORT_STATE:
            buffers = self.states[serial].workers
            return Answer(content=_wire.encoded(buffers) if buffers else None)
        elif call.kind == c.IMPORT_STATE:
            self.states[serial].workers.update(_wire.decoded(bytes_of(call)))
        elif call.kind == c.ROUND:
            problem._begin_round(call.number, self.states[serial])
        elif (labels := problem._labels()) is not None:
            write(labels, call.values)
            return Answer(number=True)
        return Answer()

    def model_files(self) -> dict[int, Path]:
        """The built-in models that no run has taken yet, by their places in the plan."""
        files = self.model_folder.glob("[0-9]*") if self.model_folder else ()
        return dict(sorted((int(file.name), file) for file in files))

    def _has_raced_for_numbers(self, record: Any) -> bool:
        """Whether threads may have drawn random numbers in an unpredictable order.

        Only a TorchProblem prevents that, by seeding each gradient.
        """
        return (
            self.problem is not None
            and not isinstance(self.problem, TorchProblem)
            # User-defined parts change the generators' states by seeding them, which
            # would look like a race.
            and not self.parts.all
            and record["identity"]["clock"] in ("native", "wall")
            and record["settings"]["workers"] > 1
            and self._generators != _randomness.states()
        )

    def evaluated(self, x: Floats) -> Floats:
        """The parameters to evaluate and keep instead of the run's x."""
        if self._best is not None and self._best[1] == zlib.crc32(x.data):
            return self._best[2].copy()
        for part in self.parts.all:
            x = part.evaluated(x)
        return x

    def note_test(self, loss: float, x: Floats, evaluated: Floats) -> None:
        """Remembers the evaluated parameters that have the lowest test loss so far.

        With `early_stop` the run returns to this x, after the optimizers' state has
        moved on.
        """
        if evaluated is not x and loss < (self._best or (math.inf,))[0]:
            self._best = loss, zlib.crc32(x.data), evaluated

    def run(
        self, record: Any, x: Floats, serial: int, *, with_figures: bool = False
    ) -> Run:
        """Builds the `Run` of the latest run. `with_figures` evaluates each client."""
        problem = self.problem
        if problem is None:
            return Run(record, x, None)
        x = self.evaluated(x)
        snapshot = problem._snapshot(x, self.states[serial])
        rows = [] if problem._owners is None else np.bincount(problem._owners).tolist()
        clients = [
            {"client": n, "rows": count} for n, count in zip(problem._clients, rows)
        ]
        if clients and with_figures and record["status"] != "diverged":
            for client, figures in zip(clients, problem._client_figures(x, snapshot)):
                client.update(figures)
        return Run(record, x.reshape(problem.x0.shape), None, snapshot, clients)
