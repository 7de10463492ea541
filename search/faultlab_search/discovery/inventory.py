"""The inventory of a namespace: its workloads, the Services in front of them, and who calls whom."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from faultlab.contract.labels import CHAOS, SCENARIO, SYSTEM_KIND
from faultlab.contract.replacement import POLICY_NAME
from faultlab_cli.cluster.kube import ApiError, Kube
from faultlab_cli.errors import CliError
from faultlab_operator.core.nodes import ZONE_LABEL
from faultlab_operator.faults.pods import explain_protection
from faultlab_operator.resources.base import DNS_LABEL
from faultlab_operator.systems.existing.selection import MAX_NAME_LENGTH
from faultlab_search.discovery.service_ports import (
    ROUTE_KINDS,
    Route,
    ServicePort,
    find_workloads_behind,
    list_service_ports,
    parse_routes,
)
from faultlab_search.discovery.settings import get_labels, parse_service_name
from faultlab_search.discovery.workloads import (
    BUILT_IN_CONTROLLERS,
    Controller,
    RelatedObjects,
    Workload,
    build_workload,
    find_controllers,
)

Object = Mapping[str, Any]

_REQUIRED_KINDS: Final = {
    "Deployment": "/apis/apps/v1/{}/deployments",
    "StatefulSet": "/apis/apps/v1/{}/statefulsets",
    "Service": "/api/v1/{}/services",
    "Pod": "/api/v1/{}/pods",
}
_OPTIONAL_KINDS: Final = {
    "DaemonSet": "/apis/apps/v1/{}/daemonsets",
    "ConfigMap": "/api/v1/{}/configmaps",
    "NetworkPolicy": "/apis/networking.k8s.io/v1/{}/networkpolicies",
    "Ingress": "/apis/networking.k8s.io/v1/{}/ingresses",
    "HTTPRoute": "/apis/gateway.networking.k8s.io/v1/{}/httproutes",
    "GRPCRoute": "/apis/gateway.networking.k8s.io/v1/{}/grpcroutes",
    "Cluster": "/apis/postgresql.cnpg.io/v1/{}/clusters",
    "Node": "/api/v1/nodes",
}
"""Kinds that a cluster may not have, or that the user may not list."""
_POLICIES: Final = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"


@dataclass(frozen=True)
class Inventory:
    """What runs in a namespace, as far as it matters for proposing experiments."""

    namespace: str
    labels: Mapping[str, str]
    """The namespace's labels."""
    workloads: tuple[Workload, ...]
    """The workloads that faults can hit."""
    service_ports: tuple[ServicePort, ...]
    services: Mapping[str, Sequence[Workload]]
    """The workloads behind each Service."""
    calls: Mapping[Workload, Sequence[Workload]]
    """The workloads that each workload calls, as far as its settings and the names of stores show it."""
    off_limits: tuple[Mapping[str, str], ...]
    """The labels of the pods that faults cannot hit."""
    left_out: tuple[str, ...]
    """A sentence for each workload that faults cannot hit, with the reason."""
    checks_authors: bool | None = None
    """Whether the cluster checks that a PodFault's author could remove the pods by hand; None if unknown."""
    network_policies: tuple[Object, ...] = ()
    lab_workloads: tuple[Workload, ...] = ()
    """The workloads of the lab's own systems."""

    @property
    def allows_faults(self) -> bool:
        """Whether the namespace has the label that enables faults."""
        return self.labels.get(CHAOS) == "enabled"

    def is_served(self, workload: Workload) -> bool:
        """Returns whether a Service leads to the workload."""
        return any(workload in workloads for workloads in self.services.values())

    def is_worker(self, workload: Workload) -> bool:
        """Returns whether the workload calls another, and has no port for requests."""
        ports = [port for port in self.service_ports if port.workload is workload]
        return bool(self.calls.get(workload)) and all(port.protocol == "metrics" for port in ports)

    def list_callers(self, workload: Workload) -> list[Workload]:
        """Returns the workloads that call the given workload directly."""
        return [caller for caller, called in self.calls.items() if workload in called]

    def compute_distances(self, start: Workload) -> dict[Workload, int]:
        """Returns, for each workload that `start` reaches, the smallest number of calls that lead there."""
        distances = {start: 0}
        queue = [start]
        for caller in queue:
            for called in self.calls.get(caller, ()):
                if called not in distances:
                    distances[called] = distances[caller] + 1
                    queue.append(called)
        return distances


