"""How runs are shown and stored, and the progress bar."""

import io
import json
import pickle
import shutil
import subprocess
import sys

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
from relaxed_sgd import _progress
from support import Logistic, script, train

LOGISTIC = Logistic()
NAME = "<script>alert(1)</script>"


@pytest.fixture(scope="module")
def runs():
    return train(
        LOGISTIC.problem(name=NAME),
        algorithm=["asgd", "local-sgd"],
        sweep={"period": [4, 16]},
        workers=4,
        epochs=2,
        evaluations_per_epoch=1,
    )


def test_runs_are_a_sequence_that_prints_as_the_table(runs):
    names = ["asgd", "local-sgd:period=4", "local-sgd:period=16"]
    assert [run.algorithm for run in runs] == names
    assert runs[-1] is runs[1:][1]
    for run in runs:
        assert run.loss == pytest.approx(LOGISTIC.loss(run.parameters))
        assert f"{run.loss:.5f}" in str(runs)
    assert repr(runs[1]).startswith(
        "<Run local-sgd:period=4 workers=4 seed=1: completed, loss 0."
    )


def test_a_slice_has_the_table_and_the_report_of_its_runs(runs, tmp_path):
    rest = runs[1:]
    assert isinstance(rest, rs.Runs) and len(rest.to_pandas()) == 2
    assert "period=16" in str(rest) and "asgd" not in str(rest)
    rest.report(tmp_path / "rest.svg", figure="loss-epochs")
    figure = (tmp_path / "rest.svg").read_text()
    assert "16" in figure and "asgd" not in figure
    assert list(runs[:1] + rest + runs[:0]) == list(runs)


@pytest.mark.parametrize("verb", [rs.train, rs.staleness])
def test_a_mistyped_keyword_has_a_short_traceback(verb):
    with pytest.raises(ValueError, match="did you mean step_size") as caught:
        verb(stepsize=1)
    assert len(caught.traceback) == 2


def test_a_notebook_shows_the_name_as_text(runs):
    page = runs._repr_html_()
    assert "&lt;script&gt;" in page and "<script>" not in page


def test_pandas_gets_a_row_for_each_run_or_evaluation(runs):
    frame = runs.to_pandas()
    assert frame["loss"].tolist() == [run.loss for run in runs]
    assert frame["varied.period"].tolist()[1:] == [4, 16]
    assert frame["staleness.mean"][0] == runs[0].record["staleness"]["mean"] > 0
    assert frame["seconds"].tolist() == [run.record["seconds"] for run in runs]
    points = runs.to_pandas(points=True)
    assert points["run"].tolist() == [0, 0, 0, 1, 1, 1, 2, 2, 2]
    assert points["loss"].tolist()[-3:] == [p["loss"] for p in runs[2].record["points"]]


def test_pandas_does_not_call_a_merge_delay_staleness():
    algorithms = ["asgd", "hogwild:layout=per-core"]
    runs = rs.train((LOGISTIC.a, LOGISTIC.y), algorithm=algorithms, workers=2, epochs=2)
    tau, delay = (run.record["staleness"] for run in runs)
    assert delay["counts"] == "merge-delay"
    frame = runs.to_pandas()
    assert frame["staleness.mean"][0] == tau["mean"]
    assert frame["mergeDelay.mean"][1] == delay["mean"]
    assert np.isnan([frame["staleness.mean"][1], frame["mergeDelay.mean"][0]]).all()


def test_pandas_keeps_other_counts_apart_from_tau():
    options = {"data": LOGISTIC.problem(), "workers": 4, "seeds": 2}
    others = train(algorithm=["asgd", "ad-psgd"], **options)
    others += train(algorithm="push-sum", faults="loss:0.25", **options)
    frame = others.to_pandas()
    is_push_sum = list(frame["algorithm"] == "push-sum")
    assert list(frame["staleness.mean"].isna()) == is_push_sum
    assert list(frame["neighbourAge.mean"].notna()) == is_push_sum


def test_the_old_count_of_gossip_is_neither_listed_nor_drawn_as_tau(tmp_path):
    path = tmp_path / "old.json"
    train(data=LOGISTIC.problem(), algorithm="ad-psgd", workers=4, json=path)
    old = json.loads(path.read_text())
    for record in old.get("runs", [old]):
        del record["missedAveragings"]
        mean = record["staleness"]["mean"]
    (tmp_path / "copy.json").write_text(json.dumps(old))
    runs = rs.load(tmp_path / "copy.json")
    frame = runs.to_pandas()
    assert frame["missedAveragings.mean"][0] == mean
    assert "staleness.mean" not in frame and runs[0].histogram()[0].size == 0
    with pytest.raises(ValueError, match="no tau"):
        runs.plot("tau")


