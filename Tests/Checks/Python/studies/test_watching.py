"""Callbacks, unfinished runs, joined runs, plots, owners and keywords."""

import ast
import inspect
import itertools
import pickle
import re

import numpy as np
import pytest
import relaxed_sgd as rs
from matplotlib.figure import Figure
from relaxed_sgd import _keywords
from support import Logistic, native, train
from test_torch import LOSS, X, Y, network

LOGISTIC = Logistic()
WATCHED = {"epochs": 5, "evaluations_per_epoch": 1}


@pytest.mark.parametrize("run", [train, native])
def test_a_callback_gets_each_point_and_can_end_one_run(run):
    points = []

    def callback(point):
        points.append(point)
        return point.run == 0 and point["epoch"] >= 2

    runs = run(
        LOGISTIC.problem(),
        algorithm=["dsgd", "local-sgd"],
        callback=callback,
        **WATCHED,
    )
    assert [r.status for r in runs] == ["stoppedEarly", "completed"]
    assert [p.algorithm for p in points] == ["dsgd"] * 3 + ["local-sgd"] * 6
    assert [p["loss"] for p in points] == [
        p["loss"] for r in runs for p in r.record["points"]
    ]
    for point in points:
        assert point["loss"] == pytest.approx(LOGISTIC.loss(point.parameters))
    assert np.array_equal(runs[0].parameters, points[2].parameters)


def test_a_callback_gets_the_model_and_changes_nothing():
    problem, losses = rs.TorchProblem(network(), LOSS, (X, Y)), []

    def callback(point):
        losses.append(LOSS(point.model(X), Y).item())
        point.model[0].weight.data.zero_()
        return len(losses)

    (run,) = train(problem, callback=callback, **WATCHED)
    assert losses == pytest.approx([point["loss"] for point in run.record["points"]])
    assert np.array_equal(run.parameters, train(problem, **WATCHED)[0].parameters)


def test_an_exception_carries_the_runs_and_the_latest_model():
    calls = itertools.count()

    def gradient(x, indices, rank):
        if rank >= 0 and next(calls) == 16 + 10:
            raise KeyboardInterrupt
        return LOGISTIC.gradient(x, indices)

    with pytest.raises(KeyboardInterrupt) as caught:
        train(LOGISTIC.problem(gradient=gradient), seeds=3, partition="iid")
    runs = caught.value.runs
    assert [run.status for run in runs] == ["completed", "interrupted"]
    (expected,) = train(
        LOGISTIC.problem(), seed=2, partition="iid", epochs=None, steps=5
    )
    assert np.array_equal(runs[1].parameters, expected.parameters)
    assert "interrupted" in str(runs) and len(runs.to_pandas()) == 2


def test_a_file_that_cannot_be_written_does_not_lose_the_runs(tmp_path):
    folder = tmp_path / "gone"
    folder.mkdir()

    def remove(point):
        if point["updates"] > 0:
            folder.rmdir()

    with pytest.raises((RuntimeError, ValueError), match="json") as caught:
        train(LOGISTIC.problem(), json=folder / "run.json", callback=remove)
    (run,) = caught.value.runs
    assert np.array_equal(run.parameters, train(LOGISTIC.problem())[0].parameters)


def test_runs_of_two_calls_make_one_table_plot_and_report(tmp_path):
    problem = pickle.loads(pickle.dumps(LOGISTIC.problem()))
    first = train(problem, seeds=2, **WATCHED)
    runs = first + train(problem, algorithm="dsgd", step_size=0.1, seeds=2, **WATCHED)
    assert len(runs) == 4 and len(runs.to_pandas(summary=True)) == 2
    assert re.search(rf"dsgd, step-size 0.1, seed 2 +{runs[3].loss:.5g} ", str(runs))
    ax = runs.plot("hours", ax=Figure().subplots())
    assert [text.get_text() for text in ax.get_legend().texts] == [
        "gradient-aggregation, step-size 0.5",
        "dsgd, step-size 0.1",
    ]
    last = runs[3].record["points"][-1]
    assert ax.lines[3].get_xydata()[-1].tolist() == [
        last["seconds"] / 3600,
        last["loss"],
    ]
    assert ax.get_xlabel() == "modelled hours"
    runs.report(tmp_path / "runs.csv")
    assert len((tmp_path / "runs.csv").read_text().splitlines()) == 3
    with pytest.raises(ValueError, match="^y: found 'accuracy'"):
        runs.plot(y="accuracy")


