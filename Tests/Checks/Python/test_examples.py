"""Sources/Examples and Methods.md run, and equal plain loops and the built-in algorithms."""

import copy
import inspect
import json
import math
import re
import runpy
import subprocess
import textwrap

import matplotlib
import numpy as np
import pytest
import relaxed_sgd as rs
import tokenizers
import torch
import transformers
from support import EXAMPLES, ROOT, Logistic
from torch.nn.utils import parameters_to_vector, vector_to_parameters

matplotlib.use("agg")
MANUAL = ROOT / "Sources/RelaxedSGD/RelaxedSGD.docc/Methods.md"
BLOCKS = re.findall(
    r"^```python\n(.*?)^```", MANUAL.read_text(), re.MULTILINE | re.DOTALL
)


def example(index, names):
    exec(compile(BLOCKS[index], f"example {index}", "exec"), names)  # noqa: S102
    return names


def drawn():
    """Closes the current figure, and returns the points of its lines."""
    from matplotlib import pyplot

    lines = [line.get_xydata() for line in pyplot.gca().lines]
    pyplot.close()
    return lines


def tiny_gpt():
    sizes = {
        "vocab_size": 128,
        "n_positions": 32,
        "n_embd": 32,
        "n_layer": 1,
        "n_head": 2,
    }
    zeros = ["bos_token_id", "eos_token_id", "resid_pdrop", "embd_pdrop", "attn_pdrop"]
    config = transformers.GPT2Config(**sizes, **dict.fromkeys(zeros, 0))
    return transformers.GPT2LMHeadModel(config)


def trained(model):
    return [p for p in model.parameters() if p.requires_grad]


def vector(model):
    return parameters_to_vector(trained(model)).detach()


def recorded_rows(problem, **options):
    """The rows of each worker's minibatches, which do not depend on the model."""
    rows = {}

    def gradient(x, indices, rank):
        rows.setdefault(rank, []).append(indices.tolist())
        return x

    twin = rs.Problem(
        [0.0], rows=problem.rows, gradient=gradient, loss=sum, owners=problem._owners
    )
    rs.train(twin, step_size=0.1, clock="virtual", compute="1ms", **options)
    return rows


@pytest.mark.parametrize("own", [False, True])
def test_staleness_is_measured_on_a_table(own, tmp_path):
    rows = "".join(f"{k % 17};{3 * (k % 17) + k % 2 / 2}\n" for k in range(5000))
    (tmp_path / "my table.csv").write_text("area;sale price\n" + rows)
    words = ["my table.csv", "sale price"] if own else []
    words += ["--epochs", "2", "--workers", "1,2", "--repeats", "0"]
    subprocess.run([EXAMPLES / "staleness.sh", *words], cwd=tmp_path, check=True)
    runs = json.loads((tmp_path / "staleness.json").read_text())["runs"]
    alone = [run for run in runs if run["settings"]["workers"] == 1]
    assert len(alone) >= 3 and "<svg" in (tmp_path / "staleness.html").read_text()
    for run in alone:
        assert run["staleness"]["mean"] == 0
        assert run["points"][-1]["loss"] < run["constantLoss"] / 10


