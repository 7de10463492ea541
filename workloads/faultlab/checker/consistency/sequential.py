"""Sequential consistency: one order of all operations that respects each session's order.

This is NP-complete even with unique values (Gibbons and Korach, 1997). The search derives all edges that must
hold and then tries to execute the operations. If that deadlocks, it picks two unordered writes from the
deadlock and tries both of their orders. Times only guide the search.

Each round of deriving takes more than linear time. So the order of writes that the times suggest is tried
first, which settles a linearizable history of single operations in one pass.
"""

import heapq
import math
import time
from itertools import pairwise

from faultlab.checker.consistency.graph import Cycle, DependencyGraph
from faultlab.checker.consistency.history import Key, Node, Read, ResolvedHistory
from faultlab.checker.consistency.result import Undecided
from faultlab.checker.consistency.visibility import (
    find_longest_read,
    find_unread_appends,
    order_elements,
    require_visible,
)

_Readers = dict[tuple[Key, int], list[Read]]
"""The reads of each write of a register."""
_INITIAL = -1


def check_sequential(history: ResolvedHistory) -> None:
    """Raises Cycle unless one order of all operations respects each session's order; Undecided if time runs
    out.
    """
    if not _has_order_suggested_by_times(history):
        find_order(DependencyGraph(history))


def is_easily_sequential(history: ResolvedHistory) -> bool:
    """Whether a sequential order is found within half of the remaining time."""
    full_budget = history.budget
    history.budget = full_budget._replace(deadline=(time.monotonic() + full_budget.deadline) / 2)
    try:
        check_sequential(history)
    except Cycle, Undecided:
        return False
    finally:
        history.budget = full_budget
    return True


def find_order(graph: DependencyGraph) -> None:
    """Searches with backtracking for a sequential order that also respects the edges already in the graph,
    and adds edges as it goes. Raises Cycle if there is no such order.
    """
    readers = _index_register_reads(graph.history)
    _order_lists(graph)
    untried: list[tuple[int, Node, Node]] = []
    while True:
        try:
            _saturate(graph, readers)
        except Cycle:
            if not untried:
                raise
            since_round, first, second = untried.pop()
            graph.undo(since_round)
        else:
            if (pair := _Execution(graph, readers).run()) is None:
                return
            first, second = pair
            untried.append((graph.round + 1, second, first))
        graph.round += 1
        graph.add(first, second, "assumed")


def _index_register_reads(history: ResolvedHistory) -> _Readers:
    """Groups the reads of registers by key and by the write that they saw, or the initial value."""
    readers: _Readers = {}
    for key in history.keys.values():
        if not key.is_list:
            for read in key.reads:
                readers.setdefault((key, read.observed[0] if read.observed else _INITIAL), []).append(read)
    return readers


def _has_order_suggested_by_times(history: ResolvedHistory) -> bool:
    """Returns whether there is a sequential order with each register's writes as `_guess_write_order` has
    them.
    """
    graph = DependencyGraph(history)
    readers = _index_register_reads(history)
    _order_lists(graph)
    for key in history.keys.values():
        if key.is_list or not key.reads:
            continue
        history.budget.check()
        for old, new in pairwise(_guess_write_order(key, readers)):
            if old != _INITIAL:
                graph.add(key.writers[old], key.writers[new], "assumed")
            for read in readers.get((key, old), ()):
                graph.add(read.node, key.writers[new], "assumed")
    try:
        graph.sort_topologically()
    except Cycle:
        return False
    return True


def _guess_write_order(key: Key, readers: _Readers) -> list[int]:
    """Guesses the order of a register's writes by their zones (see `faultlab.checker.search.zones`).

    Whatever the times are, it returns the initial value and then each write that took effect, once.
    """
    # Maps a write to the write of a transaction that read it, which must come directly after it.
    swaps = {
        read.observed[0] if read.observed else _INITIAL: read.node.writes[key]
        for read in key.reads
        if key in read.node.writes
    }
    tied = set(swaps.values())
    effective = (number for number, node in enumerate(key.writers) if node.session is not None)
    chains: list[list[int]] = []
    for head in [_INITIAL, *(number for number in effective if number not in tied)]:
        chain = [head]
        while (following := swaps.get(chain[-1])) in tied:
            tied.remove(following)
            chain.append(following)
        chains.append(chain)

    def locate_zone(chain: list[int]) -> float:
        operations = [key.writers[number].operation for number in chain]
        for number in chain:
            operations += [read.node.operation for read in readers.get((key, number), ())]
        first_return = min([math.inf if op.end is None else op.end for op in operations])
        return first_return + max([op.start for op in operations])

    order: list[int] = []
    for numbers in (chains[0], *sorted(chains[1:], key=locate_zone), tied):
        order += numbers
    return order


def _order_lists(graph: DependencyGraph) -> None:
    """Adds edges that put each read of a list before the appends that it lacks, for all lists."""
    for key in graph.history.keys.values():
        if key.is_list and key.reads:
            _order_list(graph, key)


