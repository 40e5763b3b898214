"""Networks with a large table: PyTorch's own with sparse gradients, and the built-in ones."""

import json

import numpy as np
import pytest
import relaxed_sgd as rs
import scipy.sparse
import torch
from sklearn.datasets import dump_svmlight_file, load_svmlight_file
from support import ROOT, command
from test_documents import run_examples
from test_torch import LOSS, vector
from torch import nn

WORDS = torch.randint(40, (32, 3), generator=torch.Generator().manual_seed(1))
LABELS = WORDS[:, 0] % 2
IN_ORDER = {"workers": 1, "order": "sequential", "step_size": 0.5, "epochs": 1}


class Bag(nn.Module):
    def __init__(self, rows, *, is_tied=False):
        super().__init__()
        torch.manual_seed(2)
        self.before = nn.Parameter(torch.ones(4))
        self.table = nn.EmbeddingBag(rows, 4, mode="sum", sparse=True)
        self.unused = nn.Embedding(3, 4, sparse=True)
        self.last = nn.Linear(4, 2)
        self.is_tied = is_tied

    def forward(self, words):
        hidden = (self.before * self.table(words)).tanh()
        # A slice of the table makes its gradient dense.
        return hidden @ self.table.weight[:2].T if self.is_tied else self.last(hidden)


def plain_loop(model, batch_size):
    optimizer = torch.optim.SGD(model.parameters(), IN_ORDER["step_size"])
    for rows in torch.arange(len(WORDS)).split(batch_size):
        optimizer.zero_grad()
        LOSS(model(WORDS[rows]), LABELS[rows]).backward()
        optimizer.step()
    return vector(model).numpy()


@pytest.mark.parametrize("algorithm", ["hogwild", "hogwild:atomic=yes", "asgd"])
@pytest.mark.parametrize(("is_tied", "max_rows"), [(False, 9), (True, 9), (False, 3)])
def test_sparse_gradients_train_as_in_a_plain_loop(algorithm, is_tied, max_rows):
    model = Bag(40, is_tied=is_tied)
    problem = rs.TorchProblem(model, LOSS, (WORDS, LABELS), max_rows=max_rows)
    (run,) = rs.train(problem, algorithm=algorithm, batch_size=8, **IN_ORDER)
    assert np.abs(run.parameters - problem.x0).max() > 0.01
    assert run.parameters == pytest.approx(plain_loop(model, 8), abs=1e-5)


@pytest.mark.parametrize(
    ("algorithm", "passes"),
    [("hogwild", None), ("asgd", 4), ("gradient-aggregation", 4)],
)
def test_a_step_makes_no_pass_over_the_table_or_says_so(algorithm, passes):
    problem = rs.TorchProblem(Bag(1 << 17), LOSS, (WORDS, LABELS))
    runs = rs.train(problem, algorithm=algorithm, batch_size=8, **IN_ORDER)
    assert runs[0].record.get("modelPasses") == passes
    assert ("4 passes over all 524,314" in str(runs)) == bool(passes)


def test_several_workers_change_only_their_rows():
    problem = rs.TorchProblem(Bag(100), LOSS, (WORDS, LABELS))
    options = {**IN_ORDER, "workers": 2, "epochs": 20, "step_size": 0.1}
    (run,) = rs.train(problem, algorithm="hogwild", batch_size=4, **options)
    changed = (run.parameters != problem.x0)[4:404].reshape(100, 4).any(axis=1)
    assert set(np.flatnonzero(changed)) == set(WORDS.flatten().tolist())
    assert run.record["updates"] == 20 * len(WORDS) // 4


def test_several_workers_add_up_all_their_sparse_gradients():
    # The gradient does not depend on the model, so the order of updates does not matter.
    table = nn.EmbeddingBag(100, 1, mode="sum", sparse=True)
    nn.init.zeros_(table.weight)
    problem = rs.TorchProblem(table, lambda sums, _: -sums.mean(), (WORDS, LABELS))
    options = {**IN_ORDER, "workers": 2, "epochs": 20, "batch_size": 4}
    (run,) = rs.train(problem, algorithm="hogwild:atomic=yes", **options)
    uses = 20 * np.bincount(WORDS.flatten(), minlength=100)
    assert np.array_equal(run.parameters, uses * 0.5 / 4)


