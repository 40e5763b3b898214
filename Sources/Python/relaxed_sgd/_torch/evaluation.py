"""Computes the loss, the accuracy and the metrics of a PyTorch model, part by part."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import torch

from .._arrays import as_number
from .._computer import Figures
from .._own.part import required_parameters
from .loss import Task, Watched, logits_of
from .rows import Batch

Metrics = Mapping[str, Callable[..., Any]]

# The outputs of parts are joined up to this many numbers. A loss gets at most
# MOST_JOINED_ROWS rows, because it may compare all pairs of rows.
_MOST_NUMBERS = 1 << 26
MOST_JOINED_ROWS = 8192

UNKNOWN_WEIGHTS = (
    "the loss was computed in parts whose weights are unknown, so they count by their rows;"
    " if it is no mean over rows, raise max_rows and eval_batch_size"
)
COUPLED_ROWS = (
    "the loss was computed in parts, but the loss of a row depends on the other rows of its"
    " part, or on their number; to get that of the whole batch, raise max_rows and eval_batch_size"
)


class Joined:
    """Collects the outputs and targets of several parts, up to a size limit."""

    def __init__(self) -> None:
        self._parts: list[tuple[Any, Any]] = []
        self._numbers = 0
        self.is_whole = True

    def add(self, output: Any, target: Any) -> None:
        pair = output, target
        self.is_whole = self.is_whole and all(
            torch.is_tensor(part) and part.ndim > 0 for part in pair
        )
        if self.is_whole:
            self._parts.append(pair)
            self._numbers += output.numel()
            self.is_whole = self._numbers <= _MOST_NUMBERS and all(
                a.shape[1:] == b.shape[1:] for a, b in zip(pair, self._parts[0])
            )
        if not self.is_whole:
            self._parts.clear()

    def sizes(self) -> list[int]:
        return [len(output) for output, _ in self._parts]

    def pair(self) -> tuple[Any, Any]:
        outputs, targets = zip(*self._parts)
        return torch.cat(outputs), torch.cat(targets)


def evaluate(
    parts: Iterable[tuple[torch.nn.Module, Batch]],
    task: Task,
    metrics: Metrics,
    warn: Callable[[str], None],
    couples_rows: Callable[[], bool],
) -> Figures:
    """The metrics over all parts. Calls `warn` if they depend on the split."""
    of_outputs = {n: f for n, f in metrics.items() if not _takes_loss(f)}
    for_loss, for_metrics = Joined(), Joined()
    # Each part's rows, loss, weight and hits.
    seen: list[tuple[int, float, float | None, Any]] = []
    rows = 0
    sums = dict.fromkeys(of_outputs, 0.0)
    # The parts that metrics have not seen yet. Metrics may fail on a small part, so
    # they get single parts only if the parts cannot be joined.
    pending: list[tuple[Any, Batch]] = []
    # The parts that a custom loss has not seen yet, for the same reason.
    unjudged: list[tuple[Any, Batch]] = []

    def record(count: int, watched: Watched) -> None:
        _, loss, weight, hits = watched
        counts = None if hits is None else (int(hits.sum()), hits.numel())
        seen.append((count, float(loss), weight, counts))

    for model, batch in parts:
        rows += batch.rows
        if task.is_custom:
            output = batch.output_of(model)
            argument = task.argument(output)
            for_loss.add(argument if rows <= MOST_JOINED_ROWS else None, batch.target)
            unjudged.append((argument, batch._replace(inputs=())))
            while unjudged and not for_loss.is_whole:
                argument, part = unjudged.pop()
                record(part.rows, task.watch_output(argument, part.target))
        else:
            watched = task.watch(model, batch)
            output = watched.output
            record(batch.rows, watched)
        if of_outputs:
            for_metrics.add(logits_of(output), batch.target)
            pending.append((logits_of(output), batch._replace(inputs=())))
            while pending and not for_metrics.is_whole:
                scores, part = pending.pop()
                for name, metric in of_outputs.items():
                    sums[name] += part.rows * _figure(name, metric(scores, part.target))

    if unjudged:
        record(rows, task.watch_output(*for_loss.pair()))
    figures = {"loss": _mean(seen, warn)}
    hits = [part[3] for part in seen]
    if len(seen) > 1 and couples_rows():
        warn(COUPLED_ROWS)
    elif None not in hits and (judged := sum(count for _, count in hits)):
        figures["accuracy"] = sum(right for right, _ in hits) / judged
    for name, metric in metrics.items():
        if name not in of_outputs:
            try:
                figures[name] = _figure(name, metric(figures["loss"]))
            except OverflowError:
                figures[name] = math.inf
        elif for_metrics.is_whole:
            figures[name] = _figure(name, metric(*for_metrics.pair()))
        else:
            figures[name] = sums[name] / rows
            if rows > batch.rows:
                warn(
                    f"{name} is a mean over parts of eval_batch_size rows, because their"
                    " outputs are too large or too different to be joined"
                )
    return figures


def _mean(
    parts: list[tuple[int, float, float | None, Any]], warn: Callable[[str], None]
) -> float:
    if len(parts) == 1:
        return parts[0][1]
    weights = [weight for _, _, weight, _ in parts if weight is not None]
    if len(weights) < len(parts):
        weights = [part[0] for part in parts]
        warn(UNKNOWN_WEIGHTS)
    # Skip parts without targets, whose mean is NaN.
    total = sum(w * part[1] for w, part in zip(weights, parts) if w > 0)
    return total / sum(weights) if any(weights) else math.nan


def _takes_loss(metric: Callable[..., Any]) -> bool:
    # The functions of numpy may have no signature.
    return bool(getattr(metric, "nin", len(required_parameters(metric))) == 1)


def _figure(name: str, value: Any) -> float:
    return as_number(value, f"metrics[{name!r}]")


def check_metrics(metrics: Any) -> Metrics:
    if not isinstance(metrics, Mapping) or not all(map(callable, metrics.values())):
        raise ValueError(f"metrics: found {metrics!r}, expected a dict of functions")
    if "loss" in metrics:
        raise ValueError('metrics: found the name "loss", expected another one')
    return {str(name): metric for name, metric in metrics.items()}
