"""Saving and checking runs changes neither them nor the user's objects."""

import itertools
import logging
import mmap
import os
import queue
import random
import tempfile
import threading
import time
from pathlib import Path

import joblib
import numpy as np
import pytest
import torch
from relaxed_sgd._inspection import sandbox
from support import Logistic, native, train
from support import script as in_new_process

LOGISTIC = Logistic()


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def said(runs):
    return " ".join(str(runs).split())


# Each kind of state gives a function that changes it and returns a number, and one that shows it.
def large_array():
    momentum = np.zeros(36 << 18, np.float32)

    def advance():
        momentum[-1] += 1
        return momentum[-1]

    return advance, lambda: float(momentum[-1])


class Counter:
    __slots__ = ("count",)


def slots():
    counter = Counter()
    counter.count = 0

    def advance():
        counter.count += 1
        return counter.count

    return advance, lambda: counter.count


def generator():
    rng = np.random.default_rng(1)
    return lambda: rng.random(), lambda: str(rng.bit_generator.state)


def tensor():
    total = torch.zeros(1)
    return lambda: total.add_(1).item(), total.item


def iterator():
    items = iter(range(9999))
    return lambda: next(items), items.__length_hint__


def filled_queue():
    items = queue.Queue()
    for item in range(200):
        items.put(item)
    return lambda: items.get(), items.qsize


def global_generator():
    return lambda: np.random.random(), lambda: None


KINDS = [
    large_array,
    slots,
    generator,
    tensor,
    iterator,
    filled_queue,
    global_generator,
]
CALLS = []


async def loop(worker):
    async for _ in worker.steps():
        CALLS.append(("loop", worker.rank))
        worker.x -= worker.step_size * await worker.mean(await worker.backward())


def script(number, **options):
    """Draws a script and runs it. Also says whether its threads race."""
    draw = random.Random(number)
    kinds = [KINDS[number % len(KINDS)], *draw.sample(KINDS[1:], 2)]
    (of_gradient, of_loss, of_schedule), shown = zip(*(kind() for kind in kinds))

    def gradient(x, rows, rank, step):
        CALLS.append(("gradient", rank, step, rows.tolist()))
        return LOGISTIC.gradient(x, rows) + of_gradient() / 100

    def loss(x):
        CALLS.append(("loss",))
        return LOGISTIC.loss(x) + of_loss() / 100

    def schedule(step):
        CALLS.append(("schedule", step))
        return 1 / (2 + of_schedule())

    run, workers = [(train, 2), (native, 1), (native, 2)][number % 3]
    others = ["dsgd", loop] if run is train else ["dsgd"] * (workers > 1)
    CALLS.clear()
    before = [show() for show in shown]
    runs = run(
        LOGISTIC.problem(gradient=gradient, loss=loss),
        algorithm=["gradient-aggregation", *draw.sample(others, len(others) > 0)],
        step_size=draw.choice([0.1, schedule]),
        seeds=draw.choice([1, 2]),
        workers=workers,
        evaluate_every=4,
        **options,
    )
    after = [show() for show in shown]
    if run is native and workers > 1:
        return runs, (sorted(CALLS), None), before == after
    bits = [run.parameters.tobytes() for run in runs]
    return runs, (list(CALLS), bits, after), before == after


@pytest.mark.filterwarnings("ignore:saved runs may have other code")
@pytest.mark.parametrize("number", range(len(KINDS)))
def test_a_first_call_does_the_same_and_a_check_leaves_the_state(number):
    _, plain, _ = script(number)
    assert script(number, json="a.json")[1] == plain
    first, saved, _ = script(number, json="b.json", resume=True)
    assert saved == plain
    again, (calls, *_), is_untouched = script(number, json="b.json", resume=True)
    assert f"resuming: {len(first)} of {len(first)}" in said(again)
    assert calls == [] and is_untouched


def test_a_check_that_waits_for_a_thread_is_skipped_and_says_so():
    def study(**options):
        asked, ready = queue.Queue(), queue.Queue()

        def fill():
            for step in iter(asked.get, None):
                ready.put(step / 10)

        def gradient(x, rows, step):
            asked.put(step)
            return x + ready.get()

        problem = LOGISTIC.problem(gradient=gradient)
        (thread := threading.Thread(target=fill)).start()
        try:
            return train(problem, **options)
        finally:
            asked.put(None)
            thread.join()

    plain = study()[0].loss
    assert study(json="r.json")[0].loss == plain
    with pytest.warns(UserWarning, match="could not run: your code stalls"):
        resumed = study(json="r.json", resume=True)
    assert resumed[0].loss == plain
    assert "a check was skipped: your code stalls" in said(resumed)


