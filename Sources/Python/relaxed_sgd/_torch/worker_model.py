"""Keeps `worker.model` and the worker's vectors in sync, whatever a loop assigns."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Iterator
from typing import Any

import torch

from .._arrays import Floats
from .._computer import Minibatch, RunState
from .computer import TorchComputer


class TorchWorkerModel:
    """See `WorkerModel`. A replaced gradient counts as in PyTorch. A replaced parameter is
    an error: copying it to x would also change the old tensor, which the loop may restore.
    """

    def __init__(self, computer: TorchComputer, x: Floats, gradient: Floats) -> None:
        self._computer = computer
        replica = computer.attach(x, gradient)
        self.module, self._parameters = replica.model, replica.parameters
        self._values, self._slopes = replica.views(x), replica.views(gradient)
        # Each `.grad` as it was last seen: a tensor on its part of the gradient vector,
        # or None.
        self._given: list[Any] = [None] * len(self._parameters)
        self._give_all()
        # Each parameter, and each module above one, with the dict and the key that hold it.
        self._places = [
            (f"{prefix}.{key}".lstrip("."), table, key, value)
            for prefix, module in self.module.named_modules()
            for table in (module._parameters, module._modules)
            for key, value in table.items()
            if torch.is_tensor(value) or (value is not None and [*value.parameters()])
        ]
        names = {id(p): name for name, p in self.module.named_parameters()}
        self._names = [names[id(p)] for p in self._parameters]

    def check_parameters(self) -> None:
        for name, table, key, value in self._places:
            if table.get(key) is not value:
                raise _replaced(name)
        for name, parameter, view in zip(self._names, self._parameters, self._values):
            if not _is_at(parameter, view):
                raise _replaced(name)

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        for index in self._changed():
            self._release(index)
        self._give_all()
        self._computer.gradient(x, minibatch, out, state)
        # A hook may have replaced a `.grad`.
        self.take_gradients()

    def take_gradients(self) -> None:
        new = {index: self._parameters[index].grad for index in self._changed()}
        # Copy all new gradients first. One may be a view of a part of the vector that
        # another overwrites.
        copies = {
            i: g.detach().to_dense().clone() for i, g in new.items() if g is not None
        }
        for index in new:
            self._release(index)
            if index in copies:
                self._slopes[index].copy_(copies[index])
                self._give(index)
            else:
                self._slopes[index].zero_()

    def show_gradients(self) -> None:
        self.take_gradients()
        self._give_all()

    @contextlib.contextmanager
    def descending(self) -> Iterator[None]:
        self.take_gradients()
        kept = [
            (value, value.clone())
            for p, value, slope, given in zip(
                self._parameters, self._values, self._slopes, self._given
            )
            if (given is None or not p.requires_grad) and not slope.any()
        ]
        yield
        for value, before in kept:
            value.copy_(before)

    def _changed(self) -> list[int]:
        return [
            index
            for index, (p, given) in enumerate(zip(self._parameters, self._given))
            if p.grad is not given
            or (given is not None and not _is_at(given, self._slopes[index]))
        ]

    def _release(self, index: int) -> None:
        """Gives a replaced gradient memory of its own, if the loop still has it."""
        if self._given[index] is not None:
            reference, self._given[index] = weakref.ref(self._given[index]), None
            if (held := reference()) is not None:
                held.data = held.clone()

    def _give(self, index: int) -> None:
        self._parameters[index].grad = self._given[index] = self._slopes[index].detach()

    def _give_all(self) -> None:
        for index, given in enumerate(self._given):
            if given is None:
                self._give(index)


def _is_at(tensor: torch.Tensor, view: torch.Tensor) -> bool:
    return bool(tensor.data_ptr() == view.data_ptr() and tensor.is_contiguous())


def _replaced(name: str) -> ValueError:
    return ValueError(
        f"model: {name} was replaced, and is no longer a view of worker.x;"
        " change parameters in place, as with p.data.copy_(...), or assign to worker.x"
    )
