"""Ranges of integers behave as Python's sets do."""

import random

from faultlab.intervals import Intervals


def test_every_operation_agrees_with_a_plain_set():
    chance = random.Random(53)
    for _ in range(300):
        one, other = ([chance.randrange(-5, 30) for _ in range(chance.randrange(40))] for _ in range(2))
        grown = Intervals()
        for value in one:
            grown.add(value)
        assert grown.ranges() == Intervals.from_values(one).ranges()
        assert (len(grown), bool(grown)) == (len(set(one)), bool(one))
        assert [value for value in range(-7, 32) if value in grown] == sorted(set(one))
        assert list(grown - Intervals.from_values(other)) == sorted(set(one) - set(other))
        assert list(grown | Intervals.from_values(other)) == sorted(set(one) | set(other))
        assert list(grown & Intervals.from_values(other)) == sorted(set(one) & set(other))
