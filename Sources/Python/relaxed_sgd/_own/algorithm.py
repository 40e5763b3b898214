"""Runs the coroutines of a user-defined algorithm, one for each rank."""

from __future__ import annotations

import contextlib
import inspect
import numbers
from collections.abc import Callable, Coroutine
from typing import Any, Literal, NamedTuple

from .. import _library as c
from .. import _randomness
from .._arrays import Floats
from .._computer import WorkerModel
from .._options import is_list, text_of
from .._problem import Problem
from . import stalls
from .exchange import Exchange
from .function_table import FunctionTable
from .part import Answer, Part, bytes_of, ranks_of
from .process_exchange import ProcessExchange
from .program import Program
from .rank import Rank
from .simulated_exchange import SimulatedExchange
from .window import Window
from .worker import Worker

Loop = Callable[..., Coroutine[Any, Any, None]]

_HOMES = {"mean": c.MEAN, "same": c.RANK_ZERO, "window": c.WINDOW}
# The library reads these settings, too.
_KNOWN = ("topology", "weights", "period", "participants")


class Algorithm:
    """Your own algorithm, for the keyword `algorithm`. With the defaults, pass the loop itself.

    Some settings have a fixed meaning. `topology` and `weights` give the graph of `mix`,
    `period` the steps in a round, and `participants` the share that `draw` returns.
    With `steps=T`, a server makes T / (participants * period) rounds. Its workers keep
    their optimizer state between rounds, unlike the clients of the built-in `fedavg`.

    With `max_seconds`, the workers must communicate in each round, or they may stop at
    different steps. If `faults` stops a worker, its steps are skipped, and evaluations
    leave it out.

    Args:
        loop: `async def loop(worker)`, which each worker runs. Further parameters whose
            defaults are numbers or texts are settings, which `sweep` can vary.
        model: What the run evaluates and keeps: the "mean" of the workers' x; the x that is
            the "same" on all workers; or the "window" of a server, for `pull` and `push`.
        server: `async def server(worker)`, which runs as rank N. Its x is the model, its steps
            are the rounds, and the workers only answer its messages.
        name: The name in tables and records. Default: that of `loop`.
        step_size: It replaces the common `step_size` for this algorithm, which is then not
            tuned. If the loop has a parameter of this name, it sets that instead.
        **settings: Values for the further parameters of `loop` and `server`.
    """

    def __init__(
        self,
        loop: Loop,
        *,
        model: Literal["mean", "same", "window"] = "mean",
        server: Loop | None = None,
        name: str | None = None,
        step_size: Any = None,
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
        if "step_size" in defaults and step_size is not None:
            settings["step_size"], step_size = step_size, None
        if is_list(step_size):
            raise ValueError(
                "step_size: found a list, expected one value; make an Algorithm for each"
            )
        self._step_size = step_size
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
        # The settings that the user gave come first, in the given order.
        keys = [*self._given, *(k for k, v in self._values.items() if _is_setting(v))]
        self._settings = {key: self._values[key] for key in keys}

    def __repr__(self) -> str:
        given = [f"{_dashed(k)}={text_of(self._values[k], k)}" for k in self._given]
        return f"<Algorithm {self._name}{':' * bool(given)}{','.join(given)}>"

    def _fingerprinted(self) -> object:
        """The values to hash. Settings add only their types, as the run identity has the rest."""
        values = {k: type(v) if _is_setting(v) else v for k, v in self._values.items()}
        return self._home, self._loops, sorted(values.items())

    def _texts(self) -> set[str]:
        """The names of the string settings, which may contain any character."""
        return {
            _dashed(k)
            for k, v in self._settings.items()
            if isinstance(v, str) and k not in _KNOWN
        }

    def _identity(self) -> object:
        """A key that is equal for algorithms that differ only in their settings' values."""
        values = {
            k: type(v) if _is_setting(v) else id(v) for k, v in self._values.items()
        }
        return self._name, self._home, self._loops, values

    def _begin(self, worker: Worker, lines: str) -> Coroutine[Any, Any, None]:
        """Creates the rank's coroutine, with the settings of the run."""
        values = dict(self._values)
        texts = dict(line.split("=", 1) for line in lines.split("\0")[:-1])
        for key, default in self._values.items():
            if _is_setting(default):
                values[key] = _parsed(texts[_dashed(key)], default, key)
        index = worker.rank // worker.workers
        own = {key: values[key] for key in self._parameters[index]}
        return self._loops[index](worker, **own)


class _Run(NamedTuple):
    exchange: Exchange
    # The programs of the ranks in this process, by rank.
    programs: dict[int, Program]
    # The number of each worker's rows.
    rows: list[int]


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
        window = Window((-1,) if self._problem is None else self._problem.x0.shape)
        if not self.spans_processes:
            return _Run(SimulatedExchange(window), {}, [])
        functions = FunctionTable([*own._loops, *own._values.values()])
        exchange = ProcessExchange(window, functions)
        self.calls.append(exchange.calls)
        return _Run(exchange, {}, [])

    def start(self, call: c.CCall, x: Floats, gradient: Floats) -> Answer:
        """Starts a rank. `x` and `gradient` are views of the run's own memory."""
        problem = self._problem
        run: _Run = self._state(call, self._new_run)

        def attach() -> WorkerModel:
            if problem is None:
                raise ValueError("model needs a TorchProblem; use x and gradient")
            return problem._attached(x, gradient)

        shape = x.shape if problem is None else problem.x0.shape
        rank = Rank(call.rank, call.number, self._algorithm._home, call.seconds)
        run.exchange.add(rank)
        worker = Worker(
            rank,
            run.exchange,
            call,
            (x.reshape(shape), gradient.reshape(shape)),
            rows_of=run.rows.__getitem__,
            has_graph=self._has_graph,
            attach=attach,
        )
        if not run.programs:
            # Simulated ranks share one generator and so draw different numbers.
            # Separate processes need the rank in their seed to do the same.
            labels = [call.rank] if self.spans_processes else []
            _randomness.seed_all(_randomness.seed_from(call.seed, *labels))
        loop = self._algorithm._begin(worker, bytes_of(call).decode())
        program = run.programs[call.rank] = Program(self.name, worker, loop)
        if self.spans_processes:
            stalls.watch(program.place)
        if run.rows:
            return program.resume(None)
        return Answer(c.WORKER_ROWS + c.WITHOUT_STEP_SIZE)

    def answer(self, call: c.CCall) -> Answer:
        run: _Run = self._state(call, self._new_run)
        if call.kind == c.APPLY:
            return Answer(run.exchange.apply(call))
        if not run.rows:
            run.rows.extend(ranks_of(call))
            return run.programs[call.rank].resume(None)
        return run.programs[call.rank].resume(call)

    def model_of(self, rank: int) -> WorkerModel | None:
        """The rank's own model in the latest run, if it has one."""
        return self._latest()[rank].worker._model

    def round(self) -> int | None:
        """The server's round in the latest run, if it has a server."""
        if self._algorithm._home != c.SERVER or self.spans_processes:
            return None
        return next(iter(self._latest().values())).worker.step

    def waits(self) -> list[str]:
        """The source lines at which the ranks of the latest run are waiting."""
        places: dict[str, list[int]] = {}
        for rank, program in self._latest().items():
            if place := program.place():
                places.setdefault(place, []).append(rank)
        return [
            f"{place}: rank {', '.join(map(str, ranks[:8]))}"
            + (f" and {len(ranks) - 8} more" if len(ranks) > 8 else "")
            for place, ranks in places.items()
        ]

    def _latest(self) -> dict[int, Program]:
        run: _Run = self._states[max(self._states)]
        return run.programs

    def _drop(self, state: _Run) -> None:
        for program in state.programs.values():
            program.close()
        state.programs.clear()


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
