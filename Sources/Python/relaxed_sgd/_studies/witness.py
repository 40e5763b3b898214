"""Defines a witness: a few results that the user's code computed in a run.

Before a saved run is reused, these results are recomputed and compared.
Steps that cannot be repeated exactly, as when threads race, are not compared. Code that
cannot be pickled, waits for a thread or tries to change a file cannot be checked.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Any

SIZES, EVALUATION, STEPS = "step sizes", "first evaluation", "first steps"
LOSSES = "the loss", "the test loss"
# A list of results. Each has the name of its part, and a checksum or a loss. Step sizes
# also have their range of steps.
Trail = list[list[Any]]


@dataclass
class Witness:
    # The trails by their kind: SIZES, EVALUATION or STEPS.
    trails: dict[str, Trail] = field(default_factory=dict)
    seconds: float = 0
    torch_threads: int = 0
    # Whether earlier runs or measurements of the same call may have changed the user's
    # objects.
    follows_others: bool = False
    # Whether real workers computed on one core each. In earlier versions, only those of
    # a TorchProblem did. The number of threads can change the rounding of a gradient.
    limits_threads: bool = False


def first_difference(a: Trail, b: Trail) -> int | None:
    for place, (own, other) in enumerate(zip(a, b)):
        # The rounding of a loss depends on the number of threads.
        tolerance = 1e-5 if isinstance(own[1], float) else 0
        if not math.isclose(own[1], other[1], rel_tol=tolerance):
            return place
    return None if len(a) == len(b) else min(len(a), len(b))
