"""Models, optimizers, codecs and arrays mean what they mean in a plain loop."""

import copy
import pickle

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
import torch
from support import Logistic, train
from test_torch import LOSS, vector
from torch import nn

LOGISTIC = Logistic()
DRAW = torch.Generator().manual_seed(1)
A, CLASSES = (
    torch.randn(260, 12, generator=DRAW),
    torch.randint(8, (260,), generator=DRAW),
)


@pytest.mark.parametrize("scale", [lambda s, n: s / 2 / n, lambda s, n: s / 3 / n / 2])
def test_a_constant_is_not_taken_for_the_rows(scale):
    class Half(nn.Linear):
        def forward(self, a, y):
            return scale((super().forward(a)[:, 0] - y).square().sum(), len(y))

    model = Half(12, 1)
    problem = rs.TorchProblem(model, None, {"a": A, "y": A[:, 0]})
    assert problem.loss(problem.x0)["loss"] == pytest.approx(
        model(A, A[:, 0]).item(), rel=1e-5
    )


@pytest.mark.parametrize("participants", [0.1, 0.3])
def test_clients_start_from_the_averaged_statistics(participants):
    model = nn.Sequential(nn.BatchNorm1d(12), nn.Linear(12, 8))
    clients = [(A[:4] + 5, CLASSES[:4])] * 20
    tests = [(A[:k], CLASSES[:k]) for k in range(20)]
    problem = rs.TorchProblem(model, LOSS, clients=clients, client_tests=tests)
    (run,) = train(
        problem,
        algorithm=f"fedavg:period=2,participants={participants}",
        workers=20,
        epochs=None,
        rounds=5,
    )
    run.load_into(model)
    torch.testing.assert_close(
        model[0].running_mean, (1 - 0.9**10) * (A[:4] + 5).mean(0)
    )
    assert ["loss" in client for client in run.clients[:2]] == [False, True]


class Averaging(torch.optim.SGD):
    """Is evaluated at half of its training point."""

    is_training = False

    def train(self, wanted=True):
        if wanted != self.is_training and self.state:
            for p in self.param_groups[0]["params"]:
                p.data *= 2 if wanted else 0.5
        self.is_training = wanted

    def eval(self):
        self.train(False)

    def step(self):
        assert self.is_training
        super().step()


class Halving(torch.optim.SGD):
    def step(self):
        super().step()
        self.param_groups[0]["lr"] /= 2


@pytest.mark.parametrize("algorithm", ["gradient-aggregation", "asgd"])
@pytest.mark.parametrize("kind", [Averaging, Halving])
def test_an_optimizer_keeps_its_modes_and_its_rate(kind, algorithm):
    def make(model):
        return kind(model.parameters(), lr=0.5, momentum=0.5)

    model = nn.Linear(12, 8)
    problem = rs.TorchProblem(model, LOSS, (A, CLASSES))
    (run,) = train(
        problem,
        algorithm=algorithm,
        workers=1,
        batch_size=260,
        epochs=4,
        step_size=None,
        optimizer=make,
    )
    optimizer = make(model)
    getattr(optimizer, "train", list)()
    for _ in range(4):
        optimizer.zero_grad()
        LOSS(model(A), CLASSES).backward()
        optimizer.step()
    getattr(optimizer, "eval", list)()
    np.testing.assert_allclose(run.parameters, vector(model), atol=1e-5)
    assert run.loss == pytest.approx(LOSS(model(A), CLASSES).item(), rel=1e-5)


def test_an_optimizer_that_needs_a_closure_is_refused():
    class Sharp(torch.optim.SGD):
        def step(self, closure):
            closure()

    with pytest.raises(ValueError, match="closure|gradients itself"):
        train(LOGISTIC.problem(), optimizer=Sharp)


@pytest.mark.parametrize(("width", "is_cut"), [(400_000, True), (40, False)])
def test_a_wide_model_is_evaluated_on_fewer_rows(width, is_cut):
    sizes = []

    def loss(output, target):
        sizes.append(len(target))
        return LOSS(output, target)

    problem = rs.TorchProblem(nn.Linear(1, width), loss, (A[:, :1], CLASSES))
    runs = train(problem, batch_size=2, epochs=None, steps=1)
    assert (max(sizes) < 200) == ("rows at" in str(runs)) == is_cut


