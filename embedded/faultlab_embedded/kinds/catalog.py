"""The built-in resources."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from faultlab_embedded.kinds import core, policies, workloads
from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.kinds.crd import CrdStrategy
from faultlab_embedded.kinds.pods import PodStrategy
from faultlab_embedded.store import names
from faultlab_embedded.store.catalog import Catalog, Conversion, Resource, ScalePaths
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object

_STRATEGIES: dict[str, type[BuiltinStrategy]] = {
    "ClusterRole": policies.RoleStrategy,
    "ClusterRoleBinding": policies.RoleBindingStrategy,
    "ConfigMap": core.ConfigMapStrategy,
    "CustomResourceDefinition": CrdStrategy,
    "DaemonSet": workloads.DaemonSetStrategy,
    "Deployment": workloads.DeploymentStrategy,
    "Endpoints": policies.EndpointsStrategy,
    "EndpointSlice": policies.EndpointSliceStrategy,
    "Event": core.EventStrategy,
    "Job": workloads.JobStrategy,
    "Lease": policies.LeaseStrategy,
    "Namespace": core.NamespaceStrategy,
    "NetworkPolicy": policies.NetworkPolicyStrategy,
    "PersistentVolumeClaim": core.PersistentVolumeClaimStrategy,
    "Pod": PodStrategy,
    "PodDisruptionBudget": policies.DisruptionBudgetStrategy,
    "ReplicaSet": workloads.ReplicaSetStrategy,
    "Role": policies.RoleStrategy,
    "RoleBinding": policies.RoleBindingStrategy,
    "Secret": core.SecretStrategy,
    "Service": core.ServiceStrategy,
    "StatefulSet": workloads.StatefulSetStrategy,
    "StorageClass": policies.StorageClassStrategy,
}
_NAME_RULES: dict[str, Callable[[str, str], list[FieldError]]] = {
    "ClusterRole": names.check_path_segment,
    "ClusterRoleBinding": names.check_path_segment,
    "Namespace": names.check_dns_label,
    "Role": names.check_path_segment,
    "RoleBinding": names.check_path_segment,
    "Service": names.check_service_name,
    "StatefulSet": names.check_dns_label,  # its pods are named NAME-ORDINAL and carry that as a label
}


_SELECTABLE = {
    "events": "involvedObject.kind involvedObject.namespace involvedObject.name involvedObject.uid "
    "involvedObject.apiVersion involvedObject.resourceVersion involvedObject.fieldPath reason "
    "reportingComponent source type",
    "jobs": "status.successful",
    "namespaces": "status.phase",
    "nodes": "spec.unschedulable",
    "pods": "spec.nodeName spec.restartPolicy spec.schedulerName spec.serviceAccountName spec.hostNetwork "
    "status.phase status.podIP status.nominatedNodeName",
    "secrets": "type",
    "services": "spec.clusterIP spec.type",
}
_RETURNING_DELETED = frozenset(
    ("namespaces", "persistentvolumeclaims", "pods", "serviceaccounts", "services", "storageclasses")
)
_ENDPOINTS_WARNING = "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"
_IN_ALL = frozenset(("pods", "services", "statefulsets", "deployments", "replicasets", "daemonsets", "jobs"))
"""The resources that `kubectl get all` shows."""
_RENAMED_EVENT_FIELDS = {
    "involvedObject": "regarding",
    "message": "note",
    "source": "deprecatedSource",
    "firstTimestamp": "deprecatedFirstTimestamp",
    "lastTimestamp": "deprecatedLastTimestamp",
    "count": "deprecatedCount",
    "reportingComponent": "reportingController",
}


def build_builtin_catalog() -> Catalog:
    """Builds a catalog of all built-in resources."""
    catalog = Catalog()
    for resource in (*_iter_core_resources(), *_iter_workload_resources(), *_iter_other_resources()):
        catalog.add(resource)
    return catalog


def _iter_core_resources() -> Iterator[Resource]:
    """Yields the resources of the core API group, such as pods, services and namespaces."""
    namespaces = _make_resource("v1", "namespaces", "Namespace", "ns", namespaced=False, status=True)
    yield replace(namespaces, collection_deletes=False)
    yield _make_resource("v1", "nodes", "Node", "no", namespaced=False, status=True)
    pod_subresources = ("log", "proxy", "eviction", "exec", "attach", "portforward")
    yield _make_resource(
        "v1", "pods", "Pod", "po", status=True, generation=True, subresources=pod_subresources
    )
    yield _make_resource("v1", "services", "Service", "svc", status=True, subresources=("proxy",))
    yield replace(_make_resource("v1", "endpoints", "Endpoints", "ep"), warning=_ENDPOINTS_WARNING)
    yield _make_resource("v1", "configmaps", "ConfigMap", "cm")
    yield _make_resource("v1", "secrets", "Secret")
    yield _make_resource("v1", "events", "Event", "ev")
    yield _make_resource("v1", "persistentvolumeclaims", "PersistentVolumeClaim", "pvc", status=True)
    yield _make_resource("v1", "serviceaccounts", "ServiceAccount", "sa")


def _iter_workload_resources() -> Iterator[Resource]:
    """Yields the resources of the API groups `apps` and `batch`."""
    for plural, kind, short in (
        ("statefulsets", "StatefulSet", "sts"),
        ("deployments", "Deployment", "deploy"),
        ("replicasets", "ReplicaSet", "rs"),
    ):
        yield _make_resource("apps/v1", plural, kind, short, status=True, generation=True, scale=ScalePaths())
    yield _make_resource("apps/v1", "daemonsets", "DaemonSet", "ds", status=True, generation=True)
    yield _make_resource("apps/v1", "controllerrevisions", "ControllerRevision")
    yield _make_resource("batch/v1", "jobs", "Job", status=True, generation=True)


def _iter_other_resources() -> Iterator[Resource]:
    """Yields the built-in resources outside the core, `apps` and `batch` groups, such as leases."""
    yield _make_resource("coordination.k8s.io/v1", "leases", "Lease")
    yield _make_resource("discovery.k8s.io/v1", "endpointslices", "EndpointSlice", generation=True)
    view = EventView()
    yield _make_resource("events.k8s.io/v1", "events", "Event", "ev", stored_as="events", conversion=view)
    yield _make_resource(
        "policy/v1", "poddisruptionbudgets", "PodDisruptionBudget", "pdb", status=True, generation=True
    )
    yield _make_resource("storage.k8s.io/v1", "storageclasses", "StorageClass", "sc", namespaced=False)
    yield _make_resource(
        "networking.k8s.io/v1", "networkpolicies", "NetworkPolicy", "netpol", generation=True
    )
    rbac = "rbac.authorization.k8s.io/v1"
    yield _make_resource(rbac, "roles", "Role")
    yield _make_resource(rbac, "rolebindings", "RoleBinding")
    yield _make_resource(rbac, "clusterroles", "ClusterRole", namespaced=False)
    yield _make_resource(rbac, "clusterrolebindings", "ClusterRoleBinding", namespaced=False)
    yield _make_resource(
        "apiextensions.k8s.io/v1",
        "customresourcedefinitions",
        "CustomResourceDefinition",
        "crd",
        "crds",
        namespaced=False,
        status=True,
        generation=True,
        categories=("api-extensions",),
    )


def _make_resource(
    api_version: str,
    plural: str,
    kind: str,
    *short: str,
    namespaced: bool = True,
    status: bool = False,
    generation: bool = False,
    scale: ScalePaths | None = None,
    subresources: tuple[str, ...] = (),
    categories: tuple[str, ...] = (),
    stored_as: str | None = None,
    conversion: Conversion | None = None,
) -> Resource:
    """Returns the definition of a built-in resource with one version. `short` are its short names."""
    group, _, version = api_version.rpartition("/")
    return Resource(
        group=group,
        versions=(version,),
        storage_version=version,
        plural=plural,
        singular=kind.lower(),
        kind=kind,
        namespaced=namespaced,
        short_names=short,
        categories=(*categories, "all") if plural in _IN_ALL else categories,
        has_status=status,
        scale=scale,
        subresources=subresources,
        generation=generation,
        returns_deleted=plural in _RETURNING_DELETED,
        selectable=frozenset(_SELECTABLE.get(plural, "").split()),
        name_rule=_NAME_RULES.get(kind, names.check_dns_subdomain),
        stored_as=stored_as,
        conversion=conversion,
        strategies={version: _STRATEGIES.get(kind, BuiltinStrategy)(group, version, kind)},
    )


class EventView:
    """Converts Events between core/v1 (stored) and events.k8s.io/v1 (served)."""

    def from_storage(self, obj: Object) -> Object:
        """Converts a stored core/v1 Event to events.k8s.io/v1."""
        renamed = {_RENAMED_EVENT_FIELDS.get(key, key): value for key, value in obj.items()}
        return {**renamed, "apiVersion": "events.k8s.io/v1"}

    def to_storage(self, obj: Object) -> Object:
        """Converts an events.k8s.io/v1 Event to core/v1, for storage."""
        stored_names = {new: old for old, new in _RENAMED_EVENT_FIELDS.items()}
        return {**{stored_names.get(key, key): value for key, value in obj.items()}, "apiVersion": "v1"}
