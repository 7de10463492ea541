"""The workload that a pod belongs to. Pure."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab_kube.objects import get_labels

Pod = Mapping[str, Any]

_TEMPLATE_HASHES: Final = {"pod-template-hash": "Deployment", "rollouts-pod-template-hash": "Rollout"}
"""The kinds that create ReplicaSets, by the label in which they put the hash of the pod template."""


class Workload(NamedTuple):
    """The controller that keeps a pod running, such as a Deployment; kind `Pod` for a pod that has none."""

    kind: str
    name: str


def get_controller(pod: Pod) -> Mapping[str, Any]:
    """Returns the owner reference of the pod's controller; empty for a pod without a controller."""
    return next(
        (owner for owner in pod["metadata"].get("ownerReferences") or () if owner.get("controller")), {}
    )


def find_workload(pod: Pod) -> Workload:
    """Returns the pod's controller, or that of its ReplicaSet; the pod itself if it has none."""
    owner = get_controller(pod)
    labels = get_labels(pod)
    if not owner:
        return Workload("Pod", pod["metadata"]["name"])
    if owner["kind"] == "ReplicaSet":
        # A ReplicaSet is named after its controller and its template's hash, so it need not be fetched.
        for label, kind in _TEMPLATE_HASHES.items():
            suffix = f"-{labels.get(label, '')}"
            if owner["name"].endswith(suffix):
                return Workload(kind, owner["name"].removesuffix(suffix))
    return Workload(owner["kind"], owner["name"])


def find_superseded_pods(pods: Sequence[Pod]) -> set[str]:
    """Returns the names of the pods that a rollout is replacing: their workload has a younger pod of another
    ReplicaSet."""
    by_age = sorted(pods, key=lambda pod: pod["metadata"].get("creationTimestamp") or "")
    latest = {find_workload(pod): get_controller(pod).get("name") for pod in by_age}
    return {
        pod["metadata"]["name"]
        for pod in pods
        if get_controller(pod).get("name") != latest[find_workload(pod)]
    }
