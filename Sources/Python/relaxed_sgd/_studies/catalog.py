"""Lists the built-in algorithms and codecs."""

from __future__ import annotations

import json

from .bench import run_apart


def algorithms() -> dict[str, dict[str, str]]:
    """The settings of each built-in algorithm with their defaults, by its name.

    `relaxed algorithms NAME` explains them. Give them as in "diloco:period=50".
    """
    return _settings("algorithms")


def codecs() -> dict[str, dict[str, str]]:
    """The settings of each built-in codec with their defaults, by its name.

    `relaxed codecs NAME` explains them. Give them as in "quantize:bits=4".
    """
    return _settings("codecs")


def _settings(verb: str) -> dict[str, dict[str, str]]:
    rows = json.loads(run_apart([verb, "--json=-"]))["rows"]
    return {
        row["name"]: {own["name"]: own.get("standard", "") for own in row["settings"]}
        for row in rows
    }
