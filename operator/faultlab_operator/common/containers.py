"""Which container of a pod serves its clients. Pure; a pod may also be a workload's template.

Containers are always looked up by name: a kubelet sorts their statuses, and leaves out those it has not seen.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

Object = Mapping[str, Any]

DEFAULT_CONTAINER: Final = "kubectl.kubernetes.io/default-container"
MESH_SIDECARS: Final = frozenset({"istio-proxy", "linkerd-proxy", "kuma-sidecar", "consul-dataplane"})
"""The containers that service meshes inject. All calls to their pod pass through them."""
_MONITORING: Final = re.compile(r"(^|[-_])(metrics?|exporter|prom|prometheus|monitoring|telemetry)($|[-_])")


class ClientPort(NamedTuple):
    """Where a system's clients connect."""

    port: int
    service: str | None = None
    """The Service whose port it is; None for a port of the pods themselves."""


def containers_of(pod: Object) -> list[Object]:
    """The containers that run for as long as the pod does: those of the spec, then its native sidecars."""
    spec = pod.get("spec") or {}
    sidecars = [each for each in spec.get("initContainers") or () if each.get("restartPolicy") == "Always"]
    return [*(spec.get("containers") or ()), *sidecars]


def container_names(pod: Object) -> tuple[str, ...]:
    return tuple(each["name"] for each in containers_of(pod))


def container_spec(pod: Object, name: str) -> Object:
    """Empty if the pod has no such container."""
    return next((each for each in containers_of(pod) if each["name"] == name), {})


def container_statuses(pod: Object) -> list[Object]:
    """With those of init containers, among which native sidecars are reported."""
    status = pod.get("status") or {}
    return [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]


def container_status(pod: Object, name: str) -> Object:
    """Empty as long as the kubelet has not reported the container."""
    return next((each for each in container_statuses(pod) if each.get("name", "") == name), {})


def default_container(pod: Object) -> str:
    """The container that kubectl would take: the annotated one, else the first of the spec."""
    names, annotated = container_names(pod), _metadata(pod, "annotations").get(DEFAULT_CONTAINER, "")
    return annotated if annotated in names else next(iter(names), "")


def serving_container(pod: Object, services: Iterable[Object] = (), client: ClientPort | None = None) -> str:
    """The name of the container that has one of `serving_ports`, else of the default container.

    `services` are those of the pod's namespace. Among several containers that serve, the default container
    is preferred, then the first of the spec.
    """
    default = default_container(pod)
    serving: set[str] = set()
    for port in serving_ports(pod, services, client):
        owners = _owners(pod, port)
        if not owners and not container_spec(pod, default).get("ports"):
            owners = [default]  # It does not declare its ports, so this may well be one of them.
        serving.update(owners)
    return next((name for name in (default, *container_names(pod)) if name in serving), default)


def evident_container(pod: Object, services: Iterable[Object] = ()) -> str | None:
    """The pod's only container, or the one that has all of `serving_ports`; None where `serving_container`
    has to guess."""
    names = container_names(pod)
    if len(names) == 1:
        return names[0]
    owners = [_owners(pod, port) for port in serving_ports(pod, services)]
    return next((name for name in names if owners and all(each == [name] for each in owners)), None)


def serving_ports(
    pod: Object, services: Iterable[Object] = (), client: ClientPort | None = None
) -> tuple[int, ...]:
    """The pod's TCP ports to which clients connect: the system's port if it leads to this pod, else those
    to which Services lead, except for monitoring."""
    if client is not None and client.service is None:
        return (client.port,)
    ports = []
    for service in services:
        spec = service.get("spec") or {}
        selector = spec.get("selector")
        if not selector or not selector.items() <= _metadata(pod, "labels").items():
            continue
        is_entrance = client is not None and client.service == service["metadata"]["name"]
        if client is not None and is_entrance and spec.get("clusterIP") == "None":
            return (client.port,)  # Its name resolves to the pods, and nothing translates the port.
        for entry in spec.get("ports") or ():
            port = port_number(containers_of(pod), entry.get("targetPort") or entry["port"])
            if port is None or entry.get("protocol", "TCP") != "TCP":
                continue
            if is_entrance and client is not None and entry["port"] == client.port:
                return (port,)
            if not _is_for_monitoring(pod, service, entry, port):
                ports.append(port)
    return tuple(dict.fromkeys(ports))


def _owners(pod: Object, port: int) -> list[str]:
    """The containers that declare the port, else those whose probes go to it."""
    containers = containers_of(pod)
    declaring = [each["name"] for each in containers if _declarations(each, port)]
    return declaring or [each["name"] for each in containers if port in _probed_ports(each)]


def _declarations(container: Object, port: int) -> list[Object]:
    declared = container.get("ports") or ()
    return [
        each for each in declared if (each["containerPort"], each.get("protocol", "TCP")) == (port, "TCP")
    ]


def _probed_ports(container: Object) -> set[int | None]:
    probes = [container.get(kind) or {} for kind in ("readinessProbe", "livenessProbe", "startupProbe")]
    actions = [probe.get(kind) for probe in probes for kind in ("httpGet", "tcpSocket", "grpc")]
    return {port_number([container], action["port"]) for action in actions if action}


def port_number(containers: Iterable[Object], port: int | str) -> int | None:
    """Resolves a port that may be given by its name."""
    if isinstance(port, int):
        return port
    declared = (each for container in containers for each in container.get("ports") or ())
    return next((each["containerPort"] for each in declared if each.get("name") == port), None)


def _is_for_monitoring(pod: Object, service: Object, entry: Object, port: int) -> bool:
    """Goes by the names that charts give to such ports, Services, containers and images."""
    component = _metadata(service, "labels").get("app.kubernetes.io/component", "")
    names = [entry.get("name") or "", service["metadata"]["name"].rpartition("-")[2], component]
    for owner in _owners(pod, port):
        container = container_spec(pod, owner)
        program = re.split("[:@]", container.get("image", "").rpartition("/")[2])[0]
        names += [owner, program, *(each.get("name") or "" for each in _declarations(container, port))]
    return any(_MONITORING.search(name) for name in names)


def _metadata(obj: Object, field: str) -> Mapping[str, str]:
    return (obj.get("metadata") or {}).get(field) or {}