def read_inventory(
    kube: Kube, namespace: str, *, has_one_user: bool = False, planned: Sequence[Object] = ()
) -> Inventory:
    """Reads the namespace's inventory from the cluster. Changes nothing, and reads no Secrets. Raises
    CliError.

    With `has_one_user`, the cluster need not check the authors of faults. `planned` are manifests that a
    Scenario will create there.
    """
    if not re.fullmatch(DNS_LABEL, namespace):
        raise CliError(
            f"{namespace[:100]!r} is not the name of a namespace: use lower-case letters, digits and '-'"
        )
    namespace_object = kube.find(f"/api/v1/namespaces/{namespace}")
    if namespace_object is None:
        raise CliError(f"there is no namespace {namespace} in {kube.origin}")
    objects = []
    forbidden = []
    for kind, path in (_REQUIRED_KINDS | _OPTIONAL_KINDS).items():
        try:
            items = kube.list_objects(path.format(f"namespaces/{namespace}"))
        except ApiError as error:
            if kind in _REQUIRED_KINDS or error.http_status not in (403, 404):
                raise
            if error.http_status == 403:
                forbidden.append(path.rpartition("/")[2])
            continue
        objects += [{**manifest, "kind": kind} for manifest in items]
    existing = {(manifest["kind"], manifest["metadata"]["name"]) for manifest in objects}
    objects += [
        dict(manifest)
        for manifest in planned
        if (manifest["kind"], manifest["metadata"]["name"]) not in existing
    ]
    inventory = build_inventory(namespace_object, objects, forbidden)
    return replace(inventory, checks_authors=has_one_user or _has_admission_policy(kube))


def _has_admission_policy(kube: Kube) -> bool | None:
    """Returns whether the cluster has the lab's admission policy, or None if the user may not read it."""
    try:
        return kube.find(f"{_POLICIES}/{POLICY_NAME}") is not None
    except ApiError as error:
        if error.http_status != 403:
            raise
        return None


def build_inventory(namespace: Object, objects: Sequence[Object], forbidden: Sequence[str] = ()) -> Inventory:
    """Builds the inventory from the namespace's objects and the cluster's nodes.

    `forbidden` names the resources that the user may not list.
    """
    name = namespace["metadata"]["name"]

    def select_kinds(*kinds: str) -> list[Object]:
        return [manifest for manifest in objects if manifest["kind"] in kinds]

    context = RelatedObjects(
        services=select_kinds("Service"),
        config_maps={
            config_map["metadata"]["name"]: config_map.get("data") or {}
            for config_map in select_kinds("ConfigMap")
        },
        clusters={cluster["metadata"]["name"]: cluster for cluster in select_kinds("Cluster")},
        zones={node["metadata"]["name"]: get_labels(node).get(ZONE_LABEL) for node in select_kinds("Node")},
    )
    workloads: list[Workload] = []
    lab_workloads: list[Workload] = []
    off_limits: list[Mapping[str, str]] = []
    left_out: list[str] = []
    for source in find_controllers(select_kinds(*BUILT_IN_CONTROLLERS), select_kinds("Pod")):
        if reason := _explain_left_out(source, name):
            left_out.append(f"{source.kind} {source.name} {reason}")
            off_limits += [source.labels] if source.replicas else []
            if SYSTEM_KIND in source.labels and source.kind != "Pod" and source.replicas:
                lab_workloads.append(build_workload(source, context))
        else:
            workloads.append(build_workload(source, context))
    if forbidden:
        left_out.append(f"you may not list {', '.join(forbidden)}, so they were not considered")
    routes: list[Route] = []
    for route_object in select_kinds(*ROUTE_KINDS):
        routes += parse_routes(route_object)
    services: dict[str, list[Workload]] = {}
    entrances: list[ServicePort] = []
    for service in context.services:
        if targets := find_workloads_behind(service, workloads):
            services[service["metadata"]["name"]] = targets
            entrances += list_service_ports(service, targets[0], routes)
    return Inventory(
        namespace=name,
        labels=get_labels(namespace),
        workloads=tuple(workloads),
        service_ports=tuple(entrances),
        services=services,
        calls={
            workload: _find_callees(workload, name, services)
            for workload in workloads
            if workload.purpose in ("service", "pooler")
        },
        off_limits=tuple(off_limits),
        left_out=tuple(left_out),
        network_policies=tuple(select_kinds("NetworkPolicy")),
        lab_workloads=tuple(lab_workloads),
    )


def _explain_left_out(source: Controller, namespace: str) -> str:
    """Returns why faults cannot hit the controller's pods, as the end of a sentence; empty if they can."""
    if source.labels.keys() & {SYSTEM_KIND, SCENARIO}:
        return "was made by the lab"
    if source.replicas == 0:
        return "has no replicas"
    if source.kind == "Job":
        return "runs to completion"
    if not source.labels:
        return "has no label by which its pods could be selected"
    if any(len(pod["metadata"]["name"]) > MAX_NAME_LENGTH for pod in source.pods):
        return f"has a pod whose name is longer than the {MAX_NAME_LENGTH} characters that a fault can name"
    return explain_protection(
        {**source.template, "metadata": {"namespace": namespace, "labels": source.labels}}
    )


def _find_callees(
    caller: Workload, namespace: str, services: Mapping[str, Sequence[Workload]]
) -> list[Workload]:
    """Returns the workloads that the caller is known to call, by its settings or by the names of stores."""
    called: list[Workload] = []
    for host in sorted(caller.hosts):
        if service := parse_service_name(host, namespace):
            called += services.get(service, ())
    # An address that is built into the image does not show, but `orders-db` is the store of `orders`.
    for workloads in services.values():
        called += [
            workload
            for workload in workloads
            if workload.store and workload.name.rpartition("-")[0] == caller.name
        ]
    return [workload for workload in dict.fromkeys(called) if workload is not caller]
