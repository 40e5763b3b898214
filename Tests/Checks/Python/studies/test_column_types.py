"""Each type of column keeps its meaning, in each way of passing a frame."""

import datetime
import decimal
import importlib.util

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs

# A name that looks like a comment, and has a separator and quotes.
NAME = '# of "rooms", all'
CODES = np.random.default_rng(1).integers(0, 4, 48)
VALUES = pandas.Series(CODES)
DATES = pandas.Timestamp("2021-03-01") + pandas.to_timedelta(VALUES, "D")
HOURS = pandas.to_timedelta(VALUES - 1, "h")
WITH_GAP = VALUES.where(VALUES.index > 0)
OPTIONS = {"algorithm": "gd", "epochs": 1, "step_size": 0.5, "workers": 1}


def periods(frequency):
    return pandas.Series(
        pandas.period_range("2021-01", periods=4, freq=frequency)[CODES]
    )


INTEGERS = [
    f"{kind}{bits}"
    for kind in ("int", "uint", "Int", "UInt")
    for bits in (8, 16, 32, 64)
]
FLOATS = ["float16", "float32", "float64", "longdouble", "Float32", "Float64"]
UNITS = ["s", "ms", "us", "ns"]
QUANTITIES = {
    **{name: VALUES.astype(name) for name in INTEGERS + FLOATS},
    "Int64 with a gap": WITH_GAP.astype("Int64"),
    "sparse": VALUES.astype(pandas.SparseDtype(float, 0)),
    **{f"dates in {unit}": DATES.dt.as_unit(unit) for unit in UNITS},
    "dates with a zone": DATES.dt.tz_localize("Asia/Kolkata"),
    "dates with an old zone": (DATES - pandas.DateOffset(years=140)).dt.tz_localize(
        "Europe/Berlin"
    ),
    **{f"durations in {unit}": HOURS.dt.as_unit(unit) for unit in UNITS},
    "whole days": pandas.to_timedelta(WITH_GAP, "D"),
    "microseconds": pandas.to_timedelta(VALUES, "us"),
    **{f"periods of {unit}": periods(unit) for unit in ("Y", "Q", "M", "W", "D", "h")},
    "date objects": DATES.dt.date,
    "time objects": VALUES.map(datetime.time),
    "timedelta objects": pandas.Series(
        [datetime.timedelta(hours=20 * int(k)) for k in CODES], dtype=object
    ),
    "decimal objects": VALUES.map(decimal.Decimal),
    "strings of prices": VALUES.map("${}.50".format),
}
WORDS = VALUES.map(dict(enumerate(["Total", "# a", 'b, "c"', "-"])))
CATEGORIES = {
    "bool": VALUES > 1,
    "boolean": (VALUES > 1).astype("boolean").where(VALUES.index > 0),
    "sparse bool": (VALUES > 1).astype(pandas.SparseDtype(bool)),
    **{name: WORDS.astype(name) for name in ("object", "str", "string", "category")},
    "categories of integers": VALUES.astype("category"),
    "categories with a gap": WITH_GAP.astype("Int64").astype("category"),
    "categories of floats": (VALUES / 2).astype("category"),
    "ordered categories": VALUES.astype(
        pandas.CategoricalDtype(range(9), ordered=True)
    ),
    "categories of dates": DATES.astype("category"),
    "categories of durations": HOURS.astype("category"),
    "bins": pandas.cut(VALUES, 4),
    "intervals": pandas.Series(pandas.interval_range(0, 4)[CODES]),
}
REFUSED = {
    "complex": VALUES.astype(complex),
    "infinite": VALUES.replace(3, np.inf),
    "ancient": pandas.Series(np.array(CODES - 1500, "M8[Y]").astype("M8[s]")),
}
if importlib.util.find_spec("pyarrow"):
    import pyarrow

    def arrow(values, kind=None):
        return pandas.Series(
            pandas.arrays.ArrowExtensionArray(pyarrow.array(values, kind))
        )

    QUANTITIES["arrow integers"] = arrow(WITH_GAP, pyarrow.int32())
    QUANTITIES["arrow durations"] = arrow(HOURS)
    QUANTITIES["arrow times"] = arrow(DATES)
    for name in (
        "float64",
        "date objects",
        "time objects",
        "decimal objects",
        "dates with a zone",
    ):
        QUANTITIES[f"arrow {name}"] = arrow(QUANTITIES[name])
    for name in ("bool", "object", "categories of integers"):
        CATEGORIES[f"arrow {name}"] = arrow(CATEGORIES[name])
    REFUSED["arrow lists"] = arrow([[k] for k in CODES])

