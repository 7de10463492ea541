"""Nodes, ways of partitioning and keys for tests of placement."""

from collections import Counter

from hypothesis import strategies as st

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning
from faultlab.systems.sharding.placement.shard_map import Node

WAYS = [Partitioning(type=name) for name in ("range", "hash", "consistentHash", "directory")]
KEYS = st.binary(max_size=12) | st.from_regex(rb"\A[a-z]{1,4}:[0-9]{1,6}\Z")


def settings(count):
    return [NodeSettings(PeerAddress(f"demo-{number}", "127.0.0.1")) for number in range(count)]


def nodes(count, *, settled=False):
    return {node.address.name: Node(node.address, settled=settled) for node in settings(count)}


def held(placement, names):
    """How many shards each node holds, and how many it leads."""
    replicas = Counter(name for members in placement.values() for name in members)
    leads = Counter(members[0] for members in placement.values())
    return [replicas[name] for name in names], [leads[name] for name in names]


def spread(numbers):
    return max(numbers) - min(numbers)
