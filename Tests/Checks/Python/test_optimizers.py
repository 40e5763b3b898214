"""The built-in optimizers and schedules against those of PyTorch."""

import copy
from functools import partial

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import VIRTUAL
from test_torch import IN_ORDER, LOSS, MINIBATCHES, X, Y, network, step, vector
from torch import nn, optim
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
ALONE = {"workers": 1, "order": "sequential", "epochs": 1, "step_size": 0.05}
DENSE = {
    "adagrad": optim.Adagrad,
    "adagrad:initial-sum=0.5,epsilon=0.1": partial(
        optim.Adagrad, initial_accumulator_value=0.5, eps=0.1
    ),
    "momentum": partial(optim.SGD, momentum=0.9),
    "nesterov": partial(optim.SGD, momentum=0.9, nesterov=True),
    "adam": optim.Adam,
    "adamw:weight-decay=0.01": optim.AdamW,
}
SPARSE = {
    "adagrad": optim.Adagrad,
    "adam:lazy=yes,epsilon=0.01": partial(optim.SparseAdam, eps=0.01),
}
WORDS = torch.randint(40, (64, 3), generator=torch.Generator().manual_seed(1))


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


@pytest.fixture(autouse=True)
def seeded():
    torch.manual_seed(2)


def assert_equals_loop(model, inputs, make, **options):
    problem = rs.TorchProblem(model, LOSS, (inputs, Y))
    (run,) = rs.train(problem, batch_size=4, **ALONE, **options)
    optimizer = make(model.parameters(), ALONE["step_size"])
    for rows in torch.arange(len(Y)).split(4):
        optimizer.zero_grad()
        LOSS(model(inputs[rows]), Y[rows]).backward()
        if "clip_gradient" in options:
            nn.utils.clip_grad_norm_(model.parameters(), options["clip_gradient"])
        with torch.sparse.check_sparse_tensor_invariants():
            optimizer.step()
    np.testing.assert_allclose(run.parameters, vector(model), rtol=0, atol=2e-5)


@pytest.mark.parametrize("algorithm", ["hogwild", "asgd"])
@pytest.mark.parametrize("name", DENSE)
def test_dense_gradients(name, algorithm):
    for model in (nn.Linear(5, 3), network()):
        assert_equals_loop(model, X, DENSE[name], algorithm=algorithm, optimizer=name)


@pytest.mark.parametrize("algorithm", ["hogwild", "asgd"])
@pytest.mark.parametrize("name", SPARSE)
def test_sparse_embeddings(name, algorithm):
    table = nn.EmbeddingBag(40, 11, sparse=True)
    assert_equals_loop(table, WORDS, SPARSE[name], algorithm=algorithm, optimizer=name)


@pytest.mark.parametrize("name", SPARSE)
def test_inactive_units_of_sparse_embeddings(name):
    model = nn.Sequential(nn.EmbeddingBag(40, 11, sparse=True), nn.ReLU())
    assert_equals_loop(model, WORDS, SPARSE[name], algorithm="hogwild", optimizer=name)


def test_clipping_comes_before_momentum():
    options = {"algorithm": "hogwild", "momentum": 0.9, "clip_gradient": 0.3}
    assert_equals_loop(network(), X, DENSE["momentum"], **options)


def test_an_own_optimizer():
    def own(model):
        return optim.Adamax(model.parameters(), ALONE["step_size"])

    assert_equals_loop(network(), X, optim.Adamax, algorithm="hogwild", optimizer=own)
