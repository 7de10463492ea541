"""Chooses the pods and callers of an HttpFault, and builds its injections. Does no I/O."""

import random
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from faultlab_chaos.contract.http import Probe
from faultlab_chaos.contract.wire import AnyInjection, HttpInjection, RelayedPod
from faultlab_operator.common.containers import MESH_SIDECARS, resolve_port
from faultlab_operator.faults.contract import LEASE_MS, Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.http.resource import MAX_ADDRESSES, HttpFault, HttpFaultSpec
from faultlab_operator.faults.http.rules import make_effects, make_rule
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import choose_targets, members_of

_PROBE_KINDS: Final = ("readinessProbe", "livenessProbe", "startupProbe")


def choose(fault: HttpFault, scope: Scope, _others: tuple[HttpFault, ...] = ()) -> None:
    """Writes the targets into the status, and checks their ports, sidecars and callers. Raises Refusal or
    NotYet.

    Other HTTP faults are no obstacle: those on one port share a relay, and each chooses requests
    independently.
    """
    spec = fault.spec
    status = fault.status
    make_effects(spec)  # Only to raise Refusal for invalid effects.
    if not status.targets:  # Afterwards `measure` does it, so that a new caller does not look like a move.
        update_addresses(fault, scope)
    choose_targets(spec, status, scope)
    for name in status.targets:
        if name in scope.pods:
            _resolve_port(spec, scope.pods[name])
            _check_sidecar(spec, scope.pods[name])
    _check_callers(spec, scope)


def injections(fault: HttpFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that applies the fault's rule to its targets there."""
    spec = fault.spec
    status = fault.status
    rule = make_rule(fault)
    loads = tuple(status.load_addresses)
    return {
        node: HttpInjection(fault.id, LEASE_MS, relayed, rule, spec.open_connections == "end", loads)
        for node, relayed in group_relayed_pods(spec, status.targets, pods).items()
    }


def group_relayed_pods(
    spec: HttpFaultSpec, members: Iterable[str], pods: Mapping[str, PodLocation]
) -> dict[str, tuple[RelayedPod, ...]]:
    """Returns, by node, the members that are running and have the fault's port."""
    by_node: dict[str, tuple[RelayedPod, ...]] = {}
    for pod in (pods[name] for name in members if name in pods):
        with suppress(Refusal):
            probes = _list_probes(pod)
            # A probe that runs a command calls the server over the loopback, like any other program there.
            has_command = any(probe.get("exec") for probe in probes)
            relayed = RelayedPod(
                pod.ref, _resolve_port(spec, pod), not has_command, tuple(_iter_disguised_probes(probes))
            )
            by_node[pod.node] = (*by_node.get(pod.node, ()), relayed)
    return by_node


def update_addresses(fault: HttpFault, scope: Scope) -> None:
    """Brings the addresses in the status up to date: callers and loads come and go."""
    fault.status.caller_addresses = _collect_addresses(_iter_caller_names(fault.spec, scope), scope)
    fault.status.load_addresses = _collect_addresses(scope.load_pods, scope)


def _collect_addresses(names: Iterable[str], scope: Scope) -> list[str]:
    """Returns the sorted IP addresses of the named pods that are in scope, at most `MAX_ADDRESSES`."""
    found: set[str] = set()
    for name in names:
        if name in scope.pods:
            found.update(scope.pods[name].addresses)
    return sorted(found)[:MAX_ADDRESSES]


def _iter_caller_names(spec: HttpFaultSpec, scope: Scope) -> Iterator[str]:
    """Yields the pods that `spec.callers` selects by name, as the load or by labels."""
    if (callers := spec.callers) is None:
        return
    yield from callers.members or ()
    yield from scope.load_pods if callers.load else ()
    if callers.labels:
        yield from (name for name, labels in scope.labels.items() if callers.labels.items() <= labels.items())


def _check_callers(spec: HttpFaultSpec, scope: Scope) -> None:
    """Raises Refusal if `callers` names unknown members or labels, or NotYet if the load is missing."""
    if (callers := spec.callers) is None:
        return
    if callers.load and not scope.load_pods:
        raise NotYet("NoClients", f"no LoadTest loads {scope.system.name}, so callers.load names nobody")
    try:
        if callers.labels:
            members_of(Side(labels=callers.labels), scope.roster, random.Random(0))
        if callers.members:
            members_of(Side(members=callers.members), scope.roster, random.Random(0))
    except Refusal as error:
        raise Refusal(error.reason, f"callers must be among the selected members, and {error}") from error


def _check_sidecar(spec: HttpFaultSpec, pod: PodLocation) -> None:
    """Raises Refusal if the pod has a mesh's sidecar whose calls the fault would miss, because the spec names
    `callers` or the pod has an exec probe.
    """
    sidecars = MESH_SIDECARS.intersection(container["name"] for container in pod.containers)
    if not sidecars:
        return
    problem = f"pod {pod.ref.name} gets its calls over the loopback from its sidecar {min(sidecars)}"
    if spec.callers is not None:
        raise Refusal(
            "MeshSidecar",
            f"{problem}, so `callers` would match none: leave it out, or use `match.headers` instead",
        )
    if any(probe.get("exec") for probe in _list_probes(pod)):
        raise Refusal(
            "MeshSidecar",
            f"{problem}, and the fault spares the loopback because the pod has an exec probe: use an "
            "httpGet, grpc or tcpSocket probe instead",
        )


def _list_probes(pod: PodLocation) -> list[Mapping[str, Any]]:
    """Returns the readiness, liveness and startup probes of all of the pod's containers."""
    probes: list[Mapping[str, Any]] = []
    for container in pod.containers:
        probes += [container[kind] for kind in _PROBE_KINDS if container.get(kind)]
    return probes


def _resolve_port(spec: HttpFaultSpec, pod: PodLocation) -> int:
    """Returns the number of the port that the spec names, or else of the pod's only TCP port.

    Raises Refusal for a name that the pod does not declare, and if there is no obvious default.
    """
    if spec.port is not None and (number := resolve_port(pod.containers, spec.port)) is not None:
        return number
    declared: list[Mapping[str, Any]] = []
    for container in pod.containers:
        declared += [port for port in container.get("ports") or () if port.get("protocol", "TCP") == "TCP"]
    if spec.port is None and len(declared) == 1:
        return int(declared[0]["containerPort"])
    choices = " or ".join(str(port.get("name") or port["containerPort"]) for port in declared)
    problem = f"declares {'several TCP ports' if declared else 'no TCP port'}"
    if spec.port is not None:
        problem = f"has no port named {spec.port}"
    raise Refusal("NoSuchPort", f"pod {pod.ref.name} {problem}: write port: {choices or 'NUMBER'}")


def _iter_disguised_probes(probes: Iterable[Mapping[str, Any]]) -> Iterator[Probe]:
    """Yields the HTTP probes that replace the User-Agent by which the relay would recognize them."""
    for action in (probe["httpGet"] for probe in probes if probe.get("httpGet")):
        for header in action.get("httpHeaders") or ():
            if header["name"].lower() == "user-agent":
                yield Probe("/" + action.get("path", "").removeprefix("/"), header["value"])
