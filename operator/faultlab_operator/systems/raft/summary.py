"""A pure function that summarises the members' views for a RaftCluster's status."""

from collections.abc import Mapping
from typing import NamedTuple

from faultlab.contract.member import ConfigurationStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.children.availability import Needs, require_majority
from faultlab_operator.systems.raft.membership.configuration import get_names, select_reachable_statuses
from faultlab_operator.systems.raft.resource import MemberStatus


class ClusterSummary(NamedTuple):
    """The combined status of all members."""

    members: tuple[MemberStatus, ...]
    ready: int
    leader: str | None
    """The member that claims leadership in the highest term. A leader that was cut off may not know yet that
    a later term has another."""
    term: int | None
    """The leader's term; without a leader, the highest term that a member knows."""
    agreed: bool
    """Whether all members are ready and follow that leader in that term."""

    def describe_needs(self, configuration: ConfigurationStatus | None) -> Needs:
        """Returns what writes need: a majority of the voters that is ready and follows the leader.

        During a membership change, both groups of voters need a majority. Without a configuration, all
        members count as voters.
        """
        following = {
            member.name
            for member in self.members
            if member.ready and member.term == self.term and member.leader == self.leader
        }
        voters = (
            get_names(configuration.voters) if configuration else {member.name for member in self.members}
        )
        quorums = [require_majority("voters", voters)]
        if configuration is not None and configuration.outgoing:
            quorums.append(require_majority("outgoing voters", get_names(configuration.outgoing)))
        return Needs(quorums, following, None if self.leader else (False, "NoLeader", "no member leads"))


def summarize(views: Mapping[str, MemberView]) -> ClusterSummary:
    """Returns the members' entries, how many are ready, the leader, the term, and whether all agree.

    The last statuses of unreachable members are ignored.
    """
    terms = {status.member: status.term for status in select_reachable_statuses(views)}
    leader = find_leader(views)
    term = terms[leader] if leader is not None else max(terms.values(), default=None)
    members = tuple(
        _build_member_entry(name, view) for name, view in sorted(views.items(), key=_index_sort_key)
    )
    agreed = bool(members) and all(
        member.ready and member.term == term and member.leader == leader for member in members
    )
    return ClusterSummary(
        members=members,
        ready=sum(member.ready for member in members),
        leader=leader,
        term=term,
        agreed=agreed and leader is not None,
    )


def _index_sort_key(name_and_view: tuple[str, MemberView]) -> tuple[int, str]:
    """Returns a key that sorts members by the index in their name, so that `raft-2` precedes `raft-10`."""
    name = name_and_view[0]
    return len(name), name


def _build_member_entry(name: str, view: MemberView) -> MemberStatus:
    """Returns a member's entry in the status, with its role, term and leader only if it is reachable."""
    status = view.status
    if not view.reachable or status is None:
        return MemberStatus(name=name, reachable=view.reachable)
    return MemberStatus(
        name=name,
        reachable=True,
        ready=status.ready,
        role=status.role,
        term=status.term,
        leader=status.leader,
    )
