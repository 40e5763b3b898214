"""Runs the verbs train and staleness with keywords for their options."""

from __future__ import annotations

import contextlib
import functools
import math
import os
import re
import tempfile
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from . import _keywords, _options, _processes, _randomness
from . import _library as c
from ._arrays import as_count
from ._data.arrays import Loans, without_files
from ._data.files import paths_for_training
from ._job import Job
from ._own.parts import Parts
from ._problem import Problem
from ._progress import ProgressBar
from ._results import results, results_so_far, shared
from ._runs import Runs
from ._serving import serve
from ._session import Session
from ._studies.agreement import require_agreement
from ._studies.archive import Archive
from ._studies.checker import Checker
from ._studies.code import Code, Values, difference
from ._studies.records import is_study
from ._studies.saved import SavedRuns
from ._studies.sharing import Made, Mismatch, Share, one_thread
from ._studies.study import Study
from ._studies.trials import Trials
from ._studies.watch import Watch

# Lets only one share of the runs execute at a time. Some back ends of joblib use
# threads, which share the generators and the user's objects.
_ONE_SHARE = threading.RLock()
# The values that the user's modules have had in this process. Earlier runs in the
# process may have changed them.
_SEEN: set[tuple[str, str]] = set()
_BY_CLIENT = "by:client"
_ON_CLIENTS = (
    '; clients sets partition="by:client", and partition="iid" pools their rows'
)


def train(data: Any = None, **options: Any) -> Runs:
    """Trains a model with one or more algorithms, as `relaxed train` does.

    Args:
        data: A `Problem` or `TorchProblem`. For a built-in model, a path, a data frame
            or a pair of arrays (rows, labels). Default: the bundled flights.
        **options: The command's options, such as `step_size=0.1` for `--step-size 0.1`.
            A list of values makes a sweep, and `sweep={"period": [4, 16]}` varies a setting
            of the algorithms. `quiet=True` hides the progress bar. `algorithm`, `optimizer`,
            `step_size` and `codec` also take your own functions and objects.

    Returns:
        The runs, also if there is only one. A run that diverges has that `status`.

    Raises:
        ValueError: An option or the data is unusable. The message names the keyword.
            Any exception of a run has the attribute `runs`, with the results so far.
    """
    # Raise here, so that the traceback of a typo is short.
    if message := _keywords.first_unknown(options, "train"):
        raise ValueError(message)
    return _run("train", data, options)


def staleness(data: Any = None, **options: Any) -> Runs:
    """Measures staleness by algorithm and number of workers, as `relaxed staleness` does.

    It takes the same arguments as `train`. With `quick=True`, it measures only tau and
    the speeds, in a few seconds. With `log`, it reads the logs of another program.
    """
    if message := _keywords.first_unknown(options, "staleness"):
        raise ValueError(message)
    return _run("staleness", data, options)


def _run(verb: str, data: Any, given: dict[str, Any]) -> Runs:
    if given.get("clock") is None:
        _processes.warn_if_launched()
    if not _spans_processes(given):
        return _run_and_save(verb, data, given)
    if given.pop("jobs", None) not in (None, 1):
        raise ValueError(
            'jobs cannot be combined with clock="mpi"; tune and compare on the virtual clock'
        )
    with _processes.together():
        silent = (
            {"json": None, "resume": None, "quiet": True}
            if _processes.is_follower()
            else {}
        )
        return _run_and_save(verb, data, {**given, **silent})


def _spans_processes(given: dict[str, Any]) -> bool:
    return str(given.get("clock")) == "mpi"


def _run_and_save(verb: str, data: Any, given: dict[str, Any]) -> Runs:
    resumes, path = bool(given.pop("resume", None)), given.get("json")
    overrules = _flag(given, "ignore_mismatch", default=False)
    checks_code = _flag(given, "check_code", default=True)
    is_file = isinstance(path, (str, os.PathLike)) and (
        os.path.isfile(path) or not os.path.exists(path)
    )
    saved = SavedRuns(os.fsdecode(given["json"])) if is_file else None
    if resumes and saved is None:
        raise ValueError("resume needs json with an ordinary file")
    if (
        resumes
        and saved
        and os.path.exists(given["json"])
        and not saved.folder.exists()
    ):
        raise ValueError(
            f"resume: found {path} without the folder {saved.folder.name}, expected both, or another name"
        )
    archive = None
    if saved is not None:
        if resumes and verb == "staleness" and is_study(saved.content()):
            given["defaults_of"] = given.get("defaults_of") or path
        archive = Archive(saved, resumes=resumes, overrules=overrules)
    study = Study(archive, overrules=overrules, checks_code=checks_code)
    return _run_study(verb, data, _listed(given), study)