Y = pandas.Series(CODES + 0.5, name="y")
WAYS = {
    "frame": lambda x: rs.train(
        x.assign(y=Y), label="y", test=x.assign(y=Y), **OPTIONS
    ),
    "pair": lambda x: rs.train((x, Y.to_numpy()), test=(x, list(Y)), **OPTIONS),
    "both": lambda x: rs.train((x, Y), test=x.assign(y=Y), **OPTIONS),
}


@pytest.mark.parametrize("kind", [*QUANTITIES, *CATEGORIES])
def test_a_column_keeps_its_meaning(kind):
    column = {**QUANTITIES, **CATEGORIES}[kind]
    frame = pandas.DataFrame({NAME: column})
    for way, train in WAYS.items():
        (run,) = train(frame)
        names = list(run.model.weights)
        if kind in QUANTITIES:
            assert names == [NAME], way
        else:
            assert len(names) == column.nunique(), way
            assert all(name.startswith(f"{NAME}=") for name in names), way
        assert run.record["train"]["rows"] == len(frame) and run.loss < 0.45, way
    predictions = run.predict(frame)
    assert np.corrcoef(predictions, Y)[0, 1] > 0.8
    assert run.loss == pytest.approx(
        np.mean((predictions - Y) ** 2) / Y.var(ddof=0) / 2, 1e-3
    )


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", REFUSED)
def test_an_error_names_an_unusable_column(kind, way):
    with pytest.raises(ValueError, match="column .odd."):
        WAYS[way](pandas.DataFrame({"x": VALUES, "odd": REFUSED[kind]}))


@pytest.mark.parametrize("as_pair", [False, True])
def test_labels_keep_their_type(as_pair):
    rows = pandas.DataFrame({"x": VALUES})

    def model(labels):
        if as_pair:
            return rs.train((rows, labels), **OPTIONS)[0].model
        return rs.train(rows.assign(y=labels), label="y", **OPTIONS)[0].model

    assert model((100 * VALUES + 100).astype("category")).classes.tolist() == [
        100,
        200,
        300,
        400,
    ]
    assert model(100 * VALUES + 100).classes is None
    assert model(VALUES > 1).predict(rows).dtype == bool
    assert model(24 * HOURS).predict(rows).mean() == pytest.approx(
        CODES.mean() - 1, 1e-4
    )


def former(model, rule, path):
    """The model as a version without this rule has saved it."""
    content = model._content.read()
    path.write_bytes(content.replace(rule.encode(), rule.upper().encode()))
    assert path.read_bytes() != content
    return rs.Model(path)


@pytest.mark.parametrize("sparse", [False, True])
@pytest.mark.parametrize("word", ["NA", "null", ""])
def test_a_declared_category_is_no_missing_value(word, sparse, tmp_path):
    countries = VALUES.map({0: word, 1: "DE", 2: "?"}).astype("category")
    frame = pandas.DataFrame({"country": countries})
    options = {**OPTIONS, "epochs": 300, "sparse": sparse, "test": (frame, Y)}
    (run,) = rs.train((frame, Y), **options)
    assert run.predict(frame) == pytest.approx(Y, abs=0.05) and run.loss < 1e-3
    if word:
        frame.assign(other=1).to_csv(tmp_path / "rows.csv", index=False)
        assert (run.predict(tmp_path / "rows.csv") == run.predict(frame)).all()
    old = former(run.model, "literalColumns", tmp_path / "model").predict(frame)
    assert len({*old[CODES != 1]}) == 1


def test_a_declared_label_is_no_missing_value():
    labels = VALUES.map({0: "NA", 1: "DE", 2: "DE", 3: "FR"}).astype("category")
    (run,) = rs.train((pandas.DataFrame({"x": VALUES}), labels), **OPTIONS)
    assert run.model.classes.tolist() == ["DE", "FR", "NA"]


def test_the_zeros_of_a_sparse_frame_stay_zeros(tmp_path):
    values = np.stack([CODES * 1.5, np.roll(CODES, 1) % 2], axis=1)
    dense = pandas.DataFrame(values, columns=["a", "b"])
    gaps = dense.where(dense != 0).astype(pandas.SparseDtype(float, np.nan))
    (wanted,) = rs.train(dense.assign(y=Y), label="y", **OPTIONS)
    predictions = wanted.predict(dense)
    for train in WAYS.values():
        (run,) = train(gaps)
        assert run.predict(gaps) == pytest.approx(predictions)
    (of_array,) = rs.train((values, Y.to_numpy()), **OPTIONS)
    assert of_array.predict(gaps) == pytest.approx(predictions)
    old = former(wanted.model, "fillsGapsWithZeros", tmp_path / "model")
    assert (old.predict(gaps) == wanted.predict(gaps.sparse.to_dense())).all()
    assert gaps.isna().any().all()
