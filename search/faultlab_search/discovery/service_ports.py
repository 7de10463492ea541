"""Describes the ports of a namespace's Services: their protocol, and whether outside users reach them."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Literal, NamedTuple

from faultlab_operator.common.containers import list_containers
from faultlab_search.discovery.settings import WEB_PORTS, get_probes
from faultlab_search.discovery.workloads import Workload, select_by_labels

Object = Mapping[str, Any]
Protocol = Literal["HTTP", "gRPC", "TLS", "metrics", "a store's protocol", "unknown"]

ROUTE_KINDS: Final = ("Ingress", "HTTPRoute", "GRPCRoute")
_PROTOCOL_PATTERNS: Final[dict[Protocol, str]] = {
    "metrics": r".*\b(metrics?|exporter|prom|prometheus|monitoring|telemetry|health|healthz)\b",
    "gRPC": r"grpc\b(?!-web)|.*\b(grpc|h2c|http2)$",
    "TLS": r"(https|tls|websecure)\b",
    "HTTP": r"(http|web|www|rest|ui)\b",
}


class Route(NamedTuple):
    """A rule of an Ingress or of a Gateway that leads to a Service."""

    kind: str
    service: str
    port: int | str | None
    is_root: bool
    """Whether the rule takes all paths that no other rule takes."""
    protocol: Protocol


class ServicePort(NamedTuple):
    """A TCP port of a Service."""

    service: str
    port: int
    workload: Workload
    protocol: Protocol
    type: str
    """The Service's type, or Headless for a Service without a cluster IP."""
    route: Route | None
    pod_port: int | None = None
    """The port in the pods. None if the Service names a port that the pods do not declare."""

    @property
    def takes_http(self) -> bool:
        """Whether HTTP may be sent there, once the user has chosen this port."""
        return self.protocol in ("HTTP", "metrics", "unknown")


def parse_routes(obj: Object) -> Iterator[Route]:
    """Yields the routes of an object whose kind is one of `ROUTE_KINDS`."""
    return _iter_ingress_routes(obj) if obj["kind"] == "Ingress" else _iter_gateway_routes(obj)


def _iter_ingress_routes(ingress: Object) -> Iterator[Route]:
    """Yields a route for each path of an Ingress, and its default backend, that leads to a Service."""
    spec = ingress.get("spec") or {}
    paths: list[Object] = []
    for rule in spec.get("rules") or ():
        paths += (rule.get("http") or {}).get("paths", ())
    paths.append({"backend": spec.get("defaultBackend") or {}})
    for path in paths:
        if service := path["backend"].get("service"):
            port = service["port"].get("number") or service["port"].get("name")
            is_root = path.get("path", "/") in ("/", "/*", "/(.*)")
            yield Route("Ingress", service["name"], port, is_root, _get_backend_protocol(ingress))


def _get_backend_protocol(ingress: Object) -> Protocol:
    """Returns the protocol that the Ingress speaks to its Services. Controllers read it in an annotation."""
    for key, value in (ingress["metadata"].get("annotations") or {}).items():
        if key.endswith("/backend-protocol"):
            return _match_protocol_name(value.lower()) or "HTTP"
    return "HTTP"


def _iter_gateway_routes(route: Object) -> Iterator[Route]:
    """Yields the backends of an HTTPRoute or a GRPCRoute that are Services of its own namespace."""
    kind = route["kind"]
    namespace = route["metadata"].get("namespace")
    protocol: Protocol = "gRPC" if kind == "GRPCRoute" else "HTTP"
    for rule in (route.get("spec") or {}).get("rules") or ():
        matches = rule.get("matches") or [{}]  # A rule without conditions matches every path.
        is_root = any((match.get("path") or {}).get("value", "/") == "/" for match in matches)
        for backend in rule.get("backendRefs") or ():
            is_service = backend.get("kind", "Service") == "Service"
            if is_service and backend.get("namespace", namespace) == namespace:
                yield Route(kind, backend["name"], backend.get("port"), is_root, protocol)


