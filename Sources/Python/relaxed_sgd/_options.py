"""Turns keywords into the options of a command line."""

from __future__ import annotations

import numbers
import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from ._keywords import LISTS, Option, declared, unknown
from ._library import description


@dataclass(frozen=True)
class Text:
    """Wraps a swept value so that the library takes it literally, without parsing."""

    value: object


def words(verb: str, values: Mapping[str, object]) -> list[str]:
    """The options for these keywords. None stands for the default."""
    result: list[str] = []
    for keyword, value in values.items():
        option = declared(verb).get(keyword)
        if option is None:
            raise ValueError(unknown(keyword, verb))
        if value is None:
            continue
        result += _words_of(option, keyword, value)
    return result


def _words_of(option: Option, keyword: str, value: Any) -> list[str]:
    name = option["name"]
    if name == "sweep":
        if isinstance(value, Mapping):
            return [
                _sweep(str(key), _items(v, keyword), keyword)
                for key, v in value.items()
            ]
        return [f"--sweep={text_of(item, keyword)}" for item in _items(value, keyword)]
    items = _items(value, keyword)
    if option["value"] == "file" and isinstance(items[0], (numbers.Real, np.bool_)):
        # Refuse values that are not paths. Otherwise json=True would write a file named
        # "yes".
        raise ValueError(f"{keyword}: found {value!r}, expected a path")
    if option["value"] == "file" and option["repeats"]:
        return [f"--{name}={text_of(item, keyword)}" for item in items]
    if name == "positive" and isinstance(value, (bool, np.bool_)):
        return [f"--positive={int(value)}"]
    if name in ("seed", "seeds") and is_list(value):
        # Pass a list of one seed as --seed, because --seeds 7 would mean seven seeds.
        return [f"--{'seeds' if len(items) > 1 else 'seed'}={text_of(items, keyword)}"]
    is_one_list = option["value"] in LISTS or name == "workers"
    is_cpus = name == "placement" and not any(isinstance(i, str) for i in items)
    if (is_one_list or is_cpus) and not any(map(is_list, items)):
        return [f"--{name}={text_of(items, keyword)}"]
    if len(items) > 1:
        return [_sweep(f"--{name}", items, keyword)]
    if option["value"] is not None:
        return [f"--{name}={text_of(items[0], keyword)}"]
    if not isinstance(items[0], (bool, np.bool_)):
        raise ValueError(f"{keyword}: found {value!r}, expected True or False")  # noqa: TRY004
    if items[0]:
        return [f"--{name}"]
    # A flag that is on by default has an opposite.
    has_opposite = any(o["name"] == f"no-{name}" for o in description()["options"])
    return [f"--no-{name}"] if has_opposite else []


def _sweep(name: str, values: list[Any], keyword: str) -> str:
    name = name.replace("_", "-")
    texts = [text_of(value, keyword) for value in values]
    return f"--sweep={name}={';'.join(texts)}"


def is_list(value: object) -> bool:
    if isinstance(value, (str, bytes, Mapping)):
        return False
    return isinstance(value, Iterable) and getattr(value, "ndim", 1) > 0


def _items(value: Any, keyword: str) -> list[Any]:
    items = list(value) if is_list(value) else [value]
    if not items:
        raise ValueError(f"{keyword}: found an empty list, expected at least one value")
    return items


def text_of(value: Any, keyword: str) -> str:
    if isinstance(value, Text):
        escapes = {ord("\\"): "\\\\", ord('"'): '\\"', ord("\n"): "\\n"}
        return f'"{text_of(value.value, keyword).translate(escapes)}"'
    if is_list(value):
        return ",".join(text_of(item, keyword) for item in _items(value, keyword))
    if isinstance(value, (bool, np.bool_)):
        return "yes" if value else "no"
    if isinstance(value, numbers.Real):
        return str(value)
    if isinstance(value, (str, os.PathLike)):
        path = os.fsdecode(value)
        if "\0" in path:
            raise ValueError(f"{keyword}: found a null character in {path!r}")
        return path
    if getattr(value, "ndim", None) == 0:
        return text_of(value.item(), keyword)
    raise ValueError(
        f"{keyword}: found {type(value).__name__}, expected a number, a text or a list of them"
    )
