"""Tells a resource's own pods and volumes from those of a predecessor with the same name.

Names and labels would also match a predecessor's terminating pods, so only the chain of owners counts. A
system is a second owner of its volumes, so that the data survives when only the StatefulSet is deleted.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.common.controllers import get_controller
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key

if TYPE_CHECKING:
    # The judge imports the faults, and must start without kopf and kubernetes.
    from faultlab_operator.kube.client import KubeClient

_MAX_GENERATIONS: Final = 3
"""The longest chain of owners: a pod's StatefulSet, its RaftCluster, and the LockComparison of that."""


def get_controller_uid(obj: Mapping[str, Any]) -> str | None:
    """Returns the uid of the owner that controls the object, or None if it has no controller."""
    return get_controller(obj).get("uid")


def is_descendant(cache: Cache, obj: Object, uid: str) -> bool:
    """Returns whether the resource with this uid controls the object, directly or through its own children.

    Names and labels prove nothing, because the pods of a deleted resource keep theirs while they terminate.
    """
    for _ in range(_MAX_GENERATIONS):
        owner = get_controller(obj)
        if not owner:
            return False
        if owner["uid"] == uid:
            return True
        parent = cache.get(owner["kind"], obj["metadata"]["namespace"], owner["name"])
        if parent is None or parent["metadata"]["uid"] != owner["uid"]:
            return False
        obj = parent
    return False


def get_own_pod(cache: Cache, namespace: str, name: str, uid: str) -> Object | None:
    """Returns the pod if it belongs to the resource with this uid and is not being deleted, else None."""
    pod = cache.get("Pod", namespace, name)
    if pod is None or is_terminating(pod) or not is_descendant(cache, pod, uid):
        return None
    return pod


def list_own_pods(cache: Cache, system: Key, uid: str) -> list[Object]:
    """Returns the pods of the system with this uid, including terminating ones. Its loads are not its own."""
    labels = {SYSTEM_KIND: system.kind, SYSTEM_NAME: system.name}
    return [pod for pod in cache.list("Pod", system.namespace, labels) if is_descendant(cache, pod, uid)]


def is_terminating(obj: Mapping[str, Any]) -> bool:
    """Returns whether the object is being deleted."""
    return bool(obj["metadata"].get("deletionTimestamp"))


def is_owned_by(obj: Object, uid: str) -> bool:
    """Returns whether the resource with this uid is among the object's owners, as its controller or not."""
    return any(owner["uid"] == uid for owner in obj["metadata"].get("ownerReferences") or ())


async def has_leftover_volumes(kube: KubeClient, namespace: str, selector: dict[str, str], uid: str) -> bool:
    """Returns whether volumes of a predecessor of the system with this uid are still waiting to be deleted.

    A pod that started before their deletion would get the old data. A volume without an owner does not count:
    it was kept on purpose, and is reused.
    """
    for claim in await kube.list("PersistentVolumeClaim", namespace, selector):
        is_doomed = is_terminating(claim) or claim["metadata"].get("ownerReferences")
        if is_doomed and not is_owned_by(claim, uid):
            return True
    return False


async def adopt_volumes(kube: KubeClient, stateful_set: Object, pods: Sequence[Object]) -> None:
    """Makes the owner of a StatefulSet a second owner of these pods' volumes. Raises KubeError.

    The data then outlives a deletion of the StatefulSet, and is still deleted with the system.
    """
    metadata = stateful_set["metadata"]
    (system,) = metadata["ownerReferences"]
    selector = stateful_set["spec"]["selector"]["matchLabels"]
    in_use = {f"data-{pod['metadata']['name']}" for pod in pods}
    for claim in await kube.list("PersistentVolumeClaim", metadata["namespace"], selector):
        name = claim["metadata"]["name"]
        if name not in in_use or is_terminating(claim) or is_owned_by(claim, system["uid"]):
            continue
        owners = [*(claim["metadata"].get("ownerReferences") or ()), system | {"controller": False}]
        patch = {"resourceVersion": claim["metadata"]["resourceVersion"], "ownerReferences": owners}
        await kube.patch("PersistentVolumeClaim", metadata["namespace"], name, {"metadata": patch})
