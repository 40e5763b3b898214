"""Decides which runs of a call are taken from files, and which other processes make."""

from __future__ import annotations

import contextlib
import json
import sys
import warnings
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .._runs import Run
from .code import Code, difference
from .records import Identity, key_of, runs_in
from .saved import Entry, SavedRuns
from .witness import Witness

if TYPE_CHECKING:
    from .witnesses import Witnesses


class Mismatch(Exception):
    """Other processes would not give the results of this one."""


class Share(NamedTuple):
    """The runs of a call that one process makes, by their places among all."""

    places: list[int]
    # Finished runs that pass on their tuned step size, or their measured time of a minibatch.
    records: dict[int, Any]
    # What their series computes in the calling process.
    witness: Witness | None = None


Maker = Callable[[Share], dict[int, Run]]


class Study:
    """The finished runs of one call."""

    def __init__(
        self,
        saved: SavedRuns | None = None,
        *,
        resumes: bool = False,
        share: Share | None = None,
    ) -> None:
        self._saved, self._resumes, self._share = saved, resumes, share
        # The library replaces the record with one that has only the runs of this call.
        self._earlier = runs_in(saved.content()) if saved and resumes else None
        self.saves = saved is not None
        self.code = Code()
        # None if nothing will be compared with the runs.
        self.witnesses: Witnesses | None = None
        self.plan: list[Any] = []
        self.runs: dict[int, Run] = {}
        self.notes: list[str] = []
        # The number of processes, and what each does with its share.
        self.processes: tuple[int, Maker] | None = None
        self.show_progress: Callable[[float, str], None] = lambda fraction, text: None

    def missing(self) -> list[Any]:
        """The runs of the plan that this process has yet to make."""
        own = self._share.places if self._share else range(len(self.plan))
        return [self.plan[place] for place in own if place not in self.runs]

    def add(self, place: int, run: Run) -> None:
        identity = self.plan[place]["identity"]
        witness = self._witness(identity)
        expected = self._share.witness if self._share else None
        if expected and (found := witness.difference(expected)):
            raise Mismatch(f"in another process, {found}")
        if witness.digest:
            run.record["witness"] = witness.digest
        self.runs[place] = run
        if self._saved is not None and run.status != "interrupted":
            evidence = {
                "values": self.code.values_of(identity),
                "witness": vars(witness),
            }
            try:
                self._saved.save(run, evidence)
            except OSError as error:
                raise RuntimeError(f"json: a run could not be saved: {error}") from None

    def close(self) -> None:
        """Completes the record, after the library has written it."""
        # They refer to this study, which would keep the problem until a collection.
        self.witnesses = None
        if self._saved is not None and self.runs:
            try:
                self._saved.amend_record(
                    [run.record for run in self.runs.values()], self._earlier
                )
            except OSError as error:
                warnings.warn(
                    f"json: the record is incomplete, but load finds all runs: {error}",
                    stacklevel=2,
                )

    def answer(self, plan: list[Any]) -> str:
        """The reply to RELAXED_PLAN."""
        self.plan, places = plan, range(len(plan))
        if self._saved is not None and self._resumes and self._saved.folder.exists():
            self._resume(self._saved)
        if self.processes is not None:
            try:
                self._farm_out(plan, *self.processes)
            except Mismatch as mismatch:
                self.notes.append(
                    f"jobs: {mismatch}, so this process makes the runs alone"
                )
                warnings.warn(self.notes[-1], stacklevel=2)
        if self.witnesses is not None:
            self.witnesses.prepare(self.missing())
        own, records, _ = self._share or Share(
            list(places), {k: run.record for k, run in self.runs.items()}
        )
        self.runs.update(
            {
                k: Run(r, np.empty(0, np.float32), None)
                for k, r in records.items()
                if k not in self.runs
            }
        )
        return json.dumps(
            {
                "records": [records.get(k) for k in places],
                "skipped": sorted(set(places) - set(own)),
            }
        )

    def _witness(self, identity: Identity) -> Witness:
        return Witness() if self.witnesses is None else self.witnesses.of(identity)

    def _resume(self, saved: SavedRuns) -> None:
        def settings(identity: Identity) -> object:
            return key_of(identity, "seed", "problem", "code")

        entries = saved.entries()
        known = {key_of(entry.record["identity"], "seed") for entry in entries}
        latest = {settings(entry.record["identity"]): entry for entry in entries}
        notes = []
        for place, identity in enumerate(run["identity"] for run in self.plan):
            if key_of(identity, "seed") in known:
                digest = self._witness(identity).digest
                if run := saved.load({"identity": identity, "witness": digest}):
                    self.runs[place] = run
                    if not digest and identity.keys() & {"problem", "code"}:
                        notes.append(
                            "a trial on the virtual clock has failed, or would use up an iterator,"
                            " so only the fingerprints were compared"
                        )
                    continue
            entry = latest.pop(settings(identity), None)
            if entry and (change := self._change(identity, entry)):
                notes.append(f"saved runs are kept, but not resumed: {change}")
        self.notes += [
            f"resuming: {len(self.runs)} of {len(self.plan)} runs were saved with the same code, data and settings",
            *dict.fromkeys(notes),
        ]

    def _change(self, identity: Identity, entry: Entry) -> str | None:
        """What has changed since a run with the same settings was saved."""
        is_same = key_of(identity, "seed") == key_of(entry.record["identity"], "seed")
        try:
            evidence = json.loads(entry.evidence)
            if is_same:
                return self._witness(identity).difference(
                    Witness(**evidence["witness"])
                )
            return difference(self.code.values_of(identity), evidence["values"])
        except (ValueError, LookupError, TypeError):
            return (
                None if is_same else "their fingerprints are those of another version"
            )

    def _farm_out(self, plan: list[Any], count: int, make: Maker) -> None:
        if any(run["identity"]["clock"] != "virtual" for run in plan):
            raise ValueError(
                'jobs needs clock="virtual": runs on real clocks would disturb each other\'s times'
            )
        if len(self._shares(plan)) < 2:
            return
        try:
            import joblib
        except ImportError:
            raise ValueError(
                "jobs needs the package joblib: pip install joblib"
            ) from None
        if self.witnesses and self.witnesses.uses_iterator:
            raise Mismatch("your code reads an iterator, which processes cannot share")
        kinds = {run["identity"].get("code"): run["identity"] for run in self.missing()}
        for identity in kinds.values():
            if self.witnesses and (
                found := self.witnesses.difference_when_repeated(identity)
            ):
                raise Mismatch(
                    f"{found} of a repeated run, as with a generator of your own"
                )
        # All runs with one batch size must take the time that the first has measured.
        while shares := self._shares(plan, are_first=True) or self._shares(plan):
            try:
                parallel = joblib.Parallel(
                    count,
                    max_nbytes=None,
                    batch_size=1,
                    return_as="generator_unordered",
                )
            except ValueError:
                # Some back ends return all results at the end.
                parallel = joblib.Parallel(count, max_nbytes=None, batch_size=1)
            shares = [
                s._replace(witness=self._witness(plan[s.places[0]]["identity"]))
                for s in shares
            ]
            for runs in parallel(map(joblib.delayed(make), shares)):
                for place, run in runs.items():
                    self.add(place, run)
                self.show_progress(
                    len(self.runs) / len(plan),
                    f"{len(self.runs)} of {len(plan)} runs done",
                )

    def _shares(self, plan: list[Any], *, are_first: bool = False) -> list[Share]:
        """A share for each missing run, but one for all seeds of a search."""

        def keys(place: int) -> tuple[Any, Any]:
            return plan[place]["series"], str(plan[place]["identity"].get("batch-size"))

        finished = {key: place for place in self.runs for key in keys(place)}
        groups: dict[tuple[int, int], list[int]] = {}
        for place, run in enumerate(plan):
            searches = run["isTuned"] and run["series"] not in finished
            if place not in self.runs:
                groups.setdefault(
                    (run["series"], -1 if searches else place), []
                ).append(place)
        chosen = list(groups.values())
        if are_first:
            firsts = {keys(g[0])[1]: g for g in chosen if plan[g[0]]["measuresCompute"]}
            chosen = [group for size, group in firsts.items() if size not in finished]
        return [
            Share(
                group,
                {
                    finished[k]: self.runs[finished[k]].record
                    for k in keys(group[0])
                    if k in finished
                },
            )
            for group in chosen
        ]


@contextlib.contextmanager
def one_thread() -> Iterator[None]:
    """PyTorch's sums depend on its threads, which must not depend on the number of jobs."""
    torch = sys.modules.get("torch")
    with contextlib.ExitStack() as stack:
        if torch is not None:
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        yield
