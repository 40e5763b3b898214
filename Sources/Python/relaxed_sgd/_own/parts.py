"""Gives the user's objects names, so that options can name them like built-in parts."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from typing import Any

from .. import _library as c
from .._codec import Codec, ErrorFeedback
from .._options import Text, is_list, text_of
from .._problem import Problem
from .algorithm import Algorithm, OwnAlgorithm
from .codec import OwnCodec
from .part import Part
from .schedule import OwnSchedule

_SIMULATED = (
    "an algorithm of your own moves all runs to the virtual clock, so times, speed-ups"
    ' and tau are simulated; clock="virtual" hides this note'
)


class Parts:
    """The user-defined parts of one call of train or staleness."""

    def __init__(self, problem: Problem | None, *, spans_processes: bool) -> None:
        self._problem, self.spans_processes = problem, spans_processes
        self.all: list[Part] = []
        # The user's object of each part.
        self.sources: list[Any] = []
        self._identities: list[object] = []
        # The algorithm whose ranks started most recently. It is reset when another run
        # begins.
        self.running: OwnAlgorithm | None = None
        self.notes: list[str] = []

    def named(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the options with each of the user's objects replaced by its name."""
        named = {key: self._value(key, value) for key, value in options.items()}
        if isinstance(named.get("sweep"), Mapping):
            sweep = named["sweep"].items()
            named["sweep"] = {key: self._swept(key, value) for key, value in sweep}
        if is_list(named.get("outer_optimizer")):
            if not isinstance(others := named.get("sweep") or {}, Mapping):
                raise ValueError(
                    "sweep: expected a dict, because outer_optimizer is a list"
                )
            named["sweep"] = {**others, "outer": named.pop("outer_optimizer")}
        for part in self.all:
            part.spans_processes = self.spans_processes
        kinds = {part.facts["kind"] for part in self.all}
        private = [s._step_size for s in self.sources if isinstance(s, Algorithm)]
        has_common_schedule = any(
            isinstance(part, OwnSchedule) and source not in private
            for part, source in zip(self.all, self.sources)
        )
        if has_common_schedule and named.get("tune") is not None:
            raise ValueError("tune cannot be combined with a function as step_size")
        if c.ALGORITHM in kinds and named.get("clock") is None:
            named["clock"] = "virtual"
            self.notes = [_SIMULATED]
        return named

    def close(self) -> None:
        self.running = None
        for part in self.all:
            part.forget(math.inf)

    def _swept(self, key: str, values: Any) -> Any:
        own = (source for source in self.sources if isinstance(source, Algorithm))
        if any(str(key).replace("_", "-") in algorithm._texts() for algorithm in own):
            return [Text(v) for v in (values if is_list(values) else [values])]
        return self._value(key, values)

    def _value(self, keyword: str, value: Any) -> Any:
        makers: dict[str, Callable[[Any, str], Any]] = {
            "algorithm": self._algorithm,
            "codec": self._codec,
            **dict.fromkeys(("optimizer", "outer_optimizer", "outer"), self._optimizer),
            "step_size": self._schedule,
        }
        make = makers.get(str(keyword).replace("-", "_"))
        if make is None or value is None or isinstance(value, str):
            return value
        if is_list(value):
            return [self._value(keyword, item) for item in value]
        return make(value, keyword)

    def _algorithm(self, value: Any, keyword: str) -> str:
        own = value if isinstance(value, Algorithm) else Algorithm(value)
        name = self._name(own, lambda: OwnAlgorithm(own, self._problem))
        # Algorithms that differ only in their settings have one name in tables.
        parts = [
            p
            for p, s in zip(self.all, self.sources)
            if isinstance(s, Algorithm) and s._identity() == own._identity()
        ]
        parts[-1].details.shown_name = parts[0].name.encode()
        if own._step_size is None:
            return name
        size = self._schedule(own._step_size, "step_size")
        return f"{name}:step-size={text_of(size, 'step_size')}"

    def _codec(self, value: Any, keyword: str) -> str:
        if isinstance(value, ErrorFeedback):
            raise ValueError(  # noqa: TRY004
                "codec: found an ErrorFeedback, expected its codec; ec-sgd adds the feedback"
            )
        if type(value) is Codec:
            return value._name
        return self._name(value, lambda: OwnCodec(value))

    def _optimizer(self, value: Any, keyword: str) -> str:
        problem = self._problem
        if problem is None:
            raise ValueError(
                f"{keyword}: found {type(value).__name__}, expected a name;"
                " an optimizer of PyTorch needs a Problem or TorchProblem"
            )
        from .optimizer import OwnOptimizer

        return self._name(value, lambda: OwnOptimizer(value, keyword, problem), keyword)

    def _schedule(self, value: Any, keyword: str) -> Any:
        if not callable(value):
            return value
        return self._name(value, lambda: OwnSchedule(value))

    def _name(self, source: object, make: Callable[[], Part], role: str = "") -> str:
        identity = id(source), role
        if identity in self._identities:
            return self.all[self._identities.index(identity)].name
        part, built_in = make(), c.description()
        stem = re.sub(r"[^\w-]+", "-", part.name).strip("-")
        lists = (built_in[key] for key in ("algorithms", "codecs", "optimizers"))
        if stem in ("auto", "theory") or any(stem in names for names in lists):
            stem = f"own-{stem}"
        part.name, count = stem, 1
        while any(other.name == part.name for other in self.all):
            count += 1
            part.name = f"{stem}-{count}"
        self.all.append(part)
        self.sources.append(source)
        self._identities.append(identity)
        return part.name
