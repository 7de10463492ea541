"""What a rollout knows of a RaftCluster's members, beyond their pods. Pure.

A member is healthy only once it has caught up. The leader hands over before it restarts, so that a rollout
costs one election at most.
"""

import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Final

from faultlab.contract.member import RaftStatus
from faultlab.contract.run import MemberView
from faultlab_kube.objects import get_status
from faultlab_operator.children.rollout import MemberPod, observe_pod
from faultlab_operator.common.pod_problems import find_scheduling_problem
from faultlab_operator.common.readiness import describe_refused_config
from faultlab_operator.systems.raft.summary import summarize

MAX_LAG_ENTRIES: Final = 1000
"""A member counts as caught up if its log is at most this many entries behind the leader's commit index.
The heaviest load writes as many in some tenths of a second, and replication closes that gap by itself."""


@dataclass(frozen=True, slots=True)
class RolloutMember(MemberPod):
    """One desired member: its pod and its latest status."""

    pod_error: str = ""
    """Why its container is waiting or the pod cannot be scheduled, as the pod's status says."""
    problem: str = ""
    """Why the member is not taking part in the cluster as it should; empty if it is."""

    @property
    def is_healthy(self) -> bool:
        """Whether the member is Ready, follows the leader and has caught up."""
        return not self.problem


def observe_members(
    names: Sequence[str], pods: Sequence[Mapping[str, Any]], revision: str, views: Mapping[str, MemberView]
) -> tuple[RolloutMember, ...]:
    """Returns the members with their problems. `pods` are all of the cluster's, terminating ones too."""
    by_name = {str(pod["metadata"]["name"]): pod for pod in pods}
    leader = summarize(views).leader
    leader_view = views.get(leader or "")
    return tuple(
        _observe_member(name, by_name.get(name), revision, views.get(name), leader_view) for name in names
    )


def pick_successor(
    members: Sequence[RolloutMember], leader: RolloutMember, priorities: Mapping[str, int]
) -> RolloutMember | None:
    """Picks the leader's successor: the healthy, updated member with the highest priority. Returns None if
    there is none, as when the leader is not the last to restart."""
    candidates = [
        member for member in members if member != leader and not member.stale and not member.problem
    ]
    return max(candidates, key=lambda member: priorities.get(member.name, 0), default=None)


def find_awaited_member(members: Sequence[RolloutMember]) -> RolloutMember | None:
    """Returns the member that a rollout waits for, preferring a failing one to a slow one."""
    unhealthy = [member for member in members if member.problem]
    return next((member for member in unhealthy if member.pod_error), unhealthy[0] if unhealthy else None)


def describe_pod_error(pod: Mapping[str, Any]) -> str:
    """Returns why the pod's container is waiting, or why it cannot be scheduled; empty if neither."""
    if advice := describe_refused_config(pod):
        return advice
    status = get_status(pod)
    for container in status.get("containerStatuses") or ():
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") not in (None, "ContainerCreating", "PodInitializing"):
            return _format_error(waiting["reason"], waiting.get("message"))
    problem = find_scheduling_problem(pod)
    return "" if problem is None else _format_error(problem.reason, problem.detail)


def _format_error(reason: str, message: str | None) -> str:
    """Returns a pod's error, short enough to be a part of a condition's message."""
    return textwrap.shorten(f"{reason}: {message or 'see its pod'}", 150, placeholder=" ... (see its pod)")


def _observe_member(
    name: str,
    pod: Mapping[str, Any] | None,
    revision: str,
    view: MemberView | None,
    leader_view: MemberView | None,
) -> RolloutMember:
    """Returns a member's state for the rollout: whether its pod exists, is outdated and is ready, and its
    problem.
    """
    state = observe_pod(name, pod, revision)
    pod_error = "" if pod is None else describe_pod_error(pod)
    if state.pod == "there":
        problem = pod_error or _describe_member_problem(name, view, leader_view, state.ready)
    else:
        problem = "its pod does not exist yet" if pod is None else "its pod is terminating"
    return RolloutMember(**asdict(state), pod_error=pod_error, problem=problem)


def _describe_member_problem(
    name: str, view: MemberView | None, leader_view: MemberView | None, pod_ready: bool
) -> str:
    """Returns why a member with a pod is not taking part in the cluster as it should; "" if it is."""
    if view is None or not view.reachable or view.status is None:
        return "it does not answer"
    if not view.status.ready:
        return "it knows no leader"
    if leader_view is None or not isinstance(leader_view.status, RaftStatus):
        return "no member leads"
    leader = leader_view.status
    status = view.status
    if (status.term, status.leader) != (leader.term, leader.member):
        return f"it does not follow {leader.member} in term {leader.term} yet"
    if name != leader.member:
        progress = leader.peers.get(name)
        if progress is None or progress.state != "replicate":
            return f"{leader.member} does not replicate to it yet"
        behind = leader.commit_index - progress.match_index
        if behind > MAX_LAG_ENTRIES:
            return f"it has to catch up with {behind} entries"
        if progress.learner:
            return "it has no vote yet"
    return "" if pod_ready else "its pod is not Ready"
