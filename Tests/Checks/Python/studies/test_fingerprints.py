"""A fingerprint has a bounded cost, and says where it only takes samples."""

import csv
import importlib
import io
import queue
import sys
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pandas
import pytest
import relaxed_sgd as rs
import torch
from relaxed_sgd._fingerprint import Reading, fingerprint
from relaxed_sgd._inspection import checksum, packages
from support import Logistic, train

LOGISTIC = Logistic()


@pytest.fixture
def hashed(monkeypatch):
    """The bytes of each piece that is hashed."""
    sizes, crc = [], checksum.crc
    monkeypatch.setattr(checksum, "crc", lambda a: sizes.append(a.nbytes) or crc(a))
    return sizes


@pytest.mark.parametrize(
    "view",
    [lambda a: a, np.asarray, torch.from_numpy, lambda a: a[::2], lambda a: a.base],
)
def test_a_mapped_file_counts_whole(view, tmp_path):
    tokens = np.memmap(tmp_path / "tokens", np.int16, "w+", shape=1 << 20)
    first = fingerprint({"tokens": view(tokens)})
    tokens[777_776] = 1
    assert fingerprint({"tokens": view(tokens)}) != first


@pytest.mark.parametrize("view", [lambda a: a, torch.from_numpy, lambda a: a.base])
def test_only_a_saved_run_reads_a_mapped_file(view, hashed, tmp_path):
    tokens = view(np.memmap(tmp_path / "tokens", np.int16, "w+", shape=1 << 20))
    problem = rs.Problem(
        np.ones(2),
        rows=40,
        gradient=lambda x, rows: x + int(tokens[0]),
        loss=lambda x: x @ x / 2,
    )
    train(problem)
    assert sum(hashed) < 1 << 16
    train(problem, json=tmp_path / "runs.json")
    assert sum(hashed) >= 1 << 21


@pytest.mark.parametrize("dtype", [float, object, "str", "category"])
def test_a_long_frame_counts_whole(dtype):
    def frame(odd):
        values = np.zeros((1 << 20) + 1, np.int8)
        values[[1, odd]] = 1
        return pandas.DataFrame({"a": values}).astype(dtype)

    assert fingerprint(frame(777_776)) != fingerprint(frame(777_777))


@pytest.mark.parametrize(
    "view",
    [lambda a: a, np.transpose, lambda a: torch.from_numpy(a).T.view(torch.bfloat16)],
)
def test_an_array_in_memory_counts_whole_and_is_not_copied(view, hashed):
    rows = np.zeros((1500, 700), np.int16)
    first = Reading(view(rows))
    assert sum(hashed) == rows.nbytes and max(hashed) <= 1 << 20
    rows[777, 333] = 1
    assert fingerprint(view(rows)) != first.digest


def test_one_changed_byte_of_256_mb_ends_resuming(tmp_path):
    table = np.zeros((256 << 20) + 1, np.uint8)
    problem = LOGISTIC.problem(gradient=lambda x, rows: x + table[0])
    train(problem, json=tmp_path / "r.json", resume=True)
    table[77_777_777] = 1
    runs = train(problem, json=tmp_path / "r.json", resume=True)
    assert "resuming: 0 of 1" in str(runs)


@pytest.mark.parametrize(
    ("info", "listing", "is_installed"),
    [
        ("other_name-{}.dist-info/RECORD", "scaling/__init__.py,,", True),
        ("scaling-{}-py3.12.egg-info/top_level.txt", "scaling", True),
        ("scaling-{}.dist-info/RECORD", "__editable__.scaling-1.pth,,", False),
        ("scaling.egg-info/top_level.txt", "scaling", False),
    ],
)
def test_an_installed_package_counts_by_its_version_and_an_editable_one_by_its_code(
    info, listing, is_installed, tmp_path, monkeypatch
):
    def of(version, factor):
        folder = tmp_path / f"{version} {factor}"
        source = f"def scaled(x): return {factor} * x"
        for name, text in (
            ("scaling/__init__.py", source),
            (info.format(version), listing),
        ):
            (folder / name).parent.mkdir(parents=True)
            (folder / name).write_text(text)
        monkeypatch.syspath_prepend(folder)
        scaled = importlib.import_module("scaling").scaled
        try:
            return fingerprint(lambda x: scaled(x))
        finally:
            del sys.modules["scaling"]
            packages.version_of.cache_clear()

    first = of("1.0", 2)
    assert (of("1.0", 3) == first) == is_installed
    assert (of("1.1", 2) != first) == is_installed


def test_the_progress_of_threads_and_open_files_does_not_count(tmp_path):
    def of(name, progress):
        (tmp_path / name).write_bytes(b"rows")
        ready, table = queue.Queue(), csv.DictWriter(io.StringIO(), ["loss"])
        with open(tmp_path / name, "rb") as file, ThreadPoolExecutor(1) as pool:
            for _ in range(progress):
                ready.put(pool.submit(file.read, 1).result())
            return fingerprint(lambda: (file, pool, ready, table))

    assert of("a", 0) == of("a", 2) != of("b", 0)
