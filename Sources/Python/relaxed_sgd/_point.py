"""Shows the evaluations of a run to the user's callback."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ._arrays import Floats


class Point(Mapping[str, Any]):
    """One evaluation. It is a mapping with the keys of a record's point, and the metrics.

    Attributes:
        run: The index of the run in the results.
        algorithm: The run's algorithm.
        parameters: The model that was evaluated.
    """

    def __init__(
        self, described: dict[str, Any], parameters: Floats, model: Callable[[], Any]
    ) -> None:
        self.run: int = described["run"]
        self.algorithm: str = described["algorithm"]
        self.parameters = parameters
        self._figures = flattened(described["point"])
        self._model = model

    @functools.cached_property
    def model(self) -> Any:
        """A copy of the PyTorch model at `parameters`, in evaluation mode."""
        return self._model()

    def __getitem__(self, key: str) -> Any:
        return self._figures[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._figures)

    def __len__(self) -> int:
        return len(self._figures)

    def __repr__(self) -> str:
        return f"<Point of {self.algorithm}: {self._figures}>"


def flattened(point: Mapping[str, Any]) -> dict[str, Any]:
    """A record's point as one dict, with the metrics under `figures` moved up."""
    own = {key: value for key, value in point.items() if key != "figures"}
    return {**(point.get("figures") or {}), **own}
