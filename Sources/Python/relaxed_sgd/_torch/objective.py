"""Holds what all threads share about a PyTorch model, and evaluates it at flat vectors."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import torch

from .. import _randomness as randomness
from .._arrays import Floats, as_floats
from .._computer import SHARED, Figures, RunState, Snapshot
from .._randomness import Result
from . import buffers
from .evaluation import Metrics, evaluate
from .frozen import Frozen
from .loss import Task
from .probe import check_model, couples_rows, note_on_modes, probe
from .replica import Replica
from .rows import Batch, Rows

# The limit on the largest output of a module in an evaluation. A loss makes a few
# copies of that output.
_MOST_OUTPUT_BYTES = 32 << 20

_BUFFER_NOTES = {
    "pooled": "are estimated from a sample of all training rows",
    "average": "are averaged over the workers at each round and evaluation; no clock charges their bytes",
    "local": "stay with each client, which is evaluated with its own",
}


class Objective:
    """The model, loss and data that all threads share. The user's model is unchanged."""

    def __init__(
        self,
        model: torch.nn.Module,
        task: Task,
        train: Rows,
        test: Rows | None,
        *,
        client_tests: Sequence[Rows],
        max_rows: int,
        evaluation_rows: int | None,
        metrics: Metrics,
        buffer_rule: str,
    ) -> None:
        check_model(model)
        if buffer_rule not in _BUFFER_NOTES:
            raise ValueError(
                f"buffers: found {buffer_rule!r}, expected pooled, average or local"
            )
        if buffer_rule == "local" and not train.clients:
            raise ValueError('buffers="local" needs clients')
        self.task, self.train, self.test = task, train, test
        self._client_tests = client_tests
        self.max_rows, self._evaluation_rows = (
            max_rows,
            evaluation_rows or min(max_rows, 256),
        )
        self._metrics, self._rule = metrics, buffer_rule
        self._couples_rows: bool | None = None
        self.notes = note_on_modes(model)
        self.template = Replica(model)
        # A model in training mode keeps the modes of its parts, such as a frozen BatchNorm.
        if not model.training:
            self.template.model.train()
        parameters = self.template.parameters
        self.shapes = [tuple(p.shape) for p in parameters if p.numel() > 0]
        self.x0: Floats = torch.cat(
            [p.detach().reshape(-1) for p in parameters]
        ).numpy()
        self.template.point_at(self.template.views(self.x0))

        trial = self._replica_at(self.x0.copy())
        before = buffers.cloned(trial.model.named_buffers())
        with torch.enable_grad():
            found = randomness.fixed(lambda: probe(trial, task, train))
        self.draws, row_bytes, self.tables = found
        self.frozen = Frozen(self.template.model)
        statistics = buffers.statistics(trial.model)
        others = [
            n for n in buffers.changed(before, trial.model) if n not in statistics
        ]
        self._is_pooled = buffer_rule == "pooled" and bool(statistics)
        # The buffers that each worker has for itself.
        self.tracked = others + ([] if self._is_pooled else statistics)
        self.first_buffers = {name: before[name] for name in self.tracked}
        if statistics:
            self.notes.append(f"running statistics {_BUFFER_NOTES[buffer_rule]}")
        if others:
            rule = "local" if buffer_rule == "local" else "average"
            self.notes.append(f"buffers such as {others[0]} {_BUFFER_NOTES[rule]}")
        self.averages_buffers = buffer_rule == "average" and bool(self.tracked)
        fitting = max(2, _MOST_OUTPUT_BYTES // row_bytes)
        if evaluation_rows is None and fitting < self._evaluation_rows:
            self._evaluation_rows = fitting
            self.notes.append(
                f"evaluations take {fitting} rows at once to save memory; eval_batch_size changes that"
            )

    def _fingerprinted(self) -> object:
        # The template's parameters are views of x0.
        sizes = self.max_rows, self._evaluation_rows
        rows = self.train, self.test, self._client_tests
        return self.template, self.task, rows, sizes, self._metrics, self._rule

    def warn(self, text: str) -> None:
        if text not in self.notes:
            self.notes.append(text)
            warnings.warn(text, stacklevel=2)

    def couples_rows(self) -> bool:
        """Whether the loss of a row depends on the other rows of its batch."""
        if self._couples_rows is None:
            model = self._replica_at(self.x0).model.eval()
            self._couples_rows = _measured(
                lambda: couples_rows(model, self.task, self.train)
            )
        return self._couples_rows

    @contextmanager
    def during_job(self) -> Iterator[None]:
        with randomness.preserved(), torch.enable_grad():
            yield

    def labels(self) -> Any:
        return _measured(self.train.labels)

    def train_figures(self, x: Any) -> Figures:
        self.frozen.check()
        return self.figures(self.finished_model(x, None), None, is_test=False)

    def test_figures(self, x: Any) -> Figures:
        self.frozen.check()
        return self.figures(self.finished_model(x, None), None, is_test=True)

    def figures(
        self, model: torch.nn.Module, snapshot: Snapshot | None, *, is_test: bool
    ) -> Figures:
        """Evaluates a result of `finished_model`."""
        rows = self.test if is_test and self.test is not None else self.train
        is_local = self._rule == "local" and rows.clients
        groups = dict(enumerate(rows.clients)) if is_local else {SHARED: rows}
        return self._evaluated(model, snapshot, groups)

    def client_figures(self, x: Any, snapshot: Snapshot | None) -> list[Figures]:
        """Each client's metrics on its test rows, or else on its training rows."""
        model = self.finished_model(x, snapshot)
        return [
            self._evaluated(model, snapshot, {client: rows}) if rows.count else {}
            for client, rows in enumerate(self._client_tests or self.train.clients)
        ]

    def snapshot(self, state: RunState) -> Snapshot:
        """The tracked buffers of the run as they are now."""
        if not state.workers:
            return {SHARED: state.common or self.first_buffers}
        rows = [client.count for client in self.train.clients]
        weights = rows if state.has_clients else None
        snapshot = {SHARED: buffers.averaged(state.workers, weights)}
        if self._rule == "local" and state.has_clients:
            for client, own in state.workers.items():
                snapshot[client] = buffers.cloned(own.items())
        return snapshot

    def finished_model(
        self, x: Any, snapshot: Snapshot | None, client: int = SHARED
    ) -> torch.nn.Module:
        """A copy of the model at x, in evaluation mode.

        Buffers that the snapshot lacks are estimated from the training rows.
        """
        return self.finished_replica(self.checked(x), snapshot, client).model

    def finished_replica(
        self, x: Floats, snapshot: Snapshot | None, client: int = SHARED
    ) -> Replica:
        """Like `finished_model`, but the parameters are views of x instead of copies."""
        replica = self._replica_at(x)
        model = replica.model
        if snapshot is None or self._is_pooled:
            _measured(
                lambda: buffers.estimate(model, self.train, self._evaluation_rows)
            )
        self._put(snapshot, client, model)
        model.eval()
        return replica

    def load(
        self, x: Floats, model: Any, snapshot: Snapshot | None, client: int
    ) -> None:
        self.frozen.check()
        state = self.finished_model(x, snapshot, client).state_dict()
        # Check the shapes first. load_state_dict would raise only after it has copied
        # the tensors that fit.
        ours, theirs = _shapes(state), _shapes(model.state_dict())
        for name in {**ours, **theirs}:
            if ours.get(name) != theirs.get(name):
                raise ValueError(
                    f"model: found {theirs.get(name, 'no tensor')} for {name},"
                    f" expected {ours.get(name, 'none')}"
                )
        model.load_state_dict(state)

    def _put(self, snapshot: Snapshot | None, client: int, model: Any) -> None:
        if snapshot is not None:
            own = snapshot.get(client, snapshot[SHARED])
            buffers.Places(model, own).write(buffers.cloned(own.items()))

    def _evaluated(
        self, model: Any, snapshot: Snapshot | None, groups: dict[int, Rows]
    ) -> Figures:
        def parts() -> Iterator[tuple[torch.nn.Module, Batch]]:
            for client, rows in groups.items():
                self._put(snapshot, client, model)
                for indices in rows.in_order(self._evaluation_rows):
                    yield model, rows.batch(indices)

        return _measured(
            lambda: evaluate(
                parts(), self.task, self._metrics, self.warn, self.couples_rows
            )
        )

    def _replica_at(self, x: Floats) -> Replica:
        replica = Replica(self.template.model)
        replica.point_at(replica.views(x))
        return replica

    def checked(self, x: Any) -> Floats:
        floats = as_floats(x, "x")
        if floats.shape != self.x0.shape:
            raise ValueError(
                f"x: found the shape {floats.shape}, expected {self.x0.shape}"
            )
        return floats.copy()


def _measured(body: Callable[[], Result]) -> Result:
    """Returns body(), without gradients and with the same random numbers every time."""
    with torch.no_grad():
        return randomness.fixed(body)


def _shapes(state: dict[str, Any]) -> dict[str, tuple[int, ...]]:
    return {name: tuple(getattr(value, "shape", ())) for name, value in state.items()}
