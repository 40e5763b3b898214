"""Lists the built-in algorithms and codecs."""

from __future__ import annotations

import json
import tempfile
from pathlib import Path

from .._job import Job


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
    with tempfile.TemporaryDirectory(prefix="relaxed-") as folder, Job() as job:
        path = Path(folder, "list.json")
        job.start([verb, "--quiet", f"--json={path}"])
        while not job.has_ended():
            pass
        rows = json.loads(path.read_text(encoding="utf-8"))["rows"]
    return {
        row["name"]: {own["name"]: own.get("standard", "") for own in row["settings"]}
        for row in rows
    }
