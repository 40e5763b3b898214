"""Computes the loss of a minibatch, and finds out what it is a mean of.

A mean over the targets that are not padding is no mean over the rows. To join the losses of
parts, one needs each part's denominator. This file watches the loss function compute it.
"""

from __future__ import annotations

import numbers
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import torch
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from .rows import Batch

Loss = Callable[[Any, Any], Any]

_BY_CLASS = ("cross_entropy", "nll_loss", "multi_margin_loss")
_BY_ELEMENT = (
    *("binary_cross_entropy", "binary_cross_entropy_with_logits", "poisson_nll_loss"),
    *("mse_loss", "l1_loss", "smooth_l1_loss", "huber_loss", "soft_margin_loss"),
)
_DIVISIONS = ("div", "true_divide", "__truediv__")
_PRODUCTS = ("mul", "__mul__", "__rmul__", "neg", "float", "squeeze")
# Special values instead of a denominator. _SUM marks a number that is a sum. _MIXED
# marks a tensor of separate numbers, such as several losses.
_SUM, _MIXED = -1.0, -2.0


class Watched(NamedTuple):
    output: Any
    loss: Any
    # The denominator of the loss, or None if it is unknown.
    weight: float | None
    # Whether each prediction is right, or None unless the loss has one set of classes.
    hits: Any


class Task:
    """A loss function, or None for a model that returns its own loss."""

    def __init__(self, function: Loss | None) -> None:
        if isinstance(function, type) or not (function is None or callable(function)):
            raise ValueError(
                f"loss: found {function!r}, expected a function such as"
                " torch.nn.CrossEntropyLoss(), or None"
            )
        if (reduction := getattr(function, "reduction", None)) in ("sum", "none"):
            raise ValueError(f'loss: found reduction="{reduction}", expected "mean"')
        self.function = function
        name = getattr(function, "__name__", "")
        is_stock = type(function).__module__ == torch.nn.modules.loss.__name__
        # Whether the function might not be a mean over single rows. A contrastive loss
        # is an example.
        self.is_custom = function is not None and not (
            is_stock or getattr(functional, name, None) is function
        )
        self._takes_logits = False

    def adapt(self, output: Any, target: Any) -> Any:
        """Computes the first loss, and learns whether the function wants only logits."""
        try:
            return self.loss(output, target)
        except (AttributeError, TypeError, KeyError):
            if self.function is None or logits_of(output) is output:
                raise
        self._takes_logits = True
        return self.loss(output, target)

    def argument(self, output: Any) -> Any:
        """The part of a model's output that is passed to the loss function."""
        return logits_of(output) if self._takes_logits else output

    def loss(self, output: Any, target: Any) -> Any:
        if self.function is not None:
            return self.function(self.argument(output), target)
        if isinstance(output, (tuple, list)) and not hasattr(output, "loss"):
            return output[0]
        own = output if torch.is_tensor(output) else _member(output, "loss")
        if own is None:
            raise ValueError(
                "loss: found None, but the model returns no loss;"
                ' give the rows "labels", or pass a loss function'
            )
        return own

    def watch(self, model: torch.nn.Module, batch: Batch) -> Watched:
        if self.function is not None:
            return self.watch_output(batch.output_of(model), batch.target)
        watcher = _Watcher()
        with watcher:
            output = batch.output_of(model)
            loss = self.loss(output, batch.target)
        return watcher.result(output, loss)

    def watch_output(self, output: Any, target: Any) -> Watched:
        watcher = _Watcher()
        with watcher:
            loss = self.loss(output, target)
        return watcher.result(output, loss)


def logits_of(output: Any) -> Any:
    logits = _member(output, "logits")
    return output if logits is None else logits


def _member(output: Any, name: str) -> Any:
    is_mapping = isinstance(output, Mapping)
    return output.get(name) if is_mapping else getattr(output, name, None)


class _Watcher(TorchFunctionMode):  # type: ignore[misc]
    """Watches a loss function, to record its denominators and predicted classes."""

    def __init__(self) -> None:
        super().__init__()
        # The denominator of each tensor, by its id. The tensor is kept alive, so that
        # its id is not reused.
        self._known: dict[int, tuple[Any, float]] = {}
        self.hits: list[Any] = []

    def denominator(self, value: Any) -> float | None:
        return self._known.get(id(value), (None, None))[1]

    def result(self, output: Any, loss: Any) -> Watched:
        weight = self.denominator(loss)
        hits = self.hits[0] if len(self.hits) == 1 else None
        return Watched(output, loss, None if weight in (_SUM, _MIXED) else weight, hits)

    def __torch_function__(
        self, function: Any, types: Any, args: Any = (), kwargs: Any = None
    ) -> Any:
        options = kwargs or {}
        result = function(*args, **options)
        name, weight = getattr(function, "__name__", ""), None
        if name in _BY_CLASS or name in _BY_ELEMENT:
            if len(args) == 2:
                weight = self._of_loss(name, args[0].detach(), args[1], options)
        elif name == "stack" and result.ndim == 1:
            weight = _MIXED
        elif isinstance(result, torch.Tensor) and args and result.numel() == 1:
            weight = self._of_arithmetic(name, *args[:2])
        if weight is not None:
            self._known[id(result)] = result, weight
        return result

    def _of_arithmetic(self, name: str, first: Any, second: Any = None) -> float | None:
        known = self.denominator(first)
        if known == _MIXED:
            return None
        if name == "sum" and known is None:
            return _SUM
        if name == "mean":
            return known if first.ndim == 0 else first.numel()
        if name in _DIVISIONS and known == _SUM:
            return (
                None if getattr(second, "requires_grad", False) else abs(float(second))
            )
        is_constant = second is None or isinstance(second, numbers.Real)
        if name in _DIVISIONS and is_constant and known is not None:
            # Multiply in every divisor, since any may be the count of targets. The
            # other divisors are equal for all parts, so they do no harm.
            return known * abs(float(second))
        return known if name in _DIVISIONS + _PRODUCTS and is_constant else None

    def _of_loss(
        self, name: str, scores: Any, target: Any, options: dict[str, Any]
    ) -> float | None:
        reduction = options.get("reduction", "mean")
        hits, count = None, float(scores.numel())
        if name in _BY_CLASS:
            axis = min(1, scores.ndim - 1)
            count /= scores.shape[axis]
            if not target.is_floating_point():
                counted = target.long() != options.get("ignore_index", -100)
                hits = (scores.argmax(axis) == target)[counted]
                by_class = options.get("weight") if name in _BY_CLASS[:2] else None
                classes = target[counted].long()
                count = len(classes) if by_class is None else by_class[classes].sum()
        elif name.startswith("binary") and bool(((target == 0) | (target == 1)).all()):
            hits = (scores > (0 if name.endswith("logits") else 0.5)) == (target == 1)
        if name in _BY_CLASS or name.startswith("binary"):
            # Without a reduction, the caller may still mask some of the predictions.
            self.hits.append(None if reduction == "none" else hits)
        if name in ("mse_loss", "l1_loss") and options.get("weight") is not None:
            count = options["weight"].sum()
        return {"mean": float(count), "sum": _SUM}.get(reduction)
