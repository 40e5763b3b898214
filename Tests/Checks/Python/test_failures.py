"""Whatever goes wrong, the caller gets an exception or a status, and the next run works."""

import ctypes
import itertools
import json
import os
import signal
import threading
import traceback

import numpy as np
import pytest
from relaxed_sgd import _library as c
from relaxed_sgd._job import Job
from support import SHORT, Logistic, native, script, train

LOGISTIC = Logistic()
# 160,000 gradients.
LONG = {"epochs": 10_000, "evaluations_per_epoch": 0}
on_both_clocks = pytest.mark.parametrize("run", [train, native])


@pytest.fixture(autouse=True)
def leaves_nothing_behind():
    expected = train(LOGISTIC.problem())[0].parameters
    threads = threading.enumerate()
    yield
    assert threading.enumerate() == threads
    assert np.array_equal(train(LOGISTIC.problem())[0].parameters, expected)


@pytest.fixture
def cancelled(monkeypatch):
    """An event that is set when a job is cancelled.

    Workers wait for it, so that they cannot run on while the failing thread has no core.
    """
    event, cancel = threading.Event(), Job.cancel

    def cancel_and_tell(job):
        cancel(job)
        event.set()

    monkeypatch.setattr(Job, "cancel", cancel_and_tell)
    return event


@on_both_clocks
@pytest.mark.parametrize(
    "algorithm", ["gradient-aggregation", "asgd", "dsgd", "diloco"]
)
@pytest.mark.parametrize("kind", [KeyError, SystemExit])
def test_an_exception_reaches_the_caller_with_its_traceback(
    run, algorithm, kind, cancelled
):
    calls, error = itertools.count(), kind("mine")

    def failing(x, indices):
        call = next(calls)
        if call == 5:
            raise error
        if call > 5:
            cancelled.wait()
        return LOGISTIC.gradient(x, indices)

    with pytest.raises(kind) as caught:
        run(
            LOGISTIC.problem(gradient=failing),
            algorithm=algorithm,
            workers=4,
            **LONG,
        )
    assert caught.value is error
    assert traceback.extract_tb(error.__traceback__)[-1].name == "failing"
    # Each of the other three threads may have begun one more gradient.
    assert next(calls) <= (6 + 3 if run is native else 6)


@on_both_clocks
@pytest.mark.parametrize("good_calls", [0, 1])
def test_an_exception_in_the_loss_reaches_the_caller(run, good_calls):
    losses = iter([1.0] * good_calls)
    with pytest.raises(StopIteration):
        run(LOGISTIC.problem(loss=lambda x: next(losses)))


@on_both_clocks
def test_ctrl_c_ends_the_run(run, cancelled):
    calls = itertools.count()

    def gradient(x, indices):
        call = next(calls)
        if call == 20:
            os.kill(os.getpid(), signal.SIGINT)
        if call >= 20 and run is native:
            cancelled.wait()
        return LOGISTIC.gradient(x, indices)

    # A shell starts background jobs with Ctrl-C ignored.
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            run(LOGISTIC.problem(gradient=gradient), **LONG)
    finally:
        signal.signal(signal.SIGINT, previous)
    assert next(calls) <= (21 + 1 if run is native else 21)


def test_the_json_file_keeps_the_runs_before_an_exception(tmp_path):
    calls = iter(range(2 * 16 + 5))
    problem = LOGISTIC.problem(
        gradient=lambda x, indices: np.full(6, next(calls) / 100)
    )
    with pytest.raises(StopIteration):
        train(problem, seeds=4, json=tmp_path / "runs.json")
    records = json.loads((tmp_path / "runs.json").read_text())["runs"]
    assert [record["status"] for record in records] == ["completed"] * 2


def test_ctrl_c_at_any_moment_leaves_no_thread():
    script("""
        import signal
        data = Logistic()
        cases = [(train, data.problem()), (native, data.problem()), (train, (data.a, data.y))]
        for run, problem in cases:
            run(problem)
        threads = thread_count()
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        for k in range(1, 61):
            run, problem = cases[k % 3]
            try:
                # It repeats, because Python drops an exception within a finalizer.
                signal.setitimer(signal.ITIMER_REAL, k * k * 1e-5, 10)
                run(problem, epochs=10**9, algorithm="asgd", evaluations_per_epoch=0)
            except KeyboardInterrupt:
                signal.alarm(0)
            else:
                raise AssertionError(f"run {k} has swallowed the interruption")
        assert settled_thread_count(threads) <= threads
    """)


