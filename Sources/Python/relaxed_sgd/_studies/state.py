"""Undoes what a trial of the user's code does to its counters, logs and generators."""

from __future__ import annotations

import collections
import contextlib
import io
import operator
import random
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

import numpy as np

from .. import _randomness
from .._fingerprint import is_own
from .._wire import is_tensor
from . import bytecode

Undo = Callable[[], object]

# The smallest arrays are copied, up to this sum. The others are taken for data.
_MOST_BYTES = 32 << 20


@contextlib.contextmanager
def restored(reached: list[Any]) -> Iterator[None]:
    """Gives these objects, and the global generators, their content back at the end."""
    reached = list({id(value): value for value in reached}.values())
    with contextlib.ExitStack() as stack:
        stack.enter_context(_randomness.preserved())
        for value in reached:
            for undo in _undoing(value):
                stack.callback(undo)
        total = 0
        for array in sorted(_arrays(reached), key=lambda array: array.nbytes):
            if (total := total + array.nbytes) <= _MOST_BYTES:
                stack.callback(_rewrite, array, array.copy())
        yield


def is_used_up(value: Any) -> bool:
    """Whether a trial would take items that it cannot put back. Even the copy of an iterator may share them."""
    return isinstance(value, Iterator) and not isinstance(value, io.IOBase)


def is_generator(value: Any) -> bool:
    return _rewinding(value) is not None


def _rewinding(value: Any) -> Undo | None:
    if isinstance(value, np.random.Generator):
        return partial(setattr, value.bit_generator, "state", value.bit_generator.state)
    if isinstance(value, np.random.RandomState):
        return partial(value.set_state, value.get_state(legacy=False))
    if type(value) is random.Random:
        return partial(value.setstate, value.getstate())
    if type(value) is getattr(sys.modules.get("torch"), "Generator", None):
        return partial(value.set_state, value.get_state())
    return None


def _undoing(value: Any) -> Iterator[Undo]:
    if undo := _rewinding(value):
        yield undo
    elif isinstance(value, types.FunctionType):
        if is_own(value.__globals__.get("__name__")):
            yield from _of_variables(value)
    elif isinstance(value, type):
        for name, item in vars(value).items() if is_own(value.__module__) else ():
            if type(item) in (int, float) and not name.startswith("__"):
                yield partial(setattr, value, name, item)
    elif isinstance(value, dict):
        yield partial(_reset, value, dict(value))
    elif type(value) in (list, set, collections.deque):
        yield partial(_refill, value, list(value))
    elif hasattr(value, "__dict__") and is_own(type(value).__module__):
        yield partial(_reset, vars(value), dict(vars(value)))


def _of_variables(function: types.FunctionType) -> Iterator[Undo]:
    scope, steps = function.__globals__, bytecode.instructions(function.__code__)
    names = {step.argval for step in steps if step.opname.endswith("_GLOBAL")}
    variables = [(partial(scope.__setitem__, n), scope[n]) for n in names if n in scope]
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):
            variables.append(
                (partial(setattr, cell, "cell_contents"), cell.cell_contents)
            )
    for assign, value in variables:
        yield partial(assign, value)
        if isinstance(value, types.ModuleType) and is_own(value.__name__):
            yield partial(vars(value).update, dict(vars(value)))


def _reset(mapping: dict[Any, Any], items: dict[Any, Any]) -> None:
    for key in mapping.keys() - items.keys():
        del mapping[key]
    for key, item in items.items():
        if key not in mapping or mapping[key] is not item:
            mapping[key] = item


def _refill(container: Any, items: list[Any]) -> None:
    if len(container) != len(items) or any(map(operator.is_not, container, items)):
        container.clear()
        (container.update if isinstance(container, set) else container.extend)(items)


def _rewrite(array: Any, content: Any) -> None:
    # A tensor does not know if its memory is a read-only file.
    if array.tobytes() != content.tobytes():
        array[...] = content


def _arrays(values: Iterable[Any]) -> Iterator[Any]:
    for value in values:
        if is_tensor(value):
            # numpy lacks some of PyTorch's types and layouts.
            with contextlib.suppress(TypeError, RuntimeError):
                value = value.detach().numpy()
        if type(value) is np.ndarray and value.flags.writeable:
            yield value
