"""Runs the coroutines of an own algorithm, one for each rank."""

from __future__ import annotations

import contextlib
import inspect
import numbers
from collections.abc import Callable, Coroutine
from typing import Any, Literal

from .. import _library as c
from .. import _randomness, _wire
from .._arrays import Floats
from .._computer import Computer
from .._options import text_of
from .._problem import Problem
from .part import Answer, Part, bytes_of, ranks_of
from .rank import Team
from .travellers import Travellers
from .worker import Worker, apply_push

Loop = Callable[..., Coroutine[Any, Any, None]]

_HOMES = {"mean": c.MEAN, "same": c.RANK_ZERO, "window": c.WINDOW}
# The library reads these settings, too.
_KNOWN = ("topology", "weights", "period", "participants")


class Algorithm:
    """Your own algorithm, for the keyword `algorithm`. With the defaults, pass the loop itself.

    Args:
        loop: `async def loop(worker)`, which each worker runs. Further parameters whose
            defaults are numbers or texts are settings, which `sweep` can vary.
        model: What the run evaluates and keeps: the "mean" of the workers' x; the x that is
            the "same" on all workers; or the "window" of a server, for `pull` and `push`.
        server: `async def server(worker)`, which runs as rank N. Its x is the model, its steps
            are the rounds, and the workers only answer its messages.
        name: The name in tables and records. Default: that of `loop`.
        **settings: Values for the further parameters of `loop` and `server`.
    """

    def __init__(
        self,
        loop: Loop,
        *,
        model: Literal["mean", "same", "window"] = "mean",
        server: Loop | None = None,
        name: str | None = None,
        **settings: Any,
    ) -> None:
        if model not in _HOMES or (server is not None and model != "mean"):
            expected = "mean, same or window" if server is None else "none with server"
            raise ValueError(f"model: found {model!r}, expected {expected}")
        self._loops = [loop] if server is None else [loop, server]
        self._home = _HOMES[model] if server is None else c.SERVER
        self._parameters = [_parameters(function) for function in self._loops]
        named = getattr(getattr(loop, "func", loop), "__name__", "algorithm")
        self._name = str(named if name is None else name)
        defaults = {k: v for own in self._parameters for k, v in own.items()}
        for key in settings.keys() - defaults.keys() - set(_KNOWN):
            raise ValueError(f"{key}: {self._name} has no such parameter")
        self._values = {**defaults, **settings}
        for key, value in self._values.items():
            if value is inspect.Parameter.empty:
                raise ValueError(
                    f"algorithm: the parameter {key} of {self._name} needs a default,"
                    f" or Algorithm({self._name}, {key}=...)"
                )
        self._given = [key for key in settings if _is_setting(settings[key])]
        # The given ones come first, in their order.
        keys = [*self._given, *(k for k, v in self._values.items() if _is_setting(v))]
        self._settings = {key: self._values[key] for key in keys}

    def __repr__(self) -> str:
        given = [f"{_dashed(k)}={text_of(self._values[k], k)}" for k in self._given]
        return f"<Algorithm {self._name}{':' * bool(given)}{','.join(given)}>"

    def _fingerprinted(self) -> object:
        """The identity of a run has the settings, but not their types."""
        values = {k: type(v) if _is_setting(v) else v for k, v in self._values.items()}
        return self._home, self._loops, sorted(values.items())

    def _texts(self) -> set[str]:
        """The settings that may hold any character."""
        return {
            _dashed(k)
            for k, v in self._settings.items()
            if isinstance(v, str) and k not in _KNOWN
        }

    def _identity(self) -> object:
        """Equal for algorithms that differ only in the values of their given settings."""
        values = {
            k: type(v) if _is_setting(v) else id(v) for k, v in self._values.items()
        }
        return self._name, self._home, self._loops, values

    def _begin(self, worker: Worker, lines: str) -> Coroutine[Any, Any, None]:
        """The rank's coroutine, with the settings of the run."""
        values = dict(self._values)
        texts = dict(line.split("=", 1) for line in lines.split("\0")[:-1])
        for key, default in self._values.items():
            if _is_setting(default):
                values[key] = _parsed(texts[_dashed(key)], default, key)
        index = worker.rank // worker.workers
        own = {key: values[key] for key in self._parameters[index]}
        return self._loops[index](worker, **own)


class _Run(Team):
    def __init__(
        self, home: int, has_graph: bool, travellers: Travellers | None
    ) -> None:
        super().__init__(home, has_graph, travellers)
        self.loops: dict[int, Coroutine[Any, Any, None]] = {}
        # By rank: an operation that waits until the library knows all started collectives.
        self.held: dict[int, Answer] = {}


