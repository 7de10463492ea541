"""Explains a dependency cycle in sentences."""

from faultlab.checker.consistency.graph import Cycle, DependencyGraph, Edge
from faultlab.checker.consistency.history import Node
from faultlab.checker.consistency.result import Dependency, Violation
from faultlab.checker.consistency.steps import describe_operation
from faultlab.history.operations import Operation

_MAX_PREMISES = 24
_REASONS = {
    "session": "{before} came before {after} in their session",
    "realtime": "{before} finished before {after} began",
    "version": "{before} has a lower version than {after}",
    "assumed": "suppose that {before} came before {after} (the opposite also leads to a cycle)",
    "wr": "{after} saw the write of {before} to {key}",
    "ww": "{reader} had to see {before} and read {key} from {after}, so that is the later write",
    "ww of a list": "{reader} saw {before} before {after} in {key}",
    "ww of an unread append": "{reader} saw {before} in {key} without {after}, so {after} appended later",
    "rw": "{before} read {key} from {source}, which {after} overwrote",
    "rw of a list": "{before} did not see the write of {after} to {key}",
}


def explain(cycle: Cycle, anomaly: str) -> Violation:
    """Returns the violation that the cycle proves; `anomaly` is the model's name for it."""
    edges = _rotate_cycle(_drop_internal_edges(cycle.edges))
    premises = (
        _trace_premises(cycle.graph, edges)
        if cycle.premises is None
        else _drop_internal_edges(cycle.premises)
    )
    anomaly = _refine_anomaly_name(cycle.graph, edges, premises, anomaly)
    dependencies = [_describe_edge(edge) for edge in edges]
    *reasons, last = (dependency.why for dependency in dependencies)
    operations = "; ".join(describe_operation(edge.before.operation) for edge in edges)
    message = f"{operations}. {', and '.join(reasons)}{', but ' if reasons else ''}{last}"
    extra = [
        premise for premise in dict.fromkeys(map(_describe_edge, premises)) if premise not in dependencies
    ]
    return Violation(anomaly, message, _list_mentioned_operations([*edges, *premises]), dependencies, extra)


def _rotate_cycle(edges: list[Edge]) -> list[Edge]:
    """Returns the cycle from its earliest operation on, preferring a start that makes an rw edge the last."""
    first = min(
        range(len(edges)),
        key=lambda index: (edges[index - 1].kind != "rw", edges[index].before.operation.index),
    )
    return edges[first:] + edges[:first]


def _refine_anomaly_name(
    graph: DependencyGraph, edges: list[Edge], premises: list[Edge], anomaly: str
) -> str:
    """Returns a more exact name for the cycle if there is one, and otherwise the model's `anomaly`."""
    if all(edge.kind in ("session", "wr") for edge in edges):
        return "cyclic information flow"
    if graph.history.transactional and all(
        edge.kind == "ww" and edge.read and edge.read.key.is_list for edge in edges
    ):
        return "write cycle"
    if anomaly == "fractured read" and all(edge.kind != "wr" for edge in (*edges, *premises)):
        return "no commit order"  # a session missed its own write, and nobody saw a part of a transaction
    return anomaly


def _list_mentioned_operations(edges: list[Edge]) -> list[Operation]:
    """Returns each operation once: first the ends of the edges, then the reads that they follow from."""
    nodes: list[Node] = []
    for edge in edges:
        nodes += (edge.before, edge.after)
    nodes += [edge.read.node for edge in edges if edge.read]
    return list({node.operation.index: node.operation for node in nodes}.values())


def _drop_internal_edges(edges: list[Edge]) -> list[Edge]:
    """Leaves out the edges from one step of a transaction to another, whose order its description shows."""
    return [
        edge
        for edge in edges
        if edge.before is edge.after or edge.before.operation is not edge.after.operation
    ]


def _trace_premises(graph: DependencyGraph, edges: list[Edge]) -> list[Edge]:
    """Traces derived edges back to the paths that they follow from, breadth first, and returns the additional
    edges. Stops after about `_MAX_PREMISES`.
    """
    traced = list(edges)
    for edge in traced:
        read = edge.read
        if len(traced) > len(edges) + _MAX_PREMISES:
            break
        if read is None or read.key.is_list or not read.observed or edge.kind == "wr":
            continue
        ends = (
            (edge.before, read.node)
            if edge.kind == "ww"
            else (read.key.writers[read.observed[0]], edge.after)
        )
        traced.extend([premise for premise in graph.find_path(*ends, edge.round) if premise not in traced])
    return traced[len(edges) :]


def _describe_edge(edge: Edge) -> Dependency:
    """Returns an edge as a `Dependency`, with a sentence on why one operation precedes the other."""
    before, after = edge.before.operation.index, edge.after.operation.index
    names = {"before": f"#{before}", "after": f"#{after}"}
    reason = _REASONS[edge.kind]
    if (read := edge.read) is not None:
        names |= {"key": read.key.name, "reader": f"#{read.node.operation.index}"}
        if read.key.is_list and edge.kind == "ww" and edge.after.writes[read.key] not in read.listed:
            reason = _REASONS["ww of an unread append"]
        elif read.key.is_list or not read.observed:
            reason = _REASONS.get(f"{edge.kind} of a list", reason)
        else:
            names["source"] = f"#{read.key.writers[read.observed[0]].operation.index}"
    return Dependency(before, after, edge.kind, reason.format_map(names))
