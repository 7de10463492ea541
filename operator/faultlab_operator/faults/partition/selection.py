"""Chooses the edges that a partition cuts, from its spec and the current members.

Does no I/O. Where several members fit, the seed chooses, so that a run can be repeated. Raises Refusal for
what can never be done, and NotYet for what may be possible soon.
"""

import itertools
import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from faultlab.contract.run import CutEdge
from faultlab_chaos.contract import grudges
from faultlab_chaos.contract.errors import GrudgeError
from faultlab_chaos.contract.grudges import Edge, Grudge
from faultlab_operator.common.edges import MAX_LISTED, collect_endpoints, count_edges
from faultlab_operator.common.load_pods import find_load_name, is_worker_pod_name
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.common.workloads import MAX_NAMED, abbreviate_names, summarize_pods
from faultlab_operator.core.nodes import ZONE_LABEL
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.edge_matrix import EdgeMatrix
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.partition.resource import (
    Cut,
    NetworkPartition,
    NetworkPartitionSpec,
    Topology,
)
from faultlab_operator.faults.pods import find_reachable_addresses, get_family
from faultlab_operator.faults.roles import Members, check_member_limit, members_of

MIN_MEMBERS = 2
OBSTACLES = frozenset(
    {"AlreadyPartitioned", "NoCommonAddressFamily", "NoClients", "NoZones", "TooFewMembers"}
)


@dataclass(frozen=True)
class Selection:
    """The cut that was selected for a partition."""

    cut_off: tuple[str, ...]
    """Members on the cut-off side; empty for topologies that have none (majoritiesRing)."""
    grudge: Grudge
    """The cut among members and load pods."""
    leader: str | None

    @property
    def edges(self) -> tuple[Edge, ...]:
        """The directed edges that the grudge cuts."""
        return grudges.list_cut_edges(self.grudge)


def choose(partition: NetworkPartition, scope: Scope, others: tuple[NetworkPartition, ...]) -> None:
    """Writes the sides and the cut edges into the status. Raises Refusal or NotYet.

    A system can have only one partition at a time, because no probe could distinguish two.
    """
    for other in others:
        metadata = other.metadata
        until = other.status.heals_at or "it ends"
        raise Refusal(
            "AlreadyPartitioned",
            f"{metadata.name} partitions {scope.system.name} already, until {until} (`kubectl -n "
            f"{metadata.namespace} delete networkpartition {metadata.name}` heals it at once)",
        )
    _check_common_family(scope)
    status = partition.status
    if partition.spec.needs_node_labels and status.zones is None:
        status.zones = group_by_zone_label(partition.spec.topology, scope)
        if partition.spec.clients == "split":
            _add_worker_pods(status.zones, partition.spec.topology, scope)
    selection = select(partition.spec, scope.roster, scope.load_pods, status.seed or 0, status.zones)
    status.members = list(scope.members)
    record_selection(partition, scope, selection)


def record_selection(partition: NetworkPartition, scope: Scope, selection: Selection) -> None:
    """Writes the cut-off side, the cut edges and their description into the status."""
    status = partition.status
    status.cut_off = list(selection.cut_off)
    if count_edges(selection.grudge) > MAX_LISTED:
        status.cut_edges = []
        status.cut_matrix = EdgeMatrix.of(selection.grudge)
    else:
        status.cut_edges = [Cut(source=edge.source, target=edge.target) for edge in selection.edges]
        status.cut_matrix = None
    status.cut = _describe(partition.spec, scope, selection)[:512]


def select(
    spec: NetworkPartitionSpec,
    members: Members,
    load_pods: Sequence[str],
    seed: int,
    zones: Mapping[str, list[str]] | None = None,
) -> Selection:
    """Resolves the spec's roles and topology to a cut. Raises Refusal or NotYet.

    `zones` lists the members and worker pods of each zone, as the nodes' labels define them.
    """
    if spec.topology.type == "clients":
        return _cut_off_clients(spec, members, load_pods, random.Random(seed))
    if len(members.names) < MIN_MEMBERS:
        raise Refusal(
            "TooFewMembers",
            f"a partition needs {MIN_MEMBERS} members or more and the selector matches "
            f"{len(members.names)}: select a system with more replicas",
        )
    zones = zones or {}
    member_zones: dict[str, list[str]] = {}
    for zone, pods in zones.items():
        member_zones[zone] = [pod for pod in pods if pod in members.names]
    try:
        cut_off, grudge = _apply_topology(
            spec, members, spec.topology.zones or member_zones, random.Random(seed)
        )
    except GrudgeError as error:
        raise Refusal("BadTopology", str(error)) from error
    check_member_limit(spec, len(cut_off) or len(collect_endpoints(grudge)))
    _check_cuts_something(spec, grudge)
    selection = Selection(cut_off, grudge, members.leader)
    reached = _place_clients(spec, members.names, selection, load_pods, zones)
    cuts = []
    for pod, side in reached.items():
        if unreachable := [name for name in members.names if name not in side]:
            cuts.append(grudges.separate([pod], unreachable))
    return replace(selection, grudge=grudges.merge(grudge, *cuts))


