"""An own model without a step size gets one from short trials."""

import numpy as np
import pytest
import relaxed_sgd as rs

VIRTUAL = {"clock": "virtual", "compute": "1ms"}


class LeastSquares:
    def __init__(self, size, rows=2048):
        self.a = size * np.random.default_rng(1).normal(size=(rows, 10))
        self.b = self.a @ np.arange(10)
        self.rows_seen = self.evaluations = 0

    def gradient(self, x, rows):
        self.rows_seen += len(rows)
        return (self.a[rows] @ x - self.b[rows]) @ self.a[rows] / len(rows)

    def loss(self, x):
        self.evaluations += 1
        return float(np.mean((self.a @ x - self.b) ** 2) / 2)

    def train(self, declared=None, **options):
        problem = rs.Problem(
            np.zeros(10),
            rows=len(self.b),
            gradient=self.gradient,
            loss=self.loss,
            step_size=declared,
        )
        with np.errstate(all="ignore"):
            return rs.train(problem, workers=2, **options)[0]


@pytest.mark.parametrize("size", [0.03, 1, 30])
@pytest.mark.parametrize(
    "options",
    [
        VIRTUAL,
        {},
        {"algorithm": "asgd", "batch_size": 16},
        {"algorithm": "hogwild", "batch_size": 16},
    ],
)
def test_the_step_size_follows_the_scale_of_the_model(size, options):
    run = LeastSquares(size).train(**options)
    assert run.loss < 0.02 * run.record["points"][0]["loss"]


def test_the_trials_are_the_same_on_every_clock_and_call_no_callback():
    points = []
    real = LeastSquares(3).train(callback=points.append)
    simulated = LeastSquares(3).train(seed=5, **VIRTUAL)
    assert len(points) == len(real.record["points"])
    assert real.record["pilot"]["trials"] == simulated.record["pilot"]["trials"] != []


def test_the_trials_of_a_long_run_are_at_most_a_third_of_all_work():
    model = LeastSquares(3, rows=50_000)
    run = model.train(evaluations_per_epoch=0, **VIRTUAL)
    trials = len(run.record["pilot"]["trials"])
    work = model.rows_seen - run.record["samples"] + (trials + 1) * 50_000 / 3
    assert trials >= 3 and work <= run.record["samples"] / 2


def test_a_declared_step_size_gets_no_trials():
    declared = LeastSquares(1).train(declared=0.25, **VIRTUAL)
    assert declared.record["settings"]["stepSize"] == "0.25"
    assert "pilot" not in declared.record


def test_an_own_algorithm_gets_the_search_of_its_twin():
    async def twin(worker):
        async for _ in worker.steps():
            await worker.backward()
            worker.gradient = await worker.mean(worker.weight * worker.gradient)
            await worker.descend()

    own, built_in = (
        LeastSquares(0.03).train(algorithm=algorithm, **VIRTUAL).record["settings"]
        for algorithm in (rs.Algorithm(twin, model="same"), "gradient-aggregation")
    )
    assert own["stepSize"] == built_in["stepSize"] and "linear" in own["stepSize"]


def test_an_own_optimizer_loses_no_comparison_until_it_has_had_the_pilot():
    torch = pytest.importorskip("torch")

    def own(model):
        return torch.optim.SGD(model.parameters(), lr=0.01)

    rows = torch.Generator().manual_seed(1)
    x = torch.randn(256, 4, generator=rows)
    data = x, x.sum(1, keepdim=True)
    problem = rs.TorchProblem(torch.nn.Linear(4, 1), torch.nn.MSELoss(), data)
    options = {"algorithm": "gradient-aggregation", "workers": 2, **VIRTUAL}
    compared = rs.train(problem, optimizer=[own, "sgd"], seeds=3, **options)
    assert compared[0].loss > 10 * compared[-1].loss
    assert "undecided" in str(compared) and "wins" not in str(compared)
    (run,) = rs.train(problem, optimizer=own, step_size="pilot", **options)
    assert run.record["settings"]["stepSize"].endswith("*linear")


def test_an_own_optimizer_without_a_rate_does_as_well_as_its_built_in_twin():
    torch = pytest.importorskip("torch")
    x = torch.randn(256, 4, generator=torch.Generator().manual_seed(1))
    data = x, x.sum(1, keepdim=True)
    problem = rs.TorchProblem(torch.nn.Linear(4, 1), torch.nn.MSELoss(), data)
    options = {"algorithm": "gradient-aggregation", "workers": 2, **VIRTUAL}

    def with_rate(model):
        return torch.optim.Adam(model.parameters(), lr=1e-3)

    (kept,) = rs.train(problem, optimizer=with_rate, **options)
    own, twin = rs.train(problem, optimizer=[torch.optim.Adam, "adam"], **options)
    assert "pilot" not in kept.record and "pilot" in own.record
    assert own.loss == pytest.approx(twin.loss, rel=1e-3) and own.loss < kept.loss / 10


def test_an_own_algorithm_is_repeated_if_its_short_trials_have_misled():
    async def fragile(worker):
        """Forgets all if it has made large steps, but later than any trial ends."""
        largest = 0.0
        async for step in worker.steps():
            await worker.backward()
            await worker.descend()
            largest = max(largest, worker.step_size)
            if largest > 1 and step > 1500:
                worker.x[:] = 1e-3

    x = np.random.default_rng(1).normal(size=(8000, 5)).astype(np.float32)
    options = {"workers": 1, "epochs": 20, "batch_size": 64, **VIRTUAL}
    (run,) = rs.train((x, x[:, 0] > 0), algorithm=fragile, **options)
    assert run.record["pilot"]["wasDiscarded"] and run.loss < 0.4


def test_the_trials_of_an_own_algorithm_have_all_its_workers():
    counts = set()

    async def counting(worker):
        counts.add(worker.workers)
        async for _ in worker.steps():
            await worker.backward()
            await worker.descend()

    x = np.random.default_rng(1).normal(size=(1024, 5)).astype(np.float32)
    options = {"workers": 32, "epochs": 1, "batch_size": 8, **VIRTUAL}
    (run,) = rs.train((x, x[:, 0] > 0), algorithm=counting, **options)
    assert run.record["pilot"]["trials"] and counts == {32}
