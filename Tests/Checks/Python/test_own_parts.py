"""Own optimizers, step sizes and codecs against their built-in twins."""

import functools
import itertools
import math
import traceback

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import Logistic, native, train
from test_torch import IN_ORDER, LOSS, MINIBATCHES, X, Y, network, step, vector

LOGISTIC = Logistic(features=40)
# What a message of top-k has besides the index and the value of each element.
HEADER_BYTES = 12


def adamw(model):
    return torch.optim.AdamW(model.parameters(), lr=0.05, weight_decay=0.1)


@pytest.mark.parametrize(
    ("run", "algorithm"),
    [
        (train, "gradient-aggregation"),
        (native, "gradient-aggregation"),
        (train, "global-replica"),
        (train, "asgd"),
        (train, "asgd:servers=3"),
        (train, "dsgd"),
        (train, "fedavg:period=2"),
    ],
)
def test_adamw_of_pytorch_equals_the_built_in_one(run, algorithm):
    problem = rs.TorchProblem(network(), LOSS, (X, Y))
    run = functools.partial(run, problem, algorithm=algorithm, workers=4)
    (own,) = run(optimizer=adamw, step_size=None)
    (built_in,) = run(optimizer="adamw", weight_decay=0.1, step_size=0.05)
    assert own.record["optimizer"] == "AdamW"
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-5)
    assert abs(own.parameters - problem.x0).max() > 0.05


@pytest.mark.parametrize(
    "algorithm",
    ["diloco:period=2", "diloco:period=2,fragments=2", "fedavg:period=2", "fedbuff"],
)
def test_an_outer_optimizer_equals_the_built_in_one(algorithm):
    own = functools.partial(torch.optim.SGD, lr=0.4, momentum=0.5, nesterov=True)
    run = functools.partial(train, LOGISTIC.problem(), epochs=20)
    (found,) = run(algorithm=algorithm, outer_optimizer=own)
    (expected,) = run(
        algorithm=algorithm + (",", ":")[":" not in algorithm] + "outer-step=0.4",
        outer_optimizer="nesterov:momentum=0.5",
    )
    np.testing.assert_allclose(found.parameters, expected.parameters, atol=1e-4)
    assert abs(found.parameters - run(algorithm=algorithm)[0].parameters).max() > 0.01


def test_several_optimizers_and_their_groups_keep_their_ratios():
    def make(model):
        groups = [{"params": model[0].weight}, {"params": model[0].bias, "lr": 0.002}]
        return torch.optim.RMSprop(groups, 0.01), torch.optim.Adagrad(
            model[2].parameters(), 0.1
        )

    model = network()
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (run,) = train(
        problem, optimizer=make, step_size=lambda t: 0.02 / (1 + t), **IN_ORDER
    )
    optimizers = make(model)
    schedules = [
        torch.optim.lr_scheduler.LambdaLR(o, lambda t: 2 / (1 + t)) for o in optimizers
    ]
    for rows in MINIBATCHES:
        model.zero_grad()
        step(model, optimizers[0], rows.flatten())
        for stepper in [optimizers[1], *schedules]:
            stepper.step()
    np.testing.assert_allclose(run.parameters, vector(model), atol=1e-5)


def test_every_class_of_torch_optim_makes_the_steps_of_a_plain_loop():
    classes = [getattr(torch.optim, name) for name in torch.optim.__all__]
    classes = [
        c
        for c in classes
        if isinstance(c, type) and c.__name__ not in ("Optimizer", "LBFGS")
    ]
    assert len(classes) >= 12
    for kind in classes:
        torch.manual_seed(1)
        model = torch.nn.Embedding(3, 3, sparse=kind.__name__ == "SparseAdam")
        (run,) = train(
            rs.TorchProblem(model, LOSS, (Y, Y.flip(0))),
            optimizer=kind,
            step_size=kind(model.parameters()).defaults["lr"],
            **{**IN_ORDER, "workers": 1, "batch_size": 16},
        )
        optimizer = kind(model.parameters())
        for rows in torch.arange(64).split(16):
            optimizer.zero_grad()
            LOSS(model(Y[rows]), Y.flip(0)[rows]).backward()
            optimizer.step()
        np.testing.assert_allclose(
            run.parameters, vector(model), atol=1e-6, err_msg=kind.__name__
        )