def tensors_of(path):
    content = path.read_bytes()
    end = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:end])
    del header["__metadata__"]
    return {
        name: torch.frombuffer(
            bytearray(content[end:][slice(*own["data_offsets"])]), dtype=torch.float32
        ).view(own["shape"])
        for name, own in header.items()
        if name.startswith("layers")
    }


def test_pytorch_loads_a_built_in_network_and_finds_its_gradient(tmp_path):
    rows = scipy.sparse.random(50, 20_000, 5e-4, "csr", np.float32, random_state=1)
    rows = rows.tolil()
    rows[0, -1] = 1
    rows, labels = rows.tocsr(), np.arange(50) % 3
    model, gradient = tmp_path / "model", tmp_path / "gradient.npy"
    (run,) = rs.train(
        (rows, labels),
        hidden=[8, 5],
        algorithm="hogwild",
        model_out=model,
        gradient_out=gradient,
        **{**IN_ORDER, "step_size": 0.05, "workers": 1, "batch_size": 50},
    )
    saved = tensors_of(model)
    table = nn.EmbeddingBag.from_pretrained(
        saved["layers.0.weight"].T.contiguous(), freeze=False, mode="sum"
    )
    later = [saved[f"layers.{k}.{part}"] for k in (1, 2) for part in ("weight", "bias")]
    dense = [tensor.requires_grad_() for tensor in [saved["layers.0.bias"], *later]]
    indices, starts = (torch.from_numpy(a).long() for a in (rows.indices, rows.indptr))
    scores = table(indices, starts[:-1], torch.from_numpy(rows.data)) + dense[0]
    for weight, bias in (dense[1:3], dense[3:5]):
        scores = nn.functional.linear(scores.relu(), weight, bias)
    found = run.predict(rows, write="scores")
    assert found == pytest.approx(scores.detach().numpy(), abs=1e-5)
    slopes = torch.autograd.grad(
        LOSS(scores, torch.from_numpy(labels)), [table.weight, *dense]
    )
    expected = vector_of(slopes)
    assert np.abs(np.load(gradient)[: expected.size] - expected).max() < 1e-6


@pytest.mark.parametrize("source", ["sparse", "dense copy", "table"])
def test_the_recipe_of_the_manual_suits_scaled_rows(source, tmp_path):
    file, model, scaled = (tmp_path / name for name in ("rows", "model", "scaled"))
    k = np.arange(40)
    options = {"sparse": source != "dense copy", "standardise": "all"}
    if source == "table":
        file.write_text(
            "y,x,site\n" + "".join(f"{j % 2},{j % 7},s{j % 3}\n" for j in k)
        )
        options["label"] = "y"
    else:
        dump_svmlight_file(np.c_[500 + k % 7, 90 * (k % 3 == 0)], k % 2, str(file))
    (run,) = rs.train(file, hidden=4, workers=1, model_out=model, **options)
    with file.open("a") as stream:
        stream.write("1,3,new\n" if source == "table" else "1 0:503 9:1\n")
    done = command("data", "convert", file, scaled, "--like", model, "--scaled")
    assert done.returncode == 0, done.stderr
    rows, _ = load_svmlight_file(str(scaled), dtype=np.float32, zero_based=False)
    given = {
        "nn": nn,
        "tensors": tensors_of(model),
        "indices": torch.tensor(rows.indices),
        "offsets": torch.tensor(rows.indptr[:-1]),
        "values": torch.tensor(rows.data),
    }
    page = ROOT / "Sources/RelaxedSGD/RelaxedSGD.docc/Data.md"
    scores = run_examples(page, given)["scores"].numpy()
    assert scores == pytest.approx(run.predict(file, write="scores"), abs=1e-5)


def vector_of(tensors):
    return torch.cat([tensor.flatten() for tensor in tensors]).numpy()


def test_a_network_on_a_sparse_frame_predicts_its_own_classes():
    import pandas

    frame = pandas.DataFrame({"site": [f"s{k % 7}" for k in range(280)]})
    frame["click"] = np.where(np.arange(280) % 7 < 3, "yes", "no")
    (run,) = rs.train(frame, label="click", hash=64, hidden=[8], workers=1)
    assert list(run.predict(frame[["site"]])) == list(frame["click"])
