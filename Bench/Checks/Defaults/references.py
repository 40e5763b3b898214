"""Test losses of other learners. Scores are values, margins, or one logit for each class."""

import warnings
from collections.abc import Iterator

import numpy as np
from kinds import HIDDEN, Array, Data, Matrix, one_hot
from scipy import sparse
from scipy.special import logsumexp
from sklearn.exceptions import ConvergenceWarning
from sklearn.linear_model import LogisticRegression, Ridge, SGDClassifier, SGDRegressor
from sklearn.neural_network import MLPClassifier, MLPRegressor
from sklearn.preprocessing import MaxAbsScaler, StandardScaler
from sklearn.svm import LinearSVC

warnings.simplefilter("ignore", ConvergenceWarning)
PENALTIES = (100, 10, 1, 0.1, 0.01)


def loss(data: Data, scores: Array) -> float:
    y = data.y[data.cut :]
    if data.task in ("squared", "ratings"):
        return float(np.mean((scores - y) ** 2) / 2)
    if scores.ndim == 2:
        return float(np.mean(logsumexp(scores, axis=1) - scores[np.arange(len(y)), y]))
    margins = (2 * y - 1) * scores
    return float(
        np.mean(
            np.maximum(0, 1 - margins)
            if data.task == "hinge"
            else np.logaddexp(0, -margins)
        )
    )


def constant(data: Data) -> float:
    """The test loss of the constant that is best for the training rows."""
    y, rows = data.y[: data.cut], len(data.y) - data.cut
    if data.task in ("logistic", "softmax"):
        return loss(data, np.tile(np.log(np.bincount(y)), (rows, 1)))
    return loss(
        data,
        np.full(rows, np.sign(y.mean() - 0.5) if data.task == "hinge" else y.mean()),
    )


def features(data: Data, scale_sparse: bool) -> tuple[Matrix, Matrix]:
    """Training and test rows. Columns that are mostly filled are standardised, whatever the format of the file."""
    x = (
        data.x.toarray()
        if sparse.issparse(data.x) and data.x.nnz > np.prod(data.x.shape) / 2
        else data.x
    )
    if x.shape[1] == 0:
        x = sparse.csr_matrix(x)
    elif not sparse.issparse(x):
        x = StandardScaler().fit(x[: data.cut]).transform(x)
    elif scale_sparse:
        x = MaxAbsScaler().fit(x[: data.cut]).transform(x)
    if data.categories:
        x = sparse.hstack([x, *map(one_hot, data.categories)], "csr")
    return x[: data.cut], x[data.cut :]


def converged(data: Data) -> float:
    """The test loss of a converged model with the best of a few L2 penalties."""
    if data.network:
        return network(data, learning_rate_init=0.01, max_iter=60, alpha=0.01)
    if data.task == "ratings":
        return min(
            alternating_least_squares(data, penalty, factors)
            for penalty in (3, 10)
            for factors in (0, 4)
        )
    best = np.inf
    for found in linear_models(data):
        if found > best:
            break
        best = found
    return best


def linear_models(data: Data) -> Iterator[float]:
    (x, test), y = features(data, scale_sparse=False), data.y[: data.cut]
    logistic = LogisticRegression(solver="newton-cg", tol=1e-5, warm_start=True)
    for penalty in PENALTIES:
        if data.task == "squared":
            yield loss(data, Ridge(penalty, tol=1e-6).fit(x, y).predict(test))
        else:
            model = (
                LinearSVC(loss="hinge", random_state=0)
                if data.task == "hinge"
                else logistic
            )
            yield loss(
                data, model.set_params(C=1 / penalty).fit(x, y).decision_function(test)
            )


def peer(data: Data, epochs: int) -> float:
    """The test loss of scikit-learn's default SGD on scaled columns. Networks get its default, Adam, and ratings only biases."""
    if data.network:
        return network(data, max_iter=epochs)
    if data.task == "ratings":
        return alternating_least_squares(data, penalty=5, factors=0)
    (x, test), y = features(data, scale_sparse=True), data.y[: data.cut]
    if data.task == "squared":
        return loss(
            data,
            SGDRegressor(max_iter=epochs, tol=None, random_state=0)
            .fit(x, y)
            .predict(test),
        )
    model = SGDClassifier(
        "hinge" if data.task == "hinge" else "log_loss",
        max_iter=epochs,
        tol=None,
        random_state=0,
    ).fit(x, y)
    return loss(
        data,
        np.log(model.predict_proba(test) + 1e-15)
        if data.task == "softmax"
        else model.decision_function(test),
    )


def network(data: Data, **settings: float) -> float:
    (x, test), y = features(data, scale_sparse=True), data.y[: data.cut]
    if data.task == "squared":
        model = MLPRegressor(
            hidden_layer_sizes=[HIDDEN], random_state=0, **settings
        ).fit(x, (y - y.mean()) / y.std())
        return loss(data, model.predict(test) * y.std() + y.mean())
    model = MLPClassifier([HIDDEN], random_state=0, **settings).fit(x, y)
    return loss(data, np.log(model.predict_proba(test).clip(1e-15)))


def alternating_least_squares(data: Data, penalty: float, factors: int = 4) -> float:
    """Each user and each item has a bias, followed by its factors."""
    r, mean, width = np.random.default_rng(0), data.y[: data.cut].mean(), factors + 1
    sides = [r.normal(0, 0.1, (codes.max() + 1, width)) for codes in data.categories]
    sums = [one_hot(codes)[: data.cut].T.tocsr() for codes in data.categories]
    for side in (0, 1) * 12:
        other = sides[1 - side][data.categories[1 - side][: data.cut]]
        rest = data.y[: data.cut] - mean - other[:, 0]
        other[:, 0] = 1
        gram = (
            sums[side] @ np.einsum("ij,ik->ijk", other, other).reshape(data.cut, -1)
        ).reshape(-1, width, width)
        sides[side] = np.linalg.solve(
            gram + penalty * np.eye(width),
            (sums[side] @ (other * rest[:, None]))[..., None],
        )[..., 0]
    user, item = (
        values[codes[data.cut :]] for values, codes in zip(sides, data.categories)
    )
    return loss(
        data, mean + user[:, 0] + item[:, 0] + (user[:, 1:] * item[:, 1:]).sum(axis=1)
    )
