"""adamw with warm-up and decay against the optimizers and schedulers of PyTorch."""

import copy

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import VIRTUAL
from test_torch import IN_ORDER, LOSS, MINIBATCHES, X, Y, network, step, vector
from torch.optim import lr_scheduler

STEPS, WARM_UP = 24, 4
OPTIONS = {
    **IN_ORDER,
    **VIRTUAL,
    "optimizer": "adamw:beta2=0.95",
    "weight_decay": 0.1,
    "steps": STEPS,
    "warm_up_steps": WARM_UP,
}


def adamw(model, decay):
    optimizer = torch.optim.AdamW(
        model.parameters(), 0.02, betas=(0.9, 0.95), weight_decay=0.1
    )
    rise = lr_scheduler.LinearLR(optimizer, 1 / WARM_UP, total_iters=WARM_UP - 1)
    fall = (
        lr_scheduler.CosineAnnealingLR(optimizer, STEPS - WARM_UP)
        if decay == "cosine"
        else lr_scheduler.LinearLR(optimizer, 1, 0, STEPS - WARM_UP)
    )
    return optimizer, lr_scheduler.SequentialLR(optimizer, [rise, fall], [WARM_UP])


def trained(model, algorithm, decay):
    """The parameters after a run, which leaves the model as it is."""
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (result,) = rs.train(
        problem, algorithm=algorithm, step_size=f"0.02*{decay}", **OPTIONS
    )
    other = copy.deepcopy(model)
    result.load_into(other)
    assert (vector(other) - vector(model)).abs().max() > 0.1
    return vector(other)


@pytest.mark.parametrize("decay", ["cosine", "linear"])
def test_adamw_with_a_schedule_is_that_of_torch(decay):
    torch.manual_seed(2)
    model = network()
    found = trained(model, "gradient-aggregation", decay)
    optimizer, schedule = adamw(model, decay)
    for t in range(STEPS):
        step(model, optimizer, MINIBATCHES[t % 8].flatten())
        schedule.step()
    np.testing.assert_allclose(found, vector(model), rtol=0, atol=1e-6)


@pytest.mark.parametrize("outer", ["nesterov", "adam"])
def test_diloco_with_adamw_is_a_plain_loop(outer):
    torch.manual_seed(2)
    model = network()
    name = {"nesterov": "", "adam": ",outer=adam:epsilon=0.1,outer-step=0.3"}[outer]
    found = trained(model, f"diloco:period=4{name}", "cosine")
    optimizer = (
        torch.optim.SGD(model.parameters(), 0.7, momentum=0.9, nesterov=True)
        if outer == "nesterov"
        else torch.optim.Adam(model.parameters(), 0.3, eps=0.1)
    )
    copies = [copy.deepcopy(model) for _ in range(4)]
    inner = [adamw(own, "cosine") for own in copies]
    for first in range(0, STEPS, 4):
        for n, own in enumerate(copies):
            own.load_state_dict(model.state_dict())
            for t in range(first, first + 4):
                step(own, inner[n][0], MINIBATCHES[t % 8, n])
                inner[n][1].step()
        for x, *ends in zip(model.parameters(), *(own.parameters() for own in copies)):
            x.grad = (x - torch.stack(ends).mean(0)).detach()
        optimizer.step()
    np.testing.assert_allclose(found, vector(model), rtol=0, atol=5e-6)
