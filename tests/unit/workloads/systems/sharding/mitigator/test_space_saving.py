from collections import Counter
from random import Random

import pytest

from faultlab.systems.sharding.mitigator.space_saving import SpaceSaving, merge_counts

COUNTERS = 16


def draw(chance, length):
    """A skewed stream, or an even one, with weights."""
    skew, items = chance.choice([0.0, 0.8, 1.5]), chance.choice([10, 50, 500])
    shares = [(rank + 1) ** -skew for rank in range(items)]
    return [(key, chance.randint(1, 4)) for key in chance.choices(range(items), shares, k=length)]


def assert_bound(held, stream):
    true = Counter()
    for key, weight in stream:
        true[key] += weight
    bound = sum(true.values()) / COUNTERS
    assert all(true[key] <= count <= true[key] + bound for key, count in held.items())
    assert {key for key, count in true.items() if count > bound} <= held.keys()


@pytest.mark.parametrize("seed", range(20))
def test_counts_are_never_too_low_and_at_most_a_counters_part_of_the_stream_too_high(seed):
    stream = draw(Random(seed), 2_000)
    summary = SpaceSaving(COUNTERS)
    for key, weight in stream:
        summary.add(key, weight)
    assert len(summary.counts()) <= COUNTERS
    assert_bound(summary.counts(), stream)


@pytest.mark.parametrize("seed", range(20))
def test_pieces_of_a_stream_together_keep_the_bound_of_the_whole(seed):
    chance = Random(seed)
    pieces, whole = [], []
    for _ in range(6):
        piece = SpaceSaving(COUNTERS)
        stream = draw(chance, chance.randint(0, 500))
        for key, weight in stream:
            piece.add(key, weight)
        pieces.append(piece)
        whole += stream
    assert_bound(merge_counts(pieces), whole)
