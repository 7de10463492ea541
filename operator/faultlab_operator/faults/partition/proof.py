"""Proves that a partition is active, or is gone, by sending one-way datagrams over its edges.

A probe of an edge is a datagram with a nonce, sent in the source pod's network namespace to a socket in the
target pod's. Between pods with IPv4 and IPv6 addresses there is one for each family. A cut edge must drop the
probe and any other edge must deliver it, in each direction separately. The presence of our own rule proves
nothing, and neither does a TCP connection, which needs both directions.

A system of more than 32 members has too many edges for that. Each pod has one rule, which the kernel applies
atomically, so every pod gets a probe that its rule must drop and one that it must accept, and sends one of
each.
"""

from typing import TYPE_CHECKING

from faultlab_chaos.contract.grudges import Edge
from faultlab_operator.common.edges import (
    MAX_FULLY_PROBED,
    SourcesByTarget,
    choose_covering_sample,
    count_edges,
    restrict_edges,
    to_pairs,
)
from faultlab_operator.common.load_pods import find_load_name, get_load_pod_name, is_worker_pod_name
from faultlab_operator.faults.cluster_ips import prove_with_services
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.datagram_probes import probe
from faultlab_operator.faults.partition.resource import NetworkPartition

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


async def prove(agents: Agents, partition: NetworkPartition, scope: Scope, active: bool) -> Proof:
    """Proves the partition or, unless `active`, its heal, by one round of probes among members and loads.

    A pod that is waiting to be restarted is probed only on the edges that the partition cuts. Raises
    AgentError.
    """
    between_pods = _prove_between_pods(agents, partition, scope, active)
    return await (
        prove_with_services(agents, partition.status, scope, between_pods, None) if active else between_pods
    )


async def _prove_between_pods(
    agents: Agents, partition: NetworkPartition, scope: Scope, active: bool
) -> Proof:
    """Probes that only the cut edges drop datagrams or, if not `active`, that all edges deliver them.

    Above `MAX_FULLY_PROBED` members or load pods, only a sample is probed.
    """
    cut_edges = restrict_edges(partition.status.unheard, scope.pods)
    others = _find_uncut_edges(scope, cut_edges)
    sampled = max(len(scope.members), len(scope.load_pods)) > MAX_FULLY_PROBED
    choose = choose_covering_sample if sampled else to_pairs
    probed = [Edge(*pair) for pair in choose(cut_edges)]
    control = [Edge(*pair) for pair in choose(others)]
    cut, uncut = (probed, control) if active else ([], [*probed, *control])
    found = await probe(agents, scope.pods, cut, uncut)
    if not found.is_as_expected:
        return Proof(False, found.describe())
    if not sampled:
        dropped = f"{len(cut)} edges drop datagrams, all others deliver them"
        return Proof(True, dropped if active else "datagrams pass every edge again")
    of_cut = f"{len(probed):,} of the {count_edges(cut_edges):,} cut edges"
    of_others = f"{len(control):,} of the {count_edges(others):,} others"
    result = f"{of_cut} drop datagrams and {of_others} deliver them"
    if not active:
        result = f"datagrams pass {of_cut} again, and {of_others}"
    return Proof(
        True,
        f"{result}; the rest were not probed: the sample has an edge of each kind to and from every pod that "
        "has one",
    )


def _find_uncut_edges(scope: Scope, cut: SourcesByTarget) -> SourcesByTarget:
    """Returns the uncut edges among running members, and between them and load pods.

    Of the edges between load pods, only those between a worker pod and its master carry anything.
    """
    running = frozenset(name for name, pod in scope.pods.items() if pod.is_running)
    members = running.intersection(scope.members)
    heard = {name: running if name in members else members for name in running}
    for worker in filter(is_worker_pod_name, running - members):
        if (master := get_load_pod_name(find_load_name(worker) or "")) in running:
            heard[worker] |= {master}
            heard[master] |= {worker}
    return {name: sources.difference(cut.get(name, ()), [name]) for name, sources in heard.items()}
