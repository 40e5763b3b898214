"""Starts scripts under the launchers of Open MPI and of MPICH."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from support import ROOT

# Scripts/setup --all installs both.
LAUNCHERS = {
    "openmpi": shutil.which(os.environ.get("MPIRUN", "mpirun")),
    "mpich": shutil.which(ROOT / ".build-python/bin/mpiexec"),
}
both = pytest.mark.parametrize("launcher", LAUNCHERS)
# Open MPI waits a second before it kills the processes of a failed job. Do not shorten
# that: its launcher can hang forever if it kills a process that is just starting MPI.
ENVIRONMENT = {
    "OMPI_ALLOW_RUN_AS_ROOT": "1",
    "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1",
    "OMPI_MCA_rmaps_base_oversubscribe": "1",
    "PRTE_MCA_rmaps_default_mapping_policy": ":oversubscribe",
    "PYTHONPATH": os.pathsep.join(
        filter(None, [str(Path(__file__).parent), os.environ.get("PYTHONPATH")])
    ),
}


def path_of(launcher):
    return Path(LAUNCHERS[launcher] or pytest.skip(f"needs {launcher}"))


def start(launcher, count, *arguments, cwd=None, python=sys.executable, **variables):
    return subprocess.Popen(
        [path_of(launcher), "-n", str(count), python, *map(str, arguments)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        cwd=cwd,
        env={**os.environ, **ENVIRONMENT, **variables},
    )


def finish(process):
    """The exit code, the output and the errors. A launcher that hangs fails the test."""
    try:
        output, errors = process.communicate(
            timeout=int(os.environ.get("PATIENCE", "600"))
        )
    finally:
        process.terminate()
    return process.returncode, output, errors
