"""across_processes.py PROCESSES CHECK...: what test_processes.py runs under a launcher."""

import os
import sys

import numpy as np
import relaxed_sgd as rs
from second_gradients import assert_equal_to_plain_loops
from support import Logistic, loops_of_the_manual

COUNT = int(sys.argv[1])
PROBLEM = Logistic(rows=203, features=1500).problem()
LOOPS = loops_of_the_manual()


def real(algorithm, problem=PROBLEM, **options):
    return rs.train(
        problem,
        algorithm=algorithm,
        **{"batch_size": 4, "step_size": 0.01, "epochs": 3, "clock": "mpi", **options},
    )


def assert_same_bits(algorithm, problem=PROBLEM, **options):
    runs = real(algorithm, problem, **options)
    simulated = real(
        algorithm,
        problem,
        clock="virtual",
        compute="1ms",
        # Without latency, the fastest AllReduce is the ring, as over MPI.
        latency=0,
        workers=runs[0].record["settings"]["workers"],
        **options,
    )
    for pair in zip(runs, simulated, strict=True):
        a, b = (
            [
                r.record["samples"],
                r.record["points"][-1]["epoch"],
                *(p["loss"] for p in r.record["points"]),
            ]
            for r in pair
        )
        assert a == b and np.array_equal(pair[0].parameters, pair[1].parameters), (
            pair,
            a,
            b,
        )
    return runs, simulated


async def signs(worker):
    async for _ in worker.steps():
        for _ in range(2):
            await worker.backward()
        for message in await worker.gather(np.packbits(worker.gradient > 0).tobytes()):
            worker.x -= worker.step_size * (
                np.unpackbits(np.frombuffer(message, np.uint8))[:1500] - 0.5
            )


async def overlapping(worker, topology="ring"):
    async for _ in worker.steps():
        started = [
            worker.start(call)
            for call in (
                worker.mean(worker.x),
                worker.mix(worker.x),
                worker.broadcast(worker.x, 1),
            )
        ]
        for k in range(20):
            await worker.send((k, worker.x), (worker.rank + 1) % worker.workers)
        await worker.backward()
        for k in range(20):
            assert (await worker.receive_any())[1][0] == k
        worker.x = sum([await pending for pending in started]) / 3
        await worker.descend()


def synchronous():
    own = [
        rs.Algorithm(LOOPS["gradient_aggregation"], model="same"),
        LOOPS["dsgd"],
        signs,
        overlapping,
    ]
    for run, twin in zip(*assert_same_bits(own, seeds=2, collective="ring-allreduce")):
        assert (
            run.record["points"][-1]["bytesSent"]
            == twin.record["points"][-1]["bytesSent"]
        )
    assert_same_bits(own[0])
    assert_equal_to_plain_loops(COUNT, clock="mpi")
    assert all(
        run.status == "timeLimit" for run in real(own, epochs=100_000, max_seconds=0.1)
    )


def federated():
    own = rs.Algorithm(LOOPS["fedavg"], server=LOOPS["rounds"])
    assert_same_bits(
        [own, "fedavg", "scaffold:codec=quantize"],
        sweep={"participants": [1, 0.5]},
        step_size="0.01*cosine",
    )
    # All rows have one constant gradient, so it does not matter which clients are fast.
    # Two or four clients get equal shares, and therefore equal weights.
    slope = np.resize(np.float32([1, -1, -1]), PROBLEM.x0.size)
    plane = rs.Problem(
        0 * slope, rows=208, loss=lambda x: 1, gradient=lambda x, rows: slope
    )
    asgd = rs.Algorithm(LOOPS["asgd"], model="window")
    runs = real([asgd, "fedbuff:buffer=2", "fedbuff:buffer=2,codec=sign"], plane)
    assert len(runs) == 3
    for run in runs:
        assert run.status == "completed" and run.record["samples"] >= 500, run
        distance = -run.parameters[0]
        assert distance > 0, run
        np.testing.assert_allclose(run.parameters, -distance * slope, rtol=1e-4)
    # fedbuff weights its updates by their tau, but asgd does not.
    expected = -0.01 * runs[0].record["updates"] * slope
    np.testing.assert_allclose(runs[0].parameters, expected, rtol=1e-4)


async def counting(worker, scale=2):
    def apply(x, read, step_size, tau, state):
        state["pushes"] = state.get("pushes", 0) + 1
        if state["pushes"] in (3, 7):
            return False
        state["updates"] = state.get("updates", 0) + 1
        x[1] += scale * (x[0] - read)
        x[0], x[2], x[3] = state["updates"], os.getpid() % 1000, worker.workers

    async for _ in worker.steps():
        await worker.pull()
        await worker.backward()
        await worker.push(worker.x[0], apply)


async def client(worker):
    while True:
        await worker.backward()
        await worker.send(worker.x[0], worker.server)
        worker.x = await worker.receive(worker.server)


async def serve(server):
    async for _ in server.steps():
        sender, read = await server.receive_any()
        await server.record_staleness(int(server.x[0] - read))
        server.x[:2] += 1, 2 * (server.x[0] - read)
        server.x[2] = server.step_size
        await server.send(server.x, sender)


def asynchronous():
    # The model counts its own updates and their tau.
    flat = Logistic(rows=203).problem(loss=lambda x: 1, gradient=lambda x, rows: 0 * x)
    window, server = real(
        [rs.Algorithm(counting, model="window"), rs.Algorithm(client, server=serve)],
        flat,
    )
    for run in (window, server):
        # Only the process of the server reads its step size.
        assert "unreadOptions" not in run.record["exchange"]
        assert not run.record["deterministic"]
        tau = run.record["staleness"]
        assert [tau["count"], round(2 * tau["mean"] * tau["count"])] == run.parameters[
            :2
        ].tolist(), (tau, run.parameters)
    assert window.record["exchange"]["droppedGradients"] == 2
    assert window.parameters[3] == COUNT - 1
    assert rs.process() < COUNT - 1 or window.parameters[2] == os.getpid() % 1000


def pytorch():
    import torch
    from torch import nn

    class Half:
        def encode(self, array):
            return array.astype(np.float16).tobytes()

        def decode(self, data):
            return np.frombuffer(data, np.float16)

    torch.manual_seed(1)
    model = nn.Sequential(nn.BatchNorm1d(5), nn.Linear(5, 3))
    clients = [
        (torch.randn(16, 5) + k, torch.randint(3, [16])) for k in range(COUNT - 1)
    ]
    problem = rs.TorchProblem(
        model, nn.CrossEntropyLoss(), clients=clients, buffers="local"
    )
    runs, simulated = assert_same_bits(
        ["fedavg", "ec-sgd"], problem, optimizer=torch.optim.RMSprop, codec=Half()
    )
    assert runs[0].clients == simulated[0].clients
    runs[0].load_into(model, client=1)
    assert abs(model[0].running_mean.mean() - 1) < 0.5
    assert real("asgd", problem, optimizer=torch.optim.RMSprop)[0].status == "completed"


for check in sys.argv[2:]:
    globals()[check]()
    print(check)
