"""Own methods across the processes of MPI, and how they fail."""

import json
import os
import signal
import sys
from pathlib import Path

import numpy as np
import pytest
import scipy.sparse
import torch
from launchers import both, finish, path_of, start
from relaxed_sgd import _wire
from support import ROOT, python

LOOPS = ["synchronous", "federated", "asynchronous"]


@pytest.mark.parametrize(
    ("launcher", "count", "checks"),
    [("mpich", 3, [*LOOPS, "pytorch"]), ("openmpi", 5, LOOPS)],
)
def test_only_the_clock_changes(launcher, count, checks):
    code, output, errors = finish(
        start(
            launcher,
            count,
            ROOT / "Tests/Checks/Python/across_processes.py",
            count,
            *checks,
        )
    )
    assert (code, output.split()) == (0, checks), errors


HEAD = """
import os, sys
from threading import Event, Thread
import relaxed_sgd as rs
from support import Logistic
LAST = "2" in (os.environ.get("PMI_RANK"), os.environ.get("OMPI_COMM_WORLD_RANK"))
async def loop(worker):
    async for step in worker.steps():
        if (worker.seed, worker.rank, step) == (2, 2, 1):
            raise KeyError("broken loop")
        worker.x -= 0.1 * await worker.mean(await worker.backward())
async def own_root(worker):
    async for step in worker.steps():
        await worker.broadcast(1, worker.rank)
async def apart(worker):
    async for step in worker.steps():
        worker.x += worker.rank == 2
def train(data=Logistic().problem(), **options):
    return rs.train(data, algorithm=loop, batch_size=4, clock="mpi", **options)
"""


@both
@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("train(seeds=2, json='r.json')", "broken loop"),
        ("LAST and 1 / 0; train()", "ZeroDivisionError"),
        ("train(); LAST and 1 / 0; train()", "ZeroDivisionError"),
        ("train(); Thread(target=Event().wait).start(); LAST and 1 / 0", "ZeroDiv"),
        # Any process may be the first to report, and each expects itself as the root.
        ("loop = own_root; train(steps=2)", "expected a started broadcast from"),
        ("loop = rs.Algorithm(apart, model='same'); train()", "different x"),
        ("train(); LAST and sys.exit(); train()", "has ended early"),
        ("train('missing' if LAST else 'rows')", "missing"),
        ("train(epochs=1 + LAST)", "process 2: found"),
        ("train(Logistic(seed=1 + LAST).problem())", "the problem differs"),
        ("train(tune='step-size')", "tune on the virtual clock"),
        ("train(jobs=2)", "on the virtual clock"),
    ],
)
def test_a_failure_ends_all_processes(launcher, code, text, tmp_path):
    (tmp_path / "rows").write_text("1 1:1\n-1 2:1\n" * 20)
    (tmp_path / "script.py").write_text(HEAD + code)
    status, _, errors = finish(start(launcher, 3, "script.py", cwd=tmp_path))
    assert status != 0 and text in errors and "Traceback" in errors, errors
    if "json" in code:
        assert (
            json.loads((tmp_path / "r.json").read_text())["runs"][0]["status"]
            == "completed"
        )


@both
@pytest.mark.parametrize("before", ["", "train(); "])
def test_an_exit_code_ends_all_processes(launcher, before):
    script = HEAD + before + "LAST and sys.exit('no file'); Event().wait()"
    status, _, errors = finish(start(launcher, 3, "-c", script))
    assert status != 0 and "no file" in errors


@both
@pytest.mark.parametrize(
    "code",
    [
        "mpi(); train(); count(); train()",
        "train(); count(); train()",
        "mpi(); train(); count(); mpi().Finalize()",
        "train(); count(); mpi().Finalize()",
        "count(); mpi().COMM_WORLD.rank and 1 / 0; train()",
    ],
)
def test_mpi4py_works_beside_it(launcher, code):
    head = """
import importlib, relaxed_sgd as rs
bowl = rs.Problem([1.0], rows=256, loss=lambda x: x @ x / 2, gradient=lambda x, rows: x)
def mpi(): return importlib.import_module("mpi4py.MPI")
def count(): print(mpi().COMM_WORLD.allreduce(1), flush=True)
def train(): assert rs.train(bowl, algorithm="dsgd", clock="mpi")[0].loss < 0.5
"""
    # The environment of MPICH has mpi4py.
    process = start(
        launcher,
        2,
        "-c",
        head + code,
        python=path_of("mpich").with_name("python"),
        PYTHONPATH=str(Path(_wire.__file__).parents[1]),
        **({"MPI4PY_LIBMPI": "libmpi.so.40"} if launcher == "openmpi" else {}),
    )
    status, output, errors = finish(process)
    assert output.startswith("2") and (status != 0) == ("1 / 0" in code), errors


@both
def test_ctrl_c_ends_all_processes(launcher, tmp_path):
    # Python handles no signal inside this sum.
    endless = """
async def loop(worker):
    await worker.barrier()
    print("running", flush=True)
    sum(range(10**14))
train(); print("done")
"""
    (tmp_path / "script.py").write_text(HEAD + endless)
    process = start(launcher, 3, "script.py", cwd=tmp_path)
    assert process.stdout.readline() == "running\n"
    process.send_signal(signal.SIGINT)
    assert "done" not in finish(process)[1]


@both
def test_a_forgotten_clock_gives_a_warning(launcher):
    script = HEAD.replace(', clock="mpi"', "") + "train(workers=2)"
    status, _, errors = finish(start(launcher, 2, "-c", script))
    assert status == 0 and "each of the 2 processes runs alone" in errors, errors


