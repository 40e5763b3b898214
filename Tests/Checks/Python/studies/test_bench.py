"""`rs.bench` gives the command's figures for the user's arrays."""

import json

import numpy as np
import pytest
import relaxed_sgd as rs
import torch

BRIEF = {"n": 1, "w": 0, "draws": 2}


def test_each_array_has_its_own_rows():
    generator = np.random.default_rng(1)
    arrays = {
        "file": generator.normal(size=(40, 50)),
        "a/b ü": torch.arange(1, 301, dtype=torch.bfloat16),
        "frozen": None,
    }
    result = rs.bench("codecs", arrays, codec=["fp16", "top-k:fraction=0.1"], **BRIEF)
    table = result.to_pandas().set_index(["tensor", "givenCodec"])
    assert set(table.index.get_level_values(0)) == {"file", "a/b ü"}
    squares = np.sort(arrays["file"].ravel() ** 2)
    row = table.loc["file", "top-k:fraction=0.1"]
    assert row["count"] == 2000
    assert row["relativeSquaredError"] == pytest.approx(
        squares[:1800].sum() / squares.sum(), rel=1e-4
    )
    assert table.loc[("a/b ü", "fp16"), "relativeSquaredError"] == 0
    assert "top-k" in str(result)


def test_collectives_take_the_commands_options(tmp_path):
    result = rs.bench(
        "collectives",
        algorithm="ring-allreduce",
        workers=[2, 4],
        b="4K",
        e=4096,
        clock="virtual",
        json=tmp_path / "r.json",
    )
    assert list(result.to_pandas()["sentBytes"]) == [2 * 4096, 6 * 4096]
    assert json.loads((tmp_path / "r.json").read_text()) == result.record


@pytest.mark.parametrize(
    ("arguments", "options", "message"),
    [
        (["codec"], {}, "subject"),
        (["mailboxes", np.ones(9)], {}, "only codecs"),
        (["codecs", {"frozen": None}], {}, "no array"),
        (["codecs", ["text"]], {}, "real numbers"),
        (["codecs"], {"codec": "sing"}, "sing"),
        (["codecs"], {"colour": 1}, "colour"),
    ],
)
def test_bad_input_is_a_value_error(arguments, options, message):
    with pytest.raises(ValueError, match=message):
        rs.bench(*arguments, **options)
