"""Finds in a function's bytecode which variables it reads, and what it reads of them."""

from __future__ import annotations

import dis
import types
from collections import defaultdict
from collections.abc import Iterator

# A kind of use, and the name of the attribute or item.
Use = tuple[str, str]
WHOLE: Use = "whole", ""
# As T0 in time.time() - T0.
START_TIME: Use = "start time", ""

_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF", "LOAD_CLASSDEREF")
_STORES = ("STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE")
_CLOCKS = ("time", "perf_counter", "monotonic", "process_time", "now")


def instructions(code: types.CodeType) -> Iterator[dis.Instruction]:
    """The instructions of the code, and of all functions within it."""
    for instruction in dis.get_instructions(code):
        if instruction.opname not in ("EXTENDED_ARG", "PRECALL", "PUSH_NULL"):
            yield instruction
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from instructions(constant)


def uses(code: types.CodeType) -> dict[str, set[Use]]:
    """How the code uses each global variable, and each of an enclosing function."""
    found: dict[str, set[Use]] = defaultdict(set)
    steps = list(instructions(code))
    for k, step in enumerate(steps):
        is_local = "DEREF" in step.opname and step.argval not in code.co_freevars
        if step.opname in _LOADS and not is_local:
            found[step.argval].add(_use(steps[max(0, k - 2) : k], steps[k + 1 : k + 3]))
    return {**{name: {WHOLE} for name in code.co_freevars}, **found}


def _use(before: list[dis.Instruction], after: list[dis.Instruction]) -> Use:
    first, second = after[0], after[-1]
    if first.opname in ("LOAD_ATTR", "LOAD_METHOD"):
        return "attribute", first.argval
    is_key = first.opname == "LOAD_CONST" and isinstance(first.argval, str)
    if is_key and (second.opname == "BINARY_SUBSCR" or second.argrepr == "[]"):
        return "item", first.argval
    follows_clock = (
        len(before) == 2
        and before[0].argval in _CLOCKS
        and before[1].opname.startswith("CALL")
        and before[1].arg == 0
    )
    is_subtracted = first.opname == "BINARY_SUBTRACT" or first.argrepr == "-"
    return START_TIME if follows_clock and is_subtracted else WHOLE


def only_watches(callback: object) -> bool:
    """Whether a function returns nothing and assigns only to its own variables, as a logger does."""
    if not isinstance(callback, (types.FunctionType, types.MethodType)):
        return isinstance(callback, types.BuiltinFunctionType)
    steps = list(dis.get_instructions(callback))
    for previous, step in zip(steps, steps[1:]):
        has_none = (previous.opname, previous.argval) == ("LOAD_CONST", None)
        if (
            step.opname in _STORES
            or (step.opname == "RETURN_CONST" and step.argval is not None)
            or (step.opname == "RETURN_VALUE" and (step.is_jump_target or not has_none))
        ):
            return False
    return True
