"""A NetworkFault on hosts outside the cluster: finds their addresses, and proves it by real packets.

The host's owner has not agreed to be probed. Agents resolve the names inside the pods, because reading a
pod's own DNS answers would miss those that it has cached.
"""

import asyncio
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_network
from itertools import chain
from typing import TYPE_CHECKING, Final

from faultlab.text import format_count, join_names
from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.address_set import NEVER_EXTERNAL, AddressSet
from faultlab_chaos.contract.wire import MAX_EXEMPT, PER_POD_MS
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.contract import AgentClient, Proof, Scope
from faultlab_operator.faults.errors import AgentError, NotYet, Refusal
from faultlab_operator.faults.network import cluster_addresses
from faultlab_operator.faults.network.cluster_addresses import ClusterAddresses
from faultlab_operator.faults.network.figures import measure
from faultlab_operator.faults.network.resource import MAX_HOST_ADDRESSES, ExternalHost, NetworkFault
from faultlab_operator.faults.pods import PodLocation, get_family

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.services import Services

_LOOKUP_MS: Final = 2000
_MAX_LOOKUP_PODS: Final = 16
_NAME: Final = re.compile(r"([-\w]{1,63}\.)*(?![0-9]+\.?$)[-\w]{1,63}\.?", re.ASCII)
"""Matches a host name. A last label of digits alone is taken for a mistyped address."""
_FAILURES: Final = {
    "timeout": "its name server does not answer",
    "unreachable": "its name server cannot be reached",
    "servfail": "its name server reports a failure",
    "refused": "its name server refuses the question",
}


async def look_up(services: Services, agents: Agents, fault: NetworkFault, scope: Scope) -> None:
    """Writes the hosts' addresses into the status, and the cluster's own among them.

    Before the fault begins, raises Refusal or NotYet for a host that it cannot affect. Later it only adds
    addresses: connections to those that a name had earlier may still be open.
    """
    hosts = fault.spec.external_hosts
    status = fault.status
    if not hosts:
        return
    hosts = list(dict.fromkeys(hosts))
    is_first = not status.external_hosts
    literal_networks = {host: network for host in hosts if (network := normalize_network(host))}
    pods = _choose_lookup_pods(status.targets, scope)
    answers = await _resolve(agents, pods, [host for host in hosts if host not in literal_networks])
    known = {external.host: external.addresses for external in status.external_hosts}
    new: dict[str, list[str]] = {}
    for host in hosts:
        current = [literal_networks[host]] if host in literal_networks else _merge_addresses(answers[host])
        new[host] = [address for address in current if address not in known.get(host, ())]
    has_range = any("/" in network for network in literal_networks.values())
    if not (is_first or has_range or any(new.values())):
        return
    cluster = await cluster_addresses.read(services)
    cluster_networks = cluster.everything
    chosen: list[ExternalHost] = []
    for host in hosts:
        outside = [
            address for address in new[host] if AddressSet.of([address]) - cluster_networks - NEVER_EXTERNAL
        ]
        if is_first and not new[host]:
            raise _make_unresolved_error(host, answers[host], pods)
        if is_first and not outside:
            raise _refuse_internal_host(host, new[host], cluster)
        chosen.append(
            ExternalHost(host=host, addresses=[*known.get(host, ()), *outside][-MAX_HOST_ADDRESSES:])
        )
    covered = AddressSet.of(chain.from_iterable(external.addresses for external in chosen))
    exempt = (covered & cluster_networks).networks()
    if has_range:
        _check_exemptions(exempt, cluster)
    status.external_hosts = chosen
    status.exempt = exempt
    if is_first:
        _check_families(status.external_networks, pods)


async def prove(agents: Agents, fault: NetworkFault, scope: Scope, active: bool) -> Proof:
    """Proves the fault by the real packets that have met it, or proves its heal if `active` is False.

    Stores the agents' counts in the status, and the proof is pending until a packet has matched. Raises
    AgentError.
    """
    targets = {name: scope.pods[name] for name in fault.status.targets if name in scope.pods}
    if not active:
        return await _prove_heal(agents, fault, targets)
    states = await agents.fetch_states(fault.id, targets.values())
    if missing := [name for name, pod in targets.items() if pod.is_running and name not in states]:
        return Proof(False, f"its rule is missing in {join_names(abbreviate_names(missing))}")
    await measure(agents, fault, scope)
    hosts = join_names(abbreviate_names(fault.spec.external_hosts or []))
    preposition = {"out": "to", "in": "from", "both": "to or from"}[fault.spec.flow]
    if not fault.status.matched_traffic:
        return Proof(
            False, f"it is in place, and no packet {preposition} {hosts} has met it so far", pending=True
        )
    seen_by_effect: Counter[str] = Counter()
    for count in fault.status.counts:
        seen_by_effect[count.effect] += count.seen
    packets = max(seen_by_effect[effect.name] for effect in fault.spec.build_wire_effects())
    return Proof(
        True, f"it has met {format_count(packets, 'real packet')} {preposition} {hosts}; the lab sent none"
    )


async def _prove_heal(agents: Agents, fault: NetworkFault, targets: Mapping[str, PodLocation]) -> Proof:
    """Returns a proof that holds if no agent has the fault's rule and no fault-free target has a detour."""
    remaining: list[str] = []
    for node in sorted({pod.node for pod in targets.values()}):
        states = (await agents.fetch_active_injections(node)).injections
        remaining += [state.pod.name for state in states if state.id == fault.id]
        # All faults in a pod share its detour, so the detour has to be gone only from pods without any fault.
        busy = {state.pod.name for state in states if state.pod.namespace == fault.target_namespace}
        free = [
            pod for name, pod in targets.items() if pod.node == node and pod.is_running and name not in busy
        ]
        request = traffic.FindDetours(tuple(pod.ref for pod in free))
        found = await agents.post(
            node, "/v1/traffic/detours", request, traffic.Detours, len(free) * PER_POD_MS
        )
        remaining += found.pods
    if remaining:
        return Proof(False, f"its rule is still in {join_names(abbreviate_names(sorted(set(remaining))))}")
    return Proof(True, f"its rule is gone from {format_count(len(targets), 'pod')}")


