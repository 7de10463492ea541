"""Searches for an order of the versions that no read orders. The problem is NP-complete (Papadimitriou 1979).

The search keeps a topological order of the graph. Wherever two runs of a key's versions overlap in it, it
decides which is first, adds the edges and repairs the order (Marchetti-Spaccamela, Nanni and Rohnert 1996).
An order without overlaps proves the history valid. A cycle refutes the latest decision that it depends on.
Only what followed from that decision is taken back (Ginsberg, "Dynamic Backtracking", 1993), so that the
distant parts of a long history do not undo each other's work.
"""

import heapq
import time
from collections import Counter, deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain, count, pairwise
from typing import Final, NamedTuple

from faultlab.checker.consistency.result import Undecided
from faultlab.checker.isolation.cycles import Link, to_transaction_cycle
from faultlab.checker.isolation.graph import IsolationGraph, Label
from faultlab.checker.isolation.transactions import Key
from faultlab.checker.isolation.versions import Run

MAX_CASES: Final = 8
"""A refutation shows no more cycles than this."""
OUT_OF_TIME: Final = (
    "out of time in the search for an order of the writes that no read orders; raise --time-limit, or use "
    "lists and read each at the end"
)
_Cycle = list[tuple[int, Label | None]]
"""Nodes, each with the label of the edge that leaves it, if the search added that."""


class _Conflict(NamedTuple):
    decisions: frozenset[int]
    """The numbers of the decisions that contradict each other. If there are none, the history is invalid."""
    cycles: tuple[_Cycle, ...]


@dataclass(slots=True, eq=False)
class _Choice:
    """One run is before another: by a decision, or because the opposite led to a conflict."""

    key: Key
    first: Run
    second: Run
    cause: _Conflict
    edges: list[tuple[int, int]] = field(default_factory=list)


def refute(graph: IsolationGraph, deadline: float) -> list[list[Link]]:
    """Returns cycles that show that there is no order, or none if there is one. Raises Undecided.

    The graph must have no cycle, and is not fit for further use.
    """
    cycles = _VersionOrderSearch(graph, deadline).run()
    if not cycles:
        return []
    labels = graph.labels(node for node, _ in chain.from_iterable(cycles))
    refutation: list[list[Link]] = []
    for cycle in cycles:
        # An edge that the search did not add has its label in the graph.
        labelled: _Cycle = [
            (node, label or labels[node][graph.successors[node].index(after)])
            for (node, label), (after, _) in pairwise([*cycle, cycle[0]])
        ]
        refutation.append(to_transaction_cycle(graph, labelled))
    return refutation


