"""The samples of all nodes in one view: current load, and the load expected after pending actions.

Load is what arrives, so a node that refuses half of it for lack of capacity has twice what it serves. Heat is
a node's load relative to the mean; where nodes have capacities, its load is divided by its own first.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Mapping
from math import sqrt

from msgspec.structs import replace

from ..placement.shard_map import Cached, KeyRule, ShardId, ShardMap, SubSharded
from .contract import KeySample, NodeSample, ShardSample
from .meter import WINDOW_S

CERTAIN = 4.5
"""Standard deviations above the mean from which a load is no accident."""


class Picture:
    """One moment. All loads are operations a second."""

    def __init__(self, shard_map: ShardMap, samples: Iterable[NodeSample]) -> None:
        nodes = shard_map.nodes
        known = [each for each in samples if each.node in nodes]
        staying = [each for each in known if not nodes[each.node].leaving]
        self.map = shard_map
        self.seen = {each.node: each.served + each.refused for each in staying}
        """By node, without those that are leaving."""
        self.expected = dict(self.seen)
        """The load expected once pending orders take effect."""
        self.busy: set[ShardId] = set()
        """Shards that are being changed, or were a moment ago."""
        self.shards: dict[ShardId, ShardSample] = {}
        """The leaders' samples, including the load that they refused."""
        self.leaders: dict[ShardId, str] = {}
        self.rules: list[KeyRule] = []
        """The map's rules, and those that were ordered."""
        self.cached: set[bytes] = set()
        self.in_parts: set[bytes] = set()
        for rule in shard_map.rules:
            self.know(rule)
        self._reads: dict[ShardId, float] = {}
        self._reads_of: dict[bytes, float] = {}
        self._writes_of: dict[bytes, float] = {}
        for sample in known:
            self._take(sample)
        capacities = [each for name in self.seen if (each := nodes[name].capacity)]
        usual = sum(capacities) / len(capacities) if capacities else 1.0
        weights = {name: nodes[name].capacity or usual for name in self.seen}
        total, weight = sum(self.seen.values()), sum(weights.values())
        self.fair = {name: total * weights[name] / weight for name in self.seen}
        """Each node's load if all were equally hot."""

    def expect(self, shift: Mapping[str, float], busy: Collection[ShardId] = ()) -> None:
        """Adds expected load changes to nodes, and excludes these shards from further actions."""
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
        """Returns the expected heat with this much additional load."""
        return self._heat(node, self.expected[node] + more)

    def seen_heat(self, node: str) -> float:
        """Returns the currently measured heat."""
        return self._heat(node, self.seen[node])

    def hottest_after(self, node: str, shift: Mapping[str, float]) -> float:
        """The highest heat of this node and those that get something, if load went so."""
        touched = {node, *(name for name, load in shift.items() if load > 0)}
        return max(self.heat(name, shift.get(name, 0.0)) for name in touched if name in self.expected)

    def is_hot(self, node: str, load: float, at: float, certain: float = CERTAIN) -> bool:
        """Whether so much load would make the node as hot as `at`, and not by accident."""
        fair = self.fair[node]
        return load >= at * fair and load - fair > certain * sqrt(fair / WINDOW_S)

    def coolest(self, among: Iterable[str] | None = None) -> list[str]:
        """Nodes that may get something, the coolest first."""
        names = self.seen if among is None else among
        return sorted((name for name in names if name in self.seen), key=lambda name: (self.heat(name), name))

    def led_by(self, node: str) -> list[ShardSample]:
        """The heaviest first."""
        led = [self.shards[shard] for shard, leader in self.leaders.items() if leader == node]
        return sorted(led, key=lambda shard: -(shard.reads + shard.writes))

    def free(self, node: str) -> list[ShardSample]:
        """Returns the shards that the node leads and that may be acted on now."""
        return [shard for shard in self.led_by(node) if shard.shard not in self.busy]

    def spread(self, node: str, load: float) -> dict[str, float]:
        """Returns the change in load if this node's load is spread over all nodes, as commands arrive."""
        part = load / len(self.seen)
        return {name: part - load if name == node else part for name in self.seen}

    def with_leader(self, shard: ShardSample) -> float:
        """Returns the load that moves with the shard's leader, excluding what any node answers."""
        return shard.reads + shard.writes - sum(key.reads for key in shard.hot if key.key in self.cached)

    def hot_keys(self, shard: ShardSample) -> list[KeySample]:
        """Returns the hot keys without a mitigation, heaviest first."""
        return [
            KeySample(key.key, 0.0, key.writes) if key.key in self.cached else key
            for key in shard.hot
            if key.key not in self.in_parts
        ]

    def shard_of(self, key: bytes) -> ShardId:
        """Returns the key's shard."""
        regions = self.map.regions
        return regions[
            bisect_right(regions, self.map.space.place(key), key=lambda each: each.start) - 1
        ].shard

    def reads(self, shard: ShardId) -> float:
        """At all nodes."""
        return self._reads.get(shard, 0.0)

    def reads_of(self, key: bytes) -> float:
        """At all nodes."""
        return self._reads_of.get(key, 0.0)

    def writes_of(self, key: bytes) -> float:
        """At all nodes."""
        return self._writes_of.get(key, 0.0)

    def _heat(self, node: str, load: float) -> float:
        return load / self.fair[node] if self.fair[node] else 0.0

    def _take(self, sample: NodeSample) -> None:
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
            # Two may think that they lead. The old leader has nothing to do.
            if shard.led and (other is None or other.writes + other.reads < shard.writes + shard.reads):
                self.shards[shard.shard] = shard
                self.leaders[shard.shard] = sample.node


def _times(shard: ShardSample, factor: float) -> ShardSample:
    if factor == 1:
        return shard
    hot = tuple(KeySample(key.key, key.reads * factor, key.writes * factor) for key in shard.hot)
    return replace(shard, reads=shard.reads * factor, writes=shard.writes * factor, hot=hot)
