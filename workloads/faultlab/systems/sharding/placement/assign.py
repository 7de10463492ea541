"""Assigns shards to nodes, and chooses each shard's leader.

    assign(shards, nodes, replicas)                         the first time
    assign(shards, nodes, replicas, previous, loads)        after nodes or loads have changed

The result lists each shard's nodes, leader first. Each shard is on `replicas` different nodes. The numbers of
shards that the nodes store differ by at most one, and so do the numbers that they lead. If loads are known,
leaders are balanced by load relative to each node's capacity instead.

The `previous` placement is kept wherever possible. Shards move only away from nodes that are gone or leaving,
and from the fullest nodes to those that have not yet received their share (`Node.settled`). A shard that
moves is copied afresh to all of its nodes, so all of its replicas may as well go to the best nodes.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import product
from typing import TypeAlias

from .leads import choose_leaders
from .scale import Scale
from .shard_map import Node, ShardId

Placement: TypeAlias = dict[ShardId, tuple[str, ...]]
"""The nodes of each shard, the leader first."""


def assign(
    shards: Iterable[ShardId],
    nodes: Mapping[str, Node],
    replicas: int,
    before: Mapping[ShardId, Sequence[str]] | None = None,
    loads: Mapping[ShardId, float] | None = None,
) -> Placement:
    """Returns the nodes of each shard, leader first.

    `loads` may be in any unit, and a shard that it omits has no load. With fewer nodes than replicas, each
    shard is on all nodes.
    """
    staying = {name: node for name, node in nodes.items() if not node.leaving}
    before = before or {}
    shards = [*shards]
    weights = Scale(staying, shards, loads)
    assignment = _Holders(weights, {shard: before.get(shard, ()) for shard in shards})
    assignment.fill(min(replicas, len(staying)))
    assignment.even({name for name, node in staying.items() if not node.settled})
    previous_leaders = {shard: names[0] for shard, names in before.items() if names}
    leaders = choose_leaders(assignment.of, weights, previous_leaders, assignment.moved)
    placement: Placement = {}
    for shard, members in assignment.of.items():
        followers = [name for name in members if name != leaders[shard]]
        placement[shard] = (leaders[shard], *followers) if members else ()
    return placement


class _Holders:
    """A working copy of which nodes store which shards."""

    def __init__(self, scale: Scale, before: Mapping[ShardId, Sequence[str]]) -> None:
        self._scale = scale
        self.held: dict[str, set[ShardId]] = {name: set() for name in scale.size}
        self._load = dict.fromkeys(self.held, 0.0)
        self._together: dict[str, Counter[str]] = {name: Counter() for name in self.held}
        """How many shards each pair of nodes shares. The fewer, the more nodes take over when one fails."""
        self.of: dict[ShardId, list[str]] = {shard: [] for shard in before}
        for shard, names in before.items():
            for name in names:
                if name in self.held:
                    self._add(shard, name)
        self.moved = {shard for shard, names in before.items() if len(self.of[shard]) < len(names)}
        """The shards that have to be copied anyway, so that they may go anywhere."""

    def fill(self, replicas: int) -> None:
        """Gives each shard exactly `replicas` nodes, adding the emptiest or dropping the fullest."""
        for shard in self._scale.heaviest_first():
            members = self.of[shard]
            while len(members) < replicas:
                self.moved.add(shard)
                self._add(shard, self._emptiest(members))
            while len(members) > replicas:
                self.moved.add(shard)
                self._drop(shard, max(members[1:], key=lambda name: len(self.held[name])))

    def even(self, wanting: Collection[str]) -> None:
        """Moves as few shards as possible from the fullest nodes to the emptiest, until all have their share.

        A node in `unsettled` may get any shard. The others get only shards that are copied anyway.
        """
        while (step := self._step(wanting)) is not None:
            shard, source, target = step
            self.moved.add(shard)
            self._drop(shard, source)
            self._add(shard, target)

    def _step(self, wanting: Collection[str]) -> tuple[ShardId, str, str] | None:
        """Returns the next shard to move, with its source and target; None if there is none."""
        pairs = self._uneven_pairs()
        for source, target in pairs:
            if copied_anyway := (self.held[source] & self.moved) - self.held[target]:
                return min(copied_anyway), source, target
        for source, target in pairs:
            if target in wanting and (candidates := self.held[source] - self.held[target]):
                return min(candidates, key=lambda shard: self._preference(shard, wanting)), source, target
        return None

    def _uneven_pairs(self) -> list[tuple[str, str]]:
        """Returns the (source, target) pairs between which a shard should move, fullest sources first.

        Nodes at least two above their share must give, and nodes below it must take. If only one of these
        kinds exists, the nodes that come closest to the other kind are used instead.
        """
        if not self.held:
            return []
        counts = {name: len(shards) for name, shards in self.held.items()}
        share = sum(counts.values()) // len(counts)
        full = [name for name in counts if counts[name] > share + 1]
        empty = [name for name in counts if counts[name] < share]
        if not full and not empty:
            return []
        sources = full or [name for name in counts if counts[name] > share]
        targets = empty or [name for name in counts if counts[name] == share]
        sources.sort(key=counts.__getitem__, reverse=True)
        return list(product(sources, targets))

    def _preference(self, shard: ShardId, wanting: Collection[str]) -> tuple[int, ShardId]:
        """Returns a sort key that ranks a shard later the more of the `unsettled` nodes already store it."""
        return sum(name in wanting for name in self.of[shard]), shard

    def _emptiest(self, members: Sequence[str]) -> str:
        """Returns the node outside `members` with the fewest shards.

        Ties go to the node that shares the fewest shards with `members`, and then to the one with the least
        load.
        """
        others = [(len(shards), name) for name, shards in self.held.items() if name not in members]
        min_count = min(others)[0]
        shared_counts = [self._together[member] for member in members]
        return min(
            (name for count, name in others if count == min_count),
            key=lambda name: (sum([counts[name] for counts in shared_counts]), self._load[name]),
        )

    def _add(self, shard: ShardId, name: str) -> None:
        self.held[name].add(shard)
        self._load[name] += self._scale.weights[shard]
        self._count(name, self.of[shard], 1)
        self.of[shard].append(name)

    def _drop(self, shard: ShardId, name: str) -> None:
        self.held[name].remove(shard)
        self._load[name] -= self._scale.weights[shard]
        self.of[shard].remove(name)
        self._count(name, self.of[shard], -1)

    def _count(self, name: str, members: Iterable[str], change: int) -> None:
        for member in members:
            self._together[name][member] += change
            self._together[member][name] += change
