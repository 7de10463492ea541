"""Checks before a fault on links that the cluster's network lets the probes prove it.

Only evidence of dropped probes stops a fault. If an agent is slow or a pod cannot be entered, the fault
begins, and its proof reports the problem.
"""

import asyncio
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from itertools import permutations
from typing import Final

from faultlab_chaos.contract.grudges import Edge
from faultlab_operator.common.edges import collect_endpoints, group_sources_by_target
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.cluster_ips import describe_proxies
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.datagram_probes import ProbePath, format_paths, probe
from faultlab_operator.faults.errors import AgentError, Refusal
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import FaultResource, FaultStatus
from faultlab_operator.faults.state import is_healing, is_wanted

MAX_PROBED_PODS: Final = 12
MAX_DELAY_S: Final = 0.5
"""How long the first round may delay the fault. Further rounds follow only if it lost a probe."""
_FIRST_WAIT_MS: Final = 100
_CONFIRMATIONS: Final = 3


def find_faulted_pods(faults: Iterable[FaultResource], namespace: str, now: datetime) -> set[str]:
    """Returns the names of the pods that an active or healing fault of any kind affects."""
    pods: set[str] = set()
    for fault in faults:
        if fault.target_namespace == namespace and (is_wanted(fault, now) or is_healing(fault, now)):
            pods |= FAULTS[fault.kind_name].touches(fault)
    return pods


async def is_network_open(agents: Agents, scope: Scope, faulted: Collection[str], timeout_s: float) -> bool:
    """Probes a sample of the edges between the pods that are not `faulted`, and returns whether all probes
    arrive in time. Returns False if there is no such edge or an agent fails.

    Needs no targets, so it can run before a fault is due.
    """
    pods = _filter_probeable(scope, faulted)
    edges = _sample_edges(pods, scope, pods)
    with suppress(AgentError, TimeoutError):
        async with asyncio.timeout(timeout_s):
            return bool(edges) and (await probe(agents, pods, (), edges, _FIRST_WAIT_MS)).is_as_expected
    return False


async def check_network(
    agents: Agents, status: FaultStatus, scope: Scope, faulted: Collection[str], *, is_open: bool = False
) -> str:
    """Returns a warning if a proxy answers the handshakes through Services, otherwise an empty string.

    `status` has the chosen edges, and `faulted` the pods under other faults, which are left out. Unless the
    network is known to be open, raises Refusal if it drops the probes.
    """
    affected = collect_endpoints(group_sources_by_target((*status.severed, *status.degraded)))
    pods = _filter_probeable(scope, faulted)
    if not affected.intersection(pods):
        return ""
    edges = [] if is_open else _sample_edges(pods, scope, affected)
    if not status.severed:  # A partition's proof probes all edges, other proofs only those of their pods.
        edges = [edge for edge in edges if affected.intersection(edge)]
    dropped, warning = await asyncio.gather(
        _find_dropped(agents, pods, edges), _find_proxies(agents, status, pods)
    )
    if dropped:
        raise Refusal(
            "ProbesBlocked",
            f"the network drops the UDP probes that would prove this fault ({format_paths(dropped)}), and no "
            "fault is active on these pods. Check the NetworkPolicies (`kubectl get networkpolicies -n "
            f"{scope.system.namespace}`) and the security groups or firewalls between the nodes: allow UDP "
            "ports 32768-60999 in both directions among the system's pods and its load",
        )
    return warning


def _filter_probeable(scope: Scope, faulted: Collection[str]) -> dict[str, PodLocation]:
    """Returns the scope's pods that are running and are not in `faulted`."""
    return {name: pod for name, pod in scope.pods.items() if pod.is_running and name not in faulted}


def _sample_edges(pods: Mapping[str, PodLocation], scope: Scope, affected: Collection[str]) -> list[Edge]:
    """Returns all edges among a sample of the pods, except between load pods, which do not talk to each
    other.
    """
    pairs = permutations(_sample_pods(pods, scope, affected), 2)
    return [Edge(*pair) for pair in pairs if not set(pair).issubset(scope.load_pods)]


def _sample_pods(pods: Mapping[str, PodLocation], scope: Scope, affected: Collection[str]) -> list[str]:
    """Chooses the pods to probe, affected pods first.

    It prefers a pod of each workload, since policies select by label, and of each node, because of firewalls.
    """
    names = sorted(pods, key=lambda name: (name not in affected, name))
    by_workload: dict[str, str] = {}
    by_node: dict[str, str] = {}
    for name in names:
        by_workload.setdefault(name if name in scope.load_pods else scope.workloads.get(name, ""), name)
        by_node.setdefault(pods[name].node, name)
    return list(dict.fromkeys((*by_workload.values(), *by_node.values(), *names)))[:MAX_PROBED_PODS]


async def _find_dropped(
    agents: Agents, pods: Mapping[str, PodLocation], edges: Sequence[Edge]
) -> list[ProbePath]:
    """Probes the edges in several rounds, and returns the paths that lose their probe in every round,
    although no agent has a fault in their pods. Returns none if an agent fails or the first round times out.
    """
    with suppress(AgentError, TimeoutError):
        async with asyncio.timeout(MAX_DELAY_S):
            silent = set((await probe(agents, pods, (), edges, _FIRST_WAIT_MS)).silent)
        for _ in range(_CONFIRMATIONS):
            if silent:
                silent = await _select_paths_without_injections(agents, pods, silent)
            if silent:
                silent &= set((await probe(agents, pods, (), {path.edge for path in silent})).silent)
        return sorted(silent)
    return []


async def _select_paths_without_injections(
    agents: Agents, pods: Mapping[str, PodLocation], silent: set[ProbePath]
) -> set[ProbePath]:
    """Returns the silent paths on which no agent has an injection at either end.

    Agents also know the faults that have no resource any more, and whose leases are still running.
    """
    nodes: set[str] = set()
    for path in silent:
        nodes.update(pods[name].node for name in path.edge)
    injected: set[tuple[str, str]] = set()
    for response in await asyncio.gather(*map(agents.fetch_active_injections, nodes)):
        injected.update((state.pod.namespace, state.pod.name) for state in response.injections)
    faulted = {name for name, pod in pods.items() if (pod.ref.namespace, name) in injected}
    return {path for path in silent if faulted.isdisjoint(path.edge)}


async def _find_proxies(agents: Agents, status: FaultStatus, pods: Mapping[str, PodLocation]) -> str:
    """Returns a note on the handshakes that local proxies answer; empty if none do, or on a timeout."""
    with suppress(TimeoutError):
        async with asyncio.timeout(MAX_DELAY_S):
            return await describe_proxies(agents, status, pods)
    return ""
