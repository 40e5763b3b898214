"""Computes the gradients and metrics of a PyTorch model on one thread."""

from __future__ import annotations

import functools
import zlib
from typing import Any

import numpy as np
import torch

from .. import _randomness as randomness
from .._arrays import Floats, Indices, as_numpy
from .._computer import Figures, Minibatch, RunState
from . import buffers
from .evaluation import COUPLED_ROWS, MOST_JOINED_ROWS, UNKNOWN_WEIGHTS, Joined
from .objective import Objective
from .replica import Replica
from .rows import Batch
from .tables import listed


def gradient_at(objective: Objective, x: Any, indices: Any) -> Floats:
    """The mean gradient over these rows, with fixed random numbers."""
    out = np.empty_like(objective.x0)
    rows = np.array(as_numpy(indices, "indices"), np.int64)
    with objective.during_job():
        TorchComputer(objective, is_alone=True).gradient(
            objective.checked(x), Minibatch(rows, -1, 0, 0), out, RunState()
        )
    return out


class TorchComputer:
    """One thread's replica. Its parameters and their gradients are the run's own memory."""

    def __init__(self, objective: Objective, *, is_alone: bool) -> None:
        self._objective = objective
        self._replica = Replica(objective.template.model)
        self._places = buffers.Places(self._replica.model, objective.tracked)
        self._draws = objective.draws
        if is_alone and not self._draws.forward:
            # Seed anyway, because the probe misses random draws that depend on the
            # data. With one thread, the lock costs nothing.
            self._draws = self._draws._replace(forward=[randomness.TORCH])
        # The views of each vector, by its id. The vector is kept alive, so that its id
        # is not reused.
        self._views: dict[int, tuple[Floats, list[torch.Tensor]]] = {}
        self._x: Floats | None = None
        self._out: Floats | None = None
        self._is_attached = False
        self._evaluated: tuple[int, Replica] | None = None

    def attach(self, x: Floats, gradient: Floats) -> Replica:
        """Gives the model to a single worker, whose code may use and change it."""
        self._is_attached = True
        self._bind(x, gradient)
        return self._replica

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        if not self._is_attached:
            self._bind(x, out)
        # numpy fills bytes faster than floats.
        out.view(np.uint8).fill(0)
        self._add_gradient(minibatch, out, state)

    def listed_gradient(
        self, x: Floats, minibatch: Minibatch, zeros: Floats, state: RunState
    ) -> Indices | None:
        self._bind(x, zeros)
        if len(minibatch.indices) > self._objective.max_rows:
            self._add_gradient(minibatch, zeros, state)
            return None
        return listed(
            self._replica.parameters,
            self._objective.tables,
            lambda: self._add_gradient(minibatch, zeros, state),
        )

    def _add_gradient(self, minibatch: Minibatch, out: Floats, state: RunState) -> None:
        objective, rank = self._objective, minibatch.rank
        is_new_round = state.common is not None and rank not in state.workers
        if objective.tracked and (is_new_round or not self._is_attached):
            continues = minibatch.step > 0 or state.has_loops
            own = state.workers.get(rank) if continues else None
            first = state.common or objective.first_buffers
            self._places.write(own or buffers.cloned(first.items()))
        indices, most = minibatch.indices, objective.max_rows
        if len(indices) > most:
            cut = np.split(indices, range(most, len(indices), most))
            parts = [minibatch._replace(indices=part) for part in cut]
            with self._replica.hooks_at_the_end():
                self._backward_in_parts(parts, out)
        else:
            self._backward(minibatch, self._batch(minibatch))
        if objective.tracked and rank >= 0:
            state.workers[rank] = self._places.read()

    def figures(self, x: Floats, state: RunState, *, is_test: bool) -> Figures:
        objective, key = self._objective, zlib.crc32(x.data)
        if objective.tracked and key not in state.evaluated:
            state.evaluated[key] = objective.snapshot(state)
        snapshot = state.evaluated.get(key)
        # The training loss and the test loss are usually asked for at the same x.
        if self._evaluated is None or self._evaluated[0] != key:
            self._evaluated = key, objective.finished_replica(x, snapshot)
        replica = self._evaluated[1]
        replica.point_at(replica.views(x))
        figures = objective.figures(replica.model, snapshot, is_test=is_test)
        # Free the replica's parameters. Only its buffers are worth keeping.
        replica.point_at([p.data for p in objective.template.parameters])
        return figures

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

    def _bind(self, x: Floats, out: Floats) -> None:
        replica = self._replica
        if x is not self._x:
            replica.point_at(self._views_of(x))
            self._x = x
        # backward() adds to these in place, so unused parameters keep a gradient of 0.
        if out is not self._out:
            for parameter, view in zip(replica.parameters, self._views_of(out)):
                parameter.grad = view
            self._out = out

    def _batch(self, minibatch: Minibatch) -> Batch:
        indices = minibatch.indices
        # Duplicate a single row in a measurement, because BatchNorm refuses one row and
        # a measurement must not end the run.
        rows = (
            indices.repeat(2) if minibatch.rank < 0 and len(indices) == 1 else indices
        )
        # Use a different seed here. Otherwise dropout would repeat the random numbers
        # of data augmentation.
        seed = randomness.seed_of(minibatch) | 1 << 31
        read = functools.partial(self._objective.train.batch, rows)
        return randomness.seeded(self._draws.rows, seed, read)

    def _backward(self, minibatch: Minibatch, batch: Batch) -> None:
        task, model = self._objective.task, self._replica.model
        seed = randomness.seed_of(minibatch)
        loss = randomness.seeded(
            self._draws.forward,
            seed,
            lambda: task.loss(batch.output_of(model), batch.target),
        )
        randomness.seeded(self._draws.backward, seed ^ 1, loss.backward)

    def _backward_in_parts(self, parts: list[Minibatch], out: Floats) -> None:
        """Computes the gradient of a large minibatch in parts, to save memory."""
        objective, draws, model = self._objective, self._draws, self._replica.model
        if objective.task.is_custom and self._backward_joined(parts):
            return
        if objective.couples_rows():
            objective.warn(COUPLED_ROWS)
        total = 0.0
        for part in parts:
            batch, seed = self._batch(part), randomness.seed_of(part)
            watch = functools.partial(objective.task.watch, model, batch)
            _, loss, weight, _ = randomness.seeded(draws.forward, seed, watch)
            if weight is None:
                objective.warn(UNKNOWN_WEIGHTS)
            weight = batch.rows if weight is None else weight
            weight *= len(part.indices) / batch.rows
            if weight > 0:
                randomness.seeded(draws.backward, seed ^ 1, (weight * loss).backward)
                total += weight
        out /= np.float32(total or 1)

    def _backward_joined(self, parts: list[Minibatch]) -> bool:
        """Calls the loss once, on the outputs of all parts. Returns False if they do not fit.

        Each part takes a second forward pass, which passes its share of the derivative on.
        """
        task, draws, model = self._objective.task, self._draws, self._replica.model
        rows = sum(len(part.indices) for part in parts)
        if task.function is None or rows > MOST_JOINED_ROWS:
            return False
        if parts[0].rank < 0 and len(parts[-1].indices) == 1:
            both = np.concatenate([part.indices for part in parts[-2:]])
            parts = [*parts[:-2], parts[0]._replace(indices=both)]

        def forward(part: Minibatch) -> tuple[Any, Any]:
            batch, seed = self._batch(part), randomness.seed_of(part)
            run = functools.partial(batch.output_of, model)
            output = randomness.seeded(draws.forward, seed, run)
            return task.argument(output), batch.target

        joined, before = Joined(), buffers.cloned(self._places.read().items())
        with torch.no_grad():
            for part in parts:
                if joined.is_whole:
                    joined.add(*forward(part))
        self._places.write(before)
        if not joined.is_whole:
            return False
        output, target = joined.pair()
        of_all = functools.partial(
            task.function, output.requires_grad_().clone(), target
        )
        randomness.seeded(
            draws.forward, randomness.seed_of(parts[0]) ^ 2, of_all
        ).backward()
        for part, slope in zip(parts, output.grad.split(joined.sizes())):
            backward = functools.partial(forward(part)[0].backward, slope)
            randomness.seeded(draws.backward, randomness.seed_of(part) ^ 1, backward)
        return True

    def _views_of(self, vector: Floats) -> list[torch.Tensor]:
        if id(vector) not in self._views:
            self._views[id(vector)] = vector, self._replica.views(vector)
        return self._views[id(vector)][1]
