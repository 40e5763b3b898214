"""Decides which runs of a call are taken from files, and which other processes make."""

from __future__ import annotations

import contextlib
import json
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import numpy as np

from .._runs import Run
from .saved import SavedRuns


class Share(NamedTuple):
    """The runs of a call that one process makes, by their places among all."""

    places: list[int]
    # Finished runs that pass on their tuned step size, or their measured time of a minibatch.
    records: dict[int, Any]


Maker = Callable[[Share], dict[int, Run]]


class Study:
    """The finished runs of one call."""

    def __init__(
        self,
        saved: SavedRuns | None = None,
        *,
        resumes: bool = False,
        share: Share | None = None,
    ) -> None:
        self._saved, self._resumes, self._share = saved, resumes, share
        self.runs: dict[int, Run] = {}
        self.notes: list[str] = []
        # The number of processes, and what each does with its share.
        self.processes: tuple[int, Maker] | None = None
        self.show_progress: Callable[[float, str], None] = lambda fraction, text: None

    def add(self, place: int, run: Run) -> None:
        self.runs[place] = run
        if self._saved is not None and run.status != "interrupted":
            try:
                self._saved.save(run)
            except OSError as error:
                raise RuntimeError(f"json: a run could not be saved: {error}") from None

    def answer(self, plan: list[Any]) -> str:
        """The reply to RELAXED_PLAN."""
        places = range(len(plan))
        if self._saved is not None and self._resumes:
            found = {k: self._saved.load(plan[k]["identity"]) for k in places}
            self.runs = {k: run for k, run in found.items() if run is not None}
            if self._saved.folder.exists():
                self.notes.append(
                    f"resuming: {len(self.runs)} of {len(plan)} runs were saved with the same code, data and settings"
                )
        if self.processes is not None:
            self._farm_out(plan, *self.processes)
        own, records = self._share or Share(
            list(places), {k: run.record for k, run in self.runs.items()}
        )
        self.runs.update(
            {
                k: Run(r, np.empty(0, np.float32), None)
                for k, r in records.items()
                if k not in self.runs
            }
        )
        return json.dumps(
            {
                "records": [records.get(k) for k in places],
                "skipped": sorted(set(places) - set(own)),
            }
        )

    def _farm_out(self, plan: list[Any], count: int, make: Maker) -> None:
        if any(run["identity"]["clock"] != "virtual" for run in plan):
            raise ValueError(
                'jobs needs clock="virtual": runs on real clocks would disturb each other\'s times'
            )
        if len(self._shares(plan)) < 2:
            return
        try:
            import joblib
        except ImportError:
            raise ValueError(
                "jobs needs the package joblib: pip install joblib"
            ) from None
        # All runs with one batch size must take the time that the first has measured.
        while shares := self._shares(plan, are_first=True) or self._shares(plan):
            try:
                parallel = joblib.Parallel(
                    count,
                    max_nbytes=None,
                    batch_size=1,
                    return_as="generator_unordered",
                )
            except ValueError:
                # Some back ends return all results at the end.
                parallel = joblib.Parallel(count, max_nbytes=None, batch_size=1)
            for runs in parallel(map(joblib.delayed(make), shares)):
                for place, run in runs.items():
                    self.add(place, run)
                self.show_progress(
                    len(self.runs) / len(plan),
                    f"{len(self.runs)} of {len(plan)} runs done",
                )

    def _shares(self, plan: list[Any], *, are_first: bool = False) -> list[Share]:
        """A share for each missing run, but one for all seeds of a search."""

        def keys(place: int) -> tuple[Any, Any]:
            return plan[place]["series"], str(plan[place]["identity"].get("batch-size"))

        finished = {key: place for place in self.runs for key in keys(place)}
        groups: dict[tuple[int, int], list[int]] = {}
        for place, run in enumerate(plan):
            searches = run["isTuned"] and run["series"] not in finished
            if place not in self.runs:
                groups.setdefault(
                    (run["series"], -1 if searches else place), []
                ).append(place)
        chosen = list(groups.values())
        if are_first:
            firsts = {keys(g[0])[1]: g for g in chosen if plan[g[0]]["measuresCompute"]}
            chosen = [group for size, group in firsts.items() if size not in finished]
        return [
            Share(
                group,
                {
                    finished[k]: self.runs[finished[k]].record
                    for k in keys(group[0])
                    if k in finished
                },
            )
            for group in chosen
        ]


@contextlib.contextmanager
def one_thread() -> Iterator[None]:
    """PyTorch's sums depend on its threads, which must not depend on the number of jobs."""
    torch = sys.modules.get("torch")
    with contextlib.ExitStack() as stack:
        if torch is not None:
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        yield
