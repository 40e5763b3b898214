"""The studies that `check` judges, and their rows."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float64]

EPOCHS = 2
# All worker counts divide this number.
ROWS = 2048


@dataclass
class Rows:
    name: str
    objective: str
    features: Floats
    labels: Floats

    def write(self, path: Path) -> None:
        with path.open("w") as file:
            for label, row in zip(self.labels, self.features, strict=True):
                pairs = (f"{j + 1}:{row[j]:g}" for j in np.flatnonzero(row))
                print(f"{label:g}", *pairs, file=file)

    def by_label(self) -> "Rows":
        order = np.argsort(self.labels, kind="stable")
        name = f"sorted {self.name}"
        return Rows(name, self.objective, self.features[order], self.labels[order])


@dataclass
class Study:
    rows: Rows
    workers: int
    # None stands for the command's default.
    step: float | None = None
    order: str | None = None
    algorithm: str = "asgd"
    is_virtual: bool = True
    # How many times as long as the others worker 0 takes for a gradient.
    slowdown: int = 1
    # Further options. Without `--epochs`, the command chooses the length.
    options: str = f"--epochs {EPOCHS}"
    # Whether the linear model is one of PyTorch.
    is_torch: bool = False

    @property
    def name(self) -> str:
        place = "virtual" if self.is_virtual else "cores"
        details = [
            self.rows.name,
            f"step {self.step or 'default'}",
            self.order or "default order",
            "straggler" * (self.slowdown > 1),
            "PyTorch" * self.is_torch,
            self.options * (self.options != Study.options),
        ]
        joined = ", ".join(filter(None, details))
        return f"{self.algorithm} {place} {self.workers}: {joined}"


def all_rows() -> tuple[Rows, Rows, Rows, Rows]:
    random = np.random.default_rng(1)
    features = random.normal(size=(ROWS, 16)).round(3)
    scores = features @ random.normal(size=16)
    noise = random.normal(size=ROWS)
    # The last feature is an intercept, which a sorted file pulls to and fro.
    with_one = np.column_stack([features[:, :15], np.ones(ROWS)])
    return (
        Rows("regression", "squared", features, (scores + noise / 10).round(3)),
        Rows("separable", "logistic", features, np.sign(scores)),
        Rows("noisy", "logistic", with_one, np.sign(scores + 6 * noise)),
        Rows("disjoint", "logistic", np.eye(ROWS), np.sign(noise)),
    )


def with_defaults() -> list[Study]:
    """Studies with the default order of the rows, and many with the default step."""
    regression, separable, noisy, disjoint = all_rows()
    long = "--epochs 40 --evaluations-per-epoch 10"
    return [
        *(Study(regression, n, options="") for n in (8, 128)),
        *(Study(rows, 128, options="") for rows in (separable, noisy)),
        *(Study(regression, n, options="--epochs 1") for n in (32, 256)),
        *(Study(regression, 32, step) for step in (0.002, 0.02, 0.029, 0.06)),
        Study(regression.by_label(), 128, 0.005),
        Study(disjoint, 128, 4, options="--epochs 1"),
        Study(regression, 8, 0.05, options=f"{long} --target-loss 0.012"),
        Study(regression, 32, 0.025, options=f"{long} --target-loss 0.012"),
        Study(regression, 32, 0.02, options=f"{long} --target-loss 0.02"),
        Study(regression, 32, 0.02, options="--epochs 40 --max-seconds 0.13"),
        Study(regression, 8, 0.06, is_virtual=False, options="--budget 10ms"),
        Study(regression, 32, is_virtual=False, options="--budget 50ms"),
        Study(regression, 32, 0.06, algorithm="asgd:step=inverse"),
        Study(separable, 32, 0.3, algorithm="asgd:step=inverse"),
        *(Study(regression, 32, s, algorithm="ssp") for s in (None, 0.025)),
        *(Study(regression, 32, s, algorithm="dc-asgd") for s in (None, 0.025)),
        *(
            Study(regression, 8, step, algorithm="ringmaster-asgd", slowdown=10)
            for step in (0.002, 0.06)
        ),
        *(Study(separable, n, 0.05, algorithm="local-sgd") for n in (4, 32)),
        *(Study(regression, 32, step, is_torch=True) for step in (0.002, 0.025)),
    ]


def for_coverage() -> list[Study]:
    """Studies whose intervals are counted over many seeds."""
    regression, separable, _, _ = all_rows()
    one = "--epochs 1"
    return [
        Study(regression, 32, 0.02, options=one),
        Study(regression, 128, options=one),
        Study(regression, 8, 0.002, options=one),
        Study(separable, 128, 0.1, options=one),
    ]


def for_rows_needed() -> list[tuple[Study, float]]:
    """Studies with tuned step sizes, each with its target."""
    regression, separable, _, _ = all_rows()
    cases = [
        *((regression, n, 0.3) for n in (8, 32)),
        *((separable, n, 0.2) for n in (16, 128)),
    ]
    return [
        (Study(rows, n, options=f"--epochs 2 --repeats 2 --target-loss {loss}"), loss)
        for rows, n, loss in cases
    ]


def never_sooner() -> list[Study]:
    """Studies whose second worker is so slow that it adds next to nothing."""
    regression, separable, noisy, _ = all_rows()
    cases = (regression, None), (regression, 0.01), (separable, None), (noisy, None)
    options = "--epochs 1 --repeats 2"
    return [
        Study(rows, 2, step, slowdown=1000, options=options) for rows, step in cases
    ]


def all_studies() -> list[Study]:
    regression, separable, noisy, disjoint = all_rows()

    def on_both_clocks(is_virtual: bool) -> list[Study]:
        def study(rows: Rows, workers: int, step: float, order: str) -> Study:
            return Study(rows, workers, step, order, is_virtual=is_virtual)

        steps = {8: (0.002, 0.06, 0.2), 32: (0.002, 0.02, 0.029, 0.06)}
        return [
            *(study(regression, n, s, "shuffled") for n in steps for s in steps[n]),
            *(study(noisy.by_label(), n, 0.003, "sequential") for n in steps),
            *(study(separable, n, 0.01, "shuffled") for n in steps),
            study(noisy, 32, 0.2, "shuffled"),
        ]

    def racing(rows: Rows, workers: int, step: float, order: str) -> Study:
        return Study(rows, workers, step, order, "hogwild", is_virtual=False)

    return [
        *on_both_clocks(is_virtual=True),
        *(Study(regression, 32, step, "shuffled") for step in (0.01, 0.025, 0.031)),
        *(Study(regression, 8, step, "shuffled") for step in (0.02, 0.04)),
        *(Study(regression.by_label(), n, 0.002, "sequential") for n in (2, 8)),
        *(Study(noisy.by_label(), 2, step, "sequential") for step in (0.003, 0.02)),
        *(Study(separable, 32, step, "shuffled") for step in (0.3, 3)),
        *(Study(noisy, 8, step, "shuffled") for step in (0.003, 0.1)),
        *(Study(regression, 8, s, "shuffled", slowdown=10) for s in (0.002, 0.05)),
        *(Study(regression, 32, s, "shuffled", slowdown=4) for s in (0.002, 0.025)),
        Study(disjoint, 32, 4, "shuffled"),
        *on_both_clocks(is_virtual=False),
        *(racing(disjoint, n, step, "shuffled") for n in (8, 32) for step in (0.1, 4)),
        *(racing(disjoint.by_label(), n, 1, "sequential") for n in (8, 32)),
        *with_defaults(),
    ]
