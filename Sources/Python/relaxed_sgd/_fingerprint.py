"""Hashes the user's code and the values it reads. Every process gets the same hash."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import copyreg
import csv
import hashlib
import importlib.util
import inspect
import io
import mmap
import queue
import sys
import threading
import types
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from ._inspection import bytecode, checksum, mappings
from ._inspection.packages import is_own, version_at, version_of

# Fingerprints can be compared only if their versions are equal. Raise the number
# whenever a value gets another hash, unless its saved runs should be made again. The
# bytecode changes with the version of Python.
VERSION = f"2 {sys.implementation.cache_tag}"

_PLAIN = (type(None), bool, int, float, complex, str, range, type(...))
# Types whose hash depends only on their contents.
_DATA = ("list", "dict", "ndarray", "memmap", "Tensor", "Parameter")
# Begins the name of a package's version, which an upgrade of Python usually changes, too.
_OF_PACKAGE = "the version of"
# Once this many names are recorded, only whole variables get a name, and their items do
# not.
_MOST_NAMES = 512
# Objects from these packages only display or log values, so they are not hashed.
_DISPLAYS = {"logging", "tqdm", "rich", "tensorboard", "tensorboardX", "wandb"}
_CONTAINERS = (list, dict, collections.deque, collections.defaultdict)
# Types that are not hashed. Their state has no effect on results, or depends on the
# progress of other threads.
_IGNORED = (
    concurrent.futures.Executor,
    queue.Queue,
    queue.SimpleQueue,
    type(csv.writer(io.StringIO())),
    threading.Condition,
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
    """Wraps an object so that only its hashable attributes enter the fingerprint."""

    value: Any


class _Named(NamedTuple):
    """A named value: a variable, or an item of a container if `home` is None."""

    name: str
    value: Any
    # The module that has the variable. Empty if it cannot be imported.
    home: str | None = None


def fingerprint(value: Any) -> str:
    """Hashes the value. Raises a ValueError if a part of it cannot be read."""
    read = Reading(value)
    if read.failure:
        raise ValueError(read.failure)
    return read.digest


class Reading:
    """The fingerprint of a value, and what went into it.

    Attributes:
        values: By name, the inner ones first: a number, or # and a hash. Texts may be secret.
        imported: The names of the values that belong to modules.
        portable: The names of plain data, whose hash is the same in any version of Python.
        start_times: Variables that are only subtracted from the time. They do not count.
        reached: The objects that the value's code reads.
        collections: The lists that the value's code only appends to. They do not count.
        failure: Why a part could not be read, or "".

    Without `reads_files`, an array in a mapped file counts by its `mappings.stamp`.
    """

    def __init__(self, value: Any, *, reads_files: bool = True) -> None:
        self._reads_files = reads_files
        self.values: dict[str, str] = {}
        self.imported: set[str] = set()
        self.portable: set[str] = set()
        self.start_times: dict[str, str] = {}
        self.reached: list[Any] = []
        self.collections: list[Any] = []
        self.failure = ""
        # The text of each object that was already read, by id. `reached` keeps these
        # objects alive, so that no id is reused.
        self._seen: dict[int, str] = {}
        # The ids of the objects that hold more than plain data, and how often one was
        # visited.
        self._unportable: set[int] = set()
        self._unportable_visits = 0
        # The name of the value that is being read, and whether it belongs to a module.
        self._path = ""
        self._is_imported = False
        self._depth = 0
        self.digest = _hashed(self._text(_Named("", value, "")).encode())[1:17]

    def _text(self, value: Any) -> str:
        """A text that represents the value in the hash."""
        kind = type(value)
        if kind in _PLAIN:
            return ascii(value)
        if kind in (bytes, bytearray, mmap.mmap):
            return self._of_array(np.frombuffer(value, np.uint8))
        if kind is tuple:
            return _hashed(f"({','.join(map(self._text, value))})".encode())
        if kind is _Named:
            return self._of_named(*value)
        if id(value) not in self._seen:
            self.reached.append(value)
            self._seen[id(value)] = f"cycle {self._depth}"
            self._depth += 1
            visits = self._unportable_visits
            try:
                self._seen[id(value)] = self._text((kind.__name__, self._parts(value)))
            except Exception as error:  # noqa: BLE001
                # Trying again at each level of a recursion that is too deep would never end.
                if not isinstance(error, RecursionError):
                    del self._seen[id(value)]
                self.failure = self.failure or f"{self._path or kind.__name__}: {error}"
            self._depth -= 1
            if kind.__name__ not in _DATA or self._unportable_visits > visits:
                self._unportable.add(id(value))
        self._unportable_visits += id(value) in self._unportable
        return self._seen.get(id(value), "unread")

    def _of_array(self, array: Any) -> str:
        stamp = None if self._reads_files else mappings.stamp(array)
        return f"{array.size} {stamp or checksum.checksum(array)}"

    def _of_named(self, name: str, value: Any, home: str | None) -> str:
        outer = self._path, self._is_imported
        if home is None:
            self._path = f"{self._path}.{name.lstrip('_')}".lstrip(".")
        else:
            self._is_imported = (
                home not in ("", "__main__", "__mp_main__") and "<" not in name
            )
            self._path = f"{home}.{name}" if self._is_imported else name
        visits = self._unportable_visits
        text, path = self._text(value), self._path
        if path and (home is not None or len(self.values) < _MOST_NAMES):
            is_number = value is None or isinstance(value, (int, float, np.number))
            shown = str(value) if is_number else _hashed(text.encode())[:17]
            is_data = self._unportable_visits == visits and _OF_PACKAGE not in name
            if is_data and path not in self.values:
                self.portable.add(path)
            # Different values can have the same name.
            if self.values.setdefault(path, shown) != shown:
                self.portable.discard(path)
                both = self.values.pop(path) + shown
                self.values[path] = _hashed(both.encode())[:17]
            if self._is_imported:
                self.imported.add(path)
        self._path, self._is_imported = outer
        return text

    def _parts(self, value: Any) -> Any:
        """Breaks the value into simpler values that represent it in the hash."""
        kind, torch = type(value), sys.modules.get("torch")
        if kind is list and len(value) > _MOST_NAMES:
            # Do not name rows of data, because that would take longer than hashing
            # them.
            return tuple(
                ("dict", *v, *v.values()) if type(v) is dict else v for v in value
            )
        if kind is list:
            return tuple(value)
        if kind in (dict, types.MappingProxyType):
            return tuple(
                (k, _Named(k, v) if type(k) is str else v) for k, v in value.items()
            )
        if kind in (set, frozenset):
            return tuple(sorted(map(fingerprint, value)))
        if kind is IfPossible:
            failure = self.failure
            text = self._text(getattr(value.value, "__dict__", None))
            self.failure = failure
            return text
        if hasattr(kind, "_fingerprinted"):
            return value._fingerprinted()
        if kind in (np.ndarray, np.memmap, memoryview):
            array = np.asarray(value)
            if array.dtype.hasobject:
                return array.shape, array.ravel().tolist()
            return str(array.dtype), array.shape, self._of_array(array)
        if torch is not None and isinstance(value, torch.Tensor):
            if value.layout != torch.strided:
                sparse = value.detach().to_sparse().coalesce()
                return tuple(value.shape), sparse.indices(), sparse.values()
            content = self._of_array(checksum.array_of(value))
            return f"{value.dtype} {tuple(value.shape)} {value.requires_grad} {content}"
        if torch is not None and isinstance(value, torch.nn.Module):
            # Ignore the keys of hooks, which only reflect the order in which this
            # process created them.
            return kind, tuple(
                (k, tuple(v.values()) if "_hooks" in k and isinstance(v, dict) else v)
                if k.startswith("_")
                else (k, _Named(k, v))
                for k, v in vars(value).items()
            )
        if isinstance(value, _IGNORED) or _is_display(kind):
            return None
        if isinstance(value, io.IOBase) and (value.closed or value.writable()):
            return None
        if issubclass(kind, io.IOBase) and isinstance(getattr(value, "name", 0), str):
            return value.name
        if isinstance(value, threading.Thread):
            return kind, getattr(value, "_target", None), getattr(value, "_args", None)
        if kind is types.FunctionType:
            return self._of_function(value)
        return _of_code(value) or _as_pickled(value)

    def _of_function(self, function: types.FunctionType) -> tuple[Any, ...]:
        code, scope = function.__code__, function.__globals__
        cells = {}
        home, name = scope.get("__name__", ""), function.__qualname__
        for variable, cell in zip(code.co_freevars, function.__closure__ or ()):
            # A variable may have no value yet.
            with contextlib.suppress(ValueError):
                cells[variable] = cell.cell_contents
        if not is_own(home):
            closure = () if _is_exported(function) else tuple(cells.values())
            return _package(home), name, code.co_name, closure
        variables = []
        for variable, uses in sorted(bytecode.uses(code).items()):
            value = cells.get(variable, scope.get(variable))
            named = _Named(variable, value, "" if variable in cells else home)
            variables.append(self._used(named, uses))
        steps = list(bytecode.instructions(code))
        names = {step.argval for step in steps if isinstance(step.argval, str)}
        modules = (
            _own_module(s.argval, function) for s in steps if s.opname == "IMPORT_NAME"
        )
        imported = tuple(_attributes(m, names, m.__name__) for m in modules if m)
        definition = code, function.__defaults__, function.__kwdefaults__
        named = _Named(f"{name}()", definition, home)
        return named, tuple(variables), imported, vars(function)

    def _used(self, variable: _Named, uses: set[bytecode.Use]) -> Any:
        """The parts of a variable that a function can read through these `uses`."""
        value = variable.value
        if type(value) in _CONTAINERS:
            uses = uses - {bytecode.COLLECTION}
        if not uses:
            self.collections.append(value)
            return None
        self.reached.append(value)
        kinds, names = {kind for kind, _ in uses}, {name for _, name in uses}
        if uses == {bytecode.START_TIME}:
            self.start_times[variable.name] = str(value)
            return None
        if kinds == {"item"} and type(value) is dict:
            items = {name: value.get(name) for name in sorted(names)}
            return variable._replace(value=items)
        if kinds != {"attribute"} or isinstance(value, type):
            return variable
        if isinstance(value, types.ModuleType):
            home = value.__name__
            return _attributes(value, names, home) if is_own(home) else variable
        are_stored = all(
            name in getattr(value, "__dict__", ())
            and not inspect.isdatadescriptor(getattr(type(value), name, None))
            for name in names
        )
        if not are_stored:
            return variable
        return variable._replace(value=_attributes(value, names))


def _hashed(data: Any) -> str:
    return "#" + hashlib.sha256(data).hexdigest()[:32]


def _is_display(kind: type) -> bool:
    module = kind.__module__
    return not is_own(module) and not _DISPLAYS.isdisjoint(module.split("."))


def _package(module: str | None) -> tuple[Any, ...]:
    """Represents an installed module by its name and its package's version."""
    if not (module and (version := version_of(module))):
        return (module,)
    return module, _Named(f"{_OF_PACKAGE} {module.partition('.')[0]}", version, "")


