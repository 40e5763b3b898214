"""Loads librelaxed.so, and declares what its two headers declare."""

from __future__ import annotations

import ctypes
import functools
import json
import os
from collections.abc import Callable, Sequence
from ctypes import (
    POINTER,
    c_char_p,
    c_double,
    c_int,
    c_int32,
    c_int64,
    c_size_t,
    c_uint64,
    c_void_p,
)
from typing import Any

# relaxed_result
OK, TIMEOUT, ENDED, INVALID = 0, 1, 2, -1
# relaxed_text
OUTPUT, NOTES, ACTIVITY, RECORDS, ERROR_PLACE = range(5)
# relaxed_request_kind
GRADIENT, LOSS, TEST, CALL = 1, 2, 3, 4
NO_RANK, ANY_RANK = -1, -2
MAX_DIMENSIONS = 64
# relaxed_part_kind
OPTIMIZER, CODEC, SCHEDULE, ALGORITHM = 1, 2, 3, 4
# relaxed_home
MEAN, RANK_ZERO, WINDOW, SERVER = range(4)
# relaxed_call_kind
STEP, ENCODE, DECODE, STEP_SIZES, START, RESUME, POINT, SHAPES = range(8)
PLAN, FINISHED, BEGIN, ROUND, LABELS, EXPORT_STATE, IMPORT_STATE, APPLY = range(8, 16)
# The `number` of BEGIN
OWN_STEPS, SAME_STEPS, STEPS_OF_CLIENTS = range(3)
# relaxed_operation
RETURN, NEXT_STEP, COMPUTE_GRADIENT, DESCEND, COMPUTE, SUM, MIX, NEIGHBOURS = range(8)
BARRIER, SEND, RECEIVE, TRY_RECEIVE, PULL, PUSH, PUSH_OWN = range(8, 15)
DRAW_CLIENTS, RECORD_STALENESS, RECEIVE_UNTIL = range(15, 18)
START_TASK, AWAIT_TASK, LEAVE, WORKER_ROWS, REPEAT_GRADIENT, DROP = range(18, 24)
FIXED_SIZE, WITHOUT_STEP_SIZE = 256, 512


class CProblem(ctypes.Structure):
    _fields_ = (
        ("size", c_size_t),
        ("name", c_char_p),
        ("x0", c_void_p),
        ("parameter_count", c_int64),
        ("row_count", c_int64),
        ("test_row_count", c_int64),
        ("labels", c_void_p),
        ("layer_sizes", c_void_p),
        ("layer_count", c_int64),
        ("max_rows", c_int64),
        ("step_size", c_double),
    )


class CProgress(ctypes.Structure):
    _fields_ = (
        ("fraction", c_double),
        ("loss", c_double),
        ("threads", c_int64),
        ("runs", c_int64),
    )


class CRunFacts(ctypes.Structure):
    _fields_ = (("parameter_count", c_int64), ("serial", c_uint64))


class CRequest(ctypes.Structure):
    _fields_ = (
        ("id", c_uint64),
        ("kind", c_int32),
        ("rank", c_int32),
        ("serial", c_uint64),
        ("seed", c_uint64),
        ("step", c_uint64),
        ("x", c_void_p),
        ("rows", c_void_p),
        ("row_count", c_int64),
        ("gradient", c_void_p),
    )


class CPart(ctypes.Structure):
    _fields_ = (
        ("kind", c_int32),
        ("name", c_char_p),
        ("step_size", c_double),
        ("is_adaptive", c_int32),
        ("wants_pilot", c_int32),
        ("state_bytes", c_int64),
        ("is_unbiased", c_int32),
        ("has_memory", c_int32),
        ("largest_error", c_double),
        ("home", c_int32),
        ("settings", c_char_p),
    )


class CSetting(ctypes.Structure):
    _fields_ = (
        ("key", c_char_p),
        ("value", c_char_p),
        ("is_text", c_int32),
        ("is_given", c_int32),
    )


