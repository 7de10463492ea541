"""Pure functions that determine a cluster's configuration from its members' reports."""

from collections.abc import Iterable, Mapping

from faultlab.contract.member import ConfigurationStatus, MemberIdentity, RaftStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.systems.raft.resource import Configuration, ConfigurationMember, RaftCluster


def select_reachable_statuses(views: Mapping[str, MemberView]) -> list[RaftStatus]:
    """Returns the statuses of the members that answered the last poll."""
    return [view.status for view in views.values() if view.reachable and isinstance(view.status, RaftStatus)]


def find_current_leader(views: Mapping[str, MemberView]) -> RaftStatus | None:
    """Returns the status of the leader whose configuration counts, or None if a member knows a later term.

    A partitioned leader still reports its old configuration, while the members that it lost report a later
    term.
    """
    statuses = {status.member: status for status in select_reachable_statuses(views)}
    leader = statuses.get(find_leader(views) or "")
    if leader is None or leader.configuration is None or leader.term < max(map(_get_term, statuses.values())):
        return None
    return leader


def choose_configuration(cluster: RaftCluster, leader: RaftStatus | None) -> ConfigurationStatus | None:
    """Returns the leader's configuration if it is committed, or else the one in the cluster's status.

    An uncommitted configuration may be lost with its leader, along with its new ids. Returns None before any
    configuration is known.
    """
    reported = None if leader is None else leader.configuration
    if leader is not None and reported is not None and reported.index <= leader.commit_index:
        return reported
    last = cluster.status.configuration
    if last is None:
        return None
    return ConfigurationStatus(
        last.index, _to_identities(last.voters), _to_identities(last.outgoing), _to_identities(last.learners)
    )


def to_status_configuration(configuration: ConfigurationStatus | None) -> Configuration | None:
    """Converts the configuration for a RaftCluster's status."""
    if configuration is None:
        return None
    return Configuration(
        index=configuration.index,
        voters=_to_status_members(configuration.voters),
        outgoing=_to_status_members(configuration.outgoing),
        learners=_to_status_members(configuration.learners),
        joint=bool(configuration.outgoing),
    )


def get_names(members: Iterable[MemberIdentity]) -> set[str]:
    return {member.name for member in members}


def map_names_to_ids(configuration: ConfigurationStatus) -> dict[str, str]:
    """Returns every member's id by its name. A name never has two ids at once."""
    members = (*configuration.outgoing, *configuration.voters, *configuration.learners)
    return {member.name: member.id for member in members}


def has_exactly_voters(configuration: ConfigurationStatus | None, desired: Iterable[str]) -> bool:
    """Returns whether the voters are exactly these members, and no change is under way."""
    return (
        configuration is not None
        and not configuration.outgoing
        and not configuration.learners
        and get_names(configuration.voters) == set(desired)
    )


def is_confirmed(views: Mapping[str, MemberView], desired: Iterable[str]) -> bool:
    """Returns whether a majority of the desired members confirm a committed configuration of exactly them.

    Until then, a crash of all members may bring back the previous configuration, which needs its old members.
    To leave that configuration, a majority of it must first have the joint one in its logs (thesis 4.3). So
    no other member can decide, whatever a cut-off leader believes. Pass fresh views.
    """
    leader = find_current_leader(views)
    members = set(desired)
    if (
        leader is None
        or leader.configuration is None
        or not has_exactly_voters(leader.configuration, members)
    ):
        return False
    if leader.commit_index < leader.configuration.index:
        return False
    agreeing = [
        status
        for status in select_reachable_statuses(views)
        if status.member in members
        and (status.term, status.leader) == (leader.term, leader.member)
        and status.configuration == leader.configuration
    ]
    return leader.member in members and len(agreeing) * 2 > len(members)


def find_following_voters(configuration: ConfigurationStatus, views: Mapping[str, MemberView]) -> set[str]:
    """Returns the names of the voters that are ready and follow the current leader, including the leader.

    The set is empty without a leader.
    """
    leader = find_current_leader(views)
    if leader is None:
        return set()
    return get_names(configuration.voters) & {
        status.member
        for status in select_reachable_statuses(views)
        if status.ready and (status.term, status.leader) == (leader.term, leader.member)
    }


def _get_term(status: RaftStatus) -> int:
    return status.term


def _to_identities(members: Iterable[ConfigurationMember]) -> tuple[MemberIdentity, ...]:
    """Converts the members in a resource's status to identities of name and id."""
    return tuple(MemberIdentity(member.name, member.id) for member in members)


def _to_status_members(members: Iterable[MemberIdentity]) -> list[ConfigurationMember]:
    """Converts identities to the entries that a resource's status lists."""
    return [ConfigurationMember(name=member.name, id=member.id) for member in members]
