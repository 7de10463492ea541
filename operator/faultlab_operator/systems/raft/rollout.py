"""Decides which member to restart next when the desired template is not the running one. Pure.

Members restart one at a time, and only while all others exist, are Ready and have caught up. Followers go
first and the leader last, after it has handed over, so that a rollout costs one election at most. The
exception is a member that is itself broken: if a template never starts (an image that does not exist), a
corrected one must be able to replace it.

Invariants: a rollout takes down at most one member at a time, and never restarts a pod that already has the
template.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal

from faultlab.contract.member import RaftStatus
from faultlab.contract.run import MemberView
from faultlab_kube.objects import get_status
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.systems.raft.children import get_revision
from faultlab_operator.systems.raft.summary import summarize

MAX_LAG_ENTRIES: Final = 1000
"""A member counts as caught up if its log is at most this many entries behind the leader's commit index.
The heaviest load writes as many in some tenths of a second, and replication closes that gap by itself."""


@dataclass(frozen=True, slots=True)
class RolloutMember:
    """One desired member: its pod and its latest status."""

    name: str
    pod: Literal["missing", "going", "there"]
    uid: str = ""
    """The pod's uid; empty without a pod."""
    created_at: str = ""
    """When the pod was created, in RFC 3339; empty without a pod."""
    template: str = ""
    """The revision of the template from which the pod was created."""
    stale: bool = False
    """Whether the pod runs an outdated template."""
    running: bool = False
    """Whether its container is running, ready or not."""
    ready: bool = False
    """The pod's Ready condition."""
    pod_error: str = ""
    """Why its container is waiting or the pod cannot be scheduled, as the pod's status says."""
    problem: str = ""
    """Why the member is not taking part in the cluster as it should; empty if it is."""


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


def pick_next_to_restart(members: Sequence[RolloutMember], leader: str | None) -> RolloutMember | None:
    """Returns the stale member to restart now: the last follower, or the leader once no follower is stale.

    Returns None while a restart is not safe, or no member is stale.
    """
    stale = [member for member in members if member.stale and member.pod == "there"]
    if not stale:
        return None
    if any(member.problem for member in members):
        return _pick_despite_problems(members, stale, leader)
    followers = [member for member in stale if member.name != leader]
    return (followers or stale)[-1]


def _pick_despite_problems(
    members: Sequence[RolloutMember], stale: Sequence[RolloutMember], leader: str | None
) -> RolloutMember | None:
    """Returns a stale member that serves nobody, so that restarting it costs nothing; or None."""
    if not any(member.ready for member in members):
        return stale[-1]
    if not_running := [member for member in stale if not member.running]:
        return not_running[-1]
    broken, *also_broken = (member for member in members if member.problem)
    if also_broken or broken not in stale or broken.ready or broken.name == leader:
        return None
    # If the template works for another member, it is not the cause.
    if any(member.template == broken.template for member in members if member != broken):
        return None
    return broken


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
    status = get_status(pod)
    for container in status.get("containerStatuses") or ():
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") not in (None, "ContainerCreating", "PodInitializing"):
            return f"{waiting['reason']}: {waiting.get('message') or 'see its pod'}"
    for condition in status.get("conditions") or ():
        if (condition.get("type"), condition.get("status")) == ("PodScheduled", "False"):
            return (
                f"{condition.get('reason') or 'not scheduled'}: {condition.get('message') or 'see its pod'}"
            )
    return ""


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
    if pod is None:
        return RolloutMember(name, "missing", problem="its pod does not exist yet")
    metadata = pod["metadata"]
    template = get_revision(pod)
    terminating = is_terminating(pod)
    ready = is_pod_ready(pod)
    pod_error = describe_pod_error(pod)
    return RolloutMember(
        name,
        "going" if terminating else "there",
        uid=str(metadata.get("uid") or ""),
        created_at=str(metadata.get("creationTimestamp") or ""),
        template=template,
        stale=template != revision,
        running=_is_running(pod),
        ready=ready and not terminating,
        pod_error=pod_error,
        problem="its pod is terminating"
        if terminating
        else pod_error or _describe_member_problem(name, view, leader_view, ready),
    )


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


def _is_running(pod: Mapping[str, Any]) -> bool:
    """Returns whether the pod reports containers, and all of them are running."""
    containers = get_status(pod).get("containerStatuses") or ()
    return bool(containers) and all("running" in (container.get("state") or {}) for container in containers)
