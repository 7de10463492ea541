"""Implements a StatefulSet's `persistentVolumeClaimRetentionPolicy` with owner references.

A claim that should be deleted with the set is owned by the set. A claim that should be deleted on scale-down
is owned by its pod. Garbage collection does the rest.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from faultlab_embedded.controllers.runtime import build_owner_reference
from faultlab_embedded.store.registry import Registry

Object = Mapping[str, Any]
RESOURCE = "persistentvolumeclaims"


def get_claim_names(stateful_set: Object, ordinal: int) -> dict[str, str]:
    """Returns the claim name for each volume name of the pod with this ordinal."""
    name = stateful_set["metadata"]["name"]
    templates = stateful_set["spec"].get("volumeClaimTemplates") or ()
    return {
        template["metadata"]["name"]: f"{template['metadata']['name']}-{name}-{ordinal}"
        for template in templates
    }


def choose_claim_owner(stateful_set: Object, pod: Object, *, scaled_away: bool) -> Object | None:
    """Returns the owner that the retention policy gives a pod's claims, or None if they are retained.

    The owner is the pod if it is scaled away under `whenScaled: Delete`, or else the set under `whenDeleted:
    Delete`.
    """
    policy = stateful_set["spec"].get("persistentVolumeClaimRetentionPolicy") or {}
    if scaled_away and policy.get("whenScaled") == "Delete":
        return pod
    return stateful_set if policy.get("whenDeleted") == "Delete" else None


def reconcile_claim_owners(
    registry: Registry, stateful_set: Object, ordinal: int, pod: Object, scaled_away: bool
) -> None:
    """Gives one pod's claims the owner that the retention policy requires, and removes the other owner."""
    owner = choose_claim_owner(stateful_set, pod, scaled_away=scaled_away)
    managed_uids = {stateful_set["metadata"]["uid"], pod["metadata"]["uid"]}
    namespace = stateful_set["metadata"]["namespace"]
    for name in get_claim_names(stateful_set, ordinal).values():
        found = registry.find(RESOURCE, namespace, name)
        if found is None:
            continue
        references = found.decode()["metadata"].get("ownerReferences") or []
        desired = [reference for reference in references if reference["uid"] not in managed_uids]
        if owner is not None:
            desired.append(build_owner_reference(owner))
        if desired != references:
            registry.patch(RESOURCE, namespace, name, {"metadata": {"ownerReferences": desired or None}})
