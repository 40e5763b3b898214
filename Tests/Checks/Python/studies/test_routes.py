"""The law of routes: the same rows get the same predictions, however they are passed."""

import itertools
import re

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
from scipy import sparse
from sklearn.datasets import dump_svmlight_file
from support import command

OPTIONS = {"algorithm": "hogwild", "workers": 1, "epochs": 4, "step_size": 0.05}
CODES = np.arange(30) % 3
# The last column is empty, which a LIBSVM file does not show.
X = np.eye(4)[CODES] * np.random.default_rng(1).integers(8, 13, (30, 1)) / 4
FRAME = pandas.DataFrame(X, columns=list("abcd"))
MATRIX = sparse.csr_matrix(X)


def of_rows(*values):
    return np.array(values)[CODES]


NUMBERS = {"integers": of_rows(1, 2, 3), "targets": X @ [0.5, 0.125, -0.25, 0]}
LABELS = {
    **NUMBERS,
    "floats": of_rows(-1, 1, 1).astype(np.float32),
    "booleans": CODES == 1,
    "digits": pandas.Categorical(of_rows("1", "0", "0")),
    "padded digits": of_rows("01", "02", "02"),
    "words for truths": of_rows("True", "False", "True").astype(object),
    "blanks": pandas.Series(of_rows(" >50K", "b\tc ", 'a, "d"')),
    "categories": pandas.Categorical(of_rows(500, 20, 7)),
}
MODELS = {
    "linear": {},
    "hinge": {"objective": "hinge"},
    "network": {"hidden": 8},
    "sparse network": {"hidden": 8, "sparse": True},
    "hashed": {"hash": 16},
}
TABLES, LIBSVM = ["frame", "pair", "csv"], ["from 0", "from 1"]
ROUTES = [*TABLES, *LIBSVM, "array", "matrix"]


def exception(model, route, labels):
    if route in ("csv", *LIBSVM) and labels not in (*NUMBERS, "floats"):
        return "a file declares no types"
    if model == "hinge" and len(set(LABELS[labels])) > 2:
        return "the hinge loss needs two classes"
    if model == "hashed" and route not in TABLES:
        return "only tables are hashed"
    if model == "sparse network" and route == "array":
        return "the network of an array is dense"
    return None


CASES = [c for c in itertools.product(MODELS, ROUTES, LABELS) if not exception(*c)]


def test_the_law_has_all_its_cases():
    assert len(CASES) == 170


def trained(route, y, folder, **options):
    whole, file = FRAME.assign(y=y), folder / "train"
    if route == "csv":
        whole.to_csv(file, index=False)
    elif route in LIBSVM:
        dump_svmlight_file(X, y, str(file), zero_based=route == "from 0")
    given = {"frame": whole, "pair": (FRAME, y), "array": (X, y), "matrix": (MATRIX, y)}
    label = "y" if route in ("frame", "csv") else None
    return rs.train(given.get(route, file), label=label, **OPTIONS, **options)[0]


@pytest.mark.filterwarnings("ignore:.*(the model lacks|found the unknown label)")
@pytest.mark.parametrize(("kind", "route", "labels"), CASES)
def test_each_route_gives_the_same_predictions(kind, route, labels, tmp_path):
    y, file = LABELS[labels], tmp_path / "rows"
    trained(route, y, tmp_path, model_out=tmp_path / "model", **MODELS[kind])
    model = rs.Model(tmp_path / "model")
    if route in TABLES:
        FRAME.to_csv(file, index=False)
    else:
        dump_svmlight_file(X, CODES, str(file), zero_based=route == "from 0")
    scores = model.predict(file, write="scores")
    for rows in (FRAME, X, MATRIX):
        assert model.predict(rows, write="scores") == pytest.approx(scores, abs=1e-5)
    if labels == "targets":
        assert np.corrcoef(scores, y)[0, 1] > 0.95
        return
    found, given = model.predict(MATRIX).tolist(), np.asarray(y).tolist()
    assert found == given
    assert route in ("csv", *LIBSVM) or type(found[0]) is type(given[0])


@pytest.mark.parametrize("rows", [X, MATRIX, FRAME], ids=["array", "matrix", "frame"])
@pytest.mark.parametrize("route", ROUTES)
def test_each_route_tests_and_trains_further(route, rows, tmp_path):
    y = np.asarray(LABELS["integers" if route in ("csv", *LIBSVM) else "blanks"])
    model = tmp_path / "model"
    # These rows lack the first class, so they would number the others differently.
    part = rows[CODES > 0], y[CODES > 0]
    first = trained(route, y, tmp_path, test=part, model_out=model)
    assert first.record["points"][-1]["accuracy"] == 1
    (more,) = rs.train(part, model_in=model, **OPTIONS)
    assert more.record["points"][0]["loss"] == pytest.approx(first.loss, 1e-4)
    assert more.predict(MATRIX).tolist() == y.tolist()
    assert first.model.weights.keys() <= more.model.weights.keys()


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("kind", ["linear", "sparse network"])
@pytest.mark.parametrize("spacing", [1, 7])
def test_a_numbering_that_is_off_by_one_gets_a_warning(spacing, kind, tmp_path):
    # No row has feature 0, so the file does not show that it counts from 0.
    places = np.arange(30), spacing * np.arange(1, 31)
    rows, file = sparse.csr_matrix((np.ones(30), places)), tmp_path / "train"
    dump_svmlight_file(rows, CODES, str(file))
    (run,) = rs.train(file, **OPTIONS, **MODELS[kind])
    with pytest.warns(Warning, match="differ by one.*zero_based"):
        run.predict(rows if spacing == 1 else rows[:20])
    (run,) = rs.train(file, zero_based=True, **OPTIONS, **MODELS[kind])
    assert run.predict(rows).tolist() == run.predict(file).tolist()
    with pytest.warns(Warning, match="only 9 columns"):
        run.predict(rows[:, :9])


