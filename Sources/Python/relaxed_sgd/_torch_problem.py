"""Describes a PyTorch model as a Problem. Importing this file does not import PyTorch."""

from __future__ import annotations

import contextlib
import functools
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Literal

from ._arrays import Floats, as_count
from ._computer import SHARED, Computer, Figures, RunState, Snapshot, WorkerModel
from ._problem import Problem

if TYPE_CHECKING:
    import torch


class TorchProblem(Problem):
    """A PyTorch model with its loss and its data.

    Every run starts from the parameters that the model has now. Runs use copies of the
    modules, so the model stays as it is until `Run.load_into`. The copies share its frozen
    parameters, so changing those later is an error.

    Hooks run as in a plain loop. Layers in `eval()` mode stay in it, if the model as a
    whole is in training mode. Unused parameters have the gradient 0, so weight decay
    still shrinks them. Dropout and augmentation get a seed for each minibatch.

    With sparse gradients, as from `EmbeddingBag(sparse=True)`, a step of hogwild costs only
    its rows of the table. The model then reads the shared parameters while others write them.

    Accuracy is reported if the loss makes exactly one call to a classification loss of
    PyTorch, and the targets are classes.

    If a batch is split, a loss function of your own is called once on the joined outputs,
    which may have at most 8,192 rows and 2^26 numbers. Other losses are averaged over the
    parts, weighted by their targets without padding.

    Args:
        model: Its trained parameters must be float32 on the CPU.
        loss: `loss(output, target)` returns the mean loss of a minibatch. With None, the
            model gets the targets, too, and returns the loss or an output with `.loss`.
        train: A map-style data set, or a tuple or dict of tensors. A row is
            `(input, target)`, or a dict of the model's keywords with "labels". Rows may have
            several inputs, and an input that is a dict becomes keywords.
        test: Test rows in the same form. Default: all of `client_tests`.
        clients: In the place of `train`: a list or a dict with a data set for each client.
            Each client becomes a worker.
        client_tests: A test set for each client, for `Run.clients`. It may be empty or None.
        buffers: Where BatchNorm's statistics come from: the "average" of the workers', each
            client's own ("local"), or an estimate from "pooled" rows. Default: "average" with
            `clients`, otherwise "pooled".
        metrics: Further figures by name. `function(output, target)` gets all evaluated rows.
            A function with one parameter, such as `math.exp`, gets the loss.
        labels: A label for each training row, for the keyword `partition`. Default: the
            targets.
        collate: Makes a minibatch of a list of rows, as DataLoader's `collate_fn` does.
        drop_last: Skip the rows at the end of a worker's pass that do not fill a minibatch.
        max_rows: The most rows in one forward pass. Larger minibatches are split.
            Default: 1,024.
        eval_batch_size: The same for evaluations. Default: 256, at most `max_rows`, and
            fewer if that would take much memory.
        step_size: The default step size. Without it, short trials find one.
        name: The name in tables and records. Default: that of the model's class.
    """

    def __init__(
        self,
        model: torch.nn.Module,
        loss: Callable[[Any, Any], Any] | None = None,
        train: Any = None,
        *,
        test: Any = None,
        clients: Iterable[Any] | Mapping[Any, Any] | None = None,
        client_tests: Iterable[Any] | Mapping[Any, Any] | None = None,
        buffers: Literal["average", "local", "pooled"] | None = None,
        metrics: Mapping[str, Callable[..., Any]] | None = None,
        labels: Any = None,
        collate: Callable[[list[Any]], Any] | None = None,
        drop_last: bool = False,
        max_rows: int = 1024,
        eval_batch_size: int | None = None,
        step_size: float | None = None,
        name: str | None = None,
    ) -> None:
        from ._torch.computer import gradient_at
        from ._torch.evaluation import check_metrics
        from ._torch.loss import Task
        from ._torch.objective import Objective
        from ._torch.rows import ClientRows, Rows

        def read(dataset: Any, keyword: str, *, is_optional: bool = False) -> Rows:
            given = [] if is_optional and dataset is None else dataset
            rows = Rows(given, keyword, collate, has_loss=loss is not None)
            if rows.count == 0 and not is_optional:
                raise ValueError(f"{keyword}: found no rows, expected at least one")
            return rows

        if (train is None) == (clients is None):
            raise ValueError("train or clients is required, but not both")
        own, tests = (
            _by_name(clients, "clients"),
            _by_name(client_tests, "client_tests"),
        )
        if tests and tests.keys() != own.keys():
            raise ValueError(
                f"client_tests: found {len(tests)} data sets, expected one for each of the"
                f" {len(own)} clients, under the same names"
            )
        task = Task(loss)
        joined = [
            ClientRows(
                [
                    read(sets[key], f"{keyword}[{key!r}]", is_optional=sets is tests)
                    for key in own
                ]
            )
            if sets
            else None
            for sets, keyword in ((own, "clients"), (tests, "client_tests"))
        ]
        if joined[1] is not None and joined[1].count == 0:
            raise ValueError("client_tests: found no rows, expected at least one")
        most = as_count(max_rows, "max_rows")
        self._objective = objective = Objective(
            model,
            task,
            joined[0] or read(train, "train"),
            joined[1] if test is None else read(test, "test"),
            client_tests=() if joined[1] is None else joined[1].clients,
            max_rows=most,
            evaluation_rows=None
            if eval_batch_size is None
            else as_count(eval_batch_size, "eval_batch_size"),
            metrics=check_metrics(metrics or {}),
            buffer_rule=buffers or ("average" if own else "pooled"),
        )
        super().__init__(
            objective.x0,
            rows=objective.train.count,
            gradient=functools.partial(gradient_at, objective),
            loss=objective.train_figures,
            test=None if objective.test is None else objective.test_figures,
            test_rows=None if objective.test is None else objective.test.count,
            labels=labels,
            owners=None if joined[0] is None else joined[0].owners,
            drop_last=drop_last,
            shapes=objective.shapes,
            # The library must never split a minibatch, because it would weight the
            # parts by their rows.
            max_rows=1 << 62,
            step_size=step_size,
            name=type(model).__name__ if name is None else name,
        )
        # A view saves a copy of the model.
        self._x0 = objective.x0.view()
        self._x0.flags.writeable = False
        self._clients = list(own)
        self._found_labels = self._given_labels

    def load(
        self, parameters: Any, model: torch.nn.Module, *, client: Any = None
    ) -> None:
        """Writes the parameters of a run, and its buffers, into the model.

        Args:
            parameters: A `Run`, or a flat vector, for which buffers are estimated
                from the training rows.
            model: A model with the same architecture.
            client: With `buffers="local"`: the client whose buffers to take. Default: their
                average.
        """
        if client is not None and client not in self._clients:
            raise ValueError(f"client: found {client!r}, expected one of the clients")
        self._objective.load(
            getattr(parameters, "parameters", parameters),
            model,
            getattr(parameters, "_snapshot", None),
            SHARED if client is None else self._clients.index(client),
        )

    @property
    def _lists_gradients(self) -> bool:
        return bool(self._objective.tables)

    def _labels(self) -> Floats | None:
        # Targets that are sequences or vectors give no labels. That is fine for the
        # partitions "iid" and "consecutive".
        if (
            self._found_labels is None
            and (found := self._objective.labels()) is not None
        ):
            self._found_labels = self._checked_labels(found)
        return self._found_labels

    def _fingerprinted(self) -> object:
        own = self._given_labels, self._clients, self._drops_last, self._step_size
        return self._objective, own

    def _averages_buffers(self) -> bool:
        return self._objective.averages_buffers

    def _begin_round(self, number: int, state: RunState) -> None:
        if number > state.round and self._averages_buffers():
            state.round, state.common = number, self._objective.snapshot(state)[SHARED]
            state.workers = {}

    def _computer(self, *, is_alone: bool) -> Computer:
        from ._torch.computer import TorchComputer

        return TorchComputer(self._objective, is_alone=is_alone)

    @contextlib.contextmanager
    def _during_job(self) -> Iterator[None]:
        import torch

        # Disable the autocast cache. Inside the caller's autocast, it would keep the
        # initial weights for all steps.
        had_cache = torch.is_autocast_cache_enabled()
        torch.set_autocast_cache_enabled(False)
        try:
            with torch.inference_mode(False), self._objective.during_job():
                yield
        finally:
            torch.set_autocast_cache_enabled(had_cache)

    def _check_unchanged(self) -> None:
        self._objective.frozen.check()

    def _explained(self, error: ValueError) -> ValueError | None:
        frames = traceback.extract_tb(error.__traceback__)
        if frames[-1].name != "_verify_batch_size":
            return None
        return ValueError(
            "batch_size: found a minibatch of one row, expected at least two for BatchNorm."
            " Causes are batch_size=1 (the default of asgd), a worker with one row, and one"
            " row left over by max_rows, or by local-epochs without drop_last=True."
            " GroupNorm and LayerNorm take any size"
        )

    def _notes(self) -> list[str]:
        return self._objective.notes

    def _snapshot(self, x: Floats, state: RunState) -> Snapshot | None:
        if not self._objective.tracked:
            return None
        # An interrupted run has not evaluated its last model.
        return state.snapshot_at(x) or self._objective.snapshot(state)

    def _client_figures(self, x: Floats, snapshot: Snapshot | None) -> list[Figures]:
        with self._during_job():
            return self._objective.client_figures(x, snapshot)

    def _module(self) -> Any:
        return self._objective.template.model

    def _model_at(self, x: Floats, snapshot: Snapshot | None) -> Any:
        return self._objective.finished_model(x, snapshot)

    def _attached(self, x: Floats, gradient: Floats) -> WorkerModel:
        from ._torch.computer import TorchComputer
        from ._torch.worker_model import TorchWorkerModel

        return TorchWorkerModel(
            TorchComputer(self._objective, is_alone=True), x, gradient
        )


def _by_name(sets: Any, keyword: str) -> dict[Any, Any]:
    if sets is None:
        return {}
    is_list = isinstance(sets, (list, tuple, Mapping, Iterator))
    named = (
        dict(sets if isinstance(sets, Mapping) else enumerate(sets)) if is_list else {}
    )
    if not named:
        raise ValueError(
            f"{keyword}: found {'none' if is_list else type(sets).__name__},"
            " expected a list or a dict of data sets"
        )
    return named
