"""The kinds of data. Each is a function from a seeded generator to a `Data`."""

import csv
import gzip
import io
import os
import zlib
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from scipy import sparse
from scipy.special import expit
from sklearn.datasets import load_svmlight_files
from sklearn.feature_extraction.text import TfidfTransformer

Array = NDArray[Any]
Matrix = Any  # an array, or compressed sparse rows
Task = Literal["squared", "logistic", "hinge", "softmax", "ratings"]
REAL = Path(
    os.environ.get("RELAXED_DATA")
    or Path(__file__).resolve().parents[3] / "Sources/C/CBundledData/Resources"
)
ROWS = 25_000
SPARSE_ROWS = 50_000
HIDDEN = 32


@dataclass(frozen=True)
class Data:
    """Training rows, followed by test rows. Sparse `x` is written as LIBSVM, and dense `x` as CSV. Classes count from 0."""

    task: Task
    x: Matrix
    y: Array
    categories: list[Array] = field(
        default_factory=list
    )  # further columns of a table, as codes; for ratings, users and items
    network: bool = False
    test_rows: int | None = None  # by default a fifth
    needs_penalty: bool = (
        False  # whether SGD without a penalty stays clearly below the reference
    )

    @property
    def cut(self) -> int:
        return len(self.y) - (self.test_rows or len(self.y) // 5)

    def write(self, folder: Path) -> tuple[Path, Path]:
        """Writes the training file and the test file."""
        ending, header, lines = (
            ("libsvm", [], self.libsvm())
            if sparse.issparse(self.x)
            else ("csv", *self.table())
        )
        train, test = folder / f"train.{ending}", folder / f"test.{ending}"
        train.write_text("\n".join([*header, *lines[: self.cut], ""]))
        test.write_text("\n".join([*header, *lines[self.cut :], ""]))
        return train, test

    def libsvm(self) -> list[str]:
        x = self.x.sorted_indices()
        entries = [
            f"{j + 1}:{value:.6g}"
            for j, value in zip(x.indices.tolist(), x.data.tolist())
        ]
        return [
            " ".join([f"{label:.7g}", *entries[a:b]])
            for label, a, b in zip(self.y.tolist(), x.indptr, x.indptr[1:])
        ]

    def table(self) -> tuple[list[str], list[str]]:
        columns = {
            f"x{j}": [f"{value:.6g}" for value in column]
            for j, column in enumerate(self.x.T.tolist())
        }
        columns |= {
            f"c{j}": [f"k{code}" for code in codes.tolist()]
            for j, codes in enumerate(self.categories)
        }
        columns["y"] = [f"{label:.7g}" for label in self.y.tolist()]
        return [
            "user,item,rating" if self.task == "ratings" else ",".join(columns)
        ], list(map(",".join, zip(*columns.values())))

    def options(self) -> list[str]:
        """The options that say what the task is. None says how to solve it."""
        if self.task == "ratings":
            return ["--format", "ratings"]
        words = [] if sparse.issparse(self.x) else ["--label", "y"]
        return (
            words
            + ["--objective", "hinge"] * (self.task == "hinge")
            + ["--hidden", str(HIDDEN)] * self.network
        )


Kind = Callable[[Generator], Data]
KINDS: dict[str, Kind] = {}


def kind(function: Kind) -> Kind:
    KINDS[function.__name__.replace("_", "-")] = function
    return function


def make(name: str, seed: int) -> Data:
    """NAME and NAME-svm get the same rows."""
    return KINDS[name](
        np.random.default_rng([seed, zlib.crc32(name.removesuffix("-svm").encode())])
    )


def also_as_libsvm(function: Kind) -> Kind:
    def converted(r: Generator) -> Data:
        data = function(r)
        return replace(
            data,
            x=sparse.hstack(
                [sparse.csr_matrix(data.x), *map(one_hot, data.categories)], "csr"
            ),
            categories=[],
        )

    converted.__name__ = function.__name__ + "_svm"
    kind(converted)
    return function


def one_hot(codes: Array) -> Matrix:
    return sparse.csr_matrix((np.ones(len(codes)), codes, np.arange(len(codes) + 1)))


def zipf(r: Generator, values: int, count: int, power: float = 1) -> Array:
    weights = np.arange(1.0, values + 1) ** -power
    return r.choice(values, count, p=weights / weights.sum())


def signal(r: Generator, x: Matrix) -> Array:
    """A random linear function of the rows, with mean 0 and standard deviation 1."""
    scores = x @ r.normal(size=x.shape[1])
    return np.asarray((scores - scores.mean()) / scores.std())


def noisy(r: Generator, scores: Array) -> Array:
    return scores + 0.5 * r.normal(size=len(scores))


def coins(r: Generator, logits: Array) -> Array:
    return np.asarray(r.random(len(logits)) < expit(logits), dtype=int)


def fields(r: Generator, rows: int) -> Matrix:
    """Ten one-hot columns with 3 to 3,000 values."""
    return sparse.hstack(
        [
            one_hot(zipf(r, size, rows))
            for size in (3, 7, 12, 24, 50, 100, 200, 500, 1000, 3000)
        ],
        "csr",
    )


def documents(
    r: Generator, labels: Array, lengths: Array, words: int, topical: float
) -> Matrix:
    """Word counts. The share `topical` of a document's words comes from the vocabulary of its class."""
    rows = np.repeat(np.arange(len(labels)), lengths)
    vocabularies = r.integers(20, words, (labels.max() + 1, 300))
    own = vocabularies[labels[rows], zipf(r, 300, len(rows), 0.7)]
    columns = np.where(r.random(len(rows)) < topical, own, zipf(r, words, len(rows)))
    return sparse.csr_matrix(
        (np.ones(len(rows)), (rows, columns)), (len(labels), words)
    )


# Regression


@also_as_libsvm
@kind
def large_mean(r: Generator) -> Data:
    x = r.normal(size=(ROWS, 12))
    return Data("squared", x, 2000 + 10 * noisy(r, signal(r, x)))


@kind
def large_mean_one_hot(r: Generator) -> Data:
    x = fields(r, SPARSE_ROWS)
    return Data("squared", x, 2000 + 10 * noisy(r, signal(r, x)))


@kind
def log_normal_target(r: Generator) -> Data:
    x = r.normal(size=(ROWS, 12))
    return Data("squared", x, np.exp(10 + noisy(r, signal(r, x))))


@kind
def outliers(r: Generator) -> Data:
    """In the training rows, 1 in 200 targets and five features are 30 times too large."""
    x = r.normal(size=(ROWS, 12))
    data = Data("squared", x, noisy(r, signal(r, x)))
    data.y[r.choice(data.cut, data.cut // 200)] *= 30
    data.x[r.choice(data.cut, 5), r.choice(12, 5)] *= 30
    return data


@kind
def heavy_tails(r: Generator) -> Data:
    x = r.lognormal(0, 1.5, (ROWS, 12))
    return Data("squared", x, noisy(r, signal(r, x)))


@kind
def correlated(r: Generator) -> Data:
    """Any two columns have the correlation 0.95."""
    x = 0.95**0.5 * r.normal(size=(ROWS, 1)) + 0.05**0.5 * r.normal(size=(ROWS, 20))
    return Data(
        "squared", x, noisy(r, 0.7 * signal(r, x) + 0.7 * signal(r, np.diff(x)))
    )


@kind
def prices(r: Generator) -> Data:
    """Houses with an area, an age, rooms, one of 3,000 postcodes and one of 6 types."""
    n = SPARSE_ROWS
    area, age, postcode, style = (
        r.lognormal(4.6, 0.4, n),
        r.integers(0, 100, n),
        zipf(r, 3000, n, 0.7),
        zipf(r, 6, n),
    )
    level = (
        r.normal(0, 0.3, 3000)[postcode]
        + r.normal(0, 0.1, 6)[style]
        - 0.002 * age
        + r.normal(0, 0.15, n)
    )
    x = np.column_stack([area.round(1), age, 1 + r.poisson(area / 35)])
    return Data(
        "squared", x, (3000 * area * np.exp(level)).round(-2), [postcode, style]
    )


@kind
def drift(r: Generator) -> Data:
    """Rows in the order of time, which is a column. The weights drift, and the test rows are the latest."""
    x, time = r.normal(size=(ROWS, 12)), np.linspace(0, 1, ROWS)
    return Data(
        "squared",
        np.column_stack([x, 19_000 + 1000 * time]),
        noisy(r, signal(r, x) + time * (1 + 0.5 * signal(r, x))),
    )


# Two classes


@also_as_libsvm
@kind
def units(r: Generator) -> Data:
    """Positive measurements of sizes from 0.01 to 100,000."""
    z = r.normal(size=(ROWS, 12))
    return Data(
        "logistic", (z + 4) * np.logspace(-2, 5, 12) / 4, coins(r, 2 * signal(r, z))
    )


@kind
def word_counts(r: Generator) -> Data:
    y = r.integers(0, 2, 12_000)
    return Data(
        "logistic",
        documents(r, y, 1 + r.lognormal(3.3, 1.3, len(y)).astype(int), 20_000, 0.08),
        y,
    )


@kind
def tf_idf(r: Generator) -> Data:
    data = word_counts(r)
    return replace(data, x=TfidfTransformer().fit_transform(data.x))


def sort_by_label(data: Data) -> Data:
    order = np.concatenate(
        [
            np.argsort(data.y[: data.cut], kind="stable"),
            np.arange(data.cut, len(data.y)),
        ]
    )
    return replace(data, x=data.x[order], y=data.y[order])


@kind
def sorted_table(r: Generator) -> Data:
    x = r.normal(size=(ROWS, 12))
    return sort_by_label(Data("logistic", x, coins(r, 2 * signal(r, x))))


@kind
def sorted_one_hot(r: Generator) -> Data:
    x = fields(r, SPARSE_ROWS)
    return sort_by_label(Data("logistic", x, coins(r, 2 * signal(r, x))))


@also_as_libsvm
@kind
def few_rows(r: Generator) -> Data:
    x = r.normal(size=(2200, 10))
    return Data("logistic", x, coins(r, 3 * signal(r, x)), test_rows=2000)


@kind
def wide(r: Generator) -> Data:
    """200 training rows of 1,000 columns, which share ten factors."""
    factors = r.normal(size=(600, 10))
    x = 0.2 * factors @ r.normal(size=(10, 1000)) + r.normal(size=(600, 1000))
    return Data("logistic", x.round(2), coins(r, 3 * signal(r, factors)), test_rows=400)


@kind
def separable(r: Generator) -> Data:
    x = r.normal(size=(ROWS, 12))
    return Data("logistic", x, (signal(r, x) > 0).astype(int))


@kind
def rare_table(r: Generator) -> Data:
    x = r.normal(size=(40_000, 12))
    return Data("logistic", x, coins(r, 1.5 * signal(r, x) - 5.7), test_rows=20_000)


@kind
def rare_hinge(r: Generator) -> Data:
    y = (r.random(25_000) < 0.02).astype(int)
    return Data(
        "hinge",
        TfidfTransformer().fit_transform(
            documents(r, y, 5 + r.poisson(20, len(y)), 10_000, 0.2)
        ),
        y,
    )


def customers(r: Generator, spread: float) -> Data:
    """Four small categories, and 12,000 ids with five training rows each. `spread` is the deviation of the ids' logits."""
    n, sizes = 75_000, (3, 7, 12, 24, 12_000)
    codes = [r.integers(0, size, n) for size in sizes]
    small = signal(r, sparse.hstack([one_hot(column) for column in codes[:-1]], "csr"))
    logits = 0.7 * small + spread * r.normal(size=sizes[-1])[codes[-1]] - 1
    return Data(
        "logistic", np.empty((n, 0)), coins(r, logits), codes, needs_penalty=True
    )


@kind
def rare_ids(r: Generator) -> Data:
    return customers(r, spread=1.5)


@kind
def rare_ids_noise(r: Generator) -> Data:
    return customers(r, spread=0)


# Many classes, ratings and networks


@kind
def zipf_classes_table(r: Generator) -> Data:
    y = zipf(r, 30, 12_000)
    return Data(
        "softmax", 0.7 * r.normal(size=(30, 16))[y] + r.normal(size=(len(y), 16)), y
    )


@kind
def zipf_classes_text(r: Generator) -> Data:
    y = zipf(r, 30, 10_000)
    return Data(
        "softmax",
        TfidfTransformer().fit_transform(
            documents(r, y, 5 + r.poisson(15, len(y)), 3000, 0.3)
        ),
        y,
    )


@kind
def ratings(r: Generator) -> Data:
    """One to five stars from biases and four factors. No pair is repeated."""
    users, items = np.divmod(
        r.permutation(
            np.unique(zipf(r, 1000, 70_000, 0.7) * 700 + zipf(r, 700, 70_000, 0.8))
        ),
        700,
    )
    taste = (
        r.normal(0, 0.55, (1000, 4))[users] * r.normal(0, 0.55, (700, 4))[items]
    ).sum(axis=1)
    stars = noisy(
        r, 3.5 + r.normal(0, 0.4, 1000)[users] + r.normal(0, 0.4, 700)[items] + taste
    )
    return Data(
        "ratings", np.empty((len(users), 0)), stars.round().clip(1, 5), [users, items]
    )


@kind
def noisy_ratings(r: Generator) -> Data:
    """One to five stars from biases and much noise, as in course evaluations. A user has 25 ratings."""
    users, items = np.divmod(r.choice(2000 * 700, 50_000, replace=False), 700)
    stars = (
        3.3
        + r.normal(0, 0.4, 2000)[users]
        + r.normal(0, 0.6, 700)[items]
        + r.normal(0, 1.15, len(users))
    )
    return Data(
        "ratings",
        np.empty((len(users), 0)),
        stars.round().clip(1, 5),
        [users, items],
        needs_penalty=True,
    )


@kind
def network_classes(r: Generator) -> Data:
    x = r.normal(size=(12_000, 8))
    return Data(
        "logistic",
        x,
        coins(r, 2 * x[:, 0] * x[:, 1] + x[:, 2] ** 2 - 1 + x[:, 3]),
        network=True,
    )


@kind
def network_regression(r: Generator) -> Data:
    """Friedman's first function."""
    x = r.random((12_000, 8))
    y = (
        10 * np.sin(np.pi * x[:, 0] * x[:, 1])
        + 20 * (x[:, 2] - 0.5) ** 2
        + 10 * x[:, 3]
        + 5 * x[:, 4]
    )
    return Data("squared", x, y + r.normal(size=len(y)), network=True)


# Real data


def real(task: Task, train: str, test: str, every: int = 1) -> Data:
    lines = (
        gzip.decompress((REAL / name).read_bytes()).splitlines()[::every]
        for name in (train, test)
    )
    x, y, test_x, test_y = load_svmlight_files(
        [io.BytesIO(b"\n".join(part)) for part in lines]
    )
    classes = np.unique(np.concatenate([y, test_y]), return_inverse=True)[1]
    return Data(task, sparse.vstack([x, test_x], "csr"), classes, test_rows=len(test_y))


@kind
def adult(_: Generator) -> Data:
    return real("logistic", "a9a.gz", "a9a.t.gz")


@kind
def flights(_: Generator) -> Data:
    return real(
        "logistic",
        "flights-late.train.libsvm.gz",
        "flights-late.test.libsvm.gz",
        every=4,
    )


@kind
def news(_: Generator) -> Data:
    return real(
        "softmax",
        "news20-tfidf.train.libsvm.gz",
        "news20-tfidf.test.libsvm.gz",
        every=4,
    )


@also_as_libsvm
@kind
def housing(r: Generator) -> Data:
    with gzip.open(REAL / "california-housing.csv.gz", "rt") as file:
        rows = r.permutation(
            np.array([row for row in csv.reader(file) if all(row)][1:])
        )
    return Data(
        "squared",
        rows[:, :8].astype(float),
        rows[:, 8].astype(float),
        [np.unique(rows[:, 9], return_inverse=True)[1]],
    )
