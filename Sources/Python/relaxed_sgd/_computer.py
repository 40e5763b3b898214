"""Defines what one thread needs to answer the requests of a run."""

from __future__ import annotations

import hashlib
import struct
import zlib
from contextlib import AbstractContextManager
from typing import Any, NamedTuple, Protocol

from ._arrays import Floats, Indices

# "loss", and other figures such as "accuracy".
Figures = dict[str, float]
# A model's state besides its parameters, by name.
Buffers = dict[str, Any]
# The buffers of one moment: by client, and under SHARED those of the common model.
Snapshot = dict[int, Buffers]
SHARED = -1


class RunState:
    """What the computers of one run share."""

    def __init__(
        self, has_clients: bool = False, seed: int = 0, steps: int = 0
    ) -> None:
        # Whether each worker is one of the problem's clients.
        self.has_clients = has_clients
        # `steps` says how the workers' steps are related, as in RELAXED_BEGIN.
        self.seed, self.steps = seed, steps
        # The buffers of the workers that have trained in the latest round, and those that
        # they began it with.
        self.workers: dict[int, Buffers] = {}
        self.round = 0
        self.common: Buffers | None = None
        # Whether own loops have begun. They may compute their first minibatch twice.
        self.has_loops = False
        # By the checksum of an evaluated x. The run may keep an earlier one than its last.
        self.evaluated: dict[int, Snapshot] = {}

    def snapshot_at(self, x: Floats) -> Snapshot | None:
        return self.evaluated.get(zlib.crc32(x.data)) if self.evaluated else None


class Minibatch(NamedTuple):
    indices: Indices
    # -1 for a gradient that only measures something.
    rank: int
    step: int
    run_seed: int

    @property
    def seed(self) -> int:
        """A seed for this minibatch alone. It has 31 bits, which every generator takes."""
        # The first row tells apart the parts of a minibatch that is larger than max_rows.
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


class WorkerModel(Protocol):
    """A model on the vectors of one worker, whose loop may use and change it."""

    module: Any

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        """As for a `Computer`."""

    def check_parameters(self) -> None:
        """Raises unless all parameters are still views of x."""

    def take_gradients(self) -> None:
        """Copies the gradients that the loop has replaced to the vector. None counts as 0."""

    def show_gradients(self) -> None:
        """Makes all gradients views of the vector, before that is overwritten."""

    def descending(self) -> AbstractContextManager[None]:
        """Surrounds a step, which then leaves parameters without a gradient as they are."""
