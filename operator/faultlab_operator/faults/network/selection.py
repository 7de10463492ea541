"""Chooses the edges of a network fault, stores them in its status and builds the injections. No I/O."""

import random
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import product

from faultlab.contract.run import CutEdge
from faultlab.text import join_names
from faultlab_chaos.contract.wire import AnyInjection, ExternalHosts, NetworkInjection, ShapedPod
from faultlab_operator.common.edges import MAX_LISTED, group_sources_by_target
from faultlab_operator.common.workloads import abbreviate_names, summarize_pods
from faultlab_operator.faults.cluster_ips import find_covered_services
from faultlab_operator.faults.contract import LEASE_MS, Scope
from faultlab_operator.faults.edge_matrix import EdgeMatrix
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.network.resource import DegradedEdge, NetworkFault, NetworkFaultSpec
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.roles import check_member_limit, members_of


def choose(fault: NetworkFault, scope: Scope, _others: tuple[NetworkFault, ...] = ()) -> None:
    """Writes the targets and edges into the status. Raises Refusal or NotYet.

    Other network faults are no obstacle: their effects add up.
    """
    spec = fault.spec
    status = fault.status
    spec.build_wire_effects()  # Only to raise Refusal for invalid effects.
    near, far = spec.sides
    before = status.targets
    if not before or (near is not None and near.follow):
        status.targets = members_of(spec.aim(near), scope.roster, random.Random(status.seed or 0))
    check_member_limit(spec, len(status.targets))
    status.remarks = list(_iter_remarks(spec))
    if spec.dns is not None:
        status.links = f"the name lookups of {summarize_pods(status.targets, scope.workloads)}"[:512]
        return
    if spec.external_hosts:
        pods = summarize_pods(status.targets, scope.workloads)
        hosts = join_names(abbreviate_names(spec.external_hosts))
        ends = {"out": f"from {pods} to", "in": f"to {pods} from", "both": f"between {pods} and"}[spec.flow]
        status.links = f"the traffic {ends} {hosts} outside the cluster"[:512]
        return
    if status.targets != before or (far.follow if far else spec.follows):
        status.towards = _choose_far_side(spec, status.targets, scope, status.seed or 0)
    outgoing = {
        (source, target) for source, target in product(status.targets, status.towards) if source != target
    }
    incoming = {(target, source) for source, target in outgoing}
    edges = {"out": outgoing, "in": incoming, "both": outgoing | incoming}[spec.flow]
    if not edges:
        raise Refusal(
            "NoEdges",
            f"{join_names(status.targets)} is at both ends of the link: "
            "write another member for the other end, or peers: clients",
        )
    if len(edges) > MAX_LISTED:
        status.edges = []
        status.edge_matrix = EdgeMatrix.of(group_sources_by_target(CutEdge(*edge) for edge in edges))
    else:
        status.edges = [DegradedEdge(source=source, target=target) for source, target in sorted(edges)]
        status.edge_matrix = None
    status.links = _describe(status.targets, status.towards, spec.flow, scope)[:512]


def touches(fault: NetworkFault) -> frozenset[str]:
    """Returns the names of the pods at both ends of the affected links."""
    return frozenset((*fault.status.targets, *fault.status.towards))


