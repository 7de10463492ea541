"""Proof that a partition is active, or is gone: one-way datagrams over its edges.

A probe of an edge is a datagram with a nonce, sent in the source pod's network namespace to a socket in the
target pod's; between pods with IPv4 and IPv6 addresses there is one of each family. A cut edge must swallow
it and an edge left alone must deliver it, each direction for itself: the presence of our own rule proves
nothing, and neither does a TCP connection that needs both directions.

A system of more than 32 members has too many edges for that. Each pod has one rule, which the kernel takes
whole or not at all, so every pod gets a probe that its rule must drop and one that it must let in, and sends
one of each.
"""

from typing import TYPE_CHECKING

from faultlab_chaos.contract.grudges import Edge
from faultlab_operator.common.edges import MAX_FULLY_PROBED, Sources, among, count_edges, covering, pairs
from faultlab_operator.faults.cluster_ips import prove_with_services
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.datagram_probes import probe
from faultlab_operator.faults.partition.resource import NetworkPartition

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


async def prove(agents: "Agents", partition: NetworkPartition, scope: Scope, active: bool) -> Proof:
    """One round over the edges among the system's members and loads. Raises AgentError.

    A pod that is just waiting to be started again is asked only where the partition itself cuts it off.
    """
    between_pods = _prove_between_pods(agents, partition, scope, active)
    return await (
        prove_with_services(agents, partition.status, scope, between_pods, None) if active else between_pods
    )


async def _prove_between_pods(
    agents: "Agents", partition: NetworkPartition, scope: Scope, active: bool
) -> Proof:
    own = among(partition.status.unheard, scope.pods)
    others = _other_edges(scope, own)
    sampled = len(scope.members) > MAX_FULLY_PROBED
    choose = covering if sampled else pairs
    probed, beside = [Edge(*each) for each in choose(own)], [Edge(*each) for each in choose(others)]
    cut, left = (probed, beside) if active else ([], [*probed, *beside])
    found = await probe(agents, scope.pods, cut, left)
    if not found.holds:
        return Proof(False, found.describe())
    if not sampled:
        dropped = f"{len(cut)} edges drop datagrams, all others deliver them"
        return Proof(True, dropped if active else "datagrams pass every edge again")
    of_cut = f"{len(probed):,} of the {count_edges(own):,} cut edges"
    of_others = f"{len(beside):,} of the {count_edges(others):,} others"
    result = f"{of_cut} drop datagrams and {of_others} deliver them"
    if not active:
        result = f"datagrams pass {of_cut} again, and {of_others}"
    return Proof(
        True,
        f"{result}; the rest were not probed: the sample has an edge of each kind to and from every pod that "
        "has one",
    )


def _other_edges(scope: Scope, cut: Sources) -> Sources:
    """Member to member, and between members and load pods; load pods do not talk to each other."""
    running = frozenset(name for name, pod in scope.pods.items() if pod.runs)
    members = running.intersection(scope.members)
    return {
        name: (running if name in members else members).difference(cut.get(name, ()), [name])
        for name in running
    }
