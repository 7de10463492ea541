"""The dependency graph: session order, who read from whom, and the edges that a model derives.

Sets of writes are bit sets. Vector clocks would grow to thousands of entries, because each timeout starts a
new process. The cost is quadratic in the number of writes.
"""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from faultlab.checker.consistency.history import Key, Node, Read, ResolvedHistory
from faultlab.checker.consistency.result import EdgeKind

_MAX_CYCLE_CANDIDATES = 8


class Edge(NamedTuple):
    """`before` must precede `after`."""

    before: Node
    after: Node
    kind: EdgeKind
    read: Read | None = None
    """The read from which the edge follows."""
    round: int = 0
    """A derived edge follows from edges of earlier rounds only."""


class Cycle(Exception):
    """Raised when edges form a cycle.

    `premises` justify the edges; if None, they are to be found in the graph.
    """

    def __init__(self, graph: DependencyGraph, edges: list[Edge], premises: list[Edge] | None = None) -> None:
        super().__init__()
        self.graph = graph
        self.edges = edges
        self.premises = premises


class DependencyGraph:
    """The dependencies between a history's operations, initially the causal order.

    Traversals raise Cycle on a cycle.
    """

    def __init__(self, history: ResolvedHistory) -> None:
        self.history = history
        self.derived: dict[Node, dict[Node, Edge]] = {}
        """The edges that a model has derived, by their `after` node and then by their `before` node."""
        self.size = 0
        """The number of derived edges."""
        self.round = 0
        self.earlier = {key: [0] * len(key.writers) for key in history.keys.values()}
        """Maps each key to a list that has, for each of its writes, the set of its writes that precede that
        one. `iter_causal_pasts` fills it in.
        """

    def add(self, before: Node, after: Node, kind: EdgeKind, read: Read | None = None) -> None:
        """Adds a derived edge in the current round, unless the two nodes have one already or are the same
        transaction.
        """
        edges = self.derived.setdefault(after, {})
        if before is not after and before not in edges:
            edges[before] = Edge(before, after, kind, read, self.round)
            self.size += 1

    def undo(self, since_round: int) -> None:
        """Removes the edges of that round and later ones."""
        for after, edges in self.derived.items():
            self.derived[after] = {node: edge for node, edge in edges.items() if edge.round < since_round}
        self.size = sum(map(len, self.derived.values()))

    def predecessors(self, node: Node) -> tuple[Node, ...]:
        """Returns the previous operation, the sources and the derived predecessors, in this order."""
        previous = () if node.previous is None else (node.previous,)
        return (*previous, *node.sources, *self.derived.get(node, ()))

    def sort_topologically(self) -> dict[Node, tuple[Node, ...]]:
        """Returns all nodes with their predecessors, in a topological order close to that of the history.

        Raises Cycle if there is no such order.
        """
        done: dict[Node, tuple[Node, ...]] = {}
        for root in self.history.nodes:
            if root in done:
                continue
            self.history.budget.check()
            if all(map(done.__contains__, direct := self.predecessors(root))):
                done[root] = direct
                continue
            stack = [root]
            unvisited = {root: iter(direct)}
            while stack:
                node = next((other for other in unvisited[stack[-1]] if other not in done), None)
                if node is None:
                    node = stack.pop()
                    done[node] = self.predecessors(node)
                elif node in unvisited:
                    raise Cycle(self, self._find_short_cycle(stack[stack.index(node) :]))
                else:
                    stack.append(node)
                    unvisited[node] = iter(self.predecessors(node))
        return done

    def walk[State](
        self, states: dict[Node, State], sets_per_state: int = 1
    ) -> Iterator[tuple[Node, tuple[Node, ...]]]:
        """Yields each node with its predecessors, in topological order.

        The caller stores a state for each node in `states`. To save memory, it is deleted after the node's
        last successor. `sets_per_state` is the number of write sets in a state, for the memory budget.
        """
        order = self.sort_topologically()
        last_use = {node: node for node in order}
        for node, direct in order.items():
            for other in direct:
                last_use[other] = node
        expiring: dict[Node, list[Node]] = {}
        for node, user in last_use.items():
            expiring.setdefault(user, []).append(node)
        state_bytes = sets_per_state * self.history.width // 7
        for node, direct in order.items():
            self.history.budget.check(len(states) * state_bytes)
            yield node, direct
            for expired in expiring.get(node, ()):
                del states[expired]

    def iter_causal_pasts(self) -> Iterator[tuple[Node, int]]:
        """Begins a round: yields each node, in topological order, with the bit set of all writes that precede
        it, and updates `earlier`. Raises Cycle if the graph has one.
        """
        self.round += 1
        writes_up_to: dict[Node, int] = {}
        for node, direct in self.walk(writes_up_to):
            past = writes_up_to[node.previous] if node.previous else 0
            for read in node.reads:
                key = read.key
                for number in (
                    self.iter_latest_writes(key, read.elements & ~key.select(past))
                    if read.elements
                    else read.observed
                ):
                    past |= writes_up_to[key.writers[number]]
            for other in direct[(node.previous is not None) + len(node.sources) :]:
                past |= writes_up_to[other]
            for key, number in node.writes.items():
                self.earlier[key][number] = key.select(past)
            writes_up_to[node] = past | node.written() if node.writes else past
            yield node, past

    def compute_write_order(self) -> None:
        """Fills in `earlier`, the order among each key's writes that the current edges imply."""
        deque(self.iter_causal_pasts(), maxlen=0)

    def iter_latest_writes(self, key: Key, writes: int) -> Iterator[int]:
        """Yields some of a key's `writes`, such that each of the others precedes one of them."""
        earlier = self.earlier[key]
        while writes:
            number = writes.bit_length() - 1
            yield number
            writes &= ~(earlier[number] | 1 << number)

    def find_path(self, start: Node, end: Node, before_round: float = float("inf")) -> list[Edge]:
        """Returns a shortest path of at least one edge from `start` to `end`, or an empty list if there is
        none. Of derived edges, it uses only those of rounds before `before_round`.
        """
        onward: dict[Node, Edge] = {}
        visited: set[Node] = set()
        queue = deque([end])
        while queue and start not in onward:
            node = queue.popleft()
            derived = [edge for edge in self.derived.get(node, {}).values() if edge.round < before_round]
            for edge in (*iter_session_edges(node, visited), *read_edges(node), *derived):
                if edge.before not in onward:
                    onward[edge.before] = edge
                    queue.append(edge.before)
        path = [onward[start]] if start in onward else []
        while path and path[-1].after is not end:
            path.append(onward[path[-1].after])
        return path

    def _find_short_cycle(self, nodes: list[Node]) -> list[Edge]:
        """Returns the shortest cycle through the first few nodes, preferring those with derived edges."""
        likely = sorted(nodes, key=lambda node: not self.derived.get(node))[:_MAX_CYCLE_CANDIDATES]
        return min((self.find_path(node, node) for node in likely), key=len)


def iter_session_edges(node: Node, visited: set[Node]) -> Iterator[Edge]:
    """Yields an edge from each earlier operation of the node's session that is not in `visited`, and adds it
    there.
    """
    before = node.previous
    while before is not None and before not in visited:
        visited.add(before)
        yield Edge(before, node, "session")
        before = before.previous


def read_edges(node: Node) -> Iterator[Edge]:
    """Yields a write-read edge to this operation from the writer of each value that it read."""
    for read in node.reads:
        for number in read.observed:
            yield Edge(read.key.writers[number], node, "wr", read)
