"""Grudges describe which nodes drop traffic from which: partitions as data, in the manner of Jepsen's
`nemesis.clj`.

A grudge maps a node to the nodes that it does not hear: packets from them are dropped when they arrive.
A node that hears everybody is not in the map, so equal cuts are equal maps. Hearing is one-way; a cut in
both directions is two entries.

Every topology is a pure function from nodes to a grudge. Nothing here is random: where a topology has to
choose, it takes nodes in the order given. For a random choice, shuffle the nodes first (and print the seed).

`direction` is relative to the cut-off side: `in`, it does not hear the others; `out`, the others do not hear
it; `both`. Bad input raises `GrudgeError`, whose message says what to write instead.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from faultlab_chaos.contract.errors import GrudgeError

type Grudge = Mapping[str, frozenset[str]]
type Direction = Literal["both", "in", "out"]

_DIRECTIONS = ("both", "in", "out")


class Edge(NamedTuple):
    """One direction between two nodes: the traffic from `source` to `target`."""

    source: str
    target: str


def majority(count: int) -> int:
    """Returns the smallest number that is more than half of `count`: 2 of 3, 3 of 4, 3 of 5."""
    return count // 2 + 1


def separate(cut_off: Collection[str], rest: Collection[str], direction: Direction = "both") -> Grudge:
    """Returns the grudge that cuts two sides apart. Within a side all nodes stay connected.

    The topologies are built from this function. It also cuts clients off from a side:
    `separate({"demo-load"}, {"demo-0", "demo-1"})`.
    """
    if direction not in _DIRECTIONS:
        raise GrudgeError(f"direction {direction!r} is not known: write both, in or out")
    _reject_bare_string("cut_off", cut_off)
    _reject_bare_string("rest", rest)
    both_sides = set(cut_off) & set(rest)
    if both_sides:
        raise GrudgeError(
            f"{_format_names(both_sides)} on both sides of the cut: "
            "name each node on one side (for a node that hears both sides use the topology bridge)"
        )
    one_ways: list[Grudge] = []
    if direction in ("both", "in"):
        one_ways.append(one_way(rest, cut_off))
    if direction in ("both", "out"):
        one_ways.append(one_way(cut_off, rest))
    return merge(*one_ways)


def isolate(nodes: Sequence[str], target: str, direction: Direction = "both") -> Grudge:
    """Returns the grudge that cuts `target` off from all other nodes, in the given direction.

    Raises GrudgeError for an unknown target or fewer than two nodes.
    """
    _check_members(nodes, at_least=2)
    _check_known(nodes, [target], "isolate")
    return separate([target], [node for node in nodes if node != target], direction)


def halves(nodes: Sequence[str], cut_off: Sequence[str] = (), direction: Direction = "both") -> Grudge:
    """Cuts the nodes in two; with an odd number the cut-off side is the smaller one.

    `cut_off` names nodes that must be on that side; the first of the other nodes fill it up.
    """
    _check_members(nodes, at_least=2)
    side = _fill_side(nodes, cut_off, len(nodes) // 2, "halves")
    return separate(side, _nodes_outside(nodes, side), direction)


def minority(
    nodes: Sequence[str], cut_off: Sequence[str] = (), size: int | None = None, direction: Direction = "both"
) -> Grudge:
    """Cuts off `size` nodes, fewer than half; the largest minority if no size is given.

    `cut_off` names nodes that must be among them (the leader, say); the first of the others fill it up.
    """
    _check_members(nodes, at_least=3)
    largest = (len(nodes) - 1) // 2
    if size is None:
        size = largest
    if not 1 <= size <= largest:
        raise GrudgeError(
            f"a minority of {len(nodes)} nodes has 1 to {largest} nodes, not {size}: write a size in that "
            "range, or use the topology halves or groups"
        )
    side = _fill_side(nodes, cut_off, size, "minority")
    return separate(side, _nodes_outside(nodes, side), direction)


def bridge(nodes: Sequence[str], bridge_node: str | None = None) -> Grudge:
    """Returns the grudge of two halves that cannot reach each other, and one node that reaches both.

    `bridge_node` defaults to the middle node, as in Jepsen. There is no `direction`, because neither half is
    the cut-off side.
    """
    _check_members(nodes, at_least=3)
    if bridge_node is None:
        bridge_node = nodes[len(nodes) // 2]
    _check_known(nodes, [bridge_node], "bridge")
    others = [node for node in nodes if node != bridge_node]
    middle = len(others) // 2
    return separate(others[:middle], others[middle:])


def majorities_ring(nodes: Sequence[str]) -> Grudge:
    """Returns a grudge in which every node reaches a majority, and no two nodes reach the same majority.

    The nodes form a ring in the order given. Each hears equally many neighbours on either side, just enough
    to form a majority with itself: with five nodes, one on each side. Links are two-way. With three nodes
    such a ring would cut nothing, so each hears only the node before it. Links are then one-way: a majority
    hears each message, but no reply arrives.
    """
    _check_members(nodes, at_least=3)
    count = len(nodes)
    if count == 3:
        return {node: frozenset([nodes[(index + 1) % 3]]) for index, node in enumerate(nodes)}
    radius = majority(count) // 2
    reachable: dict[str, set[str]] = {}
    for index, node in enumerate(nodes):
        reachable[node] = {nodes[(index + step) % count] for step in range(-radius, radius + 1)}
    return _normalize({node: set(nodes) - reachable[node] for node in nodes})


def one_way(sources: Collection[str], targets: Collection[str]) -> Grudge:
    """Returns the grudge in which the targets drop packets from the sources, in that direction only.

    A node may be on both lists (`one_way(nodes, nodes)`: nobody hears anybody): it always hears itself.
    """
    _reject_bare_string("sources", sources)
    _reject_bare_string("targets", targets)
    return _normalize({target: set(sources) - {target} for target in targets})


def groups(nodes: Sequence[str], named: Sequence[Collection[str]]) -> Grudge:
    """Returns the grudge that separates the `named` groups.

    The remaining nodes form one more group. Raises GrudgeError for an unknown node, or if there is only one
    group.
    """
    _check_members(nodes, at_least=2)
    for group in named:
        _reject_bare_string("a group", group)
        _check_known(nodes, group, "groups")
    listed: set[str] = set().union(*named)
    rest = [node for node in nodes if node not in listed]
    components = [set(group) for group in named if group] + ([set(rest)] if rest else [])
    if len(components) < 2:
        raise GrudgeError("one group of all nodes cuts nothing: leave a node out, or write two groups")
    return complete(nodes, components)


def complete(nodes: Sequence[str], components: Sequence[Collection[str]]) -> Grudge:
    """Returns the grudge in which no node reaches another component (Jepsen's `complete-grudge`).

    Nodes in no component stay connected to all others: that is how `bridge` can be written too.
    """
    assigned: set[str] = set()
    for component in components:
        _reject_bare_string("a component", component)
        _check_known(nodes, component, "complete")
        duplicates = assigned & set(component)
        if duplicates:
            raise GrudgeError(
                f"{_format_names(duplicates)} in two groups: "
                "name each node once (a node that belongs to no group "
                "of `complete` hears all; the topology bridge has one)"
            )
        assigned |= set(component)
    grudge: dict[str, set[str]] = {}
    for component in components:
        for node in component:
            grudge[node] = assigned - set(component)
    return _normalize(grudge)


def merge(*grudges: Grudge) -> Grudge:
    """Returns the grudge that cuts every edge that any of `grudges` cuts."""
    merged: dict[str, set[str]] = {}
    for grudge in grudges:
        for node, unheard in grudge.items():
            merged.setdefault(node, set()).update(unheard)
    return _normalize(merged)


def list_cut_edges(grudge: Grudge) -> tuple[Edge, ...]:
    """Returns the cut edges, sorted. `Edge(a, b)` means that packets from a do not reach b."""
    cut_edges: list[Edge] = []
    for target, unheard in grudge.items():
        cut_edges += [Edge(source, target) for source in unheard]
    return tuple(sorted(cut_edges))


def _normalize(grudge: Mapping[str, Iterable[str]]) -> Grudge:
    """Returns the grudge sorted by node, with frozen sets, and without the nodes that hear everybody."""
    frozen = {node: frozenset(unheard) for node, unheard in grudge.items()}
    return {node: frozen[node] for node in sorted(frozen) if frozen[node]}


def _check_members(nodes: Sequence[str], *, at_least: int) -> None:
    """Raises GrudgeError unless `nodes` is a list of at least `at_least` distinct names."""
    _reject_bare_string("nodes", nodes)
    if len(set(nodes)) != len(nodes):
        duplicates = {node for node in nodes if list(nodes).count(node) > 1}
        raise GrudgeError(f"{_format_names(duplicates)} more than once among the nodes: name each node once")
    if len(nodes) < at_least:
        raise GrudgeError(
            f"this topology needs {at_least} nodes or more and has {len(nodes)}: select more, or use one_way"
        )


def _check_known(nodes: Sequence[str], names: Iterable[str], context: str) -> None:
    """Raises GrudgeError if any of `names` is not among `nodes`. `context` begins the message."""
    unknown = set(names) - set(nodes)
    if unknown:
        raise GrudgeError(
            f"{context} names {_format_names(unknown)}, not among the nodes: "
            f"choose from {_format_names(nodes)}"
        )


def _reject_bare_string(what: str, names: Collection[str]) -> None:
    """Raises GrudgeError if `names` is a single string, which would be read as a collection of letters."""
    if isinstance(names, str):
        raise GrudgeError(f"{what} is a list of nodes: write [{names!r}] instead of {names!r}")


def _fill_side(nodes: Sequence[str], chosen: Sequence[str], size: int, context: str) -> list[str]:
    """Returns a side of `size` nodes: the `chosen` nodes, and then the first of the others.

    Raises GrudgeError if `chosen` has an unknown node or too many nodes.
    """
    _reject_bare_string("cut_off", chosen)
    _check_known(nodes, chosen, context)
    side = list(dict.fromkeys(chosen))
    if len(side) > size:
        raise GrudgeError(
            f"the cut-off side has {size} of {len(nodes)} nodes, but {len(side)} are named for it "
            f"({_format_names(side)}): name fewer, or write a larger size"
        )
    return side + _nodes_outside(nodes, side)[: size - len(side)]


def _nodes_outside(nodes: Sequence[str], side: Sequence[str]) -> list[str]:
    """Returns the nodes that are not in `side`, in their original order."""
    return [node for node in nodes if node not in side]


def _format_names(nodes: Iterable[str]) -> str:
    """Returns the names sorted and separated by commas, or `none` if there are no names."""
    return ", ".join(sorted(nodes)) or "none"
