"""Tells the callbacks that can change a run from those that only watch it."""

from __future__ import annotations

import dis
import functools
import types
from typing import Any

from .. import _bytecode as bytecode
from .._fingerprint import Reading
from .._packages import is_own

_STORES = ("STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE")
_COLLECTING = {"append", "extend", "put"}
# Functions of these names return no truth value. The `update` of tqdm does.
_LOGGING = (
    "print",
    ".append",
    ".extend",
    ".put",
    ".write",
    ".info",
    ".log",
    ".add_scalar",
)


def collects(callback: Any) -> bool:
    steps = _instructions(callback)
    names = {s.argval for s in steps if isinstance(s.argval, str)}
    names.add(getattr(callback, "__name__", ""))
    return bool(names & _COLLECTING) or any(s.opname in _STORES for s in steps)


def can_change_runs(callback: Any, others: list[Reading]) -> bool:
    """Whether it may end a run, or assigns to something that the `others` read."""
    if callback is None or isinstance(callback, types.BuiltinFunctionType):
        return False
    steps = _instructions(callback)
    if not (steps and (_returns_nothing(steps) or _only_logs(steps))):
        return True
    stores = [step for step in steps if step.opname in _STORES]
    variables = {name.rpartition(".")[2] for read in others for name in read.values}
    if any(step.argval in variables for step in stores if step.opname in _STORES[:2]):
        return True
    shared = {id(v) for read in others for v in read.reached if _is_mutable(v)}
    return bool(stores) and any(id(v) in shared for v in Reading(callback).reached)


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
    """As `lambda point: log.append(point["loss"])` does."""
    return (
        bytecode.callee(steps) in _LOGGING
        and steps[-2].opname.startswith("CALL")
        and not any("JUMP" in step.opname for step in steps)
    )


def _is_mutable(value: Any) -> bool:
    if isinstance(value, types.ModuleType):
        return is_own(value.__name__)
    has_attributes = hasattr(value, "__dict__") and not callable(value)
    return has_attributes or hasattr(type(value), "__setitem__")
