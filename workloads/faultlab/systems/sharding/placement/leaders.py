"""Chooses each shard's leader. All operations go through the leader, so this determines the load balance.

A leader change is quick and copies no data. So loads are balanced by chains of leader changes: the busiest
node gives a shard to a second node, which gives one of its own to a third, until a node has room. If all
shards weigh the same, the numbers of shards that the nodes lead end up differing by at most one.
"""

from collections import deque
from collections.abc import Collection, Mapping, Sequence

from .load_weights import LoadWeights
from .shard_map import ShardId


def choose_leaders(
    members: Mapping[ShardId, Sequence[str]],
    weights: LoadWeights,
    previous: Mapping[ShardId, str],
    movable: Collection[ShardId],
) -> dict[ShardId, str]:
    """Returns the leader of each shard that has members.

    A shard keeps its previous leader if that is still a member, unless the shard is in `movable`.
    """
    assignment = _LeaderAssignment(members, weights)
    for shard in weights.sort_heaviest_first():
        if members[shard]:
            old = previous.get(shard)
            assignment.set_leader(
                shard, old if old and old in members[shard] else min(members[shard], key=assignment.heat)
            )
    assignment.balance(movable)
    return assignment.leader_of


def plan_leader_changes(
    leaders: Mapping[ShardId, str],
    members: Mapping[ShardId, Sequence[str]],
    weights: LoadWeights,
) -> list[tuple[ShardId, str]]:
    """Returns (shard, new leader) changes that balance the load without copying, in the order to apply them.

    Applying only the first change and calling again also terminates.
    """
    assignment = _LeaderAssignment(members, weights)
    for shard, leader in leaders.items():
        assignment.set_leader(shard, leader)
    return assignment.balance(members)


class _LeaderAssignment:
    """A working copy of which node leads which shard."""

    def __init__(self, members: Mapping[ShardId, Sequence[str]], weights: LoadWeights) -> None:
        self.members = members
        self._weights = weights
        self.leader_of: dict[ShardId, str] = {}
        self._shards_led_by: dict[str, set[ShardId]] = {name: set() for name in weights.capacities}
        self._load = dict.fromkeys(weights.capacities, 0.0)

    def heat(self, name: str) -> float:
        """Returns the load that a node leads, relative to its capacity."""
        return self._load[name] / self._weights.capacities[name]

    def set_leader(self, shard: ShardId, to: str) -> None:
        """Makes the node `to` the shard's leader, and moves the shard's load to that node."""
        if (old := self.leader_of.get(shard)) is not None:
            self._shards_led_by[old].remove(shard)
            self._load[old] -= self._weights.shard_loads[shard]
        self.leader_of[shard] = to
        self._shards_led_by[to].add(shard)
        self._load[to] += self._weights.shard_loads[shard]

    def balance(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Changes leaders of `shards` until the busiest nodes cannot be relieved; returns the changes."""
        changes: list[tuple[ShardId, str]] = []
        for _ in range(4 * len(shards)):  # A safety bound, far above what is needed.
            if not (chain := self._find_relief(shards)):
                break
            for shard, to in chain:
                self.set_leader(shard, to)
            changes += chain
        return changes

    def _find_relief(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Returns the shortest chain of changes that relieves one of the busiest nodes; empty if none does.

        No other node may become as busy as that one was. The chain starts with its last node, so that each
        change finds room.
        """
        by_heat = sorted(self._load, key=self.heat)
        min_weight = min(self._weights.shard_loads.values(), default=0.0)
        for source in reversed(by_heat):
            limit = self.heat(source) - self._weights.min_gain
            if (
                self.heat(source) <= self._weights.balanced_heat
                or self._compute_heat_with(by_heat[0], min_weight) > limit
            ):
                break
            if chain := self._search_chain(source, limit, shards):
                return chain
        return []

    def _search_chain(
        self, source: str, limit: float, shards: Collection[ShardId]
    ) -> list[tuple[ShardId, str]]:
        """Returns a chain of (shard, new leader) changes that takes a shard off `source`; empty if there is
        none. Searches breadth-first for a node whose heat stays within `limit` with one more shard.
        """
        received_from: dict[str, tuple[ShardId, str] | None] = {source: None}
        queue = deque([source])
        while queue:
            giver = queue.popleft()
            received = received_from[giver]
            received_weight = self._weights.shard_loads[received[0]] if received else 0.0
            for shard in sorted(
                self._shards_led_by[giver],
                key=lambda shard_id: (-self._weights.shard_loads[shard_id], shard_id),
            ):
                weight = self._weights.shard_loads[shard]
                if shard not in shards or not weight:
                    continue
                if received and self._compute_heat_with(giver, received_weight - weight) > max(
                    self.heat(giver), limit
                ):
                    continue
                for taker in self.members[shard]:
                    if taker in received_from:
                        continue
                    received_from[taker] = shard, giver
                    if self._compute_heat_with(taker, weight) <= limit:
                        return self._trace_back(received_from, taker)
                    queue.append(taker)
        return []

    def _trace_back(
        self, received_from: Mapping[str, tuple[ShardId, str] | None], to: str
    ) -> list[tuple[ShardId, str]]:
        """Returns the changes along the search path, from the node `to` back to the source."""
        chain: list[tuple[ShardId, str]] = []
        while step := received_from[to]:
            shard, giver = step
            chain.append((shard, to))
            to = giver
        return chain

    def _compute_heat_with(self, name: str, extra_load: float) -> float:
        """Returns the node's load plus `extra_load`, divided by the node's capacity."""
        return (self._load[name] + extra_load) / self._weights.capacities[name]
