"""Runs are resumed, pooled and shared out only if they compute the same."""

import argparse
import functools
import importlib
import itertools
import json
import os
import random
import sys
import time
from pathlib import Path

import joblib
import numpy as np
import pytest
import relaxed_sgd as rs
from launchers import finish, start
from relaxed_sgd._fingerprint import fingerprint
from support import Logistic, command, native, train

LOGISTIC = Logistic()
pytestmark = pytest.mark.filterwarnings("error::UserWarning")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    hide(1)


def hide(value):
    np.save("hidden.npy", value)


def hidden():
    """A value that no fingerprint sees."""
    return float(np.load("hidden.npy"))


def resume(problem, **options):
    return train(problem, json="r.json", resume=True, **options)


def said(runs):
    return " ".join(str(runs).split())


def bits(runs):
    return [run.parameters.tobytes() for run in runs]


def penalised(l2):
    return LOGISTIC.problem(gradient=lambda x, i: LOGISTIC.gradient(x, i) + l2() * x)


async def rare(worker):
    async for step in worker.steps():
        worker.x -= 0.1 * await worker.backward()
        if step % 6 == 5:
            worker.x = await worker.mean(worker.x) * hidden()


class Scaled:
    def encode(self, array):
        return array.tobytes()

    def decode(self, data):
        return np.frombuffer(data, np.float32) * hidden()


@pytest.mark.parametrize(
    ("part", "problem", "options"),
    [
        ("the gradient", penalised(hidden), {}),
        ("the gradient", penalised(hidden), {"compute": None, "seed": 3}),
        (
            "the gradient",
            penalised(hidden),
            {"compute": None, "clock": None, "algorithm": "hogwild", "workers": 1},
        ),
        (
            "the gradient",
            penalised(hidden),
            {"step_size": None, "tune": "step-size:trials=2"},
        ),
        ("the loss", LOGISTIC.problem(loss=lambda x: LOGISTIC.loss(x) + hidden()), {}),
        ("rare", LOGISTIC.problem(), {"algorithm": rare}),
        ("rare", (LOGISTIC.a, LOGISTIC.y), {"algorithm": rare, "epochs": 2}),
        (
            "Scaled",
            LOGISTIC.problem(),
            {"algorithm": "diloco:period=6", "codec": Scaled()},
        ),
        ("schedule", LOGISTIC.problem(), {"step_size": lambda step: hidden() / 2}),
    ],
)
def test_a_change_that_only_behaviour_shows_is_named(part, problem, options):
    first = resume(problem, **options)
    assert "resuming: 1 of 1" in said(resume(problem, **options))
    hide(0.5)
    second = resume(problem, **options)
    assert f"not resumed: {part} gives other results" in said(second)
    assert second[0].loss == train(problem, **options)[0].loss != first[0].loss
    assert bits(rs.load("r.json")) == bits(first + second)


def test_a_change_makes_only_its_own_series_again():
    options = {"algorithm": ["dsgd", rare], "workers": [2, 3], "seeds": 2, "epochs": 2}
    resume(LOGISTIC.problem(), **options)
    hide(0.5)
    assert "resuming: 4 of 8" in said(resume(LOGISTIC.problem(), **options))


