"""Pickles the user's objects as they are now, so that a fresh process can run a copy."""

from __future__ import annotations

import io
import mmap
import os
import pickle
import pkgutil
import random
import sys
import threading
import types
from collections.abc import Callable
from multiprocessing.shared_memory import SharedMemory
from pathlib import Path
from typing import IO, Any

import cloudpickle
import numpy as np

from . import bytecode, patches
from .memory import available_bytes as _available_bytes
from .packages import is_own

_OF_INTERPRETER = ("__builtins__", "__loader__", "__spec__")
_OF_IMPORTS = ("__name__", "__package__", "__path__", "__file__")
_LOCKS = {type(make()): make for make in (threading.Lock, threading.RLock)}
# Each run seeds the global generators, so a copy must draw from those of its process.
_GENERATORS = {
    id(pkgutil.resolve_name(name)): name
    for name in (f"{module.__name__}:random.__self__" for module in (random, np.random))
}


def dump(value: object, file: IO[bytes]) -> set[str]:
    """Writes the value for `load`. Returns the names of the packages that it uses."""
    pickler = _Pickler(file)
    try:
        pickler.dump(value)
        pickler.dump(patches.found_in(pickler.packages | pickler.imported))
        pickler.dump(pickler.imported_modules())
    finally:
        for module in pickler.registered:
            cloudpickle.unregister_pickle_by_value(module)
    file.flush()
    return pickler.packages | pickler.imported


def load(file: IO[bytes]) -> Any:
    """Makes a new copy of the value, and of the user's modules that its functions import."""
    patches.undo()
    file.seek(0)
    unpickler = pickle.Unpickler(file)
    value = unpickler.load()
    patched = unpickler.load()
    sys.modules.update(unpickler.load())
    patches.apply(patched)
    return value


