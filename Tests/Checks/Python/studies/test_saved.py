"""A saved study keeps all its runs, and opens without its script."""

import fcntl
import json
from pathlib import Path

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
from matplotlib.figure import Figure
from support import Logistic, command, train

LOGISTIC = Logistic()
PROBLEM = LOGISTIC.problem(owners=np.arange(64) % 2, client_loss=lambda x, k: k)


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def resume(data=PROBLEM, **options):
    return train(data, json="r.json", resume=True, **options)


def record():
    return json.loads(Path("r.json").read_text())


def whole(runs):
    return [(r.parameters.tolist(), r.clients, r.record["points"]) for r in runs]


@pytest.mark.parametrize("data", [PROBLEM, (LOGISTIC.a, LOGISTIC.y)])
def test_further_seeds_and_algorithms_join_the_record(data):
    runs = resume(data, seeds=3) + resume(data, seeds=[4, 5])
    runs += resume(data, algorithm="dsgd")
    assert [own["seeds"] for own in record()["summary"]] == [[1, 2, 3, 4, 5], [1]]
    loaded = rs.load("r.json")
    assert whole(loaded) == whole(runs) and str(loaded).startswith(runs.table())
    loaded.report("r.csv")
    assert pandas.read_csv("r.csv")["runs"].tolist() == [5, 1]
    resume(data, seeds=2)
    assert len(record()["runs"]) == 6


def test_a_call_that_fails_or_does_not_resume_drops_no_run():
    def fail(point):
        assert point.run == 0

    resume(seed=1)
    with pytest.raises(AssertionError):
        resume(seeds=[2, 3], callback=fail)
    assert [run["settings"]["seed"] for run in record()["runs"]] == [1, 2]
    train(PROBLEM, seed=4, json="r.json")
    assert record()["settings"]["seed"] == 4 and len(rs.load("r.json")) == 3
    Path("r.json").unlink()
    assert len(rs.load("r.json")) == 3


def test_two_calls_at_once_lose_no_run():
    def meanwhile(point):
        resume(seed=2)

    resume(seed=1, callback=meanwhile)
    assert sorted(record()["summary"][0]["seeds"]) == [1, 2]


def test_a_command_on_another_machine_is_seen_without_the_lock_of_its_folder():
    words = [
        "train",
        LOGISTIC.write_libsvm("rows"),
        "--algorithm=sgd",
        "--epochs=1",
        "--json=r.json",
    ]
    with open(".r.json.claim", "w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        for refused in (command(*words), command(*words, "--resume")):
            assert refused.returncode == 2 and "another command" in refused.stderr
    assert command(*words, "--resume").returncode == 0
    assert not Path(".r.json.claim").exists()


def test_a_damaged_file_gives_no_model_and_is_made_again():
    runs, rng = resume(), np.random.default_rng(1)
    (path,) = Path("r.json.runs").iterdir()
    intact = path.read_bytes()
    for place in [*range(32, 52), *rng.integers(len(intact), size=40)]:
        damaged = bytearray(intact[: place + 1] if place % 3 == 0 else intact)
        damaged[place] ^= 1 << place % 8
        path.write_bytes(damaged)
        assert "no intact model for 1 of 1" in str(rs.load("r.json"))
    assert whole(resume()) == whole(runs) == whole(rs.load("r.json"))


@pytest.mark.parametrize(
    "text", [None, "", "[1]", "{}", '{"runs": 1}', '{"runs": [{}]}']
)
def test_load_refuses_what_is_no_study(text):
    if text is not None:
        Path("r.json").write_text(text)
    with pytest.raises(ValueError, match="^r.json: found no"):
        rs.load("r.json")


@pytest.mark.parametrize(
    "options",
    [
        {
            "algorithm": ["asgd", "dsgd"],
            "step_size": None,
            "tune": "step-size:trials=2",
        },
        {"momentum": [0, 0.5], "latency": ["1ms", "2ms"]},
    ],
)
def test_tables_and_plots_have_the_names_of_a_report(options):
    runs = train(PROBLEM, epochs=None, steps=8, **options)
    runs += train(PROBLEM, epochs=None, steps=8, algorithm="local-sgd", step_size=0.25)
    runs.report("r.csv")
    names = pandas.read_csv("r.csv")["series"].tolist()
    legend = runs.plot(ax=Figure().subplots()).get_legend()
    assert [text.get_text() for text in legend.texts] == names
    assert [line.split("  ")[0] for line in runs.table().splitlines()[2:]] == names
    assert "auto" not in runs.table()
