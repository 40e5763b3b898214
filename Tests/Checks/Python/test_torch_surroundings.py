"""rs.TorchProblem with the caller's modes, and with unusual targets and minibatches."""

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import native, train
from torch import nn

LOSS = nn.CrossEntropyLoss()
X = torch.randn(64, 5, generator=torch.Generator().manual_seed(1))
Y = X[:, :3].argmax(1)


def network(*middle):
    torch.manual_seed(2)
    return nn.Sequential(nn.Linear(5, 8), nn.Tanh(), *middle, nn.Linear(8, 3))


def test_gradients_under_autocast_use_the_current_parameters():
    problem = rs.TorchProblem(network(), LOSS, (X, Y))
    expected = train(problem)[0].parameters
    with torch.autocast("cpu"):
        found = train(problem)[0].parameters
        assert torch.is_autocast_cache_enabled()
    assert np.allclose(found, expected, atol=0.02)


def test_inference_mode_does_not_reach_the_run():
    problem = rs.TorchProblem(network(), LOSS, (X, Y))
    with torch.inference_mode():
        found = train(problem)[0].parameters
    assert np.array_equal(found, train(problem)[0].parameters)


@pytest.mark.parametrize(
    "loss",
    [LOSS, nn.functional.cross_entropy, nn.CrossEntropyLoss(torch.tensor([1, 9, 0.1]))],
)
def test_the_loss_is_that_of_all_rows_with_ignored_or_weighted_targets(loss):
    model, targets = network(), Y.clone()
    targets[:23] = -100
    problem = rs.TorchProblem(model, loss, (X, targets), max_rows=8)
    expected = loss(model(X), targets).item()
    assert problem.loss(problem.x0)["loss"] == pytest.approx(expected, rel=1e-5)


def test_targets_that_are_vectors_need_labels_only_to_sort():
    problem = rs.TorchProblem(network(), nn.MSELoss(), (X, X[:, :3]))
    for partition in ("iid", "consecutive"):
        assert train(problem, partition=partition)[0].status == "completed"
    with pytest.raises(ValueError, match="partition needs the labels"):
        train(problem, partition="sorted")


@pytest.mark.parametrize("run", [train, native])
def test_one_row_under_batch_norm_names_the_keyword(run):
    problem = rs.TorchProblem(network(nn.BatchNorm1d(8)), LOSS, (X, Y))
    with pytest.raises(ValueError, match="batch_size: .* one row") as caught:
        run(problem, batch_size=1)
    assert "per channel" in str(caught.value.__cause__)


@pytest.mark.parametrize("indices", [range(60, 70), [True, False], [-65]])
def test_a_subset_with_impossible_indices_is_refused(indices):
    subset = torch.utils.data.Subset(torch.utils.data.TensorDataset(X, Y), indices)
    with pytest.raises(ValueError, match="Subset"):
        rs.TorchProblem(network(), LOSS, subset)


def test_a_measurement_with_one_row_left_over_works_with_batch_norm():
    problem = rs.TorchProblem(network(nn.BatchNorm1d(8)), LOSS, (X, Y), max_rows=21)
    (run,) = train(problem, gradient_norm="end")
    assert run.record["points"][-1]["gradientNormSquared"] > 0
