"""Decides which runs of a call are loaded from files, and which other processes run."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from typing import Any

import numpy as np

from .._keywords import respell
from .._notes import add_notes, warn
from .._runs import Run
from . import sharing
from .archive import Archive
from .checker import Checker, Verdict
from .code import Code
from .sharing import Made, Mismatch, Share
from .watch import Watch
from .witness import Witness


class Study:
    """The finished runs of one call."""

    def __init__(
        self,
        archive: Archive | None = None,
        *,
        overrules: bool = False,
        checks_code: bool = True,
        share: Share | None = None,
    ) -> None:
        self.archive = archive
        self.overrules = overrules
        self.checks_code = checks_code
        self._share = share
        self.code = Code()
        # `watch` is None unless witnesses are recorded. `checker` is None before the
        # call's options are known.
        self.watch: Watch | None = None
        self.checker: Checker | None = None
        self.plan: list[Any] = []
        self.runs: dict[int, Run] = {}
        self.made: Made = []
        # Notes on the call, and warnings that the records of its new runs get.
        self.notes: list[str] = []
        self.warnings: list[str] = []
        # The number of processes, and the function that each runs on its share.
        self.processes: tuple[int, Callable[[Share], Made]] | None = None
        self.show_progress: Callable[[float, str], None] = lambda fraction, text: None

    def upcoming(self) -> Any:
        """The run of the plan that this process makes next. Tuned runs come first."""
        own = self._share.places if self._share and self.plan else range(len(self.plan))
        missing = (self.plan[place] for place in own if place not in self.runs)
        return max(missing, key=lambda run: run["isTuned"], default=None)

    def add(self, place: int, run: Run) -> None:
        witness = Witness()
        if self.watch is not None:
            witness = self.watch.witness(self.plan[place], run.record)
        self._keep(place, run, witness)

    def close(self) -> None:
        # Break the reference cycle, which would keep the problem alive until the next
        # garbage collection.
        self.watch = None
        if self.checker is not None:
            self.checker.close()
        if self.archive is not None and self.runs:
            self.archive.close(list(self.runs.values()))

    def answer(self, plan: list[Any]) -> str:
        """The reply to RELAXED_PLAN: the records of finished runs, and the runs to skip."""
        self.plan = plan
        if self._share is None and (overrun := plan[0].get("overrun")):
            warn(respell(overrun))
        if self.archive is not None and self.checker is not None:
            self.runs, notes = self.archive.resume(plan, self.code, self.checker)
            self.notes += notes
            if self.runs:
                self._note_callback("the callback has not seen the resumed runs")
        if self.processes is not None:
            try:
                self._farm_out(*self.processes)
            except Mismatch as mismatch:
                self.notes.append(
                    f"jobs: {mismatch}, so this process makes the runs alone"
                )
                warn(self.notes[-1])
        if self.checker is not None:
            self.checker.close()
        skipped = []
        if self._share is not None:
            skipped = [k for k in range(len(plan)) if k not in self._share.places]
            for place, record in self._share.records.items():
                self.runs[place] = Run(record, np.empty(0, np.float32), None)
        runs = map(self.runs.get, range(len(plan)))
        records = [None if run is None else run.record for run in runs]
        return json.dumps({"records": records, "skipped": skipped})

    def _keep(self, place: int, run: Run, witness: Witness) -> None:
        add_notes(run.record, self.warnings, are_warnings=True)
        self.runs[place] = run
        self.made.append((place, run, witness))
        if self.archive is not None and run.status != "interrupted":
            self.archive.save(run, witness, self.code)

    def _note_callback(self, text: str) -> None:
        if self.code.has_callback:
            self.notes.append(f'{text}; run.record["points"] has their evaluations')
            if self.code.callback_collects:
                warn(self.notes[-1])

    def _farm_out(self, count: int, make: Callable[[Share], Made]) -> None:
        plan, runs = self.plan, self.runs
        if any(run["identity"]["clock"] != "virtual" for run in plan):
            raise ValueError(
                'jobs needs clock="virtual": runs on real clocks would disturb each other\'s times'
            )
        if len(sharing.shares(plan, runs)) < 2:
            return
        checker = None if self.overrules else self.checker
        repeated = Verdict()
        if checker is None:
            self.warnings.append("ignore_mismatch=True has skipped the checks of jobs")
        else:
            repeated = checker.verdict_when_repeated()
            _require(
                repeated,
                "{} of a repeated run, as when it reads an iterator or a generator of its own",
            )
        self._note_callback("jobs: what the callback collects stays in other processes")
        while shares := (
            sharing.shares(plan, runs, are_first=True) or sharing.shares(plan, runs)
        ):
            with contextlib.closing(sharing.made(count, make, shares)) as made:
                for place, run, witness in made:
                    if checker is not None:
                        verdict = checker.verdict(plan[place], run.record, witness)
                        _require(verdict, "in another process, {}")
                        self._warn_if_skipped(repeated.skipped or verdict.skipped)
                    self._keep(place, run, witness)
                    done = f"{len(runs)} of {len(plan)} runs done"
                    self.show_progress(len(runs) / len(plan), done)

    def _warn_if_skipped(self, reason: str) -> None:
        text = f"jobs: a check was skipped: {reason}"
        if reason and text not in self.warnings:
            self.warnings.append(text)
            warn(text)


def _require(verdict: Verdict, form: str) -> None:
    if verdict.mismatch:
        raise Mismatch(form.format(verdict.mismatch))
