"""Measures what a small neural network gains and loses with 2 and 4 asynchronous workers."""

import relaxed_sgd as rs
import torch
from torch import nn

torch.manual_seed(1)
x = torch.randn(2048, 20)
model = nn.Sequential(nn.Linear(20, 32), nn.ReLU(), nn.Linear(32, 4))
problem = rs.TorchProblem(model, nn.CrossEntropyLoss(), (x, x[:, :4].argmax(1)))
options = {"batch_size": 32, "step_size": 0.5, "epochs": 2, "repeats": 4}
study = rs.staleness(problem, algorithm="asgd", workers=[1, 2, 4], budget=10, **options)
print(study.to_pandas(study=True).T)
