"""Whether an object is ready, as `kubectl rollout status` and `kubectl wait` see it."""

from typing import Any

from faultlab_kube.objects import get_status

Document = dict[str, Any]


def has_condition(obj: Document, condition: str) -> bool:
    """Returns whether the object has a condition such as `Ready` or `Ready=False`.

    A condition about an earlier generation does not count.
    """
    name, _, wanted_status = condition.lower().partition("=")
    return any(
        str(entry.get("type")).lower() == name
        and str(entry.get("status")).lower() == (wanted_status or "true")
        and _is_current(obj, entry)
        for entry in get_status(obj).get("conditions") or ()
    )


def is_ready(obj: Document) -> bool:
    """Returns whether an object is ready.

    Workloads must be rolled out, Jobs complete, and CRDs established. Built-in kinds that run nothing only
    need to exist. Every other kind needs the condition Ready.
    """
    status = get_status(obj)
    if "deletionTimestamp" in obj["metadata"] or not _is_current(obj):
        return False
    match obj["apiVersion"].rpartition("/")[0], obj["kind"]:
        case "apps", "Deployment" | "StatefulSet" | "ReplicaSet" as kind:
            counts = ["replicas", "readyReplicas", *(() if kind == "ReplicaSet" else ("updatedReplicas",))]
            return _all_counts_equal(status, counts, obj["spec"].get("replicas", 1))
        case "apps", "DaemonSet":
            counts = ["numberReady", "updatedNumberScheduled"]
            return _all_counts_equal(status, counts, status.get("desiredNumberScheduled", 0))
        case "batch", "Job":
            return has_condition(obj, "Complete")
        case "apiextensions.k8s.io", "CustomResourceDefinition":
            return has_condition(obj, "Established")
        case "", "PersistentVolumeClaim":
            return status.get("phase") == "Bound"
        case "", "Pod" | "Node":
            return has_condition(obj, "Ready")
        case group, _ if group in ("", "apps", "policy") or group in _BUILT_IN_GROUPS:
            return True
    return has_condition(obj, "Ready")


_BUILT_IN_GROUPS = {
    f"{name}.k8s.io" for name in ("rbac.authorization", "networking", "coordination", "discovery", "storage")
}


def _all_counts_equal(status: Document, counts: list[str], expected: int) -> bool:
    """Returns whether the status has an `observedGeneration`, and each named count equals `expected`."""
    return "observedGeneration" in status and all(status.get(count, 0) == expected for count in counts)


def _is_current(obj: Document, condition: Document | None = None) -> bool:
    """Returns whether the status, or the condition, is about the object's current generation.

    As for kubectl, a condition that names no generation is as old as the status.
    """
    status_generation = get_status(obj).get("observedGeneration")
    observed = str(
        (condition or {}).get("observedGeneration", status_generation)
    )  # Some operators write a string.
    return not observed.isdigit() or int(observed) >= obj["metadata"].get("generation", 0)
