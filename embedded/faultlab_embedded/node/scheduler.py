"""The scheduler: there is one node, and only scheduling gates and a nodeSelector keep a pod from it."""

import logging

from faultlab_embedded.kinds.conditions import get_condition
from faultlab_embedded.node.node_object import NodeObject
from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

log = logging.getLogger(__name__)


def schedule(registry: Registry, recorder: EventRecorder, node: NodeObject, pod: Object) -> None:
    """Binds a pod that has no node yet, or marks it as unschedulable if its nodeSelector does not match.

    Leaves gated and terminating pods alone, and only logs API errors.
    """
    meta = pod["metadata"]
    if "deletionTimestamp" in meta or pod["spec"].get("schedulingGates"):
        return
    try:
        if mismatch := node.find_selector_mismatch(pod["spec"].get("nodeSelector") or {}):
            _mark_unschedulable(registry, recorder, pod, mismatch)
            return
        registry.patch("pods", meta["namespace"], meta["name"], {"spec": {"nodeName": NODE_NAME}})
    except ApiError as error:
        log.warning("pod %s/%s was not bound: %s", meta["namespace"], meta["name"], error)
        return
    text = f"Successfully assigned {meta['namespace']}/{meta['name']} to {NODE_NAME}"
    recorder.normal(pod, "Scheduled", text)


def _mark_unschedulable(registry: Registry, recorder: EventRecorder, pod: Object, mismatch: str) -> None:
    """Sets the pod's Unschedulable condition and records a warning, once for each mismatch."""
    message = f"0/1 nodes are available: the only node, {NODE_NAME}, does not match {mismatch}"
    if get_condition(pod, "PodScheduled").get("message") == message:
        return
    recorder.warning(pod, "FailedScheduling", message)
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    meta = pod["metadata"]
    status = {"status": {"phase": "Pending", "conditions": [condition]}}
    registry.patch("pods", meta["namespace"], meta["name"], status, "status")
