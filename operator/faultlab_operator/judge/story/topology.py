"""Describes the shape of a network partition, from the links that were really cut."""

from collections.abc import Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import Final

from faultlab.contract.run import CutEdge
from faultlab.text import join_names, pluralize
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.common.workloads import MAX_NAMED, abbreviate_names, summarize_pods

Group = tuple[str, ...]
_NO_WORKLOADS: Final[Mapping[str, str]] = MappingProxyType({})


def describe_pods(pods: Sequence[str], workloads: Mapping[str, str]) -> str:
    """Names the pods. Many pods of a user's system are counted by workload instead."""
    return summarize_pods(pods, workloads) if workloads else join_names(pods)


def describe_links(edges: Sequence[CutEdge], workloads: Mapping[str, str] = _NO_WORKLOADS) -> str:
    """Returns `traffic between a and b`, or `traffic from a to b` where the other direction works."""
    pods = sorted({edge.source for edge in edges} | {edge.target for edge in edges})
    links = {(edge.source, edge.target) for edge in edges}
    if len(pods) > 2 and len(links) == len(pods) * (len(pods) - 1):
        return f"all traffic among {describe_pods(pods, workloads)}"
    both, one_way = _group_cut_links(edges)
    clauses = [f"between {_format_group(a, workloads)} and {_format_group(b, workloads)}" for a, b in both]
    clauses += [
        f"from {describe_pods(sources, workloads)} to {describe_pods(targets, workloads)}"
        for sources, targets in one_way
    ]
    return f"traffic {', '.join(clauses)}"


def describe_partition(
    reachability: Reachability, lasted: str, workloads: Mapping[str, str] = _NO_WORKLOADS
) -> str:
    """Describes a partition in a past-tense clause. `lasted` is its duration, as in `for 5.0 s`."""
    groups = reachability.find_groups()
    format_pods = partial(describe_pods, workloads=workloads)
    if groups is not None and len(groups) == 2:
        small, large = sorted(groups, key=len)
        verb = pluralize(len(small), "was", "were")
        return f"{format_pods(small)} {verb} cut off from {format_pods(large)} {lasted}"
    if groups is not None:
        listing = "; ".join(format_pods(group) if len(group) > 1 else f"{group[0]} alone" for group in groups)
        return f"the network was split into {len(groups)} groups {lasted}: {listing}"
    both, one_way = _group_cut_links(reachability.edges)
    if len(both) == 1 and not one_way:
        left, right = both[0]
        bridge = [member for member in reachability.members if member not in (*left, *right)]
        who = join_names(bridge) if len(bridge) <= 2 else "all other members"
        return (
            f"{format_pods(left)} could not talk to {format_pods(right)} {lasted}, "
            f"but {who} could talk to both sides"
        )
    rest = "other links were" if both else "the opposite direction was"
    links = describe_links(reachability.edges, workloads)
    return f"the network dropped {links} {lasted}; {rest} not affected"


def format_chart_label(reachability: Reachability) -> str:
    """Returns a few words that label the partition in a chart."""
    groups = reachability.find_groups()
    if groups is None:
        return "partial partition" if _group_cut_links(reachability.edges)[0] else "one-way partition"
    smallest = min(groups, key=len)
    return f"{len(groups)} groups" if len(groups) > 2 else f"cut off: {', '.join(abbreviate_names(smallest))}"


def _format_group(group: Group, workloads: Mapping[str, str]) -> str:
    """Returns a single member's name, several names in parentheses, or many pods summarized by workload."""
    if workloads and len(group) > MAX_NAMED:
        return summarize_pods(group, workloads)
    return group[0] if len(group) == 1 else f"({', '.join(group)})"


def _group_cut_links(edges: Sequence[CutEdge]) -> tuple[list[tuple[Group, Group]], list[tuple[Group, Group]]]:
    """Returns the links cut in both directions, and those cut in only one, as (sources, targets) pairs.

    A link that is cut in both directions is listed only once.
    """
    cut = {(edge.source, edge.target) for edge in edges}
    mutual = {(source, target) for source, target in cut if (target, source) in cut}
    both: list[tuple[Group, Group]] = []
    covered: set[str] = set()
    for sources, targets in _group_by_targets(mutual):
        if remaining := tuple(target for target in targets if target not in covered):
            both.append((sources, remaining))
        covered.update(sources)
    return both, _group_by_targets(cut - mutual)


def _group_by_targets(cut: set[tuple[str, str]]) -> list[tuple[Group, Group]]:
    """Groups the sources that have the same targets, and returns (sources, targets) pairs."""
    targets: dict[str, Group] = {}
    for source, target in sorted(cut):
        targets[source] = (*targets.get(source, ()), target)
    sources: dict[Group, Group] = {}
    for source, source_targets in targets.items():
        sources[source_targets] = (*sources.get(source_targets, ()), source)
    return [(group, group_targets) for group_targets, group in sources.items()]