def _apply_topology(
    spec: NetworkPartitionSpec, members: Members, zones: Mapping[str, list[str]], rng: random.Random
) -> tuple[tuple[str, ...], Grudge]:
    """Returns the members on the cut-off side, and the grudge, for the spec's topology.

    Whatever the spec leaves open is drawn from `rng`. A ring has no cut-off side. Raises Refusal for an
    unknown topology.
    """
    topology = spec.topology
    nodes = list(members.names)
    direction = topology.direction or "both"
    chosen = members_of(spec.aim(topology.with_), members, rng)
    shuffled = rng.sample(nodes, len(nodes))
    match topology.type:
        case "isolate" if topology.towards is not None:
            return tuple(chosen), grudges.separate(
                chosen, _resolve_towards(topology, members, chosen, rng), direction
            )
        case "isolate":
            cut = grudges.merge(*(grudges.isolate(nodes, name, direction) for name in chosen))
            return tuple(chosen), cut
        case "halves":
            cut = grudges.halves(shuffled, chosen, direction)
            return _fill_smaller_side(nodes, shuffled, chosen, len(nodes) // 2), cut
        case "minority":
            size = topology.size or (len(nodes) - 1) // 2
            cut = grudges.minority(shuffled, chosen, topology.size, direction)
            return _fill_smaller_side(nodes, shuffled, chosen, size), cut
        case "bridge":
            bridge_node = chosen[0] if chosen else shuffled[0]
            others = [name for name in shuffled if name != bridge_node]
            return _sort_in_member_order(nodes, others[: len(others) // 2]), grudges.bridge(
                shuffled, bridge_node
            )
        case "majoritiesRing":
            return (), grudges.majorities_ring(nodes)
        case "oneWay":
            return tuple(chosen), _cut_one_way(topology, members, chosen, rng)
        case "groups":
            return _cut_groups(topology, nodes)
        case "zones":
            return cut_zones(topology, zones, nodes, chosen)
        case other:
            raise Refusal("BadTopology", f"topology.type {other!r} is not known to this operator")


def _cut_off_clients(
    spec: NetworkPartitionSpec, members: Members, load_pods: Sequence[str], rng: random.Random
) -> Selection:
    """Returns the selection that cuts load pods off from the chosen members, which still reach the other
    members. Raises NotYet if the system has no load, or lacks a load that the spec names.
    """
    topology = spec.topology
    chosen = members_of(spec.aim(topology.with_), members, rng)
    check_member_limit(spec, len(chosen))
    for name in topology.loads or ():
        if name not in map(find_load_name, load_pods):
            raise NotYet("NoClients", f"no LoadTest {name} loads this system")
    clients = [pod for pod in load_pods if not topology.loads or find_load_name(pod) in topology.loads]
    if not clients:
        raise NotYet("NoClients", "no LoadTest loads this system, so it has no clients to cut off")
    return Selection(
        tuple(chosen), grudges.separate(chosen, clients, topology.direction or "both"), members.leader
    )


def _resolve_towards(
    topology: Topology, members: Members, chosen: list[str], rng: random.Random
) -> list[str]:
    """Returns the members on the far side, by default all not chosen. Raises Refusal on an overlap."""
    towards = members_of(topology.towards, members, rng)
    if topology.towards is None:
        towards = [name for name in members.names if name not in chosen]
    on_both_sides = sorted(set(chosen) & set(towards))
    if on_both_sides:
        raise Refusal(
            "SelfPartition",
            f"{', '.join(on_both_sides)} cannot be cut off from itself: write different members in with and "
            "towards",
        )
    return towards


def _cut_one_way(topology: Topology, members: Members, chosen: list[str], rng: random.Random) -> Grudge:
    """Returns the grudge that drops packets to the chosen members for direction `in`, else from them."""
    towards = _resolve_towards(topology, members, chosen, rng)
    if topology.direction == "in":
        return grudges.one_way(towards, chosen)
    return grudges.one_way(chosen, towards)


def _cut_groups(topology: Topology, nodes: list[str]) -> tuple[tuple[str, ...], Grudge]:
    """Returns the members outside the largest group, and the grudge that separates all groups."""
    named = topology.groups or []
    cut = grudges.groups(nodes, named)
    listed = set(itertools.chain.from_iterable(named))
    all_groups = [*named, [name for name in nodes if name not in listed]]
    largest = max(all_groups, key=len)
    return tuple(name for name in nodes if name not in largest), cut


def _fill_smaller_side(
    nodes: Sequence[str], shuffled: Sequence[str], chosen: Sequence[str], size: int
) -> tuple[str, ...]:
    """Fills the smaller side as the grudge does: the chosen nodes first, then the others in order."""
    side = [*chosen, *(name for name in shuffled if name not in chosen)][:size]
    return _sort_in_member_order(nodes, side)


def _sort_in_member_order(nodes: Sequence[str], side: Sequence[str]) -> tuple[str, ...]:
    """Returns the members of `side` in the order in which `nodes` lists them."""
    inside = set(side)
    return tuple(name for name in nodes if name in inside)


def _check_cuts_something(spec: NetworkPartitionSpec, grudge: Grudge) -> None:
    """Raises Refusal if the grudge cuts no edge."""
    if not grudge:
        raise Refusal(
            "CutsNothing", f"topology {spec.topology.type} with these members cuts nothing: choose another"
        )


def _place_clients(
    spec: NetworkPartitionSpec,
    members: Sequence[str],
    selection: Selection,
    load_pods: Sequence[str],
    zones: Mapping[str, list[str]],
) -> dict[str, Sequence[str]]:
    """Returns the members that each load pod may reach, for the pods that `spec.clients` puts on one side.

    Raises Refusal if the topology has no sides, and NotYet if there are no worker pods to split.
    """
    if spec.clients == "both":
        return {}
    cut_off = selection.cut_off
    if not cut_off:
        raise Refusal(
            "NoSides",
            f"topology {spec.topology.type} has no majority and minority for clients: {spec.clients}: "
            "write clients: both",
        )
    rest = tuple(name for name in members if name not in cut_off)
    if spec.clients != "split":
        return dict.fromkeys(load_pods, rest if spec.clients == "majority" else cut_off)
    workers = list(filter(is_worker_pod_name, load_pods))
    if not workers:
        raise NotYet(
            "NoClients", "clients: split needs a load with worker pods: write workerPods in the load"
        )
    sides = sorted(_find_groups(members, selection) or filter(None, (rest, cut_off)), key=len, reverse=True)
    turns = itertools.cycle(sides)
    reached: dict[str, Sequence[str]] = {}
    for pod in workers:
        neighbours = next((set(pods) for pods in zones.values() if pod in pods), set())
        own_sides = [side for side in sides if neighbours.intersection(side)]
        reached[pod] = own_sides[0] if own_sides else next(turns)
    return reached


def _find_groups(members: Sequence[str], selection: Selection) -> tuple[tuple[str, ...], ...]:
    """Returns the groups of members that are fully cut off from each other; empty if there are none."""
    cut = [CutEdge(edge.source, edge.target) for edge in selection.edges]
    return Reachability(members, cut).find_groups() or ()


def _describe(spec: NetworkPartitionSpec, scope: Scope, selection: Selection) -> str:
    """Returns the selected cut in words for the status, with its topology and whether it flaps."""
    topology = spec.topology.type
    if topology == "bridge":
        description = _describe_bridge(scope, selection)
    elif topology == "clients" or (topology == "isolate" and spec.topology.towards):
        far = sorted(collect_endpoints(selection.grudge) - set(selection.cut_off))
        description = f"{_format_side(selection.cut_off, scope)} | {_format_side(far, scope)} ({topology})"
    else:
        description = f"{_describe_groups(scope, selection)} ({topology})"
    return f"{description}, flapping" if spec.flapping else description


def _describe_bridge(scope: Scope, selection: Selection) -> str:
    """Describes a bridge's two halves. The member in the middle hears both, so it is listed in neither."""
    unheard = {
        name for name, sources in selection.grudge.items() if not sources.isdisjoint(selection.cut_off)
    }
    far = [name for name in scope.members if name in unheard]
    middle = [name for name in scope.members if name not in (*far, *selection.cut_off)]
    return (
        f"{_format_side(selection.cut_off, scope)} | {_format_side(far, scope)} (bridge: "
        f"{','.join(middle)} hears both)"
    )


def _describe_groups(scope: Scope, selection: Selection) -> str:
    """Returns the groups of members that can still reach each other, separated by `|`.

    With at most two groups, shows the cut-off side and the rest, or `each | some others` if there is no such
    side.
    """
    groups = _find_groups(scope.members, selection)
    isolates_both = len(groups) == len(selection.cut_off) == len(scope.members)
    if len(groups) <= 2 and not isolates_both:
        if not selection.cut_off:
            return "each | some others"
        groups = (selection.cut_off, tuple(name for name in scope.members if name not in selection.cut_off))
    return " | ".join(abbreviate_names([_format_side(group, scope) for group in groups]))


def _format_side(pods: Sequence[str], scope: Scope) -> str:
    """Returns the pods' names separated by commas, or a summary if there are more than `MAX_NAMED`."""
    return ",".join(pods) if len(pods) <= MAX_NAMED else summarize_pods(pods, scope.workloads)


def _check_common_family(scope: Scope) -> None:
    """Raises Refusal if two pods have no address family in common, which probes would take for a cut."""
    by_families = {frozenset(map(get_family, pod.addresses)): pod for pod in scope.pods.values()}
    for first, second in itertools.combinations(by_families.values(), 2):
        if not find_reachable_addresses(first.addresses, second.addresses):
            raise Refusal(
                "NoCommonAddressFamily",
                f"pod {first.ref.name} has only the address {first.addresses[0]} and pod {second.ref.name} "
                f"only {second.addresses[0]}: they do not hear each other as it is; delete the one that is "
                "older than the cluster's new address family, so that the next has both",
            )


def group_by_zone_label(topology: Topology, scope: Scope) -> dict[str, list[str]]:
    """Returns the members by the zone label of their nodes.

    Raises NotYet if a member is not running, and Refusal if its node lacks the label.
    """
    label = topology.zone_label or ZONE_LABEL
    zones: dict[str, list[str]] = {}
    for name in scope.members:
        if name not in scope.pods:
            raise NotYet("NoZones", f"{name} is not running, so its zone is not known")
        node = scope.pods[name].node
        zone = scope.node_labels.get(node, {}).get(label)
        if not zone:
            raise Refusal(
                "NoZones",
                f"node {node}, where {name} runs, has no label {label}: label the nodes, or write "
                f"zones: {{a: [{name}], b: [...]}}",
            )
        zones.setdefault(zone, []).append(name)
    return zones


def _add_worker_pods(zones: dict[str, list[str]], topology: Topology, scope: Scope) -> None:
    """Adds each running worker pod to its node's zone, if that zone has members."""
    for name in filter(is_worker_pod_name, scope.load_pods):
        labels = scope.node_labels.get(scope.pods[name].node, {}) if name in scope.pods else {}
        zones.get(labels.get(topology.zone_label or ZONE_LABEL, ""), []).append(name)


def cut_zones(
    topology: Topology, zones: Mapping[str, list[str]], members: Sequence[str], chosen: Sequence[str]
) -> tuple[tuple[str, ...], Grudge]:
    """Returns the cut-off members and the grudge of a partition between zones.

    `chosen` are the members of `topology.with`. Raises Refusal and GrudgeError.
    """
    listed = set(chain.from_iterable(zones.values()))
    groups = [zones[zone] for zone in sorted(zones)]
    if unlisted := [name for name in members if name not in listed]:
        groups.append(unlisted)
    if len(groups) < 2:
        raise Refusal(
            "NoZones", "all members are in one zone: spread them, or write zones: {a: [NAME], b: [NAME, ...]}"
        )
    all_apart = grudges.groups(members, groups)  # Also refuses unknown and repeated names.
    if topology.zone is not None:
        if topology.zone not in zones:
            raise Refusal(
                "NoZones", f"no member is in zone {topology.zone}: write one of {', '.join(sorted(zones))}"
            )
        chosen = zones[topology.zone]
    if not chosen:
        return tuple(name for name in members if name not in max(groups, key=len)), all_apart
    cut_off = tuple(chain.from_iterable(group for group in groups if set(group) & set(chosen)))
    rest = [name for name in members if name not in cut_off]
    return cut_off, grudges.separate(cut_off, rest, topology.direction or "both")