def _of_code(value: Any) -> tuple[Any, ...] | None:
    if isinstance(value, types.CodeType):
        return (
            value.co_code,
            value.co_consts,
            value.co_names,
            value.co_varnames,
            value.co_argcount,
            getattr(value, "co_exceptiontable", None),
        )
    if isinstance(value, types.MethodType):
        return value.__func__, value.__self__
    if isinstance(value, (staticmethod, classmethod)):
        return (value.__func__,)
    if isinstance(value, property):
        return value.fget, value.fset
    if isinstance(value, types.ModuleType):
        if not is_own(value.__name__):
            return _package(value.__name__)
        names = [name for name in vars(value) if not name.startswith("__")]
        return "module", _attributes(value, names, value.__name__)
    if isinstance(value, type):
        if not is_own(value.__module__):
            return _package(value.__module__), value.__qualname__
        members = _attributes(value, vars(value).keys() - _OF_EVERY_CLASS)
        named = _Named(value.__qualname__, members, value.__module__)
        return value.__name__, value.__bases__, named
    # Unwrap functions that an installed package has wrapped, such as the results of
    # jax.jit and functools.cache.
    is_installed = not is_own(type(value).__module__)
    if is_installed and callable(value) and hasattr(value, "__wrapped__"):
        return type(value), value.__wrapped__
    return None