def test_a_check_neither_moves_nor_writes_open_files(capfd):
    np.arange(99, dtype=np.uint8).tofile("rows")

    def study():
        with open("rows", "rb", 0) as rows, open("log", "ab", 0) as log:

            def gradient(x, indices):
                log.write(b".")
                os.write(2, b".")
                return x + rows.read(1)[0]

            problem = LOGISTIC.problem(gradient=gradient)
            runs = train(problem, json="r.json", resume=True)
            return said(runs), rows.tell(), log.tell()

    assert study()[1:] == (16, 16)
    note, *places = study()
    assert places == [0, 16] and "first evaluation and first steps" in note
    assert capfd.readouterr().err == "." * 16


def log(step):
    handler = logging.FileHandler("kept")
    handler.emit(logging.makeLogRecord({"msg": step}))
    handler.close()


def replace(step):
    with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as file:
        file.write(str(step))
    os.replace(file.name, "kept")


@pytest.mark.parametrize(
    "write",
    [
        lambda step: Path("kept").write_text(str(step)),
        lambda step: torch.save(step, "kept"),
        log,
        replace,
    ],
)
def test_a_check_leaves_checkpoints_and_logs_as_they_are(write):
    def gradient(x, rows, step):
        write(step)
        return x

    problem = LOGISTIC.problem(gradient=gradient)
    train(problem, json="r.json")
    content = Path("kept").read_bytes()
    with pytest.warns(UserWarning, match="could not run: your code writes to kept"):
        note = said(train(problem, json="r.json", resume=True))
    assert Path("kept").read_bytes() == content
    assert "resuming: 1 of 1" in note and "skipped: your code writes to kept" in note


def test_the_checks_of_jobs_add_no_line_to_a_new_log():
    problem = LOGISTIC.problem(gradient=lambda x, rows, step: log(step) or x)
    with (
        joblib.parallel_config("threading"),
        pytest.warns(UserWarning, match="jobs: a check was skipped"),
    ):
        train(problem, seeds=2, jobs=2)
    lines = Path("kept").read_text()
    Path("kept").unlink()
    train(problem, seeds=2)
    assert lines == Path("kept").read_text()


def test_a_check_may_use_temporary_files():
    def gradient(x, rows):
        with tempfile.TemporaryFile(), tempfile.NamedTemporaryFile():
            return x + 1

    problem = LOGISTIC.problem(gradient=gradient)
    train(problem, json="r.json")
    assert "and first steps" in said(train(problem, json="r.json", resume=True))


@pytest.mark.parametrize(
    ("state", "seconds", "is_stalled"),
    [("S", 0, True), ("R", 0, False), ("D", 0, False), ("S", 1, False)],
    ids=["sleeps", "waits for a core", "waits for a disk", "computes in between"],
)
def test_only_a_check_that_sleeps_is_skipped(state, seconds, is_stalled, monkeypatch):
    readings, may_end = itertools.count(), threading.Event()

    def process_time():
        reading = next(readings)
        # The first two readings decide whether the check goes on.
        if reading == 2:
            may_end.set()
        return reading * seconds

    monkeypatch.setattr(time, "process_time", process_time)
    monkeypatch.setattr(Path, "read_text", lambda path: f"1 (python) {state} 0")
    outcome = sandbox._outcome(may_end.wait, (), 0.01)
    may_end.set()
    assert outcome == ((None, sandbox._STALLED) if is_stalled else (True, ""))


def test_a_check_leaves_no_process_to_the_first_one_of_a_container():
    code = """
        import ctypes, os
        PR_SET_CHILD_SUBREAPER = 36
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        for _ in range(3):
            train(Logistic().problem(), json="r.json", resume=True)
        try:
            os.wait()
        except ChildProcessError:
            print("no children")
    """
    assert in_new_process(code) == "no children"


@pytest.mark.parametrize(
    "shared",
    [lambda: mmap.mmap(-1, 16), lambda: np.memmap("counts", mode="w+", shape=16)],
)
def test_a_check_cannot_write_to_shared_memory(shared):
    def study():
        count = np.ndarray(1, np.int64, shared(), offset=8)

        def gradient(x, rows):
            count[0] += 1
            return x + count[0]

        runs = train(LOGISTIC.problem(gradient=gradient), json="r.json", resume=True)
        return said(runs), count[0]

    assert study()[1] == 16
    note, count = study()
    assert count == 0 and "1 of 1" in note and "and first steps" in note