@pytest.mark.parametrize(
    ("problem", "options"),
    [
        (LOGISTIC.problem(loss=lambda x: LOGISTIC.loss(x) + hidden()), {}),
        (LOGISTIC.problem(), {"step_size": lambda step: hidden() ** (step // 7)}),
        (penalised(hidden), {}),
    ],
)
def test_seeds_with_another_loss_schedule_or_gradient_are_not_pooled(problem, options):
    def study(seed, l2):
        hide(l2)
        return train(problem, seed=seed, json=f"{seed}.json", **options)

    runs = study(1, 0.1) + study(2, 0.1) + study(3, 0.9)
    assert runs.to_pandas(summary=True)["runs"].tolist() == [2, 1]
    assert (
        command("report", "1.json", "2.json", "3.json", "--out=r.csv").returncode == 0
    )
    with open("r.csv") as table:
        assert len(table.readlines()) == 3


def test_seeds_of_one_file_without_resume_are_pooled_by_their_first_steps():
    for value, seed in [(1, 1), (0.5, 2), (1, 3)]:
        hide(value)
        runs = train(LOGISTIC.problem(), algorithm=rare, seed=seed, json="r.json")
        assert ("not averaged" in said(runs)) == (seed == 2)
    assert sorted(rs.load("r.json").to_pandas(summary=True)["runs"]) == [1, 2]


def test_new_seeds_join_the_saved_ones_that_compute_the_same():
    for value, seeds in [(1, [1, 2]), (0.5, [3]), (0.5, [4]), (1, [5])]:
        hide(value)
        resume(penalised(hidden), seeds=seeds)
    summary = json.loads(Path("r.json").read_text())["summary"]
    assert [own["seeds"] for own in summary] == [[1, 2, 5], [3, 4]]


def test_a_call_without_resume_overwrites_only_an_equal_run():
    for value in (1, 0.5, 0.5):
        hide(value)
        train(penalised(hidden), json="r.json")
    assert len(set(bits(rs.load("r.json")))) == len(rs.load("r.json")) == 2


@pytest.mark.parametrize(("run", "late"), [(train, 299), (native, 5)])
def test_every_step_size_is_compared(run, late, monkeypatch):
    def schedule(step):
        return 0.1 * (float(os.getenv("DECAY")) if step >= late else 1)

    def study(decay):
        monkeypatch.setenv("DECAY", decay)
        options = {"epochs": None, "steps": late + 1, "json": "r.json", "resume": True}
        return said(run(LOGISTIC.problem(), step_size=schedule, **options))

    study("0.9")
    assert "1 had the same settings, fingerprint, step sizes" in study("0.9")
    assert "it returns other step sizes than in the saved run" in study("0.1")


def test_the_note_names_only_what_was_compared():
    def note(run, data, **options):
        for _ in range(2):
            runs = run(data, json="r.json", resume=True, **options)
        return (
            said(runs)
            .partition("1 had the same settings")[2]
            .removesuffix(" (of one seed in each series)")
        )

    problem = LOGISTIC.problem()
    assert note(train, problem) == ", fingerprint, first evaluation and first steps"
    assert note(native, problem) == ", fingerprint and first evaluation"
    assert note(train, (LOGISTIC.a, LOGISTIC.y)) == " and data"
    random_loss = LOGISTIC.problem(loss=lambda x: random.random())
    assert note(train, random_loss) == ", fingerprint and first steps"


@pytest.mark.parametrize("in_code", [False, True])
def test_one_keyword_overrules_a_mismatch_and_the_record_says_so(in_code):
    def study(size, seeds, **options):
        hide(size)
        problem = penalised((lambda: size) if in_code else hidden)
        return resume(problem, seeds=seeds, **options)

    first = study(0.1, 2)
    with pytest.warns(UserWarning, match="pooled .* 2 of 3 seeds"):
        runs = study(0.9, 3, ignore_mismatch=True)
    assert bits(runs)[:2] == bits(first) and "resuming: 2 of 3" in said(runs)
    loaded = rs.load("r.json")
    assert bits(loaded) == bits(runs)
    assert loaded.to_pandas(summary=True)["runs"].tolist() == [3]
    reason = (
        "size (now 0.9, saved 0.1)" if in_code else "the gradient gives other results"
    )
    assert [reason in "".join(run.notes) for run in loaded] == [True, True, False]
    assert all("has pooled" in "".join(run.notes) for run in loaded)
    with pytest.warns(UserWarning, match="pooled .* 2 of 3 seeds"):
        assert bits(study(0.9, 3, ignore_mismatch=True)) == bits(runs)
    assert "resuming: 1 of 3" in said(study(0.9, 3))
    with pytest.raises(ValueError, match="^ignore_mismatch: found 'yes'"):
        study(0.9, 3, ignore_mismatch="yes")


def decaying(decay, *, is_refactored=False, **options):
    def lr(step):
        return 0.1 * decay**step

    def gradient(x, rows):
        return LOGISTIC.gradient(x, rows)

    if is_refactored:

        def gradient(x, rows):
            return 1 * LOGISTIC.gradient(x, rows)

    return resume(LOGISTIC.problem(gradient=gradient), step_size=lr, **options)


def test_an_override_takes_the_closest_run_and_names_every_difference():
    slow, fast = decaying(0.99), decaying(0.95)
    runs = decaying(0.99, is_refactored=True, ignore_mismatch=True)
    assert bits(runs) == bits(slow) != bits(fast)
    assert "gradient()" in said(runs) and "lr differs" not in said(runs)
    runs = decaying(0.9, is_refactored=True, ignore_mismatch=True)
    assert bits(runs) == bits(fast)
    assert "gradient()" in said(runs) and "decay (now 0.9, saved 0.95)" in said(runs)


def test_an_override_leaves_the_saved_runs_as_they_are():
    def files():
        return {path: path.read_bytes() for path in Path("r.json.runs").iterdir()}

    first, before = decaying(0.95, seeds=2), files()
    assert bits(decaying(0.99, seeds=2, ignore_mismatch=True)) == bits(first)
    assert files() == before and bits(rs.load("r.json")) == bits(first)
    other = decaying(0.99, seeds=2)
    assert "decay (0.99, not 0.95)" in said(other)
    loaded = rs.load("r.json")
    assert loaded.to_pandas(summary=True)["runs"].tolist() == [2, 2]
    assert "ignore_mismatch" not in said(loaded)
    again = decaying(0.95, seeds=2)
    assert "resuming: 2 of 2" in said(again) and bits(again) == bits(first)


def test_an_override_warns_if_it_pools_saved_runs_of_different_code():
    decaying(0.95, seeds=2)
    decaying(0.99, seeds=1)
    with pytest.warns(UserWarning, match="pooled .* 2 of 2 seeds"):
        decaying(0.99, seeds=2, is_refactored=True, ignore_mismatch=True)


def test_a_trial_leaves_counters_generators_and_results_alone(capsys):
    def study(**options):
        calls, log, visits = 0, [], np.zeros(64)
        rng, totals = np.random.default_rng(1), {"rows": 0}

        def gradient(x, rows):
            nonlocal calls
            calls += 1
            visits[rows] += 1
            totals["rows"] += len(rows)
            log.append(calls)
            print(calls)
            return x + rng.random() + np.random.random()

        np.random.seed(1)
        runs = train(
            LOGISTIC.problem(gradient=gradient), algorithm=["dsgd", rare], **options
        )
        draws = rng.random(), np.random.random()
        return bits(runs), calls, log, list(visits), totals, draws, capsys.readouterr()

    plain = study()
    assert study(json="r.json") == plain
    with pytest.warns(RuntimeWarning, match="keeps state"):
        assert study(json="r.json", resume=True)[:3] == (plain[0], 0, [])


@pytest.mark.parametrize("options", [{"seed": 2}, {"json": "r.json", "jobs": 1}])
def test_there_is_no_needless_trial(options, capsys):
    train(penalised(lambda: sys.stderr.write(".")), **options)
    assert capsys.readouterr().err == "." * 16


def test_a_callback_counts_if_it_can_stop_a_run():
    def study(callback):
        return resume(LOGISTIC.problem(), evaluate_every=1, callback=callback)

    def until(limit):
        return lambda point: point["updates"] >= limit

    def log(point):
        print(point)

    study(until(6))
    changed = study(until(7))
    assert changed[0].record["updates"] == 7
    assert "the callback differs in limit (7, not 6)" in said(changed)
    assert "resuming: 1 of 1" in said(study(until(7)))
    assert study(None)[0].status == "completed"
    assert "resuming: 1 of 1" in said(study(log))


def test_a_callback_that_only_stops_leaves_all_first_steps_in_the_witness():
    def gradient(x, rows, step):
        return x + (hidden() if step == 2 else 1)

    problem = LOGISTIC.problem(gradient=gradient)
    options = {"evaluate_every": 1, "callback": lambda point: point["updates"] > 5}
    resume(problem, **options)
    hide(0.5)
    assert "the gradient gives other results" in said(resume(problem, **options))


def test_only_the_values_that_are_read_count():
    def study(l2, late, out):
        args, began = argparse.Namespace(l2=l2, out=out), time.time()
        config, log = {"late": late, "out": out}, [out]

        async def loop(worker):
            async for step in worker.steps():
                worker.x -= await worker.mean(await worker.backward())
                worker.x *= config["late"] if step == 7 else 1 - args.l2
                log.append(time.time() - began)

        return said(resume(LOGISTIC.problem(), algorithm=loop))

    study(0.1, 1, "a")
    assert "resuming: 1 of 1" in study(0.1, 1, "b")
    assert "loop differs in args.l2 (0.2, not 0.1)" in study(0.2, 1, "b")
    assert "loop differs in config.late (2, not 1)" in study(0.2, 2, "b")


def test_a_fingerprint_looks_into_the_wrappers_of_jax():
    jax = pytest.importorskip("jax")

    def of(wrap, l2):
        return fingerprint(wrap(functools.partial(lambda x, l2: l2 * x, l2=l2)))

    for wrap in (jax.grad, lambda f: jax.jit(jax.vmap(f))):
        assert of(wrap, 0.1) == of(wrap, 0.1) != of(wrap, 0.9)


SETTINGS = """
CONFIG, CALLS = {"l2": 0.1}, [0]
class Late:
    factor = 1
def gradient(x, rows, step):
    CALLS[0] += 1
    return CONFIG["l2"] * x + rows[0] / 64 * (Late.factor if step == 7 else 1)
"""


@pytest.fixture(scope="module")
def importable(tmp_path_factory):
    folder = tmp_path_factory.mktemp("modules")
    (folder / "settings.py").write_text(SETTINGS)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        # The processes of earlier tests have another path.
        joblib.externals.loky.get_reusable_executor().shutdown()
        yield


@pytest.fixture
def settings(importable):
    yield importlib.import_module("settings")
    del sys.modules["settings"]


def test_a_module_that_is_passed_to_a_helper_counts(settings):
    def helper(module):
        return module.CONFIG["l2"]

    problem = penalised(lambda: helper(settings))
    resume(problem)
    settings.CONFIG.update(l2=0.9)
    assert "settings.CONFIG.l2 (0.9, not 0.1)" in said(resume(problem))


def test_other_processes_make_the_runs_of_an_unchanged_module(settings):
    problem = LOGISTIC.problem(gradient=settings.gradient)
    runs = train(problem, seeds=4, jobs=2)
    assert settings.CALLS == [0] and bits(runs) == bits(train(problem, seeds=4))


@pytest.mark.parametrize("backend", ["loky", "threading"])
def test_the_global_generators_give_the_same_bits_everywhere(backend):
    problem = LOGISTIC.problem(
        gradient=lambda x, rows: x + np.random.random() - random.random()
    )
    with joblib.parallel_config(backend):
        two = bits(train(problem, seeds=4, jobs=2))
    assert two == bits(train(problem, seeds=4)) and len(set(two)) == 4
    assert two == bits(train(problem, seeds=4, compute=None))


def test_threads_that_share_a_generator_are_not_deterministic():
    def is_deterministic(l2):
        return native(penalised(l2), algorithm="dsgd")[0].record["deterministic"]

    assert is_deterministic(lambda: 0) and not is_deterministic(random.random)


@pytest.mark.parametrize(
    ("change", "text"),
    [
        (lambda s: s.CONFIG.update(l2=0.9), r"settings.CONFIG.l2 \(0.1, not 0.9\)"),
        (lambda s: setattr(s.Late, "factor", 2), r"settings.Late.factor \(1, not 2\)"),
    ],
)
def test_jobs_have_the_results_of_a_changed_module(change, text, settings):
    change(settings)
    problem = LOGISTIC.problem(gradient=settings.gradient)
    with pytest.warns(UserWarning, match=text):
        runs = resume(problem, seeds=2, jobs=2)
    assert bits(runs) == bits(train(problem, seeds=2)) == bits(rs.load("r.json"))


def test_jobs_have_the_results_of_a_changed_package():
    problem = LOGISTIC.problem(
        gradient=lambda x, rows: x + np.get_printoptions()["precision"]
    )
    with (
        np.printoptions(precision=1),
        pytest.warns(UserWarning, match="process, the gradient"),
    ):
        assert bits(train(problem, seeds=2, jobs=2)) == bits(train(problem, seeds=2))


def test_jobs_can_be_overruled():
    problem = LOGISTIC.problem(gradient=lambda x, rows: x + os.urandom(1)[0])
    with joblib.parallel_config("threading"):
        runs = train(problem, seeds=2, jobs=2, ignore_mismatch=True)
    assert all("ignore_mismatch=True" in run.notes[-1] for run in runs)


def test_jobs_have_the_results_of_a_generator_that_runs_share():
    def study(jobs):
        rng = np.random.default_rng(1)
        return bits(train(penalised(lambda: rng.random()), seeds=2, jobs=jobs))

    with pytest.warns(UserWarning, match="repeated run"):
        assert study(2) == study(1)


PROCESSES = """
import time, relaxed_sgd as rs
from support import Logistic
T0, EVERY, L2, LOGISTIC = 0, 1, 0, Logistic()
async def loop(worker):
    async for step in worker.steps():
        worker.x -= await worker.mean(await worker.backward()) + L2 * worker.x
        shown = step % EVERY, time.time() - T0
def train(**options):
    runs = rs.train(LOGISTIC.problem(), algorithm=loop, batch_size=4, steps=5, clock="mpi", **options)
    print(*str(runs).split(), flush=True)
train(json="r.json", resume=True)
T0 = rs.process(); train(json="r.json", resume=True)
EVERY += rs.process(); train()
LOGISTIC.a *= 1 + 2e-7 * rs.process(); train()
LOGISTIC = Logistic(); L2 += rs.process(); train(ignore_mismatch=True, json="r.json")
print(rs.process() or rs.load("r.json")[-1].notes, flush=True); train()
"""


def test_under_mpi_another_value_is_an_error_only_if_it_acts():
    status, output, errors = finish(start("mpich", 2, "-c", PROCESSES))
    same, timed, harmless, rounded, _, overruled = output.splitlines()[:6]
    assert "process 1" not in same
    assert "loop differs in T0" in timed and "resuming: 1 of 1" in timed
    assert "EVERY (2, not 1), but the first steps agree" in harmless
    assert "UserWarning: process 1: loop differs in EVERY" in errors
    assert (
        "the problem differs in gradient.a, but" in rounded
        and "only by rounding" in rounded
    )
    assert "ignore_mismatch=True has overruled a check: process 1" in overruled
    assert status != 0 and "ValueError: process 1: loop differs" in errors
    assert "L2 (1, not 0)" in errors


@pytest.mark.parametrize("make", [iter, itertools.cycle, lambda all: (k for k in all)])
def test_no_trial_takes_items_from_an_iterator(make):
    def study(**options):
        items = make(range(99))
        problem = LOGISTIC.problem(gradient=lambda x, rows: x + next(items))
        return bits(train(problem, seeds=[2, 3], **options)), next(items)

    plain = study()
    assert study(json="r.json") == plain
    assert study(json="r.json", resume=True)[0] == plain[0]
    with pytest.warns(UserWarning, match="reads an iterator"):
        assert study(jobs=2) == plain
