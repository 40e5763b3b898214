"""Reads and amends the content of a record file, which has one run or a list of them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from .. import _comparison
from .._comparison import Record
from .._notes import add_notes
from .prices import prices

Identity = dict[str, str]

# A run that is reused despite another fingerprint gets the identity of the current call.
# This key keeps its original identity.
SAVED_AS = "savedIdentity"
# The version of the fingerprints in that new identity, if the saved ones had another.
RESUMED_BY = "fingerprintVersion"
_OF_PYTHON = "witness", "deterministic", "variesBy", SAVED_AS, RESUMED_BY

# The keys that describe the process that wrote the file.
_HEAD = (
    *("schema", "version", "commandLine", "machine", "toolchain", "startedAt"),
    *("seed", "processSeconds", "processorSeconds", "stageSeconds"),
)


def key_of(identity: Identity | None, *without: str) -> frozenset[tuple[str, str]]:
    return frozenset(i for i in (identity or {}).items() if i[0] not in without)


def has_code(identity: Identity) -> bool:
    """Whether the run has a problem or a part that the user has written."""
    return "problem" in identity or "code" in identity


def runs_in(content: dict[str, Any]) -> list[Record]:
    return list(content.get("runs", [content]))


def is_study(content: dict[str, Any]) -> bool:
    """Whether `staleness` has written the file."""
    return "tableLines" in content or "study" in content


def amend(records: Iterable[Record], known: Iterable[Record]) -> None:
    """Adds the fields that only Python knows to the library's records.

    They are copied from the last run in `known` that has the same identity.
    """
    by_identity = {key_of(record["identity"]): record for record in known}
    for record in records:
        if "witness" not in record:
            own = by_identity.get(key_of(record.get("identity")), {})
            record.update({key: own[key] for key in _OF_PYTHON if key in own})
            for note in own.get("notes") or ():
                add_notes(record, [note["text"]], are_warnings=note["isWarning"])


def with_runs(content: dict[str, Any], records: list[Record]) -> dict[str, Any]:
    """The file's content with its runs replaced by `records`, and new tables."""
    changed = {key: content[key] for key in _HEAD if key in content}
    changed["runs"] = [{k: v for k, v in r.items() if k not in _HEAD} for r in records]
    if summary := _comparison.summaries(records):
        changed["summary"] = summary
    if len(studies := prices(records)) == 1:
        changed["study"] = studies[0].rows
        if studies[0].rivals:
            changed["rivals"] = studies[0].rivals
    return changed
