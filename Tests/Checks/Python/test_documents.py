"""The examples of the manual, and the benchmarks of the package, run."""

import gzip
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from launchers import path_of
from support import EXAMPLES, ROOT, python
from torch import nn

FASHION = Path("/usr/share/datasets/fashion-mnist")
TOUR = "Sources/RelaxedSGD/RelaxedSGD.docc/Guides/Tour.md"


def run_examples(document, names):
    """Runs a document's Python, except an excerpt. Tracebacks have its line numbers."""
    text = document.read_text()
    blocks = list(re.finditer(r"^```python\n(.*?)^```", text, re.MULTILINE | re.DOTALL))
    assert blocks
    for block in (block for block in blocks if "async def clipped" not in block[1]):
        code = "\n" * text.count("\n", 0, block.start(1)) + block[1]
        exec(compile(code, str(document), "exec"), names)  # noqa: S102
    return names


def fashion(part, count):
    def read(kind, header, size):
        with gzip.open(FASHION / f"{part}-{kind}-ubyte.gz") as file:
            return np.frombuffer(
                file.read(header + count * size), np.uint8, offset=header
            )

    images = (
        read("images-idx3", 16, 784).reshape(count, 1, 28, 28) / np.float32(127.5) - 1
    )
    labels = read("labels-idx1", 8, 1).astype(np.int64)
    return torch.utils.data.TensorDataset(torch.tensor(images), torch.tensor(labels))


def test_the_tour_trains_a_cnn(capsys):
    torch.manual_seed(1)
    model = nn.Sequential(
        nn.Conv2d(1, 4, 4, 4), nn.ReLU(), nn.Flatten(), nn.Linear(196, 10)
    )
    test_set = fashion("t10k", 500)
    given = {
        "model": model,
        "loss": nn.CrossEntropyLoss(),
        "train_set": fashion("train", 8192),
        "test_set": test_set,
    }
    runs = run_examples(ROOT / TOUR, given)["runs"]
    printed = capsys.readouterr().out
    assert len(runs) == 3
    for run in runs:
        assert run.algorithm in printed and run.status == "completed"
    images, labels = test_set.tensors
    assert (model(images).argmax(1) == labels).float().mean() > 0.5


def test_the_manual(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_examples(ROOT / "Sources/RelaxedSGD/RelaxedSGD.docc/Python.md", {})
    files = {file.name for file in tmp_path.iterdir()}
    of_runs = {"runs.html", "loss.svg", "runs.json", "runs.json.runs"}
    assert files == {"rich.model", "new.csv", *of_runs}


def test_pandas_reads_the_files_of_the_guide(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    page = ROOT / "Sources/RelaxedSGD/RelaxedSGD.docc/Guides/Research.md"
    command = re.search(
        r"^relaxed (.*?points.csv)", page.read_text(), re.MULTILINE | re.DOTALL
    )[1]
    assert (
        python("-m", "relaxed_sgd", *command.replace("\\", "").split()).returncode == 0
    )
    names = run_examples(page, {})
    table = names["pandas"].read_csv("points.csv")
    assert len(table) == 18 and np.allclose(names["points"].loss, table.loss)


@pytest.mark.parametrize(
    ("name", "row"), [("pytorch-ddp", "cnn"), ("python-codecs", "bf16")]
)
def test_a_benchmark_runs_briefly(name, row):
    result = python(
        ROOT / "Bench/Peers" / name, "--rounds", 1, env={"RELAXED_BRIEF": "1"}
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout.splitlines()[-1].startswith(row)


@pytest.mark.parametrize(
    "page", [TOUR, "Sources/RelaxedSGD/RelaxedSGD.docc/Clusters.md"]
)
def test_a_method_runs_simulated_and_in_processes(page, tmp_path):
    blocks = re.findall(
        r"^```(\w*)\n(.*?)^```", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL
    )
    shutil.copy(EXAMPLES / "own_method.py", tmp_path)
    commands = "".join(
        code for kind, code in blocks if kind == "sh" and "method.py" in code
    )
    path = os.pathsep.join(
        [
            str(Path(sys.executable).parent),
            str(path_of("mpich").parent),
            os.environ["PATH"],
        ]
    )
    variables = {**os.environ, "PATH": path, "XDG_STATE_HOME": str(tmp_path)}
    # Disturbed times may give no fit. `--network measured` then keeps an earlier one.
    (tmp_path / "relaxed").mkdir()
    (tmp_path / "relaxed/measured-network").write_text("between 50us 10Gbps\n")
    for kind, code in blocks:
        if kind == "python" and "async def" in code:
            assert code in (EXAMPLES / "own_method.py").read_text()
    output = subprocess.check_output(
        ["sh", "-ec", commands], cwd=tmp_path, env=variables, text=True
    )
    assert output.count("seconds are real time, over MPI") == 1
    if page.endswith("Clusters.md"):
        modelled, measured = (
            json.loads((tmp_path / f"{c}.json").read_text())["seconds"]
            for c in ("virtual", "mpi")
        )
        shown = re.search(
            r'"measured / modelled">([^<]+)<', (tmp_path / "check.html").read_text()
        )[1]
        assert float(shown) == pytest.approx(measured / modelled, rel=0.01)
