"""The checks of `resume` and `jobs` respect limits, settings and databases."""

import contextlib
import operator
import socket
import sqlite3
from pathlib import Path

import numpy as np
import pytest
import threadpoolctl
from relaxed_sgd._inspection import memory
from relaxed_sgd._inspection.sandbox import Sandbox
from support import Logistic, train

LOGISTIC = Logistic()
pytestmark = pytest.mark.filterwarnings("error::UserWarning")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def resume(problem, **options):
    return train(problem, json="r.json", resume=True, **options)


@pytest.mark.parametrize(
    ("line", "system", "limit", "use", "cache"),
    [
        ("0::/job/step", "cgroup2", "max", "current", ""),
        ("4:memory:/job/step", "cgroup", "limit_in_bytes", "usage_in_bytes", "total_"),
    ],
)
def test_the_tightest_group_limits_the_memory(
    tmp_path, line, system, limit, use, cache
):
    files = {
        "proc/meminfo": "MemAvailable: 100 kB",
        "proc/self/cgroup": line,
        "proc/self/mountinfo": f"1 0 0:1 / {tmp_path}/groups rw - {system} none rw",
        f"groups/job/memory.{limit}": "9000",
        f"groups/job/memory.{use}": "5000",
        "groups/job/memory.stat": f"anon 4000\n{cache}inactive_file 1000\n",
        f"groups/job/step/memory.{limit}": "max",
        f"groups/job/step/memory.{use}": "4000",
    }
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    assert memory.available_bytes(Path("proc")) == 5000
    Path("proc/self/cgroup").unlink()
    assert memory.available_bytes(Path("proc")) == 102400


def test_a_default_timeout_of_sockets_does_not_hide_a_change():
    def gradient(x, rows):
        return float(Path("factor").read_text()) * LOGISTIC.gradient(x, rows)

    losses = []
    socket.setdefaulttimeout(30)
    try:
        for factor in "12":
            Path("factor").write_text(factor)
            losses.append(resume(LOGISTIC.problem(gradient=gradient))[0].loss)
    finally:
        socket.setdefaulttimeout(None)
    assert losses[0] != losses[1]


def logged_loss(x):
    with contextlib.closing(sqlite3.connect("log.db")) as db, db:
        db.execute("create table if not exists losses(value)")
        db.execute("insert into losses values (?)", (float(LOGISTIC.loss(x)),))
    return LOGISTIC.loss(x)


def test_a_check_does_not_write_to_a_database():
    resume(LOGISTIC.problem(loss=logged_loss))
    before = Path("log.db").read_bytes()
    with pytest.warns(UserWarning, match="opens the database log.db"):
        resume(LOGISTIC.problem(loss=logged_loss))
    assert Path("log.db").read_bytes() == before


def test_check_code_false_calls_no_function(monkeypatch):
    (first,) = resume(LOGISTIC.problem())
    monkeypatch.delattr(Sandbox, "call")
    runs = resume(LOGISTIC.problem(), check_code=False)
    assert np.array_equal(runs[0].parameters, first.parameters)
    text = " ".join(str(runs).split())
    assert "the same settings and fingerprint" in text
    assert "first steps" not in text


@pytest.mark.parametrize("count", [1, 3])
def test_a_check_has_the_callers_threads(count):
    def threads():
        found = threadpoolctl.threadpool_info()
        blas = [pool for pool in found if pool["user_api"] == "blas"]
        return {(pool["filepath"], pool["num_threads"]) for pool in blas}

    sandbox = Sandbox(threads)
    with threadpoolctl.threadpool_limits(count), contextlib.closing(sandbox):
        # The caller may have loaded more libraries, and MKL takes at most all cores.
        found = sandbox.call(0, operator.call)
        assert found
        assert found <= threads()
