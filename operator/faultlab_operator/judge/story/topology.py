"""The shape of a network partition in words, derived from the links that were really cut."""

from collections.abc import Sequence

from faultlab.contract.run import CutEdge
from faultlab_operator.common.formatting import names, was
from faultlab_operator.common.reachability import Reachability

Group = tuple[str, ...]


def describe_links(edges: Sequence[CutEdge]) -> str:
    """`traffic between a and b`, or `traffic from a to b` where the other direction works."""
    both, one_way = _bundles(edges)
    clauses = [
        f"between {a[0]} and {b[0]}" if len(a) == len(b) == 1 else f"between {_set(a)} and {_set(b)}"
        for a, b in both
    ]
    clauses += [f"from {names(sources)} to {names(targets)}" for sources, targets in one_way]
    return f"traffic {', '.join(clauses)}"


def describe_partition(reachability: Reachability, lasted: str) -> str:
    """A clause in the past tense. `lasted` is its duration, as in `for 5.0 s`."""
    groups = reachability.groups()
    if groups is not None and len(groups) == 2:
        small, large = sorted(groups, key=len)
        return f"{was(small)} cut off from {names(large)} {lasted}"
    if groups is not None:
        each = "; ".join(names(group) if len(group) > 1 else f"{group[0]} alone" for group in groups)
        return f"the network was split into {len(groups)} groups {lasted}: {each}"
    both, one_way = _bundles(reachability.edges)
    if len(both) == 1 and not one_way:
        left, right = both[0]
        bridge = [member for member in reachability.members if member not in (*left, *right)]
        who = names(bridge) if len(bridge) <= 2 else "all other members"
        return f"{names(left)} could not talk to {names(right)} {lasted}, but {who} could talk to both sides"
    rest = "other links were" if both else "the opposite direction was"
    return f"the network dropped {describe_links(reachability.edges)} {lasted}; {rest} not affected"


def label(reachability: Reachability) -> str:
    """A few words for a chart."""
    groups = reachability.groups()
    if groups is None:
        return "partial partition" if _bundles(reachability.edges)[0] else "one-way partition"
    smallest = min(groups, key=len)
    return f"{len(groups)} groups" if len(groups) > 2 else f"cut off: {', '.join(smallest)}"


def _set(group: Group) -> str:
    return group[0] if len(group) == 1 else f"({', '.join(group)})"


def _bundles(edges: Sequence[CutEdge]) -> tuple[list[tuple[Group, Group]], list[tuple[Group, Group]]]:
    """Links cut in both directions, each once, and links cut in one, as pairs of sources and targets."""
    cut = {(edge.source, edge.target) for edge in edges}
    mutual = {(source, target) for source, target in cut if (target, source) in cut}
    both, covered = [], set[str]()
    for sources, targets in _by_targets(mutual):
        if left := tuple(target for target in targets if target not in covered):
            both.append((sources, left))
        covered.update(sources)
    return both, _by_targets(cut - mutual)


def _by_targets(cut: set[tuple[str, str]]) -> list[tuple[Group, Group]]:
    targets: dict[str, Group] = {}
    for source, target in sorted(cut):
        targets[source] = (*targets.get(source, ()), target)
    sources: dict[Group, Group] = {}
    for source, own in targets.items():
        sources[own] = (*sources.get(own, ()), source)
    return [(group, own) for own, group in sources.items()]
