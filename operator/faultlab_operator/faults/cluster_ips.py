"""Makes faults on links act on the traffic that goes through a Service, and proves that they do.

Faults match the source address of arriving packets. A request keeps its client's address, but behind
kube-proxy the reply comes from the Service's. So if a fault affects the packets from all pods of a Service,
it affects those from the Service's address as well. If it spares some of these pods, their replies cannot be
distinguished, and the proof says so.

A service mesh redirects a pod's connections to a proxy in that pod. A handshake with the proxy says nothing
about the link, so the proof leaves it out.
"""

import asyncio
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from faultlab.text import join_names
from faultlab_chaos.contract import traffic
from faultlab_kube.objects import get_labels, get_phase
from faultlab_operator.common.edges import SourcesByTarget, collect_endpoints, group_sources_by_target
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.contract import AgentClient, Proof, Scope
from faultlab_operator.faults.errors import AgentError, NotYet
from faultlab_operator.faults.pods import PodLocation, find_reachable_addresses
from faultlab_operator.faults.resource import MAX_SERVICES, MAX_TRACKED, FaultStatus, ServiceAt

if TYPE_CHECKING:
    # The judge imports the faults, and must start without kopf and kubernetes.
    from faultlab_operator.kube.client import KubeClient

_MAX_HANDSHAKES: Final = 16
_CUT_WAIT_MS: Final = 100
_PROXY_WAIT_MS: Final = 20
"""The timeout of a handshake that only detects a proxy, which completes it at once from the same pod."""
_SLOW_WAIT_MS: Final = 1000
_TOLERANCE: Final = 0.1


class _Route(NamedTuple):
    """A client pod and a Service, between which the fault affects all packets in at least one direction."""

    client: PodLocation
    service: ServiceAt
    directions: int


async def find_services(kube: KubeClient, status: FaultStatus) -> list[ServiceAt]:
    """Returns up to `MAX_SERVICES` Services with a cluster IP that select a pod at one of the fault's edges.

    Raises NotYet if the API server cannot list them.
    """
    affected = collect_endpoints(_get_affected_edges(status))
    if not affected:
        return []
    try:
        listed = await kube.list("Service", status.namespace, {})
        with_cluster_ip = [
            service
            for service in listed
            if service["spec"].get("selector") and _get_cluster_ips(service["spec"])
        ]
        pods = await kube.list("Pod", status.namespace, {}) if with_cluster_ip else []
    except KubeError as error:
        raise NotYet(
            "NoSystem", f"the Services of namespace {status.namespace} cannot be read: {error}"
        ) from error
    found = (_locate_service(service, pods) for service in with_cluster_ip)
    return [service for service in found if affected.intersection(service.pods)][:MAX_SERVICES]


def find_covered_services(status: FaultStatus, sources: frozenset[str]) -> list[ServiceAt]:
    """Returns the Services whose pods are all among `sources`, the pods whose packets to some pod are
    affected.
    """
    return [service for service in status.services if sources.issuperset(service.pods)]


async def prove_with_services(
    agents: AgentClient,
    status: FaultStatus,
    scope: Scope,
    between_pods: Awaitable[Proof],
    delay_ms: float | None,
) -> Proof:
    """Adds TCP handshakes through the Services to the proof between pods.

    `delay_ms` is the fault's minimum delay of a packet: None for a cut, and 0 if no handshake can show it.
    """
    edges = _get_affected_edges(status) if status.services else {}
    routes = [] if delay_ms == 0 else _find_routes(status, edges, scope.pods)
    wait_ms = _CUT_WAIT_MS if delay_ms is None else _SLOW_WAIT_MS
    handshakes = asyncio.gather(*(_handshake(agents, route, wait_ms) for route in routes))
    proof, results = await asyncio.gather(between_pods, handshakes)
    if not proof.holds:
        return proof
    fastest_ms: dict[str, float] = {}
    for route, result in zip(routes, results, strict=True):
        if result.is_local:
            continue
        outcome = result.outcome
        ms = result.took_ms
        min_ms = None if delay_ms is None else delay_ms * route.directions * (1 - _TOLERANCE)
        if outcome == "ok" and (min_ms is None or ms < min_ms):
            client = route.client.ref.name
            service = route.service.name
            return Proof(False, f"{client} still connects through Service {service}, in {ms:.1f} ms")
        if outcome == ("timeout" if delay_ms is None else "ok"):
            fastest_ms[route.service.name] = min(ms, fastest_ms.get(route.service.name, ms))
    effect = "times out" if delay_ms is None else "takes {:.0f} ms to open"
    clauses = [f"a connection through Service {name} {effect.format(ms)}" for name, ms in fastest_ms.items()]
    if proxies := _format_proxies(routes, results):
        clauses.append(proxies)
    if partly_affected := _find_partly_affected(status, edges):
        clauses.append(
            f"behind kube-proxy, replies through Service {join_names(partly_affected)} are not affected, "
            "because the fault spares some of its pods"
        )
    return proof._replace(said="; ".join([proof.said, *clauses]))


