"""Assigns members to zones, and computes partitions between zones. Does no I/O."""

from collections.abc import Mapping, Sequence
from itertools import chain

from faultlab_chaos.contract import grudges
from faultlab_chaos.contract.grudges import Grudge
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.partition.resource import ZONE_LABEL, Topology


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
