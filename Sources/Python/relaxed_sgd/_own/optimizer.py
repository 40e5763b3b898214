"""Lets a run make its steps with optimizers of PyTorch."""

from __future__ import annotations

import ctypes
import inspect
import itertools
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch

from .. import _library as c
from .. import _randomness as randomness
from .._arrays import Floats
from .._computer import RunState
from .._problem import Problem
from .._processes import process
from .._torch.replica import Replica
from .part import Answer, Part, required_parameters, write

# These optimizers treat each element separately, so they can update a part of a tensor.
_ELEMENTWISE = {
    *("SGD", "ASGD", "Adam", "AdamW", "Adamax", "NAdam", "RAdam", "SparseAdam"),
    *("Adagrad", "Adadelta", "RMSprop", "Rprop"),
}


@dataclass
class _Range:
    """The optimizers of one instance for the parameters in range(first, end)."""

    first: int
    end: int
    resets: int
    optimizers: list[Any]
    # The learning rate of each parameter group, before the run's schedule is applied.
    rates: list[float | None]
    # Part of the seed, so that this range draws other random numbers than the others.
    label: int
    steps: int = 0


class OwnOptimizer(Part):
    """A function that makes optimizers for a model.

    All instances step on one copy of the model, to which each call copies its vectors.
    So on a real clock, the workers' steps run one after the other.

    The function returns one optimizer or a list. For a numpy or JAX problem, its model is
    a `ParameterList`. The run's `step_size` replaces the rate of the first parameter
    group, and scales the other groups in proportion.
    """

    def __init__(self, make: Any, keyword: str, problem: Problem) -> None:
        if not callable(make):
            raise ValueError(  # noqa: TRY004
                f"{keyword}: found {type(make).__name__}, expected a name or a function"
                " such as lambda model: torch.optim.AdamW(model.parameters())"
            )
        self._make, self._keyword = make, keyword
        self._run = RunState()
        self._labels = itertools.count(1)
        self._replica = Replica(problem._module())
        self._x, self._g = problem.x0.flatten(), np.zeros(problem.x0.size, np.float32)
        self._views = self._replica.views(self._x)
        self._gradients = self._replica.views(self._g)
        self._ends = list(itertools.accumulate(view.numel() for view in self._views))
        self._replica.point_at(self._views)

        # Make one trial step. It reveals errors before the run, and the size of the
        # state.
        with randomness.preserved():
            optimizers, self._rates = self._made()
            try:
                self._step(optimizers, 0, self._x.size)
            except Exception:
                self._refuse_closures(optimizers)
                raise
        self._has_modes = any(map(_has_modes, optimizers))
        is_stock = all(type(o).__module__.startswith("torch.optim") for o in optimizers)
        has_hooks = any(
            o._optimizer_step_pre_hooks or o._optimizer_step_post_hooks
            for o in optimizers
            if is_stock
        )
        self._draws = () if is_stock and not has_hooks else randomness.ALL
        if self._rates[0] is not None and not self._rates[0] > 0:
            raise ValueError(
                f"{keyword}: found lr={self._rates[0]} in the first group, expected a number"
                " above 0; give a schedule as step_size=lambda step: ..."
            )
        self._rate = float(np.float32(self._rates[0] or 1))
        states = (v for o in optimizers for s in o.state.values() for v in s.values())
        super().__init__(
            "-".join(dict.fromkeys(type(o).__name__ for o in optimizers)),
            c.OPTIMIZER,
            step_size=float(self._rates[0] or 1),
            is_adaptive=not all(isinstance(o, torch.optim.SGD) for o in optimizers),
            wants_pilot=all(map(_has_default_rate, optimizers)),
            state_bytes=sum(
                v.numel() * v.element_size() for v in states if torch.is_tensor(v)
            ),
        )

    def answer(self, call: c.CCall) -> Answer:
        first, end = call.first, call.first + call.count
        x, g = self._x[first:end], self._g[first:end]
        ctypes.memmove(x.ctypes.data, call.values, x.nbytes)
        ctypes.memmove(g.ctypes.data, call.gradient, g.nbytes)
        if call.factor != 1:
            g *= np.float32(call.factor)
        ranges = self._state(call, dict)
        if first not in ranges or ranges[first].resets != call.number:
            # Workers that must stay identical get the same random numbers.
            agrees = self._run.steps == c.SAME_STEPS or self._keyword != "optimizer"
            label = 0 if agrees else next(self._labels)
            seed = randomness.seed_from(self._run.seed, label)
            made = randomness.seeded(self._draws, seed, self._made)
            ranges[first] = _Range(first, end, call.number, *made, label)
        self._advance(ranges[first], call.step_size / self._rate)
        write(x, call.values)
        return Answer()

    def begin(self, run: RunState) -> None:
        first = 1 + (process() << 32 if self.spans_processes else 0)
        self._run, self._labels = run, itertools.count(first)
        self._states.clear()

    def evaluated(self, x: Floats) -> Floats:
        """The parameters to evaluate, for optimizers with an `eval()` method.

        This is the mean over the instances of the point to which `eval()` moves x.
        """
        is_of_clients = (
            self._keyword == "optimizer" and self._run.steps == c.STEPS_OF_CLIENTS
        )
        if not self._has_modes or is_of_clients:
            return x
        if self.spans_processes and self._run.steps != c.SAME_STEPS:
            raise ValueError(
                f'{self._keyword}: one with eval() needs clock="virtual", unless all workers make the same steps'
            )
        moves, counts = np.zeros(x.size), np.zeros(x.size)
        for own in (own for ranges in self._states.values() for own in ranges.values()):
            self._x[:] = x
            with_modes = list(filter(_has_modes, own.optimizers))
            for optimizer in with_modes:
                optimizer.eval()
            self._take_assigned()
            part = slice(own.first, own.end)
            moves[part] += self._x[part].astype(np.float64) - x[part]
            counts[part] += 1
            for optimizer in with_modes:
                optimizer.train()
            self._take_assigned()
        return np.asarray(x + moves / np.maximum(counts, 1), np.float32)

    def _advance(self, own: _Range, factor: float) -> None:
        groups = _groups(own.optimizers)
        for group, rate in zip(groups, own.rates):
            if rate is not None:
                group["lr"] = rate * factor
        own.steps += 1
        seed = randomness.seed_from(self._run.seed, own.label, own.first, own.steps)
        randomness.seeded(
            self._draws, seed, lambda: self._step(own.optimizers, own.first, own.end)
        )
        # An optimizer may change its own learning rate in a step. Keep that change, and
        # apply the run's schedule on top of it.
        for index, (group, rate) in enumerate(zip(groups, own.rates)):
            if rate is not None and factor > 0 and group["lr"] != rate * factor:
                own.rates[index] = float(group["lr"]) / factor

    def _refuse_closures(self, optimizers: list[Any]) -> None:
        """Raises a clear error if an optimizer's step failed for lack of a closure."""
        for optimizer in optimizers:
            if _fails(optimizer.step) and not _fails(
                optimizer.step, lambda *_: torch.ones((), requires_grad=True)
            ):
                raise self._needs_closure(optimizer) from None

    def _needs_closure(self, optimizer: Any) -> ValueError:
        return ValueError(
            f"{self._keyword}: found {type(optimizer).__name__}, which computes gradients itself;"
            " expected an optimizer that takes one gradient for each step"
        )

    def _made(self) -> tuple[list[Any], list[float | None]]:
        """New optimizers, and the learning rate of each of their groups."""
        is_class = isinstance(getattr(self._make, "func", self._make), type)
        made = self._make(self._replica.parameters if is_class else self._replica.model)
        optimizers = list(made) if isinstance(made, (list, tuple)) else [made]
        for optimizer in optimizers or [None]:
            if not isinstance(optimizer, torch.optim.Optimizer):
                raise ValueError(  # noqa: TRY004
                    f"{self._keyword}: found {type(optimizer).__name__}, expected one or more"
                    " optimizers of torch.optim; give a schedule as step_size=lambda step: ..."
                )
            if required_parameters(optimizer.step):
                raise self._needs_closure(optimizer)
            if _has_modes(optimizer):
                optimizer.train()
        groups = _groups(optimizers)
        own = {id(p) for p in self._replica.model.parameters()}
        if any(id(p) not in own for group in groups for p in group["params"]):
            raise ValueError(
                f"{self._keyword}: found parameters of another model,"
                " expected those of the function's argument"
            )
        rates = [group.get("lr") for group in groups]
        return optimizers, [None if rate is None else float(rate) for rate in rates]

    def _step(self, optimizers: list[Any], first: int, end: int) -> None:
        """Updates the parameters in range(first, end). The others may get garbage."""
        parameters = self._replica.parameters
        for p, gradient, stop in zip(parameters, self._gradients, self._ends):
            start = stop - p.numel()
            p.grad = gradient if start < end and first < stop else None
            if start < first < stop or start < end < stop:
                self._g[start:first] = self._g[end:stop] = 0
                self._check_cut(optimizers, p)
        for optimizer in optimizers:
            if isinstance(optimizer, torch.optim.SparseAdam):
                for p in (p for group in _groups([optimizer]) for p in group["params"]):
                    p.grad = None if p.grad is None else p.grad.to_sparse(1)
            optimizer.step()
        self._take_assigned()

    def _take_assigned(self) -> None:
        for p, view in zip(self._replica.parameters, self._views):
            # Some optimizers assign to `p.data`.
            if p.data_ptr() != view.data_ptr():
                p.data = view.copy_(p.data)

    def _check_cut(self, optimizers: list[Any], parameter: Any) -> None:
        for optimizer in optimizers:
            name = type(optimizer).__name__
            if name not in _ELEMENTWISE and any(
                p is parameter for g in optimizer.param_groups for p in g["params"]
            ):
                raise ValueError(
                    f"{self._keyword}: {name} may need whole tensors, but this algorithm"
                    " cuts one between servers or fragments; use one server or fragment"
                )


def _has_modes(optimizer: Any) -> bool:
    return all(callable(getattr(optimizer, name, None)) for name in ("train", "eval"))


def _has_default_rate(optimizer: Any) -> bool:
    """Whether the user has left out `lr`. A given rate is another object, even if equal."""
    declared = inspect.signature(type(optimizer)).parameters.get("lr")
    return declared is not None and all(
        group.get("lr") is declared.default for group in optimizer.param_groups
    )


def _fails(function: Any, *arguments: Any) -> bool:
    try:
        function(*arguments)
    except Exception:  # noqa: BLE001
        return True
    return False


def _groups(optimizers: list[Any]) -> list[dict[str, Any]]:
    return [group for optimizer in optimizers for group in optimizer.param_groups]
