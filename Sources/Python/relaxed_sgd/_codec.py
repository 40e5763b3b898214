"""Compresses arrays with the library's codecs. Calls release the interpreter's lock."""

from __future__ import annotations

import ctypes
import os
import threading
import weakref
from collections.abc import Sequence
from typing import Any, NamedTuple, overload

import numpy as np

from . import _library as c
from ._arrays import FLOAT32, Floats, as_count, as_floats, as_numpy

# An array of this type passes a buffer's address several times as fast as numpy does.
_START = ctypes.c_char * 0
_EXTENTS = ctypes.c_int64 * c.MAX_DIMENSIONS
_MOST_LAYOUTS = 1024


class _Layout(NamedTuple):
    """What a call needs to know about a shape."""

    extents: ctypes.Array[ctypes.c_int64]
    max_bytes: int


class _Coder:
    """The base class of Codec and ErrorFeedback."""

    def __init__(self, name: str, seed: int, *, has_feedback: bool) -> None:
        if not isinstance(name, str):
            raise ValueError(  # noqa: TRY004
                f'codec: found {type(name).__name__}, expected a name such as "eden:bits=2"'
            )
        self._name = name
        self._seed = as_count(seed, "seed", least=0, bits=64)
        self._step = 0
        self._layouts: dict[tuple[int, ...], _Layout] = {}
        self._open(has_feedback=has_feedback)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self._name!r}, seed={self._seed})"

    def max_bytes(self, shape: int | Sequence[int]) -> int:
        """The size that the buffer `out` of `encode` needs for an array of this shape."""
        extents = (as_count(n, "shape", least=0) for n in np.atleast_1d(shape))
        return self._layout(tuple(extents)).max_bytes

    def _layout(self, shape: tuple[int, ...]) -> _Layout:
        if known := self._layouts.get(shape):
            return known
        extents, size = (ctypes.c_int64 * len(shape))(*shape), ctypes.c_size_t()
        bound = c.library().relaxed_encoded_bound
        _check(bound(self._handle(), extents, len(shape), size))
        if len(self._layouts) >= _MOST_LAYOUTS:
            self._layouts.clear()
        layout = self._layouts[shape] = _Layout(extents, size.value)
        return layout

    def decode(self, data: Any, *, out: Any = None) -> Floats:
        """The array of float32 that the bytes stand for, with its original shape.

        Args:
            data: Bytes from `encode` of any codec. Damaged ones raise ValueError.
            out: A contiguous array or tensor of float32 with that shape, to write to.
        """
        source = data if type(data) is bytes else _bytes_of(data, "data")
        extents, dimensions = _EXTENTS(), ctypes.c_int()
        message = (_address(source), len(source))
        _check(
            c.library().relaxed_encoded_shape(
                *message, extents, ctypes.byref(dimensions)
            )
        )
        shape = tuple(extents[: dimensions.value])
        values = np.empty(shape, np.float32) if out is None else _writable(out, shape)
        decode = c.library().relaxed_decode
        _check(decode(self._handle(), *message, _address(values), values.size))
        return values

    def _encode(
        self, values: Floats, out: Any, step: int | None, step_size: float
    ) -> bytes | memoryview:
        extents, size = self._layout(values.shape)
        target = np.empty(size, np.uint8).data if out is None else _bytes_of(out, "out")
        if target.readonly or len(target) < size:
            raise ValueError(
                f"out: found {len(target)} {'read-only ' * target.readonly}"
                f"bytes, expected at least {size} writable ones; see max_bytes"
            )
        length = ctypes.c_size_t()
        result = c.library().relaxed_encode(
            self._handle(),
            _address(values),
            extents,
            values.ndim,
            self._seed,
            self._next_step()
            if step is None
            else as_count(step, "step", least=0, bits=64),
            step_size,
            _address(target),
            len(target),
            ctypes.byref(length),
        )
        _check(result)
        written = target[: length.value]
        return written.tobytes() if out is None else written

    def _next_step(self) -> int:
        with self._lock:
            self._step += 1
            return self._step - 1

    def _open(self, *, has_feedback: bool) -> None:
        handle = ctypes.c_uint64()
        name = c.c_string(self._name, "codec")
        _check(c.library().relaxed_codec_open(name, has_feedback, handle))
        self._opened, self._process = handle.value, os.getpid()
        self._lock = threading.Lock()
        weakref.finalize(self, _close, self._opened, self._process)

    def _handle(self) -> int:
        return self._opened


class Codec(_Coder):
    """A codec of `relaxed codecs`, such as `Codec("eden:bits=2")`.

    It takes numpy arrays and tensors on the CPU, and converts other types to float32.
    Threads that share a codec take turns. Senders whose errors should average out need
    different seeds.
    """

    def __init__(self, name: str, *, seed: int = 1) -> None:
        super().__init__(name, seed, has_feedback=False)

    @overload
    def encode(
        self, array: Any, *, step: int | None = None, out: None = None
    ) -> bytes: ...
    @overload
    def encode(
        self, array: Any, *, step: int | None = None, out: Any
    ) -> memoryview: ...
    def encode(
        self, array: Any, *, step: int | None = None, out: Any = None
    ) -> bytes | memoryview:
        """The bytes for an array, including its shape, the codec's name and a checksum.

        Args:
            array: Finite numbers.
            step: Selects the random numbers, with the seed. Default: 0, 1, 2 and so on.
            out: A buffer of `max_bytes` to write to. The result is then a view of it.
        """
        return self._encode(as_floats(array, "array"), out, step, 1.0)

    def __reduce__(self) -> tuple[Any, ...]:
        return Codec, (self._name,), {"_seed": self._seed, "_step": self._step}

    def _handle(self) -> int:
        # A handle does not survive a fork.
        if self._process != os.getpid():
            self._open(has_feedback=False)
        return self._opened


