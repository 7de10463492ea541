"""Describes what an ExistingSystem needs to serve, as far as its protocol tells. Pure."""

from collections import defaultdict

from faultlab.contract.own_client import SPEAKS
from faultlab_operator.children.availability import Assessment, Needs, Quorum, require_majority
from faultlab_operator.resources.base import find_condition
from faultlab_operator.systems.existing.problem import NO_ENDPOINTS, NO_SERVICE
from faultlab_operator.systems.existing.resource import ExistingSystemSpec, ExistingSystemStatus
from faultlab_operator.systems.existing.status import ACCEPTED


def describe_needs(spec: ExistingSystemSpec, status: ExistingSystemStatus) -> Needs:
    """Returns a majority of the voters for etcd, and otherwise one member of each shard or workload.

    Only etcd's rule is complete: whether anything replaces another store's primary is not visible.
    """
    members = status.members
    serving = {member.name for member in members if member.ready}
    parts: dict[str, list[str]] = defaultdict(list)
    for member in members:
        parts[f"pods of {member.part}" if member.part else "members"].append(member.name)
    if status.shards is not None:
        parts.pop("members", None)  # They have never answered, so their shards are unknown.
    quorums = [Quorum(name, names, 1) for name, names in parts.items()]
    if spec.speaks == "etcd":
        quorums = [
            require_majority("voters", [member.name for member in members if member.role != "learner"])
        ]
    return Needs(quorums, serving, _find_obstacle(spec, status), is_complete=spec.speaks == "etcd")


def _find_obstacle(spec: ExistingSystemSpec, status: ExistingSystemStatus) -> Assessment | None:
    """Returns the condition Available if the system is refused, lacks a leader, or has rules of its own."""
    members = status.members
    accepted = find_condition(status.conditions, ACCEPTED)
    ready = find_condition(status.conditions, "Ready")
    assert accepted is not None
    assert ready is not None
    if ready.status == "True":
        return None
    if not members or accepted.status == "False" or ready.reason in (NO_ENDPOINTS, NO_SERVICE):
        return False, ready.reason, ready.message
    if spec.service is not None or not any(member.ready for member in members):
        return None
    if spec.speaks == SPEAKS:
        return (
            None,
            "UnknownQuorum",
            "some members are not ready, and the lab does not know how many it needs",
        )
    led = {member.part for member in members if member.ready and member.leader == member.name}
    if len(led) < (status.shards or 1):
        return (
            False,
            "NoLeader",
            "no ready member leads" if status.shards is None else "a shard has no primary",
        )
    return None
