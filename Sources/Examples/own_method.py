"""Tunes your own method on the virtual clock, and then runs it in real processes.

python own_method.py virtual            writes virtual.json
mpiexec -n 3 python own_method.py mpi   takes the step size from it, and writes mpi.json
"""

import argparse
import json
from pathlib import Path
from typing import Any

import numpy as np
import relaxed_sgd as rs


# Workers clip their gradients, and never wait for each other.
async def clipped(worker: rs.Worker) -> None:
    async for _ in worker.steps():
        await worker.pull()
        await worker.backward()
        await worker.push(np.clip(worker.gradient, -1, 1))


parser = argparse.ArgumentParser(
    description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
)
parser.add_argument("clock", nargs="?", choices=["virtual", "mpi"], default="virtual")
parser.add_argument("--network", help="the modelled network, such as `measured`")
arguments = parser.parse_args()

options: dict[str, Any] = {"clock": arguments.clock, "json": f"{arguments.clock}.json"}
tuned = Path("virtual.json")
if arguments.clock == "virtual":
    options.update(network=arguments.network, tune="step-size")
elif tuned.exists():
    options.update(step_size=json.loads(tuned.read_text())["settings"]["stepSize"])
else:
    parser.error("found no virtual.json; run the simulation first")

# Every process runs this script, and must draw the same data.
rng = np.random.default_rng(1)
a = rng.standard_normal((4096, 500), np.float32)
b = a @ rng.standard_normal(500, np.float32) / 10
b += rng.standard_normal(4096, np.float32)
problem = rs.Problem(
    np.zeros(500),
    rows=4096,
    loss=lambda x: np.mean((a @ x - b) ** 2) / 2,
    gradient=lambda x, rows: (a[rows] @ x - b[rows]) @ a[rows] / len(rows),
)

method = rs.Algorithm(clipped, model="window")
print(rs.train(problem, algorithm=method, workers=2, batch_size=64, **options))