class _Call:
    """Is unpickled as the result of a call, which is made once for each copy."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._reduced = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._reduced


def _new_module(names: dict[str, Any]) -> types.ModuleType:
    module = types.ModuleType(names["__name__"])
    vars(module).update(names)
    return module


def _itself(value: object) -> object:
    return value


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """The pickler of `jobs`, which here also copies the user's own modules.

    Importing them anew would run their code again, and lose what the script has changed.
    """

    def __init__(self, file: IO[bytes]) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        # The packages that values come from, and those that functions import when called.
        self.packages: set[str] = set()
        self.imported: set[str] = set()
        self.registered: list[types.ModuleType] = []
        # The copies of the user's modules, by the id of their globals.
        self._modules: dict[int, _Call] = {}
        # The file and the other process each hold one copy.
        self._free_bytes = _available_bytes() // 3

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, types.ModuleType) and self._is_copied(value.__name__):
            state = {k: v for k, v in vars(value).items() if k not in _OF_INTERPRETER}
            return _itself, (self._module_of(vars(value)),), state
        if name := patches.original_name(value):
            # `load` applies the patches last, so the name still leads to this value.
            self.packages.add(name.partition(":")[0].partition(".")[0])
            return pkgutil.resolve_name, (name,)
        if isinstance(value, (type, types.FunctionType)):
            self._register(value.__module__)
            if isinstance(value, types.FunctionType) and is_own(value.__module__):
                self._note_imports(value)
                self._module_of(value.__globals__)
            elif isinstance(value, types.FunctionType) and patches.is_own_code(value):
                # After functools.wraps, its name would lead to the function that it wraps.
                self._note_imports(value)
                self._module_of(value.__globals__)
                return self._dynamic_function_reduce(value)
        elif (reduced := _as_resource(value)) is not None:
            return reduced
        else:
            self._count(value)
        return super().reducer_override(value)

    def imported_modules(self) -> dict[str, types.ModuleType]:
        return {
            name: module
            for name, module in list(sys.modules.items())
            if name.partition(".")[0] in self.imported and self._is_copied(name)
        }

    def _module_of(self, names: dict[str, Any]) -> _Call:
        """The copy of the module with these globals, which its functions will share.

        Otherwise cloudpickle gives them other globals, and they miss `module.x = 1`.
        """
        if id(names) not in self._modules:
            first = {k: names[k] for k in _OF_IMPORTS if k in names}
            module = _Call(_new_module, {"__name__": "__main__", **first})
            self._modules[id(names)] = module
            self.globals_ref.setdefault(id(names), _Call(vars, module))
        return self._modules[id(names)]

    def _note_imports(self, function: types.FunctionType) -> None:
        package = function.__globals__.get("__package__") or ""
        for step in bytecode.instructions(function.__code__):
            if step.opname == "IMPORT_NAME":
                is_relative = step.argval.partition(".")[0] not in sys.modules
                name = package if is_relative else step.argval
                self.imported.add(name.partition(".")[0])

    def _is_copied(self, module: str) -> bool:
        self.packages.add(module.partition(".")[0])
        file = getattr(sys.modules.get(module), "__file__", None) or ""
        return file.endswith(".py") and is_own(module)

    def _register(self, module: str | None) -> None:
        known = cloudpickle.list_registry_pickle_by_value()
        if module and self._is_copied(module) and module not in known:
            cloudpickle.register_pickle_by_value(sys.modules[module])
            self.registered.append(sys.modules[module])

    def _count(self, value: Any) -> None:
        torch = sys.modules.get("torch")
        if isinstance(value, np.ndarray):
            self._free_bytes -= value.nbytes
        elif torch is not None and type(value) is torch.Tensor:
            # A view is pickled with its whole storage.
            is_dense = value.layout == torch.strided
            self._free_bytes -= value.untyped_storage().nbytes() if is_dense else 0
        if self._free_bytes < 0:
            raise MemoryError("there is too little memory for a copy of the data")


def _as_resource(value: Any) -> tuple[Any, ...] | None:
    """How to rebuild an object that belongs to this process. None for other objects."""
    if type(value) in _LOCKS:
        return _LOCKS[type(value)], ()
    if id(value) in _GENERATORS:
        return pkgutil.resolve_name, (_GENERATORS[id(value)],)
    if isinstance(value, SharedMemory):
        raise pickle.PicklingError("it would write to your shared memory")
    if isinstance(value, np.ndarray):
        return _as_mapped(value)
    if not isinstance(value, io.IOBase) or isinstance(value, (io.BytesIO, io.StringIO)):
        return None
    is_text = isinstance(value, io.TextIOBase)
    if value.closed or not value.readable():
        return open, (os.devnull, "w" if is_text else "wb")
    if isinstance(value, (io.FileIO, io.BufferedReader)):
        return _opened, (getattr(value, "name", None), value.tell())
    return None


def _opened(path: str, position: int) -> IO[bytes]:
    file = Path(path).open("rb")  # noqa: SIM115
    file.seek(position)
    return file


def _as_mapped(array: Any) -> tuple[Any, ...] | None:
    """Refers to the file of a memory-mapped array, which may exceed the memory."""
    whole = array
    while isinstance(whole.base, np.ndarray):
        whole = whole.base
    is_mapped = isinstance(whole, np.memmap) and isinstance(whole.base, mmap.mmap)
    # With the mode "c", the file lacks the array's changes.
    if not is_mapped or whole.mode == "c" or not os.path.exists(whole.filename or ""):
        return None
    offset = whole.offset + array.ctypes.data - whole.ctypes.data
    mode = "r" if whole.mode == "r" else "c"
    layout = array.shape, array.dtype, offset, array.strides
    return _mapped, (whole.filename, mode, *layout)


def _mapped(
    path: str, mode: Any, shape: Any, dtype: Any, offset: int, strides: Any
) -> Any:
    return np.ndarray(shape, dtype, np.memmap(path, mode=mode), offset, strides)