@pytest.mark.parametrize("run", [train, native])
def test_a_function_as_step_size_equals_the_built_in_schedule(run):
    sizes = [0.25 * (1 + math.cos(math.pi * t / 300)) for t in range(300)]
    own, built_in = run(
        LOGISTIC.problem(),
        algorithm="gradient-aggregation",
        epochs=None,
        steps=300,
        step_size=[sizes.__getitem__, "0.5*cosine"],
    )
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-5)


def test_optimizers_that_cannot_work_are_refused():
    class Whole(torch.optim.SGD):
        pass

    model = network()
    for message, options in [
        ("another model", {"optimizer": lambda _: adamw(model)}),
        ("found AdamW, expected a name or a function", {"optimizer": adamw(model)}),
        ("found NoneType", {"optimizer": lambda _: None}),
        ("LBFGS", {"optimizer": torch.optim.LBFGS}),
        ("^weight_decay .*set it there", {"optimizer": adamw, "weight_decay": 0.1}),
        ("^momentum", {"optimizer": adamw, "momentum": 0.9}),
        (
            "whole tensors",
            {
                "optimizer": functools.partial(Whole, lr=1),
                "algorithm": "asgd:servers=3",
            },
        ),
        ("^outer_optimizer needs", {"outer_optimizer": adamw}),
        ("^step_size: found -1.0 for step 1", {"step_size": lambda t: -t}),
    ]:
        with pytest.raises(ValueError, match=message):
            train(rs.TorchProblem(model, LOSS, (X, Y)), **options)


class TopK:
    def encode(self, array):
        chosen = np.argsort(-abs(array), kind="stable")[:3]
        return chosen.astype(np.uint16).tobytes() + array[chosen].tobytes()

    def decode(self, data, count):
        array = np.zeros(count, np.float32)
        array[np.frombuffer(data[:6], np.uint16)] = np.frombuffer(data[6:], np.float32)
        return array


@pytest.mark.parametrize(
    "algorithm",
    [
        "ec-sgd",
        "csgd:collective=ring-allreduce,error-feedback=yes,allow-bias=yes",
        "ec-sgd:collective=parameter-server",
        "ec-sgd:collective=natural",
        "ef21",
        "choco-sgd:step=0.2",
        "local-sgd:period=2",
        "fedavg:period=2",
    ],
)
def test_top_k_in_python_equals_the_built_in_one_apart_from_its_header(algorithm):
    own, built_in = train(
        LOGISTIC.problem(),
        algorithm=algorithm,
        codec=[TopK(), "top-k:k=3"],
        workers=4,
        straggler="lognormal:0.5",
        epochs=3,
    )
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-6)
    assert own.loss < 0.68
    ours, theirs = own.record["exchange"], built_in.record["exchange"]
    assert ours["errorFeedback"] == theirs["errorFeedback"]
    saved = theirs["bytesPerIteration"] - ours["bytesPerIteration"]
    uploads = ours["messagesPerIteration"] / (2 if "fedavg" in algorithm else 1)
    assert saved == pytest.approx(HEADER_BYTES * uploads)
    assert (
        own.record["seconds"]
        < built_in.record["seconds"]
        < own.record["seconds"] + 1e-4
    )


def test_a_codec_can_have_seeds_and_a_state_for_each_sender():
    seeds, users = [], set()

    class Halves:
        unbiased = stateful = True
        calls = 0

        def encode(self, array, seed):
            seeds.append(seed)
            users.add(self)
            self.calls += 1
            return array.astype(np.float16)

        def decode(self, data):
            return np.frombuffer(data, np.float16)

    codec, data = Halves(), (LOGISTIC.a, LOGISTIC.y)
    own, built_in = native(
        data,
        algorithm="csgd",
        collective="parameter-server",
        allow_bias=True,
        codec=[codec, rs.Codec("fp16")],
    )
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-3)
    assert [user.calls for user in users] == [8] * 3 and codec.calls == 0
    assert len(set(seeds)) == 24


