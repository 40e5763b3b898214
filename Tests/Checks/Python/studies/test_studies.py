"""Runs are pooled, shared among processes and resumed by what they compute."""

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from relaxed_sgd._fingerprint import fingerprint
from support import Logistic, python, script, train
from test_own_algorithms import average
from test_torch import LOSS, X, Y, network

LOGISTIC = Logistic()


def test_a_setting_of_the_workers_does_not_reach_the_outer_optimizer():
    def loss(algorithm, **options):
        return train(
            LOGISTIC.problem(),
            algorithm=algorithm,
            outer_optimizer="adamw:beta2=0.95",
            **options,
        )[0].loss

    assert (
        loss("diloco:weight-decay=0.5,period=4")
        == loss("diloco:period=4", weight_decay=0.5)
        != loss("diloco:period=4")
    )


def adamw(beta):
    return lambda model: torch.optim.AdamW(model.parameters(), betas=(beta, 0.9))


@pytest.mark.parametrize(
    ("keyword", "make"),
    [
        ("optimizer", adamw),
        ("step_size", lambda size: lambda step: size),
        ("algorithm", lambda k: rs.Algorithm(average, period=int(10 * k))),
    ],
)
def test_seeds_of_several_calls_are_pooled_only_if_all_else_is_equal(
    keyword, make, tmp_path
):
    a, b, c = (
        train(LOGISTIC.problem(), seed=seed, **{keyword: make(k)})
        for seed, k in enumerate([0.2, 0.2, 0.4])
    )
    assert (a + b + c).to_pandas(summary=True)["runs"].tolist() == [2, 1]
    assert len((a + b + c).plot(band=True).lines) == 2
    for runs, series in ((a + b, 1), (a + c, 2)):
        runs.report(tmp_path / "page.html")
        assert ("one seed shows no winner" in (tmp_path / "page.html").read_text()) == (
            series == 2
        )


def test_calls_on_equal_arrays_share_a_page(tmp_path):
    a, b = (
        train((LOGISTIC.a.copy(), LOGISTIC.y), algorithm=name)
        for name in ("dsgd", "asgd")
    )
    (a + b).report(tmp_path / "f.svg", figure="loss-epochs")
    assert all(name in (tmp_path / "f.svg").read_text() for name in ("dsgd", "asgd"))


def test_the_order_of_partitions_does_not_matter():
    problem = LOGISTIC.problem(owners=np.arange(64) % 2, labels=LOGISTIC.y)
    a, b = (
        [
            run.loss
            for run in train(problem, partition=["by:client", "dirichlet:1"][::k])
        ]
        for k in (1, -1)
    )
    assert a == b[::-1] != b


@pytest.mark.parametrize("text", ['a,b=c:"d"+[e];\\', "", "1e-2", "file:x\ny"])
def test_a_setting_may_hold_any_character(text):
    seen = set()

    async def loop(worker, note="default"):
        seen.add(note)
        await average(worker)

    train(LOGISTIC.problem(), algorithm=rs.Algorithm(loop, note=text))
    assert seen == {text}


SOURCE = """
import numpy as np, relaxed_sgd as rs, torch
torch.manual_seed(1)
SCALE, NAMES, DATA = 2, {"a", "b", "c"}, torch.ones(3000, 2)
DATA[1234, 0] = 5
def helper(x): return SCALE * x + len(NAMES)
model = torch.nn.Sequential(torch.nn.Linear(2, 2), torch.nn.LeakyReLU(0.1))
problem = rs.TorchProblem(model, lambda o, t: helper((o - t).abs().mean()), (DATA, DATA))
"""


def test_a_fingerprint_follows_everything_that_changes_the_result():
    def of(source):
        names = {"__name__": "__main__"}
        exec(source, names)  # noqa: S102
        return fingerprint(names["problem"])

    changes = [
        ("seed(1)", "seed(2)"),
        ("= 2,", "= 3,"),
        ("= 5", "= 6"),
        ("* x", "/ x"),
        ("0.1", "0.2"),
        ("LeakyReLU", "ELU"),
        ("abs", "square"),
    ]
    assert len({of(SOURCE), *(of(SOURCE.replace(*change)) for change in changes)}) == 8
    assert script(SOURCE + "print(rs._fingerprint.fingerprint(problem))") == of(SOURCE)


def test_processes_have_the_bits_of_one():
    problem = rs.TorchProblem(network(), lambda o, t: LOSS(o, t), (X, Y))
    study = {
        "algorithm": [average, "asgd"],
        "seeds": 2,
        "step_size": None,
        "tune": "step-size:trials=3",
    }
    one, two = (train(problem, jobs=jobs, **study) for jobs in (1, 2))
    assert [run.parameters.tobytes() for run in one] == [
        run.parameters.tobytes() for run in two
    ]
    assert one.table() == two.table() and len({run.loss for run in two}) == 4


STUDY = """
import os, numpy as np
from support import Logistic, train
async def loop(worker):
    if worker.seed == 3 and os.path.exists("kill"):
        os.kill(os.getpid(), 9)
    print("made", worker.seed)
    async for _ in worker.steps():
        worker.x -= 0.5 * await worker.mean(await worker.backward())
runs = train(Logistic().problem(owners=np.arange(64) % 2), algorithm=loop, seeds=4, json="r.json", resume=True)
print([(run.parameters.tolist(), run.clients, run.record["points"]) for run in runs])
"""


def test_a_killed_study_is_resumed_unless_its_code_has_changed(tmp_path):
    def study(source, folder=tmp_path):
        *made, results = python("-c", source, cwd=folder).stdout.splitlines()
        return sorted({int(line.split()[1]) for line in made}), results

    (tmp_path / "kill").mkdir()
    assert python("-c", STUDY, cwd=tmp_path).returncode == -9
    (tmp_path / "kill").rename(tmp_path / "other")
    assert study(STUDY) == ([3, 4], study(STUDY, tmp_path / "other")[1])
    assert study(STUDY.replace("0.5", "0.4"))[0] == [1, 2, 3, 4]
