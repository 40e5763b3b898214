"""Holds the fingerprints of all the user's code in a call, and says where two calls differ."""

from __future__ import annotations

import uuid
from collections.abc import Iterable

from .._fingerprint import VERSION, Reading, fingerprint
from . import callbacks

PROBLEM, CALLBACK = "the problem", "the callback"
_NO_CALLBACK = "none"
# The maximum number of names in a note. A model with another seed differs in every
# tensor.
_MOST_SHOWN = 8

# Maps the name of each part to its `Reading.values`. The key "" has the part's
# fingerprint.
Values = dict[str, dict[str, str]]


class Code:
    """The values that the user's problem, parts and callback read, before any run.

    Without `reads_files`, mapped files are not read: see `Reading`.
    """

    def __init__(
        self,
        problem: object = None,
        parts: Iterable[tuple[str, object]] = (),
        callback: object = None,
        *,
        reads_files: bool = True,
    ) -> None:
        sources = {PROBLEM: problem, **dict(parts)}
        readings = {
            name: Reading(source, reads_files=reads_files)
            for name, source in sources.items()
        }
        self.has_callback = callback is not None
        self.callback_collects = callbacks.collects(callback)
        self.callback_steers = callbacks.steers(callback, list(readings.values()))
        if self.callback_steers or callbacks.may_stop(callback):
            readings[CALLBACK] = Reading(callback, reads_files=reads_files)
        self.values: Values = {}
        # `imported` has the values that another process gets from its own modules.
        # `start_times` has values that do not affect results.
        self.imported: Values = {}
        self.start_times: Values = {}
        self._portable = {name: read.portable for name, read in readings.items()}
        self.failures: list[str] = []
        # One fingerprint for the problem and the callback together, then one for each
        # part.
        self.fingerprints: list[str] = []
        for name, read in readings.items():
            self.values[name] = {} if read.failure else {**read.values, "": read.digest}
            self.imported[name] = {key: read.values[key] for key in read.imported}
            self.start_times[name] = read.start_times
            self.fingerprints.append(
                f"call-{uuid.uuid4().hex[:11]}" if read.failure else read.digest
            )
            if read.failure:
                self.failures.append(
                    f"{name} has no fingerprint ({read.failure}), so its runs are neither resumed nor pooled with those of other calls"
                )
        if CALLBACK in readings:
            of_callback = self.fingerprints.pop()
            self.fingerprints[0] = fingerprint((of_callback, self.fingerprints[0]))

    def values_of(self, identity: dict[str, str]) -> Values:
        """The values of the parts that a run uses."""
        used = {
            name: values
            for name, values in self.values.items()
            if name in (PROBLEM, CALLBACK)
            or values.get("") in identity.get("code", "").split("+")
        }
        return {CALLBACK: {"": _NO_CALLBACK}, **used}

    def comparable(
        self, identity: dict[str, str], saved: Values, version: str
    ) -> Values:
        """Those values of a saved run that would be equal today if nothing had changed.

        Numbers always are. Hashes of data also are after an upgrade of Python.
        """
        if version == VERSION:
            return saved
        now = self.values_of(identity)
        has_same_rules = version.split()[0] == VERSION.split()[0]

        def is_comparable(part: str, name: str) -> bool:
            both = now[part][name], saved[part][name]
            if not name:
                return has_same_rules and _NO_CALLBACK in both
            is_number = "#" not in "".join(both)
            return is_number or (has_same_rules and name in self._portable[part])

        return {
            part: {
                name: saved[part][name]
                for name in now[part].keys() & saved[part].keys()
                if is_comparable(part, name)
            }
            for part in now.keys() & saved.keys()
        }


def changes(here: Values, there: Values) -> dict[str, list[str]]:
    """For each part, the names whose values differ, innermost first."""
    found = {
        part: [n for n in own if there.get(part, {}).get(n, own[n]) != own[n]]
        for part, own in here.items()
    }
    return {part: names for part, names in found.items() if names}


def difference(here: Values, there: Values) -> str | None:
    """Describes the first part that differs. None if all are equal.

    It lists up to four differing numbers, or else the innermost value that differs.
    """
    for part, names in changes(here, there).items():
        numbers = _numbers(names, here[part], there[part], "{}, not {}")
        return _differs(part, list(numbers.values())[:4] or names[:1])
    return None


def all_differences(now: Values, saved: Values, form: str) -> str:
    """Describes every part that differs. `form` formats a new and a saved number."""
    texts = []
    for part, names in changes(now, saved).items():
        numbers = _numbers(names, now[part], saved[part], form)
        known = {"", *numbers, *(name.rpartition(".")[0] for name in names)}
        # Do not list a function twice. It has the name "f()", and the variable that
        # holds it has the name "f".
        known |= {n.rpartition(".")[2][:-2] for n in names if n.endswith("()")}
        shown = [*numbers.values(), *(name for name in names if name not in known)]
        if len(shown) > _MOST_SHOWN:
            shown[_MOST_SHOWN:] = [f"{len(shown) - _MOST_SHOWN} more"]
        texts.append(_differs(part, shown))
    return ", and ".join(texts)


def _numbers(
    names: list[str], own: dict[str, str], other: dict[str, str], form: str
) -> dict[str, str]:
    numbers = (n for n in names if n and "#" not in own[n] + other[n])
    return {n: f"{n} ({form.format(own[n], other[n])})" for n in numbers}


def _differs(part: str, shown: list[str]) -> str:
    return f"{part} differs in {', '.join(shown)}" if any(shown) else f"{part} differs"