def _flag(given: dict[str, Any], keyword: str, *, default: bool) -> bool:
    """Takes a keyword that the library does not know out of the options."""
    value = given.pop(keyword, None)
    if value not in (None, True, False):
        raise ValueError(f"{keyword}: found {value!r}, expected True or False")
    return default if value is None else bool(value)


def _listed(value: Any) -> Any:
    """Converts iterators in the options to lists, which other processes can read."""
    if isinstance(value, Mapping):
        return {key: _listed(item) for key, item in value.items()}
    return list(value) if isinstance(value, Iterator) else value


class _Caller(NamedTuple):
    """The process that has distributed its runs to other processes."""

    process: tuple[str, int]
    folder: str
    fingerprints: list[str]
    imported: Values


def _this_process() -> tuple[str, int]:
    return os.uname().nodename, os.getpid()


def _make_share(
    verb: str, data: Any, given: dict[str, Any], caller: _Caller, share: Share
) -> Made:
    """Runs in another process, which may have served an earlier call in another folder."""
    with contextlib.suppress(OSError):
        os.chdir(caller.folder)
    study = Study(share=share)
    alone = {
        **given,
        "json": None,
        "csv": None,
        "staleness_out": None,
        "jobs": 1,
        "quiet": True,
    }
    with _ONE_SHARE:
        _run_study(verb, data, alone, study, caller)
    return study.made


def _run_study(
    verb: str,
    data: Any,
    whole: dict[str, Any],
    study: Study,
    caller: _Caller | None = None,
) -> Runs:
    given = dict(whole)
    # Do not pass --quiet on, because it would also drop the table, which Python keeps
    # for printing later.
    is_quiet = bool(_options.words(verb, {"quiet": given.pop("quiet", None)}))
    problem = data if isinstance(data, Problem) else None
    callback = given.pop("callback", None)
    if callback is not None and (problem is None or not callable(callback)):
        raise ValueError(
            "callback needs a Problem or TorchProblem, and must be a function"
        )
    advice = ""
    if problem is not None and problem._clients and given.get("partition") is None:
        given["partition"], advice = _BY_CLIENT, _ON_CLIENTS
    parts = Parts(problem, spans_processes=_spans_processes(given))
    options = parts.named(given)
    session = Session(problem, parts, callback)
    session.follower = study
    # Only runs that are saved, or made by other processes, need a checksum of all data.
    has_jobs = options.get("jobs") is not None
    study.code = code = Code(
        problem,
        zip((part.name for part in parts.all), parts.sources),
        callback,
        reads_files=bool(study.archive) or has_jobs or parts.spans_processes,
    )
    study.warnings += code.failures
    with contextlib.closing(study), contextlib.ExitStack() as stack:
        loans = stack.enter_context(Loans())
        folder, files, operands = stack.enter_context(_data_files(data, given, loans))
        if folder and verb == "train":
            session.model_folder = Path(folder)

        def words(named: dict[str, Any]) -> list[str]:
            return [verb, *_options.words(verb, {**named, **files}), *operands]

        repeated = {**given, "clock": options.get("clock")}
        if verb == "staleness":
            # A check must begin with the run itself, not with a run that it is compared with.
            repeated.update(repeats=0, budget=None)
        trials = Trials(problem, code, repeated, words, loans)
        study.checker = Checker(trials, is_enabled=study.checks_code)
        # Without any code of the user's, the library's own threads make the runs.
        if problem or parts.all:
            stack.enter_context(_randomness.preserved())
            if (jobs := options.pop("jobs", None)) is not None:
                stack.enter_context(one_thread())
                if as_count(jobs, "jobs") > 1:
                    imported = {} if study.overrules else code.imported
                    own = _Caller(
                        _this_process(), os.getcwd(), code.fingerprints, imported
                    )
                    study.processes = (
                        jobs,
                        functools.partial(_make_share, verb, data, whole, own),
                    )
            if caller is not None:
                _check_modules(caller, code)
            if parts.spans_processes:
                study.warnings += require_agreement(
                    code, trials, is_overruled=study.overrules
                )
            if study.archive or caller:
                session.observer = study.watch = Watch(session, code, study.upcoming)
        return _runs_of(words(options), session, study, is_quiet, folder, advice)


