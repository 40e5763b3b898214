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
    step: float
    order: str = "shuffled"
    algorithm: str = "asgd"
    is_virtual: bool = True
    # How many times as long as the others worker 0 takes for a gradient.
    slowdown: int = 1

    @property
    def name(self) -> str:
        place = "virtual" if self.is_virtual else "cores"
        straggler = ", straggler" if self.slowdown > 1 else ""
        return (
            f"{self.algorithm} {place} {self.workers}: {self.rows.name},"
            f" step {self.step}{straggler}"
        )


def all_studies() -> list[Study]:
    random = np.random.default_rng(1)
    features = random.normal(size=(ROWS, 16)).round(3)
    scores = features @ random.normal(size=16)
    noise = random.normal(size=ROWS)
    regression = Rows("regression", "squared", features, (scores + noise / 10).round(3))
    separable = Rows("separable", "logistic", features, np.sign(scores))
    # The last feature is an intercept, which a sorted file pulls to and fro.
    with_one = np.column_stack([features[:, :15], np.ones(ROWS)])
    noisy = Rows("noisy", "logistic", with_one, np.sign(scores + 6 * noise))
    disjoint = Rows("disjoint", "logistic", np.eye(ROWS), np.sign(noise))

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
        *(Study(regression, 32, step) for step in (0.01, 0.025, 0.031)),
        *(Study(regression, 8, step) for step in (0.02, 0.04)),
        *(Study(regression.by_label(), n, 0.002, "sequential") for n in (2, 8)),
        *(Study(noisy.by_label(), 2, step, "sequential") for step in (0.003, 0.02)),
        *(Study(separable, 32, step) for step in (0.3, 3)),
        *(Study(noisy, 8, step) for step in (0.003, 0.1)),
        *(Study(regression, 8, step, slowdown=10) for step in (0.002, 0.05)),
        *(Study(regression, 32, step, slowdown=4) for step in (0.002, 0.025)),
        Study(disjoint, 32, 4),
        *on_both_clocks(is_virtual=False),
        *(racing(disjoint, n, step, "shuffled") for n in (8, 32) for step in (0.1, 4)),
        *(racing(disjoint.by_label(), n, 1, "sequential") for n in (8, 32)),
    ]