def injections(fault: NetworkFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Builds each node's injection.

    Each edge is shaped in the pod where its packets arrive, or else where they leave the cluster.
    """
    spec = fault.spec
    status = fault.status
    in_targets = spec.dns is not None or bool(spec.external_hosts)
    sources = dict.fromkeys(status.targets, frozenset[str]()) if in_targets else status.sources
    # The pods of one side share their peers.
    peers: dict[frozenset[str], tuple[tuple[str, ...], ...]] = {}
    for senders in set(sources.values()):
        peers[senders] = tuple(pods[name].addresses for name in sorted(senders) if name in pods)
    by_node: dict[str, list[ShapedPod]] = {}
    for name in sorted(sources.keys() & pods.keys()):
        senders = sources[name]
        services = tuple(tuple(service.addresses) for service in find_covered_services(status, senders))
        if peers[senders] or in_targets:
            by_node.setdefault(pods[name].node, []).append(
                ShapedPod(pods[name].ref, peers[senders], services)
            )
    effects = spec.build_wire_effects()
    ports = tuple(spec.ports or ())
    external = _make_external_hosts(fault)
    return {
        node: NetworkInjection(fault.id, LEASE_MS, tuple(shaped), effects, ports, status.seed or 0, external)
        for node, shaped in by_node.items()
    }


def _make_external_hosts(fault: NetworkFault) -> ExternalHosts | None:
    """Returns the external networks, exemptions and directions for the agents; None without such hosts."""
    status = fault.status
    flow = fault.spec.flow
    if not fault.spec.external_hosts:
        return None
    return ExternalHosts(
        status.external_networks, status.exempt_networks, ("in", "out") if flow == "both" else (flow,)
    )


def _choose_far_side(spec: NetworkFaultSpec, targets: list[str], scope: Scope, seed: int) -> list[str]:
    """Returns the pods at the other end of the targets' links: the members that the spec's second side
    selects (by default all others), the load's pods, or both, according to `peers`.

    Raises NotYet if only clients are requested and there are none. May also raise Refusal.
    """
    if spec.peers == "clients" and not scope.load_pods:
        raise NotYet("NoClients", f"no LoadTest loads {scope.system.name}, so it has no clients")
    clients = [] if spec.peers == "members" else list(scope.load_pods)
    if spec.peers == "clients":
        return clients
    far = spec.sides[1]
    roster = scope.roster
    others = tuple(name for name in scope.members if name not in targets)
    if far is None:
        return [*(others if len(targets) == 1 else scope.members), *clients]
    if far.role in ("any", "follower") and far.mode in (None, "one", "busiest") and far.part is None:
        eligible = [name for name in others if far.role == "any" or name != scope.leader]
        roster = replace(roster, names=others) if eligible else roster  # Do not draw the same member twice.
    elif far.labels is not None and far.mode in ("one", "busiest"):
        fits = any(far.labels.items() <= scope.labels.get(name, {}).items() for name in others)
        roster = replace(roster, names=others) if fits else roster
    return [*members_of(far, roster, random.Random(seed + 1)), *clients]


def _describe(targets: list[str], towards: list[str], direction: str, scope: Scope) -> str:
    """Returns the chosen links in words, such as `the link from a to b`."""
    members = scope.members
    near, far = summarize_pods(targets, scope.workloads), summarize_pods(towards, scope.workloads)
    if set(targets) == set(towards):
        return f"all links among {near}"
    if set(members) <= set(towards):
        far = join_names(["all other members", *(name for name in towards if name not in members)])
    is_single_link = len(targets) == len(towards) == 1
    if direction == "both":
        return f"the link between {near} and {far}" if is_single_link else f"the links of {near} with {far}"
    links = "the link" if is_single_link else "the links"
    return f"{links} from {near} to {far}" if direction == "out" else f"{links} from {far} to {near}"


def _iter_remarks(spec: NetworkFaultSpec) -> Iterator[str]:
    """Yields notes on how programs experience the spec's effects."""
    if spec.duplicate or spec.reorder or (spec.delay and spec.delay.jitter):
        yield (
            "TCP discards duplicates and restores the order of packets, so a program behind it sees only "
            "delay. To duplicate and reorder whole messages, run a scenario with --world simulation."
        )
    if spec.corrupt:
        yield "TCP and UDP checksums catch a flipped bit, so a program sees corruption as loss."
    if spec.loss or spec.corrupt:
        yield "TCP retransmits lost packets, so a program behind it sees stalls, often of 200 ms or more."
    if spec.rate:
        yield "A sender that exceeds the rate fills the queue, which delays all other packets on that edge."
    if spec.external_hosts:
        yield "Connections that are already open are affected too, and their programs are not notified."
    if spec.dns:
        yield "Open connections, cached addresses and names in /etc/hosts keep working."
