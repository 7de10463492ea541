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

MIN_Z_SCORE = 4.5
"""How many standard deviations above the mean a load must be to count as more than random noise."""


class LoadSnapshot:
    """The load of all nodes, shards and hot keys at one time, in operations per second."""

    def __init__(self, shard_map: ShardMap, samples: Iterable[NodeSample]) -> None:
        nodes = shard_map.nodes
        known = [sample for sample in samples if sample.node in nodes]
        staying = [sample for sample in known if not nodes[sample.node].leaving]
        self.map = shard_map
        self.measured = {sample.node: sample.served + sample.refused for sample in staying}
        """The measured load of each node, excluding nodes that are leaving."""
        self.expected = dict(self.measured)
        """The load of each node that is expected once the pending actions take effect."""
        self.busy_shards: set[ShardId] = set()
        """The shards that a pending action affects."""
        self.shards: dict[ShardId, ShardSample] = {}
        """The leaders' samples, including the load that they refused."""
        self.leaders: dict[ShardId, str] = {}
        self.rules: list[KeyRule] = []
        """The map's key rules, and those of pending actions."""
        self.cached_keys: set[bytes] = set()
        self.sub_sharded_keys: set[bytes] = set()
        for rule in shard_map.rules:
            self.add_rule(rule)
        self._shard_reads: dict[ShardId, float] = {}
        self._key_reads: dict[bytes, float] = {}
        self._key_writes: dict[bytes, float] = {}
        for sample in known:
            self._add_sample(sample)
        # A node without a stated capacity is assumed to have the mean capacity.
        capacities = [capacity for name in self.measured if (capacity := nodes[name].capacity)]
        mean_capacity = sum(capacities) / len(capacities) if capacities else 1.0
        weights = {name: nodes[name].capacity or mean_capacity for name in self.measured}
        total_load = sum(self.measured.values())
        total_weight = sum(weights.values())
        self.fair_load = {name: total_load * weights[name] / total_weight for name in self.measured}
        """Each node's load if all were equally hot."""

    def expect_shift(self, shift: Mapping[str, float], busy: Collection[ShardId] = ()) -> None:
        """Adds `shift` to the nodes' expected load, and excludes the `busy` shards from further actions."""
        self.busy_shards.update(busy)
        for node, load in shift.items():
            if node in self.expected:
                self.expected[node] = max(0.0, self.expected[node] + load)

    def add_rule(self, rule: KeyRule) -> None:
        """Records a rule that is or will be in force, and notes its key as cached or sub-sharded, so that the
        key's load counts as mitigated.
        """
        self.rules.append(rule)
        if isinstance(rule, Cached):
            self.cached_keys.add(rule.key)
        elif isinstance(rule, SubSharded) and rule.written:
            self.sub_sharded_keys.add(rule.key)

    def expected_heat(self, node: str, extra_load: float = 0.0) -> float:
        """Returns the node's heat after the pending actions, if it also got `extra_load`."""
        return self._compute_heat(node, self.expected[node] + extra_load)

    def measured_heat(self, node: str) -> float:
        """Returns the node's heat according to its latest sample."""
        return self._compute_heat(node, self.measured[node])

    def max_heat_after(self, node: str, shift: Mapping[str, float]) -> float:
        """Returns the highest expected heat after `shift`, among `node` and the nodes that gain load."""
        touched = {node, *(name for name, load in shift.items() if load > 0)}
        return max(
            self.expected_heat(name, shift.get(name, 0.0)) for name in touched if name in self.expected
        )

    def is_hot(self, node: str, load: float, threshold: float, min_z_score: float = MIN_Z_SCORE) -> bool:
        """Returns whether `load` would give the node a heat of at least `threshold`, beyond random noise."""
        fair = self.fair_load[node]
        # For random arrivals, a rate measured over the window has the standard deviation sqrt(rate / window).
        return load >= threshold * fair and load - fair > min_z_score * sqrt(fair / WINDOW_S)

    def sort_coolest_first(self, among: Iterable[str] | None = None) -> list[str]:
        """Returns the nodes that may take load, coolest first. `among` restricts the choice."""
        names = self.measured if among is None else among
        return sorted(
            (name for name in names if name in self.measured),
            key=lambda name: (self.expected_heat(name), name),
        )

    def get_shards_led_by(self, node: str) -> list[ShardSample]:
        """Returns the samples of the shards that the node leads, busiest first."""
        led = [self.shards[shard] for shard, leader in self.leaders.items() if leader == node]
        return sorted(led, key=lambda shard: -(shard.reads + shard.writes))

    def get_available_shards(self, node: str) -> list[ShardSample]:
        """Returns the shards that the node leads and that no pending action affects, busiest first."""
        return [shard for shard in self.get_shards_led_by(node) if shard.shard not in self.busy_shards]

    def shift_to_all(self, node: str, load: float) -> dict[str, float]:
        """Returns the shift that results if `load` leaves `node` and is shared evenly by all nodes."""
        load_per_node = load / len(self.measured)
        return {name: load_per_node - load if name == node else load_per_node for name in self.measured}

    def get_leader_load(self, shard: ShardSample) -> float:
        """Returns the load that moves with the shard's leader: everything except reads of cached keys."""
        return shard.reads + shard.writes - sum(key.reads for key in shard.hot if key.key in self.cached_keys)

    def get_hot_keys(self, shard: ShardSample) -> list[KeySample]:
        """Returns the shard's hot keys, omitting sub-sharded counters and the reads of cached keys."""
        return [
            KeySample(key.key, 0.0, key.writes) if key.key in self.cached_keys else key
            for key in shard.hot
            if key.key not in self.sub_sharded_keys
        ]

    def get_node_hot_keys(self, node: str) -> list[KeySample]:
        """Returns the unmitigated hot keys of all shards that the node leads."""
        keys: list[KeySample] = []
        for shard in self.get_shards_led_by(node):
            keys += self.get_hot_keys(shard)
        return keys

    def find_shard(self, key: bytes) -> ShardId:
        """Returns the shard that owns the key."""
        regions = self.map.regions
        index = bisect_right(regions, self.map.space.token_of(key), key=lambda region: region.start) - 1
        return regions[index].shard

    def get_shard_reads(self, shard: ShardId) -> float:
        """Returns the shard's reads per second, summed over all nodes."""
        return self._shard_reads.get(shard, 0.0)

    def get_key_reads(self, key: bytes) -> float:
        """Returns the key's reads per second, summed over all nodes; 0 if no node reports it as hot."""
        return self._key_reads.get(key, 0.0)

    def get_key_writes(self, key: bytes) -> float:
        """Returns the key's writes per second, summed over all nodes; 0 if no node reports it as hot."""
        return self._key_writes.get(key, 0.0)

    def _compute_heat(self, node: str, load: float) -> float:
        """Returns `load` as a multiple of the node's fair load, or 0 if the fair load is zero."""
        return load / self.fair_load[node] if self.fair_load[node] else 0.0

    def _add_sample(self, sample: NodeSample) -> None:
        """Adds a node's shard and key rates, scaled up for refused operations, and notes shard leaders."""
        # Refused operations are not counted per shard, so they are assumed to be distributed like served
        # ones.
        factor = (sample.served + sample.refused) / sample.served if sample.served else 1.0
        for reported in sample.shards:
            if reported.shard not in self.map.shards:
                continue
            shard = _scale_load(reported, factor)
            self._shard_reads[shard.shard] = self.get_shard_reads(shard.shard) + shard.reads
            for key in shard.hot:
                self._key_reads[key.key] = self.get_key_reads(key.key) + key.reads
                self._key_writes[key.key] = self.get_key_writes(key.key) + key.writes
            other = self.shards.get(shard.shard)
            # After a leader change two nodes may both claim the shard. The busier one is the new leader.
            if shard.led and (other is None or other.writes + other.reads < shard.writes + shard.reads):
                self.shards[shard.shard] = shard
                self.leaders[shard.shard] = sample.node


def _scale_load(shard: ShardSample, factor: float) -> ShardSample:
    """Returns the sample with the reads and writes of the shard and its hot keys times `factor`."""
    if factor == 1:
        return shard
    hot = tuple(KeySample(key.key, key.reads * factor, key.writes * factor) for key in shard.hot)
    return replace(shard, reads=shard.reads * factor, writes=shard.writes * factor, hot=hot)
