from itertools import accumulate
from random import Random

import pytest

from faultlab.systems.sharding.mitigator.contract import KeySample
from faultlab.systems.sharding.mitigator.meter import MAX_HOT_KEYS, WINDOW_S, Meter, find_balance_point

SHARD = 7


def measure(operations, seconds=4.0, **keywords):
    """The last sample of a node that serves `operations` each second, in order."""
    meter = Meter("demo-0", now_s=100.0, rng=Random(1))
    half = len(operations) // 2
    for number in range(int(seconds * 2)):
        for key, reads in operations[:half] if number % 2 == 0 else operations[half:]:
            meter.count(SHARD, key, key, reads, 10)
        sample = meter.sample(100.5 + number / 2, {SHARD: 5}, **keywords)
    return sample


def test_a_small_load_is_reported_exactly():
    sample = measure([(b"a", True), (b"b", True), (b"a", False), (b"a", True)] * 50)
    (shard,) = sample.shards
    assert (sample.node, sample.served, sample.refused) == ("demo-0", 200, 0)
    assert (shard.shard, shard.reads, shard.writes, shard.keys, shard.led) == (SHARD, 150, 50, 5, True)
    assert shard.data_bytes == 2_000
    assert shard.hot == (KeySample(b"a", 100, 50), KeySample(b"b", 50, 0))


def test_a_large_load_is_reported_within_the_stated_error():
    chance = Random(2)
    cumulated = list(accumulate((rank + 1) ** -0.99 for rank in range(5_000)))
    keys = chance.choices([b"%04d" % rank for rank in range(5_000)], cum_weights=cumulated, k=15_000)
    sample = measure([(key, chance.random() < 0.8) for key in keys])
    (shard,) = sample.shards
    assert sample.served == pytest.approx(15_000, rel=0.03)
    assert shard.reads / sample.served == pytest.approx(0.8, abs=0.02)
    assert len(shard.hot) == MAX_HOT_KEYS
    assert shard.hot[0].key == b"0000"
    for hot in shard.hot[:3]:
        share = keys.count(hot.key) / 15_000
        assert (hot.reads + hot.writes) / sample.served == pytest.approx(share, abs=0.02)
    before = sum(key < shard.balance for key in keys) / 15_000
    assert before == pytest.approx(0.5, abs=0.05)


def test_a_load_that_comes_in_rounds_does_not_deceive():
    sample = measure([(b"%d" % (number % 8), True) for number in range(16_000)])
    (shard,) = sample.shards
    assert {hot.key for hot in shard.hot} == {b"%d" % number for number in range(8)}
    assert all(hot.reads == pytest.approx(2_000, rel=0.25) for hot in shard.hot)


def test_what_is_past_is_forgotten():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    for _ in range(100):
        meter.count(SHARD, b"a", b"a", True, 1)
        meter.count_refusal()
    now_s, samples = 0.0, []
    while now_s < WINDOW_S + 1:
        now_s += 0.5
        samples.append(meter.sample(now_s, {}))
    assert (samples[0].served, samples[0].refused) == (200, 200)
    assert samples[0].shards[0].led is False
    assert (samples[-1].served, samples[-1].refused, samples[-1].shards) == (0, 0, ())


def test_asked_again_at_once_it_answers_the_same():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    assert meter.sample(0.1, {SHARD: 1}).shards == ()
    first = meter.sample(0.5, {SHARD: 1})
    meter.count(SHARD, b"a", b"a", True, 1)
    assert meter.sample(0.6, {SHARD: 1}) is first
    assert meter.sample(1.0, {SHARD: 1}).served == 1


def test_cpu_is_divided_by_operations_and_data():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    meter.sample(0.5, {}, cpu_s=70.0)
    for _ in range(100):
        meter.count(1, b"a", b"a", True, 0)
        meter.count(2, b"b", b"b", True, 2 * 16_384)
    small, large = meter.sample(1.0, {1: 1, 2: 1}, cpu_s=70.4).shards
    assert small.cpu + large.cpu == pytest.approx(0.4)
    assert large.cpu == pytest.approx(3 * small.cpu)


def test_new_keys_in_order_are_reported_by_the_clients_names():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    for number in range(300):
        key = b"order:%04d" % number
        meter.count(SHARD, key, b"7:" + key, False, 1)
        if number % 100 == 99:
            sample = meter.sample((number + 1) / 200, {SHARD: number})
    (shard,) = sample.shards
    assert shard.ahead == pytest.approx(2 / 3)
    assert shard.frontier == b"order:0299"


def test_very_long_keys_are_not_reported_as_hot():
    (shard,) = measure([(b"a" * 60_000, False)] * 100).shards
    assert (shard.writes, shard.hot) == (100, ())


@pytest.mark.parametrize(
    ("places", "expected"),
    [
        ([b"a"] * 10 + [b"b"] * 10 + [b"c"] * 10 + [b"d"] * 10, b"c"),
        ([b"a"] * 10 + [b"b"] * 18 + [b"c"] * 12, b"c"),
        ([b"a"] * 10 + [b"b"] * 21 + [b"c"] * 9, None),
        ([b"a"] * 40, None),
        ([b"a", b"b"] * 5, None),
    ],
    ids=["even", "a heavy one on one side", "one with more than half", "one alone", "too few"],
)
def test_balance_halves_the_load(places, expected):
    assert find_balance_point((place, 1) for place in places) == expected
