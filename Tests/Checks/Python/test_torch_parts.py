"""Cutting a batch into parts changes no result, and a model behaves as in a plain loop."""

import copy
import math
import pickle

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
import transformers
from support import train
from test_torch import LOSS, X, Y, assert_equals_sgd, network, vector
from torch import nn
from torch.nn import functional

TOKENS = torch.randint(8, (40, 8), generator=torch.Generator().manual_seed(1))
# The first rows are almost all padding.
PADDED = TOKENS.flip(0).masked_fill(
    torch.arange(8) > (torch.arange(40)[:, None] - 8) // 4, -100
)


def masked_mean(output, target):
    mask = target != -100
    chosen = output.log_softmax(2).gather(2, target.clamp(0)[..., None])[..., 0]
    return -(chosen * mask).sum() / mask.sum()


def flat(output, target):
    return functional.cross_entropy(output.flatten(0, 1), target.flatten())


def shifted(output, target):
    return flat(output[:, :-1], target[:, 1:])


def penalised(output, target):
    return flat(output, target).nan_to_num() + output.mean(0).square().mean()


def assert_is_whole(problem, model, loss):
    slopes = torch.autograd.grad(loss, list(model.parameters()))
    assert problem.loss(problem.x0)["loss"] == pytest.approx(loss.item(), rel=1e-5)
    found = problem.gradient(problem.x0, range(problem.rows))
    np.testing.assert_allclose(found, nn.utils.parameters_to_vector(slopes), atol=1e-6)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("max_rows", [3, 16])
@pytest.mark.parametrize("loss", [flat, shifted, masked_mean, penalised])
def test_parts_change_neither_loss_nor_gradient(loss, max_rows):
    model = nn.Embedding(8, 8)
    problem = rs.TorchProblem(model, loss, (TOKENS, PADDED), max_rows=max_rows)
    assert_is_whole(problem, model, loss(model(TOKENS), PADDED))
    expected = problem.x0 - problem.gradient(problem.x0, range(40))
    (run,) = train(problem, workers=1, batch_size=40, step_size=1)
    np.testing.assert_allclose(run.parameters, expected, atol=1e-6)


class OwnLoss(nn.Embedding):
    def forward(self, tokens, labels):
        return self.loss(super().forward(tokens), labels)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("loss", [shifted, masked_mean, lambda o, t: flat(o, t) / 4])
def test_the_parts_of_a_models_own_loss_have_their_weights(loss):
    model = OwnLoss(8, 8)
    model.loss = loss
    problem = rs.TorchProblem(model, None, (TOKENS, PADDED), max_rows=3)
    assert_is_whole(problem, model, model(TOKENS, PADDED))


def two_losses(output, target):
    return torch.stack([flat(output, target).nan_to_num(), output.mean()]).mean()


@pytest.mark.parametrize("loss", [penalised, two_losses])
def test_unknown_weights_are_reported(loss):
    model = OwnLoss(8, 8)
    model.loss = loss
    with pytest.warns(UserWarning, match="weights are unknown"):
        runs = train(rs.TorchProblem(model, None, (TOKENS, PADDED), eval_batch_size=7))
    assert "note: the loss was computed in parts" in str(runs)


def contrastive(output, target):
    assert len(output) > 1
    scores = output[:, 0] @ output[:, 1].T
    return functional.cross_entropy(scores, torch.arange(len(output)))


@pytest.mark.filterwarnings("error")
def test_an_own_loss_and_its_accuracy_see_no_part_alone():
    model = nn.Embedding(8, 8)
    whole, cut = (
        rs.TorchProblem(model, contrastive, (TOKENS, PADDED), max_rows=rows)
        for rows in (40, 3)
    )
    assert "accuracy" in whole.loss(whole.x0)
    assert cut.loss(cut.x0) == pytest.approx(whole.loss(whole.x0))


def test_a_models_loss_that_compares_rows_is_reported():
    model = OwnLoss(8, 8, _weight=torch.eye(8))
    model.loss = contrastive
    evaluated, derived = (
        rs.TorchProblem(model, None, (TOKENS, PADDED), max_rows=8) for _ in range(2)
    )
    with pytest.warns(UserWarning, match="depends on the other rows"):
        assert "accuracy" not in evaluated.loss(evaluated.x0)
    with pytest.warns(UserWarning, match="depends on the other rows"):
        derived.gradient(derived.x0, range(40))


def clamp_in_place(parameter):
    parameter.grad.clamp_(-0.01, 0.01)


