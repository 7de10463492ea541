"""Chooses each shard's leader. All operations go through the leader, so this determines the load balance.

A leader change is quick and copies no data. So loads are balanced by chains of leader changes: the busiest
node gives a shard to a second node, which gives one of its own to a third, until a node has room. If all
shards weigh the same, the numbers of shards that the nodes lead end up differing by at most one.
"""

from collections import deque
from collections.abc import Collection, Mapping, Sequence

from .scale import Scale
from .shard_map import ShardId


def choose_leaders(
    members: Mapping[ShardId, Sequence[str]],
    scale: Scale,
    before: Mapping[ShardId, str],
    free: Collection[ShardId],
) -> dict[ShardId, str]:
    """Returns the leader of each shard that has members.

    A shard keeps its previous leader if that is still a member, unless the shard is in `movable`.
    """
    assignment = _Leads(members, scale)
    for shard in scale.heaviest_first():
        if members[shard]:
            old = before.get(shard)
            assignment.give(
                shard, old if old and old in members[shard] else min(members[shard], key=assignment.heat)
            )
    assignment.even(free)
    return assignment.of


def changes_of_leader(
    leaders: Mapping[ShardId, str],
    members: Mapping[ShardId, Sequence[str]],
    scale: Scale,
) -> list[tuple[ShardId, str]]:
    """Returns (shard, new leader) changes that balance the load without copying, in the order to apply them.

    Applying only the first change and calling again also terminates.
    """
    assignment = _Leads(members, scale)
    for shard, leader in leaders.items():
        assignment.give(shard, leader)
    return assignment.even(members)


class _Leads:
    """A working copy of which node leads which shard."""

    def __init__(self, members: Mapping[ShardId, Sequence[str]], scale: Scale) -> None:
        self.members, self._scale = members, scale
        self.of: dict[ShardId, str] = {}
        self._by: dict[str, set[ShardId]] = {name: set() for name in scale.size}
        self._led = dict.fromkeys(scale.size, 0.0)

    def heat(self, name: str) -> float:
        """Returns the load that a node leads, relative to its capacity."""
        return self._led[name] / self._scale.size[name]

    def give(self, shard: ShardId, to: str) -> None:
        """Makes the node `to` the shard's leader."""
        if (old := self.of.get(shard)) is not None:
            self._by[old].remove(shard)
            self._led[old] -= self._scale.weights[shard]
        self.of[shard] = to
        self._by[to].add(shard)
        self._led[to] += self._scale.weights[shard]

    def even(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Changes leaders of `shards` until the busiest nodes cannot be relieved; returns the changes."""
        changes: list[tuple[ShardId, str]] = []
        for _ in range(4 * len(shards)):  # A safety bound, far above what is needed.
            if not (chain := self._relief(shards)):
                break
            for shard, to in chain:
                self.give(shard, to)
            changes += chain
        return changes

    def _relief(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Returns the shortest chain of changes that relieves one of the busiest nodes; empty if none does.

        No other node may become as busy as that one was. The chain starts with its last node, so that each
        change finds room.
        """
        by_heat = sorted(self._led, key=self.heat)
        min_weight = min(self._scale.weights.values(), default=0.0)
        for source in reversed(by_heat):
            limit = self.heat(source) - self._scale.gain
            if self.heat(source) <= self._scale.enough or self._with(by_heat[0], min_weight) > limit:
                break
            if chain := self._chain(source, limit, shards):
                return chain
        return []

    def _chain(self, source: str, limit: float, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Searches breadth-first from `source` for a node whose heat stays within `limit` with one more
        shard.
        """
        received_from: dict[str, tuple[ShardId, str] | None] = {source: None}
        queue = deque([source])
        while queue:
            giver = queue.popleft()
            received = received_from[giver]
            received_weight = self._scale.weights[received[0]] if received else 0.0
            for shard in sorted(
                self._by[giver], key=lambda shard_id: (-self._scale.weights[shard_id], shard_id)
            ):
                weight = self._scale.weights[shard]
                if shard not in shards or not weight:
                    continue
                if received and self._with(giver, received_weight - weight) > max(self.heat(giver), limit):
                    continue
                for taker in self.members[shard]:
                    if taker in received_from:
                        continue
                    received_from[taker] = shard, giver
                    if self._with(taker, weight) <= limit:
                        return self._back(received_from, taker)
                    queue.append(taker)
        return []

    def _back(self, came: Mapping[str, tuple[ShardId, str] | None], to: str) -> list[tuple[ShardId, str]]:
        """Returns the changes along the search path, from the node `to` back to the source."""
        chain: list[tuple[ShardId, str]] = []
        while step := came[to]:
            shard, giver = step
            chain.append((shard, to))
            to = giver
        return chain

    def _with(self, name: str, more: float) -> float:
        return (self._led[name] + more) / self._scale.size[name]
