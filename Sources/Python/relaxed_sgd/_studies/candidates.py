"""Compares the settings and fingerprints of saved runs with those of a planned run."""

from __future__ import annotations

from .._comparison import Record
from .._fingerprint import VERSION
from .code import Code, all_differences, changes
from .records import RESUMED_BY, Identity, key_of
from .saved import Entry, SavedRuns
from .witness import EVALUATION, STEPS, first_difference

_NO_SETTINGS = "seed", "problem", "code", "version"
# The keys of an identity that an upgrade can change.
_DEFAULTS = "methods", "step-size", "collective", "codec-time"


class Candidates:
    """The saved runs of a study. `earlier` has the runs of its record file."""

    def __init__(self, saved: SavedRuns, earlier: list[Record]) -> None:
        self._saved = saved
        # The saved runs, newest first.
        self.entries = saved.entries()[::-1]
        # For each file of another version, the series that has resumed it before.
        self._resumed_as = {
            saved.path(record): _series(record["identity"])
            for record in earlier
            if record.get(RESUMED_BY) == VERSION
        }

    def closest_first(self, identity: Identity, code: Code) -> list[Entry]:
        """The saved runs with these settings, most similar code first, then newest first."""
        values = code.values_of(identity)

        def distance(entry: Entry) -> tuple[int, int, int]:
            changed = changes(values, entry.values)
            unknown = sum(not entry.values.get(part) for part in values)
            return unknown, len(changed), sum(map(len, changed.values()))

        return sorted(self._with_settings(identity), key=distance)

    def changed_default(self, identity: Identity) -> str:
        """What a saved run with otherwise equal settings lacks of this version, or ""."""
        ignored = *_NO_SETTINGS, *_DEFAULTS
        for entry in self.entries:
            saved = entry.record["identity"]
            if key_of(saved, *ignored) != key_of(identity, *ignored):
                continue
            if "methods" in identity and saved.get("methods") != identity["methods"]:
                names = (
                    text.rpartition(" ")[0] for text in identity["methods"].split(", ")
                )
                return f"method for {' and '.join(names)}"
            for key in ("collective", "codec-time"):
                if key in identity and key not in saved:
                    return f"default for {key.replace('-', '_')}"
        return ""

    def objection(self, entry: Entry, identity: Identity, code: Code, form: str) -> str:
        """Why the entry cannot stand for this run, or "". `form` formats two numbers."""
        series = _series(entry.record["identity"])
        if series == _series(identity):
            return ""
        change = self._change(entry, identity, code, form)
        if change or entry.witness.trails.get(STEPS):
            return change
        # Without fingerprints and first steps, the choice among saved runs would be a guess.
        has_rival = any(
            _series(other.record["identity"]) not in (series, _series(identity))
            and not self._change(other, identity, code, form)
            and _begin_alike(entry, other)
            for other in self._with_settings(identity)
        )
        text = "another version has saved runs of several variants of your code or data, which cannot be told apart"
        return text if has_rival else ""

    def _with_settings(self, identity: Identity) -> list[Entry]:
        settings = _settings(identity)
        return [e for e in self.entries if _settings(e.record["identity"]) == settings]

    def _change(self, entry: Entry, identity: Identity, code: Code, form: str) -> str:
        """What is known to have changed since a run with another identity was saved."""
        values = code.values_of(identity)
        saved = code.comparable(identity, entry.values, entry.version)
        if change := all_differences(values, saved, form):
            return f"{change}, compared with the closest saved run"
        is_missing = not all([*values.values(), *entry.values.values()])
        if is_missing or entry.version == VERSION:
            return "a fingerprint is missing"
        resumed_as = self._resumed_as.get(self._saved.path(entry.record))
        if resumed_as not in (None, _series(identity)):
            return "your code or data have changed since these runs were last resumed"
        return ""


def _series(identity: Identity) -> object:
    return key_of(identity, "seed")


def _settings(identity: Identity) -> object:
    return key_of(identity, *_NO_SETTINGS)


def _begin_alike(a: Entry, b: Entry) -> bool:
    losses = (entry.witness.trails.get(EVALUATION, [])[-1:] for entry in (a, b))
    return first_difference(*losses) is None
