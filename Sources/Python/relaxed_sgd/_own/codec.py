"""Lets a run compress its messages with the user's object."""

from __future__ import annotations

import copy
import ctypes
import hashlib
import json
import struct
import time
import zlib
from collections.abc import Callable
from typing import Any

from .. import _library as c
from .._arrays import as_floats
from .._randomness import in_use, seeded
from .part import Answer, Part, bytes_of, floats_at, required_parameters, write


class OwnCodec(Part):
    """An object with `encode(array) -> bytes` and `decode(bytes) -> array`."""

    def __init__(self, codec: Any) -> None:
        methods = [getattr(codec, name, None) for name in ("encode", "decode")]
        if isinstance(codec, type) or not all(map(callable, methods)):
            raise ValueError(
                f"codec: found {codec!r}, expected a name,"
                " or an object with encode(array) and decode(bytes)"
            )
        self._codec = codec
        # The time that the latest call spent in the user's method.
        self._seconds = 0.0
        self._is_stateful = bool(getattr(codec, "stateful", False))
        self._takes_seed = "seed" in required_parameters(codec.encode)
        self._takes_shapes = ["shapes" in required_parameters(m) for m in methods if m]
        further = required_parameters(codec.decode)[1:]
        self._adds_up = bool(getattr(codec, "adds_up", False))
        self._decodes_with_seed = self._adds_up and "seed" in further
        named = {"shapes", "seed"} if self._adds_up else {"shapes"}
        self._takes_count = any(name not in named for name in further)
        super().__init__(
            str(getattr(codec, "name", type(codec).__name__)),
            c.CODEC,
            is_unbiased=bool(getattr(codec, "unbiased", False)),
            has_memory=self._is_stateful,
            largest_error=float(getattr(codec, "largest_error", 0)),
        )
        self.details.takes_shapes = any(self._takes_shapes)
        self.details.adds_up = self._adds_up

    def answer(self, call: c.CCall) -> Answer:
        def make() -> tuple[Any, list[Any]]:
            return copy.deepcopy(self._codec) if self._is_stateful else self._codec, []

        codec, shapes = self._state(call, make)
        if call.kind == c.SHAPES:
            shapes += map(tuple, json.loads(bytes_of(call)))
            return Answer()
        takes = self._takes_shapes[call.kind == c.DECODE]
        keywords = {"shapes": list(shapes)} if takes else {}
        if call.kind == c.ENCODE:
            length = self._encode(codec, call, keywords)
            return Answer(length=length, real=self._seconds)
        self._decode(codec, call, keywords)
        return Answer(real=self._seconds)

    def _call(self, seed: int, method: Callable[[], Any]) -> Any:
        def timed() -> Any:
            # Neither a pause nor further threads may add to the codec's time.
            computed, start = time.process_time(), time.perf_counter()
            result = method()
            self._seconds = min(
                time.perf_counter() - start, time.process_time() - computed
            )
            return result

        return seeded(in_use(), seed, timed)

    def _encode(self, codec: Any, call: c.CCall, keywords: dict[str, Any]) -> int:
        seed = _seed_of(call)
        if self._takes_seed:
            keywords["seed"] = seed
        values = floats_at(call.values, call.count)
        result = self._call(seed, lambda: codec.encode(values, **keywords))
        try:
            message = memoryview(result).tobytes()
        except TypeError:
            raise ValueError(
                f"codec: found {type(result).__name__} from {self.name}.encode, expected bytes"
            ) from None
        if len(message) > call.length:
            raise ValueError(
                f"codec: found {len(message)} bytes from {self.name}.encode for"
                f" {call.count} floats, expected at most {call.length}"
            )
        if self._adds_up and (
            len(message) % 4 or memoryview(result).format not in "Bf"
        ):
            raise ValueError(
                f"codec: {self.name}.encode must return float32, because it has adds_up"
            )
        ctypes.memmove(call.bytes, message, len(message))
        return len(message)

    def _decode(self, codec: Any, call: c.CCall, keywords: dict[str, Any]) -> None:
        message = bytes_of(call)
        count = [call.count] if self._takes_count else []
        # Seed from the message, so that all its receivers draw the same random numbers.
        seed = _seed_of(call) if self._adds_up else zlib.crc32(message[:4096])
        if self._decodes_with_seed:
            keywords["seed"] = seed
        result = self._call(seed, lambda: codec.decode(message, *count, **keywords))
        values = as_floats(result, "codec")
        if values.size != call.count:
            raise ValueError(
                f"codec: found {values.size} numbers from {self.name}.decode,"
                f" expected the {call.count} that were encoded"
            )
        write(values, call.values)


def _seed_of(call: c.CCall) -> int:
    key = struct.pack("<Qqq", call.seed, call.rank, call.number)
    return int.from_bytes(hashlib.blake2s(key, digest_size=4).digest(), "little") >> 1
