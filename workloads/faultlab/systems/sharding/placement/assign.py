"""Which nodes hold which shard, and which of them is to lead it.

    assign(shards, nodes, replicas)                         the first time
    assign(shards, nodes, replicas, before, loads)          after nodes or loads have changed

It answers with the names of each shard's nodes, the leader first. Each shard is on as many different nodes as
there are replicas; nodes hold as many shards as each other, or one more, and lead as many. Where loads are
known, those that a node leads count by their load and by what the node can serve.

What was placed `before` stays unless it must go: from nodes that are gone or leave, and from the fullest to
those that have not got their share yet (`Node.settled`). A shard that moves is copied anew to all of its
nodes, so it may as well go to the best ones.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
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
    """Assigns each shard to nodes. `loads`: in any unit; a shard that is not named there has none. With fewer
    nodes than replicas each shard is on all of them."""
    staying = {name: node for name, node in nodes.items() if not node.leaving}
    before = before or {}
    shards = [*shards]
    scale = Scale(staying, shards, loads)
    holders = _Holders(scale, {shard: before.get(shard, ()) for shard in shards})
    holders.fill(min(replicas, len(staying)))
    holders.even({name for name, node in staying.items() if not node.settled})
    led = {shard: names[0] for shard, names in before.items() if names}
    leaders = choose_leaders(holders.of, scale, led, holders.moved)
    return {
        shard: (leaders[shard], *(name for name in members if name != leaders[shard])) if members else ()
        for shard, members in holders.of.items()
    }


class _Holders:
    """Which nodes hold which shards, while this is being changed."""

    def __init__(self, scale: Scale, before: Mapping[ShardId, Sequence[str]]) -> None:
        self._scale = scale
        self.held: dict[str, set[ShardId]] = {name: set() for name in scale.size}
        self._load = dict.fromkeys(self.held, 0.0)
        self._together: dict[str, Counter[str]] = {name: Counter() for name in self.held}
        """How many shards two nodes share. With many different neighbours, many take over when one fails."""
        self.of: dict[ShardId, list[str]] = {shard: [] for shard in before}
        for shard, names in before.items():
            for name in names:
                if name in self.held:
                    self._add(shard, name)
        self.moved = {shard for shard, names in before.items() if len(self.of[shard]) < len(names)}
        """Shards that are copied anyway: they may go anywhere."""

    def fill(self, replicas: int) -> None:
        """Gives each shard as many nodes as it is to have, the emptiest first."""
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

        A node in `wanting` may get any shard, the others only shards that are copied anyway.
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
            if anyway := (self.held[source] & self.moved) - self.held[target]:
                return min(anyway), source, target
        for source, target in pairs:
            if target in wanting and (there := self.held[source] - self.held[target]):
                return min(there, key=lambda shard: self._preference(shard, wanting)), source, target
        return None

    def _uneven_pairs(self) -> list[tuple[str, str]]:
        """Returns the sources and targets between which a shard should move, the fullest sources first.

        Nodes two above their share must give, and nodes below it must take. If there are only nodes of one
        kind, those nearest to the other kind stand in for it.
        """
        if not self.held:
            return []
        number = {name: len(shards) for name, shards in self.held.items()}
        share = sum(number.values()) // len(number)
        full = [name for name in number if number[name] > share + 1]
        empty = [name for name in number if number[name] < share]
        if not full and not empty:
            return []
        sources = full or [name for name in number if number[name] > share]
        targets = empty or [name for name in number if number[name] == share]
        sources.sort(key=number.__getitem__, reverse=True)
        return [(source, target) for source in sources for target in targets]

    def _preference(self, shard: ShardId, wanting: Collection[str]) -> tuple[int, ShardId]:
        """A sort key that puts a shard later the more of the `wanting` nodes already hold it."""
        return sum(name in wanting for name in self.of[shard]), shard

    def _emptiest(self, members: Sequence[str]) -> str:
        """Returns the node outside `members` with the fewest shards.

        Ties go to the node that shares the fewest shards with them, and then to the one with the least load.
        """
        others = [(len(shards), name) for name, shards in self.held.items() if name not in members]
        least = min(others)[0]
        near = [self._together[member] for member in members]
        return min(
            (name for number, name in others if number == least),
            key=lambda name: (sum([counts[name] for counts in near]), self._load[name]),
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
