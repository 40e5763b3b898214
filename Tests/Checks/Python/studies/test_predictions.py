"""A run predicts as the command does, and a linear model names its weights."""

import gc
import pickle
import tracemalloc

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
from relaxed_sgd._job import Job
from relaxed_sgd._studies.study import Study
from scipy import sparse
from support import Logistic, command, train

OPTIONS = {"workers": 1, "epochs": 3}
RNG = np.random.default_rng(1)
ROWS = pandas.DataFrame(
    {
        "area": RNG.normal(90, 20, 200),
        "debt": RNG.lognormal(0, 3, 200),
        "hour": pandas.Categorical(RNG.integers(8, 11, 200)),
        "ride": pandas.to_timedelta(RNG.integers(60, 4000, 200), "s"),
    }
)
LABELS = {
    "numbers": 1000 + 3 * ROWS["area"] + 50 * (ROWS["hour"] == 9),
    "two": np.where(ROWS["area"] > 90, "large", "a, small"),
    "three": np.digitize(ROWS["area"], [80, 100]),
}


@pytest.mark.parametrize("storage", [{}, {"sparse": True}, {"hidden": 3}, {"hash": 99}])
@pytest.mark.parametrize("labels", ["numbers", "two"])
def test_a_run_predicts_as_the_command(labels, storage, tmp_path):
    model, file = tmp_path / "model", tmp_path / "rows.csv"
    (run,) = rs.train((ROWS, LABELS[labels]), model_out=model, **storage, **OPTIONS)
    ROWS.to_csv(file, index=False)
    lines = command("predict", model, file, "--out", "-").stdout.splitlines()
    # Models of sparse rows compute in single precision.
    number = np.float32 if {"sparse", "hash"} & storage.keys() else float
    expected = [float(number(s)) for s in lines] if labels == "numbers" else lines
    assert len(expected) == len(ROWS)
    for rows in (ROWS, ROWS.iloc[:, ::-1], (ROWS, LABELS[labels]), file):
        assert run.predict(rows).tolist() == expected
    assert rs.Model(model).predict(ROWS).tolist() == expected


@pytest.mark.parametrize("is_sparse", [False, True])
@pytest.mark.parametrize("labels", LABELS)
def test_the_weights_give_the_scores(labels, is_sparse):
    (run,) = rs.train(
        (ROWS, LABELS[labels]), sparse=is_sparse, standardise="log", **OPTIONS
    )
    values = {
        "area": ROWS["area"],
        "log(debt)": np.log1p(ROWS["debt"]),
        **{f"hour={hour}": ROWS["hour"] == hour for hour in (8, 9, 10)},
        "ride": ROWS["ride"].dt.total_seconds() / 86_400,
    }
    weights = run.model.weights
    assert weights.keys() == values.keys()
    terms = (
        np.multiply.outer(values[name].to_numpy(), weights[name]) for name in values
    )
    scores = run.predict(ROWS, write="scores")
    assert np.allclose(sum(terms) + run.model.intercept, scores, 1e-4, 1e-4)
    if labels != "numbers":
        best = (scores > 0).astype(int) if scores.ndim == 1 else scores.argmax(1)
        assert np.array_equal(run.model.classes[best], run.predict(ROWS))


@pytest.mark.parametrize("options", [{}, {"objective": "hinge"}])
def test_a_frame_of_numbers_keeps_its_names(options, tmp_path):
    rows, labels = ROWS[["area", "debt"]], ROWS["area"] > 90
    model, file = tmp_path / "model", tmp_path / "rows.csv"
    (run,) = rs.train((rows, labels), model_out=model, **options, **OPTIONS)
    (whole,) = rs.train(rows.assign(y=labels), label="y", **options, **OPTIONS)
    assert np.array_equal(run.parameters, whole.parameters)
    rows.iloc[:, ::-1].to_csv(file, index=False)
    assert np.mean(run.predict(file) == labels) > 0.8
    (more,) = rs.train((rows.iloc[:, ::-1], labels), model_in=model, **OPTIONS)
    assert np.mean(more.predict(rows) == labels) > 0.8
    rows.assign(area_=labels).to_csv(file, index=False)
    assert (
        rs.train(file, model_in=model, test=(rows, list(labels)), **OPTIONS)[0].loss < 1
    )
    with pytest.raises(ValueError, match='^rows: .*expected a column "debt"'):
        run.predict(rows[["area"]])


@pytest.mark.parametrize("form", [np.asarray, sparse.csr_matrix])
def test_arrays_are_read_by_position(form):
    data = Logistic()
    (run,) = rs.train((form(data.a), data.y), **OPTIONS)
    assert list(run.model.weights) == list("123456")
    assert np.mean(run.predict(form(data.a)) == data.y) > 0.7


def test_a_model_of_arrays_takes_a_frame_by_position(tmp_path):
    data, model = Logistic(), tmp_path / "model"
    frame = pandas.DataFrame(data.a, columns=list("abcdef"))
    (run,) = rs.train((data.a, data.y), model_out=model, **OPTIONS)
    assert np.array_equal(run.predict(frame), run.predict(data.a))
    assert rs.train((frame, data.y), model_in=model, **OPTIONS)[0].loss < 0.6


