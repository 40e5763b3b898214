"""rs.Codec and rs.ErrorFeedback."""

import copy
import ctypes
import json

import ml_dtypes
import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from relaxed_sgd._library import library
from support import command

NAMES = [
    row["name"]
    for row in json.loads(command("codecs", "--json", "-", "--quiet").stdout)["rows"]
]
X = np.random.default_rng(1).standard_normal((20, 30), dtype=np.float32)


@pytest.mark.parametrize("name", NAMES)
def test_every_codec_keeps_the_shape_and_the_direction(name):
    codec = rs.Codec(name)
    message = codec.encode(X)
    y = rs.Codec("identity").decode(message)
    assert type(message) is bytes and len(message) <= codec.max_bytes(X.shape)
    assert (y.shape, y.dtype) == (X.shape, np.float32)
    assert np.vdot(X, y) > 0


def test_the_command_decodes_the_bytes(tmp_path):
    codec = rs.Codec("eden:bits=2")
    (tmp_path / "message").write_bytes(message := codec.encode(X))
    command("codecs", "--decode-file", "message", "--out", "y.npy", cwd=tmp_path)
    assert np.array_equal(np.load(tmp_path / "y.npy"), codec.decode(message))
    assert len(message) < X.nbytes / 6


@pytest.mark.parametrize(
    "array",
    [
        X.T,
        X[::2, ::-1],
        X.astype(">f8"),
        np.float32(3),
        np.zeros((0, 4)),
        [[1, 2], [3, 4]],
    ],
    ids=["transposed", "strided", "big-endian", "number", "empty", "list"],
)
def test_any_layout_is_encoded_by_value(array):
    codec = rs.Codec("identity")
    assert np.array_equal(codec.decode(codec.encode(array)), array)


def test_tensors_go_in_and_out():
    codec, tensor = rs.Codec("bf16"), torch.tensor(X, requires_grad=True)
    buffer, out = (
        torch.empty(codec.max_bytes(X.shape), dtype=torch.uint8),
        torch.empty(20, 30),
    )
    for source in (tensor, tensor.bfloat16(), tensor.double()):
        length = len(codec.encode(source, out=buffer))
        codec.decode(buffer[:length], out=out.zero_())
        assert torch.equal(out, tensor.bfloat16().float())
    with pytest.raises(ValueError, match="^array: found a tensor on meta"):
        codec.encode(tensor.to("meta"))


def test_buffers_are_used_in_place():
    codec = rs.Codec("sign")
    buffer, out = bytearray(codec.max_bytes(X.shape)), np.empty_like(X)
    message = codec.encode(X, out=buffer)
    assert bytes(message) == buffer[: len(message)] == codec.encode(X)
    assert codec.decode(message, out=out) is out
    assert np.array_equal(np.sign(out), np.sign(X))


def test_seed_and_step_decide_the_random_numbers():
    codec = rs.Codec("ternary")
    first, twin, second = codec.encode(X), copy.copy(codec), codec.encode(X)
    assert first != second == twin.encode(X) == rs.Codec("ternary").encode(X, step=1)
    assert first != rs.Codec("ternary", seed=2).encode(X)


def test_error_feedback_loses_nothing_in_the_end():
    feedback = rs.ErrorFeedback(rs.Codec("sign"))
    assert feedback.residual is None
    sizes = [1, 1, 0.5, 0.25]
    sent = sum(s * feedback.decode(feedback.encode(X, step_size=s)) for s in sizes)
    assert np.abs(feedback.residual).max() > 1
    np.testing.assert_allclose(
        sent + 0.25 * feedback.residual, sum(sizes) * X, atol=1e-5
    )
    with pytest.raises(ValueError, match="shape"):
        feedback.encode(X[0])
    feedback.reset()
    assert feedback.encode(X[0]) == rs.Codec("sign").encode(X[0])
    assert np.array_equal(copy.copy(feedback).residual, feedback.residual)