class CPartDetails(ctypes.Structure):
    _fields_ = (
        ("takes_shapes", c_int32),
        ("adds_up", c_int32),
        ("fingerprint", c_char_p),
        ("shown_name", c_char_p),
        ("settings", POINTER(CSetting)),
        ("setting_count", c_int64),
    )


class CAdditions(ctypes.Structure):
    _fields_ = (
        ("size", c_size_t),
        ("parts", POINTER(CPart)),
        ("part_count", c_int64),
        ("owners", c_void_p),
        ("drops_last", c_int32),
        ("reports_points", c_int32),
        ("details", POINTER(CPartDetails)),
        ("shapes", c_void_p),
        ("shape_count", c_int64),
        ("fingerprint", c_char_p),
        ("follows_runs", c_int32),
        ("model_folder", c_char_p),
        ("lists_gradients", c_int32),
    )


class CCall(ctypes.Structure):
    _fields_ = (
        ("kind", c_int32),
        ("part", c_int32),
        ("instance", c_uint64),
        ("oldest_instance", c_uint64),
        ("rank", c_int64),
        ("values", c_void_p),
        ("gradient", c_void_p),
        ("count", c_int64),
        ("bytes", c_void_p),
        ("length", c_int64),
        ("first", c_int64),
        ("number", c_int64),
        ("seed", c_uint64),
        ("step_size", c_double),
        ("factor", c_double),
        ("seconds", c_double),
    )


class CAnswer(ctypes.Structure):
    _fields_ = (
        ("operation", c_int32),
        ("number", c_int64),
        ("length", c_int64),
        ("real", c_double),
        ("values", c_void_p),
        ("count", c_int64),
    )


class CArray(ctypes.Structure):
    _fields_ = (
        ("name", c_char_p),
        ("type", c_char_p),
        ("data", c_void_p),
        ("shape", POINTER(c_int64)),
        ("dimensions", c_int32),
        ("is_column_major", c_int32),
    )


class CPredictions(ctypes.Structure):
    _fields_ = (
        ("handle", c_uint64),
        ("rows", c_int64),
        ("columns", c_int64),
        ("has_classes", c_int32),
        ("note_count", c_int32),
    )


