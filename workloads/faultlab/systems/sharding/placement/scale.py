"""Shard weights and node capacities; all are equal until the loads are known."""

from collections.abc import Iterable, Mapping

from .shard_map import Node, ShardId

BOUND = 1.1
"""Loads are never equal, so a node counts as balanced up to this multiple of the mean."""
GAIN = 0.01
"""A change that relieves a node by a smaller share of the mean is not worth making."""


class Scale:
    """The load of each shard and the capacity of each node.

    A node's heat is its load divided by its capacity. A node without a limit counts as large as the largest.
    """

    def __init__(
        self, nodes: Mapping[str, Node], shards: Iterable[ShardId], loads: Mapping[ShardId, float] | None
    ) -> None:
        if loads is None:
            self.weights = dict.fromkeys(shards, 1.0)
            self.size = dict.fromkeys(nodes, 1.0)
            self.enough, self.gain = 0.0, 1.0
            return
        self.weights = {shard: loads.get(shard, 0.0) for shard in shards}
        largest = max((node.capacity or 0.0 for node in nodes.values()), default=0.0) or 1.0
        self.size = {name: node.capacity or largest for name, node in nodes.items()}
        mean = sum(self.weights.values()) / (sum(self.size.values()) or 1.0)
        self.enough, self.gain = BOUND * mean, GAIN * mean
        """The heat at which a node needs no relief, and the smallest relief that is worth a change."""

    def heaviest_first(self) -> list[ShardId]:
        """Returns all shards, sorted by descending load."""
        return sorted(self.weights, key=self.weights.__getitem__, reverse=True)