def _attributes(owner: Any, names: Any, home: str | None = None) -> tuple[Any, ...]:
    own = vars(owner)
    return tuple((n, _Named(n, own[n], home)) for n in sorted(names) if n in own)


def _is_exported(function: types.FunctionType) -> bool:
    """Whether an installed package really exports this function under its name.

    The name alone is not enough, because a wrapper may have copied it.
    """
    found: Any = sys.modules.get(function.__module__)
    for name in function.__qualname__.split("."):
        found = getattr(found, name, None)
    is_found = (
        getattr(found, "__func__", found) is function
        or getattr(found, "__wrapped__", None) is function
    )
    return is_found and not is_own(function.__module__)


def _own_module(name: str, function: types.FunctionType) -> Any:
    """The user's own module `name`, which `function` imports. None if installed."""
    package = function.__globals__.get("__package__")
    spec = importlib.util.find_spec(name.partition(".")[0]) if name else None
    if spec is None:
        return importlib.import_module(f".{name}", package) if package else None
    place = next(iter(spec.submodule_search_locations or ()), spec.origin or "")
    is_installed = not Path(place).exists() or version_at(place) is not None
    return None if is_installed else importlib.import_module(name)


def _as_pickled(value: Any) -> Any:
    reduce: Any = copyreg.dispatch_table.get(type(value))
    reduced = reduce(value) if reduce else value.__reduce_ex__(4)
    if isinstance(reduced, str):
        return _package(getattr(value, "__module__", None)), reduced
    return (*reduced[:3], *(tuple(items or ()) for items in reduced[3:5]))
