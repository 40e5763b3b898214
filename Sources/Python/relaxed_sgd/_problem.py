"""Describes a model by functions that compute its gradient and its loss."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from . import _randomness
from ._arrays import Floats, as_count, as_floats, as_number, as_numbers, as_numpy
from ._computer import Computer, Figures, Minibatch, RunState, Snapshot, WorkerModel
from ._own.part import required_parameters


class Problem:
    """A model whose gradients and losses your functions compute, with numpy or JAX.

    The functions get x as a read-only array of float32 with the shape of `x0`, and may
    keep it.

    Args:
        x0: The initial parameters.
        rows: The number of training rows.
        gradient: `gradient(x, indices)` returns the mean gradient over these rows. If it
            has more parameters without defaults, named `rank`, `step` or `seed`, it gets
            the worker, the number of the worker's minibatch, and a seed for the minibatch.
            The rank is -1 if the gradient is for a measurement, not for training.
        loss: `loss(x)` returns the mean loss over all training rows: a number, or a dict
            with "loss" and other figures, such as "accuracy".
        test: The same for the test rows.
        test_rows: The number of test rows. Required with `test`.
        labels: A label for each training row, for the keyword `partition`.
        owners: The client of each training row, as a number or a name. Each client
            becomes a worker.
        client_loss: `client_loss(x, client)` returns the figures of one client as `loss`
            does, or None, for `Run.clients`.
        drop_last: Skip the rows at the end of a worker's pass that do not fill a minibatch.
        shapes: The shape of each layer, in the order of x, for codecs, `lars`,
            `layerwise` and `overlap`.
        max_rows: The most rows in one call of `gradient`. Default: no limit.
        step_size: The default step size, ideally 1/L. Without it, short trials find one.
        name: The name in tables and records.

    The functions remain available as the attributes `gradient`, `loss` and `test`.
    """

    def __init__(
        self,
        x0: Any,
        *,
        rows: int,
        gradient: Callable[..., Any],
        loss: Callable[[Any], Any],
        test: Callable[[Any], Any] | None = None,
        test_rows: int | None = None,
        labels: Any = None,
        owners: Any = None,
        client_loss: Callable[[Any, Any], Any] | None = None,
        drop_last: bool = False,
        shapes: Iterable[int | Iterable[int]] | None = None,
        max_rows: int | None = None,
        step_size: float | None = None,
        name: str = "own model",
    ) -> None:
        self._x0 = _initial(x0)
        self._rows = as_count(rows, "rows")
        functions = {"gradient": gradient, "loss": loss, "test": test or loss}
        for keyword, function in functions.items():
            if not callable(function):
                raise ValueError(  # noqa: TRY004
                    f"{keyword}: found {type(function).__name__}, expected a function"
                )
        if (test is None) != (test_rows is None):
            raise ValueError(
                "test and test_rows, the number of test rows, need each other"
            )
        self.gradient, self.loss, self.test = gradient, loss, test
        self._test_rows = 0 if test_rows is None else as_count(test_rows, "test_rows")
        self._given_labels = None if labels is None else self._checked_labels(labels)
        self._shapes = _shapes(shapes, self._x0)
        self._layer_sizes = [math.prod(shape) for shape in self._shapes]
        self._max_rows = 0 if max_rows is None else as_count(max_rows, "max_rows")
        self._step_size = (
            0.0 if step_size is None else as_number(step_size, "step_size")
        )
        if step_size is not None and not 0 < self._step_size < math.inf:
            raise ValueError(f"step_size: found {step_size}, expected a number above 0")
        self._name = str(name)
        self._drops_last = bool(drop_last)
        if client_loss is not None and (owners is None or not callable(client_loss)):
            raise ValueError("client_loss needs owners, and must be a function")
        self._client_loss = client_loss
        self._clients: list[Any] = []
        self._owners: NDArray[np.int32] | None = None
        if owners is not None:
            names, numbers = self._classes(as_numpy(owners, "owners"), "owners")
            self._clients = names.tolist()
            self._owners = numbers.astype(np.int32).flatten()

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._x0.flags.writeable = False

    @property
    def x0(self) -> Floats:
        """The parameters from which every run starts. Read-only."""
        return self._x0

    @property
    def rows(self) -> int:
        """The number of training rows."""
        return self._rows

    def __repr__(self) -> str:
        sizes = f"{self._x0.size:,} parameters, {self._rows:,} rows"
        return f"<{type(self).__name__} {self._name}: {sizes}>"

    @property
    def _lists_gradients(self) -> bool:
        """Whether gradients are sparse, and `_computer` returns a `ListingComputer`."""
        return False

    def _labels(self) -> Floats | None:
        return self._given_labels

    def _classes(self, array: NDArray[Any], keyword: str) -> tuple[Any, Any]:
        """The distinct values in order, and the index of each row's value."""
        if array.shape not in ((self._rows,), (self._rows, 1)):
            raise ValueError(
                f"{keyword}: found the shape {array.shape},"
                f" expected one {keyword[:-1]} for each of {self._rows} rows"
            )
        try:
            return np.unique(array, return_inverse=True)
        except TypeError:
            raise ValueError(
                f"{keyword}: found values that cannot be sorted, such as None next to text,"
                " expected numbers or names"
            ) from None

    def _checked_labels(self, labels: Any) -> Floats:
        array = as_numpy(labels, "labels")
        values, classes = self._classes(array, "labels")
        if values.dtype.kind == "f":
            distinct = np.unique(as_floats(values, "labels"))
            if len(distinct) == len(values) or not np.isfinite(values).all():
                return as_floats(array, "labels").flatten()
        # Replace labels by class numbers if they are names, or numbers that float32
        # cannot tell apart.
        return as_floats(classes, "labels").flatten()

    def _computer(self, *, is_alone: bool) -> Computer:
        """Makes a `Computer` for one thread. `is_alone`: no other thread computes."""
        return _FunctionComputer(self, is_alone=is_alone)

    def _during_job(self) -> contextlib.AbstractContextManager[None]:
        """A context around a whole call of train or staleness, on the caller's thread."""
        return contextlib.nullcontext()

    def _check_unchanged(self) -> None:
        """Raises if runs would no longer start from the same model."""

    def _explained(self, error: ValueError) -> ValueError | None:
        """A clearer error for one that a computation has raised, if there is one."""
        return None

    def _fingerprinted(self) -> object:
        """Everything that determines the results of a run, for the fingerprint."""
        return vars(self)

    def _averages_buffers(self) -> bool:
        return False

    def _begin_round(self, number: int, state: RunState) -> None:
        """Called before a worker's local steps, if the problem averages buffers."""

    def _notes(self) -> list[str]:
        """Notes on the problem, to print with the table."""
        return []

    def _snapshot(self, x: Floats, state: RunState) -> Snapshot | None:
        """The buffers that belong to a run's parameters, if the workers have any."""
        return None

    def _client_figures(self, x: Floats, snapshot: Snapshot | None) -> list[Figures]:
        """The metrics of each client, or an empty list."""
        if self._client_loss is None:
            return []
        point = _read_only(x.copy(), self._x0.shape)
        results = (self._client_loss(point, client) for client in self._clients)
        return [{} if r is None else _figures(r, "client_loss") for r in results]

    def _module(self) -> Any:
        """A PyTorch module whose trained parameters make up x."""
        import torch

        layers = torch.from_numpy(self._x0.flatten()).split(self._layer_sizes)
        shaped = layers if len(layers) > 1 else [layers[0].view(self._x0.shape)]
        return torch.nn.ParameterList(map(torch.nn.Parameter, shaped))

    def _model_at(self, x: Floats, snapshot: Snapshot | None) -> Any:
        raise ValueError("model needs a TorchProblem; use parameters")

    def _attached(self, x: Floats, gradient: Floats) -> WorkerModel:
        """Makes a worker's own model, whose parameters are views of these vectors."""
        raise ValueError("model needs a TorchProblem; use x and gradient")