def test_pandas_gets_the_summary_that_the_report_has(tmp_path):
    runs = train(
        LOGISTIC.problem(),
        algorithm="gradient-aggregation",
        step_size=[0.1, 1e38],
        weight_decay=1,
        seeds=3,
        workers=2,
        epochs=1,
    )
    assert [run.status for run in runs] == ["completed"] * 3 + ["diverged"] * 3
    assert runs.to_pandas()["loss"].isna().tolist() == [False] * 3 + [True] * 3
    summary = runs.to_pandas(summary=True)
    losses = [run.loss for run in runs[:3]]
    assert summary["loss"][0] == pytest.approx(np.mean(losses))
    error = np.std(losses, ddof=1) / np.sqrt(3)
    assert summary["lossStandardError"][0] == pytest.approx(error)
    runs.report(tmp_path / "runs.csv")
    table = pandas.read_csv(tmp_path / "runs.csv").drop(columns="series")
    pandas.testing.assert_frame_equal(table, summary[table.columns], check_dtype=False)
    assert table["diverged"].tolist() == [0, 3] and np.isnan(table["loss"][1])


def test_a_report_is_a_page_or_a_figure(runs, tmp_path):
    runs.report(tmp_path / "runs.html", title="My runs")
    page = (tmp_path / "runs.html").read_text()
    assert "My runs" in page and "<svg" in page and NAME not in page
    runs.report(tmp_path / "loss.csv", figure="loss-epochs")
    assert "local-sgd" in (tmp_path / "loss.csv").read_text()
    with pytest.raises(ValueError, match="^figure"):
        runs.report(tmp_path / "loss.svg", figure="nothing")


def test_runs_can_be_pickled(runs):
    copy = pickle.loads(pickle.dumps(runs))
    assert str(copy) == str(runs) and copy[0].record == runs[0].record
    assert np.array_equal(copy[2].parameters, runs[2].parameters)


def test_json_writes_the_record(tmp_path):
    (run,) = train(LOGISTIC.problem(), json=tmp_path / "run.json")
    assert (
        json.loads((tmp_path / "run.json").read_text())["points"]
        == run.record["points"]
    )


def test_only_a_torch_problem_loads_a_model(runs):
    with pytest.raises(ValueError, match="TorchProblem"):
        runs[0].load_into(object())


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture
def draws_always(monkeypatch):
    monkeypatch.setattr(_progress, "_SECONDS_BETWEEN_DRAWINGS", 0)


def test_a_terminal_shows_progress_and_is_left_clean(draws_always, monkeypatch):
    monkeypatch.setattr(sys, "stderr", Terminal())
    train(LOGISTIC.problem(), quiet=True)
    assert sys.stderr.getvalue() == ""
    train(LOGISTIC.problem(), algorithm=["asgd", "dsgd"])
    *lines, erased, rest = sys.stderr.getvalue().split("\r")[1:]
    shares = [int(line[23:26]) for line in lines]
    assert shares == sorted(shares) and shares[0] < 25 and shares[-1] > 75
    assert any("dsgd" in line and "loss 0.69" in line for line in lines)
    assert (erased, rest) == (" " * len(lines[-1]), "")


def test_nothing_is_printed_off_a_terminal(draws_always, capfd):
    train(LOGISTIC.problem(), step_size=None)
    assert capfd.readouterr() == ("", "")


WITH_DECIMAL_COMMA = """
    import locale, pathlib
    x = np.random.default_rng(0).standard_normal((200, 5))
    def outputs():
        runs = train((x, x[:, 0] > 0), svg="line.svg", model_out="model")
        return (
            pathlib.Path("line.svg").read_text(),
            # The lines above the table have measured times.
            str(runs).split("epoch", 1)[1],
            rs.Model("model").predict(x, write="scores").tolist(),
        )
    before = outputs()
    locale.setlocale(locale.LC_ALL, "comma")
    assert locale.localeconv()["decimal_point"] == ","
    print([old == new for old, new in zip(before, outputs())])
"""


@pytest.mark.skipif(not shutil.which("localedef"), reason="localedef is not installed")
def test_a_decimal_comma_changes_no_output(tmp_path):
    command = ["localedef", "-i", "de_DE", "-f", "UTF-8", tmp_path / "comma"]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        pytest.skip("the German locale is not installed")
    environment = {"LOCPATH": str(tmp_path)}
    assert (
        script(WITH_DECIMAL_COMMA, cwd=tmp_path, env=environment)
        == "[True, True, True]"
    )
