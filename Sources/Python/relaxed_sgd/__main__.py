"""Runs the command `relaxed` from the package's library."""

from __future__ import annotations

import atexit
import os
import signal
import sys

from . import _processes
from ._library import c_strings, library


def main() -> int:
    # Python changes the handlers of these signals at start-up. The command expects the
    # defaults.
    for number in (signal.SIGINT, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    # The command ends MPI itself.
    atexit.unregister(_processes.at_exit)
    try:
        command = library().relaxed_command
    except ImportError as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    words = [b"relaxed", *map(os.fsencode, sys.argv[1:])]
    return int(command(len(words), c_strings(words)))


if __name__ == "__main__":
    sys.exit(main())
