"""Seeds the global random generators that the user's code uses, such as dropout."""

from __future__ import annotations

import hashlib
import pickle
import random
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple, TypeVar

import numpy as np

from ._computer import Minibatch

Result = TypeVar("Result")


class Generator(NamedTuple):
    """A global generator. Its states can be compared with `==`."""

    seed: Callable[[int], object]
    state: Callable[[], Any]
    restore: Callable[[Any], object]

    def __reduce__(self) -> tuple[Any, ...]:
        return _generator, (ALL.index(self),)


def _generator(index: int) -> Generator:
    return ALL[index]


def _torch() -> Any:
    return sys.modules["torch"]


# torch.manual_seed would also seed every other kind of device, which takes far longer.
TORCH = Generator(
    lambda seed: _torch().default_generator.manual_seed(seed),
    lambda: _torch().get_rng_state().numpy().tobytes(),
    lambda state: _torch().set_rng_state(
        _torch().frombuffer(bytearray(state), dtype=_torch().uint8)
    ),
)
ALL = (
    TORCH,
    Generator(random.seed, random.getstate, random.setstate),
    Generator(
        np.random.seed,
        lambda: pickle.dumps(np.random.get_state(legacy=False)),
        lambda state: np.random.set_state(pickle.loads(state)),
    ),
)

# All threads share the generators, so only one at a time may seed them and draw.
_lock = threading.RLock()


def in_use() -> Sequence[Generator]:
    return ALL if sys.modules.get("torch") else ALL[1:]


def seed_from(*numbers: int) -> int:
    """A seed of 31 bits, which every generator takes."""
    digest = hashlib.blake2s(repr(numbers).encode(), digest_size=4).digest()
    return int.from_bytes(digest, "little") >> 1


def seed_all(seed: int) -> None:
    seeded(in_use(), seed, lambda: None)


def states() -> list[Any]:
    return [generator.state() for generator in in_use()]


def seed_of(minibatch: Minibatch) -> int:
    """A seed of 31 bits for this minibatch alone, by multiply-shift hashing.

    `Minibatch.seed` mixes better, but takes 5 to 10 microseconds longer between two
    gradients. The generators here mix their seeds themselves.
    """
    indices, rank, step, run_seed = minibatch
    # The first row distinguishes the parts of a minibatch that is larger than max_rows.
    first: int = indices.item(0)
    mixed = (
        0x9E3779B97F4A7C15 * run_seed
        + 0xBF58476D1CE4E5B9 * rank
        + 0x94D049BB133111EB * step
        + 0xD6E8FEB86659FD93 * first
    )
    return (mixed >> 33) & 0x7FFFFFFF


def seeded(
    generators: Sequence[Generator], seed: int, body: Callable[[], Result]
) -> Result:
    """Returns body(), which draws from these generators while no other worker does."""
    if not generators:
        return body()
    with _lock:
        for generator in generators:
            generator.seed(seed)
        return body()


@contextmanager
def preserved() -> Iterator[None]:
    """A context that restores the states of all generators at its end."""
    states = [(generator, generator.state()) for generator in in_use()]
    try:
        yield
    finally:
        with _lock:
            for generator, state in states:
                generator.restore(state)


def fixed(body: Callable[[], Result]) -> Result:
    """Returns body(), which draws the same numbers every time and disturbs no generator."""
    with _lock, preserved():
        return seeded(in_use(), 0, body)


def drawn_from(body: Callable[[], Result]) -> tuple[Result, list[Generator]]:
    """Returns body(), and the generators that it drew from."""
    with _lock:
        states = [(generator, generator.state()) for generator in in_use()]
        result = body()
        return result, [g for g, state in states if g.state() != state]
