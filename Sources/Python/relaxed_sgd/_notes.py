"""Adds notes to a record, and shows warnings."""

from __future__ import annotations

import inspect
import itertools
import traceback
import warnings
from collections.abc import Sequence
from typing import Any


def add_notes(
    record: dict[str, Any], texts: Sequence[str], *, are_warnings: bool = False
) -> None:
    for text in texts:
        notes = record["notes"] = record.get("notes") or []
        if all(note["text"] != text for note in notes):
            notes.append({"isWarning": are_warnings, "text": text})


def warn(text: str, category: type[Warning] = UserWarning) -> None:
    """Shows a warning at the line of the user's script."""
    frames = (frame for frame, _ in traceback.walk_stack(inspect.currentframe()))
    own = (f.f_globals.get("__name__", "").startswith("relaxed_sgd.") for f in frames)
    warnings.warn(
        text, category, stacklevel=1 + len(list(itertools.takewhile(bool, own)))
    )