class ErrorFeedback(_Coder):
    """A codec that adds what it has lost so far to the next array.

    Use one for each sender and tensor. All arrays must have the same shape until `reset`.
    A refused array leaves the residual as it was. A copy has the residual, too. After
    both, `low-rank` begins with new factors.
    """

    def __init__(self, codec: Codec | str, *, seed: int | None = None) -> None:
        name, own_seed = (
            (codec._name, codec._seed) if isinstance(codec, Codec) else (codec, 1)
        )
        super().__init__(name, own_seed if seed is None else seed, has_feedback=True)
        self._shape: tuple[int, ...] | None = None
        self._step_size = 1.0
        # A residual that is held here instead of in the library. This happens after a
        # copy, and after the library has refused an array.
        self._carried: Floats | None = None

    @overload
    def encode(
        self, array: Any, *, step_size: float = 1.0, out: None = None
    ) -> bytes: ...
    @overload
    def encode(self, array: Any, *, step_size: float = 1.0, out: Any) -> memoryview: ...
    def encode(
        self, array: Any, *, step_size: float = 1.0, out: Any = None
    ) -> bytes | memoryview:
        """The bytes for the array plus the residual, as `Codec.encode` writes them.

        If `step_size` differs from the last one, the residual is multiplied by old / new.
        """
        values = as_floats(array, "array")
        step, step_size = self._step, float(step_size)
        with np.errstate(all="ignore"):
            if self._carried is not None and step_size > 0:
                if values.shape != self._shape:
                    raise ValueError(
                        f"array: found the shape {values.shape}, expected {self._shape} until reset"
                    )
                factor = np.float32(self._step_size / step_size)
                values = as_floats(
                    values + factor * self._carried.astype(np.float64), "array"
                )
            # The library clears its residual when it refuses an array. Only huge values
            # can cause that, so the residual is saved only for those.
            is_huge = not np.einsum("i,i", values.ravel(), values.ravel()) < 1e9
        before = self.residual if is_huge else None
        try:
            encoded = self._encode(values, out, None, step_size)
        except ValueError:
            self._step = step
            if before is not None:
                _check(c.library().relaxed_codec_reset(self._handle()))
                self._carried = before
            raise
        self._shape, self._step_size, self._carried = values.shape, step_size, None
        return encoded

    @property
    def residual(self) -> Floats | None:
        """A copy of the accumulated compression error. None before the first message."""
        if self._shape is None:
            return None
        if self._carried is not None:
            return self._carried.copy()
        values = np.empty(self._shape, np.float32)
        read = c.library().relaxed_codec_residual
        _check(read(self._handle(), values.ctypes.data, values.size))
        return values

    def reset(self) -> None:
        """Forgets the residual and the shape."""
        _check(c.library().relaxed_codec_reset(self._handle()))
        self._shape = self._carried = None

    def __reduce__(self) -> tuple[Any, ...]:
        state = {
            name: vars(self)[name]
            for name in ("_seed", "_step", "_shape", "_step_size")
        }
        return ErrorFeedback, (self._name,), {**state, "_carried": self.residual}


def _check(result: int) -> None:
    if result != c.OK:
        c.check(result, lambda message: message.removeprefix("--"))


def _close(handle: int, process: int) -> None:
    if process == os.getpid():
        c.library().relaxed_codec_close(handle)


def _address(buffer: Any) -> Any:
    """The start of a contiguous buffer, as an argument of a C function."""
    if type(buffer) is bytes:
        return buffer
    try:
        return _START.from_buffer(buffer)
    except TypeError:  # The buffer is read-only.
        return np.asarray(buffer).ctypes.data


def _bytes_of(buffer: Any, keyword: str) -> memoryview:
    source: Any = as_numpy(buffer, keyword) if hasattr(buffer, "detach") else buffer
    try:
        return memoryview(source).cast("B")
    except TypeError:
        raise ValueError(
            f"{keyword}: found {type(buffer).__name__}, expected contiguous bytes"
        ) from None


def _writable(out: Any, shape: tuple[int, ...]) -> Floats:
    # Check the type of `out` itself. If it were converted, the result would be written
    # to a copy and lost.
    array: Floats | None = out
    if type(out) is not np.ndarray:
        is_float32 = str(getattr(out, "dtype", "")) in ("float32", "torch.float32")
        is_usable = is_float32 and not getattr(out, "is_sparse", False)
        array = as_numpy(out, "out") if is_usable else None
    if (
        array is not None
        and array.dtype == FLOAT32
        and array.shape == shape
        and array.flags.carray
    ):
        return array
    raise ValueError(
        f"out: expected a writable, contiguous array of float32 with the shape {shape}"
    )
