"""Reads what the sentences of a study claim about a ratio of losses."""

import math
import re
from dataclasses import dataclass

NUMBER = r"([-+]?[\d.]+(?:e[-+]\d+)?)%"
INTERVAL = rf"(?: \(95% interval {NUMBER} to {NUMBER}\))?"


@dataclass
class Claim:
    """The range of the ratio's logarithm that a verdict allows."""

    low: float = -math.inf
    high: float = math.inf
    fails_anyway: bool = False


def between(*percents: float) -> Claim:
    ends = sorted(math.log(max(1e-300, 1 + end / 100)) for end in percents)
    return Claim(ends[0], ends[-1])


def on_price(text: str) -> Claim:
    if "diverged in" in text:
        return Claim() if "fails" in text else Claim(math.inf, math.inf)
    single = "one worker's"
    return read(
        text,
        difference=rf"is (?P<mean>\S+)% (?P<way>higher|lower) than {single}{INTERVAL}",
        bound=rf"differs from {single} by less than {NUMBER}",
        undecided=rf"differs from {single} by {NUMBER} to {NUMBER}",
    )


def is_called_sooner(text: str) -> bool:
    return bool(re.search(r"workers of [^.]+ reach the target (first|\d)", text))


def on_cost(text: str) -> Claim:
    if "training fails without staleness" in text:
        return Claim(fails_anyway=True)
    if "is the cause" in text:
        return Claim(math.inf, math.inf)
    subject = "Staleness(?:, with lost writes,)?"
    change = r"(?P<way>raises|lowers) the loss by (?P<mean>\S+)%"
    return read(
        text,
        difference=f"{subject} {change}{INTERVAL}",
        bound=f"{subject} costs less than {NUMBER}",
        undecided=f"{subject} changes the loss by {NUMBER} to {NUMBER}",
    )


def read(text: str, *, difference: str, bound: str, undecided: str) -> Claim:
    """Takes a pattern for each of the three forms of a verdict."""
    if found := re.search(difference, text):
        sign = -1 if found["way"].startswith("lower") else 1
        ends = found.groups()[2:]
        return between(*(sign * float(end or found["mean"]) for end in ends))
    if found := re.search(bound, text):
        return between(-float(found[1]), float(found[1]))
    if found := re.search(undecided, text):
        return between(float(found[1]), float(found[2]))
    return Claim()
