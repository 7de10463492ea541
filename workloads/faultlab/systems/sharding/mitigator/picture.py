"""The samples of all nodes in one view: the measured load, and the load expected after pending actions.

Load counts every operation that arrives, so a node that refuses half of them has twice the load that it
serves. Heat is a node's load relative to the mean. If nodes have capacities, each node's load is first
divided by its capacity. A *shift* maps nodes to changes of their load.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Mapping
from math import sqrt

from msgspec.structs import replace

from ..placement.shard_map import Cached, KeyRule, ShardId, ShardMap, SubSharded
from .contract import KeySample, NodeSample, ShardSample
from .meter import WINDOW_S

CERTAIN = 4.5
"""How many standard deviations above the mean a load must be to count as more than random noise."""


class Picture:
    """The load of all nodes, shards and hot keys at one time, in operations per second."""

    def __init__(self, shard_map: ShardMap, samples: Iterable[NodeSample]) -> None:
        nodes = shard_map.nodes
        known = [sample for sample in samples if sample.node in nodes]
        staying = [sample for sample in known if not nodes[sample.node].leaving]
        self.map = shard_map
        self.seen = {sample.node: sample.served + sample.refused for sample in staying}
        """The measured load of each node, excluding nodes that are leaving."""
        self.expected = dict(self.seen)
        """The load of each node that is expected once the pending actions take effect."""
        self.busy: set[ShardId] = set()
        """The shards that a pending action affects."""
        self.shards: dict[ShardId, ShardSample] = {}
        """The leaders' samples, including the load that they refused."""
        self.leaders: dict[ShardId, str] = {}
        self.rules: list[KeyRule] = []
        """The map's key rules, and those of pending actions."""
        self.cached: set[bytes] = set()
        self.in_parts: set[bytes] = set()
        for rule in shard_map.rules:
            self.know(rule)
        self._reads: dict[ShardId, float] = {}
        self._reads_of: dict[bytes, float] = {}
        self._writes_of: dict[bytes, float] = {}
        for sample in known:
            self._take(sample)
        # A node without a stated capacity is assumed to have the mean capacity.
        capacities = [capacity for name in self.seen if (capacity := nodes[name].capacity)]
        mean_capacity = sum(capacities) / len(capacities) if capacities else 1.0
        weights = {name: nodes[name].capacity or mean_capacity for name in self.seen}
        total_load, total_weight = sum(self.seen.values()), sum(weights.values())
        self.fair = {name: total_load * weights[name] / total_weight for name in self.seen}
        """Each node's load if all were equally hot."""

    def expect(self, shift: Mapping[str, float], busy: Collection[ShardId] = ()) -> None:
        """Adds `shift` to the nodes' expected load, and excludes the `busy` shards from further actions."""
        self.busy.update(busy)
        for node, load in shift.items():
            if node in self.expected:
                self.expected[node] = max(0.0, self.expected[node] + load)

    def know(self, rule: KeyRule) -> None:
        """Records a rule that is or will be in force."""
        self.rules.append(rule)
        if isinstance(rule, Cached):
            self.cached.add(rule.key)
        elif isinstance(rule, SubSharded) and rule.written:
            self.in_parts.add(rule.key)

    def heat(self, node: str, more: float = 0.0) -> float:
        """Returns the node's heat after the pending actions, if it also got `extra_load`."""
        return self._heat(node, self.expected[node] + more)

    def seen_heat(self, node: str) -> float:
        """Returns the node's heat according to its latest sample."""
        return self._heat(node, self.seen[node])

    def hottest_after(self, node: str, shift: Mapping[str, float]) -> float:
        """Returns the highest expected heat after `shift`, among `node` and the nodes that gain load."""
        touched = {node, *(name for name, load in shift.items() if load > 0)}
        return max(self.heat(name, shift.get(name, 0.0)) for name in touched if name in self.expected)

    def is_hot(self, node: str, load: float, at: float, certain: float = CERTAIN) -> bool:
        """Returns whether `load` would give the node a heat of at least `threshold`, beyond random noise."""
        fair = self.fair[node]
        # For random arrivals, a rate measured over the window has the standard deviation sqrt(rate / window).
        return load >= at * fair and load - fair > certain * sqrt(fair / WINDOW_S)

    def coolest(self, among: Iterable[str] | None = None) -> list[str]:
        """Returns the nodes that may take load, coolest first. `among` restricts the choice."""
        names = self.seen if among is None else among
        return sorted((name for name in names if name in self.seen), key=lambda name: (self.heat(name), name))

    def led_by(self, node: str) -> list[ShardSample]:
        """Returns the samples of the shards that the node leads, busiest first."""
        led = [self.shards[shard] for shard, leader in self.leaders.items() if leader == node]
        return sorted(led, key=lambda shard: -(shard.reads + shard.writes))

    def free(self, node: str) -> list[ShardSample]:
        """Returns the shards that the node leads and that no pending action affects, busiest first."""
        return [shard for shard in self.led_by(node) if shard.shard not in self.busy]

    def spread(self, node: str, load: float) -> dict[str, float]:
        """Returns the shift that results if `load` leaves `node` and is shared evenly by all nodes."""
        load_per_node = load / len(self.seen)
        return {name: load_per_node - load if name == node else load_per_node for name in self.seen}

    def with_leader(self, shard: ShardSample) -> float:
        """Returns the load that moves with the shard's leader: everything except reads of cached keys."""
        return shard.reads + shard.writes - sum(key.reads for key in shard.hot if key.key in self.cached)

    def hot_keys(self, shard: ShardSample) -> list[KeySample]:
        """Returns the shard's hot keys, omitting sub-sharded counters and the reads of cached keys."""
        return [
            KeySample(key.key, 0.0, key.writes) if key.key in self.cached else key
            for key in shard.hot
            if key.key not in self.in_parts
        ]

    def hot_keys_on(self, node: str) -> list[KeySample]:
        """Returns the unmitigated hot keys of all shards that the node leads."""
        keys: list[KeySample] = []
        for shard in self.led_by(node):
            keys += self.hot_keys(shard)
        return keys

    def shard_of(self, key: bytes) -> ShardId:
        """Returns the shard that owns the key."""
        regions = self.map.regions
        index = bisect_right(regions, self.map.space.place(key), key=lambda region: region.start) - 1
        return regions[index].shard

    def reads(self, shard: ShardId) -> float:
        """Returns the shard's reads per second, summed over all nodes."""
        return self._reads.get(shard, 0.0)

    def reads_of(self, key: bytes) -> float:
        """Returns the key's reads per second, summed over all nodes; 0 if no node reports it as hot."""
        return self._reads_of.get(key, 0.0)

    def writes_of(self, key: bytes) -> float:
        """Returns the key's writes per second, summed over all nodes; 0 if no node reports it as hot."""
        return self._writes_of.get(key, 0.0)

    def _heat(self, node: str, load: float) -> float:
        return load / self.fair[node] if self.fair[node] else 0.0

    def _take(self, sample: NodeSample) -> None:
        # Refused operations are not counted per shard, so they are assumed to be distributed like served
        # ones.
        factor = (sample.served + sample.refused) / sample.served if sample.served else 1.0
        for reported in sample.shards:
            if reported.shard not in self.map.shards:
                continue
            shard = _times(reported, factor)
            self._reads[shard.shard] = self.reads(shard.shard) + shard.reads
            for key in shard.hot:
                self._reads_of[key.key] = self.reads_of(key.key) + key.reads
                self._writes_of[key.key] = self.writes_of(key.key) + key.writes
            other = self.shards.get(shard.shard)
            # After a leader change two nodes may both claim the shard. The busier one is the new leader.
            if shard.led and (other is None or other.writes + other.reads < shard.writes + shard.reads):
                self.shards[shard.shard] = shard
                self.leaders[shard.shard] = sample.node


def _times(shard: ShardSample, factor: float) -> ShardSample:
    if factor == 1:
        return shard
    hot = tuple(KeySample(key.key, key.reads * factor, key.writes * factor) for key in shard.hot)
    return replace(shard, reads=shard.reads * factor, writes=shard.writes * factor, hot=hot)
