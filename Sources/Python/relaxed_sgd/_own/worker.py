"""Defines what the loop of an own algorithm can do. The caller's thread runs all loops."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .. import _library as c
from .. import _wire
from .._arrays import as_floats
from .collectives import Member
from .content import copied
from .part import floats_at, ranks_of, required_parameters, write
from .rank import ask, check_size


class Worker(Member):
    """One rank of an own algorithm. Modelled time passes only at an `await`.

    Attributes:
        rank: From 0 to `workers` - 1. A server has the rank `workers`.
        workers: N, without the server.
        rows: The number of this worker's rows.
        weight: N times its share of all rows. Gradients do not include this factor.
        seed: The run's seed, which is the same for all ranks.
        seconds: The time on this rank's clock.
    """

    async def draw(self) -> list[int]:
        """The workers that the setting `participants` draws for the current step."""
        self._require(self._leader == self.rank, "draw", "to be called by the server")
        return ranks_of(await ask(c.DRAW_CLIENTS))

    # The window of a server

    async def pull(self) -> int:
        """Copies the server's model to `x`. Returns the number of its updates so far."""
        self._require(self._team.home == c.WINDOW, "pull", 'model="window"')
        return int((await ask(c.PULL)).number)

    async def push(
        self,
        message: Any,
        apply: Callable[..., object] | None = None,
        *,
        grows: bool = True,
    ) -> int:
        """Updates the server's model, and returns tau: its updates since the last `pull`.

        It returns -1 if `faults` has lost the message.

        Args:
            message: A gradient, along which the server steps with the run's `optimizer`.
                With `apply`, anything that `send` takes.
            apply: `apply(x, message, step_size, tau)` changes the server's x in place when
                the message arrives. A fifth parameter gets a dict for the server's state,
                which is empty when a run begins.
            grows: As for `send`.
        """
        self._require(self._team.home == c.WINDOW, "push", 'model="window"')
        self._team.idle_steps = 0
        if apply is None:
            values = as_floats(message, "push")
            check_size(values, self._x, "push")
            return int((await ask(c.PUSH, grows=grows, values=values)).number)
        content, length = copied(message)
        if travellers := self._team.travellers:
            letter = _wire.encoded((travellers.describe(apply, self), content))
            return int((await ask(c.PUSH_OWN, length=length, content=letter)).number)
        arrival = await ask(c.PUSH_OWN, grows=grows, length=length)
        if arrival.number < 0:
            return -1
        apply_push(apply, content, arrival, self._x.shape, self._team.state)
        return int((await ask(c.RETURN)).number)


def apply_push(
    apply: Callable[..., object],
    message: Any,
    arrival: c.CCall,
    shape: tuple[int, ...],
    state: dict[str, Any],
) -> None:
    x = floats_at(arrival.values, arrival.count)
    more = [state] if len(required_parameters(apply)) > 4 else []
    apply(x.reshape(shape), message, arrival.step_size, arrival.number, *more)
    write(x, arrival.values)
