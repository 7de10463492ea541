"""Chooses each shard's leader. All operations go through it, so this determines the load distribution.

That another node leads costs a moment, and no copying. So loads are evened by chains of such changes: the
busiest node gives a shard to a second one, which gives one of its own to a third, until somebody has room.
Where all shards count the same, this always ends with nodes that lead as many as each other, or one more.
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
    """The leader of each shard that has members: the old one if there is one, except with `free` shards."""
    leads = _Leads(members, scale)
    for shard in scale.heaviest_first():
        if members[shard]:
            old = before.get(shard)
            leads.give(shard, old if old and old in members[shard] else min(members[shard], key=leads.heat))
    leads.even(free)
    return leads.of


def changes_of_leader(
    leaders: Mapping[ShardId, str],
    members: Mapping[ShardId, Sequence[str]],
    scale: Scale,
) -> list[tuple[ShardId, str]]:
    """Finds leader changes, one shard at a time, that even out the load without copying. Applying only the
    first and calling again also terminates."""
    leads = _Leads(members, scale)
    for shard, leader in leaders.items():
        leads.give(shard, leader)
    return leads.even(members)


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
        """Makes this node the shard's leader."""
        if (old := self.of.get(shard)) is not None:
            self._by[old].remove(shard)
            self._led[old] -= self._scale.weights[shard]
        self.of[shard] = to
        self._by[to].add(shard)
        self._led[to] += self._scale.weights[shard]

    def even(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Changes the leaders of these shards until the busiest nodes are as good as the others."""
        changes: list[tuple[ShardId, str]] = []
        for _ in range(4 * len(shards)):  # far more than it takes
            if not (chain := self._relief(shards)):
                break
            for shard, to in chain:
                self.give(shard, to)
            changes += chain
        return changes

    def _relief(self, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """The shortest chain of changes that makes one of the busiest less busy, and no other as busy. The
        last node of the chain takes first, so that each change finds room."""
        by_heat = sorted(self._led, key=self.heat)
        least = min(self._scale.weights.values(), default=0.0)
        for source in reversed(by_heat):
            limit = self.heat(source) - self._scale.gain
            if self.heat(source) <= self._scale.enough or self._with(by_heat[0], least) > limit:
                break
            if chain := self._chain(source, limit, shards):
                return chain
        return []

    def _chain(self, source: str, limit: float, shards: Collection[ShardId]) -> list[tuple[ShardId, str]]:
        """Breadth first from the source, until somebody has room."""
        came: dict[str, tuple[ShardId, str] | None] = {source: None}
        queue = deque([source])
        while queue:
            giver = queue.popleft()
            taken = came[giver]
            brought = self._scale.weights[taken[0]] if taken else 0.0
            for shard in sorted(self._by[giver], key=lambda each: (-self._scale.weights[each], each)):
                weight = self._scale.weights[shard]
                if shard not in shards or not weight:
                    continue
                if taken and self._with(giver, brought - weight) > max(self.heat(giver), limit):
                    continue
                for taker in self.members[shard]:
                    if taker in came:
                        continue
                    came[taker] = shard, giver
                    if self._with(taker, weight) <= limit:
                        return self._back(came, taker)
                    queue.append(taker)
        return []

    def _back(self, came: Mapping[str, tuple[ShardId, str] | None], to: str) -> list[tuple[ShardId, str]]:
        chain = []
        while step := came[to]:
            shard, giver = step
            chain.append((shard, to))
            to = giver
        return chain

    def _with(self, name: str, more: float) -> float:
        return (self._led[name] + more) / self._scale.size[name]
