"""Builds a RaftCluster's status from what was observed. Pure."""

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from faultlab.contract.member import ConfigurationStatus
from faultlab_kube.label_selectors import format_selector
from faultlab_operator.children.status_types import ConditionValue, StatusEvent
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.base import Condition, find_condition
from faultlab_operator.systems.raft.children import build_raft_selector
from faultlab_operator.systems.raft.membership.conditions import (
    BLOCKED,
    SETTLED,
    MembershipResult,
    compute_membership_condition,
)
from faultlab_operator.systems.raft.membership.configuration import (
    get_names,
    map_names_to_ids,
    to_status_configuration,
)
from faultlab_operator.systems.raft.membership.plan import INITIALIZED
from faultlab_operator.systems.raft.resource import MemberStatus, RaftCluster, RaftClusterStatus
from faultlab_operator.systems.raft.rollout import RolloutMember, find_awaited_member
from faultlab_operator.systems.raft.summary import ClusterSummary

CREATING: Final = "Creating"
ROLLING: Final = "RollingOut"
STUCK: Final = "RolloutStuck"


def build_cluster_status(
    cluster: RaftCluster,
    summary: ClusterSummary,
    members: Sequence[RolloutMember],
    outcome: MembershipResult,
    *,
    now: datetime,
) -> RaftClusterStatus:
    """Returns a RaftCluster's whole status: its leader, term, members, replica counts and conditions.

    The cluster is Ready only if it serves and its membership has settled.
    """
    selector = format_selector({"matchLabels": build_raft_selector(cluster)})
    rolled_out = _compute_rolled_out_condition(
        members, find_condition(cluster.status.conditions, "RolledOut"), now
    )
    settled = compute_membership_condition(cluster, outcome)
    serving = _compute_serving_condition(summary, members)
    reported = {
        "Ready": serving if settled[0] or not serving[0] else settled,
        "Progressing": _compute_progressing_condition(members, rolled_out, settled),
        "RolledOut": rolled_out,
        SETTLED: settled,
        INITIALIZED: _compute_initialized_condition(cluster, serving),
    }
    conditions = cluster.status.conditions
    for kind, (status, reason, message) in reported.items():
        conditions = set_condition(
            conditions, kind, status, reason, message, generation=cluster.metadata.generation, now=now
        )
    configuration = to_status_configuration(outcome.configuration)
    return RaftClusterStatus(
        observed_generation=cluster.metadata.generation,
        conditions=conditions,
        replicas=sum(member.pod == "there" for member in members),
        ready_replicas=summary.ready,
        updated_replicas=_count_updated(members),
        ready_members=f"{summary.ready}/{cluster.spec.replicas}",
        selector=selector,
        leader=summary.leader,
        term=summary.term,
        members=[_add_membership_state(member, outcome.configuration) for member in summary.members],
        initial_replicas=cluster.status.initial_replicas,
        configuration=configuration,
        voters=None if configuration is None else len(configuration.voters),
        learners=None if configuration is None else len(configuration.learners),
    )


def _add_membership_state(member: MemberStatus, configuration: ConfigurationStatus | None) -> MemberStatus:
    """Returns a copy of the member's status with its id, and whether it is a voter, joining or leaving.

    Without a configuration, the status is unchanged.
    """
    if configuration is None:
        return member
    state = "none"
    for group, group_state in (("outgoing", "leaving"), ("learners", "joining"), ("voters", "voter")):
        if member.name in get_names(getattr(configuration, group)):
            state = group_state
    return member.model_copy(update={"id": map_names_to_ids(configuration).get(member.name), "part": state})


def is_rolled_out(status: RaftClusterStatus) -> bool:
    """Returns whether the status says that every member runs the current template."""
    reported = find_condition(status.conditions, "RolledOut")
    return reported is not None and reported.status == "True"


def derive_rollout_event(before: RaftClusterStatus, after: RaftClusterStatus) -> StatusEvent | None:
    """Returns an Event if a rollout began, stalled or finished. A first start is no rollout."""
    old, new = (find_condition(status.conditions, "RolledOut") for status in (before, after))
    if old is None or new is None or (old.status, old.reason) == (new.status, new.reason):
        return None
    if new.reason == STUCK:
        return StatusEvent("Warning", STUCK, new.message)
    if new.status == "True" and old.reason in (ROLLING, STUCK):
        return StatusEvent("Normal", "RolledOut", new.message)
    if new.reason == ROLLING and old.status == "True":
        return StatusEvent("Normal", "RolloutStarted", new.message)
    return None


