"""Finds short cycles in a graph that has some, and classifies them as Adya does."""

from collections import deque
from collections.abc import Container, Iterator, Sequence
from itertools import chain
from typing import Final, NamedTuple

from faultlab.checker.isolation.graph import IsolationGraph, Label
from faultlab.checker.isolation.levels import Level, Order, Rule, find_weakest_level

_MAX_VISITS: Final = 300_000
"""After so many nodes, no further search for a shorter cycle begins."""
_SUFFIXES: Final = {Order.NONE: "", Order.SESSION: "-process", Order.REAL_TIME: "-realtime"}


class Link(NamedTuple):
    """An edge between two transactions."""

    before: int
    after: int
    label: Label


class Shape(NamedTuple):
    """The class of a cycle."""

    base: str
    rule: Rule
    order: Order

    @property
    def name(self) -> str:
        """Adya's name with Elle's suffix."""
        return self.base + _SUFFIXES[self.order]

    @property
    def level(self) -> Level:
        """The weakest level that forbids cycles of this class."""
        return find_weakest_level(self.rule, self.order)


def classify_cycle(cycle: Sequence[Link]) -> Shape:
    """Returns a cycle's class of Adya's, such as G0 or G-single, by the kinds of its edges, and whether it
    uses session or real-time order.
    """
    kinds = [link.label.kind for link in cycle]
    if "realtime" in kinds:
        order = Order.REAL_TIME
    elif "session" in kinds:
        order = Order.SESSION
    else:
        order = Order.NONE
    if any(kinds[index - 1] == kind == "rw" for index, kind in enumerate(kinds)):
        return Shape("G2-item", Rule.SERIAL, order)
    if "rw" in kinds:
        return Shape("G-single" if kinds.count("rw") == 1 else "G-nonadjacent", Rule.SNAPSHOT, order)
    base, rule = ("G1c", Rule.FLOW) if "wr" in kinds else ("G0", Rule.WRITES)
    if any(link.label.reason in ("unbroken", "assumed") for link in cycle):
        # Below snapshot isolation these writes could have the other order, at the price of one rw. So the
        # history need not have this cycle, nor any one other: Adya's G-SI is all that the level forbids.
        return Shape("G-SI", Rule.SNAPSHOT, order)
    return Shape(base, rule, order)


def find_shortest_cycles(graph: IsolationGraph, unordered: list[int]) -> dict[Shape, list[Link]]:
    """Returns the shortest cycle found of each class; at least one, if `unordered` is not empty."""
    components = sorted(_find_strong_components(graph.successors, unordered), key=len)
    labels = graph.labels(chain.from_iterable(components))
    found: dict[Shape, list[Link]] = {}
    visits = 0
    for component in components:
        inside = set(component)
        for origin in _rank_origins(graph, component):
            nodes, visited = _find_cycle_through(graph, origin, inside)
            edges = zip(nodes, [*nodes[1:], nodes[0]], strict=True)
            cycle = to_transaction_cycle(
                graph, [(a, labels[a][graph.successors[a].index(b)]) for a, b in edges]
            )
            if len(cycle) <= len(found.setdefault(shape := classify_cycle(cycle), cycle)) - 1:
                found[shape] = cycle
            if (visits := visits + visited + len(nodes)) > _MAX_VISITS:
                return found
    return found


def _rank_origins(graph: IsolationGraph, component: list[int]) -> list[int]:
    """Returns the component's nodes of transactions, first those with an edge furthest back in time; every
    cycle needs such an edge.
    """
    count = graph.count
    starts = graph.transactions.starts
    ends = graph.transactions.ends

    def backwardness(node: int) -> int:
        others = [ends[after % count] for after in graph.successors[node] if after < graph.first_hub]
        return min(others, default=ends[node % count]) - starts[node % count]

    return sorted(sorted(node for node in component if node < graph.first_hub), key=backwardness)


def _find_cycle_through(graph: IsolationGraph, origin: int, inside: Container[int]) -> tuple[list[int], int]:
    """Returns the cycle through a node with the fewest transactions, and how many nodes it took to find."""
    parents: dict[int, int] = {}
    queue = deque([(origin, origin)])
    while True:
        node, parent = queue.popleft()
        if node in parents:
            continue
        parents[node] = parent
        for after in graph.successors[node]:
            if after == origin:
                path = [node]
                while path[-1] != origin:
                    path.append(parents[path[-1]])
                return path[::-1], len(parents)
            if after in inside and after not in parents:
                free = after >= graph.first_hub or after == node - graph.shift < graph.count
                (queue.appendleft if free else queue.append)((after, node))


def to_transaction_cycle(graph: IsolationGraph, steps: list[tuple[int, Label | None]]) -> list[Link]:
    """Turns a cycle of nodes, each with the label of the edge that leaves it, into one of transactions.

    Drops the hubs, takes shortcuts, and begins with the transaction that was invoked first.
    """
    steps = [(node, label) for node, label in steps if node < graph.first_hub]
    while graph.shift:
        # A cycle that passes a transaction's start, and its commit only later, has a shortcut.
        positions = {node: position for position, (node, _) in enumerate(steps)}
        start = next(
            (n for n, label in steps if label and n >= graph.shift and n - graph.shift in positions), -1
        )
        if start < 0:
            break
        commit = positions[start - graph.shift]
        steps = [
            *(steps[commit:] + steps[:commit])[: (positions[start] - commit) % len(steps)],
            (start, None),
        ]
    leaving = [(node % graph.count, label) for node, label in steps if label]
    first = leaving.index(min(leaving, key=lambda step: graph.transactions.invocations[step[0]]))
    leaving = leaving[first:] + leaving[:first]
    afters = [number for number, _ in (*leaving[1:], leaving[0])]
    return [Link(before, after, label) for (before, label), after in zip(leaving, afters, strict=True)]


def _find_strong_components(successors: list[list[int]], roots: list[int]) -> Iterator[list[int]]:
    """Yields the strongly connected components of more than one node that are reachable from `roots`
    (Tarjan's algorithm).
    """
    done = len(successors) + 1
    low = [0] * len(successors)
    stack: list[int] = []
    for root in roots:
        if low[root]:
            continue
        stack.append(root)
        low[root] = 1
        path = [(root, 1, iter(successors[root]))]
        while path:
            node, height, afters = path[-1]
            for after in afters:
                if not low[after]:
                    stack.append(after)
                    low[after] = len(stack)
                    path.append((after, len(stack), iter(successors[after])))
                    break
                low[node] = min(low[node], low[after])
            else:
                path.pop()
                if low[node] < height:
                    low[path[-1][0]] = min(low[path[-1][0]], low[node])
                    continue
                component = stack[height - 1 :]
                del stack[height - 1 :]
                for member in component:
                    low[member] = done
                if len(component) > 1:
                    yield component
