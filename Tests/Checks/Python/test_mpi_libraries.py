"""The library of MPI is that of the launcher, and our constants are its own."""

import shutil
import subprocess
import sys

import pytest
from launchers import both, finish, path_of, start
from support import ROOT

TRAIN = ("-m", "relaxed_sgd", "train", "--clock=mpi", "--algorithm=dsgd", "--steps=5")
CONSTANTS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>
#include "constants.h"
#ifdef OPEN_MPI
#define PICK(open, mpich) (long)(open)
#else
#define PICK(open, mpich) (long)(mpich)
#endif
#define NUMBER(name, open, mpich) printf("%ld ", (long)MPI_##name - PICK(open, mpich));
#define HANDLE(name, open, mpich) NUMBER(name, dlsym(RTLD_DEFAULT, open), mpich)
int main(void) { HANDLES(HANDLE) NUMBERS(NUMBER) return MPI_SUCCESS; }
"""


@both
def test_the_constants_are_those_of_the_header(launcher, tmp_path):
    (tmp_path / "c.c").write_text(CONSTANTS)
    compiler = path_of(launcher).with_name("mpicc")
    subprocess.run(
        [compiler, "-I", ROOT / "Sources/C/CMPI", "c.c", "-ldl"],
        cwd=tmp_path,
        check=True,
    )
    assert subprocess.check_output(tmp_path / "a.out").split() == [b"0"] * 13


@both
def test_the_command_finds_the_library_of_its_launcher(launcher):
    code, output, errors = finish(start(launcher, 3, *TRAIN))
    assert code == 0 and output.count("3 workers in 3 processes") == 1, errors


def test_mpich_loses_no_message_over_ucx():
    bench = ["bench", "collectives", "--clock=mpi", "-b", 8, "-e", 8, "-n", 200]
    network = {"MPIR_CVAR_NOLOCAL": "1", "UCX_TLS": "tcp"}
    code, output, errors = finish(start("mpich", 2, *TRAIN[:2], *bench, **network))
    if "MPIDI_UCX_init" in errors:
        pytest.skip("UCX needs a network interface")
    assert code == 0 and "ring-allreduce" in output, errors


@pytest.mark.parametrize(
    ("launcher", "name"), [("openmpi", "libmpi.so.12"), ("mpich", "libmpi_abi.so.1")]
)
def test_another_library_is_refused(launcher, name):
    library = str(path_of("mpich").parents[1] / "lib" / name)
    code, _, errors = finish(start(launcher, 2, *TRAIN, RELAXED_MPI_LIBRARY=library))
    assert code != 0 and "another kind" in errors


@both
def test_an_error_before_mpi_starts_ends_the_others(launcher):
    code, _, errors = finish(
        start(launcher, 2, *TRAIN, ":", "-n", 1, sys.executable, *TRAIN, "@missing")
    )
    assert code != 0 and "missing" in errors


def test_the_library_of_mvapich_is_tried(tmp_path):
    # Under this name, a launcher's installation has a library that is no MPI.
    for folder in "bin", "lib":
        (tmp_path / folder).mkdir()
    subprocess.run(
        ["cc", "-shared", "-xc", "/dev/null", "-o", tmp_path / "lib/libmpi.so.0"],
        check=True,
    )
    launcher = shutil.copy("/bin/sh", tmp_path / "bin/mpiexec")
    line = ["-c", 'MPI_LOCALNRANKS=1 "$@"; exit', "sh", sys.executable, *TRAIN]
    done = subprocess.run(
        [launcher, *line], capture_output=True, text=True, check=False
    )
    assert "lib/libmpi.so.0, a library of another kind" in done.stderr
