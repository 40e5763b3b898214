"""The recorder, the examples that log time stamps, and the warning on Python's lock."""

import pickle
import subprocess
import threading

import matplotlib
import pytest
import relaxed_sgd as rs
from relaxed_sgd._threads import lock_waits
from support import EXAMPLES, Logistic, native, python, script, train

matplotlib.use("agg")


def update(recorder, count=1):
    for _ in range(count):
        recorder.read()
        with recorder.write():
            pass


def counts(runs):
    return sorted(own["count"] for own in runs[0].record["staleness"]["perWorker"])


def test_updates_of_another_thread_between_read_and_write_are_tau(tmp_path):
    recorder = rs.Recorder(tmp_path / "own")
    recorder.read()
    # These lines fill several blocks of the file.
    other = threading.Thread(target=update, args=(recorder, 5000))
    other.start()
    other.join()
    with recorder.write():
        pass
    result = recorder.result()
    staleness = result[0].record["staleness"]
    assert staleness["histogram"] == [[0, 5000], [5000, 1]]
    assert staleness["overlap"]["max"] == 5000 and staleness["meanSecondsUnderWay"] > 0
    assert "5,001 updates" in str(result) and result[0].algorithm == "own"
    files = sorted(recorder.folder.iterdir())
    assert len(files) == 2 and counts(rs.staleness(log=files)) == [1, 5000]


@pytest.mark.parametrize("end", ["os._exit(0)", "os.kill(os.getpid(), 9)"])
def test_a_forked_child_loses_no_line(tmp_path, end):
    script(f"""
        import os
        recorder = rs.Recorder({str(tmp_path)!r})
        def update(count):
            for _ in range(count):
                recorder.read()
                with recorder.write():
                    pass
        update(3)
        if os.fork() == 0:
            update(2000)
            {end}
        os.wait()
        update(4)
    """)
    assert counts(rs.staleness(log=tmp_path)) == [7, 2000]


def test_only_whole_updates_are_logged(tmp_path):
    recorder = rs.Recorder(tmp_path)
    for _ in range(2):
        with pytest.raises(RuntimeError, match="no read"), recorder.write():
            pass
        recorder.read()
        update(recorder)
    recorder.read()
    with pytest.raises(KeyError), recorder.write():
        raise KeyError
    assert counts(recorder.result()) == [2]


def test_runs_are_not_mixed_by_accident(tmp_path):
    recorder = rs.Recorder(tmp_path)
    with pytest.raises(ValueError, match="without CSV files"):
        recorder.result()
    update(recorder)
    with pytest.raises(FileExistsError, match="join=True"):
        rs.Recorder(tmp_path)
    update(rs.Recorder(tmp_path, join=True))
    update(pickle.loads(pickle.dumps(recorder)))
    assert counts(recorder.result()) == [3]


def test_a_log_is_drawn_with_other_runs(tmp_path):

    recorder = rs.Recorder(tmp_path / "own")
    recorder.read()
    other = threading.Thread(target=update, args=(recorder, 3))
    other.start()
    other.join()
    with recorder.write():
        pass
    joined = train(Logistic().problem(), algorithm="asgd") + recorder.result()
    of_log = joined.to_pandas().iloc[-1]
    assert of_log[["loss", "seconds", "seed", "batchSize"]].isna().all()
    names = [text.get_text() for text in joined.plot().get_legend().get_texts()]
    assert len(names) == 2 and "asgd" in names[0] and "own" in names[1]
    joined.report(tmp_path / "tau.svg", figure="staleness")
    assert "own" in (tmp_path / "tau.svg").read_text()


def test_tau_and_the_overlap_come_as_arrays_and_as_columns(tmp_path):
    lines = ["0,10,50,60", "1,0,5,20", "1,20,25,30", "1,30,45,70"]
    header = "worker,beforeReadUs,beforeWriteUs,afterWriteUs"
    (tmp_path / "log.csv").write_text("\n".join([header, *lines, ""]))
    runs = rs.staleness(log=tmp_path / "log.csv")
    assert [part.tolist() for part in runs[0].histogram()] == [[0, 2], [3, 1]]
    values, updates = runs[0].histogram("overlap")
    assert values.max() == 3 and updates.sum() == 4
    assert runs.to_pandas()["overlap.mean"][0] == values @ updates / 4
    tau, overlap = runs.plot().patches
    assert overlap.get_label() == tau.get_label() + ": overlap"
    assert overlap.get_data().values[values].tolist() == (updates / 4).tolist()


def test_a_long_tail_is_drawn_on_logarithmic_axes(tmp_path):
    (tmp_path / "log.csv").write_text("tau,share\n0,0.6\n1,0.3\n900,0.1\n")
    ax = rs.staleness(log=tmp_path / "log.csv").plot()
    shares, edges, _ = ax.patches[0].get_data()
    assert ax.get_yscale() == "log" and list(shares[:3]) == [0.6, 0.3, 0]
    assert shares @ (edges[1:] - edges[:-1]) == pytest.approx(1)


def test_hogwild_over_processes(tmp_path):
    result = python(EXAMPLES / "torch_hogwild.py", cwd=tmp_path)
    assert "8,000 updates" in result.stdout, result.stderr
    assert (tmp_path / "tau.png").exists()
    assert counts(rs.staleness(log=tmp_path / "hogwild-logs")) == [2000] * 4


def test_threads_in_c(tmp_path):
    source, program = EXAMPLES / "stamped_threads.c", tmp_path / "threads"
    flags = ["-O2", "-pthread", "-Wall", "-Wextra", "-Werror"]
    subprocess.run(["cc", *flags, source, "-o", program], check=True)
    (tmp_path / "log.csv").write_bytes(subprocess.check_output([program, "3"]))
    assert counts(rs.staleness(log=tmp_path / "log.csv")) == [5000] * 3


@pytest.mark.parametrize(
    ("times", "warns"),
    [([(1, 9), (1, 9)], False), ([(0, 9), (3, 9)], True), ([(9, 1)], False)],
)
def test_the_lock_is_named_if_workers_wait_a_tenth_of_their_time(times, warns):
    waits = lock_waits.LockWaits()
    for rank, (waited, computed) in enumerate(times * 2):
        waits.add(rank % len(times), waited, computed)
    assert bool(waits.warnings()) == warns


def test_the_warning_on_the_lock_is_printed_and_recorded(monkeypatch):
    add = lock_waits.LockWaits.add
    monkeypatch.setattr(
        lock_waits.LockWaits, "add", lambda self, rank, *_: add(self, rank, 1, 1)
    )
    data = Logistic()
    runs = native(data.problem(), algorithm="gradient-aggregation")
    assert lock_waits.WARNING in runs[0].notes
    assert " ".join(str(runs).split()).count(f"warning: {lock_waits.WARNING}") == 1
    assert "interpreter" not in str(train(data.problem()))
