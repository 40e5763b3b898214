"""Finds the parts of the flat gradient that a model with sparse gradients writes."""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
import torch

from .._arrays import Indices


def listed(
    parameters: list[torch.nn.Parameter],
    tables: list[int],
    backward: Callable[[], None],
) -> Indices:
    """Calls `backward`, and returns the first index and the length of each written range.

    Each `.grad` must be a view of the flat gradient. `tables` has the positions of the
    parameters whose gradients may be sparse.
    """
    views = {position: parameters[position].grad for position in tables}
    # Without a `.grad`, backward() keeps the sparse gradient, with its rows.
    for position in tables:
        parameters[position].grad = None
    try:
        backward()
        found = {position: parameters[position].grad for position in tables}
    finally:
        for position, view in views.items():
            parameters[position].grad = view

    ranges, first = [np.empty((0, 2), np.int64)], 0
    for position, parameter in enumerate(parameters):
        whole = np.array([[first, parameter.numel()]], np.int64)
        if position not in found:
            ranges.append(whole)
        elif (gradient := found[position]) is not None:
            views[position].add_(gradient)
            has_rows = gradient.is_sparse and gradient.sparse_dim() == 1
            ranges.append(_rows(gradient, first) if has_rows else whole)
        first += parameter.numel()
    return np.concatenate(ranges)


def _rows(gradient: torch.Tensor, first: int) -> Indices:
    rows = gradient._indices()[0].numpy()
    width = gradient.numel() // len(gradient)
    return np.stack([first + width * rows, np.full_like(rows, width)], axis=1)
