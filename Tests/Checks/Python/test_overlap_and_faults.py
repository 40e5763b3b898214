"""Overlapping, asynchronous and failing workers have the results of plain event loops."""

import heapq

import numpy as np
import pytest
import relaxed_sgd as rs
from support import Logistic, loops_of_the_manual, train
from test_own_algorithms import SLOW, average, once

N, STEP = 4, 0.25
LOGISTIC = Logistic(rows=4 * N)


def run_of(algorithm, **options):
    """Each minibatch has all rows of its worker."""
    problem = LOGISTIC.problem(owners=np.arange(4 * N) // 4)
    return train(
        problem,
        algorithm=algorithm,
        workers=N,
        step_size=STEP,
        epochs=None,
        **{**SLOW, **options},
    )[0]


def descended(x, rank, steps):
    for _ in range(steps):
        x = x - STEP * LOGISTIC.gradient(x, range(4 * rank, 4 * rank + 4))
    return x


@pytest.mark.parametrize("ratio", [0.3, 0.97, 1.03, 3])
def test_eager_diloco_takes_the_longer_of_computing_and_sending(ratio):
    rounds, network = 120, {"bandwidth": "10000Gbps"}
    sending = 2 * (N - 1)
    run = run_of(
        loops_of_the_manual()["eager_diloco"],
        rounds=rounds,
        compute=f"{ratio * sending / 3}s",
        collective="ring-allreduce",
        **network,
    )
    x, old = np.zeros((2, N, 6))
    for _ in range(rounds):
        delta = np.array([x[n] - descended(x[n], n, 3) for n in range(N)])
        x, old = x - old.mean(0) - (delta - old) / N, delta
    assert run.loss == pytest.approx(LOGISTIC.loss(x.mean(0)), rel=1e-4)
    assert run.record["seconds"] == pytest.approx(
        rounds * sending * max(1, ratio), rel=0.01
    )
    assert run.record["staleness"]["mean"] == 1


async def asynchronous_local_sgd(worker, period=2):
    def apply(x, delta, step_size, tau, state):
        state["momentum"] = 0.5 * state.get("momentum", 0) + delta
        x -= state["momentum"] / worker.workers

    async for _ in worker.steps():
        await worker.pull()
        start = worker.x.copy()
        for _ in range(period):
            await worker.backward()
            await worker.descend()
        await worker.compute(np.log(2 + worker.rank))
        await worker.push(start - worker.x, apply)


def test_a_server_with_momentum():
    x, momentum, taus = np.zeros(6), 0, []
    events = [(2 + np.log(2 + n), n, 1, 0, x) for n in range(N)]
    while events:
        now, n, number, read, start = heapq.heappop(events)
        momentum = 0.5 * momentum + start - descended(start, n, 2)
        x = x - momentum / N
        taus.append(len(taus) - read)
        if number < 6:
            heapq.heappush(
                events, (now + 2 + np.log(2 + n), n, number + 1, len(taus), x)
            )
    algorithm = rs.Algorithm(asynchronous_local_sgd, model="window")
    for _ in range(2):
        run = run_of(algorithm, rounds=6, latency="0s", bandwidth="10000Gbps")
        assert run.loss == pytest.approx(LOGISTIC.loss(x), rel=1e-5)
        assert run.record["seconds"] == pytest.approx(now)
        assert run.record["staleness"]["mean"] == pytest.approx(np.mean(taus))


def partner(rank, step):
    order = np.random.default_rng(step).permutation(N).tolist()
    return order[order.index(rank) ^ 1]


def test_gossip_in_pairs_with_lost_messages_and_a_crash():
    missed = set()

    async def pairs(worker):
        async for step in worker.steps():
            if (worker.rank, step) == (2, 20):
                await worker.leave()
            await worker.backward()
            await worker.descend()
            peer, end = partner(worker.rank, step), worker.seconds + 30
            await worker.send(worker.x, peer)
            if (other := await worker.receive(peer, timeout=30)) is None:
                missed.add((worker.rank, step))
            else:
                worker.x = (worker.x + other) / 2
                await worker.record_staleness(0)
                await worker.compute(end - worker.seconds)

    run = run_of(pairs, steps=30, faults="loss:0.25")
    x = np.zeros((N, 6))
    for step in range(30):
        x = [descended(x[n], n, 1) for n in range(N)]
        x = [
            x[n] if (n, step) in missed else (x[n] + x[partner(n, step)]) / 2
            for n in range(N)
        ]
    assert 10 < sum(step < 20 for _, step in missed) < 30
    assert all((partner(2, step), step) in missed for step in range(20, 30))
    assert run.loss == pytest.approx(LOGISTIC.loss((x[0] + x[1] + x[3]) / 3), rel=1e-5)
    assert run.record["seconds"] == pytest.approx(30 * 31)
    assert run.record["samples"] == 4 * 110 and run.record["staleness"][
        "count"
    ] == 110 - len(missed)


def test_a_stopped_worker_skips_its_steps():
    seen = []

    async def alone(worker):
        async for step in worker.steps():
            await worker.backward()
            seen.append((worker.rank, step))

    run_of(alone, steps=6, faults="stop:1:2:3")
    assert [step for rank, step in seen if rank == 1] == [0, 1, 5] and len(seen) == 21


@pytest.mark.parametrize("faults", ["loss:0.5", "stop:1:2:3"])
def test_a_collective_that_misses_a_message_raises(faults):
    with pytest.raises(RuntimeError, match="missed a message"):
        run_of(average, steps=6, faults=faults)


def test_started_operations_do_not_cross():
    async def body(worker):
        own = np.full(3, worker.rank)
        calls = [
            worker.sum(own),
            worker.gather(worker.rank),
            worker.broadcast(own, 1),
            worker.receive((worker.rank - 1) % 4),
        ]
        started = [worker.start(call) for call in calls]
        own += 10
        await worker.send(own, (worker.rank + 1) % 4)
        return [await worker.mean(own)] + [
            await pending for pending in reversed(started)
        ]

    for rank, found in enumerate(once(body, **SLOW)[0]):
        assert [value[-1] for value in found] == [11.5, 10 + (rank - 1) % 4, 1, 3, 6]


def test_a_collective_that_is_only_awaited_later_warns():
    async def body(worker):
        later = worker.mean(worker.x)
        await worker.backward()
        await later

    with pytest.warns(UserWarning, match="overlaps nothing"):
        once(body)


def test_a_worker_that_has_ended_sends_nothing():
    async def body(worker):
        await worker.compute(100 * worker.rank)
        return await worker.try_receive(1 - worker.rank)

    assert once(body, 2)[0] == [None, None]


def test_diloco_hides_its_exchange_behind_a_whole_period():
    waiting, hidden = (
        run_of(f"diloco:period=4,delay={d}", rounds=40, compute="20s").record["seconds"]
        for d in (0, 4)
    )
    assert waiting > 4500 and hidden == pytest.approx(3200, rel=0.02)
