"""Defines what the user's own optimizers, codecs, schedules and algorithms have in common."""

from __future__ import annotations

import ctypes
import inspect
import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from .. import _library as c
from .._arrays import Floats
from .._computer import RunState


class Answer(NamedTuple):
    """Mirrors the C struct relaxed_answer."""

    operation: int = 0
    number: int = 0
    length: int = 0
    real: float = 0
    values: Floats | None = None
    content: bytes | None = None
    # If set, this text is sent with relaxed_reply_text, and the other fields are
    # ignored.
    text: str | None = None


class Part:
    """A user-defined optimizer, codec, schedule or algorithm.

    It answers the library's calls. Only the caller's thread uses it.
    """

    def __init__(self, name: str, kind: int, **facts: Any) -> None:
        self.name = name
        self.facts = {"kind": kind, **facts}
        self.details = c.CPartDetails()
        self.spans_processes = False
        # With several processes: the list `ProcessExchange.calls` of each run.
        self.calls: list[list[str]] = []
        self._states: dict[int, Any] = {}
        self._oldest = 0

    def answer(self, call: c.CCall) -> Answer:
        raise NotImplementedError

    def begin(self, run: RunState) -> None:
        """Prepares a run of the user's problem."""

    def evaluated(self, x: Floats) -> Floats:
        """The parameters to evaluate and keep instead of x."""
        return x

    def forget(self, below: float) -> None:
        """Drops the states of the instances whose numbers are less than `below`."""
        for instance in [i for i in self._states if i < below]:
            self._drop(self._states.pop(instance))

    def _state(self, call: c.CCall, make: Callable[[], Any]) -> Any:
        """The state of the call's instance. `make` creates it at its first use."""
        if call.oldest_instance > self._oldest:
            self._oldest = call.oldest_instance
            self.forget(self._oldest)
        if call.instance not in self._states:
            self._states[call.instance] = make()
        return self._states[call.instance]

    def _drop(self, state: Any) -> None:
        pass


# User code gets only copies, because a traceback could keep a view alive after its
# memory is freed.
def floats_at(
    address: int, count: int, divisor: int = 1, out: Floats | None = None
) -> Floats:
    floats = np.empty(count, np.float32) if out is None else out
    if (divisor == 1 and out is None) or count == 0:
        ctypes.memmove(floats.ctypes.data, address, floats.nbytes)
    else:
        view = (ctypes.c_float * count).from_address
        shape = floats.shape
        np.divide(
            np.ctypeslib.as_array(view(address)).reshape(shape),
            np.float32(divisor),
            floats,
        )
    return floats


def bytes_of(call: c.CCall) -> bytes:
    return ctypes.string_at(call.bytes, call.length) if call.length else b""


def ranks_of(call: c.CCall) -> list[int]:
    return memoryview(bytes_of(call)).cast("q").tolist()


def write(floats: Floats, address: int) -> None:
    ctypes.memmove(address, floats.ctypes.data, floats.nbytes)


def truth_of(result: Any) -> bool | None:
    """Converts a boolean of any array library to bool. None for other results."""
    is_truth = "bool" in str(getattr(result, "dtype", type(result)))
    return bool(result) if is_truth and math.prod(np.shape(result)) == 1 else None


def required_parameters(function: Callable[..., Any]) -> list[str]:
    """The names of the parameters without a default."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:
        # Compiled functions may have no signature.
        return []
    return [
        p.name
        for p in parameters
        if p.default is p.empty and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
    ]
