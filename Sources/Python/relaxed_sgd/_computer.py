"""Defines what one thread needs to answer the requests of a run."""

from __future__ import annotations

import hashlib
import struct
from typing import NamedTuple, Protocol

from ._arrays import Floats, Indices

# "loss", and other figures such as "accuracy".
Figures = dict[str, float]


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

    def gradient(self, x: Floats, minibatch: Minibatch, out: Floats) -> None:
        """Writes the mean gradient to `out`.

        Both vectors are the run's own memory. A worker's vectors come as the same objects
        until `reset`.
        """

    def figures(self, x: Floats, *, is_test: bool) -> Figures:
        """Evaluates all training rows or all test rows. `x` is a copy."""

    def reset(self) -> None:
        """Forgets the last run and its vectors."""
