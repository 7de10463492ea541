"""Describes membership changes as a condition and as Events."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from faultlab.contract.member import ConfigurationStatus, RaftStatus
from faultlab.text import pluralize
from faultlab_operator.children.status_types import ConditionValue, StatusEvent
from faultlab_operator.resources.base import Condition, find_condition
from faultlab_operator.systems.raft.children import Membership
from faultlab_operator.systems.raft.membership.configuration import get_names, has_exactly_voters
from faultlab_operator.systems.raft.membership.plan import get_initial_size, list_desired_members, must_wait
from faultlab_operator.systems.raft.membership.refusals import RefusingMember
from faultlab_operator.systems.raft.resource import (
    Configuration,
    ConfigurationMember,
    RaftCluster,
    RaftClusterStatus,
)

SETTLED: Final = "MembershipSettled"
"""The condition's type."""
STARTING: Final = "Starting"
SCALING_UP: Final = "ScalingUp"
SCALING_DOWN: Final = "ScalingDown"
REPLACING: Final = "Replacing"
BLOCKED: Final = "ReplacementBlocked"


@dataclass(frozen=True, slots=True)
class MembershipResult:
    """The outcome of a membership reconcile."""

    configuration: ConfigurationStatus | None
    """The configuration of the current or last leader; None before the first election."""
    leader: RaftStatus | None
    """The status of the current leader, if there is one."""
    membership: Membership
    """The membership to render into the children."""
    refusal: RefusingMember | None = None
    """The member to replace."""
    waiting_for: str = ""
    """The reason why the leader waits or could not be reached; empty if it has nothing to do."""


def compute_membership_condition(cluster: RaftCluster, outcome: MembershipResult) -> ConditionValue:
    """Returns the condition `MembershipSettled` as (status, reason, message).

    It is true only if exactly the desired members vote, none is being replaced, and no surplus pod is left.
    """
    configuration = outcome.configuration
    desired = list_desired_members(cluster)
    if configuration is None:
        return False, STARTING, "no leader has reported the voters yet"
    if outcome.refusal is not None:
        return _compute_replacement_condition(outcome.refusal, outcome)
    if has_exactly_voters(configuration, desired):
        surplus = outcome.membership.pods - len(desired)
        if surplus <= 0:
            return True, "AllMembersVote", _describe_voters(desired)
        return (
            False,
            SCALING_DOWN,
            f"{_describe_voters(desired)}; {_format_pod_count(surplus)} no longer needed",
        )
    if must_wait(cluster, configuration):
        first = f"the first {get_initial_size(cluster)} must all have been ready once"
        return False, STARTING, f"{len(desired)} members are wanted: before others join {first}"
    reason = _choose_reason(cluster, configuration)
    clauses = [*_describe_learners(configuration, outcome.leader), *_describe_leaving(configuration, desired)]
    if outcome.leader is None:
        clauses.append("no leader has a majority: membership cannot change until one does")
    elif outcome.waiting_for:
        clauses.append(outcome.waiting_for)
    return False, reason, "; ".join(clauses) or f"the voters should be {', '.join(sorted(set(desired)))}"


def derive_membership_events(
    before: RaftClusterStatus, after: RaftClusterStatus, refusal: RefusingMember | None = None
) -> list[StatusEvent]:
    """Returns Events for scaling or a replacement that began or is blocked, and for changed voters.

    The first configuration that a leader reports is no change. The Event of a replacement also quotes the
    explanation of `refusal`, which is too long for a condition.
    """
    old, new = _get_settled_condition(before), _get_settled_condition(after)
    if old is None or new is None or before.configuration is None or after.configuration is None:
        return []
    events: list[StatusEvent] = []
    new_learners = _get_ids(after.configuration.learners) - _get_all_ids(before.configuration)
    if (new.reason != old.reason or new_learners) and new.reason in (SCALING_UP, SCALING_DOWN):
        events.append(StatusEvent("Normal", new.reason, new.message))
    if new.reason in (REPLACING, BLOCKED) and (new.reason != old.reason or new_learners):
        detail = f" ({refusal.explanation})" if refusal is not None and refusal.explanation else ""
        events.append(StatusEvent("Warning", new.reason, new.message + detail))
    voters = _get_ids(after.configuration.voters)
    if not after.configuration.joint and voters != _get_previous_voter_ids(before.configuration):
        events.append(StatusEvent("Normal", "MembershipChanged", _describe_change(before, after)))
    return events


