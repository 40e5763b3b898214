"""Own algorithms can do what built-in ones do, and are compared at equal lengths."""

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from second_gradients import assert_equal_to_plain_loops
from support import Logistic, script, train
from test_own_algorithms import average, once
from test_torch import LOSS, X, Y, network

PROBLEM = Logistic(rows=240).problem()


def test_sam_and_storm_pay_for_both_gradients():
    for run in assert_equal_to_plain_loops(3, compute="1s"):
        assert run.record["seconds"] == pytest.approx(12, abs=0.01)


def test_a_second_gradient_has_the_same_dropout_and_continues_the_buffers():
    async def twice(worker):
        async for _ in worker.steps():
            first = (await worker.backward()).copy()
            assert np.array_equal(first, await worker.backward(again=True))
            await worker.descend()

    model = network(torch.nn.BatchNorm1d(8), torch.nn.Dropout())
    problem = rs.TorchProblem(model, LOSS, (X, Y), buffers="average")
    (run,) = train(problem, algorithm=twice, epochs=None, steps=2, compute=None)
    run.load_into(model)
    assert model[2].num_batches_tracked == 4
    with pytest.raises(ValueError, match=r"needs a backward\(\) before"):
        once(lambda worker: worker.backward(again=True))


async def ringmaster(worker, bound=4):
    def apply(x, gradient, step_size, tau):
        x -= step_size * gradient
        return tau < bound

    async for _ in worker.steps():
        await worker.pull()
        await worker.push(await worker.backward(), apply)


def test_a_dropped_gradient_is_no_update_and_has_no_tau():
    both = [rs.Algorithm(ringmaster, model="window"), "ringmaster-asgd"]
    own, twin = train(PROBLEM, algorithm=both, workers=4, straggler="constant:0:3")
    np.testing.assert_allclose(own.parameters, twin.parameters, atol=1e-6)
    for key in ("count", "mean", "max"):
        assert own.record["staleness"][key] == twin.record["staleness"][key]
    for key in ("droppedGradients", "droppedShare"):
        assert own.record["exchange"][key] == twin.record["exchange"][key] > 0
    with pytest.raises(RuntimeError, match="apply has dropped all"):
        train(
            PROBLEM,
            algorithm=rs.Algorithm(ringmaster, model="window", bound=0),
            workers=1,
        )


@pytest.mark.parametrize("size", [0.125, "0.25*cosine", lambda step: 1 / (step + 2)])
def test_an_algorithm_can_have_a_step_size_of_its_own(size):
    both = [rs.Algorithm(average, step_size=size), average]
    short = {"epochs": None, "steps": 4}
    own, common = train(PROBLEM, algorithm=both, **short)
    (alone,) = train(PROBLEM, algorithm=average, step_size=size, **short)
    assert alone.loss == own.loss != common.loss
    own, tuned = train(
        PROBLEM, algorithm=both, step_size=None, tune="step-size:trials=3", **short
    )
    assert own.loss == alone.loss and "tuning" in tuned.record


def test_a_parameter_named_step_size_stays_a_setting():
    async def loop(worker, step_size=1.0):
        async for _ in worker.steps():
            worker.x[0] = step_size

    (run,) = train(PROBLEM, algorithm=rs.Algorithm(loop, step_size=0.25))
    assert run.parameters[0] == 0.25


def test_steps_are_the_rounds_of_a_server_that_drops_gradients():
    async def client(worker):
        version = 0
        while True:
            await worker.send((version, await worker.backward()), worker.server)
            version, worker.x = await worker.receive(worker.server)

    async def rennala(server):
        async for step in server.steps():
            fresh = []
            while len(fresh) < 4:
                sender, (version, gradient) = await server.receive_any()
                fresh += [gradient] * (version == step)
                if len(fresh) == 4:
                    server.x -= server.step_size * np.mean(fresh, 0)
                await server.send((step + len(fresh) // 4, server.x), sender)

    both = [rs.Algorithm(client, server=rennala), "rennala-sgd"]
    runs = train(PROBLEM, algorithm=both, workers=4, epochs=None, steps=12)
    own, twin = (run.record for run in runs)
    assert own["updates"] == twin["updates"] == 12
    assert own["seconds"] == pytest.approx(twin["seconds"], rel=0.1)
    assert "times as many" not in " ".join(str(runs).split())


@pytest.mark.parametrize("other", ["rennala-sgd:batch=1", "dsgd:batch-size=16"])
def test_a_verdict_says_when_the_gradients_differ(other):
    for size, wins in [(0.001, False), (0.5, True)]:
        both = [rs.Algorithm(average, step_size=size), other]
        runs = train(
            PROBLEM,
            algorithm=both,
            workers=4,
            epochs=None,
            steps=8,
            step_size=0.02,
            seeds=3,
        )
        text = " ".join(str(runs).split())
        assert "times as many rows as average" in text and ("it wins" in text) == wins


@pytest.mark.parametrize("name", ["diloco:period=2", "slow-momentum:period=3"])
def test_workers_that_share_their_outer_state_have_the_bits_of_threads(name):
    options = {"algorithm": name, "workers": 3, "collective": "ring-allreduce"}
    (shared,) = train(PROBLEM, straggler="constant:1:3", **options)
    (apart,) = train(PROBLEM, clock="native", compute=None, **options)
    assert np.array_equal(shared.parameters, apart.parameters)


def test_diloco_holds_at_most_28_copies_of_a_model():
    # The allocator returns large blocks to the kernel, as it does for real models.
    copies = script(
        """
        import re, torch
        def peak(width):
            rows = torch.ones(8, width)
            problem = rs.TorchProblem(torch.nn.Linear(width, width), torch.nn.MSELoss(), (rows, rows))
            train(problem, algorithm="diloco:period=2", optimizer="adamw", workers=4,
                  batch_size=2, step_size=0.001, epochs=None, steps=3, evaluate_every=2)
            return int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1])
        before = peak(8)
        print((peak(1448) - before) / 8192)
        """,
        env={"MALLOC_MMAP_THRESHOLD_": "131072", "OMP_NUM_THREADS": "1"},
    )
    assert 12 < float(copies) <= 28