def test_damaged_bytes_are_refused():
    codec = rs.Codec("quantize:bits=4")
    message = codec.encode(X[:2])
    for place in range(len(message)):
        flipped = bytearray(message)
        flipped[place] ^= 1 << place % 8
        for damaged in (flipped, message[:place]):
            with pytest.raises(ValueError):
                codec.decode(damaged)


def test_bad_arguments_are_named():
    codec = rs.Codec("sign")
    message = codec.encode(X)
    for pattern, call in [
        ("^codec.*did you mean eden", lambda: rs.Codec("edem")),
        ("bits", lambda: rs.Codec("eden:bits=99")),
        ("^codec", lambda: rs.Codec(3)),
        ("^seed", lambda: rs.Codec("sign", seed=-1)),
        ("finite", lambda: codec.encode([1, np.nan])),
        ("^array", lambda: codec.encode(X.astype(complex))),
        ("^out", lambda: codec.encode(X, out=bytearray(10))),
        ("^out", lambda: codec.encode(X, out=bytes(10_000))),
        ("^out", lambda: codec.decode(message, out=np.empty((20, 30)))),
        ("^out", lambda: codec.decode(message, out=np.empty((30, 20), np.float32).T)),
        ("^out", lambda: codec.decode(message, out=torch.empty(20, 30).bfloat16())),
        ("^data", lambda: codec.decode("text")),
        ("step.size", lambda: rs.ErrorFeedback("sign").encode(X, step_size=0)),
    ]:
        with pytest.raises(ValueError, match=pattern):
            call()


# The levels of Dettmers et al. (2023).
NF4 = np.float32(
    [
        *(-1.0, -0.6961928009986877, -0.5250730514526367, -0.39491748809814453),
        *(-0.28444138169288635, -0.18477343022823334, -0.09105003625154495, 0.0),
        *(0.07958029955625534, 0.16093020141124725, 0.24611230194568634),
        *(0.33791524171829224, 0.44070982933044434, 0.5626170039176941),
        *(0.7229568362236023, 1.0),
    ]
)


def microscaled(blocks, element):
    """The scales, codes and decoded values of the Microscaling specification."""
    largest = float(ml_dtypes.finfo(element).max)
    magnitude = np.abs(blocks).max(axis=1, keepdims=True).astype(float)
    exponent = np.frexp(np.maximum(magnitude, 2.0**-200))[1] - np.frexp(largest)[1]
    scale = 2.0 ** np.maximum(exponent, -127)
    codes = np.clip(blocks / scale, -largest, largest).astype(element)
    stored = scale.astype(ml_dtypes.float8_e8m0fnu)
    return stored, codes, np.float32(codes.astype(float) * scale)


def normal_floats(blocks):
    scale = np.abs(blocks).max(axis=1, keepdims=True)
    quotients = (blocks / np.where(scale > 0, scale, 1)).astype(float)
    codes = np.abs(quotients[..., None] - NF4).argmin(axis=-1).astype(np.uint8)
    return scale, codes, NF4[codes] * scale


def integers(blocks):
    scale = np.abs(blocks).max(axis=1, keepdims=True) / np.float32(127)
    overflows = 127 * scale.astype(float) > np.finfo(np.float32).max
    scale = np.where(overflows, np.nextafter(scale, np.float32(0)), scale)
    quotients = blocks / np.where(scale > 0, scale, 1)
    codes = np.clip(np.rint(quotients), -127, 127).astype(np.int8)
    return scale, codes, codes * scale


def awkward_blocks(bucket):
    """Blocks of every magnitude, with ties, zeros, subnormal and the largest floats."""
    rng = np.random.default_rng(2)
    shape, largest = (276, bucket), np.finfo(np.float32).max
    powers = 2.0 ** np.arange(-149, 127)[:, None]
    patterns = rng.integers(0, 0x7F80_0000, shape, np.uint32)
    blocks = np.concatenate(
        [
            np.clip(rng.standard_t(3, shape) * powers, -largest, largest),
            rng.integers(-254, 255, shape) / 128 * powers,
            rng.integers(-16, 17, shape) / 8 * powers,
            patterns.view(np.float32) * rng.choice([-1, 1], shape),
            rng.choice([largest, -largest, largest / 3, 1, 0], (4, bucket)),
            rng.choice([0.0, -0.0], (4, bucket)),
        ]
    )
    return np.float32(rng.permutation(blocks))