def _check_modules(caller: _Caller, code: Code) -> None:
    """Raises if the modules of this process were imported with other values than the caller's."""
    # Use the caller's fingerprints, because pickling can change a fingerprint without
    # changing any result.
    code.fingerprints = caller.fingerprints
    if caller.process != _this_process():
        _SEEN.update(item for own in code.imported.values() for item in own.items())
        unseen = {
            part: {k: v for k, v in values.items() if (k, v) not in _SEEN}
            for part, values in caller.imported.items()
        }
        if found := difference(code.imported, unseen):
            raise Mismatch(
                f"other processes import your modules anew, and there {found}"
            )


@contextlib.contextmanager
def _data_files(
    data: Any, given: Mapping[str, Any], loans: Loans
) -> Iterator[tuple[str, dict[str, Any], list[str]]]:
    """Yields the folder of temporary files, options such as `test`, and the data's words."""
    if isinstance(data, Problem):
        if given.get("test") is not None:
            raise ValueError("test: give the test rows to the Problem or TorchProblem")
        yield "", {}, []
        return
    with tempfile.TemporaryDirectory(prefix="relaxed-") as name:
        path, files = paths_for_training(data, given, Path(name), loans)
        yield name + os.sep, files, [] if path is None else ["--", path]


def _without_temporary_files(message: str, folder: str) -> str:
    """A command that names such a file cannot be run, so only its option is suggested."""

    def keyword(found: re.Match[str]) -> str:
        return f"{found[1]}={found[2] if found[2].isdigit() else repr(found[2])}"

    if folder:
        command = rf"relaxed train '?{re.escape(folder)}data'? (\w+) (\S+)"
        message = re.sub(command, keyword, message)
    return without_files(message, folder)


def _runs_of(
    words: list[str],
    session: Session,
    study: Study,
    is_quiet: bool,
    folder: str,
    advice: str,
) -> Runs:
    """Runs the job. `advice` is appended to an error about partition or workers."""
    bar, problem, parts = ProgressBar(quiet=is_quiet), session.problem, session.parts
    study.show_progress = lambda *state: bar.draw(*state) if bar.is_due() else None

    def show_progress() -> None:
        if bar.is_due():
            progress = job.progress()
            loss = "" if math.isnan(progress.loss) else f", loss {progress.loss:.4g}"
            bar.draw(progress.fraction, job.text(c.ACTIVITY) + loss)

    def wait() -> None:
        try:
            while not job.has_ended():
                show_progress()
        except ValueError as error:
            message = _without_temporary_files(str(error), folder)
            is_on_clients = job.text(c.ERROR_PLACE).startswith(
                ("--partition", "--workers")
            )
            raise ValueError(message + advice * is_on_clients) from None
        except RuntimeError as error:
            if parts.running is None or job.text(c.ERROR_PLACE) != "ranks":
                raise
            raise RuntimeError(
                "\n  ".join([str(error), *parts.running.waits()])
            ) from None

    with Job() as job:
        try:
            job.start(
                words,
                problem,
                parts.all,
                reports_points=bool(session.callback),
                fingerprints=study.code.fingerprints,
                model_folder=session.model_folder,
            )
            try:
                serve(job, session, show_progress)
            except ValueError as error:
                clearer = None if problem is None else problem._explained(error)
                if clearer is None:
                    raise
                raise clearer from error
            wait()
            if parts.spans_processes:
                _processes.require_same_calls(
                    [run for part in parts.all for run in part.calls]
                )
            runs = results(job, session, study, folder)
            return shared(runs, session) if parts.spans_processes else runs
        except BaseException as error:
            # The job may not have started, or may belong to the parent of a fork.
            with contextlib.suppress(RuntimeError):
                job.end(calls_python=bool(problem or parts.all))
                vars(error)["runs"] = results_so_far(job, session, study, folder)
            raise
        finally:
            bar.erase()
            parts.close()


for _verb in (train, staleness):
    vars(_verb)["__signature__"] = _keywords.signature(_verb.__name__)
    _verb.__doc__ = _keywords.help_of(_verb.__name__, _verb.__doc__)
