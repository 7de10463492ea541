"""Decides which pod of a StatefulSet to replace next, when some have an outdated template. Pure.

Kubernetes' rolling update does not suit members that need each other. It waits for the highest pod to be
Ready, which never happens while the others cannot start, and it ignores lower pods that are already down. So
the operator replaces an outdated pod itself, in three cases:

1. The pod does not run. It serves nobody, and its volume outlives it.
2. All members are healthy. The leader goes last.
3. The pod runs, but no pod of its template is Ready, and no other member is down or starting.

An unready pod of a template that works is left alone: it may be cut off, or still vote in some of its shards.

Invariants: a running pod is replaced only while all others run, and a Ready pod only while all are healthy.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, Literal

from faultlab_kube.objects import get_labels, get_status
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.pod_problems import find_readiness_loss_time
from faultlab_operator.common.readiness import describe_refused_config, is_pod_ready
from faultlab_operator.common.times import parse_time

STUCK_AFTER_S: Final = 60.0
"""A pod of the current template counts as starting until it is Ready or this old, and then as stuck."""


@dataclass(frozen=True, slots=True)
class MemberPod:
    """The state of one desired member's pod."""

    name: str
    pod: Literal["missing", "going", "there"]
    uid: str = ""
    """The pod's uid; empty without a pod."""
    created_at: str = ""
    """When the pod was created, in RFC 3339; empty without a pod."""
    template: str = ""
    """The revision of the template from which the pod was created."""
    stale: bool = False
    """Whether the pod has an outdated template."""
    running: bool = False
    """Whether it runs, ready or not, and is not terminating."""
    ready: bool = False
    """Whether it is Ready, and not terminating."""

    @property
    def is_healthy(self) -> bool:
        """Whether the member can do its part while another restarts."""
        return self.ready

    def is_starting(self, now: datetime) -> bool:
        """Returns whether the pod has the current template, and still has time to become Ready."""
        if self.pod != "there" or self.stale or self.ready:
            return False
        return (now - parse_time(self.created_at)).total_seconds() <= STUCK_AFTER_S


def get_update_revision(stateful_set: Mapping[str, Any]) -> str | None:
    """Returns the revision of the StatefulSet's template.

    Returns None until its controller has seen that template, since it may create outdated pods until then.
    """
    status = get_status(stateful_set)
    is_observed = status.get("observedGeneration") == stateful_set["metadata"].get("generation")
    return status.get("updateRevision") if is_observed else None


def observe_pod(name: str, pod: Mapping[str, Any] | None, revision: str) -> MemberPod:
    """Returns the state of a member's pod. `revision` is that of the current template."""
    if pod is None:
        return MemberPod(name, "missing")
    template = get_labels(pod).get("controller-revision-hash", "")
    terminating = is_terminating(pod)
    return MemberPod(
        name,
        "going" if terminating else "there",
        uid=pod["metadata"]["uid"],
        created_at=pod["metadata"]["creationTimestamp"],
        template=template,
        stale=template != revision,
        running=(is_pod_ready(pod) or _is_running(pod)) and not terminating,
        ready=is_pod_ready(pod) and not terminating,
    )


def pick_next_to_restart[MemberT: MemberPod](
    members: Sequence[MemberT], leader: str | None, now: datetime
) -> MemberT | None:
    """Returns the stale member to restart now, or None if there is none or a restart is not safe."""
    stale = [member for member in reversed(members) if member.stale and member.pod == "there"]
    stale.sort(key=lambda member: member.name == leader)
    if not all(member.running for member in members):
        return next((member for member in stale if not member.running), None)
    if all(member.is_healthy for member in members):
        return next(iter(stale), None)
    if any(member.is_starting(now) for member in members):
        return None
    working_templates = {member.template for member in members if member.ready}
    return next((member for member in stale if member.template not in working_templates), None)


def _is_running(pod: Mapping[str, Any]) -> bool:
    """Returns whether all the pod's containers run, or some do and the pod has been Ready.

    A database goes on serving while the agent beside it restarts. An agent that refuses its command or
    its configuration never comes back, and the other agents would elect a leader without its data.
    """
    containers = get_status(pod).get("containerStatuses") or ()
    running = ["running" in (container.get("state") or {}) for container in containers]
    is_restarting = find_readiness_loss_time(pod) is not None and not describe_refused_config(pod)
    return any(running) and (all(running) or is_restarting)
