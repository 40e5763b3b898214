"""A run predicts as the command does, and a linear model names its weights."""

import pickle

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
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
    expected = [float(line) for line in lines] if labels == "numbers" else lines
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
