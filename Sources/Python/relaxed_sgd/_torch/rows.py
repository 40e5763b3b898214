"""Reads minibatches from a PyTorch data set. Any thread may use it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
from torch.utils import data

from .._arrays import Indices
from .._fingerprint import IfPossible

Collate = Callable[[list[Any]], Any]

# The keys under which a minibatch that is a dict may have its target.
_TARGETS = ("labels", "label", "target", "targets")


class Batch(NamedTuple):
    inputs: tuple[Any, ...]
    target: Any
    rows: int

    def output_of(self, model: torch.nn.Module) -> Any:
        if len(self.inputs) == 1 and isinstance(self.inputs[0], Mapping):
            return model(**self.inputs[0])
        return model(*self.inputs)


class Rows:
    """A map-style data set, or tensors with a row for each index.

    Tensors are indexed once for a minibatch, and other data sets once for each row.
    """

    # The rows of each client, if this data set is made of clients.
    clients: Sequence[Rows] = ()
    # The minibatch with which the model was checked. It shows what a data set reads
    # from files.
    probed: Batch | None = None

    def __init__(
        self, dataset: Any, keyword: str, collate: Collate | None, *, has_loss: bool
    ) -> None:
        """Without `has_loss`, the model gets the targets, too."""
        self._keyword, self._has_loss = keyword, has_loss
        self._collate = collate or _collate
        # The rows of `_dataset` that a Subset has chosen.
        self._chosen: Indices | None = None
        while type(dataset) is data.Subset:
            inner = _rows_of(dataset, keyword)
            self._chosen = inner if self._chosen is None else inner[self._chosen]
            dataset = dataset.dataset
        # The names of the tensors, if rows are dicts.
        self._keys = None
        if isinstance(dataset, Mapping) and all(isinstance(k, str) for k in dataset):
            self._keys, dataset = list(dataset), self._columns(dataset)
        if isinstance(dataset, (tuple, list)) and _are_arrays(dataset):
            dataset = self._tensor_dataset(dataset)
        self._check(dataset)
        self._dataset = dataset
        is_plain = type(dataset) is data.TensorDataset and collate is None
        self._tensors = dataset.tensors if is_plain else None
        self.count = len(dataset if self._chosen is None else self._chosen)

    def _fingerprinted(self) -> object:
        if self.clients:
            return self.clients, self.probed
        dataset = self._dataset
        if type(dataset) not in (data.TensorDataset, list, tuple):
            dataset = type(dataset), self.count, IfPossible(dataset)
        return dataset, self._chosen, self._keys, self._collate, self.probed

    def batch(self, indices: Indices) -> Batch:
        if self._tensors is None:
            return self._split(self._collate(self._items(indices)), len(indices))
        chosen = indices if self._chosen is None else self._chosen[indices]
        index = torch.from_numpy(chosen)
        parts = [tensor.index_select(0, index) for tensor in self._tensors]
        return self._split(self._named(parts), len(indices))

    def _items(self, indices: Indices) -> Any:
        chosen = (indices if self._chosen is None else self._chosen[indices]).tolist()
        if getattr(self._dataset, "__getitems__", None):
            return self._dataset.__getitems__(chosen)
        return [self._named(self._dataset[i]) for i in chosen]

    def _named(self, parts: Any) -> Any:
        return parts if self._keys is None else dict(zip(self._keys, parts))

    def _split(self, parts: Any, rows: int) -> Batch:
        """Splits a collated minibatch into its inputs and its target."""
        if isinstance(parts, Mapping):
            key = next((key for key in _TARGETS if key in parts), "")
            if not self._has_loss:
                return Batch((parts,), parts.get(key), rows)
            if key:
                inputs = {k: v for k, v in parts.items() if k != key}
                return Batch((inputs,), parts[key], rows)
        parts = tuple(parts) if isinstance(parts, (tuple, list)) else (parts,)
        if not self._has_loss:
            target = parts[-1] if len(parts) > 1 else None
            if len(parts) == 2 and isinstance(parts[0], Mapping):
                parts = ({**parts[0], "labels": target},)
            return Batch(parts, target, rows)
        if len(parts) < 2:
            raise ValueError(
                f"{self._keyword}: found rows without a target, expected (input, target)"
                ' pairs or dicts with "labels"; collate can make a pair of other rows'
            )
        return Batch(parts[:-1], parts[-1], rows)

    def in_order(self, size: int) -> Iterator[Indices]:
        """The indices of all rows, in minibatches of at most `size`."""
        for start in range(0, self.count, size):
            yield np.arange(start, min(start + size, self.count), dtype=np.int64)

    def labels(self) -> Any:
        """The target that training sees for each row. It reads all rows.

        If that is not one number, it is the data set's `targets`, or else None.
        """
        targets = []
        for part in self.in_order(256):
            targets.append(found := self.batch(part).target)
            if not (
                torch.is_tensor(found)
                and _is_column(found)
                and found.numel() == len(part)
            ):
                return self._stored_labels()
        return torch.cat(targets)

    def _stored_labels(self) -> Any:
        known = getattr(self._dataset, "targets", None)
        if known is None or not _is_column(known):
            return None
        return np.asarray(known)[slice(None) if self._chosen is None else self._chosen]

    def _columns(self, columns: Mapping[str, Any]) -> list[Any]:
        try:
            return [
                values if _are_arrays([values]) else torch.as_tensor(values)
                for values in columns.values()
            ]
        except (TypeError, ValueError, RuntimeError):
            raise ValueError(
                f"{self._keyword}: found a dict with other values, expected tensors; for"
                " rows of different lengths, pass a list of dicts and collate"
            ) from None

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


class ClientRows(Rows):
    """The rows of several clients, one client after the other."""

    def __init__(self, clients: Sequence[Rows]) -> None:
        self.clients = clients
        self.owners = np.repeat(np.arange(len(clients)), [c.count for c in clients])
        self._firsts = np.cumsum([0] + [client.count for client in clients])
        self.count, self._dataset = len(self.owners), None

    def batch(self, indices: Indices) -> Batch:
        owners = self.owners[indices]
        own, first = indices - self._firsts[owners], self.clients[int(owners[0])]
        if (owners == owners[0]).all():
            return first.batch(own)
        items = [
            self.clients[o]._items(own[k : k + 1])[0] for k, o in enumerate(owners)
        ]
        return first._split(first._collate(items), len(items))


def _collate(rows: list[Any]) -> Any:
    """PyTorch's default collation, extended to the dicts that Hugging Face uses."""
    if not isinstance(rows[0], Mapping):
        return data.default_collate(rows)
    batch = {}
    for key, value in rows[0].items():
        if isinstance(value, str):
            continue
        # The default would turn a list of tokens into a list of columns.
        values = [
            torch.as_tensor(r[key]) if type(value) is list else r[key] for r in rows
        ]
        if len({getattr(v, "shape", ()) for v in values}) > 1:
            raise ValueError(
                f"collate: found rows whose {key} differ in length, expected a collator"
                " that pads them, such as DataCollatorWithPadding"
            )
        is_label = key == "label" and "input_ids" in rows[0]
        batch["labels" if is_label else key] = data.default_collate(values)
    return batch


def _is_column(values: Any) -> bool:
    return tuple(np.shape(values)[1:]) in ((), (1,))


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
    # Convert numpy's default types to those that a float32 model and its loss expect.
    wanted = {"f": np.float32, "i": np.int64}.get(array.dtype.kind)
    return torch.from_numpy(np.require(array, wanted, ["C", "W"]))
