"""Which container of a pod serves its clients. Pure; a pod may also be a workload's template.

Containers are always looked up by name: a kubelet sorts their statuses, and leaves out those it has not seen.
"""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from faultlab_kube.objects import Object, get_annotations, get_labels, get_status

DEFAULT_CONTAINER: Final = "kubectl.kubernetes.io/default-container"
MESH_SIDECARS: Final = frozenset({"istio-proxy", "linkerd-proxy", "kuma-sidecar", "consul-dataplane"})
"""The containers that service meshes inject. All calls to their pod pass through them."""
_MONITORING: Final = re.compile(r"(^|[-_])(metrics?|exporter|prom|prometheus|monitoring|telemetry)($|[-_])")


class ClientPort(NamedTuple):
    """Where a system's clients connect."""

    port: int
    service: str | None = None
    """The Service whose port it is; None for a port of the pods themselves."""


def list_containers(pod: Object) -> list[Object]:
    """Returns the containers that run as long as the pod does: the regular ones, then the native sidecars."""
    spec = pod.get("spec") or {}
    sidecars = [
        container
        for container in spec.get("initContainers") or ()
        if container.get("restartPolicy") == "Always"
    ]
    return [*(spec.get("containers") or ()), *sidecars]


def list_container_names(pod: Object) -> tuple[str, ...]:
    """Returns the names of the pod's regular containers and native sidecars."""
    return tuple(container["name"] for container in list_containers(pod))


def get_container_spec(pod: Object, name: str) -> Object:
    """Returns the spec of the named container; empty if the pod has no such container."""
    return next((container for container in list_containers(pod) if container["name"] == name), {})


def list_container_statuses(pod: Object) -> list[Object]:
    """Returns the statuses of all containers, including init containers, among which native sidecars are."""
    status = get_status(pod)
    return [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]


def get_container_status(pod: Object, name: str) -> Object:
    """Returns the status of the named container; empty until the kubelet has reported it."""
    return next((status for status in list_container_statuses(pod) if status.get("name", "") == name), {})


def get_default_container(pod: Object) -> str:
    """Returns the name of the container that kubectl would choose: the annotated one, or else the first."""
    names = list_container_names(pod)
    annotated = get_annotations(pod).get(DEFAULT_CONTAINER, "")
    return annotated if annotated in names else next(iter(names), "")


def find_serving_container(
    pod: Object, services: Iterable[Object] = (), client: ClientPort | None = None
) -> str:
    """Returns the name of the container that listens on a serving port, or else of the default container.

    `services` are the Services of the pod's namespace. Among several containers that serve, the default
    container is preferred, then the first of the spec.
    """
    default = get_default_container(pod)
    serving: set[str] = set()
    for port in find_serving_ports(pod, services, client):
        owners = _find_port_owners(pod, port)
        if not owners and not get_container_spec(pod, default).get("ports"):
            owners = [default]  # It does not declare its ports, so this may well be one of them.
        serving.update(owners)
    return next((name for name in (default, *list_container_names(pod)) if name in serving), default)


def find_unambiguous_container(pod: Object, services: Iterable[Object] = ()) -> str | None:
    """Returns the name of the pod's only container, or of the one container that has all serving ports.

    Returns None where `find_serving_container` has to guess.
    """
    names = list_container_names(pod)
    if len(names) == 1:
        return names[0]
    owners_by_port = [_find_port_owners(pod, port) for port in find_serving_ports(pod, services)]
    for name in names:
        if owners_by_port and all(owners == [name] for owners in owners_by_port):
            return name
    return None


def find_serving_ports(
    pod: Object, services: Iterable[Object] = (), client: ClientPort | None = None
) -> tuple[int, ...]:
    """Returns the pod's TCP ports to which clients connect.

    That is the port behind `client`, if `client` leads to this pod. Otherwise it is every port that a Service
    targets, except for monitoring ports.
    """
    if client is not None and client.service is None:
        return (client.port,)
    ports = []
    for service in services:
        spec = service.get("spec") or {}
        selector = spec.get("selector")
        if not selector or not selector.items() <= get_labels(pod).items():
            continue
        is_client_service = client is not None and client.service == service["metadata"]["name"]
        if client is not None and is_client_service and spec.get("clusterIP") == "None":
            return (client.port,)  # Its name resolves to the pods, and nothing translates the port.
        for service_port in spec.get("ports") or ():
            port = resolve_port(list_containers(pod), service_port.get("targetPort") or service_port["port"])
            if port is None or service_port.get("protocol", "TCP") != "TCP":
                continue
            if is_client_service and client is not None and service_port["port"] == client.port:
                return (port,)
            if not _is_for_monitoring(pod, service, service_port, port):
                ports.append(port)
    return tuple(dict.fromkeys(ports))


def _find_port_owners(pod: Object, port: int) -> list[str]:
    """Returns the names of the containers that declare the port, or else of those whose probes use it."""
    containers = list_containers(pod)
    declaring = [container["name"] for container in containers if _find_port_declarations(container, port)]
    return declaring or [
        container["name"] for container in containers if port in _find_probed_ports(container)
    ]


def _find_port_declarations(container: Object, port: int) -> list[Object]:
    """Returns the entries of the container's `ports` that declare this TCP port."""
    declared = container.get("ports") or ()
    return [
        declaration
        for declaration in declared
        if (declaration["containerPort"], declaration.get("protocol", "TCP")) == (port, "TCP")
    ]


def _find_probed_ports(container: Object) -> set[int | None]:
    """Returns the ports of the container's probes, with None for a name that it does not declare."""
    ports: set[int | None] = set()
    for probe_kind in ("readinessProbe", "livenessProbe", "startupProbe"):
        probe = container.get(probe_kind) or {}
        for action_kind in ("httpGet", "tcpSocket", "grpc"):
            if action := probe.get(action_kind):
                ports.add(resolve_port([container], action["port"]))
    return ports


def resolve_port(containers: Iterable[Object], port: int | str) -> int | None:
    """Returns the number of a port given by number or name; None if no container declares that name."""
    if isinstance(port, int):
        return port
    for container in containers:
        for declaration in container.get("ports") or ():
            if declaration.get("name") == port:
                number: int = declaration["containerPort"]
                return number
    return None


def _is_for_monitoring(pod: Object, service: Object, service_port: Object, port: int) -> bool:
    """Guesses whether a port is for monitoring, from the names of the port, Service, container and image."""
    component = get_labels(service).get("app.kubernetes.io/component", "")
    names = [service_port.get("name") or "", service["metadata"]["name"].rpartition("-")[2], component]
    for owner in _find_port_owners(pod, port):
        container = get_container_spec(pod, owner)
        program = re.split("[:@]", container.get("image", "").rpartition("/")[2])[0]
        names += [
            owner,
            program,
            *(declaration.get("name") or "" for declaration in _find_port_declarations(container, port)),
        ]
    return any(_MONITORING.search(name) for name in names)