async def describe_proxies(agents: AgentClient, status: FaultStatus, pods: Mapping[str, PodLocation]) -> str:
    """Describes, before the fault, which handshakes the proof will leave out.

    Empty if no proxy answers any.
    """
    routes = _find_routes(status, _get_affected_edges(status), pods) if status.services else []
    answers = await asyncio.gather(*(_handshake(agents, route, _PROXY_WAIT_MS) for route in routes))
    return _format_proxies(routes, answers)


def _format_proxies(routes: Sequence[_Route], answers: Sequence[traffic.Opened]) -> str:
    """Returns a note on the routes that a local proxy answers, or an empty string if there are none."""
    proxied = [route for route, answer in zip(routes, answers, strict=True) if answer.is_local]
    if not proxied:
        return ""
    clients = join_names(abbreviate_names(sorted({route.client.ref.name for route in proxied})))
    services = join_names(abbreviate_names(sorted({route.service.name for route in proxied})))
    return (
        f"a local proxy, such as a service mesh's, answers the connections from {clients} to Service "
        f"{services}, so the proof leaves out these handshakes and relies on the probes between pods"
    )


def _get_affected_edges(status: FaultStatus) -> SourcesByTarget:
    """Returns the fault's severed and degraded edges, as the sources for each target."""
    return group_sources_by_target((*status.severed, *status.degraded))


def _get_cluster_ips(spec: Mapping[str, Any]) -> list[str]:
    """Returns the cluster IPs in a Service's spec; empty for a headless Service."""
    return [
        address
        for address in spec.get("clusterIPs") or [spec.get("clusterIP")]
        if address and address != "None"
    ]


def _locate_service(service: Mapping[str, Any], pods: Iterable[Mapping[str, Any]]) -> ServiceAt:
    """Returns a Service's cluster IPs, its first TCP port, and the live pods that it selects."""
    spec = service["spec"]
    selected_pods = [
        pod["metadata"]["name"][:63]
        for pod in pods
        if spec["selector"].items() <= get_labels(pod).items()
        and not pod["metadata"].get("deletionTimestamp")
        and get_phase(pod) not in ("Succeeded", "Failed")
    ]
    ports = [port["port"] for port in spec.get("ports") or () if port.get("protocol", "TCP") == "TCP"]
    return ServiceAt(
        name=service["metadata"]["name"],
        addresses=_get_cluster_ips(spec),
        port=ports[0] if ports else None,
        pods=sorted(selected_pods)[:MAX_TRACKED],
    )


def _find_routes(
    status: FaultStatus, edges: SourcesByTarget, pods: Mapping[str, PodLocation]
) -> list[_Route]:
    """Returns the client-to-Service routes on which the fault affects all requests or all replies."""
    routes: list[_Route] = []
    for service in status.services:
        for name, client in pods.items():
            if (
                client.is_running
                and service.port
                and find_reachable_addresses(client.addresses, service.addresses)
            ):
                requests = all(name in edges.get(pod, ()) for pod in service.pods)
                replies = edges.get(name, frozenset()).issuperset(service.pods)
                if requests or replies:
                    routes.append(_Route(client, service, requests + replies))
    return routes[:_MAX_HANDSHAKES]


def _find_partly_affected(status: FaultStatus, edges: SourcesByTarget) -> list[str]:
    """Returns the Services whose replies escape the fault, because it affects only some of their pods.

    A link that is cut both ways does not count, since no request arrives that could get a reply.
    """
    severed = group_sources_by_target(status.severed) if status.services else {}

    def has_escaping_replies(backends: frozenset[str], client: str) -> bool:
        if client in backends or backends <= edges[client]:
            return False
        return any(client not in severed.get(pod, ()) for pod in backends & edges[client])

    pods_by_service = {service.name: frozenset(service.pods) for service in status.services}
    escaping: list[str] = []
    for name, service_pods in pods_by_service.items():
        if any(has_escaping_replies(service_pods, client) for client in edges):
            escaping.append(name)
    return escaping


async def _handshake(agents: AgentClient, route: _Route, wait_ms: int) -> traffic.Opened:
    """Opens a connection from the route's client to its Service and closes it, as a kubelet's tcpSocket probe
    does. Returns the outcome and duration, or `unreachable` if the agent fails.
    """
    address = find_reachable_addresses(route.client.addresses, route.service.addresses)[0]
    request = traffic.Handshake(route.client.ref, address, route.service.port or 0, wait_ms)
    try:
        return await agents.post(route.client.node, "/v1/traffic/handshake", request, traffic.Opened, wait_ms)
    except AgentError:  # Another fault keeps the client down.
        return traffic.Opened("unreachable", 0.0)