class Dithering:
    def encode(self, array):
        return (array + np.random.rand(len(array))).astype(np.float32).tobytes()

    def decode(self, data):
        return np.frombuffer(data, np.float32)


class Noisy(torch.optim.SGD):
    def step(self):
        for p in self.param_groups[0]["params"]:
            p.data += torch.randn_like(p)


def test_draws_follow_the_seed_and_keep_workers_together():
    for own in ({"algorithm": "ec-sgd", "codec": Dithering()}, {"optimizer": Noisy}):
        a, b, c = (
            train(LOGISTIC.problem(), seed=seed, **own)[0].loss for seed in (1, 1, 2)
        )
        assert a == b != c
    for algorithm, models in (("gradient-aggregation", 8), ("local-sgd:period=8", 15)):
        seen = []
        problem = LOGISTIC.problem(
            gradient=lambda x, _, seen=seen: seen.append(x.tobytes()) or x * 0
        )
        train(problem, algorithm=algorithm, optimizer=Noisy)
        assert len(set(seen)) == models


def test_frames_go_by_name_and_masks_are_not_ignored():
    frame, y = pandas.DataFrame(LOGISTIC.a, columns=list("abcdef")), LOGISTIC.y
    a, b = (
        train((frame, y), test=(frame[list(order)], y))[0].loss
        for order in ("abcdef", "fedcba")
    )
    assert a == b
    with pytest.raises(ValueError, match="mask"):
        train((np.ma.masked_less(LOGISTIC.a, 0), y))


def test_error_feedback_is_copied_with_its_residual():
    first = rs.ErrorFeedback(rs.Codec("top-k:fraction=0.25"))
    first.encode(A[0])
    copies = [copy.deepcopy(first), pickle.loads(pickle.dumps(first))]
    with pytest.raises(ValueError, match="finite"):
        first.encode(A[1] / 0)
    assert len({bytes(each.encode(A[2])) for each in (first, *copies)}) == 1


def test_a_codec_learns_the_shapes():
    seen = []

    class Layered(Dithering):
        def encode(self, array, shapes):
            seen.append(shapes)
            return array.tobytes()

    train(
        rs.TorchProblem(nn.Linear(12, 8), LOSS, (A, CLASSES)),
        algorithm="ec-sgd",
        codec=Layered(),
        collective="all-gather",
    )
    assert seen[-1] == [(8, 12), (8,)]


def test_low_rank_with_momentum_is_powersgd():
    torch.manual_seed(1)
    model = nn.Sequential(nn.Linear(12, 16), nn.Tanh(), nn.Linear(16, 8))
    problem = rs.TorchProblem(model, LOSS, (A, CLASSES))
    options = {
        "algorithm": "ec-sgd:codec=low-rank:rank=2",
        "momentum": 0.9,
        "batch_size": 130,
        "step_size": 0.3,
    }
    first, last = (
        train(problem, epochs=steps, **options)[0].parameters for steps in (1, 8)
    )
    matrices = {0: (16, 12), 208: (8, 16)}
    # The first step reveals the first factors.
    x, momentum = first, (problem.x0 - first) / 0.3
    error = problem.gradient(problem.x0, range(260)) - momentum
    q = {
        at: np.linalg.svd(momentum[at : at + r * c].reshape(r, c))[2][:2].T
        for at, (r, c) in matrices.items()
    }
    for _ in range(7):
        wanted = problem.gradient(x, range(260)) + error
        sent = wanted.copy()
        for at, (r, c) in matrices.items():
            m = sent[at : at + r * c].reshape(r, c)
            p = np.linalg.qr(m @ q[at])[0]
            q[at] = m.T @ p
            m[:] = p @ q[at].T
        error, momentum = wanted - sent, 0.9 * momentum + sent
        x = x - 0.3 * momentum
    assert np.abs(error).max() > 0.01
    np.testing.assert_allclose(last, x, atol=2e-4)