def _order_list(graph: DependencyGraph, key: Key) -> None:
    """Adds edges that order a list's appends and put each read before the appends that it lacks, which leaves
    nothing to search for.
    """
    order_elements(graph, key.reads)
    longest = find_longest_read(key)
    rest = find_unread_appends(longest)
    for read in key.reads:
        graph.history.budget.check()
        lacking = next((number for number in longest.observed if not read.elements >> number & 1), None)
        for writer in rest if lacking is None else [key.writers[lacking]]:
            graph.add(read.node, writer, "rw", read)


def _saturate(graph: DependencyGraph, readers: _Readers) -> None:
    """Adds edges by the rule that no write comes between a read and its source, until none is new.

    Raises Cycle if they close one.
    """
    size = -1
    while size != graph.size:
        size = graph.size
        for node, past in graph.iter_causal_pasts():
            for read in node.reads:
                require_visible(graph, read, read.key.select(past))
            for key, number in node.writes.items():
                for overwritten in list(graph.iter_latest_writes(key, graph.earlier[key][number])) or [
                    _INITIAL
                ]:
                    for read in readers.get((key, overwritten), ()):
                        graph.add(read.node, node, "rw", read)


class _Execution:
    """Executes the operations in an order of the graph. A write waits for all reads of the old value."""

    def __init__(self, graph: DependencyGraph, readers: _Readers) -> None:
        self._readers = readers
        self._predecessors = graph.sort_topologically()
        self._successors: dict[Node, list[Node]] = {node: [] for node in self._predecessors}
        self._due: dict[Node, float] = {}
        """The time by which each operation had evidently taken effect."""
        for node, direct in reversed(self._predecessors.items()):
            end = math.inf if node.operation.end is None else node.operation.end
            self._due[node] = min([end, *(self._due[successor] for successor in self._successors[node])])
            for other in direct:
                self._successors[other].append(node)
        self._waiting = {node: len(direct) for node, direct in self._predecessors.items()}
        """Maps each operation that is not yet executed to the number of its predecessors that are not either.
        """
        self._current: dict[Key, Node] = {}
        self._unread: dict[Key, dict[Node, None]] = {}
        """The operations that have yet to read each key's current value."""

    def run(self) -> tuple[Node, Node] | None:
        """Executes as many operations as possible, and returns None if all execute.

        On a deadlock, returns a blocked write and the write that it should perhaps precede.
        """
        ready = sorted(self._build_heap_entry(node) for node, count in self._waiting.items() if not count)
        blocked: dict[Key, list[Node]] = {}
        while ready:
            node = heapq.heappop(ready)[-1]
            if (obstacle := self._find_pending_reader(node)) is not None:
                blocked.setdefault(obstacle[0], []).append(node)
                continue
            del self._waiting[node]
            woken: list[Node] = []
            for read in node.reads:
                self._unread.get(read.key, {}).pop(node, None)
                woken += blocked.pop(read.key, ())
            for key, number in node.writes.items():
                self._current[key] = node
                self._unread[key] = dict.fromkeys(read.node for read in self._readers.get((key, number), ()))
            for successor in self._successors[node]:
                self._waiting[successor] -= 1
                if not self._waiting[successor]:
                    woken.append(successor)
            for candidate in woken:
                heapq.heappush(ready, self._build_heap_entry(candidate))
        return self._pick_pair_from_deadlock() if self._waiting else None

    def _build_heap_entry(self, node: Node) -> tuple[bool, float, int, Node]:
        """Returns the node's entry for the ready queue.

        Operations that nobody reads from go first: they block nothing.
        """
        blocks = any(write in self._readers for write in node.writes.items())
        return blocks, self._due[node], node.operation.index, node

    def _find_pending_reader(self, node: Node) -> tuple[Key, Node] | None:
        """Returns a key that the node writes, and another node that has yet to read its current value."""
        for key in node.writes:
            for reader in self._unread.get(key, ()):
                if reader is not node:
                    return key, reader
        return None

    def _pick_pair_from_deadlock(self) -> tuple[Node, Node]:
        """Follows who waits for whom around a cycle, and returns its most doubtful pair: a blocked write and
        its key's current write. The most doubtful is the blocked write that began earliest relative to when
        the other was due.
        """
        node = next(iter(self._waiting))
        pairs: list[tuple[Node, Node]] = []
        visited: dict[Node, int] = {}
        while node not in visited:
            visited[node] = len(pairs)
            if not self._waiting[node] and (obstacle := self._find_pending_reader(node)):
                pairs.append((node, self._current[obstacle[0]]))
                node = obstacle[1]
            else:
                node = next(other for other in self._predecessors[node] if other in self._waiting)
        return min(pairs[visited[node] :], key=lambda pair: pair[0].operation.start - self._due[pair[1]])
