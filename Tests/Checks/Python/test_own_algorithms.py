"""What the loop of an own algorithm can do, and what happens if it is wrong."""

import asyncio
import os
import signal
import threading
import traceback

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import Logistic, settled_thread_count, thread_count, train
from test_torch import IN_ORDER, LOSS, X, Y, network

LOGISTIC = Logistic()
# A message of n bytes takes 1 + n seconds.
SLOW = {"latency": "1s", "bandwidth": "8bps", "compute": "1s"}


@pytest.fixture(autouse=True)
def leaves_nothing_behind():
    expected = train(LOGISTIC.problem())[0].parameters
    threads = thread_count()
    yield
    assert settled_thread_count(threads) <= threads
    assert np.array_equal(train(LOGISTIC.problem())[0].parameters, expected)


def once(body, workers=4, **options):
    """Runs `await body(worker)` as the only step. Returns the results by rank, and the run."""
    found = {}

    async def loop(worker, topology="ring"):
        async for _ in worker.steps():
            found[worker.rank] = await body(worker)

    (run,) = train(
        LOGISTIC.problem(),
        algorithm=loop,
        workers=workers,
        epochs=None,
        steps=1,
        **options,
    )
    return [found[rank] for rank in range(workers)], run


async def average(worker, period=1):
    async for step in worker.steps():
        await worker.backward()
        await worker.descend()
        if (step + 1) % period == 0:
            worker.x = await worker.mean(worker.x)


