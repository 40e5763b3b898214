"""Defines what one thread needs to answer the requests of a run."""

from __future__ import annotations

import hashlib
import struct
import zlib
from contextlib import AbstractContextManager
from typing import Any, NamedTuple, Protocol

from ._arrays import Floats, Indices
from ._threads.lock_waits import LockWaits

# Metrics by name: "loss", and others such as "accuracy".
Figures = dict[str, float]
# A model's state besides its parameters, by name.
Buffers = dict[str, Any]
# All buffers at one moment, by client. The key SHARED has those of the common model.
Snapshot = dict[int, Buffers]
SHARED = -1


class RunState:
    """The state that all `Computer` objects of one run share."""

    def __init__(
        self, has_clients: bool = False, seed: int = 0, steps: int = 0
    ) -> None:
        # Whether each worker is one of the problem's clients.
        self.has_clients = has_clients
        # `steps` says how the workers' steps are related, as in RELAXED_BEGIN.
        self.seed, self.steps = seed, steps
        # `workers` has the buffers of the workers that trained in the latest round.
        # `common` has the buffers with which they began that round.
        self.workers: dict[int, Buffers] = {}
        self.round = 0
        self.common: Buffers | None = None
        # Whether the loops of a user's algorithm have begun. Such a loop may compute
        # its first minibatch twice.
        self.has_loops = False
        # The buffers of each evaluated x, by its checksum. All are stored, because the
        # run may keep an earlier model than its last.
        self.evaluated: dict[int, Snapshot] = {}
        self.lock_waits = LockWaits()

    def snapshot_at(self, x: Floats) -> Snapshot | None:
        return self.evaluated.get(zlib.crc32(x.data)) if self.evaluated else None


class Minibatch(NamedTuple):
    indices: Indices
    # The worker's rank, or -1 for a gradient that is only measured.
    rank: int
    step: int
    run_seed: int

    @property
    def seed(self) -> int:
        """A seed for this minibatch alone. It has 31 bits, which every generator takes."""
        # The first row distinguishes the parts of a minibatch that is larger than
        # max_rows.
        key = struct.pack("<QqQq", self.run_seed, self.rank, self.step, self.indices[0])
        digest = hashlib.blake2s(key, digest_size=4).digest()
        return int.from_bytes(digest, "little") >> 1


class Computer(Protocol):
    """Computes gradients and losses on one thread. All vectors are flat."""

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        """Writes the mean gradient to `out`.

        Both vectors are the run's own memory. A worker's vectors come as the same objects
        until `reset`.
        """

    def figures(self, x: Floats, state: RunState, *, is_test: bool) -> Figures:
        """Evaluates all training rows or all test rows. `x` is a copy."""

    def reset(self) -> None:
        """Forgets the last run and its vectors."""


class ListingComputer(Computer, Protocol):
    """The `Computer` of a problem with `_lists_gradients`."""

    def listed_gradient(
        self, x: Floats, minibatch: Minibatch, zeros: Floats, state: RunState
    ) -> Indices | None:
        """Like `gradient`, at the cost of its nonzeros.

        Returns the first index and the length of each written range, or None for all.
        """


class WorkerModel(Protocol):
    """A model on the vectors of one worker, whose loop may use and change it."""

    module: Any

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        """Writes the mean gradient to `out`, as `Computer.gradient` does."""

    def check_parameters(self) -> None:
        """Raises unless all parameters are still views of x."""

    def take_gradients(self) -> None:
        """Copies each `.grad` that the loop has replaced into the gradient vector.

        A `.grad` of None counts as 0.
        """

    def show_gradients(self) -> None:
        """Makes each `.grad` a view of the gradient vector, before it is overwritten."""

    def descending(self) -> AbstractContextManager[None]:
        """A context for a step, in which parameters without a gradient do not move."""
