"""Derives from what a system needs to serve whether it does, and whether it would without any one node.

Each system describes its needs as quorums. The rules here are the same for all of them.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from faultlab.text import join_clauses, join_names
from faultlab_kube.objects import get_labels
from faultlab_operator.core.cache import Cache
from faultlab_operator.core.nodes import ZONE_LABEL, is_not_ready
from faultlab_operator.resources.system import MAX_PLACEMENT_LENGTH, LocatedMember, SystemStatus

_MAX_NAMED: Final = 4
"""The most quorums, members or nodes that one message names."""

Assessment = tuple[bool | None, str, str]
"""A condition's status, which is None if it is unknown, its reason and its message."""


class Quorum(NamedTuple):
    """Members of which a system needs a certain number."""

    name: str
    """What they are, in the plural: `voters`, `copies of shard 2`."""
    members: Collection[str]
    needed: int


def require_majority(name: str, members: Collection[str]) -> Quorum:
    """Returns the quorum that needs more than half of the members."""
    return Quorum(name, members, len(members) // 2 + 1)


class Needs(NamedTuple):
    """What a system needs to serve, and what it has now."""

    quorums: Sequence[Quorum]
    """The system needs every one of them."""
    serving: Collection[str]
    """The members that count towards their quorums now."""
    obstacle: Assessment | None = None
    """The condition Available, if something other than the quorums decides it now."""
    is_complete: bool = True
    """False if the system may need more than the lab knows of."""


def assess_availability(needs: Needs) -> Assessment:
    """Returns the condition Available, which is true if every quorum has enough serving members."""
    if needs.obstacle is not None:
        return needs.obstacle
    if lacking := _describe_lacking(needs.quorums, needs.serving):
        return False, "NoQuorum", f"too few members serve: {lacking}"
    return True, "Serving", "enough members serve"


def assess_node_loss(needs: Needs, members: Sequence[LocatedMember]) -> Assessment:
    """Returns the condition SurvivesNodeLoss. Members that do not serve now count as lost already."""
    if unscheduled := [member.name for member in members if member.node is None]:
        return None, "NotScheduled", f"not scheduled yet: {join_names(unscheduled, limit=_MAX_NAMED)}"
    if assess_availability(needs)[0] is False:
        return False, "NotAvailable", "it does not serve now"
    losses: list[str] = []
    for node, neighbours in _group_by_node(members).items():
        left = set(needs.serving) - {member.name for member in neighbours}
        if lacking := _describe_lacking(needs.quorums, left):
            losses.append(f"the loss of machine {node} would leave {lacking}")
    if losses:
        return False, "TooFewMembersLeft", join_clauses(losses, _MAX_NAMED)
    if not needs.is_complete:
        return None, "UnknownFailover", "members would be left, but the lab does not know if they take over"
    return True, "EnoughMembersLeft", "enough members would be left after the loss of any one machine"


def locate_members(cache: Cache, namespace: str, status: SystemStatus, before: SystemStatus) -> None:
    """Fills in where the members of `status` run. One without a scheduled pod stays where it was `before`."""
    last_nodes = {member.name: member.node for member in before.members}
    for member in status.members:
        pod = cache.get("Pod", namespace, member.name) or {}
        member.node = (pod.get("spec") or {}).get("nodeName") or last_nodes.get(member.name)
        if (node := cache.get("Node", "", member.node or "")) is not None:
            member.zone = get_labels(node).get(ZONE_LABEL) or None
            member.node_ready = not is_not_ready(node)
    status.placement = _format_placement(status.members) or None


def _format_placement(members: Sequence[LocatedMember]) -> str:
    """Formats the members by node: `worker (zone-a): demo-0, demo-2; worker2 (zone-b, NotReady): demo-1`."""
    entries: list[str] = []
    for node, neighbours in _group_by_node(members).items():
        first = neighbours[0]
        notes = ", ".join(filter(None, (first.zone, "NotReady" if first.node_ready is False else None)))
        title = f"{node} ({notes})" if notes else node
        entries.append(f"{title}: {', '.join(member.name for member in neighbours)}")
    text = "; ".join(entries)
    return text if len(text) <= MAX_PLACEMENT_LENGTH else f"{text[: MAX_PLACEMENT_LENGTH - 3]}..."


def _group_by_node(members: Sequence[LocatedMember]) -> dict[str, list[LocatedMember]]:
    """Returns the scheduled members of each node, in the order of the nodes' names."""
    by_node: dict[str, list[LocatedMember]] = defaultdict(list)
    for member in members:
        if member.node is not None:
            by_node[member.node].append(member)
    return dict(sorted(by_node.items()))


def _describe_lacking(quorums: Sequence[Quorum], serving: Collection[str]) -> str:
    """Describes the quorums that these members do not reach; empty if they reach all."""
    lacking = [
        f"{count} of {len(quorum.members)} {quorum.name} ({quorum.needed} needed)"
        for quorum in quorums
        if (count := sum(member in serving for member in quorum.members)) < quorum.needed
    ]
    return join_names(lacking, limit=_MAX_NAMED)
