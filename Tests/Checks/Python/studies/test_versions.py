"""A study resumes after an upgrade of this package or of Python."""

import hashlib
import json
import shutil
import sys
import warnings
from pathlib import Path

import numpy as np
import pytest
import relaxed_sgd as rs
from relaxed_sgd import _wire
from relaxed_sgd._fingerprint import fingerprint
from relaxed_sgd._studies import archive, candidates, code, saved
from support import ROOT, Logistic, train

LOGISTIC = Logistic()
# Python 3.12 saved the studies of these releases.
WITH_TODAYS_FINGERPRINTS = [
    "b661f5ea",
    "f5ca972f",
    "f92fd0c8",
    "1caac2f8",
    "12dbf1ba",
    "1c12329a",
]
pytestmark = pytest.mark.filterwarnings("error::UserWarning")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def said(runs):
    return " ".join(str(runs).split())


def files():
    return {path: path.read_bytes() for path in Path().glob("*.runs/*")}


def copy_study(release):
    folder = ROOT / "Tests/Shared/Released" / release / "study"
    shutil.copytree(folder, ".", copy_function=shutil.copyfile, dirs_exist_ok=True)
    return Path("study.py.txt").read_text()


def run(script):
    exec(script, names := {"__name__": "__main__"})  # noqa: S102
    return names["runs"]


def test_a_changed_hash_needs_another_version_of_fingerprints():
    value = {"a": [1, 0.5, "b", None, b"c"], "d": np.arange(3, dtype=np.float32)}
    assert (archive.VERSION.split()[0], fingerprint(value)) == ("2", "b5460327a9206951")


@pytest.mark.parametrize("release", ["0de659d4", "41dffe74", *WITH_TODAYS_FINGERPRINTS])
def test_the_study_of_a_release_opens_whole_and_reuses_what_is_unchanged(release):
    script = copy_study(release).partition("found =")[0]
    expected, before = sorted(json.loads(Path("parameters.json").read_text())), files()
    assert sorted(run.parameters.tolist() for run in rs.load("runs.json")) == expected
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        text = said(run(script))
    # The script's own algorithm relies on the default collective, and dsgd does not.
    assert "resuming: 2 of 4" in text and "another default for collective" in text
    assert before.items() < files().items()
    is_comparable = release in WITH_TODAYS_FINGERPRINTS and sys.version_info[1] == 12
    assert ("the same settings, fingerprint" in text) == is_comparable
    assert len(caught) == (0 if is_comparable else 1)
    found = [run.parameters.tolist() for run in rs.load("runs.json")]
    assert len(found) == 6 and all(parameters in found for parameters in expected)


def test_the_study_of_the_newest_release_opens_whole_and_is_reused():
    script = copy_study("e1408b81").partition("found =")[0]
    expected = sorted(json.loads(Path("parameters.json").read_text()))
    assert sorted(run.parameters.tolist() for run in rs.load("runs.json")) == expected
    with warnings.catch_warnings():
        # Another version of Python cannot compare the fingerprints, and warns.
        warnings.simplefilter("ignore")
        assert "resuming: 4 of 4" in said(run(script))


def test_the_runs_of_a_release_are_not_reused_for_another_loss():
    script = copy_study("41dffe74").partition("found =")[0]
    text = said(run(script.replace("x @ x / 2", "x @ x / 3")))
    assert "resuming: 0 of 4" in text and "the loss gives other results" in text


def study(*, power=1, l2=0.5, shifts=(0, 0), is_rewritten=False, **options):
    shifts = np.array(shifts)

    def gradient(x, rows, step):
        return LOGISTIC.gradient(x, rows) + (step > 6) * (l2 + shifts[1])

    def rewritten(x, rows, step):
        return (step > 6) * (l2 + shifts[1]) + LOGISTIC.gradient(x, rows) * power

    problem = LOGISTIC.problem(gradient=rewritten if is_rewritten else gradient)
    return train(problem, json="r.json", resume=True, **options)


@pytest.fixture
def upgraded(monkeypatch):
    """Saves two seeds, and then pretends that Python has another version.

    A rewritten function stands for the other bytecode.
    """
    runs = study(seeds=2)
    for module in (archive, candidates, code):
        monkeypatch.setattr(module, "VERSION", "2 cpython-399")
    return runs


def test_after_an_upgrade_old_and_new_seeds_stay_one_series(upgraded):
    with pytest.warns(UserWarning, match="another version"):
        runs = study(is_rewritten=True, seeds=3)
    assert "resuming: 2 of 3" in said(runs) and "and first steps" in said(runs)
    study(is_rewritten=True, algorithm="dsgd")
    assert sorted(rs.load("r.json").to_pandas(summary=True)["runs"]) == [1, 3]


@pytest.mark.parametrize(
    ("change", "text"),
    [
        ({"l2": 0.25}, "differs in l2 (0.25, not 0.5)"),
        ({"shifts": (0, 1)}, "differs in shifts"),
        ({"callback": lambda point: True}, "the callback differs"),
        ({"power": 2}, "the gradient gives other results"),
    ],
)
def test_after_an_upgrade_all_that_can_be_compared_still_is(upgraded, change, text):
    found = said(study(is_rewritten=True, **change))
    assert "resuming: 0 of 1" in found and text in found


def test_after_the_first_resume_code_is_compared_again(upgraded):
    with pytest.warns(UserWarning, match="another version"):
        study(is_rewritten=True, seeds=2)
    # This variable is new, so only the fingerprint of the last call can show its change.
    found = said(study(is_rewritten=True, power=1.0, seeds=2))
    assert "resuming: 0 of 2" in found and "since these runs were last resumed" in found


def save_as_early_versions_did(run):
    path, data = (
        saved.SavedRuns("r.json").path(run.record),
        _wire.encoded(run._as_data()),
    )
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(hashlib.sha256(data).digest() + data)


def test_old_runs_of_two_variants_are_not_mixed_up():
    for gradient in (lambda x, rows: x + 1, lambda x, rows: x + 2):
        save_as_early_versions_did(train(LOGISTIC.problem(gradient=gradient))[0])
    assert "cannot be told apart" in said(study())


def test_runs_of_another_method_are_not_reused_and_the_cause_is_named():
    (old,) = train(LOGISTIC.problem(), algorithm="backup-workers")
    del old.record["identity"]["methods"]
    save_as_early_versions_did(old)
    options = {"algorithm": "backup-workers", "json": "r.json", "resume": True}
    text = said(train(LOGISTIC.problem(), seeds=2, **options))
    assert "resuming: 0 of 2" in text and "method for dropped gradients" in text
