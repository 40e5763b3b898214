"""A callback is a reason to make a run again only if it can change the run."""

import collections
import csv
import functools
import io
import time

import joblib
import pytest
import tqdm
from support import Logistic, train

LOGISTIC = Logistic()
pytestmark = pytest.mark.filterwarnings("ignore:the callback has not seen")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def resume(callback, problem=None):
    runs = train(
        problem or LOGISTIC.problem(), json="r.json", resume=True, callback=callback
    )
    return " ".join(str(runs).split())


class Logger:
    def __init__(self):
        self.began, self.losses = time.time_ns(), {}

    def __call__(self, point):
        self.losses[point["updates"]] = point["loss"], self.began


def loggers():
    log, history = collections.deque([time.time_ns()]), {"loss": [time.time_ns()]}
    table = csv.writer(io.StringIO())
    return [
        lambda point: table.writerow([point["loss"]]),
        lambda point: print(LOGISTIC.loss(LOGISTIC.a[0])),
        lambda point: log.append(point),
        lambda point: history["loss"].append(point["loss"]),
        lambda point: print(point, len(log)),
        log.append,
        Logger(),
        functools.partial(Logger.__call__, Logger()),
    ]


def test_adding_a_logger_repeats_no_run():
    resume(None)
    for logger in loggers():
        note = resume(logger)
        assert "resuming: 1 of 1" in note and "callback has not seen" in note


def test_what_a_callback_that_can_stop_collects_or_shows_does_not_count():
    def stopper(limit):
        bar, history = tqdm.tqdm(file=io.StringIO()), {"loss": [time.time_ns()]}

        def callback(point):
            bar.set_postfix(loss=point["loss"])
            history["loss"].append(point["loss"])
            return point["loss"] < limit

        return callback

    resume(stopper(0.1))
    assert "resuming: 1 of 1" in resume(stopper(0.1))
    assert "the callback differs in limit (0.2, not 0.1)" in resume(stopper(0.2))


def test_a_lambda_that_passes_its_log_on_can_stop():
    def stopper(limit):
        log = []

        def is_done(log, point):
            return point["loss"] < limit

        return lambda point: is_done(log, point)

    resume(stopper(0.1))
    assert "the callback differs in limit" in resume(stopper(0.2))


def test_a_callback_that_logs_and_then_asks_a_function_can_stop():
    def stopper(limit):
        def is_done(point):
            return point["loss"] < limit

        def callback(point):
            print(point)
            return is_done(point)

        return callback

    resume(stopper(0.1))
    assert "the callback differs in limit" in resume(stopper(0.2))


def test_a_callback_that_only_returns_true_counts():
    resume(lambda point: True)
    assert "resuming: 1 of 1" in resume(lambda point: True)
    assert "the callback differs" in resume(None)


@pytest.mark.parametrize("way", ["variable", "item", "method", "helper", "list"])
def test_a_callback_that_steers_the_gradient_counts(way):
    def study(decay):
        factor, settings, factors = 1, {"factor": 1}, [1]

        def variable(point):
            nonlocal factor
            factor = decay ** point["updates"]

        def item(point):
            settings["factor"] = decay ** point["updates"]

        def method(point):
            settings.update(factor=decay)

        def helper(point):
            variable(point)

        def gradient(x, rows):
            scale = factor * settings["factor"] * factors[-1]
            return LOGISTIC.gradient(x, rows) * scale

        callback = {
            "variable": variable,
            "item": item,
            "method": method,
            "helper": helper,
            "list": lambda point: factors.append(decay),
        }[way]
        options = {"json": "r.json", "resume": True, "evaluate_every": 1}
        runs = train(LOGISTIC.problem(gradient=gradient), callback=callback, **options)
        return " ".join(str(runs).split())

    study(0.9)
    assert "resuming: 1 of 1" in study(0.9)
    assert "the callback differs in decay (0.5, not 0.9)" in study(0.5)


def test_an_empty_log_gets_a_warning():
    log = []
    resume(lambda point: log.append(point))
    with pytest.warns(UserWarning, match="the callback has not seen the resumed runs"):
        resume(lambda point: log.append(point))
    with (
        joblib.parallel_config("threading"),
        pytest.warns(UserWarning, match="what the callback collects"),
    ):
        train(LOGISTIC.problem(), callback=log.append, seeds=2, jobs=2)
