"""The true price of a study and its cost of staleness, from plain loops of SGD.

The workers of `asgd` take strict turns, in virtual time and under its fair lock, so
the delays are known. Those of `hogwild` are not. Its studies therefore have rows that
share no feature, on which no delay can cost anything.
"""

import heapq
import math
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from studies import ROWS, Floats, Study

Indices = NDArray[np.int64]

BLOCK_ROWS = 64
# The defaults of local-sgd and dc-asgd.
PERIOD = 8
COMPENSATION = 2


@dataclass
class Schedule:
    """The step size `first * decay^epoch`, which falls linearly to 0 after `end` rows."""

    first: float
    decay: float = 1
    end: float = math.inf

    def at(self, rows_done: int) -> float:
        left = max(0, 1 - rows_done / self.end)
        return self.first * self.decay ** (rows_done // ROWS) * left


@dataclass
class Plan:
    """What the command has chosen for a study."""

    rows: int
    steps: Schedule
    steps_alone: Schedule


@dataclass
class Truth:
    """The mean logarithm of a ratio of losses, within 3 standard errors."""

    low: float
    high: float
    # Whether the run in the denominator fails, too.
    fails_anyway: bool = False


class Reference:
    """Trains a study with many seeds at once. A model has a line for each seed."""

    def __init__(self, study: Study, plan: Plan, seeds: int = 48) -> None:
        self.study, self.plan, self.seeds = study, plan, seeds
        self.zeros = np.zeros((seeds, study.rows.features.shape[1]))

    def truths(self) -> tuple[Truth, Truth | None]:
        """The price, and the cost of staleness if the algorithm has a twin."""
        study, plan = self.study, self.plan
        if np.count_nonzero(study.rows.features, axis=0).max() == 1:
            return Truth(0, 0), Truth(0, 0)
        with np.errstate(all="ignore"):
            alone = self.by_server(1, plan.steps_alone, is_stale=False)
            if study.algorithm == "local-sgd":
                return self.ratio(self.by_averaging(), alone), None
            stale, fresh = (
                self.by_server(study.workers, plan.steps, is_stale=is_stale)
                for is_stale in (True, False)
            )
            return self.ratio(stale, alone), self.ratio(stale, fresh)

    def ratio(self, models: Floats, controls: Floats) -> Truth:
        own, other = self.losses(models), self.losses(controls)
        if not np.all(other < 1000 * self.losses(self.zeros)):
            return Truth(-math.inf, math.inf, fails_anyway=True)
        if not np.all(own < 1e30):
            return Truth(math.inf, math.inf)
        logs = np.log(own / other)
        margin = 3 * logs.std(ddof=1) / math.sqrt(self.seeds)
        return Truth(float(logs.mean() - margin), float(logs.mean() + margin))

    def by_server(self, workers: int, steps: Schedule, *, is_stale: bool) -> Floats:
        algorithm = self.study.algorithm
        rows = self.rows_of_workers(workers)
        durations = [self.study.slowdown] + [1] * (workers - 1)
        ends = sorted((time, rank) for rank, time in enumerate(durations))
        model, t = self.zeros, 0
        reads = [(model, t)] * workers
        while t < self.plan.rows:
            time, rank = ends[0]
            heapq.heapreplace(ends, (time + durations[rank], rank))
            chosen, (read, version) = next(rows[rank]), reads[rank]
            tau = t - version
            if algorithm != "ringmaster-asgd" or tau < workers:
                size = steps.at(t) / (1 + tau * algorithm.endswith("inverse"))
                slope = self.gradient(read if is_stale else model, chosen)
                if algorithm == "dc-asgd" and is_stale:
                    factor = np.minimum(COMPENSATION * slope**2, 1 / size / (1 + tau))
                    slope = slope + factor * (model - read)
                model, t = model - size * slope, t + 1
            reads[rank] = model, t
        return model

    def by_averaging(self) -> Floats:
        workers = self.study.workers
        rows, models = self.rows_of_workers(workers), [self.zeros] * workers
        for step in range(self.plan.rows // workers):
            size = self.plan.steps.at(step * workers)
            models = [
                x - size * self.gradient(x, next(r)) for x, r in zip(models, rows)
            ]
            if (step + 1) % PERIOD == 0:
                models = [np.mean(models, axis=0)] * workers
        return np.asarray(np.mean(models, axis=0))

    def rows_of_workers(self, workers: int) -> list[Iterator[Indices]]:
        """The rows that each worker visits, with one row for each seed at a time."""
        order = np.tile(np.arange(ROWS), (self.seeds, 1)).T
        if self.study.order is None:
            order = np.random.default_rng(workers).permuted(order, axis=0)
        return [self.visit(own) for own in np.split(order, workers)]

    def visit(self, own: Indices) -> Iterator[Indices]:
        random = np.random.default_rng([len(own), *own[0]])
        # The default order keeps blocks together, if a worker has whole ones.
        has_blocks = self.study.order is None and len(own) >= BLOCK_ROWS
        blocks = own.reshape(-1, BLOCK_ROWS if has_blocks else 1, self.seeds)
        places = np.tile(np.arange(len(blocks)), (self.seeds, 1)).T
        while True:
            if self.study.order != "sequential":
                places = random.permuted(places, axis=0)
            shuffled = np.take_along_axis(blocks, places[:, None, :], axis=0)
            yield from shuffled.reshape(-1, self.seeds)

    def gradient(self, models: Floats, chosen: Indices) -> Floats:
        rows = self.study.rows
        x, y = rows.features[chosen], rows.labels[chosen]
        z = np.sum(x * models, axis=1)
        slope = z - y if rows.objective == "squared" else -y / (1 + np.exp(y * z))
        return np.asarray(slope[:, None] * x)

    def losses(self, models: Floats) -> Floats:
        rows = self.study.rows
        z, y = models @ rows.features.T, rows.labels
        is_squared = rows.objective == "squared"
        each = (z - y) ** 2 / 2 if is_squared else np.logaddexp(0, -y * z)
        return np.asarray(each.mean(axis=1))