class _FunctionComputer:
    def __init__(self, problem: Problem, *, is_alone: bool) -> None:
        self._problem, self._is_alone = problem, is_alone
        self._shape = problem.x0.shape
        # Pass only parameters without a default. One with a default, such as step=0.1,
        # means something else to the user.
        further = required_parameters(problem.gradient)[2:]
        self._wanted = [name for name in further if name in ("rank", "step", "seed")]

    def gradient(
        self, x: Floats, minibatch: Minibatch, out: Floats, state: RunState
    ) -> None:
        # Reseed at the first minibatch. Only the first run measures the time of a
        # gradient, and the random numbers used for that must not change its results.
        is_first = minibatch.step == 0 and minibatch.rank >= 0
        if is_first and self._is_alone and not state.has_loops:
            _randomness.seed_all(minibatch.seed)
        keywords = {name: getattr(minibatch, name) for name in self._wanted}
        # Pass a copy, because the run changes its x, and the user's code or JAX may
        # keep the array.
        point = _read_only(x.copy(), self._shape)
        result = self._problem.gradient(point, minibatch.indices, **keywords)
        array = as_numbers(result, "gradient")
        if array.shape != self._shape:
            raise ValueError(
                f"gradient: found the shape {array.shape}, expected {self._shape} like x0"
            )
        if array.dtype == np.float32:
            out[:] = array.reshape(-1)
        else:
            out[:] = as_floats(array, "gradient").reshape(-1)

    def figures(self, x: Floats, state: RunState, *, is_test: bool) -> Figures:
        test = self._problem.test
        keyword, function = (
            ("test", test) if is_test and test else ("loss", self._problem.loss)
        )
        return _figures(function(_read_only(x, self._shape)), keyword)

    def reset(self) -> None:
        pass


def _read_only(x: Floats, shape: tuple[int, ...]) -> Floats:
    x.flags.writeable = False
    return x.reshape(shape)


def _figures(result: Any, keyword: str) -> Figures:
    if not isinstance(result, Mapping):
        return {"loss": as_number(result, keyword)}
    if "loss" not in result:
        raise ValueError(
            f'{keyword}: found the keys {list(result)}, expected "loss" too'
        )
    return {str(k): as_number(v, f"{keyword}[{k!r}]") for k, v in result.items()}


def _initial(x0: Any) -> Floats:
    x = as_floats(x0, "x0").copy()
    if x.size == 0 or not np.isfinite(x).all():
        found = "no parameters" if x.size == 0 else "NaN or infinity"
        raise ValueError(f"x0: found {found}, expected finite numbers")
    x.flags.writeable = False
    return x


def _shapes(shapes: Iterable[Any] | None, x0: Floats) -> list[tuple[int, ...]]:
    if shapes is None:
        return [x0.shape]
    if isinstance(shapes, (Mapping, str)) or not isinstance(shapes, Iterable):
        raise ValueError(  # noqa: TRY004
            f"shapes: found {type(shapes).__name__}, expected a list with the shape of each layer"
        )
    checked = [
        tuple(as_count(extent, "shapes") for extent in np.atleast_1d(shape))
        for shape in shapes
    ]
    if (count := sum(map(math.prod, checked))) != x0.size:
        raise ValueError(
            f"shapes: found {count} parameters, expected {x0.size} like x0"
        )
    return checked