class _VersionOrderSearch:
    def __init__(self, graph: IsolationGraph, deadline: float) -> None:
        self.graph = graph
        self.deadline = deadline
        self.order = _guess_order(graph)
        self.positions = [0] * graph.size
        for position, node in enumerate(self.order):
            self.positions[node] = position
        self.numbers = count()
        self.decisions: dict[int, list[_Choice]] = {}
        """Each decision that is still in force, followed by the choices that it has forced."""
        self.added: dict[tuple[int, int], list[tuple[Label, _Choice]]] = {}
        """The edges that the graph did not have, with the choices that need them."""

    def run(self) -> tuple[_Cycle, ...]:
        """Returns the cycles that refute every order of the versions, or none if an order is found."""
        keys = self.graph.open_keys()
        positions = self.positions
        while True:
            overlaps: list[tuple[Key, Run, Run]] = []
            for versions in keys:
                for first, second in pairwise(sorted(versions.loose, key=lambda run: positions[run.first])):
                    if not self._is_ordered(first, second):
                        overlaps.append((versions.key, first, second))
            if not overlaps:
                return ()
            for key, *runs in sorted(overlaps, key=lambda overlap: positions[overlap[2].first]):
                first, second = sorted(runs, key=lambda run: positions[run.first])
                if not self._is_ordered(first, second) and (cycles := self._decide(key, first, second)):
                    return cycles

    def _is_ordered(self, first: Run, second: Run) -> bool:
        """Returns whether the current order already has `first` entirely before `second`."""
        positions = self.positions
        return all(
            positions[before] < positions[after]
            for _, before, after in self.graph.iter_ordering_edges(first, second)
        )

    def _decide(self, key: Key, first: Run, second: Run) -> tuple[_Cycle, ...]:
        """Puts `first` before `second`, and settles the conflicts that follow by reversing the latest
        decision that each rests on. Returns cycles if there is no order, and otherwise an empty tuple.
        """
        number = next(self.numbers)
        pending = [_Choice(key, first, second, _Conflict(frozenset([number]), ()))]
        self.decisions[number] = [*pending]
        while pending:
            choice = pending.pop()
            if not choice.cause.decisions <= self.decisions.keys() or not (conflict := self._apply(choice)):
                continue
            if not conflict.decisions:
                return conflict.cycles
            latest = max(conflict.decisions)
            wrong, *forced = self.decisions.pop(latest)
            for undone in (choice, wrong, *forced):
                self._retract(undone)
            cause = _Conflict(conflict.decisions - {latest}, conflict.cycles)
            opposite = _Choice(wrong.key, wrong.second, wrong.first, cause)
            for decision in cause.decisions:
                self.decisions[decision].append(opposite)
            pending += [choice, opposite]
        return ()

    def _apply(self, choice: _Choice) -> _Conflict | None:
        """Adds the edges of a chosen order.

        Returns the conflict if they close a cycle, otherwise None. Raises Undecided after the deadline.
        """
        if time.monotonic() > self.deadline:
            raise Undecided(OUT_OF_TIME)
        for kind, before, after in self.graph.iter_ordering_edges(choice.first, choice.second):
            if (before, after) not in self.added:
                if after in self.graph.successors[before]:
                    continue
                self.graph.successors[before].append(after)
            self.added.setdefault((before, after), []).append((Label(kind, "assumed", choice.key), choice))
            choice.edges.append((before, after))
            if self.positions[before] > self.positions[after] and (path := self._reorder(before, after)):
                return self._build_conflict(path)
        return None

    def _retract(self, choice: _Choice) -> None:
        """Removes the edges that only this choice needs. The order stays valid."""
        for before, after in dict.fromkeys(choice.edges):
            if others := [need for need in self.added.pop((before, after)) if need[1] is not choice]:
                self.added[before, after] = others
            else:
                self.graph.successors[before].remove(after)
        choice.edges.clear()

    def _reorder(self, before: int, after: int) -> list[int]:
        """Moves `after` and what follows from it behind `before` in the order, and returns an empty list.

        If `before` itself follows from `after`, changes nothing and returns the path from `after` to
        `before`.
        """
        positions = self.positions
        successors = self.graph.successors
        low, high = positions[after], positions[before]
        parents = {after: after}
        # Edges that rest on no decision come first: the fewer a conflict names, the further it jumps back.
        queue = deque([after])
        later = deque[tuple[int, int]]()
        while (queue or later) and before not in parents:
            if not queue:
                node, other = later.popleft()
                if other not in parents:
                    parents[other] = node
                    queue.append(other)
                continue
            node = queue.popleft()
            for other in successors[node]:
                if positions[other] > high or other in parents:
                    continue
                if (added := self.added.get((node, other))) and added[0][1].cause.decisions:
                    later.append((node, other))
                else:
                    parents[other] = node
                    queue.append(other)
        if before in parents:
            path = [before]
            while path[-1] != after:
                path.append(parents[path[-1]])
            return path[::-1]
        self.order[low : high + 1] = moved = sorted(self.order[low : high + 1], key=parents.__contains__)
        for position, node in enumerate(moved, start=low):
            positions[node] = position
        return []

    def _build_conflict(self, path: list[int]) -> _Conflict:
        """Returns the conflict for a cycle: the decisions behind its edges, and the proving cycles."""
        edges = pairwise([*path, path[0]])
        added = [self.added[edge][0] if edge in self.added else None for edge in edges]
        causes = [origin[1].cause for origin in added if origin]
        cycles = [[(node, origin[0] if origin else None) for node, origin in zip(path, added, strict=True)]]
        for cycle in chain.from_iterable(cause.cycles for cause in causes):
            if len(cycles) < MAX_CASES and cycle not in cycles:
                cycles.append(cycle)
        return _Conflict(frozenset[int]().union(*[cause.decisions for cause in causes]), tuple(cycles))


def _guess_order(graph: IsolationGraph) -> list[int]:
    """Returns a topological order that is close to the order in time, so that few versions overlap."""
    ranks = list(_estimate_times(graph))
    degrees = Counter(chain.from_iterable(graph.successors))
    ready = sorted((rank, node) for node, rank in enumerate(ranks) if node not in degrees)
    order: list[int] = []
    while ready:
        order.append(node := heapq.heappop(ready)[1])
        for after in graph.successors[node]:
            degrees[after] -= 1
            if not degrees[after]:
                heapq.heappush(ready, (ranks[after], after))
    return order


def _estimate_times(graph: IsolationGraph) -> Iterator[float]:
    """Yields when each node probably happened. Without times, sessions are taken to run at an even pace."""
    transactions = graph.transactions
    times: list[float] = list(transactions.ends)
    if len(set(times)) == 1:
        totals = Counter(transactions.sessions)
        passed = Counter[int | str]()
        for number, session in enumerate(transactions.sessions):
            passed[session] += 1
            times[number] = passed[session] / totals[session]
    yield from times
    yield from times if graph.shift else ()
    yield from [float("-inf")] * (graph.size - graph.first_hub)
