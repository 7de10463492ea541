"""Computes which members can communicate during a partition, and which could lead. Pure.

A member can lead only if it has two-way connectivity with a majority of voters, itself included. So a
partition's edges determine which members are electable.
"""

from collections.abc import Iterable, Sequence

from faultlab.contract.run import CutEdge


class Reachability:
    """The members of one system while some edges between them are cut."""

    def __init__(
        self, members: Sequence[str], cut: Iterable[CutEdge], voters: Sequence[str] | None = None
    ) -> None:
        """Edges with an end outside `members`, such as a client, are ignored.

        `voters` are the members whose majority decides. None means all members, and an empty sequence means
        that the system needs no majority.
        """
        self.members = tuple(members)
        self.needs_majority = voters is None or bool(voters)
        self.voters = tuple(voters or members)
        self.quorum = len(self.voters) // 2 + 1
        known = frozenset(self.members)
        self.edges = tuple(edge for edge in cut if edge.source in known and edge.target in known)
        self._unheard: dict[str, set[str]] = {member: set() for member in self.members}
        self._apart: dict[str, set[str]] = {member: set() for member in self.members}
        """The members with which each member lacks at least one direction of communication."""
        for edge in self.edges:
            self._unheard[edge.target].add(edge.source)
            self._apart[edge.target].add(edge.source)
            self._apart[edge.source].add(edge.target)

    @property
    def is_fully_connected(self) -> bool:
        """Whether nothing is cut between the members."""
        return not self.edges

    def list_connected(self, member: str) -> tuple[str, ...]:
        """Returns the member itself and all members that have two-way connectivity with it."""
        apart = self._apart.get(member, ())
        return tuple(other for other in self.members if other not in apart)

    def count_votes(self, member: str) -> int:
        """Returns the number of voters that the member can reach, itself included."""
        return len(set(self.list_connected(member)) & set(self.voters))

    def can_lead(self, member: str) -> bool:
        """Returns whether the member has two-way connectivity with a majority of the voters."""
        return self.count_votes(member) >= self.quorum

    def find_groups(self) -> tuple[tuple[str, ...], ...] | None:
        """Returns the members in groups that are fully connected inside, and fully cut off from each other.

        Returns None if the partition has no such groups, as with a bridge, a ring or a one-way cut.
        """
        candidates = dict.fromkeys(self.list_connected(member) for member in self.members)
        if sum(len(group) for group in candidates) != len(self.members):
            return None
        for group in candidates:
            if any(len(self._unheard[member]) + len(group) != len(self.members) for member in group):
                return None
        return tuple(candidates)