@pytest.mark.parametrize("loss", [LOSS, lambda output, target: LOSS(output, target)])
def test_hooks_see_the_gradient_of_all_parts(loss):
    model = network()
    model[0].weight.register_post_accumulate_grad_hook(clamp_in_place)
    model[0].bias.register_hook(torch.sign)
    problem = rs.TorchProblem(model, loss, (X, Y), max_rows=5)
    (run,) = train(problem, workers=1, batch_size=len(X), step_size=1, epochs=2)
    optimizer = torch.optim.SGD(model.parameters(), lr=1)
    for _ in range(2):
        optimizer.zero_grad()
        loss(model(X), Y).backward()
        optimizer.step()
    np.testing.assert_allclose(run.parameters, vector(model), atol=1e-5)


def test_accuracy_is_right_or_absent():
    # Each token is followed by the next, and the context is as long as the vocabulary.
    tokens = (torch.arange(8) + torch.arange(8)[:, None]) % 8
    following = nn.Embedding.from_pretrained(9 * torch.eye(8).roll(1, 1), freeze=False)
    for loss, target, expected in [
        (flat, (tokens + 1) % 8, 1),
        (shifted, tokens, 1),
        (flat, tokens, 0),
        (masked_mean, (tokens + 1) % 8, None),
    ]:
        problem = rs.TorchProblem(following, loss, (tokens, target))
        assert problem.loss(problem.x0).get("accuracy") == expected


def test_metrics_see_all_rows_and_reach_tables():
    model, metrics = (
        network(),
        {"top": lambda o, t: o[t == 1].max(), "perplexity": math.exp},
    )
    runs = train(
        rs.TorchProblem(model, LOSS, (X, Y), metrics=metrics, eval_batch_size=1)
    )
    runs[0].load_into(model)
    figures = runs[0].record["points"][-1]["figures"]
    assert figures["top"] == pytest.approx(model(X)[Y == 1].max().item())
    assert figures["perplexity"] == pytest.approx(math.exp(runs[0].loss))
    assert f"{figures['top']:.5g}" in str(runs)
    assert runs.to_pandas()["figures.top"][0] == figures["top"]