def _compute_serving_condition(summary: ClusterSummary, members: Sequence[RolloutMember]) -> ConditionValue:
    """Returns a condition that is true if all members are ready and follow one leader."""
    led = f"{summary.leader} leads term {summary.term}"
    if summary.ready < len(members):
        not_ready = [member.name for member in summary.members if not member.ready]
        pod_errors = [f"; {member.name}: {member.pod_error}" for member in members if member.pod_error]
        return False, "MembersNotReady", f"not ready: {', '.join(not_ready)}{''.join(pod_errors[:1])}"
    if summary.leader is None:
        return False, "NoLeader", "all members are ready, but none leads"
    if not summary.agreed:
        return False, "LeaderNotAgreed", f"{led}, but not all members follow it yet"
    pods = [member.name for member in members if not member.ready]
    if pods:
        return False, "PodsNotReady", f"{led}, but these members' pods are not Ready yet: {', '.join(pods)}"
    return True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready; {led}"


def _compute_initialized_condition(cluster: RaftCluster, serving: ConditionValue) -> ConditionValue:
    """Computes `Initialized`, which stays true: once all members have served, an empty volume means data
    loss."""
    if has_condition(cluster.status.conditions, INITIALIZED) or serving[0]:
        return True, "AllMembersServed", "all members have been ready: one that lost its data is replaced"
    return False, "Starting", "not all members have been ready yet"


def _compute_rolled_out_condition(
    members: Sequence[RolloutMember], before: Condition | None, now: datetime
) -> ConditionValue:
    """Returns the condition RolledOut, which becomes true once all members are healthy on the current
    template.

    Only a new template makes it false again. Later failures of members show in Ready.
    """
    stale = any(member.stale for member in members)
    was_rolled_out = before is not None and before.status == "True"
    if not stale and (was_rolled_out or not any(member.problem for member in members)):
        return True, "AllMembersUpdated", f"all {len(members)} members run the current template"
    awaited_member = find_awaited_member(members)
    waiting = (
        f"; waiting for {awaited_member.name}: {awaited_member.problem}" if awaited_member is not None else ""
    )
    rolling = stale or (before is not None and before.reason in (ROLLING, STUCK))
    if not rolling:
        return False, CREATING, f"{_count_pods(members)} of {len(members)} member pods exist{waiting}"
    text = f"{_count_updated(members)} of {len(members)} members run the new template{waiting}"
    if awaited_member is not None and _is_stuck(awaited_member, now):
        advice = "no other member is restarted until it recovers, or until the spec is corrected"
        return False, STUCK, f"{text}; {advice}"
    return False, ROLLING, text


def _compute_progressing_condition(
    members: Sequence[RolloutMember], rolled_out: ConditionValue, settled: ConditionValue
) -> ConditionValue:
    """Returns the Progressing condition: true during a rollout, a membership change or the creation of pods,
    and false if that is stuck, blocked or complete.
    """
    done, reason, message = rolled_out
    if not done:
        return reason != STUCK, reason, message
    if not settled[0]:
        return settled[1] != BLOCKED, settled[1], settled[2]
    if _count_pods(members) < len(members):
        return True, CREATING, f"{_count_pods(members)} of {len(members)} member pods exist"
    return False, "Complete", "all member pods exist with the current settings"


def _is_stuck(member: RolloutMember, now: datetime) -> bool:
    """Returns whether the member's pod cannot start, or has run the new template for long without being
    Ready.
    """
    if member.pod_error:
        return True
    return member.pod == "there" and not (member.stale or member.ready or member.is_starting(now))


def _count_pods(members: Sequence[RolloutMember]) -> int:
    """Returns how many members have a pod that exists and is not terminating."""
    return sum(member.pod == "there" for member in members)


def _count_updated(members: Sequence[RolloutMember]) -> int:
    """Returns how many members have a running pod with the current template."""
    return sum(member.running and not member.stale for member in members)
