"""When requests arrive. Each pattern yields ascending seconds without end, at a mean rate for each second."""

import itertools
import math
from collections.abc import Callable, Iterator
from random import Random

Pattern = Callable[[Random, float], Iterator[float]]

CYCLE_SECONDS = 1800
CYCLE_AMPLITUDE = 0.5


def steady(random: Random, rate: float) -> Iterator[float]:
    return itertools.accumulate(random.expovariate(rate) for _ in itertools.count())


def cyclic(random: Random, rate: float) -> Iterator[float]:
    peak = 1 + CYCLE_AMPLITUDE
    for second in steady(random, rate * peak):
        if random.uniform(0, peak) < 1 + CYCLE_AMPLITUDE * math.sin(math.tau * second / CYCLE_SECONDS):
            yield second


def visits(random: Random, rate: float) -> Iterator[float]:
    """A visitor sends one to nine requests within a second."""
    for start, following in itertools.pairwise(cyclic(random, rate / 5)):
        yield from sorted(random.uniform(start, min(start + 1, following)) for _ in range(random.randint(1, 9)))


def batches(random: Random, rate: float) -> Iterator[float]:
    """A job runs every few minutes, for a fifth of the time."""
    period = random.uniform(180, 600)
    for start in itertools.count(random.uniform(0, period), period):
        yield from sorted(start + random.uniform(0, period / 5) for _ in range(math.ceil(rate * period)))
