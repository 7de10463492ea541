"""What the directory's leader knows of the nodes' loads."""

from random import Random

import msgspec

from faultlab.systems.sharding.directory.loads import LoadSamples, decode_sample, encode_sample
from faultlab.systems.sharding.directory.rebalancer import describe_relief
from faultlab.systems.sharding.mitigator.contract import HotSpot, KeySample, NodeSample, ShardSample
from faultlab.systems.sharding.mitigator.meter import Meter

from tests.support.sentences import assert_mentions


def test_a_group_that_does_not_know_yet_whose_it_is_makes_no_shard():
    new, old = (ShardSample(shard, 10.0, 5.0, 0.0, 0.0, 3) for shard in (0, 7))
    loads = LoadSamples()
    loads.add(1.0, NodeSample("demo-0", 30.0, 0.0, (new, old)))
    assert loads.summarize(1.0).shards == {"shard 7": 15.0}


def test_a_shard_costs_what_all_who_serve_it_spend_on_it():
    loads = LoadSamples()
    for node, led in (("demo-0", True), ("demo-1", False)):
        sample = ShardSample(7, 10.0, 5.0, 100.0, 0.25, 3, led=led)
        loads.add(1.0, NodeSample(node, 15.0, 0.0, (sample,)))
    assert loads.get_shard_costs(1.0) == {7: (200.0, 0.5)}


def test_the_end_of_a_hot_spot_is_reported_of_the_node_and_not_of_a_key_that_is_still_popular():
    spot, loads = HotSpot("key", "key star", 3.0, "demo-0", 7, b"star"), LoadSamples()
    for node in ("demo-0", "demo-1"):
        shard = ShardSample(7, 100.0, 0.0, 0.0, 0.0, 3, hot=(KeySample(b"star", 75.0, 0.0),))
        loads.add(1.0, NodeSample(node, 100.0, 0.0, (shard,)))
    assert_mentions(describe_relief(spot, loads, 1.0), "demo-0", "no longer", "key star", "75%")
    assert describe_relief(spot._replace(key=b"forgotten"), loads, 1.0) == "demo-0 is no longer a hot spot"
    assert describe_relief(spot, loads, 9.0).endswith("no longer reports its load")


def test_the_intervals_and_the_last_second_follow_the_load_at_once_while_the_mean_lags():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    loads = LoadSamples()
    for half, operations in enumerate((40, 40, 40, 10, 10), 1):
        for _ in range(operations):
            meter.count(7, b"key", b"token", True, 1)
        if operations == 40:
            meter.count_refusal()
        loads.add(half / 2, decode_sample(encode_sample(meter.sample(half / 2, {7: 1}))))
    intervals = loads.list_intervals(1.5, 2.75, ["key"])
    assert [(interval.age_s, interval.served, interval.refused) for interval in intervals] == [
        (1.25, 80, 2), (0.75, 20, 0), (0.25, 20, 0),
    ]  # fmt: skip
    assert intervals[0].shards == {"shard 7": 80}
    assert [interval.keys for interval in intervals] == [{"key": 80}, {"key": 20}, {"key": 20}]
    assert loads.list_intervals(2.5, 2.75, [])[0].keys == {}
    assert loads.get_last_second("demo-0", 2.75) == (20, 0)
    assert loads.summarize(2.5).nodes == {"demo-0": 56}


def test_a_node_of_an_older_image_and_a_new_one_read_each_others_samples():
    class Older(msgspec.Struct, array_like=True):
        node: str
        served: float
        refused: float
        shards: tuple[ShardSample, ...]

    sample = Meter("demo-0", now_s=0.0, rng=Random(1)).sample(0.5, {})
    assert msgspec.msgpack.decode(encode_sample(sample), type=Older).node == "demo-0"
    loads = LoadSamples()
    loads.add(1.0, decode_sample(msgspec.msgpack.encode(Older("demo-1", 30.0, 2.0, ()))))
    assert loads.get_last_second("demo-1", 1.0) == (30, 2)


def test_a_paused_node_has_no_rates_until_it_has_measured_again():
    meter = Meter("demo-0", now_s=0.0, rng=Random(1))
    loads = LoadSamples()
    rates = []
    for reported_s, asked_s in ((0.5, 1.6), (5.5, 5.6), (6.0, 6.1)):
        meter.count(7, b"key", b"token", True, 1)
        loads.add(reported_s, meter.sample(reported_s, {7: 1}))
        rates.append(loads.get_last_second("demo-0", asked_s))
    assert rates == [None, None, (2, 0)]
