"""Reads minibatches from a PyTorch data set. Any thread may use it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np
import torch
from torch.utils import data

from ._arrays import Indices

Collate = Callable[[list[Any]], Any]


class Batch(NamedTuple):
    inputs: tuple[Any, ...]
    target: Any

    def output_of(self, model: torch.nn.Module) -> Any:
        if len(self.inputs) == 1 and isinstance(self.inputs[0], Mapping):
            return model(**self.inputs[0])
        return model(*self.inputs)


class Rows:
    """A map-style data set, or tensors with a row for each index.

    Tensors are indexed once for a minibatch, and other data sets once for each row.
    """

    def __init__(self, dataset: Any, keyword: str, collate: Collate | None) -> None:
        self._keyword = keyword
        self._collate = collate or data.default_collate
        # The rows of `_dataset` that a Subset has chosen.
        self._chosen: Indices | None = None
        while type(dataset) is data.Subset:
            inner = _rows_of(dataset, keyword)
            self._chosen = inner if self._chosen is None else inner[self._chosen]
            dataset = dataset.dataset
        if isinstance(dataset, (tuple, list)) and _are_arrays(dataset):
            dataset = self._tensor_dataset(dataset)
        self._check(dataset)
        self._dataset = dataset
        is_plain = type(dataset) is data.TensorDataset and collate is None
        self._tensors = dataset.tensors if is_plain else None
        self.count = len(dataset if self._chosen is None else self._chosen)
        if self.count == 0:
            raise ValueError(f"{keyword}: found no rows, expected at least one")

    def batch(self, indices: Indices) -> Batch:
        if self._chosen is not None:
            indices = self._chosen[indices]
        if self._tensors is not None:
            chosen = torch.from_numpy(indices)
            parts = [tensor.index_select(0, chosen) for tensor in self._tensors]
        elif getattr(self._dataset, "__getitems__", None):
            parts = self._collate(self._dataset.__getitems__(indices.tolist()))
        else:
            parts = self._collate([self._dataset[i] for i in indices.tolist()])
        if not isinstance(parts, (tuple, list)) or len(parts) < 2:
            raise ValueError(
                f"{self._keyword}: found rows without a target, expected (input, target)"
                " pairs; collate can make a pair of other rows"
            )
        return Batch(tuple(parts[:-1]), parts[-1])

    def in_order(self, size: int) -> Iterator[Indices]:
        """The indices of all rows, in minibatches of at most `size`."""
        for start in range(0, self.count, size):
            yield np.arange(start, min(start + size, self.count), dtype=np.int64)

    def labels(self) -> Any:
        """The target of each row. Reads all rows, unless the data set has `targets`."""
        known = getattr(self._dataset, "targets", None)
        if self._tensors is not None:
            known = self._tensors[-1]
        if known is None:
            return torch.cat([self.batch(part).target for part in self.in_order(256)])
        return np.asarray(known)[slice(None) if self._chosen is None else self._chosen]

    def _tensor_dataset(self, arrays: Any) -> Any:
        lengths = [len(array) for array in arrays]
        if len(set(lengths)) > 1:
            raise ValueError(
                f"{self._keyword}: found tensors with {lengths[0]} and"
                f" {next(n for n in lengths if n != lengths[0])} rows, expected the same number"
            )
        return data.TensorDataset(*map(_tensor, arrays))

    def _check(self, dataset: Any) -> None:
        found = f"{self._keyword}: found {type(dataset).__name__}"
        if isinstance(dataset, data.DataLoader):
            raise ValueError(  # noqa: TRY004
                f"{found}, expected its .dataset: the algorithm chooses the minibatches"
            )
        has_rows = hasattr(dataset, "__getitem__") and hasattr(dataset, "__len__")
        if not has_rows or isinstance(dataset, (data.IterableDataset, str)):
            raise ValueError(
                f"{found}, expected a data set with __getitem__ and __len__,"
                " or a pair of tensors"
            )


def _rows_of(subset: Any, keyword: str) -> Indices:
    """The rows that a Subset has chosen, counted from 0."""
    indices, count = np.asarray(subset.indices), len(subset.dataset)
    is_inside = indices.dtype.kind in "iu" and np.all(
        (-count <= indices) & (indices < count)
    )
    if indices.size > 0 and not is_inside:
        raise ValueError(
            f"{keyword}: found a Subset with other indices,"
            f" expected whole numbers below {count}"
        )
    rows: Indices = indices.astype(np.int64) % max(1, count)
    return rows


def _are_arrays(parts: Any) -> bool:
    kinds = (torch.Tensor, np.ndarray)
    return len(parts) > 0 and all(isinstance(p, kinds) and p.ndim > 0 for p in parts)


def _tensor(array: Any) -> torch.Tensor:
    if isinstance(array, torch.Tensor):
        return array.detach()
    # numpy's default types are not those that a float32 model and its loss take.
    wanted = {"f": np.float32, "i": np.int64}.get(array.dtype.kind)
    return torch.from_numpy(np.require(array, wanted, ["C", "W"]))
