"""Samples and maps by hand: four nodes with a copy of every shard, and what each shard is asked for."""

from msgspec.structs import replace

from faultlab.systems.sharding.mitigator.contract import KeySample, NodeSample, ShardSample
from faultlab.systems.sharding.mitigator.load_snapshot import LoadSnapshot

from tests.unit.workloads.systems.sharding.mitigator.simulated_store import make_map

NODES = ["demo-0", "demo-1", "demo-2", "demo-3"]
EVEN = {shard: {"reads": 100} for shard in range(1, 9)}
"""Two shards for each node."""


def shard_map(**changes):
    """Returns a map of eight shards, whose leaders are the nodes in rotation."""
    starts = [b"%d" % number for number in range(8)] if changes.pop("by_key", False) else None
    return replace(make_map(dict.fromkeys(NODES), shards=8, starts=starts, replicas=4), **changes)


def samples(a_map, loads):
    """`loads`: by shard, what its sample says; `hot`: by key, reads and writes."""
    reported = {node: [] for node in NODES}
    for shard, load in loads.items():
        hot = tuple(KeySample(key, *rates) for key, rates in load.get("hot", {}).items())
        rates = {"reads": 0.0, "writes": 0.0, "data_bytes": 0.0, "cpu": 0.0, "keys": 1_000}
        sample = ShardSample(shard, **{**rates, **load, "hot": hot})
        reported[a_map.shards[shard].nodes[0]].append(sample)
    return [
        NodeSample(node, sum(sample.reads + sample.writes for sample in of), 0.0, tuple(of))
        for node, of in reported.items()
    ]


def load_snapshot(loads, **changes):
    """Returns a load snapshot with `loads`, and with all other shards as in EVEN."""
    a_map = shard_map(**changes)
    return LoadSnapshot(a_map, samples(a_map, EVEN | loads))
