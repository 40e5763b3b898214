"""Notes come from the records, so they outlast the call that has printed them."""

import relaxed_sgd as rs
import support
import torch


def train(folder, gaps):
    path = folder / f"{gaps}.csv"
    rows = [f"{i % 7},{'' if i < gaps else i % 7 // 4}\n" for i in range(200)]
    path.write_text("x,y\n" + "".join(rows))
    return rs.train(path, label="y", algorithm="sgd", json=folder / f"{gaps}.json")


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
