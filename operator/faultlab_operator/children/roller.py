"""Deletes the outdated pods that `rollout.py` picks, so that their StatefulSets replace them."""

import logging
from collections.abc import Sequence

from faultlab_operator.children.common import Object
from faultlab_operator.children.ownership import list_own_pods
from faultlab_operator.children.rollout import (
    MemberPod,
    get_update_revision,
    observe_pod,
    pick_next_to_restart,
)
from faultlab_operator.children.status_types import StatusEvent
from faultlab_operator.core import Key
from faultlab_operator.services import Services

log = logging.getLogger(__name__)


async def roll_out(
    services: Services, key: Key, uid: str, children: Sequence[Object], leader: str | None = None
) -> None:
    """Restarts at most one outdated pod of each StatefulSet among a system's applied children.

    The deletion wakes the system, whose next pass goes on. Raises KubeError.
    """
    for name in (child["metadata"]["name"] for child in children if child["kind"] == "StatefulSet"):
        stateful_set = services.cache.get("StatefulSet", key.namespace, name)
        if stateful_set is None or (revision := get_update_revision(stateful_set)) is None:
            continue
        pods = {pod["metadata"]["name"]: pod for pod in list_own_pods(services.cache, key, uid)}
        pod_names = (f"{name}-{ordinal}" for ordinal in range(stateful_set["spec"]["replicas"]))
        members = [observe_pod(pod_name, pods.get(pod_name), revision) for pod_name in pod_names]
        if member := pick_next_to_restart(members, leader, services.clock.now()):
            await restart_member(services, key, uid, member)


async def restart_member(services: Services, key: Key, uid: str, member: MemberPod, remark: str = "") -> None:
    """Deletes the member's pod unless it is gone, and posts an Event about the system. Raises KubeError."""
    if await services.kube.delete("Pod", key.namespace, member.name, uid=member.uid):
        text = f"{member.name} is restarted with the new template{remark}"
        log.info("%s: %s", key, text)
        await services.post_event(key, StatusEvent("Normal", "MemberRestarted", text), uid=uid)
