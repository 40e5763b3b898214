"""Names the function of a `push`, so that the server's process finds its own copy of it."""

from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import types
from collections.abc import Callable, Iterable
from typing import Any

_FACTS = ("rank", "workers", "rows", "weight", "seed")
_REMEDY = "define it in the loop or beside it, put arrays into the message, and keep the rest in its fifth parameter"


class FunctionTable:
    """The functions that a loop can reach, in an order that all processes share.

    No code travels: only a place in this list, and the numbers that the function reads from the loop.
    """

    def __init__(self, roots: Iterable[Any]) -> None:
        self._functions: list[Any] = []
        # The code of inner functions, each with the function that contains it.
        self._inner: list[tuple[types.CodeType, Any]] = []
        for root in roots:
            self._add(root)

    def _add(self, value: Any) -> None:
        if not callable(value) or value in self._functions:
            return
        self._functions.append(value)
        if isinstance(value, functools.partial):
            for part in (value.func, *value.args, *value.keywords.values()):
                self._add(part)
        elif inspect.iscoroutinefunction(value):
            self._search(value.__code__, value)

    def _search(self, code: types.CodeType, owner: Any) -> None:
        named = [owner.__globals__.get(name) for name in code.co_names]
        for cell in owner.__closure__ or ():
            with contextlib.suppress(ValueError):
                named.append(cell.cell_contents)
        for value in [*named, getattr(owner, "__self__", None)]:
            self._add(value)
            for name in code.co_names:
                if inspect.isfunction(inspect.getattr_static(value, name, None)):
                    self._add(getattr(value, name))
        for inner in filter(inspect.iscode, code.co_consts):
            # Leave out functions that assign to a variable of the loop. In the server's
            # process they would change only a copy.
            if not any(
                i.opname == "STORE_DEREF" and i.argval in inner.co_freevars
                for i in dis.get_instructions(inner)
            ):
                self._inner.append((inner, owner))
            self._search(inner, owner)

    def describe(self, apply: Any, worker: object) -> tuple[Any, ...]:
        if apply in self._functions:
            return (self._functions.index(apply),)

        def plain(name: str, value: Any) -> Any:
            if value is worker:
                return {fact: getattr(worker, fact) for fact in _FACTS}
            if value is None or isinstance(value, (int, float, str)):
                return value
            raise ValueError(
                f"apply: its {name} is not in the server's process; {_REMEDY}"
            )

        for place, (code, owner) in enumerate(self._inner):
            if code is getattr(apply, "__code__", None) and not apply.__kwdefaults__:
                outer = _cells(owner)
                own = {
                    n: plain(n, cell.cell_contents)
                    for n, cell in _cells(apply).items()
                    if cell is not outer.get(n)
                }
                return (
                    place,
                    own,
                    tuple(
                        plain("default", value) for value in apply.__defaults__ or ()
                    ),
                )
        raise ValueError(
            f"apply: the server's process cannot run this function; {_REMEDY}"
        )

    def find(
        self,
        place: int,
        own: dict[str, Any] | None = None,
        defaults: tuple[Any, ...] = (),
    ) -> Callable[..., object]:
        if own is None:
            found: Callable[..., object] = self._functions[place]
            return found
        code, owner = self._inner[place]
        cells = {
            **_cells(owner),
            **{name: types.CellType(_restored(value)) for name, value in own.items()},
        }
        closure = tuple(cells[name] for name in code.co_freevars)
        return types.FunctionType(
            code, owner.__globals__, None, tuple(map(_restored, defaults)), closure
        )


def _cells(function: Any) -> dict[str, Any]:
    return dict(zip(function.__code__.co_freevars, function.__closure__ or ()))


def _restored(value: Any) -> Any:
    return types.SimpleNamespace(**value) if isinstance(value, dict) else value
