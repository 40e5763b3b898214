"""Your own model gets the price of N workers, and the extra runs leave no trace."""

import json
import pickle
import runpy
import signal

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
import torch
from support import ALL_TIME, EXAMPLES, NO_TIME, SHORT, VIRTUAL, Logistic, train
from torch import nn

LOGISTIC = Logistic(rows=256)
X = torch.from_numpy(LOGISTIC.a)
Y = X[:, :3].argmax(1)
OPTIONS = {**SHORT, **VIRTUAL, "algorithm": "asgd", "workers": [1, 4], "repeats": 2}
PARTS = ["shorterStepsPercent", "rowOrderPercent", "stalenessCostPercent"]
PRICES = ["pricePercent", *PARTS]
# Leaves no time to search for the rows needed, but keeps the given repeats.
HURRY = {"budget": NO_TIME}
pytestmark = pytest.mark.filterwarnings("ignore:the study will take")


def study(data=None, **changes):
    budget = {} if changes.get("repeats") == 0 else {"budget": ALL_TIME}
    return rs.staleness(data or LOGISTIC.problem(), **{**OPTIONS, **budget, **changes})


def said(runs):
    return " ".join(str(runs).split())


def network(*middle, **keywords):
    torch.manual_seed(2)
    model = nn.Sequential(nn.Linear(6, 8), *middle, nn.Tanh(), nn.Linear(8, 3))
    return rs.TorchProblem(model, nn.CrossEntropyLoss(), (X, Y), **keywords)


def test_what_a_study_has_not_measured_is_nan():
    runs = study(repeats=0)
    for frame in (runs.to_pandas(), runs.to_pandas(study=True)):
        assert np.isnan(frame[["sooner", "stalenessCostPercent"]].to_numpy()).all()


def test_the_table_of_a_study_is_a_data_frame_also_after_loading(tmp_path):
    path = tmp_path / "study.json"
    runs = study(step_size=[0.5, 0.25], seeds=2, json=path)
    table, stored = runs.to_pandas(study=True), json.loads(path.read_text())["study"]
    assert table["workers"].tolist() == [1, 4, 1, 4]
    assert table["varied.step-size"].tolist() == [0.5, 0.5, 0.25, 0.25]
    for place in (1, 3):
        row = table.iloc[place]
        assert row["pricePercent"] == pytest.approx(stored[place]["pricePercent"])
        ratios = 1 + row[PRICES].astype(float).to_numpy() / 100
        assert ratios[0] == pytest.approx(ratios[1:].prod()) and row["speedUp"] > 3
    loaded = rs.load(path)
    for other in (loaded, pickle.loads(pickle.dumps(runs))):
        pandas.testing.assert_frame_equal(other.to_pandas(study=True), table)
    printed = str(loaded).splitlines()
    assert "sooner" in str(loaded) and "Staleness tau" in str(loaded)
    assert "excess loss" in loaded.details() and "excess loss" not in str(loaded)
    assert printed[:8] == str(runs).splitlines()[:8]


def test_the_frame_of_the_runs_has_the_price_of_each_run():
    runs = study(seeds=2)
    frame, table = runs.to_pandas(), runs.to_pandas(study=True).set_index("workers")
    assert frame["loss"].tolist() == [run.loss for run in runs]
    for column in ("speedUp", "pricePercent", "stalenessCostPercent"):
        np.testing.assert_array_equal(frame[column], table[column][frame["workers"]])


def test_studies_with_other_settings_are_not_pooled(tmp_path):
    saving = {"json": tmp_path / "study.json", "resume": True}
    a, b = (study(step_size=size, **saving) for size in (0.5, 0.25))
    expected = [own.to_pandas(study=True)["pricePercent"][1] for own in (a, b)]
    for both in (a + b, rs.load(saving["json"])):
        table = both.to_pandas(study=True)
        assert table["pricePercent"][1::2].tolist() == expected
        assert all(name in str(both) for name in table["study"])
        assert table["study"].nunique() == 2


def test_a_study_that_is_extended_keeps_its_table(tmp_path):
    path = tmp_path / "study.json"
    for workers in ([1, 2], [1, 4]):
        runs = study(workers=workers, json=path, resume=True)
    assert "resuming: 1 of 2" in said(runs)
    table = rs.load(path).to_pandas(study=True)
    assert table["workers"].tolist() == [1, 2, 4]
    assert table["pricePercent"][1:].notna().all()
    assert len(json.loads(path.read_text())["study"]) == 3


def test_other_runs_are_no_study():
    runs = train(LOGISTIC.problem())
    assert "speedUp" not in runs.to_pandas()
    with pytest.raises(ValueError, match="^study: found no"):
        runs.to_pandas(study=True)
    with pytest.raises(ValueError, match="^study cannot"):
        study().to_pandas(study=True, points=True)