@pytest.mark.parametrize("workers", [1, 2, 5, 8])
def test_collectives(workers):
    async def body(worker):
        own = np.full((2, 3), worker.rank + 1.0)
        await worker.barrier()
        return (
            await worker.sum(own),
            await worker.mean(torch.tensor(own)),
            await worker.sum(own[:0]),
            await worker.gather(b"x" * worker.rank),
            await worker.broadcast(own, root=workers // 2),
        )

    for total, mean, empty, messages, told in once(body, workers)[0]:
        assert total.tolist() == [[workers * (workers + 1) / 2] * 3] * 2
        assert torch.equal(mean, torch.full((2, 3), (workers + 1) / 2))
        assert empty.shape == (0, 3)
        assert messages == [b"x" * rank for rank in range(workers)]
        assert told.tolist() == [[workers // 2 + 1] * 3] * 2


def test_messages_are_copies_that_take_the_time_of_their_bytes():
    async def body(worker):
        if worker.rank == 0:
            early = await worker.try_receive(1)
            arrivals = [(*await worker.receive_any(), worker.seconds) for _ in range(2)]
            return early, arrivals
        message = np.arange(3, dtype=np.int16)
        await worker.compute(100 * (2 - worker.rank))
        await worker.send((message, b"abc") if worker.rank == 1 else message, 0)
        message[:] = 7

    ((early, (first, second)), *_), run = once(body, 3, **SLOW)
    assert early is None
    assert (first[0], first[1].tolist(), first[1].dtype) == (2, [0, 1, 2], np.int16)
    assert (second[0], second[1][1]) == (1, b"abc")
    assert (first[2], second[2]) == pytest.approx((7, 110))
    assert run.record["points"][-1]["bytesSent"] == 15


@pytest.mark.parametrize(
    ("message", "size"),
    [
        (torch.zeros(2, 3, dtype=torch.int8), 6),
        (torch.zeros(2, 3, dtype=torch.bfloat16), 12),
        (torch.zeros(2, 3), 24),
        (torch.zeros(4, 3, dtype=torch.float64)[::2], 48),
        ((torch.arange(5), torch.zeros(5, dtype=torch.float16)), 50),
        (np.zeros(7, dtype=bool), 7),
        (np.float16(1), 2),
        (1.5, 8),
    ],
)
def test_a_message_costs_the_bytes_of_its_type(message, size):
    async def body(worker):
        await (worker.send(message, 0) if worker.rank else worker.receive(1))
        return worker.seconds

    (arrival, _), run = once(body, 2, **SLOW)
    assert run.record["points"][-1]["bytesSent"] == size
    assert arrival == pytest.approx(1 + size)


def test_neighbours_have_the_weights_of_mix():
    async def body(worker):
        graph, own = await worker.neighbours(), np.float32([worker.rank**2])
        for target in graph.targets:
            await worker.send(own, target)
        terms = [
            w * (await worker.receive(s) - own)
            for s, w in zip(graph.sources, graph.weights)
        ]
        return own + sum(terms), await worker.mix(own)

    found, _ = once(body, 5, sweep={"topology": ["star"]})
    for by_hand, mixed in found:
        assert by_hand == pytest.approx(mixed)
    assert found[0][1] == pytest.approx(6)


def test_an_own_update_of_the_window_sees_tau_and_sends_its_bytes():
    seen = []

    def apply(x, message, step_size, tau):
        seen.append(tau)
        x -= step_size * message.astype(np.float32)

    async def halves(worker):
        async for _ in worker.steps():
            await worker.pull()
            await worker.push((await worker.backward()).astype(np.float16), apply)

    algorithms = [rs.Algorithm(halves, model="window"), "asgd"]
    own, built_in = train(LOGISTIC.problem(), algorithm=algorithms, workers=4)
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=2e-3)
    assert np.mean(seen) == own.record["staleness"]["mean"] > 2
    assert (
        own.record["points"][-1]["bytesSent"]
        < built_in.record["points"][-1]["bytesSent"]
    )


def test_a_worker_has_a_model_for_an_optimizer_of_pytorch():
    async def local_adamw(worker):
        optimizer = torch.optim.AdamW(worker.model.parameters(), lr=0.05)
        async for step in worker.steps():
            optimizer.zero_grad()
            await worker.backward()
            optimizer.step()
            if step % 2:
                worker.x = await worker.mean(worker.x)

    problem = rs.TorchProblem(network(torch.nn.Dropout()), LOSS, (X, Y))
    own, built_in = train(
        problem,
        algorithm=[local_adamw, "local-sgd:period=2"],
        optimizer="adamw:weight-decay=0.01",
        step_size=0.05,
        **IN_ORDER,
    )
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-5)
    assert abs(own.parameters - problem.x0).max() > 0.1


def test_settings_can_be_given_and_swept_also_for_a_built_in_model():
    data = LOGISTIC.a, LOGISTIC.y
    algorithms = [average, rs.Algorithm(average, period=4), "local-sgd"]
    runs = train(
        data, algorithm=algorithms, sweep={"period": [2, 4]}, epochs=None, rounds=3
    )
    assert [run.algorithm for run in runs[:3]] == [
        f"average:period={h}" for h in (2, 4, 4)
    ]
    assert [run.record["updates"] for run in runs] == [6, 12, 12, 6, 12]
    assert [run.loss for run in runs[:3]] == pytest.approx(
        [runs[k].loss for k in (3, 4, 4)]
    )


def test_a_thousand_workers_run_on_the_callers_thread():
    threads, counts = set(), set()

    async def gossip(worker, topology="ring"):
        async for _ in worker.steps():
            threads.add(threading.current_thread())
            counts.add(thread_count() if worker.rank == 999 else 0)
            worker.x = await worker.mix(worker.x - await worker.backward())

    before = thread_count()
    (run,) = train(Logistic(4000).problem(), algorithm=gossip, workers=1000, epochs=2)
    assert threads == {threading.current_thread()} and run.loss < 0.6
    assert max(counts) <= before + os.cpu_count() + 3


def test_a_time_limit_ends_ranks_that_wait_for_each_other():
    async def rarely(worker):
        await average(worker, period=5)

    for limit in range(3, 14):
        (run,) = train(
            LOGISTIC.problem(),
            algorithm=rarely,
            straggler="constant:0:3",
            epochs=100,
            max_seconds=f"{limit}ms",
        )
        assert run.status == "timeLimit" and run.loss < np.log(2)


def test_a_deadlock_names_who_waits_for_whom():
    async def body(worker):
        await worker.receive((worker.rank + 1) % 3)

    with pytest.raises(RuntimeError, match="deadlock") as caught:
        once(body, 3)
    for rank in range(3):
        assert f"rank {rank} waits for rank {(rank + 1) % 3}" in str(caught.value)
    assert f"{__file__}:" in str(caught.value)


@pytest.mark.parametrize("late_rank", [0, 1])
@pytest.mark.parametrize("name", ["mean", "mix", "gather", "broadcast"])
def test_a_collective_never_takes_a_message_for_its_own(name, late_rank):
    async def loop(worker, topology="ring", crosses=False):
        async for _ in worker.steps():
            await worker.compute(worker.rank == late_rank)
            if worker.rank == 0:
                await worker.send(np.float32([7]), 1)
            elif not crosses:
                assert await worker.receive(0) == 7
            assert np.all(np.equal(await getattr(worker, name)(np.float32([1, 1])), 1))

    train(LOGISTIC.problem(), algorithm=loop, workers=2)
    crossing = rs.Algorithm(loop, crosses=True)
    with pytest.raises(RuntimeError, match="rank 1 began .* a message of rank 0"):
        train(LOGISTIC.problem(), algorithm=crossing, workers=2)


@pytest.mark.parametrize("name", ["mean", "gather"])
def test_receive_never_takes_the_message_of_a_collective(name):
    async def body(worker):
        await (worker.receive(0) if worker.rank else getattr(worker, name)(worker.x))

    with pytest.raises(RuntimeError, match="rank 1 receives from rank 0, which has"):
        once(body, 2)


def test_a_window_without_pushes_is_an_error():
    async def loop(worker):
        async for step in worker.steps():
            if step % 2:
                await worker.push(worker.gradient)

    algorithm = rs.Algorithm(loop, model="window")
    with pytest.raises(RuntimeError, match="only push advances the step"):
        train(LOGISTIC.problem(), algorithm=algorithm, workers=2)


def test_a_rank_that_returns_early_is_an_error():
    async def quits(worker):
        async for step in worker.steps():
            if (worker.rank, step) == (1, 3):
                return
            await worker.barrier()

    with pytest.raises(RuntimeError, match="rank 1 returned at step 3"):
        train(LOGISTIC.problem(), algorithm=quits)


@pytest.mark.parametrize(
    ("call", "kind", "message"),
    [
        (lambda w: w.mean(np.ones(2 + w.rank)), ValueError, "[23] numbers, expected"),
        (
            lambda w: w.barrier() if w.rank else w.sum(1),
            ValueError,
            "found a .*barrier",
        ),
        (lambda w: w.mix(np.ones(2 + w.rank)), RuntimeError, "found a message of"),
        (lambda w: w.send(b"", 4), ValueError, "^to: found 4"),
        (lambda w: w.send({}, 1 - w.rank), ValueError, "^message: found dict"),
        (lambda w: w.pull(), ValueError, 'model="window"'),
        (lambda w: w.compute(-1), ValueError, "^seconds"),
        (lambda w: setattr(w, "x", [1]), ValueError, "^x: found 1 numbers"),
        (lambda w: w.model, ValueError, "needs a TorchProblem"),
        (lambda w: asyncio.sleep(0), RuntimeError, "only await"),
        (
            lambda w: w.receive(0) if w.rank else w.compute(0),
            RuntimeError,
            "rank 1 waits",
        ),
    ],
)
def test_a_wrong_call_is_an_error(call, kind, message):
    with pytest.raises(kind, match=message):
        once(call, 2)


@pytest.mark.parametrize("form", ["mean", "same", "window", "server"])
@pytest.mark.parametrize("kind", [KeyError, KeyboardInterrupt])
def test_an_exception_has_its_traceback_and_the_unfinished_run(form, kind):
    async def failing(worker):
        async for step in worker.steps():
            if step >= 5:
                if kind is KeyError:
                    raise KeyError
                os.kill(os.getpid(), signal.SIGINT)
            if form == "window":
                await worker.pull()
                await worker.push(-np.ones(6))
            else:
                worker.x += 0.5
                await (worker.compute(1) if form == "server" else worker.barrier())

    async def idle(worker):
        await worker.receive(worker.server)

    own = (
        rs.Algorithm(idle, server=failing)
        if form == "server"
        else rs.Algorithm(failing, model=form)
    )
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(kind) as caught:
            train(LOGISTIC.problem(), algorithm=own, epochs=1000)
    finally:
        signal.signal(signal.SIGINT, previous)
    assert "failing" in [frame.name for frame in traceback.extract_tb(caught.tb)]
    (run,) = caught.value.runs
    assert run.status == "interrupted" and 2.5 <= run.parameters[0] <= 3.5


def test_what_cannot_work_is_refused():
    for message, options in [
        ("^clock: found native", {"clock": "native", "compute": None}),
        ("^codec", {"codec": "bf16"}),
        ("^collective", {"collective": "parameter-server"}),
        ("^algorithm: found <built-in", {"algorithm": len}),
    ]:
        with pytest.raises(ValueError, match=message):
            train(LOGISTIC.problem(), **{"algorithm": average, **options})
    with pytest.raises(ValueError, match="^perod: average has no such parameter"):
        rs.Algorithm(average, perod=2)
