"""The record of a run, which the judge reads."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab.history import Operation
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.formatting import SECOND, format_seconds
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.router.clients import History
from faultlab_course.maelstrom.router.journal import Journal, Log
from faultlab_course.maelstrom.router.network import Injection, Traffic
from faultlab_course.maelstrom.silence import explain_silence

STALL_NS: Final = SECOND


class Lateness(NamedTuple):
    """How late the router ran a regular timer, as a measure of how busy the machine was."""

    mean_ns: int = 0
    p99_ns: int = 0
    max_ns: int = 0


@dataclass
class Record:
    """One run. Times are nanoseconds since the nodes were started."""

    options: Options
    operations: list[Operation]
    history: History
    journal: Journal
    injections: list[Injection]
    fault_kinds: list[str]
    """The kinds of fault that were requested for the run."""
    final_ns: int
    """When the final reads began."""
    end_ns: int
    operation_count: int
    """The number of operations as Maelstrom counts them: a poll and its commit are one."""
    traffic: Traffic
    peer_messages: int
    """The number of messages from one node to another."""
    lateness: Lateness
    error: NodeError | None = None
    """What ended the run early."""
    remarks: list[str] = field(default_factory=list)
    logs: Mapping[str, Log] = field(default_factory=dict)
    unfinished_lines: Mapping[str, bytes] = field(default_factory=dict)
    """What each node had printed since its last newline when the run ended."""

    @property
    def messages_per_operation(self) -> float:
        """Server messages per operation. As in Maelstrom, replies, dropped and service messages count."""
        return self.traffic.servers_sent / max(1, self.operation_count)

    def get_operations(self, f: str) -> list[Operation]:
        """Returns the operations of the kind `f`."""
        return [operation for operation in self.operations if operation.f == f]

    def get_final_operations(self, f: str) -> dict[str, list[Operation]]:
        """Returns each node's successful final operations of the kind `f`."""
        by_node: dict[str, list[Operation]] = {node: [] for node in self.options.nodes}
        for operation in self.get_operations(f):
            if operation.start >= self.final_ns and operation.outcome == "ok" and operation.member:
                by_node[operation.member].append(operation)
        return by_node

    def was_answered(self, operation: Operation) -> bool:
        """Returns whether the operation's request got a reply, even an error."""
        return len(self.history.messages.get(operation.index, ())) == 2

    def last_kill_ns(self, node: str | None) -> int | None:
        """Returns when a fault last killed the node, or None if none did."""
        kills = [fault.start_ns for fault in self.injections if fault.kind == "kill" and fault.node == node]
        return max(kills, default=None)

    def explain_failure(self, finding: Finding) -> Finding:
        """Completes a failed finding whose one operation may have got no reply.

        The finding becomes undecided if the whole machine stalled. Otherwise its advice says what the node
        did instead of replying.
        """
        (operation,) = finding.operations
        if self.was_answered(operation):
            return finding
        if (stall_ns := self.lateness.max_ns) >= STALL_NS:
            return finding.check.unknown(
                f"{finding.message}, but the machine stalled for {format_seconds(stall_ns)}: try again"
            )
        exchange = self.history.messages.get(operation.index)
        node = str(operation.member)
        if not exchange or self.was_node_stopped(operation):
            return finding._replace(advice=f"A fault had stopped {node} then.")
        given_up_ns = operation.completed or self.end_ns
        unfinished = self.unfinished_lines.get(node, b"")
        silence = explain_silence(exchange[0], given_up_ns, self.journal, self.logs.get(node), unfinished)
        return finding._replace(
            advice=silence.advice, messages=silence.messages or None, logged=silence.logged
        )

    def was_node_stopped(self, operation: Operation) -> bool:
        """Returns whether a fault had paused or killed the operation's node while the operation was open."""
        end_ns = operation.completed or self.end_ns
        return any(
            fault.node == operation.member and fault.start_ns <= end_ns and operation.start <= fault.end_ns
            for fault in self.injections
        )
