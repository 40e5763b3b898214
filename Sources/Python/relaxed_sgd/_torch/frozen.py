"""Notices changes of the frozen parameters, which all copies share with the user's model."""

from __future__ import annotations

import torch

from .._inspection.checksum import array_of, checksum


class Frozen:
    """Detects changes of frozen parameters.

    It keeps checksums, because a copy would double the memory of a model with adapters.
    """

    def __init__(self, model: torch.nn.Module) -> None:
        self._parameters = [
            (name, p, _checksum(p))
            for name, p in model.named_parameters()
            if not p.requires_grad
        ]

    def check(self) -> None:
        for name, parameter, first in self._parameters:
            if _checksum(parameter) != first:
                raise ValueError(
                    f"model: the frozen parameter {name} has changed since the TorchProblem was"
                    " made; merge adapters into a copy.deepcopy of the model, or make a new problem"
                )


def _checksum(parameter: torch.nn.Parameter) -> object:
    try:
        dense = parameter.coalesce().values() if parameter.is_sparse else parameter
        return parameter.requires_grad, parameter.shape, checksum(array_of(dense))
    except (TypeError, RuntimeError):
        # Quantized and offloaded tensors may not show their bytes.
        return parameter.requires_grad
