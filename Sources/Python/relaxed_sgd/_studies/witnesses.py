"""Gives each series a witness: that of its seed 1 on the virtual clock."""

from __future__ import annotations

import contextlib
import functools
import io
import sys
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from .. import _library as c
from .._job import Job
from .._options import is_list
from .._own.parts import Parts
from .._serving import serve
from .._session import Session
from . import state
from .records import Identity, key_of
from .study import Share, Study, one_thread
from .witness import Watch, WatchedJob, Witness

_SEED = 1
# A trial writes no file, and measures nothing.
_NOT_IN_TRIALS = (
    *("json", "csv", "staleness_out", "model_out", "gradient_out", "update_log"),
    *("record_order", "compute_trace", "trace", "svg", "codec_time"),
    *("seeds", "tune", "jobs", "placement", "ranks_per_process"),
)


class _Enough(BaseException):
    """Ends a trial."""


def _end() -> NoReturn:
    raise _Enough


def _simulated(algorithm: Any) -> Any:
    """hogwild has no virtual clock, and asgd calls the same code of the user's."""
    if is_list(algorithm):
        return list(map(_simulated, algorithm))
    is_hogwild = isinstance(algorithm, str) and algorithm.partition(":")[0] == "hogwild"
    return "asgd" if is_hogwild else algorithm


class Witnesses:
    """Takes a witness from a run of the call if that is possible, and otherwise from a trial.

    `options` have the user's objects, and `words` makes a command line once these have names.
    A series whose trial fails, or is not possible, has an empty witness.
    """

    def __init__(
        self,
        session: Session,
        options: dict[str, Any],
        words: Callable[[dict[str, Any]], list[str]],
    ) -> None:
        self._session, self._words = session, words
        self._is_virtual = str(options.get("clock")) == "virtual"
        self._options = {k: v for k, v in options.items() if k not in _NOT_IN_TRIALS}
        self._options.update(
            seed=_SEED, clock="virtual", algorithm=_simulated(options.get("algorithm"))
        )
        self.uses_iterator = any(map(state.is_used_up, session.study.code.reached))
        self._of_series: dict[object, Witness] = {}
        # By the place in the plan of the trials.
        self._tried: dict[int, Witness] = {}

    def of(self, identity: Identity) -> Witness:
        """The witness of a run's series."""
        key = key_of(identity, "seed")
        if key not in self._of_series:
            has_code = "code" in identity or "problem" in identity
            self._of_series[key] = (
                self._at(self._place(identity))
                if has_code and self._plan
                else Witness()
            )
        return self._of_series[key]

    def of_all(self) -> list[Witness]:
        return [self.of(identity) for identity in self._plan]

    def prepare(self, runs: list[Any]) -> None:
        """Makes the trials that these runs of a plan cannot replace, before they change anything."""
        torch, session = sys.modules.get("torch"), self._session
        are_like_trials = (
            self._is_virtual
            and not self.uses_iterator
            and session.problem is not None
            and session.callback is None
            and (torch is None or torch.get_num_threads() == 1)
            and not any(
                r["isTuned"] or r["measuresCompute"] or "codec-time" in r["identity"]
                for r in runs
            )
            and not any(map(state.is_generator, session.study.code.reached))
        )
        for first in {r["series"]: r["identity"] for r in reversed(runs)}.values():
            if not are_like_trials or first["seed"] != str(_SEED):
                self.of(first)

    def job(self) -> Job:
        """A job for the call's own runs, which takes the remaining witnesses."""

        def choose(kind: int) -> Watch | None:
            if kind != c.BEGIN:
                return None
            identity = self._session.study.missing()[0]["identity"]
            if (key := key_of(identity, "seed")) in self._of_series:
                return None
            watch = self._watch(identity)
            self._of_series[key] = watch.witness
            return watch

        return WatchedJob(choose) if self._is_virtual else Job()

    def difference_when_repeated(self, identity: Identity) -> str | None:
        """What differs in a second trial that follows the first, as runs do in one process."""
        if not self._plan:
            return None
        place = self._place(identity)
        with self._without_effect():
            first, second = self._trial(place), self._trial(place)
        self._tried[place] = first
        return first.difference(second)

    @functools.cached_property
    def _plan(self) -> list[Identity]:
        """The identity of each trial. This also settles their options."""
        if self.uses_iterator:
            return []
        # The workers of a real run may not fit into one process, and two show the same code.
        for fewer in [{}] if self._is_virtual else [{"workers": 2}, {}]:
            study = Study()
            with self._without_effect():
                self._serve({**self._options, **fewer}, study, lambda kind: _end())
            if study.plan:
                self._options.update(fewer)
                break
        if any(
            run["measuresCompute"]
            and not run["identity"].get("straggler", "").startswith("trace")
            for run in study.plan
        ):
            self._options["compute"] = "1ms"
        return [run["identity"] for run in study.plan]

    def _place(self, identity: Identity) -> int:
        """The trial that is most like a run."""
        common = [
            len(identity.items() & own.items()) - len(own.keys() - identity.keys())
            for own in self._plan
        ]
        return common.index(max(common))

    def _at(self, place: int) -> Witness:
        if place not in self._tried:
            with self._without_effect():
                self._tried[place] = self._trial(place)
        return self._tried[place]

    def _trial(self, place: int) -> Witness:
        watch = self._watch(self._plan[place])
        first = c.PLAN if self._session.problem is None else c.BEGIN

        def choose(kind: int) -> Watch | None:
            if kind == c.FINISHED:
                _end()
            return watch if kind == first else None

        is_whole = self._serve(self._options, Study(share=Share([place], {})), choose)
        return watch.witness if is_whole else Witness()

    def _watch(self, identity: Identity) -> Watch:
        problem = self._session.problem
        count = 0 if problem is None else problem.x0.size
        fingerprints = self._session.study.code.fingerprints[1:]
        return Watch(
            list(zip(self._session.parts.all, fingerprints)),
            identity.get("code", ""),
            count,
        )

    @contextlib.contextmanager
    def _without_effect(self) -> Iterator[None]:
        reached = self._session.study.code.reached
        with (
            state.restored(reached),
            one_thread(),
            contextlib.redirect_stdout(io.TextIOWrapper(io.BytesIO(), "utf-8")),
        ):
            yield

    def _serve(
        self,
        options: dict[str, Any],
        study: Study,
        choose: Callable[[int], Watch | None],
    ) -> bool:
        """Returns False if the trial fails. The run itself will report an error that it shares."""
        problem, code = self._session.problem, self._session.study.code
        parts = Parts(problem, spans_processes=False)
        with (
            contextlib.suppress(Exception),
            WatchedJob(choose, _end) as job,
            contextlib.closing(parts),
        ):
            words = self._words(parts.named(options))
            job.start(words, problem, parts.all, fingerprints=code.fingerprints)
            try:
                serve(job, Session(problem, parts, None, study), lambda: None)
            except _Enough:
                return True
        return False
