"""Assigns shards to nodes, and chooses each shard's leader.

    assign(shards, nodes, replicas)                         the first time
    assign(shards, nodes, replicas, previous, loads)        after nodes or loads have changed

The result lists each shard's nodes, leader first. Each shard is on `replicas` different nodes. The numbers of
shards that the nodes store differ by at most one, and so do the numbers that they lead. If loads are known,
leaders are balanced by load relative to each node's capacity instead. The spread of each shard over zones and
machines (`Spread`) comes before all of that, so a node that is alone in its zone may store every shard.

The `previous` placement is kept wherever possible. Shards move only if they are badly spread, away from nodes
that are gone or leaving, and from the fullest nodes to those that have not yet received their share
(`Node.settled`). A shard that moves is copied afresh to all of its nodes, so all of its replicas may as well
go to the best nodes.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import permutations, product

from faultlab.contract.sharding.spread import Spread

from .leaders import choose_leaders
from .load_weights import LoadWeights
from .shard_map import Node, ShardId, make_spread

type Placement = dict[ShardId, tuple[str, ...]]
"""The nodes of each shard, the leader first."""


def assign(
    shards: Iterable[ShardId],
    nodes: Mapping[str, Node],
    replicas: int,
    previous: Mapping[ShardId, Sequence[str]] | None = None,
    loads: Mapping[ShardId, float] | None = None,
) -> Placement:
    """Returns the nodes of each shard, leader first.

    `loads` may be in any unit, and a shard that it omits has no load. With fewer nodes than replicas, each
    shard is on all nodes.
    """
    staying = {name: node for name, node in nodes.items() if not node.leaving}
    previous = previous or {}
    shards = [*shards]
    weights = LoadWeights(staying, shards, loads)
    assignment = _Assignment(
        weights, make_spread(nodes), {shard: previous.get(shard, ()) for shard in shards}
    )
    assignment.fill(min(replicas, len(staying)))
    assignment.spread_copies()
    assignment.balance({name for name, node in staying.items() if not node.settled})
    previous_leaders = {shard: names[0] for shard, names in previous.items() if names}
    leaders = choose_leaders(assignment.nodes_of, weights, previous_leaders, assignment.moved)
    placement: Placement = {}
    for shard, members in assignment.nodes_of.items():
        followers = [name for name in members if name != leaders[shard]]
        placement[shard] = (leaders[shard], *followers) if members else ()
    return placement


class _Assignment:
    """A working copy of which nodes store which shards."""

    def __init__(
        self, weights: LoadWeights, spread: Spread, previous: Mapping[ShardId, Sequence[str]]
    ) -> None:
        self._weights = weights
        self._spread = spread
        self.shards_of: dict[str, set[ShardId]] = {name: set() for name in weights.capacities}
        self._load = dict.fromkeys(self.shards_of, 0.0)
        self._shared_counts: dict[str, Counter[str]] = {name: Counter() for name in self.shards_of}
        """How many shards each pair of nodes shares. The fewer, the more nodes take over when one fails."""
        self.nodes_of: dict[ShardId, list[str]] = {shard: [] for shard in previous}
        for shard, names in previous.items():
            for name in names:
                if name in self.shards_of:
                    self._add(shard, name)
        self.moved = {shard for shard, names in previous.items() if len(self.nodes_of[shard]) < len(names)}
        """The shards that have to be copied anyway, so that they may go anywhere."""

    def fill(self, replicas: int) -> None:
        """Gives each shard exactly `replicas` nodes, adding the emptiest or dropping the fullest."""
        for shard in self._weights.sort_heaviest_first():
            members = self.nodes_of[shard]
            while len(members) < replicas:
                self.moved.add(shard)
                self._add(shard, self._find_emptiest(members))
            while len(members) > replicas:
                self.moved.add(shard)
                self._drop(shard, max(members[1:], key=lambda name: len(self.shards_of[name])))

    def spread_copies(self) -> None:
        """Exchanges nodes of each shard until it is spread as well as possible."""
        for shard, members in self.nodes_of.items():
            while not self._spread.allows(members):
                self._move(shard, *self._find_best_exchange(shard))

    def _find_best_exchange(self, shard: ShardId) -> tuple[str, str]:
        """Returns the (source, target) that spread the shard best; of those, the fullest and the emptiest."""
        members = self.nodes_of[shard]

        def rank(exchange: tuple[str, str]) -> tuple[tuple[int, int], int]:
            source, target = exchange
            pairs = self._spread.count_pairs(self._list_nodes_after(shard, source, target))
            return pairs, len(self.shards_of[target]) - len(self.shards_of[source])

        others = [name for name in self.shards_of if name not in members]
        # Reversed, so that the leader is the last to go.
        return min(product(reversed(members), others), key=rank)

    def balance(self, unsettled: Collection[str]) -> None:
        """Moves as few shards as possible from the fullest nodes to the emptiest, until all have their share.

        A node in `unsettled` may get any shard. The others get only shards that are copied anyway.
        """
        while (step := self._find_next_move(unsettled)) is not None:
            self._move(*step)

    def _find_next_move(self, unsettled: Collection[str]) -> tuple[ShardId, str, str] | None:
        """Returns (shard, source, target) of the next move that evens out the nodes; None if there is none.

        Prefers a shard that is copied anyway, and otherwise moves shards only to `unsettled` nodes.
        """
        pairs = self._find_uneven_pairs()
        for source, target in pairs:
            if copied_anyway := self._list_movable(self.shards_of[source] & self.moved, source, target):
                return min(copied_anyway), source, target
        for source, target in pairs:
            if target in unsettled and (
                candidates := self._list_movable(self.shards_of[source], source, target)
            ):
                return (
                    min(candidates, key=lambda shard: self._rank_for_move(shard, unsettled)),
                    source,
                    target,
                )
        return None

    def _list_movable(self, shards: set[ShardId], source: str, target: str) -> list[ShardId]:
        """Returns those of the source's `shards` that the target lacks, and that would stay well spread."""
        return [
            shard
            for shard in shards - self.shards_of[target]
            if not self._spread.restricts
            or self._spread.allows(self._list_nodes_after(shard, source, target))
        ]

    def _list_nodes_after(self, shard: ShardId, source: str, target: str) -> list[str]:
        """Returns the nodes that the shard would have if `target` took the place of `source`."""
        return [target if name == source else name for name in self.nodes_of[shard]]

    def _find_uneven_pairs(self) -> list[tuple[str, str]]:
        """Returns the (source, target) pairs between which a shard should move, fullest sources first.

        Nodes at least two above their share must give, and nodes below it must take. If only one of these
        kinds exists, the nodes that come closest to the other kind are used instead. Where zones or
        machines restrict the moves, there is no common share, so any two nodes that differ by two are a pair.
        """
        if not self.shards_of:
            return []
        counts = {name: len(shards) for name, shards in self.shards_of.items()}
        if self._spread.restricts:
            gaps = {(one, other): counts[one] - counts[other] for one, other in permutations(counts, 2)}
            return sorted((pair for pair in gaps if gaps[pair] > 1), key=gaps.__getitem__, reverse=True)
        share = sum(counts.values()) // len(counts)
        full = [name for name in counts if counts[name] > share + 1]
        empty = [name for name in counts if counts[name] < share]
        if not full and not empty:
            return []
        sources = full or [name for name in counts if counts[name] > share]
        targets = empty or [name for name in counts if counts[name] == share]
        sources.sort(key=counts.__getitem__, reverse=True)
        return list(product(sources, targets))

    def _rank_for_move(self, shard: ShardId, unsettled: Collection[str]) -> tuple[int, ShardId]:
        """Returns a sort key that ranks a shard later the more of the `unsettled` nodes already store it."""
        return sum(name in unsettled for name in self.nodes_of[shard]), shard

    def _find_emptiest(self, members: Sequence[str]) -> str:
        """Returns the node outside `members` with the fewest shards.

        Ties go to the node that shares the fewest shards with `members`, and then to the one with the least
        load.
        """
        others = [(len(shards), name) for name, shards in self.shards_of.items() if name not in members]
        min_count = min(others)[0]
        shared_counts = [self._shared_counts[member] for member in members]
        return min(
            (name for count, name in others if count == min_count),
            key=lambda name: (sum([counts[name] for counts in shared_counts]), self._load[name]),
        )

    def _move(self, shard: ShardId, source: str, target: str) -> None:
        """Moves the shard's replica from one node to another."""
        self.moved.add(shard)
        self._drop(shard, source)
        self._add(shard, target)

    def _add(self, shard: ShardId, name: str) -> None:
        """Gives node `name` a replica of the shard, and updates the node's load and shared counts."""
        self.shards_of[name].add(shard)
        self._load[name] += self._weights.shard_loads[shard]
        self._update_shared_counts(name, self.nodes_of[shard], 1)
        self.nodes_of[shard].append(name)

    def _drop(self, shard: ShardId, name: str) -> None:
        """Removes the shard's replica from node `name`, and updates the node's load and shared counts."""
        self.shards_of[name].remove(shard)
        self._load[name] -= self._weights.shard_loads[shard]
        self.nodes_of[shard].remove(name)
        self._update_shared_counts(name, self.nodes_of[shard], -1)

    def _update_shared_counts(self, name: str, members: Iterable[str], change: int) -> None:
        """Adds `change` to the number of shards that node `name` shares with each of `members`."""
        for member in members:
            self._shared_counts[name][member] += change
            self._shared_counts[member][name] += change
