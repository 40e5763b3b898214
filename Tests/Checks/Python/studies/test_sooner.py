"""Your own model learns how much sooner N workers reach a good model, within its budget."""

import json

import matplotlib
import numpy as np
import pytest
import relaxed_sgd as rs
from support import ALL_TIME, NO_TIME, VIRTUAL, Logistic, train

matplotlib.use("agg")

LOGISTIC = Logistic(rows=256)
OPTIONS = {**VIRTUAL, "algorithm": "asgd", "epochs": 2, "batch_size": 8, "repeats": 2}


def study(data=None, **changes):
    return rs.staleness(data or LOGISTIC.problem(), **{**OPTIONS, **changes})


@pytest.fixture(scope="module")
def tuned():
    return study(workers=[1, 2, 8], budget=ALL_TIME)


def test_an_own_model_gets_its_best_steps_and_its_rows_needed(tuned):
    table = tuned.to_pandas(study=True)
    assert all(run.record["settings"]["stepSize"].endswith("*linear") for run in tuned)
    assert table["rowsNeeded"][0] == 1 and table["soonerStandardError"][2] > 0
    np.testing.assert_allclose(table["sooner"], table["speedUp"] / table["rowsNeeded"])
    np.testing.assert_array_equal(tuned.to_pandas()["sooner"], table["sooner"])
    best = min(trial["objective"] for trial in tuned[0].record["tuning"]["trials"])
    assert table["targetLoss"][0] == pytest.approx(0.05 * np.log(2) + 0.95 * best)


@pytest.mark.parametrize("mean", [12, -300])
def test_a_high_first_loss_does_not_make_the_target_easy(mean):
    random = np.random.default_rng(1)
    a = np.c_[np.ones(1024), random.standard_normal((1024, 3))]
    b = a @ [mean, 1, 1, 1] + 0.3 * random.standard_normal(1024)
    problem = rs.Problem(
        np.zeros(4),
        rows=1024,
        gradient=lambda x, i: 2 * (a[i] @ x - b[i]) @ a[i] / len(i),
        loss=lambda x: np.mean((a @ x - b) ** 2),
    )
    runs = study(problem, workers=[1, 2], epochs=4, repeats=1, budget=ALL_TIME)
    assert runs.to_pandas(study=True)["targetLoss"][0] < b.var() / 4


@pytest.mark.filterwarnings("ignore:the study will take")
@pytest.mark.parametrize("more", [{"repeats": 0}, {"repeats": 1, "budget": NO_TIME}])
def test_the_speed_up_counts_only_applied_gradients(more):
    async def loop(worker):
        async for _ in worker.steps():
            await worker.pull()
            await worker.push(await worker.backward())

    network = {"latency": 0, "bandwidth": "100000Gbps"}
    own = rs.Algorithm(loop, model="window")
    runs = study(algorithm=own, workers=[1, 16], step_size=0.1, **network, **more)
    assert runs.to_pandas(study=True)["speedUp"][1] == pytest.approx(16, rel=0.01)


def test_a_resumed_study_repeats_no_trial(tmp_path):
    rows = LOGISTIC.write_libsvm(tmp_path / "rows")
    options = {"workers": [1, 2], "json": tmp_path / "study.json", "resume": True}
    first, again = (study(rows, budget=time, **options) for time in (ALL_TIME, NO_TIME))
    assert again[1].record["race"]["own"] == first[1].record["race"]["own"]
    assert "left time" not in str(again)


def test_plot_draws_sooner_beside_the_speed_up(tuned):
    table, ax = tuned.to_pandas(study=True), tuned.plot("sooner")
    (speed_up,) = (line for line in ax.lines if line.get_label() == "asgd: in rows/s")
    np.testing.assert_array_equal(speed_up.get_ydata(), table["speedUp"])
    np.testing.assert_array_equal(ax.containers[0][0].get_ydata(), table["sooner"])
    assert "simulated" in ax.get_xlabel()


def test_plot_draws_the_distribution_of_tau(tuned):
    stairs = [patch.get_data() for patch in tuned.plot("tau").patches]
    assert [edges[shares.argmax()] + 0.5 for shares, edges, _ in stairs] == [1, 7]
    assert all(
        shares @ np.diff(edges) == pytest.approx(1) for shares, edges, _ in stairs
    )


@pytest.mark.parametrize("name", ["sooner", "tau"])
def test_plot_refuses_what_it_cannot_draw(tuned, name):
    with pytest.raises(ValueError, match="^x: found no"):
        train(LOGISTIC.problem(), workers=1).plot(name)
    with pytest.raises(ValueError, match="cannot be combined"):
        tuned.plot(name, "accuracy")


@pytest.mark.parametrize("algorithm", ["asgd", "local-sgd"])
def test_a_run_evaluates_its_model_only_a_few_times(algorithm):
    calls = []

    def loss(x):
        calls.append(1)
        return LOGISTIC.loss(x)

    problem = LOGISTIC.problem(loss=loss)
    study(problem, algorithm=algorithm, workers=[1, 4], step_size=0.1, repeats=0)
    assert 2 * 3 <= len(calls) <= 2 * 6


def test_a_small_budget_shortens_the_runs_of_an_own_model():
    options = {"workers": [1, 2], "step_size": 0.1, "budget": NO_TIME}
    with pytest.warns(UserWarning, match="longer than its budget"):
        runs = rs.staleness(LOGISTIC.problem(), algorithm="asgd", **options)
    assert all(run.record["samples"] < 256 for run in runs)
    assert "to fit budget" in " ".join(str(runs).split())


@pytest.mark.filterwarnings("ignore:the study will take")
def test_a_resumed_study_keeps_its_shortened_length(tmp_path):
    path = tmp_path / "study.json"
    options = {"workers": [1, 2], "step_size": 0.1, "json": path, "resume": True}
    for budget in (NO_TIME, ALL_TIME):
        runs = rs.staleness(
            LOGISTIC.problem(), algorithm="asgd", budget=budget, **options
        )
    assert "resuming: 2 of 2" in str(runs)
    assert all(run.record["samples"] < 256 for run in runs)
    assert len(runs[1].record["pairs"]) == 8
    assert len(json.loads(path.read_text())["runs"]) == 2
