"""Ordinary habits in a loop do what they do in PyTorch, or the run says that they do not."""

import copy
import gc
import pickle
import warnings

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import Logistic, loops_of_the_manual, train
from test_own_algorithms import average
from test_torch import LOSS, X, Y, network, seeded, vector  # noqa: F401
from torch import nn

PROBLEM = Logistic().problem()
LOOPS = loops_of_the_manual()
ALONE = {"workers": 1, "order": "sequential", "batch_size": 16}


def clip(model, kept):
    for p in model.parameters():
        p.grad = p.grad.clamp(-0.01, 0.01)


def assign_data(model, kept):
    model[0].weight.grad.data = model[0].weight.grad.sign()


def swap(model, kept):
    model[0].bias.grad, model[2].bias.grad = model[2].bias.grad, model[0].bias.grad


def transpose(model, kept):
    model[2].weight.grad = model[2].weight.grad.T


def skip(model, kept):
    model[0].zero_grad()


def delay(model, kept):
    kept.append(model[0].weight.grad)
    model[0].weight.grad = kept[-2:][0].clone()


@pytest.mark.parametrize("change", [clip, assign_data, swap, transpose, skip, delay])
@pytest.mark.parametrize("reads", [False, True])
def test_a_replaced_gradient_counts_as_in_pytorch(change, reads):
    async def loop(worker):
        kept = []
        async for _ in worker.steps():
            worker.model.zero_grad()
            await worker.backward()
            change(worker.model, kept)
            if reads:
                worker.x -= 0.5 * worker.gradient
            else:
                await worker.descend()

    model, kept, decay = network(nn.Linear(8, 8)), [], 0 if reads else 0.1
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (run,) = train(problem, algorithm=loop, weight_decay=decay, **ALONE)
    optimizer = torch.optim.SGD(model.parameters(), 0.5, weight_decay=decay)
    for rows in torch.arange(64).split(16):
        optimizer.zero_grad()
        LOSS(model(X[rows]), Y[rows]).backward()
        change(model, kept)
        optimizer.step()
    np.testing.assert_allclose(run.parameters, vector(model), atol=1e-5)


def test_a_layer_that_the_loop_freezes_does_not_decay():
    async def loop(worker):
        worker.model[0].requires_grad_(False)
        async for _ in worker.steps():
            await worker.backward()
            await worker.descend()

    model = network(nn.Linear(8, 8))
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (run,) = train(problem, algorithm=loop, weight_decay=0.1, **ALONE)
    moved, frozen = run.parameters != np.asarray(vector(model)), len(vector(model[0]))
    assert not moved[:frozen].any() and moved[frozen:].all()


@pytest.mark.parametrize(
    "change",
    [
        lambda m: setattr(m[2].weight, "data", m[2].weight.data / 2),
        lambda m: setattr(m[2].weight, "data", m[2].weight.data.T),
        lambda m: setattr(m[2], "bias", nn.Parameter(torch.zeros(8))),
        lambda m: m.__setitem__(2, nn.Linear(8, 8)),
        lambda m: m.load_state_dict(copy.deepcopy(m.state_dict()), assign=True),
        lambda m: m[0].bias.data.add_(1),
    ],
)
def test_a_replaced_parameter_is_an_error_even_in_the_last_step(change):
    async def loop(worker):
        async for _ in worker.steps():
            change(worker.model)

    model = network(nn.Linear(8, 8))
    model[0].requires_grad_(False)
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    with pytest.raises(ValueError, match="^model: .*[02].* (was replaced|has changed)"):
        train(problem, algorithm=loop, epochs=None, steps=1)


async def in_place(worker):
    async for _ in worker.steps():
        await worker.mean(await worker.backward())
        await worker.descend()


async def one_element(worker):
    async for step in worker.steps():
        worker.x = np.ones(6)
        worker.x[3] += 0.01 * ((worker.rank, step) == (2, 1))


@pytest.mark.parametrize("loop", [in_place, one_element])
def test_models_that_should_be_the_same_are_compared(loop):
    own = rs.Algorithm(loop, model="same")
    with pytest.raises(ValueError, match="different x on the ranks .* after 2 steps"):
        train(PROBLEM, algorithm=own, workers=3, evaluate_every=2)


