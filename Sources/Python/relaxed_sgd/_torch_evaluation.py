"""Computes the loss, the accuracy and the buffers of a PyTorch model."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch.nn import functional

from ._computer import Figures
from ._torch_rows import Rows

Loss = Callable[[Any, Any], Any]

# The training rows from which BatchNorm's statistics are estimated.
_SAMPLE_ROWS = 2048


def estimate_buffers(model: torch.nn.Module, rows: Rows, batch_size: int) -> None:
    """Sets the model's buffers by forward passes over a fixed sample of the rows.

    Workers exchange only parameters, so running statistics of a worker would not belong
    to the averaged model. These depend on nothing but the parameters and the rows.
    """
    for module in model.modules():
        if module.training and getattr(module, "track_running_stats", False):
            module.reset_running_stats()
            if isinstance(module, torch.nn.modules.batchnorm._BatchNorm):
                # Without momentum, BatchNorm weights all minibatches equally.
                module.momentum = None
    before = [buffer.clone() for buffer in model.buffers()]
    if not before:
        return
    sample = np.random.RandomState(0).permutation(rows.count)[:_SAMPLE_ROWS]
    # Parts of equal size, because BatchNorm refuses a last minibatch of one row.
    for indices in np.array_split(sample, math.ceil(len(sample) / batch_size)):
        rows.batch(indices).output_of(model)
        if all(map(_is_same, before, model.buffers())):
            return


def _is_same(a: torch.Tensor, b: torch.Tensor) -> bool:
    return a.layout != torch.strided or (a.dtype == b.dtype and bool(torch.equal(a, b)))


def evaluate(
    model: torch.nn.Module, loss: Loss, rows: Rows, batch_size: int
) -> Figures:
    total, weights, right, judged = 0.0, 0.0, 0, 0
    for indices in rows.in_order(batch_size):
        batch = rows.batch(indices)
        output = batch.output_of(model)
        weight = _weight(batch.target, loss, len(indices))
        # The mean over no targets is NaN.
        if weight > 0:
            total += float(loss(output, batch.target)) * weight
            weights += weight
        hits = _hits(output, batch.target, loss)
        if hits is not None:
            right += int(hits.sum())
            judged += hits.numel()
    figures = {"loss": total / weights if weights else math.nan}
    if judged:
        figures["accuracy"] = right / judged
    return figures


def _weight(target: Any, loss: Any, rows: int) -> float:
    """The weight of a minibatch's mean loss in the mean over all rows."""
    is_module = type(loss) in (torch.nn.CrossEntropyLoss, torch.nn.NLLLoss)
    is_function = loss is functional.cross_entropy or loss is functional.nll_loss
    if not (is_module or is_function) or target.is_floating_point():
        return rows
    # These losses divide by the class weights of the targets that they do not ignore.
    counted = target[target.long() != getattr(loss, "ignore_index", -100)].long()
    by_class = getattr(loss, "weight", None)
    return float(counted.numel() if by_class is None else by_class[counted].sum())


def _hits(output: Any, target: Any, loss: Any) -> torch.Tensor | None:
    """Whether each prediction is right, or None if the model does not classify."""
    if not (isinstance(output, torch.Tensor) and isinstance(target, torch.Tensor)):
        return None
    if isinstance(loss, torch.nn.BCEWithLogitsLoss) or (
        loss is functional.binary_cross_entropy_with_logits
    ):
        return (output > 0) == (target > 0.5)
    if isinstance(loss, torch.nn.BCELoss) or loss is functional.binary_cross_entropy:
        return (output > 0.5) == (target > 0.5)
    if target.is_floating_point() or output.ndim != target.ndim + 1:
        return None
    # PyTorch's losses have the classes on axis 1, and language models on the last.
    for axis in (1, output.ndim - 1):
        others = output.shape[:axis] + output.shape[axis + 1 :]
        if others == target.shape and output.shape[axis] > 1:
            counted = target != getattr(loss, "ignore_index", -100)
            return (output.argmax(axis) == target)[counted]
    return None
