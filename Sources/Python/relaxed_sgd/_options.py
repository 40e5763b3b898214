"""Turns keywords into the options of a command line, and options in messages into keywords."""

from __future__ import annotations

import difflib
import functools
import numbers
import os
import re
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np

from ._library import description

Option = Mapping[str, Any]

# Placeholders of options whose one value is a list, as in --hidden 256,128.
_LISTS = {"names", "widths", "labels", "columns", "tokens"}


def keyword_of(name: str) -> str:
    return name.replace("-", "_")


@functools.cache
def declared(verb: str) -> dict[str, Option]:
    """The options of a verb, by each of their keywords."""
    return {
        keyword_of(name): option
        for option in description()["options"]
        if verb in option["help"]
        for name in [option["name"], *option["otherNames"]]
    }


def words(verb: str, values: Mapping[str, object]) -> list[str]:
    """The options for these keywords. None stands for the default."""
    result: list[str] = []
    given: dict[str, str] = {}
    for keyword, value in values.items():
        option = declared(verb).get(keyword)
        if option is None:
            raise ValueError(_unknown(keyword, verb))
        if value is None:
            continue
        if given.setdefault(option["name"], keyword) != keyword:
            raise ValueError(
                f"{keyword} cannot be combined with {given[option['name']]}, its other name"
            )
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
        return [f"--sweep={_text(item, keyword)}" for item in _items(value, keyword)]
    items = _items(value, keyword)
    if option["value"] == "file" and isinstance(items[0], (numbers.Real, np.bool_)):
        # json=True would write a file named "yes".
        raise ValueError(f"{keyword}: found {value!r}, expected a path")
    if name in ("seed", "seeds") and _is_list(value):
        # --seeds 7 would be seven seeds.
        return [f"--{'seeds' if len(items) > 1 else 'seed'}={_text(items, keyword)}"]
    is_one_list = option["value"] in _LISTS or name == "workers"
    is_cpus = name == "placement" and not any(isinstance(i, str) for i in items)
    if (is_one_list or is_cpus) and not any(map(_is_list, items)):
        return [f"--{name}={_text(items, keyword)}"]
    if len(items) > 1:
        return [_sweep(f"--{name}", items, keyword)]
    if option["value"] is not None:
        return [f"--{name}={_text(items[0], keyword)}"]
    if not isinstance(items[0], (bool, np.bool_)):
        raise ValueError(f"{keyword}: found {value!r}, expected True or False")  # noqa: TRY004
    if items[0]:
        return [f"--{name}"]
    # A flag that is on by default has an opposite.
    has_opposite = any(o["name"] == f"no-{name}" for o in description()["options"])
    return [f"--no-{name}"] if has_opposite else []


def _sweep(name: str, values: list[Any], keyword: str) -> str:
    name = name.replace("_", "-")
    texts = [_text(value, keyword) for value in values]
    return f"--sweep={name}={';'.join(texts)}"


def _is_list(value: object) -> bool:
    if isinstance(value, (str, bytes, Mapping)):
        return False
    return isinstance(value, Iterable) and getattr(value, "ndim", 1) > 0


def _items(value: Any, keyword: str) -> list[Any]:
    items = list(value) if _is_list(value) else [value]
    if not items:
        raise ValueError(f"{keyword}: found an empty list, expected at least one value")
    return items


def _text(value: Any, keyword: str) -> str:
    if _is_list(value):
        return ",".join(_text(item, keyword) for item in _items(value, keyword))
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
        return _text(value.item(), keyword)
    raise ValueError(
        f"{keyword}: found {type(value).__name__}, expected a number, a text or a list of them"
    )


def _unknown(keyword: str, verb: str) -> str:
    if keyword == "resume":
        return "resume is only for the command relaxed: a resumed run has no parameters"
    message = f"{keyword}: {verb} has no such keyword"
    known = {name: name for name in declared(verb)}
    for option in declared(verb).values():
        for name in option["soughtAs"]:
            known.setdefault(keyword_of(name), keyword_of(option["name"]))
    if verb == "train" and keyword in declared("staleness"):
        return f"{message}; it is for staleness"
    if verb == "staleness" and keyword in declared("train"):
        return f"{message}; it is for train"
    for close in difflib.get_close_matches(keyword_of(keyword), known, 1, 0.75):
        return f"{message}; did you mean {known[close]}?"
    if verb == "report":
        return message
    return f'{message}; write a setting of an algorithm as algorithm="NAME:{keyword}=VALUE"'


def respell(message: str) -> str:
    """The message with `step_size` for `--step-size`. Quoted text is the user's, and stays."""
    options = {**declared("report"), **declared("staleness"), **declared("train")}

    def respelled(match: re.Match[str]) -> str:
        option = options.get(keyword_of(match["name"] or ""))
        if option is None:
            return match[0]
        keyword, value = keyword_of(match["name"]), match["value"]
        if option["value"] is None:
            keyword += "=True"
        if value is None:
            return keyword
        if option["value"] is not None and re.fullmatch(r"[\d.]+(e-?\d+)?", value):
            return f"{keyword}={value}"
        return (
            f'{keyword}="{value}"'
            if value in option["choices"]
            else f"{keyword} {value}"
        )

    pattern = (
        r'"[^"\n]*"|(?<![\w/-])--(?P<name>\w+(?:-\w+)*)(?: (?P<value>\w+(?:[-.]\w+)*))?'
    )
    return re.sub(pattern, respelled, message)


def keywords(verb: str = "train") -> str:
    """A line of help for each keyword of "train", "staleness" or "report"."""
    if not declared(verb):
        raise ValueError(f"verb: found {verb!r}, expected train, staleness or report")
    options = {option["name"]: option for option in declared(verb).values()}
    return "\n".join(
        f"{keyword_of(name)}: {respell(option['help'][verb])}"
        for name, option in options.items()
    )