@pytest.mark.parametrize(
    ("method", "result", "message"),
    [
        ("encode", "text", "found str from TopK.encode"),
        ("encode", bytes(9999), "found 9999 bytes"),
        ("decode", np.ones(3), "found 3 numbers from TopK.decode, expected the 20"),
    ],
    ids=["text", "long", "short"],
)
def test_a_wrong_result_of_a_codec_is_an_error(method, result, message):
    codec = TopK()
    setattr(codec, method, lambda _: result)
    with pytest.raises(ValueError, match=f"^codec: {message}"):
        train(LOGISTIC.problem(), algorithm="ec-sgd", codec=codec)


@pytest.mark.parametrize("run", [train, native])
@pytest.mark.parametrize(
    "part", ["encode", "decode", "optimizer", "step_size", "callback"]
)
def test_an_exception_in_any_part_reaches_the_caller(run, part):
    calls, codec = itertools.count(), TopK()

    def counted(function):
        def failing(*arguments):
            if next(calls) == (300 if part == "step_size" else 20):
                raise KeyError
            return function(*arguments)

        return functools.wraps(function)(failing)

    def optimizer(model):
        made = torch.optim.SGD(model.parameters(), 0.1)
        made.step = counted(made.step)
        return made

    if part in ("encode", "decode"):
        setattr(codec, part, counted(getattr(codec, part)))
    own = {
        "optimizer": optimizer,
        "step_size": counted(lambda t: 0.1),
        "callback": counted(len),
    }
    options = {
        "algorithm": "ec-sgd",
        "codec": codec,
        "epochs": 1000,
        "evaluations_per_epoch": 1,
    }
    with pytest.raises(KeyError) as caught:
        run(
            LOGISTIC.problem(), **options, **{k: v for k, v in own.items() if k == part}
        )
    assert traceback.extract_tb(caught.tb)[-1].name == "failing"
    assert [r.status for r in caught.value.runs] == ["interrupted"]
    assert run(LOGISTIC.problem())[0].status == "completed"


class Sparse:
    """Keeps one element in fifty, so its error is 49."""

    unbiased = True

    def encode(self, values, seed):
        kept = np.random.default_rng(seed).random(values.size) < 0.02
        return (50 * values * kept).astype(np.float32).tobytes()

    def decode(self, message):
        return np.frombuffer(message, np.float32)


def test_an_own_codec_with_a_large_error_is_compressed_once():
    x = np.random.default_rng(1).normal(size=(512, 99)).astype(np.float32)
    options = {"workers": 4, "epochs": 1, "step_size": 0.01}
    (run,) = rs.train((x, x[:, 0] > 0), algorithm="csgd", codec=Sparse(), **options)
    assert run.record["exchange"]["collective"] == "all-gather"


class Projection:
    """Sends a random half of the elements. All workers draw the same half."""

    adds_up = unbiased = True

    def encode(self, values, seed):
        return 2 * values[self.kept(values.size, seed)]

    def decode(self, message, count, seed):
        values = np.zeros(count, np.float32)
        values[self.kept(count, seed)] = np.frombuffer(message, np.float32)
        return values

    def kept(self, count, seed):
        return np.random.default_rng(seed).permutation(count)[: count // 2]


def test_the_messages_of_an_own_codec_can_add_up():
    x = np.random.default_rng(1).normal(size=(512, 19)).astype(np.float32)
    options = {"algorithm": "csgd", "codec": Projection(), "workers": 8, "epochs": 20}
    options |= {"step_size": 1, "clock": "virtual", "compute": "1ms", "latency": "1ms"}
    (chosen,) = rs.train((x, x[:, 0] > 0), **options)
    (ring,) = rs.train((x, x[:, 0] > 0), collective="natural", **options)
    exchange = chosen.record["exchange"]
    assert exchange["collective"] == "recursive-doubling"
    # Each of 8 workers sends 10 floats in each of 3 rounds.
    assert exchange["bytesPerIteration"] == 8 * 3 * 40
    assert chosen.loss < 0.3
    np.testing.assert_allclose(chosen.parameters, ring.parameters, atol=1e-4)
