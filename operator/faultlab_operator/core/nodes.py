"""Where pods run: their node, its zone, and whether Kubernetes hears from it. Reads only the cache."""

from typing import Final, NamedTuple

from faultlab_kube.objects import get_labels, get_status
from faultlab_operator.core.cache import Cache, Object

ZONE_LABEL: Final = "topology.kubernetes.io/zone"


class Location(NamedTuple):
    """The node that a pod was scheduled to."""

    node: str
    zone: str | None
    """None if the node has no zone label."""
    node_ready: bool
    """False if Kubernetes reports the node as NotReady."""


def locate_pod(cache: Cache, pod: Object) -> Location | None:
    """Returns where the pod runs, or None while it is not scheduled."""
    name = (pod.get("spec") or {}).get("nodeName")
    if not name:
        return None
    node = cache.get("Node", "", name) or {}
    return Location(name, get_labels(node).get(ZONE_LABEL), not is_not_ready(node))


def is_not_ready(node: Object) -> bool:
    """Returns whether the node has a Ready condition that is not True; False without that condition."""
    conditions = get_status(node).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] != "True" for condition in conditions)
