"""Small problems and helpers that several test files share."""

import os
import re
import subprocess
import sys
import textwrap
import time
from pathlib import Path

import numpy as np
import relaxed_sgd as rs

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "Sources/Examples"
VIRTUAL = {"clock": "virtual", "compute": "1ms"}
# The longest and the shortest budget. Load can only confirm what the shortest decides.
ALL_TIME, NO_TIME = "1000000s", "1ms"
# Eight steps of two workers on the 64 rows of `Logistic`.
SHORT = {
    "algorithm": "gradient-aggregation",
    "workers": 2,
    "batch_size": 4,
    "epochs": 1,
    "step_size": 0.5,
}


class Logistic:
    """Logistic regression without an intercept, with labels -1 and 1."""

    def __init__(self, rows=64, features=6, seed=1):
        rng = np.random.default_rng(seed)
        self.a = rng.standard_normal((rows, features), dtype=np.float32)
        scores = self.a @ np.linspace(-1, 2, features) + rng.standard_normal(rows)
        self.y = np.where(scores > 0, 1, -1).astype(np.float32)

    def gradient(self, x, indices):
        a, y = self.a[indices], self.y[indices]
        return -(y / (1 + np.exp(y * (a @ x)))) @ a / len(indices)

    def loss(self, x):
        return np.logaddexp(0, -self.y * (self.a @ x)).mean()

    def problem(self, **changes):
        given = {"rows": len(self.y), "gradient": self.gradient, "loss": self.loss}
        x0 = changes.pop("x0", np.zeros(self.a.shape[1]))
        return rs.Problem(x0, **{**given, **changes})

    def write_libsvm(self, path):
        with open(path, "w") as file:
            for label, row in zip(self.y, self.a):
                pairs = (f"{j + 1}:{value:.9g}" for j, value in enumerate(row))
                print(f"{label:+.0f}", *pairs, file=file)
        return path


def train(data=None, **changes):
    return rs.train(data, **{**SHORT, **VIRTUAL, **changes})


def native(data, **changes):
    return rs.train(data, **{**SHORT, "algorithm": "asgd", **changes})


def loops_of_the_manual():
    names = {"np": np, "rs": rs, "__name__": "__main__"}
    manual = (ROOT / "Sources/RelaxedSGD/RelaxedSGD.docc/Methods.md").read_text()
    for source in re.findall(r"^async def .*\n(?: .*\n)+", manual, re.MULTILINE):
        exec(source, names)  # noqa: S102
    return names


def thread_count():
    """The threads of this process, including those of the library."""
    return len(os.listdir("/proc/self/task"))


def settled_thread_count(expected):
    """The same, after threads that are ending have left the kernel's list."""
    for _ in range(1000):
        if thread_count() > expected:
            time.sleep(0.01)
    return thread_count()


def python(*arguments, **options):
    """Runs another interpreter."""
    environment = {**os.environ, **options.pop("env", {})}
    paths = [str(Path(__file__).parent), environment.get("PYTHONPATH")]
    environment["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
    return subprocess.run(
        [sys.executable, *map(str, arguments)],
        capture_output=True,
        text=True,
        env=environment,
        check=False,
        **options,
    )


def script(code, **options):
    """Runs code that could crash its process, and returns what it prints."""
    imports = "import numpy as np, relaxed_sgd as rs\nfrom support import *\n"
    result = python("-c", imports + textwrap.dedent(code), **options)
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()


def command(*words, **options):
    return python("-m", "relaxed_sgd", *words, **options)