def find_workloads_behind(service: Object, workloads: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads to which the Service leads, the largest first.

    A Service without a selector leads to the store that has its name.
    """
    selector = service["spec"].get("selector")
    if not selector:
        # Patroni writes the endpoints of the Service that has its cluster's name.
        name = service["metadata"]["name"]
        return [workload for workload in workloads if workload.store and workload.name == name]
    return sorted(select_by_labels(selector, workloads), key=lambda workload: -workload.replicas)


def list_service_ports(service: Object, workload: Workload, routes: Sequence[Route]) -> Iterator[ServicePort]:
    """Yields each TCP port of a Service that leads to the workload, with its guessed protocol and route.

    For a headless Service, the number is the pods' own port, if that is known.
    """
    name = service["metadata"]["name"]
    spec = service["spec"]
    kind = "Headless" if spec.get("clusterIP") == "None" else spec.get("type", "ClusterIP")
    for port in spec.get("ports") or ():
        if port.get("protocol", "TCP") != "TCP":
            continue
        port_routes = [
            candidate
            for candidate in routes
            if candidate.service == name and candidate.port in (port["port"], port.get("name"))
        ]
        route = max(port_routes, key=lambda candidate: candidate.is_root, default=None)
        number = port["port"]
        pod_port = _find_container_port(port, workload).get("containerPort")
        if kind == "Headless":
            # The name of a headless Service resolves to the pods, so nothing translates its ports.
            number = pod_port or number
        protocol = _guess_protocol(port, workload, route)
        yield ServicePort(name, number, workload, protocol, kind, route, pod_port)


def list_probe_paths(port: ServicePort) -> list[str]:
    """Returns the paths that HTTP probes get from this port, including URLs in a probe's command."""
    target = _find_container_port({"port": port.pod_port or port.port}, port.workload)
    paths = []
    for container in list_containers(port.workload.pods[0]):
        probes = get_probes(container)
        paths += [action.get("path", "/") for action in _probe_actions(probes, "httpGet", target)]
        for probe in probes:
            command = " ".join((probe.get("exec") or {}).get("command") or ())
            paths += re.findall(r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::[^/\s]+)?(/[\w/.~-]*)", command)
    return paths


def _find_container_port(port: Object, workload: Workload) -> Object:
    """Returns the container's port to which a Service's port leads.

    If the pod does not declare that port, the result has only the number, or is empty for a port given by
    name.
    """
    target = port.get("targetPort") or port["port"]
    for container in list_containers(workload.pods[0]):
        for declared in container.get("ports") or ():
            if target in (declared["containerPort"], declared.get("name")):
                container_port: Object = declared
                return container_port
    return {"containerPort": target} if isinstance(target, int) else {}


def _guess_protocol(port: Object, workload: Workload, route: Route | None) -> Protocol:
    """Returns what a Service's port speaks.

    The strongest evidence comes first, because charts often name a port `http` that speaks something else.
    """
    if workload.purpose in ("store", "pooler"):
        return "a store's protocol"
    target = _find_container_port(port, workload)
    probes = [probe for container in list_containers(workload.pods[0]) for probe in get_probes(container)]
    if _probe_actions(probes, "grpc", target):
        return "gRPC"
    http_probes = _probe_actions(probes, "httpGet", target)
    if any(action.get("scheme") == "HTTPS" for action in http_probes):
        return "TLS"
    named = _find_named_protocol(port, target)
    if route is not None and (route.protocol != "HTTP" or named in (None, "metrics")):
        return route.protocol
    if named:
        return named
    if http_probes:
        return "HTTP"
    numbers = {port["port"], target.get("containerPort")}
    if 50051 in numbers or any("grpc" in str(probe.get("exec", "")) for probe in probes):
        return "gRPC"
    if numbers & WEB_PORTS:
        return "HTTP"
    return "TLS" if numbers & {443, 8443} else "unknown"


def _probe_actions(probes: Sequence[Object], kind: str, target: Object) -> list[Object]:
    """Returns the probes' actions of one kind, such as `httpGet`, that go to the container port `target`."""
    actions = [probe[kind] for probe in probes if probe.get(kind)]
    return [
        action for action in actions if action["port"] in (target.get("containerPort"), target.get("name"))
    ]


def _find_named_protocol(port: Object, target: Object) -> Protocol | None:
    """Returns the protocol that the Service's port names, or else the one that the container's port names."""
    for name in (port.get("appProtocol"), port.get("name"), target.get("name")):
        if protocol := _match_protocol_name(name or ""):
            return protocol
    return None


def _match_protocol_name(name: str) -> Protocol | None:
    """Returns the first protocol whose pattern matches the start of the name, or None."""
    return next(
        (protocol for protocol, pattern in _PROTOCOL_PATTERNS.items() if re.match(pattern, name)), None
    )
