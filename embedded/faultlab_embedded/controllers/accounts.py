"""Creates every namespace's default objects: the ServiceAccount `default` and the ConfigMap
`kube-root-ca.crt`."""

from typing import Any

from faultlab_embedded.controllers.runtime import Key, Source, map_to_self
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

ROOT_CA = "kube-root-ca.crt"
_ROOT_CA_ANNOTATIONS = {
    "kubernetes.io/description": "Contains a CA bundle that can be used to verify the kube-apiserver when "
    "using internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage is "
    "guaranteed across distributions of Kubernetes clusters."
}


class NamespaceDefaultsReconciler:
    """Maintains the default ServiceAccount and root CA ConfigMap of each namespace.

    Keys are ("", namespace).
    """

    def __init__(self, registry: Registry, ca_pem: bytes) -> None:
        self._registry = registry
        self._ca = ca_pem.decode()

    def sources(self) -> list[Source]:
        """Returns the watches on namespaces and on the two default objects."""
        return [
            Source("namespaces", map_to_self),
            Source("serviceaccounts", _map_to_namespace_if_named("default")),
            Source("configmaps", _map_to_namespace_if_named(ROOT_CA)),
        ]

    def reconcile(self, _namespace: str, name: str) -> None:
        """Creates the namespace's missing default objects, and restores a changed CA certificate."""
        found = self._registry.find("namespaces", None, name)
        if found is None or "deletionTimestamp" in found.decode()["metadata"]:
            return
        if self._registry.find("serviceaccounts", name, "default") is None:
            account = {"apiVersion": "v1", "kind": "ServiceAccount"}
            meta = {"metadata": {"name": "default", "namespace": name}}
            self._registry.create("serviceaccounts", {**account, **meta})
        data = {"ca.crt": self._ca}
        root = self._registry.find("configmaps", name, ROOT_CA)
        if root is None:
            config_map: dict[str, Any] = {"apiVersion": "v1", "kind": "ConfigMap", "data": data}
            config_map["metadata"] = {"name": ROOT_CA, "namespace": name, "annotations": _ROOT_CA_ANNOTATIONS}
            self._registry.create("configmaps", config_map)
        elif root.decode().get("data") != data:
            self._registry.patch("configmaps", name, ROOT_CA, {"data": data})


def _map_to_namespace_if_named(name: str) -> Any:
    """Returns a key function that enqueues an object's namespace if the object has this name."""

    def map_to_keys(_event: str, obj: Object) -> list[Key]:
        return [("", obj["metadata"]["namespace"])] if obj["metadata"]["name"] == name else []

    return map_to_keys