def test_each_owner_is_a_worker_with_its_own_rows():
    owners, seen = np.repeat(["c", "a", "d", "b"], [5, 30, 10, 19]), set()

    def gradient(x, indices, rank):
        seen.update((rank, owner) for owner in owners[indices] if rank >= 0)
        return LOGISTIC.gradient(x, indices)

    problem = LOGISTIC.problem(
        gradient=gradient, owners=owners, client_loss=lambda x, c: ord(c)
    )
    (run,) = train(problem, workers=None)
    assert seen == set(enumerate("abcd"))
    assert run.clients[1] == {"client": "b", "rows": 19, "loss": 98}
    assert run.record["partition"]["rows"] == [30, 19, 5, 10]


@pytest.mark.parametrize("spread", [0, 1])
def test_varsigma_is_estimated_from_a_sample_without_its_noise(spread):
    owners = np.repeat(np.arange(4), [500, 1000, 1000, 1500])
    rows = (
        np.random.default_rng(1).standard_normal((4000, 400))
        + spread * (-1) ** owners[:, None]
    )
    measured = []

    def gradient(x, indices, rank):
        measured.extend(indices if rank < 0 else [])
        return -rows[indices].mean(0)

    problem = rs.Problem(
        np.zeros(400), rows=4000, gradient=gradient, loss=lambda x: 0, owners=owners
    )
    runs = train(problem, workers=None, epochs=None, steps=2)
    exact = np.var([rows[owners == n].sum(0) / 1000 for n in range(4)], axis=0).sum()
    # The noise of 32 rows for each worker would add 10.
    found = runs[0].record["partition"]["varsigmaSquaredAtStart"]
    assert found == pytest.approx(exact, abs=2, rel=0.03)
    assert len(measured) == 2 * runs[0].record["varsigmaSampledRows"] == 256
    assert "estimate" in str(runs)


@pytest.mark.parametrize(
    ("algorithm", "vectors"),
    [("gradient-aggregation:collective=ring-allreduce", 4), ("asgd", 2), ("fedavg", 1)],
)
def test_a_refusal_names_the_whole_memory(algorithm, vectors):
    # Each worker has this many vectors of 64 MiB.
    problem = rs.Problem(
        np.zeros(1 << 24, np.float32), rows=1 << 14, gradient=min, loss=min
    )
    with pytest.raises(ValueError, match="takes at least") as caught:
        train(problem, algorithm=algorithm, workers=16000, optimizer="adam")
    mebibytes = int(re.search(r"at least (\d+) MiB", str(caught.value))[1])
    assert mebibytes == pytest.approx(16000 * vectors * 64, rel=0.05)


@pytest.mark.parametrize(
    ("keyword", "answer"),
    [
        ("device", "only the CPU"),
        ("checkpoint", "cannot be saved"),
        ("max_grad_norm", "clip_gradient"),
        ("clients", "TorchProblem"),
        ("callbak", "did you mean callback"),
        ("banana", "lists all"),
    ],
)
def test_an_unknown_keyword_gets_a_true_answer(keyword, answer):
    with pytest.raises(ValueError, match=f"^{keyword}: .*{answer}"):
        train(LOGISTIC.problem(), **{keyword: 1})


def test_editors_and_notebooks_see_all_keywords():
    stub = {n.name: n for n in ast.parse(_keywords.stub()).body if hasattr(n, "args")}
    for function in (rs.train, rs.staleness):
        node = stub[function.__name__]
        typed = {a.arg: ast.unparse(a.annotation) for a in node.args.kwonlyargs}
        assert ["data", *typed] == list(inspect.signature(function).parameters)
        assert "'virtual'" in typed["clock"] and typed["nesterov"].startswith("bool")
        assert "\n    step_size: The step size" in ast.get_docstring(node)
        assert "\n    callback: " in function.__doc__
    assert "log" not in inspect.signature(rs.train).parameters