def _describe_change(before: RaftClusterStatus, after: RaftClusterStatus) -> str:
    """Returns a message that lists the current voters, and the ids that were added and removed."""
    assert before.configuration is not None
    assert after.configuration is not None
    old, new = _get_previous_voter_ids(before.configuration), _get_ids(after.configuration.voters)
    clauses = [_describe_voters(member.name for member in after.configuration.voters)]
    if new - old:
        clauses.append(f"new: {', '.join(sorted(new - old))}")
    if old - new:
        clauses.append(f"removed: {', '.join(sorted(old - new))}")
    return "; ".join(clauses)


def _compute_replacement_condition(refusal: RefusingMember, outcome: MembershipResult) -> ConditionValue:
    """Returns a false condition saying that a member without its data is being replaced, or why not yet."""
    if refusal.blocked:
        clauses = [f"{refusal.name} has no usable data and must be replaced, but not now: {refusal.blocked}"]
        if outcome.configuration is not None:
            clauses += _describe_learners(outcome.configuration, outcome.leader)
        return False, REPLACING if refusal.queued else BLOCKED, "; ".join(clauses)
    waits = f"; {outcome.waiting_for}" if outcome.waiting_for else ""
    return (
        False,
        REPLACING,
        f"{refusal.name} has no usable data: its id {refusal.id} is removed, and it rejoins{waits}",
    )


def _choose_reason(cluster: RaftCluster, configuration: ConfigurationStatus) -> str:
    """Returns the reason why the configuration differs from the spec.

    It stays Replacing until the new id votes.
    """
    before = _get_settled_condition(cluster.status)
    desired = set(list_desired_members(cluster))
    missing = desired - get_names(configuration.voters)
    if missing and before is not None and before.reason in (REPLACING, BLOCKED):
        return REPLACING
    return SCALING_UP if missing or configuration.learners else SCALING_DOWN


def _describe_learners(configuration: ConfigurationStatus, leader: RaftStatus | None) -> list[str]:
    """Returns a clause for each learner, with the number of entries that it has if the leader knows it."""
    clauses = []
    for member in configuration.learners:
        progress = leader.peers.get(member.name) if leader is not None else None
        progress_text = ""
        if progress is not None and leader is not None:
            progress_text = f", {progress.match_index:,} of {leader.commit_index:,} entries"
        label = member.name if member.id == member.name else f"{member.name} (as {member.id})"
        clauses.append(f"{label} has joined as a learner{progress_text}")
    return clauses


def _describe_leaving(configuration: ConfigurationStatus, desired: Iterable[str]) -> list[str]:
    """Returns one clause that names the voters that are not desired, or an empty list if there are none."""
    leaving = sorted(get_names((*configuration.voters, *configuration.outgoing)) - set(desired))
    return [f"{', '.join(leaving)} {pluralize(len(leaving), 'is', 'are')} to go"] if leaving else []


def _describe_voters(members: Iterable[str]) -> str:
    """Returns a clause such as `3 members decide: a, b, c`, or `a decides alone`."""
    listed = sorted(members)
    if len(listed) == 1:
        return f"{listed[0]} decides alone"
    return f"{len(listed)} members decide: {', '.join(listed)}"


def _format_pod_count(surplus: int) -> str:
    """Returns `one pod is` or `N pods are`."""
    return "one pod is" if surplus == 1 else f"{surplus} pods are"


def _get_settled_condition(status: RaftClusterStatus) -> Condition | None:
    """Returns the status's condition `MembershipSettled`, or None."""
    return find_condition(status.conditions, SETTLED)


def _get_ids(members: Iterable[ConfigurationMember]) -> set[str]:
    return {member.id for member in members}


def _get_all_ids(configuration: Configuration) -> set[str]:
    """Returns the ids of the configuration's voters, outgoing voters and learners."""
    return _get_ids((*configuration.voters, *configuration.outgoing, *configuration.learners))


def _get_previous_voter_ids(configuration: Configuration) -> set[str]:
    """Returns the ids of the outgoing voters during a change, and otherwise of the current voters."""
    return _get_ids(configuration.outgoing or configuration.voters)