class OwnAlgorithm(Part):
    def __init__(self, algorithm: Algorithm, problem: Problem | None) -> None:
        super().__init__(algorithm._name, c.ALGORITHM, home=algorithm._home)
        settings = [
            c.CSetting(
                _dashed(key).encode(),
                c.c_string(text_of(value, key), key),
                _dashed(key) in algorithm._texts(),
                key in algorithm._given,
            )
            for key, value in algorithm._settings.items()
        ]
        self.details.settings = (c.CSetting * (len(settings) + 1))(*settings)
        self.details.setting_count = len(settings)
        self._algorithm, self._problem = algorithm, problem
        self._has_graph = "topology" in algorithm._settings

    def _new_run(self) -> _Run:
        own = self._algorithm
        travellers = (
            Travellers([*own._loops, *own._values.values()])
            if self.spans_processes
            else None
        )
        run = _Run(own._home, self._has_graph, travellers)
        self.calls.append(run.calls)
        return run

    def start(self, call: c.CCall, x: Floats, gradient: Floats) -> Answer:
        """Begins a rank, whose vectors are the run's own memory."""
        problem = self._problem
        run = self._state(call, self._new_run)

        def attach() -> tuple[Any, Computer]:
            if problem is None:
                raise ValueError("model needs a TorchProblem; use x and gradient")
            return problem._attached(x, gradient)

        shape = x.shape if problem is None else problem.x0.shape
        worker = Worker(run, call, (x.reshape(shape), gradient.reshape(shape)), attach)
        if not run.workers:
            # Ranks that share a generator draw different numbers, so processes must, too.
            labels = [call.rank] if self.spans_processes else []
            _randomness.seed_all(_randomness.seed_from(call.seed, *labels))
        run.workers[call.rank] = worker
        run.loops[call.rank] = self._algorithm._begin(worker, bytes_of(call).decode())
        return self._resume(run, worker, None) if run.rows else Answer(c.WORKER_ROWS)

    def answer(self, call: c.CCall) -> Answer:
        run = self._state(call, self._new_run)
        if call.kind == c.APPLY:
            function, message = _wire.decoded(bytes_of(call))
            shape = (-1,) if self._problem is None else self._problem.x0.shape
            apply_push(run.travellers.find(*function), message, call, shape, run.state)
            return Answer()
        worker: Worker = run.workers[call.rank]
        if not run.rows:
            run.rows = ranks_of(call)
            return self._resume(run, worker, None)
        if call.first:
            return worker._advance(call.first, call)
        worker.seconds = call.seconds
        return self._resume(run, worker, call)

    def computer_of(self, rank: int) -> Computer | None:
        """The computer of the rank's own model in the latest run, if it has one."""
        run = self._states[max(self._states)]
        computer: Computer | None = run.workers[rank]._computer
        return computer

    def round(self) -> int | None:
        """The server's round in the latest run, if it has a server."""
        worker: Worker = next(iter(self._states[max(self._states)].workers.values()))
        return (
            worker.step
            if self._algorithm._home == c.SERVER and not self.spans_processes
            else None
        )

    def waits(self) -> list[str]:
        """Where the ranks of the latest run wait."""
        places: dict[str, list[int]] = {}
        for rank, loop in self._states[max(self._states)].loops.items():
            if (frame := getattr(loop, "cr_frame", None)) is not None:
                place = f"{frame.f_code.co_filename}:{frame.f_lineno}"
                places.setdefault(place, []).append(rank)
        return [
            f"{place}: rank {', '.join(map(str, ranks[:8]))}"
            + (f" and {len(ranks) - 8} more" if len(ranks) > 8 else "")
            for place, ranks in places.items()
        ]

    def _resume(self, run: _Run, worker: Worker, result: c.CCall | None) -> Answer:
        asked = run.held.pop(worker.rank, None) or self._next(run, worker, result)
        if worker._announced == worker._started:
            return asked
        worker._announced += 1
        run.held[worker.rank] = asked
        return Answer(c.START_TASK)

    def _next(self, run: _Run, worker: Worker, result: c.CCall | None) -> Answer:
        loop = run.loops[worker.rank]
        try:
            asked = loop.send(result)
            while not isinstance(asked, Answer):
                asked = loop.throw(
                    RuntimeError(
                        "an algorithm can only await the methods of its worker"
                    )
                )
        except StopIteration:
            if not worker._has_ended:
                raise RuntimeError(
                    f"{self.name}: rank {worker.rank} returned at step {worker.step}, before"
                    " the run's end; loop over all of worker.steps(), or as the worker of a"
                    " server, loop indefinitely; await worker.leave() ends one worker"
                ) from None
            return Answer()
        return asked

    def _drop(self, state: _Run) -> None:
        for loop in state.loops.values():
            # A loop that awaits in `finally` cannot be closed. Its run is over.
            with contextlib.suppress(RuntimeError):
                loop.close()
        # The workers refer to the run, and would keep its vectors until a collection.
        state.workers.clear()


def _parameters(function: Any) -> dict[str, Any]:
    """The defaults of the parameters after the worker."""
    if not inspect.iscoroutinefunction(function):
        raise ValueError(
            f"algorithm: found {function!r}, expected a name or an async def with a worker"
        )
    parameters = list(inspect.signature(function).parameters.values())[1:]
    return {
        p.name: p.default
        for p in parameters
        if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
    }


def _dashed(key: str) -> str:
    return key.replace("_", "-")


def _is_setting(value: object) -> bool:
    return isinstance(value, (numbers.Real, str))


def _parsed(text: str, default: object, key: str) -> object:
    if isinstance(default, str):
        return text
    if isinstance(default, bool):
        if text in ("yes", "no"):
            return text == "yes"
    else:
        for kind in (int, float) if isinstance(default, numbers.Integral) else (float,):
            with contextlib.suppress(ValueError):
                return kind(text)
    raise ValueError(f"{key}: found {text!r}, expected a value like {default!r}")
