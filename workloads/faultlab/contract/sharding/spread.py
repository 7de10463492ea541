"""The one rule for where the copies of a shard, and of the directory, may be.

A group's copies are in as many different zones as possible, and then on as many different machines. Exactly:
no other choice of nodes has fewer pairs of copies in one zone, or as few of these and fewer on one machine.

Machines lie within zones, so adding the least crowded node, one at a time, finds such a group from any first
node. For the same reason, a group that breaks the rule can always be improved by exchanging one copy.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations

import msgspec

from faultlab.contract.sharding.config import Location


class Spread:
    """Applies the rule to a set of nodes."""

    def __init__(self, locations: Mapping[str, Location | msgspec.UnsetType]) -> None:
        """`locations` has every node that may hold copies. While one is unknown, any choice is allowed."""
        known = {name: location for name, location in locations.items() if location is not msgspec.UNSET}
        self.restricts = len(known) == len(locations) and len(set(known.values())) > 1
        """Whether the choice of nodes matters: all locations are known, and they are not all the same."""
        self._locations = known if self.restricts else {}
        self._fewest_pairs: dict[int, tuple[int, int]] = {}
        """What `count_pairs` returns for the best group of each size."""

    def allows(self, members: Sequence[str]) -> bool:
        """Returns whether no group of this size is spread better."""
        size = len(members)
        if size not in self._fewest_pairs:
            self._fewest_pairs[size] = self.count_pairs(self.choose(size, self._locations))
        return self.count_pairs(members) <= self._fewest_pairs[size]

    def choose(self, size: int, candidates: Iterable[str], required: Sequence[str] = ()) -> tuple[str, ...]:
        """Returns the `required` nodes, followed by the candidates that spread a group of `size` best.

        Of equally good candidates it takes the earliest. The group is smaller if they run out.
        """
        members = [*required]
        others = [name for name in dict.fromkeys(candidates) if name not in members]
        while others and len(members) < size:
            best = min(others, key=lambda name: self.count_pairs([*members, name]))
            others.remove(best)
            members.append(best)
        return tuple(members)

    def count_pairs(self, members: Iterable[str]) -> tuple[int, int]:
        """Returns how many pairs of the members share a zone, and how many share a machine.

        Machines without a zone count as one zone.
        """
        locations = [self._locations[name] for name in members if name in self._locations]
        pairs = list(combinations(locations, 2))
        return sum(one.zone == other.zone for one, other in pairs), sum(one == other for one, other in pairs)