def test_diloco_fine_tunes_a_saved_model(tmp_path, monkeypatch):
    letters = tokenizers.models.BPE({chr(k): k for k in range(128)}, [])
    tokenizer = transformers.PreTrainedTokenizerFast(
        tokenizer_object=tokenizers.Tokenizer(letters)
    )
    torch.manual_seed(1)
    for part in tiny_gpt(), tokenizer:
        part.save_pretrained(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.argv", ["diloco.py", str(tmp_path)])
    runpy.run_path(str(EXAMPLES / "diloco.py"), run_name="__main__")
    joint, diloco = drawn()
    assert diloco[-1, 0] < joint[-1, 0] / 4 and (tmp_path / "diloco.png").exists()
    assert max(joint[-1, 1], diloco[-1, 1]) < 0.95 * joint[0, 1]


def test_diloco_and_data_parallel_adamw_equal_plain_loops():
    names = runpy.run_path(str(EXAMPLES / "diloco.py"))
    torch.manual_seed(1)
    text = torch.tensor(list(inspect.getsource(textwrap).encode()[:16000])).view(-1, 32)
    text = text[torch.randperm(len(text))]
    model = tiny_gpt()
    problem = names["next_tokens"](model, text[:448], text[448:])
    runs = names["compare"](problem, steps=60, batch_size=8, peak=0.008)
    rows = recorded_rows(problem, workers=4, batch_size=8, steps=60)

    def step(model, optimizer, t, indices):
        for group in optimizer.param_groups:
            group["lr"] = 0.008 * min((t + 1) / 6, math.cos(math.pi * t / 120) ** 2)
        optimizer.zero_grad()
        model(text[indices], labels=text[indices]).loss.backward()
        optimizer.step()

    def assert_equal(run, model):
        with torch.no_grad():
            loss = model(text[448:], labels=text[448:]).loss
        assert run.loss == pytest.approx(loss.item(), rel=1e-4) and run.loss < 3
        point = run.record["points"][-1]
        assert point["figures"]["perplexity"] == pytest.approx(
            loss.exp().item(), rel=1e-3
        )
        # Adam turns the rounding errors of a gradient that is 0 into steps.
        assert np.quantile(abs(run.parameters - vector(model).numpy()), 0.99) < 1e-4

    joint = copy.deepcopy(model)
    optimizer = names["adamw"](joint)
    for t in range(60):
        step(joint, optimizer, t, [row for n in range(4) for row in rows[n][t]])
    assert_equal(runs[0], joint)

    workers = [copy.deepcopy(model) for _ in range(4)]
    inner, outer = [names["adamw"](w) for w in workers], names["nesterov"](model)
    for first in range(0, 60, 10):
        for n, worker in enumerate(workers):
            worker.load_state_dict(model.state_dict())
            for t in range(first, first + 10):
                step(worker, inner[n], t, rows[n][t])
        for p, *ends in zip(*(m.parameters() for m in [model, *workers])):
            p.grad = (p - torch.stack(ends).mean(0)).detach()
        outer.step()
    assert_equal(runs[1], model)
    assert runs[1].record["seconds"] < runs[0].record["seconds"] / 4


def test_the_first_example_prints_the_table_of_the_manual(capsys):
    example(0, {})
    printed = capsys.readouterr().out
    for name in "RMSprop", "adam":
        found, quoted = (
            re.search(rf"^ *{name} +(\d.*) (\S+) +\S+$", text, re.MULTILINE)
            for text in (printed, MANUAL.read_text())
        )
        assert found[1].split() == quoted[1].split()
        assert float(found[2]) == pytest.approx(float(quoted[2]), rel=0.01)


def test_lora_on_unequal_clients_equals_a_plain_loop():
    names = example(1, {})
    assert len(drawn()) == 2 and BLOCKS[1].count("\n") < 40
    model, clients, run = names["model"], names["clients"], names["runs"][0]
    collate, pooled = names["default_data_collator"], [r for c in clients for r in c]
    sizes = [len(client) for client in clients]
    rows = recorded_rows(
        names["problem"], algorithm="fedavg:period=2", rounds=6, batch_size=6
    )
    x = vector(model)
    for first in range(0, 12, 2):
        ends = []
        for n in range(20):
            vector_to_parameters(x.clone(), trained(model))
            optimizer = torch.optim.AdamW(trained(model), lr=0.02)
            for indices in rows[n][first : first + 2]:
                optimizer.zero_grad()
                model(**collate([pooled[i] for i in indices])).loss.backward()
                optimizer.step()
            ends.append(vector(model) * sizes[n] / sum(sizes))
        x = sum(ends)
    np.testing.assert_allclose(run.parameters, x, atol=2e-4)
    assert run.record["partition"]["rows"] == [c["rows"] for c in run.clients] == sizes
    run.load_into(model)
    with torch.no_grad():
        losses = [model(**collate(rows)).loss.item() for rows in names["tests"]]
    assert [c["loss"] for c in run.clients] == pytest.approx(losses, rel=1e-4)
    assert run.loss == pytest.approx(np.mean(losses), rel=1e-4)
    assert run.loss < 0.7 * run.record["points"][0]["loss"]


@pytest.fixture(scope="module")
def manual(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("codec"))
        names = runpy.run_path(str(EXAMPLES / "own_codec.py"))
    assert len(drawn()) == 3
    for index in range(2, len(BLOCKS)):
        example(index, names)
    return names


def test_the_own_codec_learns_with_fewer_bytes(manual):
    own, top_k, _ = (run.record["points"] for run in manual["runs"])
    assert own[-1]["loss"] < own[0]["loss"] / 2
    # Each of 4 workers sends 3 chunks and 3 results, with 26 of 256 elements.
    assert own[-1]["bytesSent"] == 100 * 24 * (4 + 2 * 26) < top_k[-1]["bytesSent"]


@pytest.mark.parametrize("workers", [1, 2, 7])
@pytest.mark.parametrize("straggler", ["lognormal:0.5", "constant:0:3"])
@pytest.mark.parametrize(
    ("index", "name", "sweep"),
    [
        (0, "gradient-aggregation", None),
        (1, "dsgd", {"topology": ["ring", "complete"]}),
        (2, "asgd", None),
        (3, "fedavg", {"participants": [1, 0.5], "period": [3]}),
    ],
)
def test_loops_equal_the_built_in_algorithms(
    manual, index, name, sweep, straggler, workers
):
    # In other collectives, a worker can be a step ahead. An own loop counts its rows.
    ring = {"collective": "ring-allreduce"} if name == "gradient-aggregation" else {}
    runs = rs.train(
        Logistic(rows=100).problem(),
        algorithm=[manual["own"][index], name],
        sweep=sweep,
        workers=workers,
        batch_size=4,
        step_size="0.5*cosine",
        steps=24,
        evaluate_every=6,
        straggler=straggler,
        compute="1ms",
        bandwidth="100kbps",
        **ring,
    )
    half = len(runs) // 2
    for own, built_in in zip(runs[:half], runs[half:]):
        assert own.algorithm != built_in.algorithm and own.status == "completed"
        assert len(own.record["points"]) == 5
        for key in ("loss", "bytesSent", "seconds", "updates", "epoch"):
            found, expected = (
                [p[key] for p in r.record["points"]] for r in (own, built_in)
            )
            assert found == pytest.approx(
                expected, rel=1e-5 if key == "loss" else 1e-12
            ), key
        for key in ("mean", "max"):
            found, expected = (
                r.record["staleness"].get(key) or 0 for r in (own, built_in)
            )
            assert found == expected
    assert name != "asgd" or workers == 1 or runs[0].record["staleness"]["mean"] > 0.5
