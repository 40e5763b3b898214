"""Refuses PyTorch models that would train wrongly, and finds where a model draws random numbers."""

from __future__ import annotations

import functools
import math
import zlib
from typing import Any, NamedTuple

import numpy as np
import torch

from .._randomness import TORCH, Generator, drawn_from
from .loss import Task, logits_of
from .replica import Replica, trained_parameters
from .rows import Rows

_PROBED_ROWS = 8


class Draws(NamedTuple):
    """The generators that each stage of a gradient uses."""

    rows: list[Generator]
    forward: list[Generator]
    backward: list[Generator]


def check_model(model: Any) -> None:
    """Refuses a model whose parameters cannot be views of a vector of float32."""
    if not isinstance(model, torch.nn.Module):
        raise ValueError(  # noqa: TRY004
            f"model: found {type(model).__name__}, expected a torch.nn.Module"
        )
    if any(isinstance(module, torch.jit.ScriptModule) for module in model.modules()):
        raise ValueError(
            "model: found TorchScript, expected the modules it was made of"
        )
    parameters = trained_parameters(model)
    if not parameters:
        raise ValueError("model: found no parameter that requires a gradient")
    owners: dict[int, str] = {}
    for name, p in parameters.items():
        if isinstance(p, torch.nn.parameter.UninitializedParameter):
            raise ValueError(  # noqa: TRY004
                f"model: found the lazy parameter {name}; call the model once first"
            )
        if p.dtype != torch.float32 or p.device.type != "cpu":
            raise ValueError(
                f"model: found {name} as {p.dtype} on {p.device}, expected torch.float32"
                " on cpu; use model.float().cpu()"
            )
        if p.numel() > 0 and owners.setdefault(p.data_ptr(), name) != name:
            raise ValueError(
                f"model: {owners[p.data_ptr()]} and {name} share memory;"
                " to tie them, use one Parameter for both"
            )


def note_on_modes(model: torch.nn.Module) -> list[str]:
    """A note if the model is in evaluation mode, or a part for which that matters."""
    if not model.training:
        return ["the model is in evaluation mode, but its gradients use training mode"]
    layers = [
        name
        for name, module in model.named_modules()
        if not module.training
        and (
            getattr(module, "track_running_stats", False)
            or ("Dropout" in type(module).__name__ and getattr(module, "p", 1) > 0)
        )
    ]
    if not layers:
        return []
    more = f" and {len(layers) - 1} more layers stay" if layers[1:] else " stays"
    return [f"{layers[0]}{more} in evaluation mode; model.train() changes that"]


class Findings(NamedTuple):
    draws: Draws
    # The bytes of the largest output of a module, for each row.
    row_bytes: int
    # The positions of the parameters that have sparse gradients.
    tables: list[int]


def probe(replica: Replica, task: Task, rows: Rows) -> Findings:
    """Computes one small gradient with a replica that is not needed afterwards."""
    _refuse_max_norm(replica.model)
    sizes = [0]
    tables: list[int] = []

    def note_table(position: int, gradient: torch.Tensor) -> None:
        if gradient.is_sparse:
            tables.append(position)

    def note(module: Any, inputs: Any, output: Any) -> None:
        if torch.is_tensor(scores := logits_of(output)):
            sizes.append(scores.numel() * scores.element_size())

    for module in replica.model.modules():
        module.register_forward_hook(note)
    parameters = trained_parameters(replica.model)
    for position, p in enumerate(parameters.values()):
        p.grad = torch.zeros_like(p)
        p.register_hook(functools.partial(note_table, position))
    before = {name: _fingerprint(p) for name, p in parameters.items()}
    indices = np.arange(min(rows.count, _PROBED_ROWS), dtype=np.int64)
    batch, by_rows = drawn_from(lambda: rows.batch(indices))
    rows.probed = batch
    value, by_forward = drawn_from(
        lambda: task.adapt(batch.output_of(replica.model), batch.target)
    )
    _check_value(value, replica)
    # Count the calls of modules to detect gradient checkpointing. It repeats the
    # forward pass within the backward pass, but restores the generator, so the
    # generator's state does not reveal it.
    calls: list[object] = []
    for module in replica.model.modules():
        module.register_forward_pre_hook(lambda module, _: calls.append(module))
    _, by_backward = drawn_from(value.backward)
    for name, p in parameters.items():
        if _fingerprint(p) != before[name]:
            raise ValueError(
                f"model: it changes {name} or replaces its gradient, but only the algorithm may"
            )
    if calls and by_forward and not by_backward:
        by_backward = [TORCH]
    draws = Draws(by_rows, by_forward, by_backward)
    return Findings(draws, max(1, max(sizes) // len(indices)), sorted(set(tables)))


def couples_rows(model: torch.nn.Module, task: Task, rows: Rows) -> bool:
    """Whether two parts of a few rows have another loss than the whole, by their weights.

    A contrastive loss has a known denominator, so only such a trial shows it. The parts
    are unequal, because any weights suit equal ones.
    """
    indices = np.arange(min(rows.count, _PROBED_ROWS), dtype=np.int64)
    if len(indices) < 4 or not (task.function is None or task.is_custom):
        return False
    (whole, *parts), generators = drawn_from(
        lambda: [
            task.watch(model, rows.batch(part))
            for part in (indices, indices[:2], indices[2:])
        ]
    )
    if generators or not all(part.weight for part in parts):
        return False
    weights = sum(part.weight or 0 for part in parts)
    if not math.isclose(weights, whole.weight or 0, rel_tol=1e-2):
        return True
    joined = sum((part.weight or 0) * float(part.loss) for part in parts) / weights
    return math.isfinite(joined) and not math.isclose(
        joined, float(whole.loss), rel_tol=1e-2, abs_tol=1e-5
    )


def _refuse_max_norm(model: torch.nn.Module) -> None:
    """Call this before any forward pass, because a frozen table is the user's own."""
    for path, module in model.named_modules():
        is_embedding = isinstance(module, (torch.nn.Embedding, torch.nn.EmbeddingBag))
        if is_embedding and module.max_norm is not None:
            name = f"{path}.weight".lstrip(".")
            raise ValueError(
                f"model: {type(module).__name__}(max_norm={module.max_norm}) changes"
                f" {name} in the forward pass, but only the algorithm may;"
                " use max_norm=None"
            )


def _fingerprint(p: torch.nn.Parameter) -> tuple[object, ...]:
    # Compare checksums, because changes through `.data` do not increase a tensor's
    # version.
    values = zlib.crc32(p.detach().contiguous().numpy().tobytes())
    return p._version, values, p.data_ptr(), p.grad is not None and p.grad.data_ptr()


def _check_value(value: Any, replica: Replica) -> None:
    if not isinstance(value, torch.Tensor) or value.numel() != 1:
        found = tuple(value.shape) if hasattr(value, "shape") else type(value).__name__
        raise ValueError(f"loss: found {found}, expected a tensor with one number")
    if value.grad_fn is None:
        raise ValueError("loss: the result does not depend on the model's parameters")
    own = {id(p) for p in replica.parameters}
    seen, pending = {value.grad_fn}, [value.grad_fn]
    while pending:
        node = pending.pop()
        leaf = getattr(node, "variable", None)
        if isinstance(leaf, torch.nn.Parameter) and id(leaf) not in own:
            raise ValueError(
                f"loss: found a parameter of the shape {tuple(leaf.shape)} outside of the"
                " model's copy. Use parameters only through `self` in a module of the model,"
                " or freeze them"
            )
        earlier = {n for n, _ in node.next_functions if n is not None} - seen
        seen |= earlier
        pending += earlier
