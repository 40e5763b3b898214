"""Describes the library's options as keywords.

It must not import numpy, because the wheel's build uses it.
"""

from __future__ import annotations

import ast
import difflib
import functools
import inspect
import re
import textwrap
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ._library import description

Option = Mapping[str, Any]

# Placeholders of options whose one value is a list, as in --hidden 256,128.
LISTS = {"names", "widths", "labels", "columns", "tokens"}

_OPTIMIZER = "str | Callable[..., Any]"
_TAKING_OBJECTS = {
    "algorithm": "str | Algorithm | Callable[..., Coroutine[Any, Any, None]]",
    "optimizer": _OPTIMIZER,
    "outer-optimizer": _OPTIMIZER,
    "tune": "str",
    "step-size": "float | str | Callable[[int], Any]",
    "codec": "str | _Coding",
    "test": "Any",
}

# The keywords that the command does not have as options, with their types and help.
_OWN = {
    "resume": (
        "bool | None",
        "Make only the runs that earlier calls have not saved beside json.",
    ),
    "ignore_mismatch": (
        "bool | None",
        "Reuse saved runs, or use other processes, even if a check fails. The records say so.",
    ),
    "check_code": (
        "bool | None",
        "With False, resume and jobs do not call your functions to check them.",
    ),
    "callback": (
        "Callable[[Point], object] | None",
        "A function that gets each evaluation as a Point. It returns True to end the run.",
    ),
}

# Keywords of other trainers, each with a hint on what to use here instead.
_ELSEWHERE = {
    "device devices gpu gpus cuda accelerator use_cuda": "runs use only the CPU",
    "dtype fp16 bf16 amp precision mixed_precision": "parameters are float32;"
    ' codec="bf16" shortens the messages',
    "checkpoint checkpoints checkpoint_every checkpoint_dir save_steps save_every"
    " resume_from_checkpoint": "resume=True keeps finished runs, but half a run cannot be saved;"
    " callback gets the model"
    " at each evaluation, and a new problem can start from it",
    "scheduler lr_scheduler lr_schedule schedule": "step_size takes a function of the step",
    "gradient_accumulation_steps accumulate_grad_batches micro_batch_size": "raise"
    " batch_size, and give the problem max_rows",
    "max_grad_norm gradient_clip_val clip_grad_norm": "clip_gradient clips each worker's"
    " gradient to a norm",
    "clients client_tests metrics eval_batch_size drop_last collate collate_fn max_rows"
    " buffers owners labels": "it belongs to the TorchProblem or Problem",
}

_STUB_HEAD = """from collections.abc import Callable, Coroutine, Iterable, Mapping
from os import PathLike
from typing import Any, Literal, Protocol

from ._own.algorithm import Algorithm
from ._point import Point
from ._runs import Runs

class _Coding(Protocol):
    @property
    def encode(self) -> Callable[..., Any]: ...
    @property
    def decode(self) -> Callable[..., Any]: ...
"""


def keyword_of(name: str) -> str:
    return name.replace("-", "_")


@functools.cache
def declared(verb: str) -> dict[str, Option]:
    """The options of a verb, by their keywords."""
    return {
        keyword_of(option["name"]): option
        for option in description()["options"]
        if verb in option["help"]
    }


def first_unknown(keywords: Iterable[str], verb: str) -> str | None:
    """The error message for the first keyword that the verb does not have, if any."""
    others = [k for k in keywords if k not in declared(verb) and k not in _own(verb)]
    return unknown(others[0], verb) if others else None


def unknown(keyword: str, verb: str) -> str:
    """The error message for a keyword that the verb does not have."""
    message = f"{keyword}: {verb} has no such keyword"
    if verb != "report":
        for names, answer in _ELSEWHERE.items():
            if keyword in names.split():
                return f"{message}; {answer}"
    known = {name: name for name in [*declared(verb), *_own(verb)]}
    for option in declared(verb).values():
        if keyword in map(keyword_of, option["soughtAs"]):
            known.setdefault(keyword, keyword_of(option["name"]))
    if verb == "train" and keyword in declared("staleness"):
        return f"{message}; it is for staleness"
    if verb == "staleness" and keyword in declared("train"):
        return f"{message}; it is for train"
    setting = keyword.replace("_", "-")
    if any(setting in keys for keys in description()["algorithms"].values()) and (
        verb != "report" and keyword not in known
    ):
        return f'{message}; write a setting of an algorithm as algorithm="NAME:{setting}=VALUE"'
    # The cutoff is high, so that only typos get a suggestion.
    for close in difflib.get_close_matches(keyword_of(keyword), known, 1, 0.8):
        return f"{message}; did you mean {known[close]}?"
    return f"{message}; keywords({verb!r}) lists all"


