"""Pod helpers that several controllers share. Only `set_status` uses the registry."""

import hashlib
import json
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from faultlab_embedded.controllers.runtime import build_owner_reference
from faultlab_embedded.kinds.conditions import get_condition, has_condition
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_status


def is_terminating(pod: Object) -> bool:
    """Returns whether the pod is being deleted."""
    return "deletionTimestamp" in pod["metadata"]


def is_ready(pod: Object) -> bool:
    """Returns whether the pod is Ready and not being deleted."""
    return has_condition(pod, "Ready") and not is_terminating(pod)


def is_available(pod: Object, min_ready_s: float) -> bool:
    """Returns whether the pod has been ready for at least `min_ready_s`."""
    if not is_ready(pod):
        return False
    if not min_ready_s:
        return True
    ready = get_condition(pod, "Ready")
    ready_since = datetime.fromisoformat(str(ready.get("lastTransitionTime")))
    return (datetime.now(UTC) - ready_since).total_seconds() >= min_ready_s


def get_phase(pod: Object) -> str:
    """Returns the pod's phase, which is Pending until the node reports another."""
    return str(get_status(pod).get("phase") or "Pending")


def is_finished(pod: Object) -> bool:
    """Returns whether the pod has reached the phase Succeeded or Failed."""
    return get_phase(pod) in ("Succeeded", "Failed")


def is_active(pod: Object) -> bool:
    """Returns whether the pod is neither finished nor being deleted."""
    return not is_finished(pod) and not is_terminating(pod)


def hash_template(template: Object) -> str:
    """Returns a 10-character hash of a pod template."""
    text = json.dumps(template, sort_keys=True, separators=(",", ":"))
    digest = hashlib.sha256(text.encode()).hexdigest()
    alphabet = "bcdfghjklmnpqrstvwxz2456789"  # as Kubernetes: no vowels, no accidental words
    return "".join(alphabet[int(digest[i : i + 2], 16) % len(alphabet)] for i in range(0, 20, 2))


def from_template(owner: Object, template: Object, labels: Mapping[str, str]) -> dict[str, Any]:
    """Builds an unnamed pod from `template`, owned by `owner` and with the extra `labels`."""
    meta = template.get("metadata") or {}
    metadata: dict[str, Any] = {
        "namespace": owner["metadata"]["namespace"],
        "labels": {**(meta.get("labels") or {}), **labels},
        "ownerReferences": [build_owner_reference(owner)],
    }
    if meta.get("annotations"):
        metadata["annotations"] = dict(meta["annotations"])
    spec = json.loads(json.dumps(template["spec"]))
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def set_status(registry: Registry, resource: str, obj: Object, status: Mapping[str, Any]) -> None:
    """Writes the status if it differs from the one that `obj` has."""
    if get_status(obj) != status:
        meta = obj["metadata"]
        registry.modify(
            resource,
            meta.get("namespace"),
            meta["name"],
            lambda current: {**current, "status": {**status}},
            "status",
        )
