"""rs.Problem: what its functions get, and what they may return."""

import threading

import numpy as np
import pytest
import relaxed_sgd as rs
from support import Logistic, native, script, train

LOGISTIC = Logistic()


def test_one_worker_makes_the_steps_of_sgd():
    calls = []

    def gradient(x, indices):
        calls.append((x, indices))
        return LOGISTIC.gradient(x, indices)

    (run,) = train(LOGISTIC.problem(gradient=gradient), workers=1)
    x = np.zeros(6, np.float32)
    # The kept arrays must still have the values that they had in the call.
    for kept, indices in calls:
        np.testing.assert_allclose(kept, x, atol=1e-6)
        assert (kept.dtype, kept.flags.writeable) == (np.float32, False)
        x -= 0.5 * LOGISTIC.gradient(x, indices)
    assert sorted(np.concatenate([indices for _, indices in calls])) == list(range(64))
    np.testing.assert_allclose(run.parameters, x, atol=1e-6)
    assert run.loss == pytest.approx(LOGISTIC.loss(x), abs=1e-6)


def test_x_has_the_shape_of_x0():
    target = np.arange(6.0).reshape(2, 3)
    problem = rs.Problem(
        np.ones((2, 3)),
        rows=64,
        gradient=lambda x, _: np.asfortranarray(x - target),
        loss=lambda x: ((x - target) ** 2).sum() / 2,
    )
    np.testing.assert_array_equal(train(problem, step_size=1)[0].parameters, target)


def test_the_gradient_gets_rank_step_and_seed_if_it_asks():
    def calls(**options):
        seen = []

        def gradient(x, indices, rank, *, step, seed):
            seen.append((rank, step, seed))
            return x + 1

        train(LOGISTIC.problem(gradient=gradient), **options)
        return sorted(seen)

    first = calls()
    assert [call[:2] for call in first] == [(r, t) for r in range(2) for t in range(8)]
    assert calls() == first
    seeds = {call[2] for call in first + calls(seed=2)}
    assert len(seeds) == 32 and max(seeds) < 2**31


def test_a_parameter_with_a_default_keeps_it():
    problem = LOGISTIC.problem(gradient=lambda x, _, step=0.25: np.full(6, step))
    assert train(problem)[0].parameters.tolist() == [-1] * 6


def test_test_figures_reach_the_record():
    def test(x):
        return {"loss": 2 * LOGISTIC.loss(x), "accuracy": 0.75, "norm": np.abs(x).sum()}

    (run,) = train(
        LOGISTIC.problem(test=test, test_rows=5, name="mine"), train_loss="ends"
    )
    point = run.record["points"][-1]
    assert point["trainLoss"] == pytest.approx(LOGISTIC.loss(run.parameters))
    assert run.loss == pytest.approx(2 * point["trainLoss"])
    assert point["accuracy"] == 0.75
    assert point["figures"]["norm"] == pytest.approx(np.abs(run.parameters).sum())
    assert run.record["test"]["rows"] == 5


def test_labels_decide_the_partition():
    seen = {}

    def gradient(x, indices, rank):
        seen.setdefault(rank, set()).update(indices % 2)
        return x + 1

    problem = LOGISTIC.problem(gradient=gradient, labels=["even", "odd"] * 32)
    train(problem, partition="sorted")
    assert (seen[0], seen[1]) == ({0}, {1})
    with pytest.raises(ValueError, match="^partition.*labels"):
        train(LOGISTIC.problem(), partition="sorted")


def test_shapes_are_the_layers_of_lars():
    x0 = np.array([10, 10, 10, 10, 1, 1])

    def change(shapes):
        problem = LOGISTIC.problem(
            x0=x0, gradient=lambda x, _: np.ones(6), shapes=shapes
        )
        return x0 - train(problem, algorithm="lars")[0].parameters

    whole, layered = change(None), change([(2, 2), 2])
    assert whole[0] / whole[-1] == pytest.approx(1, rel=0.01)
    assert layered[0] / layered[-1] == pytest.approx(10, rel=0.01)