def test_a_model_of_ratings_predicts_pairs():
    k = np.arange(60)
    frame = pandas.DataFrame({"user": k % 5, "item": k % 12, "rating": 1 + k % 5})
    (run,) = rs.train(frame, factors=2, workers=1)
    assert np.allclose(run.predict(frame[["item", "user"]]), frame["rating"], atol=0.5)


def test_each_row_gets_a_prediction():
    frame = pandas.DataFrame({"word": ["-", "a", "# b", "Total"] * 5, "x": range(20)})
    (run,) = rs.train((frame, np.arange(20) / 7), **OPTIONS)
    rows = pandas.DataFrame({"word": ["-", None, "word", "Total", None], "x": None})
    with pytest.warns(UserWarning, match='does not know, such as "word"'):
        assert len(run.predict(rows)) == 5


def test_each_run_keeps_its_model_when_it_is_saved(tmp_path):
    study = {"json": tmp_path / "runs.json", "resume": True, "step_size": [0.01, 0.1]}
    data = ROWS, LABELS["numbers"]
    runs = rs.train(data, **study, **OPTIONS)
    expected = [run.predict(ROWS).tolist() for run in runs]
    assert expected[0] != expected[1]
    resumed = rs.train(data, **study, **OPTIONS)
    for again in (resumed, rs.load(study["json"]), pickle.loads(pickle.dumps(runs))):
        assert [run.predict(ROWS).tolist() for run in again] == expected


def test_what_has_no_model_or_no_weights_says_so():
    with pytest.raises(ValueError, match="no built-in model"):
        train(Logistic().problem())[0].predict(ROWS)
    with pytest.raises(ValueError, match="expected a model"):
        rs.Model(__file__)
    for storage in ({"hidden": 3}, {"hash": 99}):
        (run,) = rs.train((ROWS, LABELS["two"]), **storage, **OPTIONS)
        with pytest.raises(ValueError, match="^weights: found"):
            _ = run.model.weights


def test_after_ctrl_c_the_runs_predict_and_say_what_is_missing(monkeypatch):
    data, options = (ROWS, LABELS["numbers"]), {"seeds": 3, "algorithm": "sgd"}
    expected = [run.predict(ROWS).tolist() for run in rs.train(data, **options)]
    add = Study.add

    def interrupted(study, place, run):
        if place == 1:
            raise KeyboardInterrupt
        add(study, place, run)

    monkeypatch.setattr(Study, "add", interrupted)
    with pytest.raises(KeyboardInterrupt) as caught:
        rs.train(data, **options)
    runs = caught.value.runs
    assert [run.predict(ROWS).tolist() for run in runs] == expected[:2]
    assert "2 of 3 runs finished, 0 interrupted, and 1 missing" in str(runs)


def test_a_run_that_ctrl_c_has_stopped_predicts():
    calls = iter(range(100))

    async def descent(worker):
        async for _ in worker.steps():
            if next(calls) == 20:
                raise KeyboardInterrupt
            await worker.backward()
            worker.x -= worker.step_size * worker.gradient

    with pytest.raises(KeyboardInterrupt) as caught:
        train((ROWS, LABELS["two"]), algorithm=descent, workers=1, seeds=2)
    runs = caught.value.runs
    with pytest.warns(UserWarning, match="did not finish"):
        assert np.mean(runs[0].predict(ROWS) == LABELS["two"]) > 0.8
    assert "0 of 2 runs finished, 1 interrupted, and 1 missing" in str(runs)


@pytest.mark.parametrize("model", [{"hash": 400_000}, {"hash": 100_000, "hidden": 4}])
def test_a_run_keeps_one_copy_of_its_model(model, monkeypatch):
    data, options = (ROWS, LABELS["two"]), {"algorithm": "sgd", "epochs": 1}
    rs.train(data, **options)[0].predict(ROWS)
    record, in_library = Job.record, []

    def counted(job, index):
        in_library.append(job.parameters(index)[0].size)
        return record(job, index)

    monkeypatch.setattr(Job, "record", counted)
    tracemalloc.start()
    try:
        (run,) = rs.train(data, **model, **options)
        found = run.predict(ROWS)
        gc.collect()
        held = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert held < 1.2 * run.parameters.nbytes and in_library == [0]
    assert np.array_equal(pickle.loads(pickle.dumps(run)).predict(ROWS), found)


@pytest.mark.parametrize("storage", [{}, {"sparse": True}, {"hidden": 3}])
def test_dates_are_numbers_only_in_an_array(storage):
    days = np.arange(19_723, 20_083, 6)
    frame = pandas.DataFrame({"area": days % 7, "sold": days.astype("datetime64[D]")})
    (run,) = rs.train((frame, days > 19_900), **storage, **OPTIONS)
    expected = run.predict(frame, write="scores")
    found = run.predict(np.c_[days % 7, days], write="scores")
    assert found == pytest.approx(expected, abs=1e-4)
    for serials in (days + 25_569, (days + 25_569).astype(str)):
        with pytest.raises(ValueError, match=r"45292.*sold.*2024-12-31"):
            run.predict(frame.assign(sold=serials))
