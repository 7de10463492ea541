"""Mirrors Endpoints as EndpointSlices, which newer clients request (`kubectl describe service`)."""

from collections.abc import Iterable
from typing import Any

from faultlab_embedded.controllers import pods
from faultlab_embedded.controllers.runtime import Key, Source, build_owner_reference, map_to_self
from faultlab_embedded.kinds.conditions import has_condition
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

RESOURCE = "endpointslices.discovery.k8s.io"
SERVICE_LABEL = "kubernetes.io/service-name"


class SliceReconciler:
    """Maintains an EndpointSlice for each subset of an Endpoints object, since a slice has one set of ports.

    The first has the name of the Endpoints. The others are `NAME.1` and so on, which no Service can be named.
    """

    def __init__(self, registry: Registry) -> None:
        self._registry = registry

    def sources(self) -> list[Source]:
        """Returns the watches on Endpoints, slices, and pods, whose readiness the Endpoints may not show."""
        return [
            Source("endpoints", map_to_self),
            Source(RESOURCE, self._map_slice_to_service),
            Source("pods", self._map_pod_to_services),
        ]

    def _map_pod_to_services(self, _event: str, pod: Object) -> Iterable[Key]:
        """Yields the keys of all Services in the pod's namespace that publish unready addresses."""
        namespace = pod["metadata"]["namespace"]
        for service in self._registry.list("services", namespace):
            if _publishes_unready(service):
                yield (namespace, service["metadata"]["name"])

    def _map_slice_to_service(self, _event: str, endpoint_slice: Object) -> Iterable[Key]:
        """Yields the key of the Service with whose name the slice is labeled, if there is one."""
        metadata = endpoint_slice["metadata"]
        if service_name := (metadata.get("labels") or {}).get(SERVICE_LABEL):
            yield (metadata["namespace"], service_name)

    def reconcile(self, namespace: str, name: str) -> None:
        """Mirrors each subset of one Endpoints object, and deletes the slices of subsets that are gone.

        Endpoints own their slices, which are therefore garbage collected with them.
        """
        found = self._registry.find("endpoints", namespace, name)
        if found is None:
            return
        endpoints = found.decode()
        slice_names: set[str] = set()
        for index, subset in enumerate(endpoints.get("subsets") or [{}]):
            slice_name = f"{name}.{index}" if index else name
            slice_names.add(slice_name)
            self._mirror_subset(endpoints, subset, slice_name)
        for endpoint_slice in self._registry.list(RESOURCE, namespace, f"{SERVICE_LABEL}={name}"):
            metadata = endpoint_slice["metadata"]
            owners = {owner["uid"] for owner in metadata.get("ownerReferences") or ()}
            if metadata["name"] not in slice_names and endpoints["metadata"]["uid"] in owners:
                self._registry.delete(RESOURCE, namespace, metadata["name"])

    def _mirror_subset(self, endpoints: Object, subset: Object, slice_name: str) -> None:
        """Creates or updates the slice of one subset, or recreates it if the IP family has changed."""
        namespace = endpoints["metadata"]["namespace"]
        name = endpoints["metadata"]["name"]
        entries = _build_slice_endpoints(subset)
        service = self._registry.find("services", namespace, name)
        if service is not None and _publishes_unready(service.decode()):
            for entry in entries:
                entry["conditions"] |= self._get_pod_conditions(namespace, entry)
        ports = [{"name": "", **port} for port in subset.get("ports") or ()]
        desired = {"endpoints": entries, "ports": ports}
        family = "IPv6" if any(":" in entry["addresses"][0] for entry in entries) else "IPv4"
        old = self._registry.find(RESOURCE, namespace, slice_name)
        if old is not None and entries and old.decode()["addressType"] != family:
            # A slice's address family is immutable, and the pods' family has changed.
            self._registry.delete(RESOURCE, namespace, slice_name)
            old = None
        if old is None:
            self._registry.create(
                RESOURCE,
                {
                    "apiVersion": "discovery.k8s.io/v1",
                    "kind": "EndpointSlice",
                    "metadata": {
                        "name": slice_name,
                        "namespace": namespace,
                        "labels": {SERVICE_LABEL: name},
                        "ownerReferences": [build_owner_reference(endpoints)],
                    },
                    "addressType": family,
                    **desired,
                },
            )
        elif any(old.decode().get(key) != value for key, value in desired.items()):
            self._registry.patch(RESOURCE, namespace, slice_name, desired)

    def _get_pod_conditions(self, namespace: str, entry: Object) -> dict[str, bool]:
        """Returns whether an entry's pod is serving and terminating. A missing pod is not serving."""
        found = self._registry.find("pods", namespace, entry.get("targetRef", {}).get("name", ""))
        if found is None:
            return {"serving": False}
        pod = found.decode()
        return {"serving": has_condition(pod, "Ready"), "terminating": pods.is_terminating(pod)}


def _publishes_unready(service: Object) -> bool:
    """Returns whether a Service lists all its pods as ready, whatever their state.

    Only the conditions `serving` and `terminating` then tell the pods apart.
    """
    return bool(service["spec"].get("selector") and service["spec"].get("publishNotReadyAddresses"))


def _build_slice_endpoints(subset: Object) -> list[dict[str, Any]]:
    """Returns an EndpointSlice entry for each ready or unready address of a subset of Endpoints."""
    entries: list[dict[str, Any]] = []
    for key, ready in (("addresses", True), ("notReadyAddresses", False)):
        for address in subset.get(key) or ():
            entry = {
                "addresses": [address["ip"]],
                "conditions": {"ready": ready, "serving": ready, "terminating": False},
            }
            copied_fields = ("hostname", "nodeName", "targetRef")
            entries.append(
                {**entry, **{field: address[field] for field in copied_fields if address.get(field)}}
            )
    return entries