def test_max_rows_splits_a_minibatch():
    sizes = []

    def gradient(x, indices):
        sizes.append(len(indices))
        return LOGISTIC.gradient(x, indices)

    (split,) = train(LOGISTIC.problem(gradient=gradient, max_rows=3), batch_size=8)
    (whole,) = train(LOGISTIC.problem(), batch_size=8)
    assert max(sizes) <= 3 and sum(sizes) == 64
    np.testing.assert_allclose(split.parameters, whole.parameters, atol=1e-6)


def test_the_step_size_of_the_problem_is_auto():
    problem = LOGISTIC.problem(gradient=lambda x, _: np.ones(6), step_size=0.25)
    assert train(problem, step_size=None)[0].parameters.tolist() == [-2] * 6


def test_virtual_runs_compute_on_the_callers_thread():
    threads = set()

    def gradient(x, indices):
        threads.add(threading.current_thread())
        return x + 1

    train(LOGISTIC.problem(gradient=gradient), workers=4, seeds=3)
    assert threads == {threading.current_thread()}


def test_real_workers_compute_at_the_same_time():
    all_have_read = threading.Barrier(4)
    threads = {}

    def gradient(x, indices, rank, step):
        threads.setdefault(rank, set()).add(threading.get_ident())
        if step == 0:
            all_have_read.wait()
        return LOGISTIC.gradient(x, indices)

    (run,) = native(LOGISTIC.problem(gradient=gradient), workers=4, epochs=2)
    assert [len(idents) for idents in threads.values()] == [1] * 4
    assert len(set.union(*threads.values())) == 4
    assert run.record["staleness"]["max"] >= 3


def test_a_gradient_may_start_another_run():
    def gradient(x, indices):
        return x - train(LOGISTIC.problem())[0].parameters

    (outer,) = train(LOGISTIC.problem(gradient=gradient), batch_size=32, step_size=1)
    assert np.array_equal(outer.parameters, train(LOGISTIC.problem())[0].parameters)


def test_jax_arrays_are_gradients():
    script("""
        import jax, jax.numpy as jnp
        data = Logistic()
        a, y = jnp.asarray(data.a), jnp.asarray(data.y)
        loss = lambda x, i=slice(None): jnp.logaddexp(0, -y[i] * (a[i] @ x)).mean()
        problem = rs.Problem(jnp.zeros(6), rows=64, gradient=jax.jit(jax.grad(loss)), loss=loss)
        found, expected = train(problem)[0], train(data.problem())[0]
        np.testing.assert_allclose(found.parameters, expected.parameters, atol=1e-6)
    """)


@pytest.mark.parametrize(
    "changes",
    [
        {"x0": []},
        {"x0": [np.nan]},
        {"x0": [1e300]},
        {"x0": "text"},
        {"x0": {"w": np.ones(3)}},
        {"rows": 0},
        {"rows": 2**64 + 5},
        {"rows": 6.5},
        {"rows": np.ones((64, 6))},
        {"gradient": None},
        {"loss": 1},
        {"test": len},
        {"labels": [1, 2]},
        {"shapes": [(2, 2)]},
        {"shapes": [(-2, -3)]},
        {"max_rows": 0},
        {"step_size": -1},
    ],
    ids=str,
)
def test_a_bad_argument_is_named(changes):
    with pytest.raises(ValueError, match=f"^{next(iter(changes))}"):
        LOGISTIC.problem(**changes)


def test_labels_that_float32_cannot_tell_apart_still_sort_the_rows():
    def parameters(labels):
        return train(LOGISTIC.problem(labels=labels), partition="sorted")[0].parameters

    classes = np.arange(64) % 2
    assert np.array_equal(parameters(1.7e9 + classes), parameters(classes))


@pytest.mark.parametrize(
    ("keyword", "value"),
    [("labels", [None, "a"] * 32), ("shapes", 6), ("shapes", {"w": (2, 3)})],
)
def test_labels_and_shapes_of_another_kind_are_refused(keyword, value):
    with pytest.raises(ValueError, match=f"{keyword}: found (values|int|dict)"):
        LOGISTIC.problem(**{keyword: value})
