"""`faultlab doctor --context`: shows which faults each node of a cluster can do."""

from collections.abc import Sequence
from typing import Final

import msgspec
from rich.console import Console
from rich.table import Table
from rich.text import Text

from faultlab_chaos.contract.support import ClusterSupport, FaultSupport, NodeSupport, State
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.terminal.documents import Output, print_document

_TIMEOUT_S: Final = 30.0
"""Longer than the operator waits for the agents."""
_MAX_NAMED_NODES: Final = 8
_LABELS: Final[dict[State, tuple[str, str]]] = {
    "supported": ("can", "green"),
    "unsupported": ("cannot", "red"),
    "unknown": ("unknown", "yellow"),
}
_CONCLUSIONS: Final = (
    "Every node can do every fault.",
    "Not every node can do every fault. An agent checks its node once: after changing a node, delete its "
    "agent's pod.",
    "Not every node could be checked.",
)
"""The last line of the output, by exit code."""


def fetch_support(operator: OperatorPod) -> ClusterSupport:
    """Fetches from the operator which faults each node supports. Raises CliError."""
    response = operator.get("/v1/faults/support", _TIMEOUT_S)
    return msgspec.json.decode(response.content, type=ClusterSupport)


def print_support(cluster: ClusterSupport, console: Console, output: Output) -> int:
    """Prints which faults the nodes support, with equal nodes grouped.

    Returns the exit code: 2 if some support is unknown, otherwise 1 if a node lacks a fault, otherwise 0.
    """
    states: set[State] = set()
    for node in cluster.nodes:
        states.update(fault.state for fault in node.faults)
    if cluster.error or not cluster.nodes or "unknown" in states:
        code = 2
    else:
        code = 1 if "unsupported" in states else 0
    if output is not Output.table:
        print_document({"allSupported": code == 0, **msgspec.to_builtins(cluster)}, output)
        return code
    groups: dict[NodeSupport, list[NodeSupport]] = {}
    for node in cluster.nodes:
        groups.setdefault(msgspec.structs.replace(node, node="", error=""), []).append(node)
    for nodes in sorted(groups.values(), key=len, reverse=True):
        console.print(_format_heading(nodes))
        console.print(_build_table(nodes))
        console.print()
    if cluster.error:
        console.print(Text(f"Only nodes with a pod of the lab are shown: {cluster.error}"))
    for kind, reason in cluster.off.items():
        console.print(Text(f"{kind} is left out: {reason}"))
    console.print(_CONCLUSIONS[code])
    return code


def _format_heading(nodes: Sequence[NodeSupport]) -> Text:
    """Returns a heading that names a group of nodes, with the first one's kernel and agent version."""
    names = ", ".join(node.node for node in nodes[:_MAX_NAMED_NODES])
    if len(nodes) > _MAX_NAMED_NODES:
        names += f" and {len(nodes) - _MAX_NAMED_NODES} more (-o json names all)"
    first = nodes[0]
    title = f"node {names}" if len(nodes) == 1 else f"{len(nodes)} nodes: {names}"
    details = f" (Linux {first.kernel}, agent {first.agent_version})" if first.agent_version else ""
    return Text.assemble((title, "bold"), details)


def _build_table(nodes: Sequence[NodeSupport]) -> Table:
    """Builds the table of the faults that a group of equal nodes supports, with reasons and remedies.

    Faults with the same result share a row, supported first. The nodes' errors come last.
    """
    faults_by_result: dict[tuple[State, str, str], list[FaultSupport]] = {}
    for fault in sorted(nodes[0].faults, key=lambda fault: fault.state != "supported"):
        faults_by_result.setdefault((fault.state, fault.reason, fault.remedy), []).append(fault)
    table = Table(box=None, show_header=False, padding=(0, 0, 0, 2))
    table.add_column(no_wrap=True)
    table.add_column(overflow="fold")
    for (state, reason, remedy), faults in faults_by_result.items():
        table.add_row(Text(*_LABELS[state]), Text(_format_fault_names(faults)))
        if reason:
            table.add_row("", Text(f"why: {reason}"))
        if remedy:
            table.add_row("", Text(f"to do: {remedy}"))
    for node in nodes[:_MAX_NAMED_NODES]:
        if node.error:
            table.add_row("", Text(f"{node.node}: {node.error}", "dim"))
    return table


def _format_fault_names(faults: Sequence[FaultSupport]) -> str:
    """Lists the faults' names. A variant is left out if its whole kind is among the faults."""
    kinds = {fault.kind for fault in faults if not fault.variant}
    names = []
    for fault in faults:
        if not fault.variant:
            names.append(fault.kind)
        elif fault.kind not in kinds:
            names.append(f"{fault.kind} with {fault.variant}")
    return ", ".join(names)
