"""Tests of the installed wheel: what it contains, and what it leaves alone in the process."""

import importlib.metadata
import importlib.util
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from packaging.licenses import canonicalize_license_expression

TOP = Path(__file__).resolve().parents[3]
PACKAGE = Path(importlib.util.find_spec("relaxed_sgd").origin).parent
LIBRARY = PACKAGE / "librelaxed.so"
COMMAND = Path(sys.executable).with_name("relaxed")
DISTRIBUTION = importlib.metadata.distribution("relaxed-sgd")
EXAMPLE = TOP / "Sources/Examples/least_squares.c"


def output_of(*command):
    result = subprocess.run(
        [str(word) for word in command], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def symbols(option):
    lines = output_of("nm", "--dynamic", option, LIBRARY).splitlines()
    return {line.split()[-1] for line in lines}


def copied_libraries():
    return list(PACKAGE.with_name("relaxed_sgd.libs").iterdir())


def test_one_wheel_serves_every_python():
    assert "Tag: py3-none-manylinux_" in DISTRIBUTION.read_text("WHEEL")


def test_the_wheel_has_the_version_of_the_command():
    assert output_of(COMMAND, "--version").strip() == DISTRIBUTION.version


def test_the_description_is_the_readme():
    opening = (TOP / "README.md").read_text().split("\n\n")[1]
    assert opening in DISTRIBUTION.read_text("METADATA")


def test_the_library_exports_exactly_the_functions_of_the_headers():
    private = TOP / "Sources/C/CRelaxed/include/PythonFunctions.h"
    code = output_of("cc", "-E", "-P", PACKAGE / "include/relaxed.h", private)
    assert symbols("--defined-only") == set(re.findall(r"\b(relaxed_\w+)\(", code))


def test_the_library_needs_only_what_every_linux_has():
    paths = re.findall(r"=> (not found|\S+)", output_of("ldd", LIBRARY))
    outside = {Path(path).resolve() for path in paths} - set(copied_libraries())
    names = {path.name.split(".so")[0] for path in outside}
    assert names <= {"libc", "libm", "libz", "libgcc_s"}


def test_no_call_can_reach_the_blas_of_the_process():
    pattern = re.compile(r"blas|lapack|omp_|^[sd][a-z0-9]+_$", re.IGNORECASE)
    assert not list(filter(pattern.search, symbols("--undefined-only")))


def test_every_library_has_its_licence_and_source():
    sources = DISTRIBUTION.read_text("licenses/SOURCES")
    packages = re.findall(r"^(\S+) \S+=\d\S*$", sources, re.MULTILINE)
    copied = [path.name.split("-")[0] for path in copied_libraries()]
    for name in [*copied, "libopenblas", "libarchive", "libstdc++"]:
        assert any(package.startswith(name) for package in packages), name
    for name in [*packages, "swift", "swift-argument-parser"]:
        assert DISTRIBUTION.read_text(f"licenses/copyright.{name}"), name
    assert DISTRIBUTION.read_text("licenses/LICENSE") == (TOP / "LICENSE").read_text()


def test_the_metadata_names_all_licences_and_their_files():
    expression = DISTRIBUTION.metadata["License-Expression"]
    assert canonicalize_license_expression(expression) == expression
    for name in ("Apache-2.0", "BSD-3-Clause", "CC0-1.0", "LGPL-2.1", "GCC-exception"):
        assert name in expression
    files = [str(file).partition("/licenses/")[2] for file in DISTRIBUTION.files]
    assert set(DISTRIBUTION.metadata.get_all("License-File")) == set(files) - {""}


def test_the_stub_has_the_keywords_of_the_library():
    from relaxed_sgd._keywords import stub

    assert (PACKAGE / "_verbs.pyi").read_text(encoding="utf-8") == stub()


def test_the_command_reads_the_data_in_the_wheel():
    # The library would fall back to the checkout's data, so the path matters.
    record = output_of(COMMAND, "train", "--epochs=1", "--workers=1", "--json=-")
    assert str(PACKAGE) in record


def test_loading_the_library_starts_no_thread_and_catches_no_signal():
    program = """
import ctypes, re, sys
def state():
    return re.findall(r"(?:Threads|SigBlk|SigIgn|SigCgt).*", open("/proc/self/status").read())
before = state()
ctypes.CDLL(sys.argv[1])
assert state() == before, (before, state())
"""
    output_of(sys.executable, "-c", program, LIBRARY)


# Trains a network and mixes over a ring, whose rho needs our OpenBLAS. Prints the host's threads before and after.
HOST = """
import ctypes, json, os, sys
if sys.argv[1] == "first":
    import relaxed_sgd
blas = ctypes.CDLL("libopenblas.so.0", mode=ctypes.RTLD_GLOBAL)
import torch
import relaxed_sgd
torch.set_num_threads(3)
blas.openblas_set_num_threads(3)
threads = set(os.listdir("/proc/self/task"))
runs = relaxed_sgd.train(
    sys.argv[2], hidden=8, algorithm="dsgd", workers=4, clock="virtual", epochs=1
)
print(json.dumps({
    "status": runs[0].record["status"],
    "blas": blas.openblas_get_num_threads(),
    "torch": torch.get_num_threads(),
    "ended": len(threads - set(os.listdir("/proc/self/task"))),
}))
"""


@pytest.mark.parametrize("order", ["first", "last"])
def test_the_threads_of_the_hosts_blas_and_pytorch_stay(order, tmp_path):
    rows = np.random.default_rng(1).normal(size=(256, 6))
    data = tmp_path / "rows.npz"
    np.savez(data, x=rows, y=np.sign(rows[:, 0]))
    host = json.loads(output_of(sys.executable, "-c", HOST, order, data))
    assert host == {"status": "completed", "blas": 3, "torch": 3, "ended": 0}


@pytest.mark.parametrize(
    "compiler", ["cc -std=c11", "c++ -std=c++17 -x c++"], ids=["c", "c++"]
)
def test_the_example_runs_without_python(compiler, tmp_path):
    for folder in [PACKAGE, PACKAGE.with_name("relaxed_sgd.libs")]:
        shutil.copytree(folder, tmp_path / folder.name)
    package, program = tmp_path / PACKAGE.name, tmp_path / "example"
    output_of(
        *[*compiler.split(), "-Wall", "-Wextra", "-Wpedantic", "-Werror", EXAMPLE],
        *["-I", package / "include", "-L", package, "-lrelaxed", "-lm"],
        *[f"-Wl,-rpath,{package}", "-o", program],
    )
    output_of(program)
