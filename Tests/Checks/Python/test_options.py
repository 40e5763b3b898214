"""Keywords mean what the command's options mean, and errors name them."""

import json

import numpy as np
import pytest
import relaxed_sgd as rs
from relaxed_sgd import _options
from support import Logistic, command, train

LOGISTIC = Logistic()


@pytest.mark.parametrize(
    ("keywords", "expected"),
    [
        ({"step_size": 0.1, "epochs": None}, ["--step-size=0.1"]),
        ({"step_size": np.float32(0.1)}, ["--step-size=0.1"]),
        ({"nesterov": True, "allow_bias": False}, ["--nesterov"]),
        ({"intercept": False}, ["--no-intercept"]),
        ({"header": False}, ["--header=no"]),
        (
            {"algorithm": ("asgd", "diloco:period=2")},
            ["--algorithm=asgd,diloco:period=2"],
        ),
        ({"workers": range(1, 3)}, ["--workers=1,2"]),
        ({"placement": [0, 1]}, ["--placement=0,1"]),
        ({"hidden": [8, 4]}, ["--hidden=8,4"]),
        ({"hidden": [[8, 4], [2]]}, ["--sweep=--hidden=8,4;2"]),
        ({"momentum": np.array([0, 0.5])}, ["--sweep=--momentum=0.0;0.5"]),
        ({"momentum": [0.5]}, ["--momentum=0.5"]),
        ({"nesterov": [True, False]}, ["--sweep=--nesterov=yes;no"]),
        ({"seeds": 7}, ["--seeds=7"]),
        ({"seeds": [7]}, ["--seed=7"]),
        ({"seed": [1, 7]}, ["--seeds=1,7"]),
        ({"sweep": {"period": [2, 4]}}, ["--sweep=period=2;4"]),
        ({"sweep": ["period=2,4", "l2=0,1"]}, ["--sweep=period=2,4", "--sweep=l2=0,1"]),
    ],
    ids=str,
)
def test_keywords_become_options(keywords, expected):
    assert _options.words("train", keywords) == expected


def test_lists_make_a_grid_whose_runs_equal_single_runs():
    codecs = ["qsgd:levels=4,bucket=64", "bf16"]
    grid = {"algorithm": "csgd", "allow_bias": True}
    runs = train(
        LOGISTIC.problem(), codec=codecs, step_size=[0.1, 0.2], seeds=[3, 5], **grid
    )
    assert len({run.parameters.tobytes() for run in runs}) == len(runs) == 8
    for run in runs:
        varied = run.record["varied"]
        (single,) = train(
            LOGISTIC.problem(),
            codec=varied["codec"],
            step_size=varied["step-size"],
            seed=run.record["settings"]["seed"],
            **grid,
        )
        assert np.array_equal(run.parameters, single.parameters)


def test_tuning_finds_the_step_size_of_a_quadratic():
    problem = rs.Problem(
        [1.0],
        rows=8,
        gradient=lambda x, _: 4 * x,
        loss=lambda x: 2 * x @ x,
        step_size=1 / 32,
    )
    (run,) = train(problem, step_size=None, tune="step-size")
    assert run.record["tuning"]["stepSize"] == 0.25
    assert run.parameters.tolist() == [0]


