"""Pure functions that plan the membership for a cluster's children and the requests to its leader."""

from faultlab.contract.member import ConfigurationStatus, MembershipRequest, PeerAddress
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.systems.raft.children import (
    Membership,
    build_initial_membership,
    count_tolerated_failures,
    get_member_host,
    list_member_names,
    list_peer_addresses,
)
from faultlab_operator.systems.raft.membership.configuration import (
    get_names,
    has_exactly_voters,
    map_names_to_ids,
)
from faultlab_operator.systems.raft.membership.refusals import RefusingMember
from faultlab_operator.systems.raft.resource import RaftCluster

INITIALIZED = "Initialized"
"""The condition that says the cluster was Ready once. It stays true, whatever happens later."""


def list_desired_members(cluster: RaftCluster) -> tuple[str, ...]:
    """Returns the names of the members that `spec.replicas` asks for."""
    return list_member_names(cluster.metadata.name, cluster.spec.replicas)


def is_initialized(cluster: RaftCluster) -> bool:
    """Returns whether every member has served once. From then on, an empty volume means data loss."""
    return has_condition(cluster.status.conditions, INITIALIZED)


def get_initial_size(cluster: RaftCluster) -> int:
    """Returns the number of members that the cluster began with; the spec's until that is recorded."""
    return cluster.status.initial_replicas or cluster.spec.replicas


def plan_membership(
    cluster: RaftCluster, configuration: ConfigurationStatus | None, pods_now: int | None, *, shrink: bool
) -> Membership:
    """Returns the membership to render into the children, with a pod for everybody in the configuration.

    There are at least `pods_now` pods, unless `shrink` says that only the desired members take part.
    """
    if configuration is None or (configuration.index == 0 and not is_initialized(cluster)):
        return build_initial_membership(cluster, get_initial_size(cluster))
    id_by_name = map_names_to_ids(configuration)
    pods = 1 + max((get_ordinal(cluster, name) for name in id_by_name), default=get_initial_size(cluster) - 1)
    if shrink:  # A desired member may be missing briefly, while it is replaced.
        pods = max(pods, cluster.spec.replicas)
    elif pods_now is not None:
        pods = max(pods, pods_now)
    pod_names = list_member_names(cluster.metadata.name, pods)
    voter_groups = [group for group in (configuration.voters, configuration.outgoing) if group]
    return Membership(
        members=tuple(_build_address(cluster, name, id_by_name.get(name)) for name in pod_names),
        initial_state="existing",
        pods=pods,
        max_unavailable=min((count_tolerated_failures(len(group)) for group in voter_groups), default=0),
    )


def plan_request(
    cluster: RaftCluster, configuration: ConfigurationStatus | None, refusal: RefusingMember | None
) -> MembershipRequest | None:
    """Returns the request that asks the leader for the desired members, and to replace a refusing one.

    A blocked refusal is left out. Returns None if nothing is to be changed yet.
    """
    replace = (refusal.id,) if refusal is not None and not refusal.blocked else ()
    desired = list_desired_members(cluster)
    if configuration is None or (has_exactly_voters(configuration, desired) and not replace):
        return None
    if must_wait(cluster, configuration):
        return None
    return MembershipRequest(list_peer_addresses(cluster), replace)


def must_wait(cluster: RaftCluster, configuration: ConfigurationStatus) -> bool:
    """Returns whether a new cluster must wait before it grows, until its first members have all been ready.

    The first members have no ids but their names, and need each other's.
    """
    grows = set(list_desired_members(cluster)) - get_names(configuration.voters)
    return bool(grows) and configuration.index == 0 and not is_initialized(cluster)


def get_ordinal(cluster: RaftCluster, member: str) -> int:
    """Returns the number at the end of a member's name; -1 for a name that is not one of the cluster's."""
    prefix, _, number = member.rpartition("-")
    return int(number) if prefix == cluster.metadata.name and number.isdecimal() else -1


def _build_address(cluster: RaftCluster, name: str, member_id: str | None) -> PeerAddress:
    """Builds a member's address; an initial member's id equals its name and is omitted."""
    joined = member_id if member_id is not None and member_id != name else None
    return PeerAddress(name=name, host=get_member_host(cluster, name), id=joined)
