"""SAM and STORM, which take two gradients of a minibatch, beside plain loops."""

import numpy as np
import relaxed_sgd as rs
from support import Logistic


async def sam(worker, rho=0.05):
    async for _ in worker.steps():
        x, g = worker.x.copy(), await worker.backward()
        worker.x += rho * g / np.linalg.norm(g)
        worker.gradient = await worker.mean(await worker.backward(again=True))
        worker.x = x
        await worker.descend()


async def storm(worker, a=0.3):
    previous, d = worker.x.copy(), 0
    async for step in worker.steps():
        x, g = worker.x.copy(), (await worker.backward()).copy()
        worker.x = previous
        old = await worker.backward(again=True)
        d = await worker.mean(g + (1 - a) * (d - old) if step else g)
        previous, worker.x = x, x - worker.step_size * d


def plain_sam(gradient, steps, x):
    for parts in steps:
        firsts = [gradient(x, rows) for rows in parts]
        ascents = [0.05 * g / np.linalg.norm(g) for g in firsts]
        x = x - 0.5 * np.mean([gradient(x + e, r) for e, r in zip(ascents, parts)], 0)
    return x


def plain_storm(gradient, steps, x):
    previous, d = x, gradient(x, steps[0].ravel())
    for parts in steps:
        d = gradient(x, parts.ravel()) + 0.7 * (d - gradient(previous, parts.ravel()))
        previous, x = x, x - 0.5 * d
    return x


def assert_equal_to_plain_loops(workers, **clock):
    """Returns the runs, which have 6 steps."""
    data = Logistic(rows=24 * workers)
    runs = rs.train(
        data.problem(),
        algorithm=[rs.Algorithm(loop, model="same") for loop in (sam, storm)],
        workers=workers,
        order="sequential",
        partition="consecutive",
        batch_size=4,
        step_size=0.5,
        steps=6,
        **clock,
    )
    steps = np.arange(24 * workers).reshape(workers, 6, 4).transpose(1, 0, 2)
    for run, plain in zip(runs, (plain_sam, plain_storm), strict=True):
        expected = plain(data.gradient, steps, np.zeros(6))
        np.testing.assert_allclose(run.parameters, expected, atol=1e-6)
        assert run.record["samples"] == 2 * steps.size
    return runs