@on_both_clocks
@pytest.mark.parametrize(
    "result",
    [
        np.ones(5),
        np.ones((6, 1)),
        1.0,
        None,
        "text",
        np.ones(6, complex),
        (1.0, np.ones(6)),
    ],
    ids=["short", "column", "number", "none", "text", "complex", "pair"],
)
@pytest.mark.filterwarnings("ignore:Creating an ndarray from ragged")
def test_a_wrong_gradient_is_an_error(run, result):
    with pytest.raises(ValueError, match="^gradient: found"):
        run(LOGISTIC.problem(gradient=lambda x, indices: result))


@pytest.mark.parametrize("result", [None, np.ones(2), {"accuracy": 1}, {"loss": "low"}])
def test_a_wrong_loss_is_an_error(result):
    with pytest.raises(ValueError, match="^loss"):
        train(LOGISTIC.problem(loss=lambda x: result))


@on_both_clocks
@pytest.mark.parametrize("value", [np.nan, np.inf, 1e300])
def test_a_gradient_that_is_not_finite_diverges(run, value):
    runs = run(LOGISTIC.problem(gradient=lambda x, indices: np.full(6, value)))
    assert (runs[0].status, runs[0].loss) == ("diverged", np.inf)
    assert "diverged" in str(runs)


def test_a_loss_of_nan_diverges():
    problem = LOGISTIC.problem(loss=lambda x: np.nan if x.any() else 1)
    assert train(problem)[0].status == "diverged"


def test_x_cannot_be_changed():
    with pytest.raises(ValueError, match="read-only"):
        train(LOGISTIC.problem(gradient=lambda x, indices: x.__imul__(2)))


def test_a_second_reply_and_a_closed_job_are_errors():
    def take():
        while (result := job.take(c.ANY_RANK, 1, request)) == c.TIMEOUT:
            pass
        return result

    request = c.CRequest()
    with Job() as job:
        job.start(["train", f"--algorithm={SHORT['algorithm']}"], LOGISTIC.problem())
        assert take() == c.OK
        assert request.kind == c.LOSS
        job.reply_figures(request, {"loss": 1})
        with pytest.raises(ValueError):
            job.reply_figures(request, {"loss": 1})
        assert take() == c.OK
        ctypes.memset(request.gradient, 0, 6 * 4)
        answered = c.CRequest.from_buffer_copy(request)
        job.reply_and_take(c.ANY_RANK, 0, request)
        with pytest.raises(ValueError):
            job.reply_and_take(c.ANY_RANK, 0, answered)
    for call in (job.progress, job.has_ended, lambda: job.take(0, 0, request)):
        with pytest.raises(RuntimeError):
            call()


def test_a_child_can_train_after_a_fork_between_runs():
    script("""
        import multiprocessing
        codec, x = rs.Codec("bf16"), np.ones(3)
        def work(seed):
            return train(Logistic().problem(), seed=seed)[0], codec.encode(x)
        expected, message = work(2)
        with multiprocessing.get_context("fork").Pool(1) as pool:
            found, encoded = pool.apply(work, [2])
        assert np.array_equal(found.parameters, expected.parameters) and encoded == message
    """)


def test_a_fork_during_a_run_fails_only_in_the_child():
    printed = script("""
        import os
        data, parent = Logistic(), os.getpid()
        def gradient(x, indices, rank, step):
            if (rank, step) == (0, 2) and os.fork():
                assert os.wait()[1] == 0
            return data.gradient(x, indices)
        try:
            found = train(data.problem(gradient=gradient))[0].parameters
        except RuntimeError:
            assert os.getpid() != parent
            print("child refused")
        else:
            assert np.array_equal(found, train(data.problem())[0].parameters)
            print("parent finished")
    """)
    assert printed.splitlines() == ["child refused", "parent finished"]


def test_200_runs_leak_neither_threads_nor_memory():
    script("""
        import os
        def resident():
            return int(open("/proc/self/statm").read().split()[1]) * os.sysconf("SC_PAGESIZE")
        def failing(x, indices):
            raise KeyError
        # A single leaked vector in each run would add up to 16 MB.
        x0 = np.zeros(20_000)
        good = rs.Problem(x0, rows=16, gradient=lambda x, _: x - 1, loss=lambda x: x[0])
        bad = rs.Problem(x0, rows=16, gradient=failing, loss=lambda x: x[0])
        def runs(count):
            for k in range(count):
                try:
                    (train, native)[k % 2](bad if k % 5 == 0 else good)
                except KeyError:
                    pass
        first = thread_count()
        runs(40)
        memory = resident()
        runs(200)
        assert settled_thread_count(first) <= first, (first, thread_count())
        assert resident() - memory < 8e6, resident() - memory
    """)
