"""Trains your own model with asynchronous, compressed or decentralized SGD.

    runs = relaxed_sgd.train(problem, algorithm=["asgd", "diloco"], workers=16, clock="virtual")

The algorithms run in a compiled library. Python computes gradients and losses, and runs
your own optimizers, codecs and algorithms.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING

# Import this module at once, because under MPI an exception before the first call must
# still end the other processes.
from ._processes import process

if TYPE_CHECKING:
    from ._codec import Codec, ErrorFeedback
    from ._data.model import Model
    from ._keywords import keywords
    from ._own.algorithm import Algorithm
    from ._own.worker import Worker
    from ._point import Point
    from ._problem import Problem
    from ._runs import Run, Runs
    from ._studies.bench import Benchmark, bench
    from ._studies.catalog import algorithms, codecs
    from ._studies.recorder import Recorder
    from ._studies.saved import load
    from ._torch_problem import TorchProblem
    from ._verbs import staleness, train

    __version__: str

__all__ = [
    "Algorithm",
    "Benchmark",
    "Codec",
    "ErrorFeedback",
    "Model",
    "Point",
    "Problem",
    "Recorder",
    "Run",
    "Runs",
    "TorchProblem",
    "Worker",
    "algorithms",
    "bench",
    "codecs",
    "keywords",
    "load",
    "process",
    "staleness",
    "train",
]

# Modules are imported at their first use, so that the command `relaxed` starts without
# numpy and the threads of its BLAS.
_MODULES = {
    "Algorithm": "_own.algorithm",
    "Benchmark": "_studies.bench",
    "Codec": "_codec",
    "ErrorFeedback": "_codec",
    "Model": "_data.model",
    "Point": "_point",
    "Problem": "_problem",
    "Recorder": "_studies.recorder",
    "Run": "_runs",
    "Runs": "_runs",
    "TorchProblem": "_torch_problem",
    "Worker": "_own.worker",
    "algorithms": "_studies.catalog",
    "bench": "_studies.bench",
    "codecs": "_studies.catalog",
    "keywords": "_keywords",
    "load": "_studies.saved",
    "staleness": "_verbs",
    "train": "_verbs",
}

if not TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        if name == "__version__":
            from ._library import description

            return description()["version"]
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(importlib.import_module(f".{_MODULES[name]}", __name__), name)

    def __dir__() -> list[str]:
        return [*__all__, "__version__"]
