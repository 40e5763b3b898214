"""Keeps the buffers that training changes, such as BatchNorm's statistics, for each worker."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np
import torch
from torch.nn.modules.batchnorm import _NormBase

from .._computer import Buffers
from .rows import Rows

# The number of training rows from which statistics are estimated.
_SAMPLE_ROWS = 2048


def norms(model: torch.nn.Module) -> dict[str, Any]:
    """The layers whose running statistics follow the training rows."""
    return {
        name: module
        for name, module in model.named_modules()
        if isinstance(module, _NormBase)
        and module.training
        and module.track_running_stats
    }


def statistics(model: torch.nn.Module) -> list[str]:
    """The names of the running statistics of the layers that `norms` returns."""
    return [
        name
        for prefix, module in norms(model).items()
        for name, _ in module.named_buffers(prefix, recurse=False)
    ]


def changed(before: Buffers, model: torch.nn.Module) -> list[str]:
    """The names of the buffers that differ from `before`."""
    return [
        name
        for name, buffer in model.named_buffers()
        if name in before and not _is_same(before[name], buffer)
    ]


def _is_same(a: torch.Tensor, b: torch.Tensor) -> bool:
    return a.layout != torch.strided or (a.dtype == b.dtype and bool(torch.equal(a, b)))


def cloned(buffers: Iterable[tuple[str, Any]]) -> Buffers:
    return {name: buffer.detach().clone() for name, buffer in buffers}


class Places:
    """Reads and replaces some buffers of one model."""

    def __init__(self, model: torch.nn.Module, names: Iterable[str]) -> None:
        modules = dict(model.named_modules())
        paths = {name: name.rpartition(".") for name in names}
        self._places = {n: (modules[p[0]]._buffers, p[2]) for n, p in paths.items()}

    def read(self) -> Buffers:
        return {name: owner[key] for name, (owner, key) in self._places.items()}

    def write(self, buffers: Buffers) -> None:
        for name, (owner, key) in self._places.items():
            owner[key] = buffers[name]


def averaged(workers: Mapping[int, Buffers], rows: Sequence[int] | None) -> Buffers:
    """The mean of the workers' buffers, weighted by `rows` if those are given.

    Counters, and buffers whose shapes differ, are those of the first worker.
    """
    ranks = sorted(workers)
    weights = [1 if rows is None else rows[rank] for rank in ranks]
    mean = cloned(workers[ranks[0]].items())
    for name, first in mean.items():
        own = [workers[rank][name].detach() for rank in ranks]
        if first.is_floating_point() and all(b.shape == first.shape for b in own):
            # Average the differences from the first buffer, so that equal buffers keep
            # their exact bits.
            first += sum(w * (b - first) for w, b in zip(weights, own)) / sum(weights)
    return mean


def estimate(model: torch.nn.Module, rows: Rows, batch_size: int) -> None:
    """Sets the model's buffers by forward passes over a fixed sample of the rows.

    The running statistics then depend on nothing but the parameters and the rows.
    """
    layers = list(norms(model).values())
    momenta = [layer.momentum for layer in layers]
    for layer in layers:
        layer.reset_running_stats()
    before = cloned(model.named_buffers())
    if not before:
        return
    sample = np.random.RandomState(0).permutation(rows.count)[:_SAMPLE_ROWS]
    # Parts of equal size, because BatchNorm refuses a last minibatch of one row.
    parts = np.array_split(
        sample, max(1, min(math.ceil(len(sample) / batch_size), len(sample) // 2))
    )
    for count, indices in enumerate(parts, 1):
        # Choose a momentum that weights all parts equally. None would not work, because
        # InstanceNorm takes it as 0.
        for layer in layers:
            layer.momentum = 1 / count
        rows.batch(indices).output_of(model)
        if not changed(before, model):
            break
    for layer, momentum in zip(layers, momenta):
        layer.momentum = momentum