def language_model():
    config = transformers.GPT2Config(
        vocab_size=8,
        n_positions=8,
        n_embd=8,
        n_layer=1,
        n_head=1,
        resid_pdrop=0,
        embd_pdrop=0,
        attn_pdrop=0,
        bos_token_id=0,
        eos_token_id=0,
    )
    return transformers.GPT2LMHeadModel(config)


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_model_of_hugging_face_takes_a_stock_collator():
    import tokenizers

    words = tokenizers.models.WordLevel({str(k): k for k in range(8)}, "0")
    tokenizer = transformers.PreTrainedTokenizerFast(
        tokenizer_object=tokenizers.Tokenizer(words), pad_token="0"
    )
    collate = transformers.DataCollatorForLanguageModeling(tokenizer, mlm=False)
    rows = [
        {"input_ids": row[: 2 + k // 6].clamp(1).tolist()}
        for k, row in enumerate(TOKENS)
    ]
    model = language_model().eval()
    problem = rs.TorchProblem(model, None, rows, collate=collate, max_rows=7)
    batch = collate(rows)
    output = model(**batch)
    assert_is_whole(problem, model, output.loss)
    labels = batch["labels"][:, 1:]
    hits = (output.logits[:, :-1].argmax(2) == labels)[labels != -100]
    assert problem.loss(problem.x0)["accuracy"] == pytest.approx(hits.float().mean())
    assert "note: the model is in evaluation mode" in str(
        train(problem, partition="iid")
    )


@pytest.mark.parametrize("loss", [shifted, lambda output, t: shifted(output.logits, t)])
def test_a_loss_gets_the_logits_unless_it_takes_them_itself(loss):
    model = language_model()
    rows = [
        {"input_ids": row, "labels": row, "text": "unused"} for row in TOKENS.tolist()
    ]
    problem = rs.TorchProblem(model, loss, rows, max_rows=16)
    assert_is_whole(problem, model, model(TOKENS, labels=TOKENS).loss)


def test_instance_norm_gets_the_statistics_of_the_rows():
    norm = nn.InstanceNorm1d(1, track_running_stats=True)
    model = nn.Sequential(nn.Unflatten(1, (1, 5)), norm, nn.Flatten(), nn.Linear(5, 3))
    train(rs.TorchProblem(model, LOSS, (3 * X + 5, Y), eval_batch_size=16))[
        0
    ].load_into(model)
    # pytest 9.2 iterates over an expected tensor, which fails if it has no dimensions.
    mean, variance = (3 * X + 5).mean().item(), (3 * X).var(1).mean().item()
    assert norm.running_mean.item() == pytest.approx(mean, rel=1e-5)
    assert norm.running_var.item() == pytest.approx(variance, rel=1e-5)


def mask(parameter):
    parameter.grad.mul_(torch.eye(8, 5))


def test_a_hook_after_the_accumulation_masks_the_gradient_also_after_pickling():
    model = network()
    model[0].weight.register_post_accumulate_grad_hook(mask)
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    copied = pickle.loads(pickle.dumps(problem))
    assert np.array_equal(train(copied)[0].parameters, train(problem)[0].parameters)
    assert_equals_sgd(model)


class Centred(nn.Module):
    """Training both changes and reads its buffer."""

    def __init__(self):
        super().__init__()
        self.register_buffer("centre", torch.zeros(8))

    def forward(self, x):
        if self.training:
            self.centre = 0.5 * self.centre + 0.5 * x.detach().mean(0)
        return x - self.centre


SIZES = [5, 30, 10, 19]
CLIENTS = [(x + k, y) for k, (x, y) in enumerate(zip(X.split(SIZES), Y.split(SIZES)))]


@pytest.mark.parametrize("rule", [None, "local"])
@pytest.mark.parametrize("layer", [Centred, lambda: nn.BatchNorm1d(8)])
def test_clients_have_the_rows_and_buffers_of_a_plain_loop(layer, rule):
    model, names = network(layer()), dict(zip("dcba", CLIENTS))
    problem = rs.TorchProblem(
        model, LOSS, clients=names, client_tests=names, buffers=rule, drop_last=True
    )
    runs = train(
        problem,
        algorithm="fedavg:local-epochs=1",
        workers=None,
        order="sequential",
        batch_size=4,
        epochs=None,
        rounds=2,
    )
    locals_, x = [copy.deepcopy(model) for _ in SIZES], vector(model)
    for _ in range(2):
        for local, (inputs, targets) in zip(locals_, CLIENTS):
            nn.utils.vector_to_parameters(x.clone(), local.parameters())
            for rows in torch.arange(len(inputs) // 4 * 4).split(4):
                local.zero_grad()
                LOSS(local(inputs[rows]), targets[rows]).backward()
                torch.optim.SGD(local.parameters(), 0.5).step()
        x = sum(vector(local) * size / 64 for local, size in zip(locals_, SIZES))
        own = [next(local.buffers()) for local in locals_]
        mean = sum(buffer * size / 64 for buffer, size in zip(own, SIZES))
        for buffer in [] if rule else own:
            buffer.copy_(mean)
    run = pickle.loads(pickle.dumps(runs[0]))
    np.testing.assert_allclose(run.parameters, x, atol=1e-4)

    for client, buffer, (inputs, targets) in zip(run.clients, own, CLIENTS):
        problem.load(run, model, client=client["client"])
        np.testing.assert_allclose(
            next(model.buffers()), buffer if rule else mean, atol=1e-4
        )
        assert client["loss"] == pytest.approx(
            LOSS(model.eval()(inputs), targets).item()
        )
    assert [(c["client"], c["rows"]) for c in run.clients] == list(zip("dcba", SIZES))
    assert run.loss == pytest.approx(
        sum(c["loss"] * c["rows"] / 64 for c in run.clients)
    )
    assert ("stay with each client" if rule else "are averaged") in str(runs)


def test_the_rows_of_clients_can_be_pooled():
    model = network()
    pooled = torch.cat([x for x, _ in CLIENTS]), Y
    (found,) = train(rs.TorchProblem(model, LOSS, clients=CLIENTS), partition="sorted")
    (expected,) = train(rs.TorchProblem(model, LOSS, pooled), partition="sorted")
    assert np.array_equal(found.parameters, expected.parameters)
    with pytest.raises(ValueError, match="^workers: found 2, expected 4"):
        train(rs.TorchProblem(model, LOSS, clients=CLIENTS))


@pytest.mark.parametrize(("workers", "batch_size"), [(1, 6), (2, 7), (4, 6)])
def test_an_epoch_with_drop_last_has_only_whole_minibatches(workers, batch_size):
    model = nn.Embedding(8, 8)
    problem = rs.TorchProblem(model, flat, (TOKENS, TOKENS), drop_last=True)
    steps = len(TOKENS) // workers // batch_size
    (run,) = train(problem, workers=workers, batch_size=batch_size, epochs=3)
    assert run.record["updates"] == 3 * steps


def test_a_frozen_parameter_without_bytes_does_not_hide_changes_of_others():
    from relaxed_sgd._torch.frozen import Frozen

    layers = torch.nn.Linear(2, 2, device="meta"), torch.nn.Linear(2, 2)
    frozen = Frozen(torch.nn.Sequential(*layers).requires_grad_(False))
    frozen.check()
    layers[1].bias += 1
    with pytest.raises(ValueError, match=r"1\.bias has changed"):
        frozen.check()
