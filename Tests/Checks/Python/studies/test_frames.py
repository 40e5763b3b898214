"""A data frame trains as its CSV file does."""

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs

OPTIONS = {"workers": 1, "epochs": 2}


def table(seed):
    rng = np.random.default_rng(seed)
    frame = pandas.DataFrame(
        {
            "age": rng.integers(18, 80, 300),
            "job": rng.choice(["cook", "clerk, senior", 'the "pilot"'], 300),
            "since": pandas.Timestamp("2020-01-01")
            + pandas.to_timedelta(rng.integers(0, 900, 300), "D"),
            "pay": np.where(rng.random(300) < 0.1, np.nan, rng.normal(size=300)),
        },
        index=rng.permutation(300),
    )
    return frame.assign(rich=np.where(frame["age"] > 50, "yes", "no"))


@pytest.mark.parametrize("seed", [1, 2])
def test_a_frame_and_a_pair_give_the_model_of_the_file(seed, tmp_path):
    frame, test = table(seed), table(seed + 10)
    frame.to_csv(tmp_path / "train.csv", index=False)
    test.to_csv(tmp_path / "test.csv", index=False)
    (expected,) = rs.train(
        tmp_path / "train.csv", test=tmp_path / "test.csv", label="rich", **OPTIONS
    )
    (whole,) = rs.train(frame, test=test, label="rich", **OPTIONS)
    pairs = [(own.drop(columns="rich"), own["rich"]) for own in (frame, test)]
    (paired,) = rs.train(pairs[0], test=pairs[1], **OPTIONS)
    for run in (whole, paired):
        assert np.array_equal(run.parameters, expected.parameters)
        assert run.loss == expected.loss


def test_numbered_columns_are_not_a_row():
    frame = pandas.DataFrame(table(1).to_numpy())
    (run,) = rs.train((frame.drop(columns=4), frame[4]), **OPTIONS)
    assert run.record["train"]["rows"] == 300


def test_notes_name_no_temporary_file():
    frame = table(1)
    frame.loc[frame.index[:3], "rich"] = None
    (run,) = rs.train(frame, label="rich", **OPTIONS)
    assert any(note.startswith("data: ") for note in run.notes)


def test_a_frame_without_labels_is_refused():
    with pytest.raises(ValueError, match="one of the columns.*try: label='rich'$"):
        rs.train(table(1), **OPTIONS)
    with pytest.raises(ValueError, match="one label for each row"):
        rs.train((table(1), [0, 1]), **OPTIONS)
