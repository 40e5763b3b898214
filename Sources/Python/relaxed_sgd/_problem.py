"""Describes a model by functions that compute its gradient and its loss."""

from __future__ import annotations

import contextlib
import inspect
import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np

from ._arrays import Floats, as_count, as_floats, as_numbers, as_numpy
from ._computer import Computer, Figures, Minibatch

Loader = Callable[[Floats, Any], None]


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
        loss: `loss(x)` returns the mean loss over all training rows: a number, or a dict
            with "loss" and other figures, such as "accuracy".
        test: The same for the test rows.
        test_rows: The number of test rows. Required with `test`.
        labels: A label for each training row, for the keyword `partition`.
        shapes: The shape of each layer, in the order of x, for `lars`, `layerwise` and
            `overlap`.
        max_rows: The most rows in one call of `gradient`. Default: no limit.
        step_size: The step size "auto", ideally 1/L. Default: 0.1.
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
        self._layer_sizes = _sizes(shapes, self._x0.size)
        self._max_rows = 0 if max_rows is None else as_count(max_rows, "max_rows")
        self._step_size = 0.0 if step_size is None else _number(step_size, "step_size")
        if step_size is not None and not 0 < self._step_size < math.inf:
            raise ValueError(f"step_size: found {step_size}, expected a number above 0")
        self._name = str(name)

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

    def _labels(self) -> Floats | None:
        return self._given_labels

    def _checked_labels(self, labels: Any) -> Floats:
        array = as_numpy(labels, "labels")
        if array.shape not in ((self._rows,), (self._rows, 1)):
            raise ValueError(
                f"labels: found the shape {array.shape},"
                f" expected one label for each of {self._rows} rows"
            )
        try:
            values, classes = np.unique(array, return_inverse=True)
        except TypeError:
            raise ValueError(
                "labels: found values that cannot be sorted, such as None next to text,"
                " expected numbers or names"
            ) from None
        if values.dtype.kind == "f":
            distinct = np.unique(as_floats(values, "labels"))
            if len(distinct) == len(values) or not np.isfinite(values).all():
                return as_floats(array, "labels").flatten()
        # Names, and numbers that float32 cannot tell apart, become classes.
        return as_floats(classes, "labels").flatten()

    def _computer(self, *, is_alone: bool) -> Computer:
        """A computer for one thread. `is_alone` says that no other thread computes."""
        return _FunctionComputer(self)

    def _during_job(self) -> contextlib.AbstractContextManager[None]:
        """Surrounds all computations of a call of train or staleness, on its thread."""
        return contextlib.nullcontext()

    def _explained(self, error: ValueError) -> ValueError | None:
        """A clearer error for one that a computation has raised, if there is one."""
        return None

    def _on_worker_thread(self) -> None:
        """Prepares a thread that serves one worker."""

    def _loader(self) -> Loader | None:
        """Writes parameters into a model, if the problem has one."""
        return None


class _FunctionComputer:
    def __init__(self, problem: Problem) -> None:
        self._problem = problem
        self._shape = problem.x0.shape
        self._wanted = _wanted_keywords(problem.gradient)

    def gradient(self, x: Floats, minibatch: Minibatch, out: Floats) -> None:
        keywords = {name: getattr(minibatch, name) for name in self._wanted}
        # A copy, because the run changes its x. A list of iterates, or JAX, may keep theirs.
        point = self._shaped(x.copy())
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

    def figures(self, x: Floats, *, is_test: bool) -> Figures:
        test = self._problem.test
        keyword, function = (
            ("test", test) if is_test and test else ("loss", self._problem.loss)
        )
        result = function(self._shaped(x))
        if not isinstance(result, Mapping):
            return {"loss": _number(result, keyword)}
        if "loss" not in result:
            raise ValueError(
                f'{keyword}: found the keys {list(result)}, expected "loss" too'
            )
        return {str(k): _number(v, f"{keyword}[{k!r}]") for k, v in result.items()}

    def reset(self) -> None:
        pass

    def _shaped(self, x: Floats) -> Floats:
        x.flags.writeable = False
        return x.reshape(self._shape)


def _initial(x0: Any) -> Floats:
    x = as_floats(x0, "x0").copy()
    if x.size == 0 or not np.isfinite(x).all():
        found = "no parameters" if x.size == 0 else "NaN or infinity"
        raise ValueError(f"x0: found {found}, expected finite numbers")
    x.flags.writeable = False
    return x


def _number(value: Any, keyword: str) -> float:
    array = as_numbers(value, keyword)
    if array.size != 1:
        raise ValueError(
            f"{keyword}: found the shape {array.shape}, expected one number"
        )
    return float(array.item())


def _sizes(shapes: Iterable[Any] | None, count: int) -> list[int]:
    if shapes is None:
        return [count]
    if isinstance(shapes, (Mapping, str)) or not isinstance(shapes, Iterable):
        raise ValueError(  # noqa: TRY004
            f"shapes: found {type(shapes).__name__}, expected a list with the shape of each layer"
        )
    sizes = [
        math.prod(as_count(extent, "shapes") for extent in np.atleast_1d(shape))
        for shape in shapes
    ]
    if sum(sizes) != count:
        raise ValueError(
            f"shapes: found {sum(sizes)} parameters, expected {count} like x0"
        )
    return sizes


def _wanted_keywords(function: Callable[..., Any]) -> list[str]:
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except ValueError:
        # Compiled functions may have no signature.
        return []
    # A parameter with a default, such as step=0.1, has a meaning of the user's own.
    required = [p.name for p in parameters[2:] if p.default is p.empty]
    return [name for name in required if name in ("rank", "step", "seed")]