BLOCK_FORMATS = [
    ("mxfp4", 32, 4, lambda x: microscaled(x, ml_dtypes.float4_e2m1fn)),
    ("mxfp8", 32, 8, lambda x: microscaled(x, ml_dtypes.float8_e4m3fn)),
    ("mxfp8:format=e5m2", 32, 8, lambda x: microscaled(x, ml_dtypes.float8_e5m2)),
    ("nf4", 64, 4, normal_floats),
    ("nf4:bucket=32", 32, 4, normal_floats),
    ("int8", 32, 8, integers),
    ("int8:bucket=256", 256, 8, integers),
]


@pytest.mark.parametrize(
    "name, bucket, bits, reference",
    BLOCK_FORMATS,
    ids=[row[0] for row in BLOCK_FORMATS],
)
def test_block_formats_equal_numpy_bit_for_bit(name, bucket, bits, reference):
    blocks = awkward_blocks(bucket)
    scales, codes, expected = reference(blocks)
    codes = codes.view(np.uint8)
    if bits == 4:
        codes = codes[:, ::2] | codes[:, 1::2] << 4
    codec = rs.Codec(name)
    message = codec.encode(blocks)
    # The container ends with the buckets and a checksum of 4 bytes.
    assert message[:-4].endswith(np.hstack([scales.view(np.uint8), codes]).tobytes())
    assert codec.decode(message).tobytes() == expected.tobytes()


def test_calls_release_the_interpreters_lock():
    # ctypes keeps the lock only for functions with this flag.
    for function in (library().relaxed_encode, library().relaxed_decode):
        assert not function._flags_ & ctypes._FUNCFLAG_PYTHONAPI


def test_error_feedback_refuses_nan_that_the_codec_would_not_draw():
    feedback = rs.ErrorFeedback("random-k:k=1")
    values = np.ones(1000, np.float32)
    values[500] = np.nan
    with pytest.raises(ValueError, match="500"):
        feedback.encode(values)
    feedback.encode(np.ones(1000, np.float32))
    assert np.isfinite(feedback.residual).all()


@pytest.mark.parametrize(
    ("algorithm", "codec"),
    [
        ("ec-sgd", "top-k:fraction=0.01"),
        ("ec-sgd", "sign"),
        ("ec-sgd", "quantize:bits=4"),
        ("csgd", "quantize:bits=4"),
    ],
)
def test_the_bench_gives_the_error_of_the_first_step(algorithm, codec, tmp_path):
    rng = np.random.default_rng(1)
    tensors = [
        np.float32(scale * rng.standard_t(4, shape))
        for scale, shape in [(0.01, (90, 50)), (9, (31,)), (0.1, (20, 70))]
    ]
    np.savez(tmp_path / "g.npz", *tensors)
    line = [
        "bench",
        "codecs",
        "--input",
        tmp_path / "g.npz",
        "--codec",
        codec,
        "-n",
        "1",
    ]
    (total,) = json.loads(command(*line, "--json=-").stdout)["totals"]
    y = np.concatenate([tensor.ravel() for tensor in tensors])
    problem = rs.Problem(0 * y, rows=512, loss=lambda x: 1, gradient=lambda x, rows: y)
    (run,) = rs.train(
        problem, algorithm=algorithm, codec=codec, steps=1, step_size=1, clock="virtual"
    )
    error = np.sum((run.parameters + y) ** 2) / np.sum(y**2)
    assert total["trainingError"] == pytest.approx(error, rel=1e-3)
    assert total["relativeSquaredError"] != pytest.approx(error, rel=0.1)
