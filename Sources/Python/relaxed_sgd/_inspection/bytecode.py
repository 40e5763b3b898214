"""Finds in a function's bytecode which variables it reads, and what it reads of them."""

from __future__ import annotations

import dis
import itertools
import types
from collections import defaultdict
from collections.abc import Iterator

# A kind of use, and the name of the attribute or item.
Use = tuple[str, str]
WHOLE: Use = "whole", ""
# The variable is only used as a start time, like T0 in time.time() - T0.
START_TIME: Use = "start time", ""
# The variable is only appended to, like log in log["loss"].append(value).
COLLECTION: Use = "collection", ""

_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF", "LOAD_CLASSDEREF")
_CLOCKS = ("time", "perf_counter", "monotonic", "process_time", "now")


def instructions(
    code: types.CodeType, *, with_inner: bool = True
) -> Iterator[dis.Instruction]:
    """The instructions of the code, and of all functions within it."""
    for instruction in dis.get_instructions(code):
        if instruction.opname not in ("EXTENDED_ARG", "PRECALL", "PUSH_NULL"):
            yield instruction
    for constant in code.co_consts:
        if with_inner and isinstance(constant, types.CodeType):
            yield from instructions(constant)


def uses(code: types.CodeType) -> dict[str, set[Use]]:
    """How the code uses each global variable and each variable of a closure."""
    found: dict[str, set[Use]] = defaultdict(set)
    steps = list(instructions(code))
    for k, step in enumerate(steps):
        is_local = "DEREF" in step.opname and step.argval not in code.co_freevars
        if step.opname in _LOADS and not is_local:
            found[step.argval].add(_use(steps[max(0, k - 2) : k], steps[k + 1 : k + 7]))
    return {**{name: {WHOLE} for name in code.co_freevars}, **found}


def _use(before: list[dis.Instruction], after: list[dis.Instruction]) -> Use:
    rest = (s for s in after if s.opname != "LOAD_CONST" and not _is_subscript(s))
    if attribute_of(next(rest, after[0])) in ("append", "extend"):
        return COLLECTION
    first, second = after[0], after[:2][-1]
    if attribute_of(first):
        return "attribute", first.argval
    is_key = first.opname == "LOAD_CONST" and isinstance(first.argval, str)
    if is_key and _is_subscript(second):
        return "item", first.argval
    follows_clock = (
        len(before) == 2
        and before[0].argval in _CLOCKS
        and before[1].opname.startswith("CALL")
        and before[1].arg == 0
    )
    is_subtracted = first.opname == "BINARY_SUBTRACT" or first.argrepr == "-"
    return START_TIME if follows_clock and is_subtracted else WHOLE


def attribute_of(step: dis.Instruction) -> str | None:
    return step.argval if step.opname in ("LOAD_ATTR", "LOAD_METHOD") else None


def callee(steps: list[dis.Instruction]) -> str:
    """The name of the function that an expression calls first, as ".append" in `log["loss"].append(1)`."""
    first, *rest = itertools.dropwhile(lambda s: not s.opname.startswith("LOAD"), steps)
    name = str(first.argval)
    for step in rest:
        if not (
            attribute_of(step) or step.opname == "LOAD_CONST" or _is_subscript(step)
        ):
            break
        name = f".{step.argval}" if attribute_of(step) else name
    return name


def _is_subscript(step: dis.Instruction) -> bool:
    return step.opname == "BINARY_SUBSCR" or step.argrepr == "[]"
