"""Copies a PyTorch model so that its parameters are views of a flat vector."""

from __future__ import annotations

import copy
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np
import torch

from .._arrays import Floats

# The methods that register hooks on a gradient, and where a parameter keeps those.
_HOOKS = {
    "register_hook": "_backward_hooks",
    "register_post_accumulate_grad_hook": "_post_accumulate_grad_hooks",
}


def trained_parameters(model: torch.nn.Module) -> dict[str, torch.nn.Parameter]:
    """The parameters that make up x, in order. Tied ones appear once."""
    return {name: p for name, p in model.named_parameters() if p.requires_grad}


class Replica:
    """A copy of a model for one thread. It has its own buffers, and no parameter memory."""

    def __init__(self, model: torch.nn.Module) -> None:
        # Pre-fill deepcopy's memo, so that it uses these aliases instead of copying the
        # parameters.
        ready: dict[int, Any] = {id(p): _alias(p) for p in model.parameters()}
        for module in model.modules():
            # weight_norm and prune store computed tensors, which deepcopy refuses.
            for value in vars(module).values():
                if isinstance(value, torch.Tensor) and not value.is_leaf:
                    ready[id(value)] = value.detach()
        try:
            self.model = copy.deepcopy(model, ready)
        except (TypeError, RuntimeError) as error:
            raise ValueError(f"model: copy.deepcopy cannot copy it: {error}") from error
        self.parameters = list(trained_parameters(self.model).values())

    # Pickling drops the hooks of tensors.
    def __getstate__(self) -> tuple[Any, ...]:
        return self.model, [_hooks(p) for p in self.parameters]

    def __setstate__(self, state: tuple[Any, ...]) -> None:
        self.model = state[0]
        self.parameters = list(trained_parameters(self.model).values())
        for parameter, hooks in zip(self.parameters, state[1]):
            _register(hooks, parameter)

    def views(self, vector: Floats) -> list[torch.Tensor]:
        """A part of the vector for each parameter, with its shape."""
        ends = np.cumsum([p.numel() for p in self.parameters])
        # Give each view its own storage object. Otherwise pickle would save the whole
        # vector for each.
        parts = map(torch.from_numpy, np.split(vector, ends[:-1]))
        return [part.view(p.shape) for part, p in zip(parts, self.parameters)]

    def point_at(self, views: list[torch.Tensor]) -> None:
        for parameter, view in zip(self.parameters, views):
            parameter.data = view

    @contextmanager
    def hooks_at_the_end(self) -> Iterator[None]:
        """Runs the parameters' hooks once, on the gradient that the body has accumulated."""
        hooked = [p for p in self.parameters if _hooks(p)]
        tables = [getattr(p, name, None) for p in hooked for name in _HOOKS.values()]
        saved = [(table, dict(table)) for table in tables if table]
        for table, _ in saved:
            table.clear()
        try:
            yield
        finally:
            for table, hooks in saved:
                table.update(hooks)
        for parameter in hooked:
            whole = parameter.grad.clone()
            parameter.grad.zero_()
            parameter.backward(whole)


def _alias(parameter: torch.nn.Parameter) -> torch.nn.Parameter:
    if not parameter.requires_grad:
        return parameter
    alias = torch.nn.Parameter(parameter.data)
    vars(alias).update(vars(parameter))
    _register(_hooks(parameter), alias)
    return alias


def _hooks(parameter: torch.nn.Parameter) -> list[tuple[str, Any]]:
    """The hooks on the parameter's gradient, each with the method to register it."""
    return [
        (method, hook)
        for method, attribute in _HOOKS.items()
        for hook in (getattr(parameter, attribute, None) or {}).values()
    ]


def _register(hooks: list[tuple[str, Any]], parameter: torch.nn.Parameter) -> None:
    for method, hook in hooks:
        getattr(parameter, method)(hook)
