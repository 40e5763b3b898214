"""Finds the user's functions and classes that were assigned into installed packages.

A fresh process imports these packages without such patches. A check would then refute
unchanged code, and would not notice that the processes of `jobs` run other code.
"""

from __future__ import annotations

import pkgutil
import sys
import types
from collections.abc import Iterator
from typing import Any, NamedTuple

from .packages import is_own, version_of


class Patch(NamedTuple):
    # The patched module or class, as a name for `pkgutil.resolve_name`.
    owner: str
    name: str
    value: Any


_MISSING = object()
# The values that `apply` has replaced in this process.
_originals: list[Patch] = []


def found_in(packages: set[str]) -> list[Patch]:
    """The patches of those `packages` that are installed with a version."""
    installed = set(filter(version_of, packages))
    return [
        Patch(owner, name, value)
        for owner, names in _namespaces(installed)
        for name, value in names.items()
        if is_own_code(value)
    ]


def _namespaces(packages: set[str]) -> Iterator[tuple[str, dict[str, Any]]]:
    # Only `vars` and `type` touch the objects, because lazy ones import when asked.
    for path, module in list(sys.modules.items()):
        if path.partition(".")[0] in packages and hasattr(module, "__dict__"):
            names = dict(vars(module))
            yield f"{path}:", names
            for name, value in names.items():
                if issubclass(type(value), type) and _home(value) == path:
                    yield f"{path}:{name}", dict(vars(value))


def is_own_code(value: object) -> bool:
    """Whether a function or class was defined in the user's script or modules."""
    home = _home(value)
    if not isinstance(home, str) or home not in sys.modules:
        return False
    has_file = home == "__main__" or "__file__" in vars(sys.modules[home])
    return has_file and is_own(home.partition(".")[0])


def _home(value: Any) -> object:
    # functools.wraps replaces `__module__`, but not the globals.
    if type(value) is types.FunctionType:
        return value.__globals__.get("__name__")
    return vars(value).get("__module__") if issubclass(type(value), type) else None


def original_name(value: object) -> str | None:
    """The name of an installed function or class that a patch has replaced, or None."""
    if not callable(value) or is_own_code(value) or is_own_code(type(value)):
        return None
    if isinstance(value, types.MethodType):
        return None
    path, name = getattr(value, "__module__", ""), getattr(value, "__qualname__", "")
    if not (isinstance(path, str) and isinstance(name, str) and path in sys.modules):
        return None
    found: object = sys.modules[path]
    for part in name.split("."):
        found = getattr(found, "__dict__", {}).get(part)
    is_replaced = is_own_code(found) and version_of(path.partition(".")[0])
    return f"{path}:{name}" if is_replaced else None


def apply(patches: list[Patch]) -> None:
    for path, name, value in patches:
        owner = pkgutil.resolve_name(path)
        _originals.append(Patch(path, name, vars(owner).get(name, _MISSING)))
        setattr(owner, name, value)


def undo() -> None:
    """Restores the packages, so that the next copy finds the functions that it wraps."""
    while _originals:
        path, name, value = _originals.pop()
        if value is _MISSING:
            delattr(pkgutil.resolve_name(path), name)
        else:
            setattr(pkgutil.resolve_name(path), name, value)
