"""Notes come from the records, so they outlast the call that has printed them."""

import relaxed_sgd as rs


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
