"""Describes membership changes as a condition and as Events."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from faultlab.contract.member import ConfigurationStatus, RaftStatus
from faultlab_operator.children.status_types import Announcement, ConditionValue
from faultlab_operator.resources.base import Condition
from faultlab_operator.systems.raft.children import Membership
from faultlab_operator.systems.raft.membership.configuration import is_exactly, names
from faultlab_operator.systems.raft.membership.plan import founders, must_wait, wanted_names
from faultlab_operator.systems.raft.membership.refusals import Refusal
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
    refusal: Refusal | None = None
    """The member to replace."""
    waiting_for: str = ""
    """The reason why the leader waits or could not be reached; empty if it has nothing to do."""


def membership_condition(cluster: RaftCluster, outcome: MembershipResult) -> ConditionValue:
    """Returns the condition `MembershipSettled`."""
    configuration, desired = outcome.configuration, wanted_names(cluster)
    if configuration is None:
        return False, STARTING, "no leader has reported the voters yet"
    if outcome.refusal is not None:
        return _refused(outcome.refusal, outcome)
    if is_exactly(configuration, desired):
        surplus = outcome.membership.pods - len(desired)
        if surplus <= 0:
            return True, "AllMembersVote", _decide(desired)
        return False, SCALING_DOWN, f"{_decide(desired)}; {_pods_of(surplus)} no longer needed"
    if must_wait(cluster, configuration):
        first = f"the first {founders(cluster)} must all have been ready once"
        return False, STARTING, f"{len(desired)} members are wanted: before others join {first}"
    reason = _reason(cluster, configuration)
    clauses = [*_learning(configuration, outcome.leader), *_going(configuration, desired)]
    if outcome.leader is None:
        clauses.append("no leader has a majority: membership cannot change until one does")
    elif outcome.waiting_for:
        clauses.append(outcome.waiting_for)
    return False, reason, "; ".join(clauses) or f"{', '.join(sorted(set(desired)))} are to decide"


def membership_events(before: RaftClusterStatus, after: RaftClusterStatus) -> list[Announcement]:
    """Returns the Events for a membership change.

    The first configuration that a leader reports is no change.
    """
    old, new = _condition(before), _condition(after)
    if old is None or new is None or before.configuration is None or after.configuration is None:
        return []
    events: list[Announcement] = []
    new_learners = _ids(after.configuration.learners) - _all_ids(before.configuration)
    if (new.reason != old.reason or new_learners) and new.reason in (SCALING_UP, SCALING_DOWN):
        events.append(Announcement("Normal", new.reason, new.message))
    if new.reason in (REPLACING, BLOCKED) and (new.reason != old.reason or new_learners):
        events.append(Announcement("Warning", new.reason, new.message))
    voters = _ids(after.configuration.voters)
    if not after.configuration.joint and voters != _decided(before.configuration):
        events.append(Announcement("Normal", "MembershipChanged", _change(before, after)))
    return events


def _change(before: RaftClusterStatus, after: RaftClusterStatus) -> str:
    assert before.configuration is not None
    assert after.configuration is not None
    old, new = _decided(before.configuration), _ids(after.configuration.voters)
    clauses = [_decide(member.name for member in after.configuration.voters)]
    if new - old:
        clauses.append(f"new: {', '.join(sorted(new - old))}")
    if old - new:
        clauses.append(f"removed: {', '.join(sorted(old - new))}")
    return "; ".join(clauses)


def _refused(refusal: Refusal, outcome: MembershipResult) -> ConditionValue:
    detail = f" ({refusal.explanation})" if refusal.explanation else ""
    if refusal.blocked:
        clauses = [f"{refusal.name} must be replaced{detail}, but not now: {refusal.blocked}"]
        if outcome.configuration is not None:
            clauses += _learning(outcome.configuration, outcome.leader)
        return False, REPLACING if refusal.queued else BLOCKED, "; ".join(clauses)
    waits = f"; {outcome.waiting_for}" if outcome.waiting_for else ""
    return (
        False,
        REPLACING,
        f"{refusal.name} can no longer run as {refusal.id}{detail}: it is removed and rejoins{waits}",
    )


def _reason(cluster: RaftCluster, configuration: ConfigurationStatus) -> str:
    """Returns the reason why the configuration differs from the spec.

    It stays Replacing until the new id votes.
    """
    before = _condition(cluster.status)
    desired = set(wanted_names(cluster))
    missing = desired - names(configuration.voters)
    if missing and before is not None and before.reason in (REPLACING, BLOCKED):
        return REPLACING
    return SCALING_UP if missing or configuration.learners else SCALING_DOWN


def _learning(configuration: ConfigurationStatus, leader: RaftStatus | None) -> list[str]:
    clauses = []
    for member in configuration.learners:
        progress = leader.peers.get(member.name) if leader is not None else None
        progress_text = ""
        if progress is not None and leader is not None:
            progress_text = f", {progress.match_index:,} of {leader.commit_index:,} entries"
        label = member.name if member.id == member.name else f"{member.name} (as {member.id})"
        clauses.append(f"{label} has joined as a learner{progress_text}")
    return clauses


def _going(configuration: ConfigurationStatus, desired: Iterable[str]) -> list[str]:
    leaving = sorted(names((*configuration.voters, *configuration.outgoing)) - set(desired))
    return [f"{', '.join(leaving)} {'is' if len(leaving) == 1 else 'are'} to go"] if leaving else []


def _decide(members: Iterable[str]) -> str:
    listed = sorted(members)
    if len(listed) == 1:
        return f"{listed[0]} decides alone"
    return f"{len(listed)} members decide: {', '.join(listed)}"


def _pods_of(surplus: int) -> str:
    return "one pod is" if surplus == 1 else f"{surplus} pods are"


def _condition(status: RaftClusterStatus) -> Condition | None:
    return next((condition for condition in status.conditions if condition.type == SETTLED), None)


def _ids(members: Iterable[ConfigurationMember]) -> set[str]:
    return {member.id for member in members}


def _all_ids(configuration: Configuration) -> set[str]:
    return _ids((*configuration.voters, *configuration.outgoing, *configuration.learners))


def _decided(configuration: Configuration) -> set[str]:
    """Returns the ids of the outgoing voters during a change, and otherwise of the current voters."""
    return _ids(configuration.outgoing or configuration.voters)
