"""The command `relaxed` of the package, and what importing the package costs."""

import json
import os
import signal
import subprocess
import sys

import pytest
import relaxed_sgd as rs
from support import Logistic, command, python


def test_the_version_is_the_librarys():
    assert command("--version").stdout.strip() == rs.__version__


def test_exit_codes_are_the_commands(tmp_path):
    refused = command("train", "--step-size", "x")
    assert (refused.returncode, refused.stdout) == (2, "")
    assert (
        refused.stderr.startswith("error: --step-size")
        and refused.stderr.count("\n") == 1
    )
    file = Logistic().write_libsvm(tmp_path / "rows")
    diverged = command("train", file, "--objective", "squared", "--step-size", "1e9")
    assert diverged.returncode == 1


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_ends_the_run_and_keeps_its_record(number, tmp_path):
    file, record = Logistic().write_libsvm(tmp_path / "rows"), tmp_path / "run.json"
    words = ["train", file, "--epochs", "1000M", "--algorithm", "sgd", "--json", record]
    words += ["--evaluations-per-epoch", "1"]
    with subprocess.Popen(
        [sys.executable, "-m", "relaxed_sgd", *words], stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            # The table begins after the handlers are installed.
            next(line for line in process.stdout if line.startswith("epoch"))
            process.send_signal(number)
            process.communicate()
        finally:
            process.kill()
    assert process.returncode == 128 + number
    assert json.loads(record.read_text())["status"] == "interrupted"


def test_a_missing_library_is_one_line(tmp_path):
    result = command(
        "--version", env={"RELAXED_LIBRARY": os.fspath(tmp_path / "none.so")}
    )
    assert result.returncode == 2
    assert "none.so" in result.stderr and result.stderr.count("\n") == 1


def test_the_modules_that_runs_need_do_not_import_runs():
    code = """
import sys, relaxed_sgd._data.model, relaxed_sgd._studies.records
assert "relaxed_sgd._runs" not in sys.modules
"""
    result = python("-c", code)
    assert result.returncode == 0, result.stderr


def test_other_packages_are_imported_only_when_used():
    code = """
import sys, relaxed_sgd.__main__
assert "numpy" not in sys.modules
from relaxed_sgd import *
Codec("sign").encode([1.0])
assert not {"torch", "pandas"} & set(sys.modules)
"""
    result = python("-c", code)
    assert result.returncode == 0, result.stderr
