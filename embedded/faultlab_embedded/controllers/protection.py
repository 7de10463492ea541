"""Claim protection: a PersistentVolumeClaim that is being deleted stays while a pod on a node uses it."""

from collections.abc import Iterable

from faultlab_embedded.controllers.runtime import Key, Source, map_to_self
from faultlab_embedded.kinds.core import CLAIM_PROTECTION
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

RESOURCE = "persistentvolumeclaims"


class ProtectionReconciler:
    """Removes the protection finalizer from deleted claims that no scheduled pod uses."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry

    def sources(self) -> list[Source]:
        """Returns the watches on claims and on the pods that use them."""
        return [Source(RESOURCE, map_to_self), Source("pods", _map_pod_to_claims)]

    def reconcile(self, namespace: str, name: str) -> None:
        """Removes the protection finalizer from a claim that is being deleted, unless a scheduled pod uses
        it.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return
        meta = found.decode()["metadata"]
        finalizers = meta.get("finalizers") or []
        if "deletionTimestamp" not in meta or CLAIM_PROTECTION not in finalizers:
            return
        pods = self._registry.list("pods", namespace)
        if any(
            pod["spec"].get("nodeName") and (namespace, name) in _map_pod_to_claims("", pod) for pod in pods
        ):
            return
        remaining = [finalizer for finalizer in finalizers if finalizer != CLAIM_PROTECTION]
        self._registry.patch(RESOURCE, namespace, name, {"metadata": {"finalizers": remaining or None}})


def _map_pod_to_claims(_event: str, pod: Object) -> Iterable[Key]:
    """Returns the keys of the PersistentVolumeClaims that the pod's volumes use."""
    namespace = pod["metadata"]["namespace"]
    volumes = [volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes") or ()]
    return [(namespace, claim["claimName"]) for claim in volumes if claim]
