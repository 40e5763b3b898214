"""Hashes the user's code and all that it reads, equally in every process."""

from __future__ import annotations

import contextlib
import copyreg
import dis
import functools
import hashlib
import importlib.util
import io
import site
import sys
import sysconfig
import threading
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

_PLAIN = (type(None), bool, int, float, complex, str, range, type(...))
_WITHOUT_EFFECT = (
    type(threading.Lock()),
    type(threading.RLock()),
    types.GetSetDescriptorType,
    types.MemberDescriptorType,
)
_OF_EVERY_CLASS = {
    "__doc__",
    "__module__",
    "__firstlineno__",
    "__slotnames__",
    "__annotations__",
    "_abc_impl",
    "__dataclass_fields__",
    "__dataclass_params__",
    "__orig_bases__",
}


class IfPossible(NamedTuple):
    """An object whose attributes count as far as they can be hashed."""

    value: Any


def fingerprint(value: Any) -> str:
    """Raises whatever keeps a part of the value from being read."""
    hasher = _Hasher()
    hasher.add(value)
    return hasher.digest.hexdigest()[:16]


@functools.cache
def _version(module: str | None) -> str | None:
    """The version of the installed package that has a module. None for the user's own."""
    name = (module or "__main__").partition(".")[0]
    package = sys.modules.get(name)
    if package is None or name in ("__main__", "__mp_main__"):
        return None
    file = getattr(package, "__file__", None) or next(
        iter(getattr(package, "__path__", ())), None
    )
    is_installed = name in (__package__, *sys.builtin_module_names) or _is_installed(
        file or ""
    )
    return str(vars(package).get("__version__", "")) if is_installed else None


def _is_installed(file: str) -> bool:
    return file.startswith(
        (
            sysconfig.get_path("stdlib"),
            site.getusersitepackages(),
            *site.getsitepackages(),
        )
    )


