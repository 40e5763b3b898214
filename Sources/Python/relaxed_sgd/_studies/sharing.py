"""Distributes the runs of a call among the processes of `jobs`."""

from __future__ import annotations

import contextlib
import pickle
import sys
import warnings
from collections.abc import Callable, Generator, Iterator
from typing import Any, NamedTuple

from .._runs import Run
from .witness import Witness


class Mismatch(Exception):
    """Raised if other processes would give different results than this one."""


class Share(NamedTuple):
    """The runs that one process executes, as indices into the plan of the call."""

    places: list[int]
    # Finished runs that pass on their tuned step size, or their measured time of a minibatch.
    records: dict[int, Any]


Made = list[tuple[int, Run, Witness]]


def made(
    count: int, make: Callable[[Share], Made], shares: list[Share]
) -> Generator[tuple[int, Run, Witness], None, None]:
    """Iterates over the results of `count` processes."""
    try:
        import joblib
    except ImportError:
        raise ValueError("jobs needs the package joblib: pip install joblib") from None
    settings = {"max_nbytes": None, "batch_size": 1}
    try:
        parallel = joblib.Parallel(count, return_as="generator_unordered", **settings)
    except ValueError:
        # Some back ends return all results at the end.
        parallel = joblib.Parallel(count, **settings)
    results = None
    try:
        results = parallel(map(joblib.delayed(make), shares))
        for own in results:
            yield from own
    except pickle.PicklingError:
        raise Mismatch(
            "your code cannot be pickled, as when it reads an iterator or an open file"
        ) from None
    finally:
        # Suppress joblib's warning about unused results, which would follow a mismatch.
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            if isinstance(results, Generator):
                results.close()


def shares(
    plan: list[Any], runs: dict[int, Run], *, are_first: bool = False
) -> list[Share]:
    """A share for each missing run, but one for all seeds of a search.

    Those that `are_first` measure the time that all runs with their batch size must take.
    """

    def keys(place: int) -> tuple[Any, Any]:
        return plan[place]["series"], str(plan[place]["identity"].get("batch-size"))

    finished = {key: place for place in runs for key in keys(place)}
    groups: dict[tuple[int, int], list[int]] = {}
    for place, run in enumerate(plan):
        searches = run["isTuned"] and run["series"] not in finished
        if place not in runs:
            key = run["series"], -1 if searches else place
            groups.setdefault(key, []).append(place)
    chosen = list(groups.values())
    if are_first:
        firsts = {keys(g[0])[1]: g for g in chosen if plan[g[0]]["measuresCompute"]}
        chosen = [group for size, group in firsts.items() if size not in finished]
    sources = ([finished[k] for k in keys(g[0]) if k in finished] for g in chosen)
    return [
        Share(group, {place: runs[place].record for place in places})
        for group, places in zip(chosen, sources)
    ]


@contextlib.contextmanager
def one_thread() -> Iterator[None]:
    """Limits BLAS, OpenMP and PyTorch to one thread, so that no sum depends on `jobs`."""
    from threadpoolctl import threadpool_limits

    torch = sys.modules.get("torch")
    with contextlib.ExitStack() as stack:
        if torch is not None:
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        stack.enter_context(threadpool_limits(1))
        yield
