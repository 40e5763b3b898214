"""Measures the staleness of Hogwild over PyTorch's processes, and draws it as tau.png.

The folder `hogwild-logs` gets the logs. Remove it before you run this again.
"""

from multiprocessing.synchronize import Barrier

import relaxed_sgd as rs
import torch
from torch import multiprocessing, nn

WORKERS, STEPS = 4, 2000


def train(rank: int, model: nn.Module, start: Barrier, recorder: rs.Recorder) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(rank)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.05)
    start.wait()
    for _ in range(STEPS):
        x = torch.randn(32, 20)
        optimizer.zero_grad()
        recorder.read()  # added
        nn.functional.cross_entropy(model(x), x[:, :4].argmax(1)).backward()
        with recorder.write():  # added
            optimizer.step()


if __name__ == "__main__":
    model = nn.Sequential(nn.Linear(20, 64), nn.ReLU(), nn.Linear(64, 4))
    model.share_memory()
    recorder = rs.Recorder("hogwild-logs")  # added
    # Without a barrier, the first worker would train alone while the others start.
    start = multiprocessing.get_context("spawn").Barrier(WORKERS)
    multiprocessing.spawn(train, (model, start, recorder), nprocs=WORKERS)

    result = recorder.result()
    print(result)
    result.plot().figure.savefig("tau.png")
