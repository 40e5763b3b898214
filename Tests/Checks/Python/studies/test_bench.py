"""`rs.bench` gives the command's figures for the user's arrays."""

import json
import time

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


class TopByte:
    """Keeps the sign and the exponent's high bits of each float."""

    def encode(self, values):
        return (values.view("u4") >> 24).astype("u1").tobytes()

    def decode(self, message):
        return (np.frombuffer(message, "u1").astype("u4") << 24).view("f4")


@pytest.mark.parametrize(
    ("subject", "options"),
    [
        ("codecs", BRIEF),
        ("collectives", {"clock": "virtual", "workers": 4, "rounds": 1}),
    ],
)
def test_a_python_codec_is_timed_next_to_ours(subject, options):
    values = np.full(4000, 3, "f4")
    result = rs.bench(subject, values, codec=["fp16", TopByte()], **options)
    row = result.record["rows"][-1]
    assert row["codec"] == "TopByte"
    assert row["ratio"] == 4
    # 3 becomes 2.
    error = row.get("relativeSquaredError", row.get("resultRelativeSquaredError"))
    assert error == pytest.approx(1 / 9)
    assert 0 < result.record["shareOfCalls"]["TopByte"] < 1
    assert "TopByte: " in str(result)


def test_a_python_codec_is_not_charged_while_it_does_not_run():
    class Sleepy(TopByte):
        def encode(self, values):
            # Sleep for longer than the whole benchmark has computed so far.
            time.sleep(0.02 + time.process_time() - start)
            return super().encode(values)

    options = {"clock": "virtual", "workers": 2, "rounds": 1}
    network = {"latency": 0, "bandwidth": "100000Gbps"}
    start = time.process_time()
    result = rs.bench("collectives", np.ones(64), codec=Sleepy(), **options, **network)
    computed = time.process_time() - start
    row = result.record["rows"][-1]
    assert row["codec"] == "Sleepy"
    assert row["doneSeconds"]["p50Seconds"] <= computed


def test_an_error_of_a_python_codec_reaches_the_caller():
    codec = TopByte()
    codec.decode = lambda message: 1 / 0
    with pytest.raises(ZeroDivisionError):
        rs.bench("codecs", np.ones(9), codec=codec, **BRIEF)


def test_each_worker_may_have_its_own_gradient():
    gradients = [{"w": np.float32([4, 1, 8, 2])}, {"w": np.float32([-3, 2, -6, 4])}]
    options = {"codec": "top-k:k=1", "clock": "virtual", "codec_time": "none"}
    result = rs.bench("collectives", gradients, **options)
    row = result.record["rows"][-1]
    assert row["workers"] == 2
    # The workers gather 8 and -6. The exact mean is 0.5, 1.5, 1 and 3.
    assert row["resultRelativeSquaredError"] == pytest.approx(11.5 / 12.5)
    assert "same gradient" not in str(result)
    equal = rs.bench("collectives", gradients[0], **options)
    assert "same gradient" in str(equal)
    assert "same gradient" in equal.record["notes"][0]["text"]


@pytest.mark.parametrize(
    ("kind", "codec"), [(torch.float16, "fp16"), (torch.bfloat16, "bf16")]
)
def test_a_gradient_keeps_its_16_bits(kind, codec):
    gradient = torch.tensor([4, 3, 8, 6], dtype=kind)
    options = {"codec": "top-k:k=1", "clock": "virtual", "codec_time": "1ms"}
    rows = rs.bench("collectives", gradient, workers=2, **options).record["rows"]
    assert rows[-2]["codec"].startswith(codec)
    assert rows[-2]["arguments"].endswith("--codec-time none")
    assert rows[-1]["resultRelativeSquaredError"] == pytest.approx(1 - 64 / 125)


def test_gradients_lead_to_a_choice_for_each_bandwidth():
    torch.manual_seed(1)
    net = torch.nn.Linear(64, 32)
    net(torch.randn(8, 64)).square().mean().backward()
    result = rs.bench(
        "collectives",
        {name: p.grad for name, p in net.named_parameters()},
        clock="virtual",
        workers=4,
        bandwidth=["1Mbps", "100Gbps"],
        latency="1us",
        codec_time="1ms",
        max_error=1e-4,
    )
    chosen = [choice.get("givenCodec") for choice in result.record["choices"]]
    assert chosen[0] is not None
    assert chosen[1] is None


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


@pytest.mark.parametrize(
    ("subject", "options", "first"),
    [
        (
            "codecs",
            {"codec": ["sign", "bf16"], "n": 1},
            ["givenCodec", "codec", "workers"],
        ),
        ("collectives", {"clock": "virtual"}, ["algorithm", "workers", "bytes"]),
    ],
)
def test_a_benchmark_is_a_frame_a_plot_and_a_table(subject, options, first, tmp_path):
    from matplotlib.figure import Figure

    result = rs.bench(subject, b="4K", e="16K", **options)
    frame = result.to_pandas()
    assert list(frame.columns[:3]) == first
    lines = result.plot(ax=Figure().subplots()).lines
    assert sum(len(line.get_xdata()) for line in lines) == len(frame)
    assert result._repr_html_().count("<tr") == len(frame) + 1
    result.report(tmp_path / "table.md")
    assert frame[first[0]][0] in (tmp_path / "table.md").read_text()


def test_the_listed_settings_are_those_that_a_name_takes():
    assert rs.codecs()["fp16"] == {"rounding": "nearest"}
    assert "period" in rs.algorithms()["local-sgd"] and rs.algorithms()["gd"] == {}


def test_a_codec_that_adds_up_decodes_with_the_seed_of_its_message():
    class Signs:
        adds_up = True

        def signs(self, count, seed):
            return np.random.default_rng(seed).choice(np.float32([-1, 1]), count)

        def encode(self, values, seed):
            return (values * self.signs(values.size, seed)).tobytes()

        def decode(self, message, n, seed):
            return np.frombuffer(message, "f4") * self.signs(n, seed)

    result = rs.bench("codecs", np.arange(64.0), codec=Signs(), **BRIEF)
    assert result.record["rows"][0]["relativeSquaredError"] == 0
