"""Real workers get the caller's settings, and compute on one core each."""

import contextlib
import contextvars
import threading

import numpy as np
import pytest
import relaxed_sgd as rs
import threadpoolctl
import torch
from relaxed_sgd import _serving
from relaxed_sgd._studies import watch
from support import SHORT, Logistic, native, script
from torch import nn

LOGISTIC = Logistic()
ASGD = {**SHORT, "algorithm": "asgd"}
VERBS = pytest.mark.parametrize("verb", [rs.train, rs.staleness])


def seen_by_workers(look, verb=rs.train):
    seen = set()

    def gradient(x, indices, rank):
        if rank >= 0:
            assert threading.current_thread() is not threading.main_thread()
            seen.add(look())
        return LOGISTIC.gradient(x, indices)

    verb(LOGISTIC.problem(gradient=gradient), **ASGD)
    return seen


@VERBS
def test_autocast_reaches_the_workers(verb):
    torch.manual_seed(1)
    x, model, types = torch.randn(64, 5), nn.Linear(5, 3), set()
    model.register_forward_hook(lambda *call: types.add(call[2].dtype))
    problem = rs.TorchProblem(model, nn.CrossEntropyLoss(), (x, x[:, :3].argmax(1)))
    options = {**ASGD, "workers": 1}
    expected = verb(problem, **options)[0].parameters
    types.clear()
    with torch.autocast("cpu", torch.bfloat16):
        found = verb(problem, **options)[0].parameters
    assert types == {torch.bfloat16}
    # With the cache of autocast, all gradients would be those of the initial weights.
    assert np.allclose(found, expected, atol=0.02)


@VERBS
def test_numpy_raises_on_workers_as_the_caller_asked(verb):
    problem = LOGISTIC.problem(gradient=lambda x, rows: np.ones(6) / np.zeros(6))
    with np.errstate(divide="raise"), pytest.raises(FloatingPointError):
        verb(problem, **ASGD)


def test_context_variables_reach_the_workers():
    variable = contextvars.ContextVar("variable", default="default")
    variable.set("of the caller")
    assert seen_by_workers(variable.get) == {"of the caller"}


def test_the_default_device_reaches_the_workers():
    with torch.device("meta"):
        assert seen_by_workers(lambda: torch.empty(1).device.type) == {"meta"}


def test_workers_flush_denormals_if_the_caller_does():
    def is_flushed():
        return bool(np.float32(1e-30) * np.float32(1e-10) == 0)

    assert seen_by_workers(is_flushed) == {False}
    is_supported = torch.set_flush_denormal(True)
    try:
        assert seen_by_workers(is_flushed) == {is_supported}
    finally:
        torch.set_flush_denormal(False)


def test_the_contexts_of_jax_reach_the_workers():
    script("""
        import jax
        def gradient(x, indices):
            assert jax.numpy.ones(1).dtype == np.float64
            assert jax.config.jax_default_matmul_precision == "highest"
            return x + 1
        with jax.enable_x64(True), jax.default_matmul_precision("highest"):
            native(Logistic().problem(gradient=gradient))
    """)


class SharedPool:
    """A library that has one thread count for the whole process, as OpenBLAS does."""

    filepath, num_threads = "shared", 3

    def set_num_threads(self, count):
        self.num_threads = count


@pytest.fixture
def counts(monkeypatch):
    """A function that returns the thread counts of all libraries. None starts at 1."""
    controller = threadpoolctl.ThreadpoolController()
    before = torch.get_num_threads()
    torch.set_num_threads(3)
    with controller.limit(limits=3):
        pools = [*controller.lib_controllers, SharedPool()]
        monkeypatch.setattr(controller, "lib_controllers", pools)
        monkeypatch.setattr(threadpoolctl, "ThreadpoolController", lambda: controller)
        yield lambda: (torch.get_num_threads(), *(pool.num_threads for pool in pools))
    torch.set_num_threads(before)


@VERBS
def test_each_worker_computes_on_one_thread(verb, counts):
    before = counts()
    assert seen_by_workers(counts, verb) == {(1,) * len(before)}
    assert counts() == before


def test_the_caller_gets_its_counts_back_after_an_exception(counts):
    before = counts()
    with pytest.raises(ZeroDivisionError):
        seen_by_workers(lambda: 1 / 0)
    assert counts() == before


def test_calls_that_overlap_keep_the_limit_until_the_last_one_ends(counts):
    has_begun, has_ended, seen = threading.Event(), threading.Event(), set()

    def of_the_second(x, indices):
        has_begun.set()
        has_ended.wait()
        seen.add(counts()[-1])
        return x + 1

    problem = LOGISTIC.problem(gradient=of_the_second)
    second = threading.Thread(target=native, args=(problem,))

    def of_the_first(x, indices):
        if second.ident is None:
            second.start()
        has_begun.wait()
        return x + 1

    try:
        native(LOGISTIC.problem(gradient=of_the_first), workers=1)
    finally:
        has_ended.set()
    second.join()
    assert seen == {1} and counts()[-1] == 3


@pytest.mark.parametrize("is_old", [False, True])
def test_resume_checks_a_run_with_the_threads_that_made_it(
    is_old, tmp_path, monkeypatch
):
    def gradient(x, indices):
        # This stands for a sum whose rounding depends on the number of threads.
        return x + torch.get_num_threads()

    def study():
        problem = LOGISTIC.problem(gradient=gradient)
        return native(problem, workers=1, json=tmp_path / "r.json", resume=True)

    with contextlib.ExitStack() as stack:
        stack.callback(torch.set_num_threads, torch.get_num_threads())
        torch.set_num_threads(3)
        with monkeypatch.context() as patch:
            if is_old:
                witness = watch.Witness
                patch.setattr(
                    _serving._threads, "one_core", lambda: contextlib.ExitStack
                )
                patch.setattr(watch, "Witness", lambda *old, **new: witness(*old))
            study()
        text = " ".join(str(study()).split())
    assert "resuming: 1 of 1" in text and "and first steps" in text
