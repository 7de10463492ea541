"""The built-in kinds that the operator reads or writes, and where the API server serves them."""

from typing import Final, NamedTuple

from faultlab_kube import wire


class ResourceInfo(NamedTuple):
    """A kind's API version, its plural, and whether its objects live in namespaces."""

    api_version: str
    plural: str
    namespaced: bool = True

    def build_path(
        self, namespace: str | None, name: str | None = None, subresource: str | None = None
    ) -> str:
        """Returns the URL path of a collection, an object or its subresource."""
        path_namespace = namespace if self.namespaced else None
        return wire.build_path(self.api_version, self.plural, path_namespace, name, subresource)


_ADMISSION: Final = "admissionregistration.k8s.io/v1"

BUILT_IN: Final[dict[str, ResourceInfo]] = {
    "Namespace": ResourceInfo("v1", "namespaces", namespaced=False),
    "Node": ResourceInfo("v1", "nodes", namespaced=False),
    "Pod": ResourceInfo("v1", "pods"),
    "Service": ResourceInfo("v1", "services"),
    "ServiceCIDR": ResourceInfo("networking.k8s.io/v1", "servicecidrs", namespaced=False),
    "EndpointSlice": ResourceInfo("discovery.k8s.io/v1", "endpointslices"),
    "ConfigMap": ResourceInfo("v1", "configmaps"),
    "Secret": ResourceInfo("v1", "secrets"),
    "PersistentVolumeClaim": ResourceInfo("v1", "persistentvolumeclaims"),
    "Lease": ResourceInfo("coordination.k8s.io/v1", "leases"),
    "Event": ResourceInfo("v1", "events"),
    "StatefulSet": ResourceInfo("apps/v1", "statefulsets"),
    "Deployment": ResourceInfo("apps/v1", "deployments"),
    "ReplicaSet": ResourceInfo("apps/v1", "replicasets"),
    "DaemonSet": ResourceInfo("apps/v1", "daemonsets"),
    "Job": ResourceInfo("batch/v1", "jobs"),
    "PodDisruptionBudget": ResourceInfo("policy/v1", "poddisruptionbudgets"),
    "ValidatingAdmissionPolicy": ResourceInfo(_ADMISSION, "validatingadmissionpolicies", namespaced=False),
    "ValidatingAdmissionPolicyBinding": ResourceInfo(
        _ADMISSION, "validatingadmissionpolicybindings", namespaced=False
    ),
}

WATCHED_BUILT_IN: Final = ("Namespace", "Node", "StatefulSet", "Pod")
"""The built-in kinds that the cache holds. Pods and StatefulSets are filtered: see `is_ours`."""

MANAGED_BY: Final = "app.kubernetes.io/managed-by"
APP_NAME: Final = "app.kubernetes.io/name"
AGENT_APP: Final = "faultlab-agent"


def is_ours(kind: str, labels: dict[str, str] | None) -> bool:
    """Returns False for a Pod or StatefulSet that is neither the lab's own nor an agent, else True."""
    if kind not in ("Pod", "StatefulSet"):
        return True
    labels = labels or {}
    return labels.get(MANAGED_BY) == "faultlab" or labels.get(APP_NAME) == AGENT_APP