@pytest.mark.parametrize("route", ["array", "matrix", "pair"])
@pytest.mark.parametrize("pair", [(0, 1), (7, 3), (False, True), ("0", "1")])
def test_a_positive_class_keeps_the_labels(pair, route, tmp_path):
    y = of_rows(*pair, pair[0])
    run = trained(route, y, tmp_path, positive=pair[1])
    assert run.predict(MATRIX).tolist() == y.tolist()
    assert run.model.classes.tolist() == list(pair)


@pytest.mark.parametrize("route", ["array", "matrix"])
def test_categories_of_integers_keep_their_order(route, tmp_path):
    run = trained(route, LABELS["categories"], tmp_path)
    assert run.model.classes.tolist() == [7, 20, 500]
    assert run.predict(sparse.csr_array(X)[0]).tolist() == [500]


def test_later_numbers_are_not_the_indices_of_classes(tmp_path):
    model = tmp_path / "model"
    first = trained("matrix", of_rows("-1", "+1", "+1"), tmp_path, model_out=model)
    more = trained("matrix", of_rows(-1, 1, 1), tmp_path, model_in=model)
    assert more.loss < first.loss
    trained("matrix", of_rows("b", "a", "a"), tmp_path, model_out=model)
    with pytest.raises(ValueError, match="unknown label"):
        trained("matrix", of_rows(0, 1, 1), tmp_path, model_in=model)


def test_the_command_knows_the_classes_of_a_matrix(tmp_path):
    model, file = tmp_path / "model", tmp_path / "rows.csv"
    y = of_rows("ox", "cat", "dog")
    trained("matrix", y, tmp_path, positive="ox", model_out=model)
    FRAME[list("abc")].to_csv(file, index=False)
    lines = command("predict", model, file, "--out", "-").stdout.splitlines()
    assert lines == of_rows("ox", "not ox", "not ox").tolist()
    assert len(rs.Model(model).predict(sparse.csr_matrix((2, 4)))) == 2


@pytest.mark.parametrize("storage", [{}, {"sparse": True}, {"hash": 99}])
@pytest.mark.parametrize("first", [bool, int])
def test_booleans_are_0_and_1(first, storage):
    frame = pandas.DataFrame({"on": CODES == 1, "a": X[:, 0]})
    data = frame.astype({"on": first}), 3 * frame["on"] + frame["a"]
    (run,) = rs.train(data, objective="squared", **storage, **OPTIONS)
    expected = run.predict(frame)
    assert np.corrcoef(expected, data[1])[0, 1] > 0.9
    for rows in (frame.astype({"on": int}), frame.astype(float), frame.to_numpy(float)):
        assert run.predict(rows) == pytest.approx(expected)


@pytest.mark.parametrize("rows", [X, MATRIX], ids=["array", "matrix"])
def test_an_error_about_an_array_names_no_format(rows):
    (run,) = rs.train((rows, CODES), **OPTIONS)
    for mistake in (
        lambda: run.predict(X[:, :2]),
        lambda: run.predict(rows * 1e300),
        lambda: run.predict(rows[:0]),
        lambda: run.predict(rows, missing="x"),
        lambda: rs.train((rows, CODES), hash=8),
        lambda: rs.train((rows, CODES), factors=2),
        lambda: rs.train((rows, of_rows(0, 1, np.nan))),
        lambda: rs.train((rows, of_rows("a", "b", None))),
        lambda: rs.train((rows, CODES), test=(X[:, :2], CODES)),
    ):
        with pytest.raises(ValueError) as caught:
            mistake()
        assert not re.search(
            r"(?i)libsvm|np[yz]|csv|format|file|:\d|: [xy]:", str(caught.value)
        )


def test_strings_that_are_read_as_numbers_get_a_note():
    frame = FRAME.assign(area=of_rows("030", "040", "089"))
    note = 'column "area" has strings, which are read as numbers'
    assert note in " ".join(rs.train((frame, CODES), **OPTIONS)[0].notes)
    (run,) = rs.train((frame, CODES), category="area", **OPTIONS)
    assert "has strings" not in " ".join(run.notes)


def test_a_list_of_sentences_is_named_as_text():
    with pytest.raises(ValueError, match="^data: found text.*TfidfVectorizer"):
        rs.train((["a fine room", "poor food"], [1, 0]))


@pytest.mark.parametrize(
    ("rows", "hidden", "shape"),
    [(X, None, (30, 2)), (MATRIX, None, (30,)), (MATRIX, 2, (30, 2))],
)
def test_probabilities_have_the_shapes_of_the_manual(rows, hidden, shape):
    (run,) = rs.train((rows, CODES == 1), hidden=hidden, **OPTIONS)
    assert run.predict(rows, write="probabilities").shape == shape
