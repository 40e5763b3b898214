"""Every algorithm of the library trains a numpy model as it trains the built-in one."""

import json

import numpy as np
import pytest
import relaxed_sgd as rs
from support import VIRTUAL, Logistic, command

ALGORITHMS = {
    row["name"]: row["options"]
    for row in json.loads(command("algorithms", "--json", "-", "--quiet").stdout)[
        "rows"
    ]
}
# Only algorithms that send messages can run on a modelled network.
BY_MESSAGES = [name for name, options in ALGORITHMS.items() if "--clock" in options]


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    logistic = Logistic(rows=128)
    return logistic, logistic.write_libsvm(tmp_path_factory.mktemp("data") / "rows")


def test_the_list_has_both_kinds():
    assert {"gradient-aggregation", "asgd", "dsgd", "diloco"} <= set(BY_MESSAGES)
    assert "hogwild" in ALGORITHMS and "hogwild" not in BY_MESSAGES


@pytest.mark.parametrize("name", [name for name in BY_MESSAGES if name != "saga"])
def test_numpy_agrees_with_the_built_in_model(name, data):
    logistic, file = data
    options = {
        "algorithm": name,
        "workers": 4,
        "epochs": 2,
        "step_size": 0.05,
        **VIRTUAL,
    }
    if "--batch-size" in ALGORITHMS[name]:
        options |= {"batch_size": 2, "order": "shuffled"}
    (own,) = rs.train(logistic.problem(), **options)
    (built_in,) = rs.train(file, objective="logistic", intercept=False, **options)
    assert own.status == built_in.status == "completed"
    assert own.record["updates"] == built_in.record["updates"]
    size = np.abs(built_in.parameters).max()
    assert np.abs(own.parameters - built_in.parameters).max() < 1e-5 * size
    assert own.loss == pytest.approx(built_in.loss, abs=1e-6)


@pytest.mark.parametrize("name", ["sgd", "buckwild", "cyclades"])
def test_algorithms_that_step_in_place_name_the_alternative(name, data):
    with pytest.raises(ValueError, match="^algorithm.*asgd:atomic=no"):
        rs.train(data[0].problem(), algorithm=name)


def test_hogwild_with_one_worker_agrees_with_the_built_in_model(data):
    logistic, file = data
    options = {"algorithm": "hogwild", "workers": 1, "epochs": 2, "step_size": 0.05}
    options |= {"batch_size": 3, "order": "shuffled"}
    (own,) = rs.train(logistic.problem(), **options)
    (built_in,) = rs.train(file, objective="logistic", intercept=False, **options)
    assert own.record["updates"] == built_in.record["updates"]
    assert np.abs(own.parameters - built_in.parameters).max() < 1e-5


def test_hogwild_reports_the_staleness_of_every_update(data):
    (run,) = rs.train(data[0].problem(), algorithm="hogwild", workers=4, epochs=2)
    assert run.status == "completed" and run.loss < run.record["points"][0]["loss"]
    assert run.record["staleness"]["count"] == run.record["updates"] == 256


def test_saga_needs_a_built_in_model(data):
    # Its table has one number for each row, which only a linear model allows.
    with pytest.raises(ValueError, match="^algorithm.*linear model"):
        rs.train(data[0].problem(), algorithm="saga")


def test_staleness_is_exact_in_virtual_time(data):
    runs = rs.staleness(
        data[0].problem(),
        algorithm="asgd",
        workers=[1, 4, 128],
        epochs=8,
        step_size=0.001,
        repeats=0,
        latency=0,
        bandwidth="100000Gbps",
        **VIRTUAL,
    )
    assert [run.record["staleness"]["p50"] for run in runs] == [0, 3, 127]
    assert "Staleness tau" in str(runs)


def test_a_quick_study_of_an_own_model_tunes_nothing(data):
    options = {"algorithm": "asgd", "workers": [1, 4], "batch_size": 1}
    runs = rs.staleness(
        data[0].problem(), quick=True, clock="virtual", compute="1ms", **options
    )
    assert [run.record["staleness"]["p50"] for run in runs] == [0, 3]
    assert not any("tuning" in run.record or "pairs" in run.record for run in runs)
    assert "quick=True measures only tau" in " ".join(str(runs).split())