@pytest.mark.filterwarnings("error")
def test_right_loops_get_no_warning():
    async def rotated(worker):
        async for _ in worker.steps():
            terms = await worker.gather(await worker.backward())
            worker.gradient = sum(terms[worker.rank :] + terms[: worker.rank]) / 4
            await worker.descend()

    own = [
        rs.Algorithm(rotated, model="same"),
        rs.Algorithm(average, model="same", period=2),
        rs.Algorithm(LOOPS["asgd"], model="window"),
        rs.Algorithm(LOOPS["fedavg"], server=LOOPS["rounds"]),
        LOOPS["eager_diloco"],
    ]
    hooks = warnings.showwarning, list(warnings.filters), list(gc.callbacks)
    runs = train(
        PROBLEM,
        algorithm=own,
        workers=4,
        epochs=8,
        weight_decay=0.1,
        straggler="constant:0:3",
    )
    assert "ignored" not in str(runs) and "times as many" not in str(runs)
    assert hooks == (warnings.showwarning, warnings.filters, gc.callbacks)


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("name", ["backward", "descend", "barrier", "helper"])
def test_a_forgotten_await_is_an_error_with_its_line(name):
    async def helper():
        pass

    async def loop(worker):
        async for _ in worker.steps():
            getattr(worker, name, helper)()

    line = loop.__code__.co_firstlineno + 2
    with pytest.raises(RuntimeError, match=rf"habits.py:{line}: {name}\(\) .* await"):
        train(PROBLEM, algorithm=loop)


def test_a_coroutine_of_other_code_is_not_the_loops_fault():
    async def loop(worker):
        gc.collect(0)
        garbage = [average(None)]
        garbage.append(garbage)
        del garbage
        gc.collect(0)
        await average(worker)

    with pytest.warns(RuntimeWarning, match="never awaited"):
        assert train(PROBLEM, algorithm=loop)[0].status == "completed"


@pytest.mark.parametrize(
    "option",
    [
        {"weight_decay": [0.1, 0.2]},
        {"optimizer": "adam"},
        {"momentum": 0.9},
        {"step_size": 0.3},
        {"warm_up_steps": 2},
        {"collective": "ring-allreduce"},
    ],
)
def test_an_option_that_nothing_read_gets_a_note(option):
    async def by_hand(worker):
        async for _ in worker.steps():
            worker.x -= 0.1 * await worker.backward()

    for loop in (by_hand, average):
        runs = train(PROBLEM, algorithm=loop, **{"step_size": None, **option})
        text = " ".join(str(runs).split())
        assert (f"the loop ignored {min(option)}," in text) == (loop is by_hand), text
        assert text.count("ignored") <= 1


class Relabelled(torch.utils.data.Dataset):
    targets = torch.arange(64) // 16

    def __init__(self, seen):
        self.seen = seen

    def __len__(self):
        return 64

    def __getitem__(self, index):
        return X[index], self.seen[index]


@pytest.mark.parametrize("seen", [Relabelled.targets % 2, (torch.arange(64) == 5) * 1])
@pytest.mark.parametrize("partition", ["sorted", "dirichlet:0.5"])
def test_rows_are_divided_by_the_labels_that_training_sees(seen, partition):
    model = network()
    lazy, plain = (
        train(rs.TorchProblem(model, LOSS, rows), partition=partition)[0]
        for rows in (Relabelled(seen), (X, seen))
    )
    assert np.array_equal(lazy.parameters, plain.parameters)


@pytest.mark.parametrize(
    "merge",
    [
        lambda p: p.data.add_(0.1),
        lambda p: setattr(p, "data", p.data + 0.1),
        lambda p: p.requires_grad_(),
    ],
)
def test_a_second_call_has_the_same_start_or_fails(merge):
    model = network()
    model[0].requires_grad_(False)
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (first,) = train(problem)
    first.load_into(model)
    for same in (problem, pickle.loads(pickle.dumps(problem))):
        assert np.array_equal(train(same)[0].parameters, first.parameters)
    merge(model[0].weight)
    for use in (lambda: train(problem), lambda: first.load_into(network())):
        with pytest.raises(ValueError, match="frozen parameter 0.weight has changed"):
            use()


def test_sums_and_means_can_go_into_a_given_array():
    async def loop(worker):
        async for _ in worker.steps():
            worker.x = np.arange(6) * (worker.rank + 1)
            await worker.mean(worker.x[::2], out=worker.x[::2])
            await worker.start(worker.sum(worker.x[1::2], out=worker.x[1::2]))
            for wrong in np.zeros(6), np.zeros(5, np.float32), torch.zeros(6):
                with pytest.raises(ValueError, match="out needs .* 6 float32"):
                    await worker.sum(worker.x, out=wrong)

    (run,) = train(
        Logistic().problem(), algorithm=loop, workers=3, epochs=None, steps=1
    )
    assert run.parameters == pytest.approx([0, 6, 4, 18, 8, 30])
