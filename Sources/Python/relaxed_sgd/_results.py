"""Collects the results of a job that has ended."""

from __future__ import annotations

import json
import statistics
import textwrap
from collections import defaultdict

from . import _comparison, _processes, _wire
from . import _library as c
from ._data.model import Model
from ._job import Job
from ._keywords import respell
from ._runs import Run, Runs, _followed_by
from ._session import Session
from ._studies.records import amend, key_of, runs_in
from ._studies.study import Study
from ._threads import lock_waits
from ._torch_problem import TorchProblem


def results(job: Job, session: Session, study: Study, folder: str) -> Runs:
    """Collects the runs of a job. The temporary `folder` is hidden in table and notes."""
    finished = defaultdict(list)
    for _, run in sorted(study.runs.items()):
        finished[key_of(run.record["identity"])].append(run)
    runs, made = [], [run.record for run in study.runs.values()]
    unannounced = []
    for index in range(job.progress().runs):
        record = job.record(index)
        known = finished[key_of(record.get("identity"))]
        # An exception leaves its run unfinished.
        if known:
            run = known.pop(0)
        else:
            run = session.run(record, *job.parameters(index))
            unannounced.append(run)
        run.record = record
        runs.append(_attached(run, session))
    _add_models(unannounced, session, study)
    records = [run.record for run in runs]
    content = json.loads(job.text(c.RECORDS) or "{}")
    amend([*records, *runs_in(content)], made)
    for record in [*records, *runs_in(content)]:
        for note in record.get("notes") or ():
            note["text"] = note["text"].replace(folder, "")
    tables = [respell(job.text(c.OUTPUT).replace(folder, ""))]
    if runs and runs[-1].status == "interrupted":
        # The command ended before it printed its table, so make one from the records.
        tables = [Runs(runs, "", "").table()]
    elif names := _comparison.metrics(records):
        tables.append(_comparison.table(records, names))
    if any(run.clients for run in runs):
        tables += map(_on_clients, runs, _comparison.labels(records))
    notes = respell(job.text(c.NOTES).replace(folder, ""))
    shown = "\n\n".join(text.strip("\n") for text in tables if text)
    text = "\n".join(text.strip("\n") for text in [shown, notes] if text)
    if any(lock_waits.WARNING in run.notes for run in runs):
        text = _followed_by(text, [lock_waits.WARNING], "warning")
    return Runs(runs, text, json.dumps(content))._with_notes(
        [*session.notes(), *study.warnings, *study.notes]
    )


def results_so_far(job: Job, session: Session, study: Study, folder: str) -> Runs:
    """The results of a job that an exception has ended, with a note on what is missing."""
    runs = results(job, session, study, folder)
    stopped = sum(run.status == "interrupted" for run in runs)
    absent = len(study.plan) - len(runs)
    if not runs:
        note = "the call ended before any run had a result"
    elif stopped or absent > 0:
        note = (
            f"the call ended early: {len(runs) - stopped} of {len(study.plan)} runs"
            f" finished, {stopped} interrupted, and {absent} missing"
        )
    else:
        return runs
    return runs._with_notes([*runs._notes, note])


def _add_models(runs: list[Run], session: Session, study: Study) -> None:
    """Gives their models to the runs that have ended after the job was cancelled."""
    files = [f for place, f in session.model_files().items() if place not in study.runs]
    runs = [run for run in runs if run.status != "diverged"]
    # If a file could not be written, it is unknown which runs the others belong to.
    if len(files) == len(runs):
        for run, file in zip(runs, files):
            run._model = Model._of(file.read_bytes())


def shared(runs: Runs, session: Session) -> Runs:
    """Sends the runs of process 0 to all processes, and returns them."""
    own = runs._table, runs._records, runs._notes, *(run._as_data() for run in runs)
    table, records, notes, *data = _wire.decoded(
        _processes.broadcast(_wire.encoded(own))
    )
    runs = Runs([_attached(Run._from_data(d), session) for d in data], table, records)
    runs._notes = tuple(notes)
    return runs


def _attached(run: Run, session: Session) -> Run:
    if isinstance(session.problem, TorchProblem):
        run._problem = session.problem
    # Restore the clients' original names, which saving or sending as JSON may have
    # changed.
    for client, name in zip(run.clients, getattr(session.problem, "_clients", ())):
        client["client"] = name
    return run


def _on_clients(run: Run, label: str) -> str:
    clients = [client for client in run.clients if "loss" in client]
    if not clients:
        return ""
    losses = [client["loss"] for client in clients]
    worst = max(clients, key=lambda client: client["loss"])
    return textwrap.fill(
        f"{label}: loss of {len(clients)} clients {min(losses):.5g} to {max(losses):.5g}"
        f" (client {worst['client']}), median {statistics.median(losses):.5g}",
        80,
        subsequent_indent="  ",
    )
