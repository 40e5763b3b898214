"""The true rows that N workers need to reach a loss, from plain loops of SGD."""

import math
from functools import cache

import numpy as np
from reference import Plan, Reference, Schedule
from studies import ROWS, Floats, Study

SEEDS = 400
TUNING_SEEDS = 64


def rows_needed(study: Study, target: float) -> float:
    """The rows of the study's workers, over those of one worker."""
    return rows_to(target, study, study.workers) / rows_to(target, study, 1)


def rows_to(target: float, study: Study, workers: int) -> float:
    """The geometric mean, over many seeds, of the rows of a complete run to `target`.

    The runs double in length. Each seed is interpolated on the logarithm of its loss.
    """
    rows, step = max(workers, 8), 1.0
    found = np.full(SEEDS, math.nan)
    before = None
    while np.isnan(found).any() and rows <= 32 * ROWS:
        step = best_step(study, workers, rows, step)
        after = np.log(final_losses(study, workers, rows, step, SEEDS) / target)
        has_arrived = np.isnan(found) & (after <= 0)
        with np.errstate(all="ignore"):
            share = 1 if before is None else np.nan_to_num(before / (before - after))
            found = np.where(has_arrived, rows / 2 * 2.0**share, found)
        rows, before = 2 * rows, after
    return float(np.exp(np.log(found).mean()))


def best_step(study: Study, workers: int, rows: int, step: float) -> float:
    """The power of sqrt(2) with the lowest mean loss. The search begins at `step`."""

    @cache
    def loss(size: float) -> float:
        return float(final_losses(study, workers, rows, size, TUNING_SEEDS).mean())

    for factor in (2, math.sqrt(2)):
        while loss(step / factor) < loss(step) or loss(step) == math.inf:
            step /= factor
        while loss(factor * step) < loss(step):
            step *= factor
    return step


def final_losses(
    study: Study, workers: int, rows: int, step: float, seeds: int
) -> Floats:
    steps = Schedule(step, end=rows)
    reference = Reference(study, Plan(rows, steps, steps), seeds)
    with np.errstate(all="ignore"):
        losses = reference.losses(reference.by_server(workers, steps, is_stale=True))
    return np.asarray(np.nan_to_num(losses, nan=math.inf, posinf=math.inf))
