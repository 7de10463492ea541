"""The three causal models, and the isolation levels below them.

The causal models follow Bouajjani, Enea, Guerraoui and Hamza, "On Verifying Causal Consistency" (2017). The
isolation levels follow Biswas and Enea, "On the Complexity of Checking Transactional Consistency" (2019).
With unique values, all take polynomial time. Each function raises Cycle or Violation.
"""

from collections.abc import Hashable

from faultlab.checker.consistency.graph import Cycle, DependencyGraph
from faultlab.checker.consistency.history import Key, Node, Read, ResolvedHistory
from faultlab.checker.consistency.sequential import is_easily_sequential
from faultlab.checker.consistency.visibility import (
    find_inversions,
    order_elements,
    require_prefixes,
    require_visible,
)

_MAX_SEPARATE_SESSIONS = 8
"""The session count above which one order for all sessions is cheaper to find than one order for each."""


def check_causal(history: ResolvedHistory) -> None:
    """Raises Cycle unless each read sees its causal past.

    As in the literature, transactions also need one commit order.
    """
    if history.transactional:
        check_causal_convergence(history)
        return
    graph = _require_causal_past(history, order=False)
    for key, earlier in graph.earlier.items():
        for edge in find_inversions(key, earlier):
            raise Cycle(graph, [*graph.find_path(edge.after, edge.before), edge])


def check_causal_convergence(history: ResolvedHistory) -> None:
    """Checks causal consistency, and that all sessions resolve concurrent writes in the same order."""
    _require_commit_order(_require_causal_past(history, order=True))


def check_causal_memory(history: ResolvedHistory) -> None:
    """Raises Cycle unless the history is causally consistent and each session sticks to one order of
    concurrent writes.
    """
    _require_causal_past(history, order=False)
    by_session: dict[Hashable, list[Read]] = {}
    for node in history.nodes:
        for read in node.reads:
            by_session.setdefault(node.session, []).append(read)
    if len(by_session) > _MAX_SEPARATE_SESSIONS and is_easily_sequential(history):
        return
    for session, reads in by_session.items():
        graph = DependencyGraph(history)
        size = -1
        order_elements(graph, reads)
        while size != graph.size:
            size = graph.size
            for node, past in graph.iter_causal_pasts():
                if node.session == session:
                    for read in node.reads:
                        require_visible(graph, read, read.key.select(past))


def check_read_committed(history: ResolvedHistory) -> None:
    """Raises Cycle unless there is a commit order in which each read sees the transactions that earlier reads
    of its own transaction observed.
    """
    graph = DependencyGraph(history)
    for node, _ in graph.iter_causal_pasts():
        observed: dict[Key, int] = {}
        for read in node.reads:
            require_visible(graph, read, observed.get(read.key, 0))
            _add_observed_writes(read, observed)
    _require_commit_order(graph)


def check_read_atomic(history: ResolvedHistory) -> None:
    """Raises Cycle unless there is a commit order in which each read sees every transaction that its own
    transaction observed, and its session's earlier ones.
    """
    graph = DependencyGraph(history)
    graph.compute_write_order()
    session_writes: dict[Node, int] = {}
    for node, _ in graph.walk(session_writes):
        before = session_writes[node.previous] if node.previous else 0
        session_writes[node] = before | node.written()
        observed: dict[Key, int] = {}
        for read in node.reads:
            _add_observed_writes(read, observed)
        for read in node.reads:
            require_visible(graph, read, observed.get(read.key, 0) | read.key.select(before))
    _require_commit_order(graph)


def _add_observed_writes(read: Read, observed: dict[Key, int]) -> None:
    """Adds all writes of the transactions that the read observed, for its transaction's other reads."""
    if len(read.node.reads) > 1:
        for source in read.observed:
            for key, number in read.key.writers[source].writes.items():
                observed[key] = observed.get(key, 0) | 1 << number


def _require_causal_past(history: ResolvedHistory, *, order: bool) -> DependencyGraph:
    """Raises Cycle if a read misses a write of its causal past; otherwise returns the graph.

    With `order`, the graph also gets the edges between writes that the reads imply.
    """
    graph = DependencyGraph(history)
    for node, past in graph.iter_causal_pasts():
        for read in node.reads:
            require_visible(graph, read, read.key.select(past), order=order)
    return graph


def _require_commit_order(graph: DependencyGraph) -> None:
    """Raises Cycle or Violation unless the graph and the reads of lists agree on one order of the writes."""
    for key in graph.history.keys.values():
        order_elements(graph, key.reads)
        if graph.history.transactional:
            require_prefixes(graph, key)
    graph.sort_topologically()