@pytest.mark.parametrize(
    ("keywords", "message"),
    [
        ({"step_sise": 1}, r"^step_sise: .*did you mean step_size\?"),
        ({"num_workers": 1}, r"^num_workers: .*did you mean workers\?"),
        ({"period": 4}, r'^period: .*algorithm="NAME:period=VALUE"'),
        ({"log": "file"}, "^log: .*it is for staleness"),
        ({"lr": 1}, "^lr: .*did you mean step_size"),
        ({"step_size": -1}, '^step_size: found "-1"'),
        ({"step_size": "--batch-size"}, '^step_size: found "--batch-size"'),
        ({"step_size": []}, "^step_size: found an empty list"),
        ({"step_size": "0.1\0"}, "^step_size: found a null"),
        ({"batch_size": len}, "^batch_size: found builtin_function"),
        ({"batch_size": [4, 0]}, "batch_size"),
        ({"workers": True}, "^workers"),
        ({"nesterov": "no"}, "^nesterov: found 'no', expected True or False"),
        ({"algorithm": "dilocko"}, "^algorithm: .*did you mean diloco"),
        ({"clock": None, "latency": "1ms"}, '^latency needs clock="virtual"'),
        ({"hidden": 4}, "^hidden"),
        ({"test": "file"}, "^test"),
        ({"nesterov": True}, "^nesterov=True needs momentum"),
        ({"resume": True}, "^resume needs json"),
        ({"json": "-"}, "^json"),
    ],
    ids=str,
)
def test_errors_name_the_keyword(keywords, message):
    with pytest.raises(ValueError, match=message):
        train(LOGISTIC.problem(), **keywords)


def test_help_lists_the_keywords():
    assert "step_size: The step size" in rs.keywords()
    assert "\nlog: " in rs.keywords("staleness")


def test_a_file_gives_the_results_and_the_table_of_the_command(tmp_path):
    file = LOGISTIC.write_libsvm(tmp_path / "-rows of mine")
    runs = train(file, algorithm=["dsgd", "asgd"])
    words = (
        "--algorithm dsgd,asgd --workers 2 --batch-size 4 --epochs 1 --step-size 0.5"
    )
    words += " --clock virtual --compute 1ms --json runs.json"
    printed = command("train", file, *words.split(), cwd=tmp_path).stdout
    records = json.loads((tmp_path / "runs.json").read_text())["runs"]
    assert [run.record["points"] for run in runs] == [r["points"] for r in records]
    table = printed[printed.index("algorithm  ") :].splitlines()[:4]
    assert "\n".join(table) in str(runs)


def test_arrays_train_a_built_in_model():
    test = Logistic(rows=20, seed=2)
    runs = train(
        (LOGISTIC.a, LOGISTIC.y), test=(test.a, test.y), hidden=[3, 2], epochs=5
    )
    record = runs[0].record
    assert (record["train"]["rows"], record["test"]["rows"]) == (64, 20)
    assert record["network"]["hidden"] == [3, 2]
    assert runs[0].parameters.shape == (record["network"]["parameters"],)
    assert runs[0].loss < record["points"][0]["loss"]
    assert "relaxed-" not in str(runs)


def test_a_sparse_matrix_equals_its_file(tmp_path):
    from scipy import sparse

    (found,) = train((sparse.coo_matrix(LOGISTIC.a), LOGISTIC.y))
    (expected,) = train(LOGISTIC.write_libsvm(tmp_path / "rows"))
    assert np.array_equal(found.parameters, expected.parameters)


@pytest.mark.parametrize(
    "data",
    [3, LOGISTIC.a, (LOGISTIC.a, LOGISTIC.y[:5]), (LOGISTIC.a * np.inf, LOGISTIC.y)],
    ids=["number", "no labels", "few labels", "infinite"],
)
def test_bad_arrays_are_named(data):
    with pytest.raises(ValueError, match="^data"):
        train(data)


@pytest.mark.parametrize("keyword", ["json", "csv", "svg", "trace"])
@pytest.mark.parametrize("value", [True, False, 1])
def test_a_file_needs_a_path(keyword, value, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match=f"{keyword}: found {value}, expected a path"):
        train(LOGISTIC.problem(), **{keyword: value})
    assert not list(tmp_path.iterdir())


def test_a_report_has_one_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    runs = train(LOGISTIC.problem())
    with pytest.raises(ValueError, match="out cannot be combined with path"):
        runs.report("a.html", out="b.html")
    with pytest.raises(ValueError, match="path: found None"):
        runs.report(None)
    assert not list(tmp_path.iterdir())


def test_a_sweep_of_something_that_is_no_name_is_refused():
    with pytest.raises(ValueError, match="sweep"):
        train(LOGISTIC.problem(), sweep={1: [2, 3]})
