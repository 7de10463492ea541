"""Draws by weight what `random.choices` would, from the same generator and in a third of the time."""

import random
from bisect import bisect
from collections.abc import Callable, Sequence


def make_chooser[T](
    generator: random.Random, population: Sequence[T], cum_weights: Sequence[float]
) -> Callable[[], T]:
    """Returns a function that draws like `generator.choices(population, cum_weights=cum_weights)[0]`."""
    draw = generator.random
    total = cum_weights[-1] + 0.0
    last = len(population) - 1

    def choose() -> T:
        return population[bisect(cum_weights, draw() * total, 0, last)]

    return choose
