"""Notes come from the records, so they outlast the call that has printed them."""

import pytest
import relaxed_sgd as rs
import support
import torch


def train(folder, gaps):
    path = folder / f"{gaps}.csv"
    rows = [f"{i % 7},{'' if i < gaps else i % 7 // 4}\n" for i in range(200)]
    path.write_text("x,y\n" + "".join(rows))
    # On real threads, a busy machine would add a note.
    return support.train(path, label="y", json=folder / f"{gaps}.json")


def test_notes_survive_joining_and_loading(tmp_path):
    none, few, more = (train(tmp_path, gaps) for gaps in (0, 11, 23))
    assert none[0].notes == []
    assert ["11 rows" in note for note in few[0].notes] == [True]
    text = " ".join(str(none + few + few + rs.load(tmp_path / "23.json")).split())
    assert text.count("11 rows") == text.count("23 rows") == 1
    assert more[0].notes != few[0].notes


def test_warnings_and_notes_on_a_model_survive_loading_and_resuming(tmp_path):
    model = torch.nn.Sequential(torch.nn.Linear(2, 1), torch.nn.Dropout())
    model[1].eval()
    rows = torch.ones(64, 2), torch.full((64, 1), 9.0)
    problem = rs.TorchProblem(model, torch.nn.MSELoss(), rows)
    options = {"json": tmp_path / "r.json", "resume": True, "step_size": 0.4}
    made, resumed = (support.train(problem, **options) for _ in range(2))
    for runs in (made, resumed, rs.load(tmp_path / "r.json"), made + resumed):
        text = " ".join(str(runs).split())
        assert text.count("above its first loss") == 1
        assert text.count("stays in evaluation mode") == 1


async def own(worker):
    async for _ in worker.steps():
        await worker.pull()
        await worker.push(await worker.backward())


@pytest.mark.parametrize("verb", [rs.train, rs.staleness])
@pytest.mark.parametrize("is_built_in", [False, True])
def test_runs_that_move_to_the_virtual_clock_say_so(verb, is_built_in, tmp_path):
    logistic, path = support.Logistic(), tmp_path / "r.json"
    data = (logistic.a, logistic.y) if is_built_in else logistic.problem()
    options = {
        **support.SHORT,
        "algorithm": [rs.Algorithm(own, model="window"), "asgd"],
    }
    runs = verb(data, json=path, **options)
    for shown in (runs, rs.load(path)):
        assert " ".join(str(shown).split()).count("to the virtual clock") == 1
        assert all("to the virtual clock" in "".join(run.notes) for run in shown)
    asked = verb(data, clock="virtual", **options)
    assert "hides this note" not in " ".join(str(asked).split())
