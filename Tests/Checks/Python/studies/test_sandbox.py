"""Checks run on a copy in a fresh process, and warn if they cannot."""

import os
import tempfile
from pathlib import Path
from random import random

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from relaxed_sgd._inspection import copying
from support import Logistic, script, train

LOGISTIC = Logistic()
PASSED = "had the same settings, fingerprint, first evaluation and first steps"
pytestmark = pytest.mark.filterwarnings("error::UserWarning")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def started(monkeypatch):
    """Has an item for each process that was started. A fork fails the test."""
    calls, spawn = [], os.posix_spawn
    monkeypatch.delattr(os, "fork")
    monkeypatch.setattr(
        os, "posix_spawn", lambda *a, **k: calls.append(a) or spawn(*a, **k)
    )
    return calls


def resume(problem, **options):
    runs = train(problem, json="r.json", resume=True, **options)
    return " ".join(str(runs).split())


def test_only_a_call_with_something_to_compare_starts_a_process(started):
    train(LOGISTIC.problem(), seeds=[2, 3], json="r.json")
    train(LOGISTIC.problem(), seed=2, json="again.json")
    resume(LOGISTIC.problem(), step_size=0.25)
    resume(LOGISTIC.problem(gradient=lambda x, rows: x))
    for _ in range(2):
        resume((LOGISTIC.a, LOGISTIC.y))
    assert started == []
    note = resume(LOGISTIC.problem(), step_size=[0.5, 0.25], seeds=2)
    assert f"2 of 4 runs; 2 {PASSED}" in note
    assert len(started) == 1


def test_a_check_that_cannot_start_warns_and_does_not_count_as_passed(monkeypatch):
    def fail(*arguments, **keywords):
        raise OSError("no memory")

    resume(LOGISTIC.problem())
    monkeypatch.setattr(os, "posix_spawn", fail)
    with pytest.warns(UserWarning, match="could not run: no process .*no memory"):
        assert "settings and fingerprint (a check" in resume(
            LOGISTIC.problem(), seeds=2
        )
    assert all("could not run" in run.notes[-1] for run in rs.load("r.json"))
    with pytest.warns(UserWarning, match="could not run"):
        train(LOGISTIC.problem(), seed=3, json="other.json")


def test_data_that_would_not_fit_twice_are_not_copied(monkeypatch):
    resume(LOGISTIC.problem())
    monkeypatch.setattr(copying, "_available_bytes", lambda: LOGISTIC.a.nbytes)
    with pytest.warns(UserWarning, match="too little memory"):
        assert "resuming: 1 of 1" in resume(LOGISTIC.problem())


def test_a_mapped_file_is_not_copied():
    np.save("rows.npy", np.arange(1 << 16).reshape(-1, 4))
    view = np.load("rows.npy", mmap_mode="r")[9::2, ::-1].T
    with tempfile.TemporaryFile() as file:
        copying.dump(view, file)
        assert file.tell() < 1000
        assert np.array_equal(copying.load(file), view)


def test_a_copy_draws_from_the_generators_that_its_run_seeds():
    problem = LOGISTIC.problem(gradient=lambda x, rows: x + random())
    resume(problem)
    assert PASSED in resume(problem)


def test_a_check_has_the_values_that_the_script_gave_to_its_modules():
    Path("factors.py").write_text("A = B = 1\ndef scaled(x): return A * x")
    code = """
        import factors
        factors.A, factors.B = 2, 3
        def gradient(x, rows):
            from factors import B
            return factors.scaled(x + B)
        for _ in range(2):
            runs = train(Logistic().problem(gradient=gradient), json="r.json", resume=True)
        print(*str(runs).split())
    """
    assert PASSED in script(code)


def test_the_functions_of_a_copied_module_see_assignments_to_it():
    Path("factors.py").write_text("A = 1\ndef scaled(x): return A * x")
    code = """
        import factors
        from factors import scaled
        def gradient(x, rows, step):
            factors.A = 1 / (2 + step)
            return scaled(x) + factors.scaled(x + 1)
        for _ in range(2):
            factors.A = 1
            runs = train(Logistic().problem(gradient=gradient), json="r.json", resume=True)
        print(*str(runs).split())
    """
    assert PASSED in script(code)


def test_a_check_has_substitutes_for_file_descriptors():
    # A new process has low numbers free, and the sandbox needs some for itself.
    code = """
        import os
        logs = [os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND) for _ in range(4)]
        with open("rows", "wb") as file:
            file.write(bytes(range(99)))
        data = os.open("rows", os.O_RDONLY)
        os.remove("rows")
        def gradient(x, rows):
            for log in logs:
                os.write(log, b"done")
            return x + os.read(data, 1)[0]
        for _ in range(2):
            os.lseek(data, 7, os.SEEK_SET)
            problem = Logistic().problem(gradient=gradient)
            runs = train(problem, json="r.json", resume=True)
        assert os.lseek(data, 0, os.SEEK_CUR) == 7 and os.path.getsize("log") == 256
        print(*str(runs).split())
    """
    assert PASSED in script(code)


def test_resume_and_jobs_notice_patches_of_installed_packages():
    code = """
        import functools, warnings
        import numpy as np
        from numpy.polynomial import Polynomial
        original = np.linalg.norm
        @functools.wraps(original)
        def norm(x):
            return original(x) + 1
        np.linalg.norm = norm
        Polynomial.degree = lambda self: 7
        def gradient(x, rows):
            return x + np.linalg.norm(x) / 9 + np.polynomial.Polynomial([1]).degree()
        problem = Logistic().problem(gradient=gradient)
        for _ in range(2):
            runs = train(problem, seeds=2, step_size=[0.1, 0.2], json="r.json", resume=True)
        with warnings.catch_warnings(record=True) as caught:
            shared = train(problem, seeds=2, step_size=[0.1, 0.2], jobs=2)
        assert [run.loss for run in shared] == [run.loss for run in runs]
        print(*str(runs).split(), caught[0].message)
    """
    said = script(code)
    assert f"4 {PASSED}" in said and "makes the runs alone" in said


def test_a_check_has_the_mixed_precision_of_its_caller():
    x, y = torch.from_numpy(LOGISTIC.a), torch.from_numpy(LOGISTIC.y > 0).long()
    problem = rs.TorchProblem(
        torch.nn.Linear(6, 2), torch.nn.CrossEntropyLoss(), (x, y)
    )
    with torch.autocast("cpu"):
        resume(problem)
        assert PASSED in resume(problem)


def test_a_hidden_change_to_jax_code_is_found_with_the_callers_settings():
    pytest.importorskip("jax")
    code = """
        import jax, os, warnings
        warnings.simplefilter("error", UserWarning)
        jax.config.update("jax_enable_x64", True)
        def study(penalty):
            os.environ["PENALTY"] = penalty
            # In single precision, this sum loses x.
            gradient = jax.jit(lambda x: x.astype(float) + 1e9 - 1e9 + float(os.getenv("PENALTY")))
            problem = Logistic().problem(gradient=lambda x, rows: gradient(x))
            print(*str(train(problem, json="r.json", resume=True)).split())
        study("1"), study("1"), study("2")
    """
    _, same, changed = script(code).splitlines()
    assert PASSED in same and "the gradient gives other results" in changed