def test_a_forgotten_clock_gives_a_warning_under_srun(monkeypatch):
    monkeypatch.setenv("SLURM_STEP_NUM_TASKS", "4")
    script = HEAD.replace(', clock="mpi"', "") + "train(workers=2)"
    assert "each of the 4 processes runs alone" in python("-c", script).stderr


@pytest.mark.parametrize("failure", ["1 / 0", "sys.exit(3)"])
def test_independent_tasks_can_outlive_each_other(failure, tmp_path):
    # The others end only after the process that fails.
    script = f"""{HEAD}
if LAST:
    os.symlink(f"/proc/{{os.getpid()}}/cwd", "last")
    {failure}
while not os.path.islink("last") or os.path.exists("last"):
    Event().wait(0.05)
print("survived")
"""
    switch = {"RELAXED_INDEPENDENT_TASKS": "1"}
    status, output, _ = finish(start("mpich", 3, "-c", script, cwd=tmp_path, **switch))
    assert status != 0 and output.count("survived") == 2
    script = HEAD + f"LAST and {failure}; train()"
    assert "RELAXED_INDEPENDENT_TASKS=1" in finish(start("mpich", 3, "-c", script))[2]


@both
def test_a_stall_says_who_waits_where_and_the_run_goes_on(launcher, tmp_path):
    script = """
def hold(name):
    while not os.path.exists(name):
        Event().wait(0.05)
async def loop(worker):
    async for step in worker.steps():
        if worker.rank == 1:
            hold("rank")
            await worker.send(1, 0)
        else:
            await helper(worker)
async def helper(worker):
    await worker.receive(1)
rs.process() and hold("process")
print(rs.train(Logistic().problem(), algorithm=loop, steps=1, clock="mpi")[0].status)
"""
    (tmp_path / "s.py").write_text(HEAD + script)
    process = start(launcher, 2, "s.py", cwd=tmp_path, RELAXED_STALL_SECONDS="0.05")
    last = (HEAD + script).count("\n")
    for name, text, number in [
        ("process", "process 0 still waits for process 1", last),
        ("rank", "rank 0 still waits for a message from rank 1", last - 2),
    ]:
        line = next(line for line in process.stderr if text in line)
        (tmp_path / name).touch()
        assert line.endswith(f"s.py:{number}\n")
    assert finish(process)[:2] == (0, "completed\n")


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_pinned_processes_say_so(tmp_path):
    cpus = sorted(os.sched_getaffinity(0))[:2]
    script = HEAD + f"os.sched_setaffinity(0, {cpus}); train(steps=3, json='r.json')"
    assert finish(start("mpich", 2, "-c", script, cwd=tmp_path))[0] == 0
    settings = json.loads((tmp_path / "r.json").read_text())["settings"]
    assert (settings["placement"], settings["cpus"]) == ("by-process", cpus)


def test_workers_that_share_a_core_are_counted_and_the_page_says_so(tmp_path):
    one_cpu = "import os; os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])"
    script = one_cpu + HEAD + "train(steps=3, json='r.json')"
    status, _, errors = finish(start("mpich", 3, "-c", script, cwd=tmp_path))
    assert status == 0, errors
    exchange = json.loads((tmp_path / "r.json").read_text())["exchange"]
    assert exchange["workersPerCPU"] == 3 and "computeLostShare" not in exchange
    page = python("-m", "relaxed_sgd", "report", tmp_path / "r.json", "--out=-").stdout
    assert "not the time of N cores" in page and "relaxed train" not in page


SPARSE = torch.eye(3)
MESSAGE = (
    1,
    0.5,
    b"ab",
    np.float16(2),
    np.arange(6).reshape(2, 3).T,
    np.zeros((0, 2)),
    (torch.tensor(3), torch.empty(0), torch.ones(2, 2).bfloat16()[:, 1]),
)


def test_a_message_keeps_its_types_and_shapes():
    whole = (MESSAGE, {1: None}, SPARSE.to_sparse(), scipy.sparse.csr_array(SPARSE))
    assert repr(_wire.decoded(_wire.encoded(whole))) == repr(whole)


@pytest.mark.filterwarnings("ignore")
def test_damaged_messages_are_data_or_refused():
    rng, data, refused = np.random.default_rng(1), _wire.encoded(MESSAGE), 0
    for _ in range(3000):
        damaged = bytearray(data)
        damaged[rng.integers(len(data))] = rng.choice(list(b'019[],"O-e'))
        try:
            _wire.decoded(bytes(damaged))
        except ValueError:
            refused += 1
    assert 1000 < refused < 3000


MANY_CORES = [
    ROOT / "Tests/Checks/ManyCores/simulate",
    "--native",
    96,
    sys.executable,
    "-c",
]
# LLVM's OpenMP aborts if it probes cores that are only shown.
PLAIN_OPENMP = {"KMP_AFFINITY": "disabled", "OMP_NUM_THREADS": "1"}


def test_an_own_model_takes_few_workers_of_a_large_machine():
    script = """
(run,) = rs.train(Logistic(rows=6400).problem(), algorithm="hogwild", epochs=1)
print(run.record["settings"]["workers"])
"""
    done = python(*MANY_CORES, HEAD + script, env=PLAIN_OPENMP)
    assert done.stdout == "8\n", done.stderr


def test_a_process_has_few_threads_on_a_large_machine():
    script = """
async def loop(worker):
    async for step in worker.steps():
        print(len(os.listdir("/proc/self/task")))
train(None, steps=1)
"""
    process = start("mpich", 2, *MANY_CORES, HEAD + script, **PLAIN_OPENMP)
    status, output, errors = finish(process)
    assert status == 0 and int(output) < 24, errors
