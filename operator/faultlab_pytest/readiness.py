"""Whether an object is ready, as `kubectl rollout status` and `kubectl wait` see it."""

from typing import Any

Document = dict[str, Any]


def has_condition(found: Document, condition: str) -> bool:
    """Returns whether the object has a condition such as `Ready` or `Ready=False`.

    A condition about an earlier generation does not count.
    """
    name, _, wanted_status = condition.lower().partition("=")
    return any(
        str(entry.get("type")).lower() == name
        and str(entry.get("status")).lower() == (wanted_status or "true")
        and _is_current(found, entry)
        for entry in (found.get("status") or {}).get("conditions") or ()
    )


def is_ready(found: Document) -> bool:
    """Returns whether an object is ready.

    Workloads must be rolled out, Jobs complete, and CRDs established. Built-in kinds that run nothing only
    need to exist. Every other kind needs the condition Ready.
    """
    status = found.get("status") or {}
    if "deletionTimestamp" in found["metadata"] or not _is_current(found):
        return False
    match found["apiVersion"].rpartition("/")[0], found["kind"]:
        case "apps", "Deployment" | "StatefulSet" | "ReplicaSet" as kind:
            counts = ["replicas", "readyReplicas", *(() if kind == "ReplicaSet" else ("updatedReplicas",))]
            return _all_are(status, counts, found["spec"].get("replicas", 1))
        case "apps", "DaemonSet":
            counts = ["numberReady", "updatedNumberScheduled"]
            return _all_are(status, counts, status.get("desiredNumberScheduled", 0))
        case "batch", "Job":
            return has_condition(found, "Complete")
        case "apiextensions.k8s.io", "CustomResourceDefinition":
            return has_condition(found, "Established")
        case "", "PersistentVolumeClaim":
            return status.get("phase") == "Bound"
        case "", "Pod" | "Node":
            return has_condition(found, "Ready")
        case group, _ if group in ("", "apps", "policy") or group in _BUILT_IN:
            return True
    return has_condition(found, "Ready")


_BUILT_IN = {
    f"{name}.k8s.io" for name in ("rbac.authorization", "networking", "coordination", "discovery", "storage")
}


def _all_are(status: Document, counts: list[str], expected: int) -> bool:
    return "observedGeneration" in status and all(status.get(count, 0) == expected for count in counts)


def _is_current(found: Document, condition: Document | None = None) -> bool:
    """Returns whether the status, or the condition, is about the object's current generation.

    As for kubectl, a condition that names no generation is as old as the status.
    """
    status_generation = (found.get("status") or {}).get("observedGeneration")
    observed = str(
        (condition or {}).get("observedGeneration", status_generation)
    )  # Some operators write a string.
    return not observed.isdigit() or int(observed) >= found["metadata"].get("generation", 0)
