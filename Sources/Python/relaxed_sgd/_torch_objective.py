"""Computes the gradients and figures of a PyTorch model at flat vectors of parameters."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np
import torch

from . import _torch_random as randomness
from ._arrays import Floats, as_floats, as_numpy
from ._computer import Figures, Minibatch
from ._torch_evaluation import Loss, estimate_buffers, evaluate
from ._torch_probe import check_loss, check_model, probe
from ._torch_random import Result
from ._torch_replica import Replica
from ._torch_rows import Rows

_EVALUATION_ROWS = 256


class Objective:
    """What all threads share. It never changes the user's model."""

    def __init__(
        self,
        model: torch.nn.Module,
        loss: Loss,
        train: Rows,
        test: Rows | None,
        max_rows: int,
    ) -> None:
        check_model(model)
        check_loss(loss)
        self.loss, self.train, self.test = loss, train, test
        self._evaluation_rows = min(max_rows, _EVALUATION_ROWS)
        self.template = Replica(model)
        # A model in training mode keeps the modes of its parts, such as a frozen BatchNorm.
        if not model.training:
            self.template.model.train()
        parameters = self.template.parameters
        self.sizes = [p.numel() for p in parameters if p.numel() > 0]
        parts = [p.detach().reshape(-1) for p in parameters]
        self.x0: Floats = torch.cat(parts).numpy()
        self.template.point_at(self.template.views(self.x0))
        trial = self._replica_at(self.x0)
        with torch.enable_grad():
            self.draws = randomness.fixed(lambda: probe(trial, loss, train))

    def computer(self, *, is_alone: bool) -> TorchComputer:
        return TorchComputer(self, is_alone=is_alone)

    @contextmanager
    def during_job(self) -> Iterator[None]:
        threads = torch.get_num_threads()
        try:
            with randomness.preserved(), torch.enable_grad():
                yield
        finally:
            # Threads of workers have also changed the default for future threads.
            torch.set_num_threads(threads)

    def on_worker_thread(self) -> None:
        # A worker is one core, whatever N is. PyTorch sets a thread's count at its first
        # use, which would undo this one.
        torch.get_num_threads()
        torch.set_num_threads(1)

    def labels(self) -> Any:
        return _measured(self.train.labels)

    def gradient(self, x: Any, indices: Any) -> Floats:
        """The mean gradient over these rows, with fixed random numbers."""
        out = np.empty_like(self.x0)
        minibatch = Minibatch(
            np.array(as_numpy(indices, "indices"), np.int64), -1, 0, 0
        )
        with self.during_job():
            self.computer(is_alone=True).gradient(self._checked(x), minibatch, out)
        return out

    def train_figures(self, x: Any) -> Figures:
        return self.figures(self.finished_model(x), is_test=False)

    def test_figures(self, x: Any) -> Figures:
        return self.figures(self.finished_model(x), is_test=True)

    def figures(self, model: torch.nn.Module, *, is_test: bool) -> Figures:
        rows = self.test if is_test and self.test is not None else self.train
        return _measured(
            lambda: evaluate(model, self.loss, rows, self._evaluation_rows)
        )

    def finished_model(self, x: Any) -> torch.nn.Module:
        """A copy of the model at x, with buffers that suit x, in evaluation mode."""
        model = self._replica_at(x).model
        _measured(lambda: estimate_buffers(model, self.train, self._evaluation_rows))
        return model.eval()

    def load(self, x: Floats, model: Any) -> None:
        state = self.finished_model(x).state_dict()
        # load_state_dict would raise only after it has copied the tensors that fit.
        ours, theirs = _shapes(state), _shapes(model.state_dict())
        for name in {**ours, **theirs}:
            if ours.get(name) != theirs.get(name):
                raise ValueError(
                    f"model: found {theirs.get(name, 'no tensor')} for {name},"
                    f" expected {ours.get(name, 'none')}"
                )
        model.load_state_dict(state)

    def _replica_at(self, x: Any) -> Replica:
        replica = Replica(self.template.model)
        replica.point_at(replica.views(self._checked(x)))
        return replica

    def _checked(self, x: Any) -> Floats:
        floats = as_floats(x, "x")
        if floats.shape != self.x0.shape:
            raise ValueError(
                f"x: found the shape {floats.shape}, expected {self.x0.shape}"
            )
        return floats.copy()


class TorchComputer:
    """One thread's replica. Its parameters and their gradients are the run's own memory."""

    def __init__(self, objective: Objective, *, is_alone: bool) -> None:
        self._objective = objective
        self._replica = Replica(objective.template.model)
        self._draws = objective.draws
        if is_alone and not self._draws.forward:
            # The probe misses draws that depend on the data. Alone, the lock costs nothing.
            self._draws = self._draws._replace(forward=[randomness.TORCH])
        # By the id of a vector. The vector is kept, so that no other one can get its id.
        self._views: dict[int, tuple[Floats, list[torch.Tensor]]] = {}
        self._x: Floats | None = None
        self._out: Floats | None = None
        self._evaluated: tuple[Floats, torch.nn.Module] | None = None

    def gradient(self, x: Floats, minibatch: Minibatch, out: Floats) -> None:
        replica, objective = self._replica, self._objective
        if minibatch.rank < 0 and len(minibatch.indices) == 1:
            # BatchNorm refuses one row, and a measurement must not end the run.
            minibatch = minibatch._replace(indices=minibatch.indices.repeat(2))
        if x is not self._x:
            replica.point_at(self._views_of(x))
            self._x = x
        # backward() adds to these in place, so unused parameters keep a gradient of 0.
        if out is not self._out:
            for parameter, view in zip(replica.parameters, self._views_of(out)):
                parameter.grad = view
            self._out = out
        out.fill(0)
        draws, seed = self._draws, randomness.seed_of(minibatch)
        # Different seeds, or dropout would repeat the numbers of data augmentation.
        batch = randomness.seeded(
            draws.rows, seed | 1 << 31, lambda: objective.train.batch(minibatch.indices)
        )
        loss = randomness.seeded(
            draws.forward,
            seed,
            lambda: objective.loss(batch.output_of(replica.model), batch.target),
        )
        randomness.seeded(draws.backward, seed ^ 1, loss.backward)

    def figures(self, x: Floats, *, is_test: bool) -> Figures:
        # The training loss and the test loss are usually asked for at the same x.
        if self._evaluated is None or not np.array_equal(x, self._evaluated[0]):
            self._evaluated = x, self._objective.finished_model(x)
        return self._objective.figures(self._evaluated[1], is_test=is_test)

    def reset(self) -> None:
        replica, template = self._replica, self._objective.template
        replica.point_at([p.data for p in template.parameters])
        for parameter in replica.parameters:
            parameter.grad = None
        for module, original in zip(replica.model.modules(), template.model.modules()):
            for name, buffer in original.named_buffers(recurse=False):
                setattr(module, name, buffer.detach().clone())
        self._views.clear()
        self._x = self._out = self._evaluated = None

    def _views_of(self, vector: Floats) -> list[torch.Tensor]:
        if id(vector) not in self._views:
            self._views[id(vector)] = vector, self._replica.views(vector)
        return self._views[id(vector)][1]


def _measured(body: Callable[[], Result]) -> Result:
    """Returns body(), without gradients and with the same random numbers every time."""
    with torch.no_grad():
        return randomness.fixed(body)


def _shapes(state: dict[str, Any]) -> dict[str, tuple[int, ...]]:
    return {name: tuple(getattr(value, "shape", ())) for name, value in state.items()}
