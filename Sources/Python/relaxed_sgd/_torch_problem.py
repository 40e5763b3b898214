"""Describes a PyTorch model as a Problem. Importing this file does not import PyTorch."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from ._arrays import Floats, as_count
from ._computer import Computer
from ._problem import Loader, Problem

if TYPE_CHECKING:
    import torch


class TorchProblem(Problem):
    """A PyTorch model with its loss and its data.

    Every run starts from the parameters that the model has now. Runs use copies of the
    modules, so the model stays as it is until `Run.load_into`.

    Args:
        model: Its trained parameters must be float32 on the CPU.
        loss: `loss(output, target)` returns the mean loss of a minibatch.
        train: A map-style data set of `(input, target)` rows, or a pair of tensors. Rows
            may have several inputs, and an input that is a dict becomes keywords.
        test: Test rows in the same form.
        labels: A label for each training row, for the keyword `partition`. Default: the
            targets.
        collate: Makes a minibatch of a list of rows, as DataLoader's `collate_fn` does.
        max_rows: The most rows in one forward pass. Larger minibatches are split.
        step_size: The step size "auto". Default: 0.1.
        name: The name in tables and records. Default: that of the model's class.
    """

    def __init__(
        self,
        model: torch.nn.Module,
        loss: Callable[[Any, Any], Any],
        train: Any,
        *,
        test: Any = None,
        labels: Any = None,
        collate: Callable[[list[Any]], Any] | None = None,
        max_rows: int = 1024,
        step_size: float | None = None,
        name: str | None = None,
    ) -> None:
        from ._torch_objective import Objective
        from ._torch_rows import Rows

        self._objective = objective = Objective(
            model,
            loss,
            Rows(train, "train", collate),
            None if test is None else Rows(test, "test", collate),
            as_count(max_rows, "max_rows"),
        )
        super().__init__(
            objective.x0,
            rows=objective.train.count,
            gradient=objective.gradient,
            loss=objective.train_figures,
            test=None if objective.test is None else objective.test_figures,
            test_rows=None if objective.test is None else objective.test.count,
            labels=labels,
            shapes=objective.sizes,
            max_rows=max_rows,
            step_size=step_size,
            name=type(model).__name__ if name is None else name,
        )

    def load(self, parameters: Any, model: torch.nn.Module) -> None:
        """Writes a flat vector of parameters, and buffers that suit it, into the model."""
        self._objective.load(parameters, model)

    def _labels(self) -> Floats | None:
        if self._given_labels is None:
            targets = self._objective.labels()
            # Sequences and vectors are no labels, but "iid" and "consecutive" need none.
            if tuple(targets.shape[1:]) in ((), (1,)):
                self._given_labels = self._checked_labels(targets)
        return self._given_labels

    def _computer(self, *, is_alone: bool) -> Computer:
        return self._objective.computer(is_alone=is_alone)

    @contextlib.contextmanager
    def _during_job(self) -> Iterator[None]:
        import torch

        # Inside of the caller's autocast, the cache would keep the first weights for all steps.
        had_cache = torch.is_autocast_cache_enabled()
        torch.set_autocast_cache_enabled(False)
        try:
            with torch.inference_mode(False), self._objective.during_job():
                yield
        finally:
            torch.set_autocast_cache_enabled(had_cache)

    def _explained(self, error: ValueError) -> ValueError | None:
        if not str(error).startswith("Expected more than 1 value per channel"):
            return None
        return ValueError(
            "batch_size: found a minibatch of one row, expected at least two for BatchNorm."
            " Causes are batch_size=1 (the default of asgd), a worker with one row, and one"
            " row left over by local-epochs or max_rows. GroupNorm and LayerNorm take any size"
        )

    def _on_worker_thread(self) -> None:
        self._objective.on_worker_thread()

    def _loader(self) -> Loader:
        return self.load