def normalize_network(host: str) -> str:
    """Returns an address or a range in its canonical form, or an empty string for a host name.

    Raises Refusal for anything else.
    """
    with suppress(ValueError):
        network = ip_network(host, strict=False)
        return str(network if network.num_addresses > 1 else network.network_address)
    if _NAME.fullmatch(host):
        return ""
    advice = "leave the port out, and list it in `ports`" if re.search(r"^[^:]*:\d+$", host) else ""
    raise Refusal(
        "InvalidHost",
        f"{host} is no name, address or range: {advice or 'write for example db.example.com or 10.8.0.0/16'}",
    )


def _choose_lookup_pods(targets: Iterable[str], scope: Scope) -> list[PodLocation]:
    """Chooses the pods in which to resolve names.

    It takes one pod of each workload, which has its own DNS settings, and then one of each node, which may
    have a cache.
    """
    by_workload: dict[str, PodLocation] = {}
    by_node: dict[str, PodLocation] = {}
    for name in targets:
        if name in scope.pods and scope.pods[name].is_running:
            by_workload.setdefault(scope.workloads.get(name, ""), scope.pods[name])
            by_node.setdefault(scope.pods[name].node, scope.pods[name])
    return list(dict.fromkeys((*by_workload.values(), *by_node.values())))[:_MAX_LOOKUP_PODS]


async def _resolve(
    agents: AgentClient, pods: Sequence[PodLocation], hosts: Sequence[str]
) -> dict[str, list[traffic.Found]]:
    """Looks up each name from inside each pod, and returns the answers by name, in the order of the pods.

    Raises NotYet if there is no pod or an agent fails.
    """
    if not hosts:
        return {}
    if not pods:
        raise NotYet("NameNotFound", "none of its pods is running, so no name can be looked up")

    async def look_up_in(pod: PodLocation) -> traffic.LookedUp:
        request = traffic.LookUp(pod.ref, tuple(hosts), _LOOKUP_MS)
        return await agents.post(pod.node, "/v1/traffic/lookup", request, traffic.LookedUp, _LOOKUP_MS)

    try:
        responses = await asyncio.gather(*map(look_up_in, pods))
    except AgentError as error:
        raise NotYet("NameNotFound", f"no name can be looked up: {error}") from error
    results: dict[str, list[traffic.Found]] = {}
    for index, host in enumerate(hosts):
        results[host] = [response.names[index] for response in responses]
    return results


def _merge_addresses(answers: Iterable[traffic.Found]) -> list[str]:
    """Returns the distinct addresses of all lookup answers, sorted."""
    return sorted(set(chain.from_iterable(found.addresses for found in answers)))


def _make_unresolved_error(
    host: str, answers: Sequence[traffic.Found], pods: Sequence[PodLocation]
) -> Exception:
    """Returns NotYet if a name server failed for this host, and a Refusal if the name does not exist."""
    for pod, found in zip(pods, answers, strict=True):
        if why := _FAILURES.get(found.outcome):
            return NotYet("NameNotFound", f"{host} does not resolve in pod {pod.ref.name}: {why}")
    return Refusal(
        "NameNotFound",
        f"{host} does not resolve in {join_names(abbreviate_names([pod.ref.name for pod in pods]))}: "
        "write the name that the program uses, or an address",
    )


def _refuse_internal_host(host: str, addresses: Sequence[str], cluster: ClusterAddresses) -> Refusal:
    """Returns the refusal for a host that is the cluster's own, or loopback, link-local or multicast."""
    subject = (
        host
        if normalize_network(host)
        else f"{host} resolves to {join_names(abbreviate_names(addresses))}, which"
    )
    if owner := cluster.find_owner(AddressSet.of(addresses)):
        return Refusal(
            "InsideCluster",
            f"{subject} belongs to {owner}, and the cluster's own addresses are exempt: to affect other "
            "pods, make them members and write towards",
        )
    return Refusal(
        "InsideCluster",
        f"{subject} is a loopback, link-local or multicast address, and these are exempt: write the address "
        "of the host itself",
    )


def _check_exemptions(exempt: Sequence[str], cluster: ClusterAddresses) -> None:
    """Raises Refusal if the cluster's own addresses are not all known, or too many must be exempt."""
    if not cluster.complete:
        raise Refusal(
            "ClusterUnknown",
            "the operator sees only some namespaces, and the cluster does not declare the ranges of its pods "
            "and Services, so a range could hit those of others: write names or single addresses",
        )
    if len(exempt) > MAX_EXEMPT:
        raise Refusal(
            "RangeTooWide",
            f"its ranges contain {len(exempt):,} of the cluster's own addresses, and at most {MAX_EXEMPT:,} "
            "can be exempt: write narrower ranges, or names",
        )


def _check_families(networks: Sequence[str], pods: Sequence[PodLocation]) -> None:
    """Raises Refusal if the hosts and the pods have no IP version in common."""
    host_families = {get_family(network) for network in networks}
    pod_families: set[str] = set()
    for pod in pods:
        pod_families.update(map(get_family, pod.addresses))
    if pod_families and not pod_families & host_families:
        raise Refusal(
            "NoCommonFamily",
            f"its hosts have only {host_families.pop()} addresses, and its pods only {pod_families.pop()} "
            "ones: write the addresses to which the pods send",
        )