_HANDLE = c_uint64
_STRINGS = POINTER(c_char_p)
_TEXT = (c_char_p, c_size_t, POINTER(c_size_t))
_SHAPE = (POINTER(c_int64), c_int)
_ARGUMENTS: dict[str, tuple[Any, ...]] = {
    "command": (c_int, _STRINGS),
    "describe": _TEXT,
    "job_start_with": (
        *(c_int, _STRINGS, POINTER(CProblem), POINTER(CAdditions), POINTER(_HANDLE)),
    ),
    "job_wait": (_HANDLE, c_double),
    "job_cancel": (_HANDLE,),
    "job_close": (_HANDLE,),
    "job_progress": (_HANDLE, POINTER(CProgress)),
    "job_text": (_HANDLE, c_int, *_TEXT),
    "run_record": (_HANDLE, c_int64, *_TEXT),
    "run_describe": (_HANDLE, c_int64, POINTER(CRunFacts)),
    "run_parameters": (_HANDLE, c_int64, c_void_p, c_int64),
    "lend": (c_char_p, POINTER(CArray), c_int),
    "take_back": (c_char_p,),
    "model_open": (c_char_p, c_size_t, POINTER(_HANDLE)),
    "model_close": (_HANDLE,),
    "predict": (_HANDLE, c_char_p, c_int, c_int, _STRINGS, POINTER(CPredictions)),
    "predictions_copy": (_HANDLE, c_void_p, c_int64),
    "predictions_notes": (_HANDLE, *_TEXT),
    "predictions_close": (_HANDLE,),
    "next_request": (_HANDLE, c_int32, c_double, POINTER(CRequest)),
    "reply_gradient": (_HANDLE, c_uint64),
    "list_gradient": (_HANDLE, c_uint64, c_void_p, c_int64),
    "reply_and_next": (
        _HANDLE,
        c_int32,
        c_double,
        POINTER(CRequest),
        POINTER(c_uint64),
    ),
    "reply_figures": (_HANDLE, c_uint64, c_int, _STRINGS, POINTER(c_double)),
    "request_call": (_HANDLE, c_uint64, POINTER(CCall)),
    "reply_text": (_HANDLE, c_uint64, c_char_p),
    "reply_content": (_HANDLE, c_uint64, POINTER(CAnswer), c_char_p, c_size_t),
    "mpi_start": (POINTER(c_int64), POINTER(c_int64)),
    "mpi_broadcast": (c_int64, c_void_p, c_size_t),
    "mpi_end": (c_int,),
    "mpi_launched": (POINTER(c_int64),),
    "mpi_on_stall": (c_void_p,),
    "summarise": (c_char_p, *_TEXT),
    "series": (c_char_p, *_TEXT),
    "study": (c_char_p, *_TEXT),
    "hold": (_HANDLE, c_uint64, POINTER(_HANDLE)),
    "release": (_HANDLE,),
    "codec_open": (c_char_p, c_int, POINTER(_HANDLE)),
    "codec_close": (_HANDLE,),
    "encoded_bound": (_HANDLE, *_SHAPE, POINTER(c_size_t)),
    "encode": (
        *(_HANDLE, c_void_p, *_SHAPE, c_uint64, c_uint64, c_double),
        *(c_void_p, c_size_t, POINTER(c_size_t)),
    ),
    "encoded_shape": (c_void_p, c_size_t, POINTER(c_int64), POINTER(c_int)),
    "decode": (_HANDLE, c_void_p, c_size_t, c_void_p, c_int64),
    "codec_residual": (_HANDLE, c_void_p, c_int64),
    "codec_reset": (_HANDLE,),
}


@functools.cache
def library() -> ctypes.CDLL:
    """The library. Every call releases the interpreter's lock."""
    own = os.path.join(os.path.dirname(__file__), "librelaxed.so")
    path = os.environ.get("RELAXED_LIBRARY") or own
    try:
        # RTLD_LOCAL, so that numpy and PyTorch keep their own BLAS.
        loaded = ctypes.CDLL(os.path.abspath(path), os.RTLD_LOCAL | os.RTLD_NOW)
        for name, arguments in _ARGUMENTS.items():
            getattr(loaded, f"relaxed_{name}").argtypes = arguments
        loaded.relaxed_last_error.restype = c_char_p
    except (OSError, AttributeError) as error:
        raise ImportError(
            f"cannot load the library of relaxed_sgd: {error}; install the wheel,"
            " or set RELAXED_LIBRARY to the path of librelaxed.so"
        ) from None
    return loaded


def check(result: int, respell: Callable[[str], str] = str) -> int:
    """Returns a relaxed_result that is not an error, and raises for an error."""
    if result >= 0:
        return result
    message = respell(library().relaxed_last_error().decode(errors="replace"))
    raise ValueError(message) if result == INVALID else RuntimeError(message)


def text(function: Callable[..., int], *arguments: object) -> str:
    """Calls a function that writes text as snprintf does."""
    length = c_size_t(255)
    while True:
        buffer = ctypes.create_string_buffer(length.value + 1)
        check(function(*arguments, buffer, len(buffer), length))
        if length.value < len(buffer):
            return buffer.raw[: length.value].decode(errors="replace")


def c_string(value: str, keyword: str) -> bytes:
    if "\0" in value:
        raise ValueError(f"{keyword}: found a null character in {value!r}")
    return os.fsencode(value)


def c_strings(values: Sequence[bytes]) -> ctypes.Array[c_char_p]:
    return (c_char_p * (len(values) + 1))(*values)


@functools.cache
def description() -> Any:
    """The library's version and options."""
    return json.loads(text(library().relaxed_describe))
