"""Nodes for the operator's tests, in which no scheduler or kubelet runs."""

from itertools import count

from faultlab_operator.core import Cache
from faultlab_operator.core.nodes import ZONE_LABEL

from tests.unit.operator.lab import NAMESPACE, Lab

_versions = count(1)


def set_node(cache: Cache, name: str, *, ready: bool = True, zone: str | None = None) -> None:
    labels = {ZONE_LABEL: zone} if zone else {}
    metadata = {"name": name, "labels": labels, "resourceVersion": str(next(_versions))}
    conditions = [{"type": "Ready", "status": "True" if ready else "Unknown"}]
    cache.put({"kind": "Node", "metadata": metadata, "status": {"conditions": conditions}})


def schedule(lab: Lab, pod: str, node: str) -> None:
    lab.registry.patch("pods", NAMESPACE, pod, {"spec": {"nodeName": node}})