def _codes(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _codes(constant)


class _Hasher:
    def __init__(self) -> None:
        self.digest = hashlib.sha256()
        # By id. Each object is kept, so that no other one can get its id.
        self._seen: dict[int, tuple[int, Any]] = {}

    def add(self, value: Any) -> None:
        kind = type(value)
        if kind in _PLAIN:
            self._note(value)
        elif kind in (bytes, bytearray, memoryview):
            self._note(("bytes", len(value)))
            self.digest.update(value)
        elif kind is tuple:
            self._note(("tuple", len(value)))
            for item in value:
                self.add(item)
        elif id(value) in self._seen:
            self._note(("again", self._seen[id(value)][0]))
        else:
            self._seen[id(value)] = len(self._seen), value
            self._note(kind.__name__)
            self.add(self._parts(value))

    def _note(self, plain: object) -> None:
        self.digest.update(f"{plain!a};".encode())

    def _parts(self, value: Any) -> Any:
        """Simpler values that stand for this one."""
        kind, torch = type(value), sys.modules.get("torch")
        if kind is list:
            return tuple(value)
        if kind in (dict, types.MappingProxyType):
            return tuple(value.items())
        if kind in (set, frozenset):
            return tuple(sorted(map(fingerprint, value)))
        if kind is IfPossible:
            return tuple(_hashable(getattr(value.value, "__dict__", {})))
        if hasattr(kind, "_fingerprinted"):
            return value._fingerprinted()
        if kind in (np.ndarray, np.memmap):
            if value.dtype.hasobject:
                return value.tolist()
            self.digest.update(
                np.ascontiguousarray(value).reshape(-1).view(np.uint8).data
            )
            return str(value.dtype), value.shape
        if torch is not None and isinstance(value, torch.Tensor):
            return self._of_tensor(value, torch)
        if torch is not None and isinstance(value, torch.nn.Module):
            # Hooks are numbered in the order in which the process has made them.
            return kind, tuple(
                (k, tuple(v.values()) if "_hooks" in k and isinstance(v, dict) else v)
                for k, v in vars(value).items()
            )
        if isinstance(value, _WITHOUT_EFFECT) or (
            isinstance(value, io.IOBase) and (value.closed or value.writable())
        ):
            return None
        return _of_code(value) or _as_pickled(value)

    def _of_tensor(self, tensor: Any, torch: Any) -> Any:
        if tensor.layout != torch.strided:
            sparse = tensor.detach().to_sparse().coalesce()
            return tuple(tensor.shape), sparse.indices(), sparse.values()
        flat = tensor.detach().cpu().contiguous().view(-1)
        if flat.numel():
            self.digest.update(
                flat.as_strided(flat.shape, (1,)).view(torch.uint8).numpy().data
            )
        return str(tensor.dtype), tuple(tensor.shape), tensor.requires_grad


def _hashable(attributes: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for name, value in attributes.items():
        with contextlib.suppress(Exception):
            yield name, fingerprint(value)


def _of_code(value: Any) -> tuple[Any, ...] | None:
    """Installed code counts by its name and version, and the user's by what it does."""
    if isinstance(value, types.CodeType):
        return (
            value.co_code,
            value.co_consts,
            value.co_names,
            value.co_varnames,
            value.co_argcount,
            getattr(value, "co_exceptiontable", None),
        )
    if isinstance(value, types.FunctionType):
        return _of_function(value)
    if isinstance(value, types.MethodType):
        return value.__func__, value.__self__
    if isinstance(value, (staticmethod, classmethod)):
        return (value.__func__,)
    if isinstance(value, property):
        return value.fget, value.fset
    if isinstance(value, types.ModuleType):
        if (version := _version(value.__name__)) is not None:
            return value.__name__, version
        return "module", _attributes(
            value, [n for n in vars(value) if not n.startswith("__")]
        )
    if isinstance(value, type):
        if (version := _version(value.__module__)) is not None:
            return value.__module__, value.__qualname__, version
        return (
            value.__name__,
            value.__bases__,
            _attributes(value, vars(value).keys() - _OF_EVERY_CLASS),
        )
    # Such as the results of jax.jit and functools.cache.
    if (
        callable(value)
        and _version(type(value).__module__) is not None
        and hasattr(value, "__wrapped__")
    ):
        return type(value), value.__wrapped__
    return None


def _attributes(owner: Any, names: Any) -> tuple[Any, ...]:
    return tuple(
        (name, vars(owner)[name]) for name in sorted(names) if name in vars(owner)
    )


def _of_function(function: types.FunctionType) -> tuple[Any, ...]:
    code, home = function.__code__, function.__globals__.get("__name__")
    cells = []
    for cell in function.__closure__ or ():
        # A variable may have no value yet.
        with contextlib.suppress(ValueError):
            cells.append(cell.cell_contents)
    if (version := _version(home)) is not None:
        is_named = (
            _version(function.__module__) is not None
            and "<" not in function.__qualname__
        )
        return (
            home,
            function.__qualname__,
            code.co_firstlineno,
            version,
            () if is_named else tuple(cells),
        )
    names = {name for own in _codes(code) for name in own.co_names}
    used = [
        (i.opname, i.argval) for own in _codes(code) for i in dis.get_instructions(own)
    ]
    read = sorted(
        {name for opname, name in used if opname in ("LOAD_GLOBAL", "LOAD_NAME")}
    )
    imported = [
        _own_module(name, function) for opname, name in used if opname == "IMPORT_NAME"
    ]
    values = [*cells, *(function.__globals__.get(name) for name in read), *imported]
    # Of the user's modules, only the attributes that the function names count.
    narrowed = tuple(
        _attributes(v, names)
        if isinstance(v, types.ModuleType)
        and _version(v.__name__) is None
        and "getattr" not in names
        else v
        for v in values
    )
    return (
        code,
        function.__defaults__,
        function.__kwdefaults__,
        vars(function),
        narrowed,
    )


def _own_module(name: str, function: types.FunctionType) -> Any:
    """A module of the user's that a function imports. None for an installed one."""
    package = function.__globals__.get("__package__")
    spec = importlib.util.find_spec(name.partition(".")[0]) if name else None
    if spec is None:
        return importlib.import_module(f".{name}", package) if package else None
    file = spec.origin or next(iter(spec.submodule_search_locations or ()), "")
    return (
        importlib.import_module(name)
        if Path(file).exists() and not _is_installed(file)
        else None
    )


def _as_pickled(value: Any) -> Any:
    reduce: Any = copyreg.dispatch_table.get(type(value))
    reduced = reduce(value) if reduce else value.__reduce_ex__(4)
    if isinstance(reduced, str):
        return getattr(value, "__module__", None), reduced
    return (*reduced[:3], *(tuple(items or ()) for items in reduced[3:5]))
