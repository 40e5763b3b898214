"""The true cost of staleness in a study, from a plain loop of asynchronous SGD.

The workers of `asgd` take strict turns, in virtual time and under its fair lock, so
the delays are known. Those of `hogwild` are not. Its studies therefore have rows that
share no feature, on which no delay can cost anything.
"""

import math
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from studies import EPOCHS, ROWS, Floats, Study

SEEDS = 48


@dataclass
class Truth:
    """The mean of log(loss / loss without staleness), within 3 standard errors."""

    low: float
    high: float
    # Whether training fails even without staleness.
    fails_anyway: bool = False


def true_cost(study: Study) -> Truth:
    if np.count_nonzero(study.rows.features, axis=0).max() == 1:
        return Truth(0, 0)
    with np.errstate(all="ignore"):
        stale, fresh = (train(study, is_stale) for is_stale in (True, False))
        first = losses(study, np.zeros((1, study.rows.features.shape[1])))[0]
        costs = np.log(stale / fresh)
    if not np.all(fresh < 1000 * first):
        return Truth(-math.inf, math.inf, fails_anyway=True)
    if not np.all(stale < 1e30):
        return Truth(math.inf, math.inf)
    margin = 3 * costs.std(ddof=1) / math.sqrt(SEEDS)
    return Truth(float(costs.mean() - margin), float(costs.mean() + margin))


def turns(study: Study) -> list[int]:
    """The worker of each update."""
    times = [study.slowdown] + [1] * (study.workers - 1)
    ends = (
        (time * (number + 1), rank)
        for rank, time in enumerate(times)
        for number in range(2 * EPOCHS * ROWS // study.workers)
    )
    return [rank for _, rank in sorted(ends)[: EPOCHS * ROWS]]


def own_rows(study: Study, rank: int) -> NDArray[np.int64]:
    """The rows that a worker visits, with a column for each seed."""
    size = ROWS // study.workers
    rows = np.tile(np.arange(rank * size, (rank + 1) * size), (SEEDS, 1)).T
    random = np.random.default_rng(rank)
    is_shuffled = study.order == "shuffled"
    passes = range(2 * EPOCHS)
    return np.vstack(
        [random.permuted(rows, axis=0) if is_shuffled else rows for _ in passes]
    )


def train(study: Study, is_stale: bool) -> Floats:
    """The final loss for each seed."""
    model = np.zeros((SEEDS, study.rows.features.shape[1]))
    read = [model] * study.workers
    rows = [iter(own_rows(study, rank)) for rank in range(study.workers)]
    for rank in turns(study):
        chosen = next(rows[rank])
        x, y = study.rows.features[chosen], study.rows.labels[chosen]
        z = np.sum(x * (read[rank] if is_stale else model), axis=1)
        is_squared = study.rows.objective == "squared"
        slope = z - y if is_squared else -y / (1 + np.exp(y * z))
        model = model - study.step * slope[:, None] * x
        read[rank] = model
    return losses(study, model)


def losses(study: Study, models: Floats) -> Floats:
    z, y = models @ study.rows.features.T, study.rows.labels
    is_squared = study.rows.objective == "squared"
    each = (z - y) ** 2 / 2 if is_squared else np.logaddexp(0, -y * z)
    return np.asarray(each.mean(axis=1))
