"""Finds out whether the interpreter's lock has made the workers of a run wait."""

from __future__ import annotations

WARNING = (
    "the workers waited for Python's global interpreter lock for over a tenth of their"
    " time, so this is not the tau or speed of N free cores; to measure a trainer with"
    " several processes, use relaxed_sgd.Recorder"
)


class LockWaits:
    """The times of the workers' threads in one run, in nanoseconds.

    A wait lasts from the return of the library's call until Python continues. Waits
    inside a gradient count as computing, so the true share can only be larger.
    """

    def __init__(self) -> None:
        # Each thread writes only the entry of its own rank.
        self._by_rank: dict[int, tuple[int, int]] = {}

    def add(self, rank: int, waited: int, computed: int) -> None:
        earlier_waited, earlier_computed = self._by_rank.get(rank, (0, 0))
        self._by_rank[rank] = earlier_waited + waited, earlier_computed + computed

    def warnings(self) -> list[str]:
        times = list(self._by_rank.values())
        waited = sum(own for own, _ in times)
        total = sum(map(sum, times))
        return [WARNING] if len(times) > 1 and 10 * waited > total else []
