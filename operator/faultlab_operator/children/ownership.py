"""Finds an object's owner, and the leftovers of an earlier owner with the same name."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    # The judge imports the faults, and must start without kopf and kubernetes.
    from faultlab_operator.kube.client import KubeClient


def get_controller_uid(obj: Mapping[str, Any]) -> str | None:
    """Returns the uid of the owner that controls the object, or None if it has no controller."""
    for owner in obj["metadata"].get("ownerReferences") or ():
        if owner.get("controller"):
            return str(owner["uid"])
    return None


def is_terminating(obj: Mapping[str, Any]) -> bool:
    """Returns whether the object is being deleted."""
    return bool(obj["metadata"].get("deletionTimestamp"))


async def has_leftover_volumes(kube: "KubeClient", namespace: str, selector: dict[str, str]) -> bool:
    """Returns whether volumes of an earlier StatefulSet are still waiting to be deleted.

    A pod that started before their deletion would get the old data. A volume without an owner does not count:
    it was kept on purpose, and is reused.
    """
    claims = await kube.list("PersistentVolumeClaim", namespace, selector)
    return any(is_terminating(claim) or claim["metadata"].get("ownerReferences") for claim in claims)
