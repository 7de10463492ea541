"""Records the Event `Unsupported` on every object that sets a field which the world ignores."""

from faultlab_embedded.controllers.runtime import Source, get_controller_of, map_to_self
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.registry import Registry
from faultlab_embedded.support.findings import Finding, find_unsupported_fields

RESOURCES_WITH_UNSUPPORTED_FIELDS = (
    "customresourcedefinitions.apiextensions.k8s.io",
    "daemonsets.apps",
    "deployments.apps",
    "endpointslices.discovery.k8s.io",
    "jobs.batch",
    "namespaces",
    "networkpolicies.networking.k8s.io",
    "nodes",
    "persistentvolumeclaims",
    "pods",
    "replicasets.apps",
    "secrets",
    "services",
    "statefulsets.apps",
    "storageclasses.storage.k8s.io",
)
"""The resources that have unsupported fields."""


class UnsupportedReconciler:
    """Records one Event for each unsupported field of a resource's objects, when the field first appears."""

    def __init__(self, registry: Registry, recorder: EventRecorder, resource: str) -> None:
        self._registry = registry
        self._recorder = recorder
        self._resource = resource
        self._reported: dict[tuple[str, str], set[tuple[str, Finding]]] = {}

    def sources(self) -> list[Source]:
        """Returns the watch on the resource's objects."""
        return [Source(self._resource, map_to_self)]

    def reconcile(self, namespace: str, name: str) -> None:
        """Records Events for the unsupported fields that are new in one object."""
        before = self._reported.pop((namespace, name), set())
        found = self._registry.find(self._resource, namespace or None, name)
        if found is None:
            return
        obj = found.decode()
        if obj["kind"] == "ReplicaSet" and get_controller_of(obj):
            return  # Its Deployment and its pods have the Events.
        for finding in find_unsupported_fields(obj):
            if (found.uid, finding) not in before:
                text = f"the embedded world does not support {finding.path}: {finding.instead}"
                self._recorder.warning(obj, "Unsupported", text)
            self._reported.setdefault((namespace, name), set()).add((found.uid, finding))
