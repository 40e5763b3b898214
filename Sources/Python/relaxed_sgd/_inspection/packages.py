"""Distinguishes the user's own modules from installed packages, in any location."""

from __future__ import annotations

import functools
import re
import site
import sys
import sysconfig
from pathlib import Path


def is_own(module: str | None) -> bool:
    return version_of(module) is None


@functools.cache
def version_of(module: str | None) -> str | None:
    """The version of a module's package: "" if it has none, and None for the user's code."""
    name = (module or "__main__").partition(".")[0]
    if name in ("relaxed_sgd", *sys.builtin_module_names):
        return ""
    package = None if name in ("__main__", "__mp_main__") else sys.modules.get(name)
    folders = getattr(package, "__path__", ())
    place = next(iter(folders), None) or getattr(package, "__file__", None)
    return version_at(place) if place else None


def version_at(place: str) -> str | None:
    """Like `version_of`, for a package's folder or a single module's file."""
    path = Path(place).resolve()
    name = path.name.partition(".")[0]
    # Look for the package's metadata folder next to its code. An editable install has
    # none there, or one without a version.
    infos = path.parent.glob("*-*.*-info")
    for info in sorted(infos, key=lambda info: not info.name.startswith(name)):
        for listing in (info / "RECORD", info / "top_level.txt"):
            if listing.exists():
                files = listing.read_text(errors="replace")
                if re.search(rf"(?m)^{re.escape(name)}([/.]|$)", files):
                    return info.stem.split("-")[1]
                break
    homes = [
        sysconfig.get_path("stdlib"),
        site.getusersitepackages(),
        *site.getsitepackages(),
    ]
    return "" if any(path.is_relative_to(Path(h).resolve()) for h in homes) else None