def respell(message: str) -> str:
    """Replaces options such as `--step-size` by keywords such as `step_size`.

    Quoted text comes from the user, and is left unchanged.
    """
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
        if option["value"] is not None and re.fullmatch(r"[\d.]+(e-?\d+)?|'.*'", value):
            return f"{keyword}={value}"
        return (
            f'{keyword}="{value}"'
            if value in option["choices"]
            else f"{keyword} {value}"
        )

    pattern = (
        r'"[^"\n]*"|(?<![\w/-])--(?P<name>\w+(?:-\w+)*)'
        r"(?: (?P<value>\w+(?:[-.]\w+)*|'\S+'))?"
    )
    return re.sub(pattern, respelled, message)


def keywords(verb: str = "train") -> str:
    """A line of help for each keyword of "train", "staleness" or "report"."""
    if not declared(verb):
        raise ValueError(f"verb: found {verb!r}, expected train, staleness or report")
    return "\n".join(f"{k.name}: {k.help}" for k in listed(verb) if k.help)


class Keyword(NamedTuple):
    name: str
    # The type annotation, as Python source.
    type: str
    # The help text. It is empty if this keyword is an alias of another.
    help: str


def listed(verb: str) -> list[Keyword]:
    """All keywords of a verb."""
    found = [
        Keyword(
            name,
            _type_of(option),
            respell(option["help"][verb]) if name == keyword_of(option["name"]) else "",
        )
        for name, option in declared(verb).items()
    ]
    return found + [Keyword(name, *facts) for name, facts in _own(verb).items()]


def _own(verb: str) -> dict[str, tuple[str, str]]:
    return {} if verb == "report" else _OWN


def _type_of(option: Option) -> str:
    name, value = option["name"], option["value"]
    if name == "sweep":
        return "Mapping[str, Iterable[Any]] | Iterable[str] | None"
    if name in _TAKING_OBJECTS:
        one = _TAKING_OBJECTS[name]
    elif value is None:
        one = "bool"
    elif option["choices"]:
        one = f"Literal{list(option['choices'])}"
        one += " | bool" if "yes" in option["choices"] else ""
    elif value == "file":
        one = "str | PathLike[str]"
    elif value in LISTS or name == "placement":
        one = "str | float | Iterable[str | float]"
    else:
        # Numbers may be texts with units, such as "25M" or "50us".
        one = "int | str" if value in ("count", "steps", "number") else "float | str"
    return f"{one} | Iterable[{one}] | None"


def signature(verb: str) -> inspect.Signature:
    """The signature of a verb's function, for `help` and notebooks."""
    make = functools.partial(inspect.Parameter, default=None)
    data = make("data", inspect.Parameter.POSITIONAL_OR_KEYWORD)
    options = [make(k.name, inspect.Parameter.KEYWORD_ONLY) for k in listed(verb)]
    return inspect.Signature([data, *options], return_annotation="Runs")


def help_of(verb: str, docstring: str | None) -> str:
    """The docstring of a verb's function, followed by the help of all its keywords."""
    lines = textwrap.indent(keywords(verb), "    ")
    return f"{inspect.cleandoc(docstring or '')}\n\nKeyword Args:\n{lines}\n"


def stub() -> str:
    """The text of _verbs.pyi, which the wheel has for editors and type checkers."""
    source = Path(__file__).with_name("_verbs.py").read_text(encoding="utf-8")
    text = _STUB_HEAD
    for node in ast.parse(source).body:
        if isinstance(node, ast.FunctionDef) and node.name in ("train", "staleness"):
            lines = [f"    {k.name}: {k.type} = None,\n" for k in listed(node.name)]
            docstring = help_of(node.name, ast.get_docstring(node))
            text += (
                f"\ndef {node.name}(\n    data: Any = None,\n    *,\n{''.join(lines)}"
            )
            text += f") -> Runs:\n{textwrap.indent(_quoted(docstring), '    ')}\n"
    return text


def _quoted(docstring: str) -> str:
    return '"""' + docstring.replace("\\", "\\\\") + '"""'
