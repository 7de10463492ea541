"""Builds an ExistingSystem's status from what was observed. Pure."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from faultlab.contract.own_client import SPEAKS
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.children.status_types import ConditionValue, StatusEvent
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.errors import Blocked
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.resources.base import Condition, find_condition
from faultlab_operator.systems.existing.poller import ExternalStatus
from faultlab_operator.systems.existing.problem import NO_ENDPOINTS, NO_SERVICE, Unsuitable
from faultlab_operator.systems.existing.resource import (
    ExistingSystem,
    ExistingSystemStatus,
    ExternalMemberStatus,
    WorkloadReference,
)
from faultlab_operator.systems.existing.selection import (
    MAX_NAME_LENGTH,
    NOTHING_SELECTED,
    TERMINATING,
    ExternalPod,
)

ACCEPTED: Final = "Accepted"
GRACE_PERIOD: Final = timedelta(seconds=3)
"""The grace period before a problem with something new counts as an error."""
MAX_NAMED: Final = 8
"""The most members that one message names."""


def build_refused_status(system: ExistingSystem, problem: Blocked, now: datetime) -> ExistingSystemStatus:
    """Builds the status of a system that has no members the lab may touch: not Ready, for this problem.

    Accepted is false, except that it is true for terminating pods, and unknown while pods may still appear.
    """
    cause = (problem.reason, str(problem))
    accepted: bool | None = False
    if problem.reason == TERMINATING:
        accepted = True
    elif problem.reason == NOTHING_SELECTED and _may_pods_appear(system, now):
        accepted = None
    values = {ACCEPTED: (accepted, *cause), "Ready": (False, *cause)}
    return ExistingSystemStatus(
        observed_generation=system.metadata.generation, conditions=_update_conditions(system, values, now)
    )


def _may_pods_appear(system: ExistingSystem, now: datetime) -> bool:
    """Returns whether it is too early to complain that no pod is selected.

    Pods appear slightly after a resource that is applied with them, and after the pods that they replace.
    """
    before = _get_accepted_condition(system.status)
    if before is None or before.status == "False":
        return _is_new(system.metadata.creation_timestamp, now)
    return before.reason != NOTHING_SELECTED or _is_new(before.last_transition_time, now)


def build_store_status(
    system: ExistingSystem,
    pods: Sequence[ExternalPod],
    views: Mapping[str, MemberView],
    problems: Mapping[str, Unsuitable],
    now: datetime,
) -> ExistingSystemStatus:
    """Builds a store's status from its members: Accepted and Ready, and its leader or number of shards.

    `problems` belong to the members that are not followed yet.
    """
    members = [_build_member_entry(pod, views.get(pod.name)) for pod in pods]
    statuses = [view.status for view in views.values() if isinstance(view.status, ExternalStatus)]
    shards = max((status.shards for status in statuses if status.shards is not None), default=None)
    leader = find_leader(views) if shards is None else None
    ready = (
        _compute_ready_condition(members, leader)
        if shards is None
        else _compute_sharded_ready_condition(members, shards)
    )
    if system.spec.speaks == SPEAKS and all(member.ready for member in members):
        # Only a load can tell who leads, and it waits for this condition.
        ready = (True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready")
    if not ready[0] and (cause := _find_first_problem(pods)):
        ready = (False, ready[1], f"{ready[2]}; {cause}")
    terms = {member.name: member.term for member in members if member.term is not None}
    accepted = _compute_accepted_condition(system, pods, problems, now)
    return ExistingSystemStatus(
        observed_generation=system.metadata.generation,
        conditions=_update_conditions(
            system,
            {
                ACCEPTED: accepted,
                "Ready": ready if accepted[0] else (False, *accepted[1:]),
            },
            now,
        ),
        ready_members=f"{sum(member.ready for member in members)}/{len(members)}",
        leader=leader,
        shards=shards,
        term=terms.get(leader or "", max(terms.values(), default=None)),
        members=members,
    )


def build_service_status(
    system: ExistingSystem,
    pods: Sequence[ExternalPod],
    problem: Unsuitable | None,
    now: datetime,
) -> ExistingSystemStatus:
    """Builds the status of a system behind a Service from its pods; `problem` is the Service's.

    The system is Ready if there is no problem and all pods are ready.
    """
    members = [
        ExternalMemberStatus(
            name=pod.name,
            address=pod.address,
            part=pod.workload.name[:MAX_NAME_LENGTH],
            workload=_to_workload_reference(pod),
            reachable=pod.ready or bool(pod.started_at),
            ready=pod.ready,
        )
        for pod in pods
    ]
    not_ready = [member.name for member in members if not member.ready]
    count = f"{len(members) - len(not_ready)} of {len(members)}"
    accepted: tuple[bool | None, str, str] = (True, "MembersAccepted", "the selected pods may be tested")
    ready: ConditionValue = (
        True,
        "AllMembersReady",
        f"{count} pods are ready, and the Service has endpoints",
    )
    if problem is not None:
        ready = (False, problem.reason, str(problem))
    if problem is not None and problem.reason != NO_ENDPOINTS:
        early = problem.reason == NO_SERVICE and _is_new(system.metadata.creation_timestamp, now)
        accepted = (None if early else False, problem.reason, str(problem))
    elif not_ready:
        message = f"not ready: {_join_limited(not_ready)}; {_find_first_problem(pods)}"
        ready = (False, "MembersNotReady", message.removesuffix("; "))
    return ExistingSystemStatus(
        observed_generation=system.metadata.generation,
        conditions=_update_conditions(system, {ACCEPTED: accepted, "Ready": ready}, now),
        ready_members=f"{len(members) - len(not_ready)}/{len(members)}",
        members=members,
    )


def derive_status_events(before: ExistingSystemStatus, after: ExistingSystemStatus) -> list[StatusEvent]:
    """Returns the Events for a status change: a problem, its recovery, or a new leader."""
    events: list[StatusEvent] = []
    old, new = _get_accepted_condition(before), _get_accepted_condition(after)
    if new is not None and (old is None or (old.status, old.message) != (new.status, new.message)):
        if new.status == "False":
            events.append(StatusEvent("Warning", new.reason, new.message))
        elif new.status == "True" and (old is None or old.status != "True"):
            events.append(StatusEvent("Normal", new.reason, new.message))
    if after.leader is not None and after.leader != before.leader:
        term = "" if after.term is None else f" term {after.term}"
        events.append(StatusEvent("Normal", "LeaderElected", f"{after.leader} leads{term}"))
    return events


def _get_accepted_condition(status: ExistingSystemStatus) -> Condition | None:
    return find_condition(status.conditions, ACCEPTED)


def _compute_accepted_condition(
    system: ExistingSystem, pods: Sequence[ExternalPod], problems: Mapping[str, Unsuitable], now: datetime
) -> tuple[bool | None, str, str]:
    """Returns the Accepted condition.

    It is False only for a problem of a healthy pod, which needs the user.
    """
    healthy = {pod.name for pod in pods if pod.ready and not _is_new(pod.started_at, now)}
    for name in sorted(problems, key=lambda name: name not in healthy):
        return False if name in healthy else None, problems[name].reason, str(problems[name])
    if system.spec.speaks == SPEAKS:
        return True, "MembersAccepted", "the selected pods may be tested"
    return True, "MembersAccepted", f"{len(pods)} pods speak {system.spec.speaks}, and may be tested"


def _is_new(since: str | None, now: datetime) -> bool:
    """Returns whether the timestamp is set, and less than `GRACE_PERIOD` old."""
    return bool(since) and now - parse_time(str(since)) < GRACE_PERIOD


def _compute_ready_condition(members: Sequence[ExternalMemberStatus], leader: str | None) -> ConditionValue:
    """Returns the Ready condition, which is true if all members are ready and follow the same leader."""
    not_ready = [member.name for member in members if not member.ready]
    if not_ready:
        return False, "MembersNotReady", f"not ready: {_join_limited(not_ready)}"
    if leader is None:
        return False, "NoLeader", "all members are ready, but none leads"
    others = [f"{member.name} follows {member.leader}" for member in members if member.leader != leader]
    if others:
        return (
            False,
            "LeaderNotAgreed",
            f"{leader} leads, but not all members follow it: {_join_limited(others)}",
        )
    return True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready; {leader} leads"


def _compute_sharded_ready_condition(members: Sequence[ExternalMemberStatus], shards: int) -> ConditionValue:
    """Returns the Ready condition, which is true if all members are ready, no shard is missing, and each
    shard's members follow one primary.
    """
    if not_ready := [member.name for member in members if not member.ready]:
        explanation = "a member is ready once it has its data and every slot has a primary that answers"
        return False, "MembersNotReady", f"not ready: {_join_limited(not_ready)}; {explanation}"
    shard_names = sorted(
        {member.part for member in members if member.part}, key=lambda shard: (len(shard), shard)
    )
    if len(shard_names) < shards:
        return (
            False,
            "ShardsMissing",
            f"the cluster has {shards} shards, and the selected pods have {len(shard_names)}: write a "
            "selector that matches all of its pods",
        )
    leader_clauses: list[str] = []
    for shard in shard_names:
        leaders = {member.leader for member in members if member.part == shard}
        if len(leaders) > 1 or None in leaders:
            return False, "LeaderNotAgreed", f"the members of {shard} do not follow one primary among them"
        leader_clauses.append(f"{leaders.pop()} leads {shard}")
    return (
        True,
        "AllMembersReady",
        f"{len(members)} of {len(members)} members are ready; {_join_limited(leader_clauses)}",
    )


def _build_member_entry(pod: ExternalPod, view: MemberView | None) -> ExternalMemberStatus:
    """Returns a member's entry in the status.

    An unreachable member keeps its last known shard, but no role.
    """
    status = None if view is None or not view.reachable else view.status
    if status is None:
        shard = view.status.shard if view is not None and view.status is not None else None
        return ExternalMemberStatus(
            name=pod.name,
            address=pod.address,
            part=shard,
            workload=_to_workload_reference(pod),
            reachable=False,
        )
    return ExternalMemberStatus(
        name=pod.name,
        address=pod.address,
        part=status.shard,
        workload=_to_workload_reference(pod),
        reachable=True,
        ready=status.ready,
        role=status.role,
        term=status.term,
        leader=status.leader,
        version=status.version[:64],
    )


def _to_workload_reference(pod: ExternalPod) -> WorkloadReference:
    return WorkloadReference(kind=pod.workload.kind, name=pod.workload.name)


def _find_first_problem(pods: Sequence[ExternalPod]) -> str:
    """Returns the problem of the first pod that has one, or an empty string."""
    return next((pod.problem for pod in pods if pod.problem), "")


def _join_limited(items: Sequence[str]) -> str:
    """Joins the first `MAX_NAMED` items with commas, and adds `and N more` for the rest."""
    more = f" and {len(items) - MAX_NAMED} more" if len(items) > MAX_NAMED else ""
    return ", ".join(items[:MAX_NAMED]) + more


def _update_conditions(
    system: ExistingSystem, values: Mapping[str, tuple[bool | None, str, str]], now: datetime
) -> list[Condition]:
    """Returns the system's conditions with these values set.

    A new reason for not being accepted resets that condition's transition time.
    """
    conditions = system.status.conditions
    for kind, (status, reason, message) in values.items():
        conditions = set_condition(
            conditions, kind, status, reason, message, generation=system.metadata.generation, now=now
        )
    # A run's timeout for a problem counts from the transition time, so a new reason must reset that time.
    before = _get_accepted_condition(system.status)
    for condition in conditions:
        if (
            condition.type == ACCEPTED
            and condition.status != "True"
            and before
            and before.reason != condition.reason
        ):
            condition.last_transition_time = format_time(now)
    return conditions
