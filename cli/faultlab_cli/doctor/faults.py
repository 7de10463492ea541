"""`faultlab doctor --faults`: shows the active faults on each node, and anything that faults left behind."""

from collections.abc import Sequence

import msgspec
from rich.console import Console
from rich.text import Text

from faultlab_chaos.contract.wire import NodeAudit
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.terminal.documents import Output, print_document

_CONCLUSIONS = (
    "No fault left anything behind.",
    "Faults left something behind. If it is still there in five seconds, delete the pods named above.",
    "Not every node and pod could be searched. Faults there end with their lease; check the agent's log.",
)
"""The last line of the output, by exit code."""


def fetch_audit(operator: OperatorPod) -> list[NodeAudit]:
    """Fetches each node's active faults and leftovers from the operator. Raises CliError."""
    return msgspec.json.decode(operator.get("/v1/faults/audit").content, type=list[NodeAudit])


def print_audit(nodes: Sequence[NodeAudit], console: Console, output: Output) -> int:
    """Prints the audit. Returns the exit code: 0 if all nodes are clean, 1 for leftovers, 2 if unknown."""
    incomplete = not nodes or any(node.error or node.unsearched for node in nodes)
    if any(node.leftovers for node in nodes):
        code = 1
    elif incomplete:
        code = 2
    else:
        code = 0
    if output is not Output.table:
        print_document({"clean": code == 0, "nodes": msgspec.to_builtins(nodes)}, output)
        return code
    for node in nodes:
        console.print(Text(f"node {node.node}", style="bold"))
        for label, style, lines in (
            ("unknown", "yellow", [node.error] if node.error else []),
            ("not searched", "yellow", node.unsearched),
            ("left over", "red", node.leftovers),
            ("active", "cyan", node.active or ([] if node.error else ["none"])),
            ("unsupported", "dim", node.unsupported),
        ):
            for line in lines:
                console.print(Text.assemble((f"  {label:<13}", style), line))
    console.print(_CONCLUSIONS[code])
    return code
