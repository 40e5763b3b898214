"""Holds the results of train and staleness. They are plain values, without the library's memory."""

from __future__ import annotations

import json
import math
import os
import textwrap
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, overload

import numpy as np

from . import _comparison
from ._arrays import Floats, Indices
from ._computer import Snapshot
from ._data.model import Model
from ._keywords import keyword_of, respell
from ._studies.plots import FIGURES
from ._studies.prices import COLUMNS, prices
from ._studies.records import with_runs
from ._studies.reports import as_html, write_report
from ._torch_problem import TorchProblem

if TYPE_CHECKING:
    import pandas
    from numpy.typing import NDArray

# The columns of a study's table that the frame of its runs repeats.
_OF_STUDY = "speedUp", "pricePercent", "stalenessCostPercent", "rowsNeeded", "sooner"
_IN_NOTEBOOK = (
    *("algorithm", "workers", "seed", "status", "seconds", "secondsToTarget"),
    *("loss", "accuracy", "auc", "staleness.mean", "staleness.p99"),
)
# The columns of the counts that are not tau, by the record's key `counts`.
_NAMES_OF_COUNTS = {
    "merge-delay": "mergeDelay",
    "neighbour-age": "neighbourAge",
    "averagings": "missedAveragings",
}


class Run:
    """One training run.

    Attributes:
        record: All results, with the keys that `relaxed train --json` writes.
        parameters: The model that the run has kept: the last, or with `early_stop` the best.
        clients: For a problem with clients: a dict for each, with "client", "rows", and its
            figures such as "loss".
    """

    def __init__(
        self,
        record: dict[str, Any],
        parameters: Floats,
        problem: TorchProblem | None,
        snapshot: Snapshot | None = None,
        clients: Sequence[dict[str, Any]] = (),
        model_file: bytes | None = None,
    ) -> None:
        self.record = record
        self.parameters = parameters
        self.clients = list(clients)
        self._problem, self._snapshot = problem, snapshot
        self._model = None if model_file is None else Model._of(model_file)

    @property
    def algorithm(self) -> str:
        """The algorithm with the settings that it was given, such as "diloco:period=50"."""
        return str(self.record["settings"]["algorithm"])

    @property
    def status(self) -> str:
        """How the run has ended, such as "completed" or "diverged"."""
        return str(self.record["status"])

    @property
    def loss(self) -> float:
        """The test loss of `parameters`, or the training loss without test rows.

        It is infinite if the run has diverged, or if an exception came before the
        evaluation, so that `min` finds the best run.
        """
        loss = self._kept_point().get("loss")
        return math.inf if loss is None or self.status == "diverged" else float(loss)

    @property
    def notes(self) -> list[str]:
        """The notes and warnings of the record, with keywords in place of options."""
        return [respell(note["text"]) for note in self.record.get("notes", ())]

    @property
    def model(self) -> Model:
        """The trained built-in model, with `predict`, `classes` and `weights`."""
        if self.status == "diverged":
            raise ValueError("the run has diverged, so it has no model")
        if self._model is None:
            raise ValueError(
                "the run has no built-in model; only train keeps one, from a path,"
                " a data frame or arrays, and earlier versions did not save it"
            )
        return self._model

    def histogram(self, of: str = "tau") -> tuple[Indices, Indices]:
        """The values of "tau" or of the "overlap", and the number of updates with each.

        Both arrays are empty if the run has not counted that quantity.
        """
        if of not in ("tau", "overlap"):
            raise ValueError(f'of: found {of!r}, expected "tau" or "overlap"')
        counted = self.record.get("staleness") or {}
        if of == "overlap":
            counted = counted.get("overlap") or {}
        elif _comparison.counts([self.record]) != ["staleness"]:
            counted = {}
        pairs = np.array(counted.get("histogram") or (), np.int64).reshape(-1, 2)
        return pairs[:, 0], pairs[:, 1]

    def predict(
        self, rows: Any, *, write: str = "labels", **options: Any
    ) -> NDArray[Any]:
        """Returns the built-in model's prediction for each row. See `Model.predict`."""
        return self.model.predict(rows, write=write, **options)

    def load_into(self, model: Any, *, client: Any = None) -> None:
        """Writes the parameters, and buffers that suit them, into a PyTorch model.

        The model is that of the `TorchProblem`, or another with the same architecture.
        With `buffers="local"`, `client` chooses whose buffers it gets.
        """
        if self._problem is None:
            raise ValueError(
                "load_into needs a run of a TorchProblem that was not pickled or loaded;"
                " use TorchProblem.load(run, model)"
            )
        self._problem.load(self, model, client=client)

    def __repr__(self) -> str:
        settings = self.record["settings"]
        values = {"workers": settings["workers"], "seed": settings["seed"]}
        for name, value in (self.record.get("varied") or {}).items():
            if name not in settings.get("algorithmSettings", {}):
                values[keyword_of(name)] = value
        text = " ".join(f"{name}={value}" for name, value in values.items())
        return f"<Run {self.algorithm} {text}: {self.status}, loss {self.loss:.5g}>"

    def __reduce__(self) -> tuple[Any, ...]:
        # Do not pickle the problem, because it would include the model and all its
        # data.
        kept = self._snapshot, self.clients, self._model_file()
        return Run, (self.record, self.parameters, None, *kept)

    def _model_file(self) -> bytes | None:
        return None if self._model is None else self._model._content.read()

    def _as_data(self) -> tuple[Any, ...]:
        return (
            json.dumps([self.record, self.clients], default=str),
            self.parameters,
            self._snapshot,
            self._model_file(),
        )

    @staticmethod
    def _from_data(data: tuple[Any, ...]) -> Run:
        record, clients = json.loads(data[0])
        # Earlier versions saved no model.
        model_file = next((own for own in data[3:] if isinstance(own, bytes)), None)
        return Run(record, data[1], None, data[2], clients, model_file)

    def _kept_point(self) -> dict[str, Any]:
        return _comparison.kept_point(self.record)

    def _identity(self) -> dict[str, Any]:
        settings = self.record["settings"]
        keys = ["algorithm", "workers"]
        if not _comparison.is_of_log(self.record):
            keys += ["batchSize", "stepSize", "seed"]
        identity = {key: settings[key] for key in keys if key in settings}
        return {
            **identity,
            "varied": self.record.get("varied") or {},
            "status": self.status,
        }

    def _summary(self, counts: str) -> dict[str, Any]:
        if _comparison.is_of_log(self.record):
            return {"updates": self.record["updates"], **self._delays(counts)}
        point = self._kept_point()
        if self.status == "diverged":
            # Drop the metrics. The run has kept an earlier model, whose loss would look
            # like a result.
            point = {key: point.get(key) for key in ("epoch", "updates", "seconds")}
            point["loss"] = math.nan
        return {
            **point,
            "updatesPerSecond": self.record.get("updatesPerSecond"),
            "secondsToTarget": self.record.get("secondsToTarget"),
            **self._delays(counts),
        }

    def _delays(self, counts: str) -> dict[str, Any]:
        tau = self.record.get("staleness") or {}
        tau = {} if tau.get("method") == "off" else tau
        parts = {_NAMES_OF_COUNTS.get(counts, "staleness"): tau}
        parts["overlap"] = tau.get("overlap") or {}
        return {
            name: {key: part.get(key) for key in ("mean", "p50", "p99", "max")}
            for name, part in parts.items()
        }


