"""Distinguishes callbacks that can change a run from those that only watch it."""

from __future__ import annotations

import dis
import functools
import inspect
import types
from typing import Any

from .._fingerprint import Reading
from .._inspection import bytecode
from .._inspection.packages import is_own

_VARIABLE_STORES = ("STORE_GLOBAL", "STORE_DEREF")
_STORES = (*_VARIABLE_STORES, "STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE")
_COLLECTING = {"append", "extend", "put"}
# Functions with these names modify an object, a tensor or a scheduler.
_CHANGING = {*_COLLECTING, "update", "setattr", "fill", "copy_", "mul_", "step"}
# Functions with these names never return a truth value. `update` is not listed, because
# tqdm's does.
_LOGGING = {"print", ".write", ".writerow", ".info", ".log", ".add_scalar"}
_LOGGING |= {f".{name}" for name in _COLLECTING}


def collects(callback: Any) -> bool:
    is_method = getattr(callback, "__name__", "") in _COLLECTING
    return is_method or _stores_or_calls(_instructions(callback), _COLLECTING)


def may_stop(callback: Any) -> bool:
    """Whether the callback may return True, which ends a run."""
    if callback is None or isinstance(callback, types.BuiltinFunctionType):
        return False
    steps = _instructions(callback)
    return not (steps and (_returns_nothing(steps) or _only_logs(steps)))


def steers(callback: Any, others: list[Reading]) -> bool:
    """Whether the callback, or a function it calls, changes what the `others` read."""
    if not (steps := _instructions(callback)):
        return False
    own = Reading(callback, reads_files=False)
    for helper in filter(inspect.isfunction, own.reached):
        if is_own(helper.__module__) and helper.__name__ in _names(steps):
            steps += _instructions(helper)
    variables = {name.rpartition(".")[2] for read in others for name in read.values}
    if any(s.opname in _VARIABLE_STORES and s.argval in variables for s in steps):
        return True
    shared = {id(v) for read in others for v in read.reached if _is_mutable(v)}
    shares = any(id(value) in shared for value in own.reached + own.collections)
    return shares and _stores_or_calls(steps, _CHANGING)


def _names(steps: list[dis.Instruction]) -> set[str]:
    """The attributes and the outer variables that the instructions use."""
    return {s.argval for s in steps if s.opcode in dis.hasname + dis.hasfree}


def _stores_or_calls(steps: list[dis.Instruction], names: set[str]) -> bool:
    return any(s.opname in _STORES for s in steps) or bool(names & _names(steps))


def _instructions(callback: Any) -> list[dis.Instruction]:
    while isinstance(callback, functools.partial):
        callback = callback.func
    for function in (callback, type(callback).__call__):
        if code := getattr(function, "__code__", None):
            return list(bytecode.instructions(code, with_inner=False))
    return []


def _returns_nothing(steps: list[dis.Instruction]) -> bool:
    for previous, step in zip(steps, steps[1:]):
        has_none = (previous.opname, previous.argval) == ("LOAD_CONST", None)
        if (step.opname == "RETURN_CONST" and step.argval is not None) or (
            step.opname == "RETURN_VALUE" and (step.is_jump_target or not has_none)
        ):
            return False
    return True


def _only_logs(steps: list[dis.Instruction]) -> bool:
    """Whether the code only returns the result of a logging call.

    An example is `lambda point: log.append(point["loss"])`.
    """
    # Give up on branches and on several statements. POP_TOP ends a statement, so the
    # returned value would come from another call.
    if any("JUMP" in s.opname or s.opname == "POP_TOP" for s in steps):
        return False
    return steps[-2].opname.startswith("CALL") and bytecode.callee(steps) in _LOGGING


def _is_mutable(value: Any) -> bool:
    if isinstance(value, types.ModuleType):
        return is_own(value.__name__)
    has_attributes = hasattr(value, "__dict__") and not callable(value)
    return has_attributes or hasattr(type(value), "__setitem__")
