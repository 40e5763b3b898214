"""Arrays reach the library as memory, in any layout and type of number."""

from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
from scipy import sparse

RNG = np.random.default_rng(3)
X = RNG.integers(0, 4, (300, 12)) * (RNG.random((300, 12)) < 0.4)
Y = (X[:, 0] + X[:, 1] > X[:, 2] + 1).astype(int)


def unsorted(rows):
    matrix = sparse.csr_matrix(rows)
    for first, last in zip(matrix.indptr, matrix.indptr[1:]):
        matrix.indices[first:last] = matrix.indices[first:last][::-1].copy()
        matrix.data[first:last] = matrix.data[first:last][::-1].copy()
    matrix.has_sorted_indices = False
    return matrix


def wide_indices(rows):
    matrix = sparse.csr_matrix(rows)
    matrix.indices = matrix.indices.astype(np.int64)
    matrix.indptr = matrix.indptr.astype(np.int64)
    return matrix


FORMS = [
    np.asfortranarray,
    lambda rows: rows.astype(">f8"),
    lambda rows: rows.astype(np.uint8),
    lambda rows: np.repeat(rows, 2, axis=1)[:, ::2],
    lambda rows: sparse.csr_matrix(rows.astype(np.float32)),
    sparse.csc_matrix,
    sparse.coo_matrix,
    unsorted,
    wide_indices,
]


@pytest.fixture(scope="module")
def run():
    return rs.train((sparse.csr_matrix(X), Y), workers=1, epochs=3)[0]


@pytest.mark.parametrize("form", FORMS)
def test_each_form_gives_the_scores_of_the_weights(run, form):
    expected = X @ list(run.model.weights.values()) + run.model.intercept
    found = run.predict(form(X), write="scores")
    assert found == pytest.approx(expected, abs=1e-5)


def test_the_matrix_of_the_caller_stays_as_it_is(run):
    matrix = unsorted(X)
    before = matrix.indices.copy()
    run.predict(matrix)
    assert (matrix.indices == before).all()


def test_threads_share_one_loaded_model(run):
    with ThreadPoolExecutor(4) as pool:
        found = list(pool.map(lambda row: run.predict(X[row : row + 1]), range(200)))
    assert (np.concatenate(found) == run.predict(X[:200])).all()


@pytest.mark.parametrize("part, value", [("indices", -1), ("data", np.inf)])
def test_a_damaged_matrix_is_refused(run, part, value):
    matrix = sparse.csr_matrix(X.astype(float))
    getattr(matrix, part)[5] = value
    with pytest.raises(ValueError):
        run.predict(matrix)


@pytest.mark.parametrize("form", [sparse.csr_matrix, sparse.csc_matrix])
@pytest.mark.parametrize("options", [{}, {"hidden": 3}])
def test_an_index_beyond_the_shape_is_refused(run, form, options):
    matrix = form(X.astype(float))
    matrix.indices[-1] = 5000
    with pytest.raises(ValueError, match="5000"):
        rs.train((matrix, Y), workers=1, **options)
    with pytest.raises(ValueError, match="5000"):
        run.predict(matrix)


@pytest.mark.parametrize("rows", [X, sparse.csr_matrix(X), pandas.DataFrame(X)])
@pytest.mark.parametrize(
    "column",
    [
        sparse.csr_matrix(Y[:, None]),
        sparse.csc_array(Y[:, None]),
        pandas.Series(pandas.arrays.SparseArray(Y)),
        pandas.DataFrame.sparse.from_spmatrix(
            sparse.csr_matrix(Y[:, None] * 1.0), columns=["y"]
        ),
    ],
)
def test_labels_in_a_sparse_column_are_read(rows, column):
    plain, found = (rs.train((rows, y), workers=1, epochs=1)[0] for y in (Y, column))
    assert found.parameters.tolist() == plain.parameters.tolist()
