"""Shard weights and node capacities; all are equal until the loads are known."""

from collections.abc import Iterable, Mapping

from .shard_map import Node, ShardId

BALANCED_HEAT = 1.1
"""Loads are never equal, so a node counts as balanced up to this multiple of the mean."""
MIN_GAIN = 0.01
"""A change that relieves a node by a smaller share of the mean is not worth making."""


class LoadWeights:
    """The load of each shard and the capacity of each node.

    A node's heat is its load divided by its capacity. A node without a limit counts as large as the largest.
    """

    def __init__(
        self, nodes: Mapping[str, Node], shards: Iterable[ShardId], loads: Mapping[ShardId, float] | None
    ) -> None:
        if loads is None:
            self.shard_loads = dict.fromkeys(shards, 1.0)
            self.capacities = dict.fromkeys(nodes, 1.0)
            self.balanced_heat = 0.0
            self.min_gain = 1.0
            return
        self.shard_loads = {shard: loads.get(shard, 0.0) for shard in shards}
        largest = max((node.capacity or 0.0 for node in nodes.values()), default=0.0) or 1.0
        self.capacities = {name: node.capacity or largest for name, node in nodes.items()}
        mean = sum(self.shard_loads.values()) / (sum(self.capacities.values()) or 1.0)
        self.balanced_heat, self.min_gain = BALANCED_HEAT * mean, MIN_GAIN * mean
        """The heat at which a node needs no relief, and the smallest relief that is worth a change."""

    def sort_heaviest_first(self) -> list[ShardId]:
        """Returns all shards, sorted by descending load."""
        return sorted(self.shard_loads, key=self.shard_loads.__getitem__, reverse=True)