def _contains(text: str, note: str) -> bool:
    """Whether the text has the note, however its lines are broken."""
    return "".join(note.split()) in "".join(text.split())


def _followed_by(text: str, notes: Sequence[str], kind: str = "note") -> str:
    """Appends to the text those of the notes that it does not contain yet."""
    lines = [
        textwrap.fill(
            f"{kind}: {note}", 80, subsequent_indent="  ", break_on_hyphens=False
        )
        for note in dict.fromkeys(notes)
        if not _contains(text, note)
    ]
    return "\n".join(filter(None, [text, *lines]))


class Runs(Sequence[Run]):
    """The runs of one call. They print as the command's table, followed by its notes.

    `a + b` joins the runs of two calls, for one table, plot or report. A slice has
    the table of its own runs.
    """

    # The record files of other calls whose runs were added with `+`.
    _added: tuple[str, ...] = ()
    # The notes that no record has, such as those on the user's model.
    _notes: tuple[str, ...] = ()

    def __init__(self, runs: Sequence[Run], table: str, records: str) -> None:
        self._runs = list(runs)
        self._table = table
        self._records = records

    def __len__(self) -> int:
        return len(self._runs)

    @overload
    def __getitem__(self, index: int) -> Run: ...
    @overload
    def __getitem__(self, index: slice) -> Runs: ...
    def __getitem__(self, index: int | slice) -> Run | Runs:
        if not isinstance(index, slice):
            return self._runs[index]
        runs = self._runs[index]
        content = with_runs(json.loads(self._records or "{}"), [r.record for r in runs])
        return (
            Runs(runs, "", json.dumps(content))._with_table()._with_notes(self._notes)
        )

    def __add__(self, other: Runs) -> Runs:
        if not isinstance(other, Runs):
            return NotImplemented
        if not (self and other):
            return self or other
        joined = Runs([*self, *other], "", self._records)
        joined._added = (*self._added, other._records, *other._added)
        return joined._with_table()._with_notes([*self._notes, *other._notes])

    def _with_table(self) -> Runs:
        """Rebuilds the printed text from the records, for runs from several calls."""
        notes = []
        # The names of the series that have each warning.
        warned: dict[str, list[str]] = {}
        series = _comparison.series([run.record for run in self])
        for name, places in series:
            for note in (n for k in places for n in self[k].record.get("notes", ())):
                if not note["isWarning"]:
                    notes.append(respell(note["text"]))
                elif name not in (
                    names := warned.setdefault(respell(note["text"]), [])
                ):
                    names.append(name)
        studies = prices([run.record for run in self])
        texts = [f"{s.name}:\n{s.text}" if s.name else s.text for s in studies]
        if sum(len(study.row_of) for study in studies) < len(self) or not self:
            texts.insert(0, self.table())
        table = "\n\n".join(texts)
        lines = [
            text if len(names) == len(series) else f"{'; '.join(names)}: {text}"
            for text, names in warned.items()
            if not _contains(table, text)
        ]
        self._table = _followed_by(_followed_by(table, lines, "warning"), notes)
        return self

    def _with_notes(self, notes: Sequence[str]) -> Runs:
        self._table, self._notes = _followed_by(self._table, notes), tuple(notes)
        return self

    def __repr__(self) -> str:
        return self._table

    def details(self) -> str:
        """The further tables of a staleness study: step sizes and excess losses."""
        studies = prices([run.record for run in self])
        if not studies:
            raise ValueError("details: found no study, expected the runs of staleness")
        return "\n\n".join(
            f"{s.name}:\n{s.details}" if s.name else s.details for s in studies
        )

    def table(self, *columns: str) -> str:
        """A line for each run, under the name that a report gives its series.

        Args:
            *columns: Figures of the kept models, named as for `plot`. Default: the loss, the
                accuracy or the AUC, all metrics, seconds and bytes.
        """
        records = [run.record for run in self._runs]
        for column in columns:
            _comparison.check(records, column, "columns")
        has_classes = any(r._kept_point().get("accuracy") is not None for r in self)
        prefers_auc = any(record["points"][0].get("prefersAUC") for record in records)
        score = "auc" if prefers_auc else "accuracy"
        usual = ["loss", *[score] * has_classes, *_comparison.metrics(records)]
        is_priced = any("pricedBytesSent" in run._kept_point() for run in self)
        costs = ["seconds", "bytes", *["priced_bytes"] * is_priced]
        return _comparison.table(records, columns or [*usual, *costs])

    def plot(
        self,
        x: str | None = None,
        y: str = "loss",
        *,
        ax: Any = None,
        band: bool = False,
    ) -> Any:
        """Draws a line for each run with matplotlib, and returns the axes.

        Args:
            x: "seconds", "minutes", "hours", "epochs", "updates" or "bytes". Two more
                names draw a study: "sooner" draws the speed-up in time to the target
                against N, and "tau" the distributions of tau and of the overlap.
                Default: "seconds", or "tau" if a run comes from a log.
            y: "loss", "accuracy", the name of a metric, or another key of the points.
            ax: The axes to draw on. Default: those of a new figure.
            band: Draw the seeds of a series as their mean, with a band of one standard error.
        """
        records = [run.record for run in self._runs]
        if x is None:
            has_log = any(map(_comparison.is_of_log, records))
            x = "tau" if has_log else "seconds"
        if x not in FIGURES:
            return _comparison.plot(records, x, y, ax, band=band)
        if y != "loss" or band:
            raise ValueError(f'x="{x}" cannot be combined with y or band')
        return FIGURES[x](records, ax)

    def _repr_html_(self) -> str:
        def frame() -> pandas.DataFrame:
            if prices([run.record for run in self]):
                return self.to_pandas(study=True).filter(COLUMNS)
            runs = self.to_pandas()
            return runs.filter([*runs.filter(like="varied."), *_IN_NOTEBOOK])

        return as_html(self._table, frame)

    def to_pandas(
        self, *, points: bool = False, summary: bool = False, study: bool = False
    ) -> pandas.DataFrame:
        """A row for each run. A run that has diverged has no loss and no accuracy.

        Columns have the names of the record's keys, and `run` is the index of the run.
        Counts that are not tau have their own columns, such as `mergeDelay` for
        replicas and `neighbourAge` for gossip with old models. A run of `staleness` also
        has `speedUp`, `rowsNeeded`, `sooner`, `pricePercent` and `stalenessCostPercent`
        from its study's table.

        Args:
            points: Make a row for each evaluation.
            summary: Make a row for each configuration, with the means over its seeds
                and their standard errors.
            study: Return the table of `staleness`, with a row for each algorithm, swept
                value and number of workers. It has the excess loss and its parts in
                percent. If the runs belong to several studies, `study` names them.
        """
        import pandas

        if points and summary:
            raise ValueError("points cannot be combined with summary")
        if study and (points or summary):
            raise ValueError("study cannot be combined with points or summary")
        if study or summary:
            rows = self._study_rows() if study else self._summaries()
        else:
            rows = self._run_rows(points=points)
        frame = pandas.json_normalize(rows)
        # Drop empty columns. As in a report, an empty standard error stays if its own
        # column has values.
        empty = set(frame.columns[frame.isna().all()]) - {"loss"}
        # A study keeps its main columns, so that no program depends on its budget.
        kept = empty.intersection(COLUMNS if study else _OF_STUDY)
        frame = frame.astype(dict.fromkeys(kept, float))
        empty -= kept
        frame = frame.drop(
            columns=[n for n in empty if n.removesuffix("StandardError") in empty]
        )
        # Convert swept values to numbers. Records store them as text, which would sort
        # 16 before 4.
        for column in frame.columns:
            if column.startswith(("varied.", "stepSize")):
                try:
                    frame[column] = pandas.to_numeric(frame[column])
                except ValueError:
                    continue
        return frame

    def _run_rows(self, *, points: bool) -> list[dict[str, Any]]:
        counts = _comparison.counts([run.record for run in self])
        rows = [
            {"run": index, **run._identity(), **figures}
            for index, (run, counted) in enumerate(zip(self, counts))
            for figures in (run.record["points"] if points else [run._summary(counted)])
        ]
        for study in [] if points else prices([run.record for run in self]):
            for index, row in study.row_of.items():
                rows[index].update({key: row.get(key) for key in _OF_STUDY})
        return rows

    def _study_rows(self) -> list[dict[str, Any]]:
        studies = prices([run.record for run in self])
        if not studies:
            raise ValueError(
                "study: found no speed-up or excess loss, expected the runs of staleness"
                " with repeats, or with one worker among them"
            )
        blank = dict.fromkeys(COLUMNS)
        return [
            {"study": own.name or None, **blank, **row}
            for own in studies
            for row in own.rows
        ]

    def _summaries(self) -> list[dict[str, Any]]:
        summaries = _comparison.summaries([run.record for run in self._runs])
        if not summaries:
            raise ValueError("summary needs several seeds")
        rows = []
        for summary in summaries:
            row = {
                "algorithm": summary["algorithm"],
                "workers": summary["workers"],
                "varied": summary.get("varied") or {},
                "runs": len(summary["seeds"]),
                "diverged": summary["endings"].get("diverged", 0),
                "interrupted": summary.get("interruptedRuns") or 0,
            }
            for key, figure in summary["columns"].items():
                for name, statistic in (
                    ("", "mean"),
                    ("StandardError", "standardError"),
                ):
                    value = figure.get(statistic)
                    row[key + name] = math.nan if value is None else value
            rows.append(row)
        return rows

    def report(self, path: str | os.PathLike[str], **options: Any) -> None:
        """Writes a page of HTML, or one figure, as `relaxed report` does. It needs gnuplot.

        Args:
            path: The file to write.
            **options: The command's options, such as `figure="loss-epochs"` or `title`.
        """
        write_report((self._records, *self._added), path, options)