@pytest.mark.parametrize("algorithm", ["asgd", "ssp", "dc-asgd", "local-sgd"])
def test_a_linear_model_gets_the_price_of_the_built_in_one(algorithm, tmp_path):
    model = nn.Linear(6, 1, bias=False)
    nn.init.zeros_(model.weight)
    rows = X, torch.from_numpy(LOGISTIC.y)[:, None]
    options = {"algorithm": algorithm, "order": "shuffled", "epochs": 2, **HURRY}
    own = study(rs.TorchProblem(model, nn.SoftMarginLoss(), rows), **options)
    file = LOGISTIC.write_libsvm(tmp_path / "rows.libsvm")
    built_in = study(file, objective="logistic", intercept=False, **options)
    columns = PRICES[:1] if algorithm == "local-sgd" else PRICES
    found, expected = (
        runs.to_pandas(study=True)[columns].iloc[1] for runs in (own, built_in)
    )
    assert abs(expected["pricePercent"]) > 0.1
    np.testing.assert_allclose(found, expected, atol=1e-3, equal_nan=False)


def test_without_a_delay_dropout_is_no_cost_of_staleness():
    problem = network(nn.Dropout(0.5), nn.BatchNorm1d(8))
    runs = study(problem, algorithm="ringmaster-asgd:bound=1", step_size=0.1, **HURRY)
    row = runs.to_pandas(study=True).iloc[1]
    assert row["meanTau"] == 0 and abs(row["rowOrderPercent"]) > 0.1
    assert row["stalenessCostPercent"] == pytest.approx(0, abs=1e-3)


async def own_asgd(worker):
    async for _ in worker.steps():
        await worker.pull()
        await worker.push(await worker.backward())


class Noisy:
    unbiased = True

    def encode(self, array):
        return (array * np.random.uniform(0.5, 1.5)).astype(np.float32).tobytes()

    def decode(self, data):
        return np.frombuffer(data, np.float32)


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"algorithm": "local-sgd:period=4"},
        {"algorithm": rs.Algorithm(own_asgd, model="window")},
        {"optimizer": lambda model: torch.optim.Adam(model.parameters())},
        {"algorithm": "csgd", "codec": Noisy(), "workers": [1, 2]},
        {"step_size": lambda step: 0.1 / (1 + step)},
        {"clock": None, "compute": None, "algorithm": "dsgd"},
    ],
    ids=["asgd", "rounds", "loop", "optimizer", "codec", "schedule", "threads"],
)
def test_the_extra_runs_change_no_result_of_the_run(changes):
    problem = network(nn.BatchNorm1d(8), nn.Dropout(0.2), buffers="average")
    options = {"step_size": 0.1, "batch_size": 16, **changes}
    results = []
    for repeats in (0, 2):
        points = []
        runs = study(problem, repeats=repeats, callback=points.append, **options)
        assert len(runs[-1].record.get("pairs") or ()) == repeats
        buffers = problem._model_at(runs[-1].parameters, runs[-1]._snapshot).buffers()
        losses = [point["loss"] for point in points]
        results.append([*runs[-1].parameters, *losses, *map(str, buffers)])
    assert results[0] == results[1]


@pytest.mark.parametrize("clock", [VIRTUAL, {"clock": None, "compute": None}])
@pytest.mark.parametrize("error", [ZeroDivisionError, KeyboardInterrupt])
@pytest.mark.parametrize("evaluations", [2, 3, 4])
def test_an_exception_in_an_extra_run_ends_the_study(clock, error, evaluations):
    losses = []

    def loss(x):
        losses.append(LOGISTIC.loss(x))
        return losses[-1]

    def gradient(x, indices):
        if len(losses) == evaluations:
            losses.append(None)
            signal.raise_signal(signal.SIGINT) if error is KeyboardInterrupt else 1 / 0
        return LOGISTIC.gradient(x, indices)

    with pytest.raises(error) as caught:
        study(LOGISTIC.problem(gradient=gradient, loss=loss), workers=4, **clock)
    assert losses[-1] is None
    assert all(run.status == "interrupted" for run in caught.value.runs)


@pytest.mark.filterwarnings("error::UserWarning")
def test_resume_and_jobs_give_the_same_prices(tmp_path):
    problem = network(nn.Dropout(0.2))
    options = {"step_size": 0.1, "batch_size": 16, "seeds": 2}
    expected = study(problem, jobs=1, **options).to_pandas(study=True)
    options |= {"json": tmp_path / "study.json", "resume": True}
    for jobs in (2, 1):
        runs = study(problem, jobs=jobs, **options)
        assert ("resuming: 4 of 4" in said(runs)) == (jobs == 1)
        pandas.testing.assert_frame_equal(runs.to_pandas(study=True), expected)
    assert "and first steps" in said(runs)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize(
    "changes",
    [
        {"workers": 4, "step_size": None, "tune": "step-size"},
        {"clock": None, "compute": None, "repeats": None, "budget": NO_TIME},
    ],
    ids=["search", "budget"],
)
def test_resume_checks_the_run_and_not_its_extra_runs(changes, tmp_path):
    for _ in range(2):
        runs = study(json=tmp_path / "study.json", resume=True, **changes)
    assert f"resuming: {len(runs)} of" in said(runs) and "and first steps" in said(runs)


def test_the_example_measures_a_price_on_real_threads(capsys):
    table = runpy.run_path(str(EXAMPLES / "price.py"))["study"].to_pandas(study=True)
    assert table["workers"].tolist() == [1, 2, 4]
    assert table[PRICES][1:].notna().all(axis=None)
    assert "pricePercent" in capsys.readouterr().out
