"""The figures of an own algorithm are counted, and absent if they are not."""

import numpy as np
import pytest
import relaxed_sgd as rs
import scipy.sparse
import torch
from support import Logistic, train
from test_own_algorithms import SLOW, average, once
from test_torch import LOSS, X, Y, network

LOGISTIC = Logistic(rows=240)


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("home", ["mean", "same", "window", "server"])
def test_a_random_algorithm_has_the_rows_and_bytes_that_it_counts(home, seed):
    rng = np.random.default_rng(seed)
    counted = {"rows": 0, "bytes": 0}

    def gradient(x, rows):
        # The gradient of all rows is a measurement.
        counted["rows"] += len(rows) % 240
        return LOGISTIC.gradient(x, rows)

    def message():
        content = bytes(rng.integers(1, 99))
        counted["bytes"] += len(content)
        return content

    async def work(worker):
        for _ in range(rng.integers(1, 4)):
            await worker.backward()

    async def loop(worker):
        while home == "server":
            await worker.receive(worker.server)
            await work(worker)
            await worker.send(message(), worker.server)
        async for _ in worker.steps():
            await work(worker)
            if home == "window":
                await worker.push(message(), lambda *_: None)
            else:
                await worker.send(message(), (worker.rank + 1) % worker.workers)
                await worker.receive((worker.rank - 1) % worker.workers)

    async def serve(server):
        async for _ in server.steps():
            for client in rng.permutation(server.workers)[:2]:
                await server.send(message(), client)
                await server.receive(client)

    place = {"server": serve} if home == "server" else {"model": home}
    problem = LOGISTIC.problem(gradient=gradient)
    (run,) = train(
        problem, algorithm=rs.Algorithm(loop, **place), workers=2 + seed, epochs=3
    )
    assert run.record["samples"] == counted["rows"] == pytest.approx(720, rel=0.15)
    assert run.record["points"][-1]["bytesSent"] == counted["bytes"]


def test_several_gradients_for_each_push_are_no_free_rows():
    async def lazy(worker, period=5):
        async for _ in worker.steps():
            for _ in range(period):
                await worker.backward()
            await worker.push(worker.gradient)

    algorithm = rs.Algorithm(lazy, model="window")
    (epoch,) = train(LOGISTIC.problem(), algorithm=algorithm, workers=1)
    (rounds,) = train(
        LOGISTIC.problem(), algorithm=algorithm, workers=3, epochs=None, rounds=7
    )
    assert (epoch.record["samples"], rounds.record["samples"]) == (240, 3 * 7 * 5 * 4)


@pytest.mark.parametrize("records", [False, True])
def test_the_tau_of_a_server_is_recorded_or_absent(records):
    taus = []

    async def client(worker):
        version = 0
        while True:
            await worker.compute(0.001 * worker.rank)
            await worker.send((version, await worker.backward()), worker.server)
            version, worker.x = await worker.receive(worker.server)

    async def serve(server):
        async for step in server.steps():
            sender, (version, gradient) = await server.receive_any()
            server.x -= server.step_size * gradient
            taus.append(step - version)
            if records:
                await server.record_staleness(taus[-1])
            await server.send((step + 1, server.x), sender)

    runs = train(
        LOGISTIC.problem(), algorithm=rs.Algorithm(client, server=serve), workers=4
    )
    assert np.mean(taus) > 2
    if records:
        assert runs.to_pandas()["staleness.mean"][0] == pytest.approx(np.mean(taus))
    else:
        assert runs[0].record["staleness"]["method"] == "off"
        assert "staleness.mean" not in runs.to_pandas() and "tau" not in str(runs)


@pytest.mark.parametrize(
    ("topology", "workers"), [("ring", 16), ("ring", 7), ("torus", 16), ("torus", 30)]
)
@pytest.mark.parametrize("order", [sorted, np.random.default_rng(1).permutation])
def test_the_order_of_sends_does_not_matter(topology, workers, order):
    async def gossip(worker, topology=topology):
        async for _ in worker.steps():
            await worker.backward()
            near = await worker.neighbours()
            for peer in order(near.targets):
                await worker.send(worker.x, peer)
            for peer in order(near.sources):
                await worker.receive(peer)

    both = [gossip, f"dsgd:topology={topology}"]
    own, built_in = train(
        LOGISTIC.problem(), algorithm=both, workers=workers, epochs=2, **SLOW
    )
    assert own.record["seconds"] <= 1.1 * built_in.record["seconds"]


def test_tuning_is_refused_if_the_step_size_reaches_nothing():
    async def adamw(worker):
        optimizer = torch.optim.AdamW(worker.model.parameters())
        async for _ in worker.steps():
            await worker.backward()
            optimizer.step()

    async def constant(worker):
        async for _ in worker.steps():
            worker.x -= 0.1 * await worker.backward()

    problem = rs.TorchProblem(network(), LOSS, (X, Y))
    tuned = {"step_size": None, "tune": "step-size:trials=3"}
    for loop in (adamw, constant):
        with pytest.raises(ValueError, match="worker.step_size"):
            train(problem, algorithm=loop, **tuned)
    assert (
        len(train(problem, algorithm=average, **tuned)[0].record["tuning"]["trials"])
        == 3
    )


@pytest.mark.parametrize(("grows", "priced"), [(True, 800), (False, 8)])
def test_a_message_need_not_grow_with_the_model(grows, priced):
    _, run = once(
        lambda worker: worker.gather(1.5, grows=grows), 2, as_parameters=600, **SLOW
    )
    last = run.record["points"][-1]
    assert (last["bytesSent"], last["pricedBytesSent"]) == (16, 2 * priced)
    assert last["seconds"] == pytest.approx(1 + priced)


@pytest.mark.parametrize(
    ("sparse", "size"),
    [
        (torch.Tensor.to_sparse, 3 * (8 + 4)),
        (lambda t: scipy.sparse.coo_matrix(t[None]), 3 * 12),
    ],
)
def test_a_sparse_tensor_costs_its_indices_and_values(sparse, size):
    message = sparse((torch.arange(1000) < 3).float())
    _, run = once(lambda worker: worker.broadcast(message), 2)
    assert run.record["points"][-1]["bytesSent"] == size
