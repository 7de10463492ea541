"""Service endpoints: the addresses behind a Service's name."""

import json
from collections.abc import Iterable
from typing import Any

from faultlab_embedded.controllers import pods
from faultlab_embedded.controllers.runtime import Key, Source, build_owner_reference, map_to_self
from faultlab_embedded.kinds.podspec import resolve_service_port
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, format_labels, get_labels, get_status


class EndpointsReconciler:
    """Keeps the Endpoints object of the same name for every Service that has a selector."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry

    def sources(self) -> list[Source]:
        """Returns the watches on Services, Endpoints and pods, which enqueue their Services."""
        return [
            Source("services", map_to_self),
            Source("endpoints", map_to_self),
            Source("pods", self._map_pod_to_services),
        ]

    def _map_pod_to_services(self, _event: str, pod: Object) -> Iterable[Key]:
        """Yields the keys of the Services whose selector matches the pod."""
        namespace = pod["metadata"]["namespace"]
        labels = get_labels(pod)
        for service in self._registry.list("services", namespace):
            selector = service["spec"].get("selector") or {}
            if selector and selector.items() <= labels.items():
                yield (namespace, service["metadata"]["name"])

    def reconcile(self, namespace: str, name: str) -> None:
        """Updates the Endpoints of one Service if they differ, or deletes them if the Service is gone."""
        service = self._registry.find("services", namespace, name)
        found = self._registry.find("endpoints", namespace, name)
        if service is None:
            if found is not None and _is_managed(found.decode()):
                self._registry.delete("endpoints", namespace, name)
            return
        service_obj = service.decode()
        if not service_obj["spec"].get("selector"):
            return
        subsets = self._build_subsets(service_obj)
        if found is None:
            self._registry.create("endpoints", _build_endpoints(service_obj, subsets))
        elif (found.decode().get("subsets") or []) != subsets:
            self._registry.patch("endpoints", namespace, name, {"subsets": subsets})

    def _build_subsets(self, service: Object) -> list[dict[str, Any]]:
        """Returns the ready and unready addresses of the Service's pods, grouped by their resolved ports."""
        spec = service["spec"]
        publish_not_ready = bool(spec.get("publishNotReadyAddresses"))
        selector = format_labels(spec["selector"])
        subsets: dict[str, dict[str, Any]] = {}
        for pod in self._registry.list("pods", service["metadata"]["namespace"], labels=selector):
            address = get_status(pod).get("podIP")
            if not address or pods.is_finished(pod) or (pods.is_terminating(pod) and not publish_not_ready):
                continue
            ports = [
                resolved for port in spec.get("ports") or () if (resolved := resolve_service_port(port, pod))
            ]
            if spec.get("ports") and not ports:
                continue
            subset = subsets.setdefault(json.dumps(ports), {"ports": ports} if ports else {})
            kind = "addresses" if publish_not_ready or pods.is_ready(pod) else "notReadyAddresses"
            subset.setdefault(kind, []).append(_build_address(pod, address, service["metadata"]["name"]))
        return list(subsets.values())


def _build_address(pod: Object, address: str, service: str) -> dict[str, Any]:
    """Returns a pod's entry in Endpoints, with its hostname if the Service is the pod's subdomain."""
    meta = pod["metadata"]
    spec = pod["spec"]
    target = {"kind": "Pod", "name": meta["name"], "namespace": meta["namespace"], "uid": meta["uid"]}
    entry: dict[str, Any] = {"ip": address, "nodeName": spec.get("nodeName", ""), "targetRef": target}
    if spec.get("hostname") and spec.get("subdomain") == service:
        entry["hostname"] = spec["hostname"]
    return entry


def _is_managed(endpoints: Object) -> bool:
    """Returns whether the Endpoints are labeled as managed by the endpoint controller."""
    labels = get_labels(endpoints)
    return labels.get("endpoints.kubernetes.io/managed-by") == "endpoint-controller"


def _build_endpoints(service: Object, subsets: list[dict[str, Any]]) -> dict[str, Any]:
    """Returns the Endpoints object that the Service owns, with its name, its labels and the subsets."""
    meta = service["metadata"]
    labels = {
        **(meta.get("labels") or {}),
        "endpoints.kubernetes.io/managed-by": "endpoint-controller",
    }
    if service["spec"].get("clusterIP") == "None":
        labels["service.kubernetes.io/headless"] = ""
    return {
        "apiVersion": "v1",
        "kind": "Endpoints",
        "metadata": {
            "name": meta["name"],
            "namespace": meta["namespace"],
            "labels": labels,
            "ownerReferences": [build_owner_reference(service)],
        },
        "subsets": subsets,
    }
