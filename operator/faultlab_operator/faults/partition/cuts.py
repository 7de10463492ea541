"""Selects the edges that a partition cuts, stores them in its status and builds the injections. Pure."""

import itertools
from collections.abc import Mapping

from faultlab.contract.run import CutEdge
from faultlab_chaos.contract.grudges import Edge
from faultlab_chaos.contract.wire import AnyInjection, DropRule, PartitionInjection
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.faults.contract import LEASE_MS, Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.partition.resource import Cut, NetworkPartition
from faultlab_operator.faults.partition.selection import Selection, select
from faultlab_operator.faults.pods import PodAt, family, ways
from faultlab_operator.faults.roles import Members

OBSTACLES = frozenset({"AlreadyPartitioned", "NoCommonAddressFamily", "TooFewMembers"})


def choose(partition: NetworkPartition, scope: Scope, others: tuple[NetworkPartition, ...]) -> None:
    """Writes the sides into the status. One partition a system at a time: no probe could tell two apart."""
    for other in others:
        metadata, until = other.metadata, other.status.heals_at or "it ends"
        raise Refusal(
            "AlreadyPartitioned",
            f"{metadata.name} partitions {scope.system.name} already, until {until} (`kubectl -n "
            f"{metadata.namespace} delete networkpartition {metadata.name}` heals it at once)",
        )
    _share_a_family(scope)
    status = partition.status
    members = Members(scope.members, scope.leader, scope.places)
    selection = select(partition.spec, members, scope.load_pods, status.seed or 0)
    status.cut_off = list(selection.cut_off)
    status.cut_edges = [Cut(source=edge.source, target=edge.target) for edge in selection.edges]
    topology = partition.spec.topology.type
    shown = _bridge(scope, selection) if topology == "bridge" else f"{_shape(scope, selection)} ({topology})"
    status.cut = shown[:512]


def edges_of(partition: NetworkPartition) -> tuple[Edge, ...]:
    return tuple(Edge(cut.source, cut.target) for cut in partition.status.cut_edges)


def ends_of(partition: NetworkPartition) -> frozenset[str]:
    """The pods at the ends of its cut edges."""
    return frozenset(name for edge in edges_of(partition) for name in edge)


def injections(partition: NetworkPartition, pods: Mapping[str, PodAt]) -> dict[str, AnyInjection]:
    """Builds each node's injection: the sources whose packets its pods drop.

    Pods that do not run have no place in it: they cannot hear anybody, and come in when they run again.
    """
    unheard: dict[str, set[str]] = {}
    for edge in edges_of(partition):
        if edge.source in pods and edge.target in pods:
            unheard.setdefault(edge.target, set()).update(pods[edge.source].addresses)
    by_node: dict[str, list[DropRule]] = {}
    for name in sorted(unheard):
        at = pods[name]
        sources = sorted(unheard[name])
        ipv4, ipv6 = (tuple(each for each in sources if family(each) == one) for one in ("IPv4", "IPv6"))
        by_node.setdefault(at.node, []).append(DropRule(at.ref, ipv4, ipv6))
    return {node: PartitionInjection(partition.id, LEASE_MS, tuple(deaf)) for node, deaf in by_node.items()}


def _bridge(scope: Scope, selection: Selection) -> str:
    """The member in the middle hears both halves, so it is listed in neither."""
    unheard = {edge.target for edge in selection.edges if edge.source in selection.cut_off}
    far = [name for name in scope.members if name in unheard]
    middle = [name for name in scope.members if name not in (*far, *selection.cut_off)]
    return f"{','.join(selection.cut_off)} | {','.join(far)} (bridge: {','.join(middle)} hears both)"


def _shape(scope: Scope, selection: Selection) -> str:
    """Describes which members can still reach each other. Of more than two groups none stands for the others:
    perhaps none can lead."""
    cut = (CutEdge(edge.source, edge.target) for edge in selection.edges)
    groups = Reachability(scope.members, cut).groups() or ()
    if len(groups) <= 2:
        if not selection.cut_off:
            return "each | some others"
        groups = (selection.cut_off, tuple(name for name in scope.members if name not in selection.cut_off))
    return " | ".join(",".join(group) for group in groups)


def _share_a_family(scope: Scope) -> None:
    """Raises Refusal for two pods that do not hear each other anyway: no probe could tell a cut from that."""
    for one, other in itertools.combinations(scope.pods.values(), 2):
        if not ways(one.addresses, other.addresses):
            raise Refusal(
                "NoCommonAddressFamily",
                f"pod {one.ref.name} has only the address {one.addresses[0]} and pod {other.ref.name} only "
                f"{other.addresses[0]}: they do not hear each other as it is; delete the one that is older "
                "than the cluster's new address family, so that the next has both",
            )
