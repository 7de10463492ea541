"""Carries messages between nodes, clients and services.

Messages to and from clients take no time. All others have the latency. Faults touch only messages between
nodes, and a cut drops a message when it would arrive.

Faults go by a message's real sender, because a node may forward a request under its client's name.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from faultlab.sim.loop import MS
from faultlab.sim.topologies import Cut
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import excerpt, format_value
from faultlab_course.maelstrom.options import SERVICES, Options
from faultlab_course.maelstrom.protocol import decode_envelope, explain_bad_line
from faultlab_course.maelstrom.router.host import Host
from faultlab_course.maelstrom.router.journal import ARRIVED, Journal, Message

DISTURBED_SHARE: Final = 0.25
"""The share of messages that a fault loses or duplicates."""
REORDER_NS: Final = 500 * MS
MAX_WAITING_BYTES: Final = 128 << 20
"""The limit on messages that are under way, or held for a node that is paused or starting."""
FREE_MESSAGES: Final = 1_000_000
MESSAGES_PER_REQUEST: Final = 10_000
"""The nodes may send FREE_MESSAGES, and this many more for each request of a client."""
_OVERHEAD: Final = 256
"""About the bytes that a waiting message takes beside its body."""


@dataclass
class Injection:
    """A fault as it happened."""

    kind: str
    start_ns: int
    end_ns: int
    description: str = ""
    """A clause such as `n1 is cut off from the others`."""
    node: str | None = None
    """The target of a pause or a kill."""
    target: str | None = None
    """The node that is paused or killed, or at which a cut is aimed."""
    cut: Cut = field(default_factory=dict)
    hits: int = 0
    """The number of messages that the fault dropped, duplicated or reordered."""


class Traffic(NamedTuple):
    """The totals of a run's messages, including those that the journal had no room for."""

    clients_sent: int = 0
    """Messages to and from clients."""
    clients_received: int = 0
    servers_sent: int = 0
    """Messages among nodes and services."""
    servers_received: int = 0
    """Excludes dropped messages, and includes duplicates."""


class Network:
    """Routes messages, with latency and faults. It never parses a body."""

    def __init__(self, host: Host, options: Options, rng: Random) -> None:
        self.journal = Journal()
        self.clients: dict[str, Callable[[Message], None]] = {}
        self.services: dict[str, Callable[[Message], None]] = {}
        self.faults: list[Injection] = []
        """The active faults."""
        self.sent = 0
        self.server_messages = 0
        """The number of messages without a client at either end."""
        self.sent_to_peers = dict.fromkeys(options.nodes, 0)
        """The number of messages that each node sent to other nodes."""
        self.on_sent: Callable[[Message], None] | None = None
        self.on_arrived: Callable[[Message], None] | None = None
        self._client_messages = self._arrived = self._arrived_of_clients = 0
        self._host = host
        self._loop = host.loop
        self._rng = rng
        self._latency_ns = int(options.latency * MS)
        self._distribution = options.latency_dist
        self._held: dict[str, list[Message]] = {}
        self._due: dict[int, list[Message]] = {}
        """The messages under way, by time of arrival.

        At a constant latency, all that are sent in one iteration of the loop share a timer.
        """
        self._waiting_bytes = 0
        self._message_budget = FREE_MESSAGES
        self._latest: dict[tuple[str, str], int] = {}
        """The highest id that has arrived on each link while messages are reordered."""
        host.on_line = self._on_line

    @property
    def traffic(self) -> Traffic:
        """The counts of messages sent and arrived so far, for clients and between servers."""
        of_clients = self._arrived_of_clients
        return Traffic(self._client_messages, of_clients, self.server_messages, self._arrived - of_clients)

    def _on_line(self, node: str, line: bytes) -> None:
        """Validates a line that a node printed, and sends it as a message.

        Ignores a blank line. Raises NodeError for a malformed message, an unknown source or destination, or
        too many messages.
        """
        try:
            envelope = decode_envelope(line)
        except ValueError, RecursionError:
            if not line.strip():
                return
            raise explain_bad_line(node, line) from None
        src = envelope.src
        dest = envelope.dest
        body = bytes(envelope.body)
        if not body.startswith(b"{"):
            raise explain_bad_line(node, line)
        if src != node and src not in self.sent_to_peers and src not in self.clients:
            raise NodeError(
                node, f"{node} sent a message from {format_value(src)}: set src to the node_id from init"
            )
        if self.sent > self._message_budget:
            raise self._build_flood_error(f"the nodes sent {self.sent:,} messages")
        if dest in self.sent_to_peers:
            if dest != node:
                self.sent_to_peers[node] += 1
        elif dest not in self.clients and dest not in self.services:
            raise NodeError(
                node,
                f"{node} sent `{excerpt(body, 60)}` to {format_value(dest)}, who does not exist: "
                "dest must be "
                f"one of the node_ids, the src of a request, or a service ({', '.join(SERVICES)})",
            )
        self.send(node, src, dest, body)

    def request(self, client: str, node: str, body: bytes, *, jump_queue: bool = False) -> Message:
        """Sends a client's request without latency, raises the nodes' message budget, and returns the
        message. With `jump_queue`, it reaches a node whose other messages are held.
        """
        self._message_budget += MESSAGES_PER_REQUEST
        self._client_messages += 1
        message = self._create_message(client, client, node, body)
        if jump_queue:
            self._hand_over(message)
        else:
            self._deliver(message)
        return message

    def send(self, origin: str, src: str, dest: str, body: bytes, note: str = "") -> None:
        """Sends a message of a node or a service.

        A message to a client arrives at once. Any other counts as a server message, and is subject to latency
        and faults.
        """
        message = self._create_message(origin, src, dest, body)
        message.note = note
        if dest in self.clients:
            self._client_messages += 1
            self._hand_over(message)
            return
        self.server_messages += 1
        delay_ns = self._draw_latency_ns() if self._latency_ns else 0
        if self.faults and self._is_between_nodes(message):
            delay_ns += self._disturb(message)
        if delay_ns:
            self._deliver_after(delay_ns, message)
        else:
            self._deliver(message)

    def hold_back(self, node: str) -> None:
        """Holds back what nodes and clients send to this node until `release`. Services still reach it."""
        self._held.setdefault(node, [])

    def release(self, node: str) -> None:
        """Stops holding back a node's messages and delivers them, or drops them if the node is killed."""
        for message in self._held.pop(node, []):
            # It has crossed the network already, so only a kill can still lose it.
            self._waiting_bytes -= len(message.body) + _OVERHEAD
            if self.is_down(node):
                message.fate = "kill"
                message.ended_ns = self._loop.now
            else:
                self._hand_over(message)

    def is_down(self, node: str) -> bool:
        """Returns whether the node is killed at present. A paused node is not down."""
        return any(fault.kind == "kill" and fault.node == node for fault in self.faults)

    def _create_message(self, origin: str, src: str, dest: str, body: bytes) -> Message:
        """Returns a message with the next id, after adding it to the journal and passing it to `on_sent`."""
        message = Message(self.sent, self._loop.now, origin, src, dest, body)
        self.sent += 1
        self.journal.add(message)
        if self.on_sent:
            self.on_sent(message)
        return message

    def _is_between_nodes(self, message: Message) -> bool:
        """Returns whether the message goes from one node to another, not to or from a client or service."""
        nodes = self.sent_to_peers
        return message.origin in nodes and message.dest in nodes and message.origin != message.dest

    def _draw_latency_ns(self) -> int:
        """Returns one message's latency: constant, or drawn uniformly or exponentially with that mean."""
        if self._distribution == "constant":
            return self._latency_ns
        if self._distribution == "uniform":
            return int(self._rng.random() * 2 * self._latency_ns)
        return int(self._rng.expovariate(1) * self._latency_ns)

    def _disturb(self, message: Message) -> int:
        """Applies the reorder and duplicate faults to a message that is being sent.

        Returns the delay in ns that reordering adds, and may schedule the delivery of a copy.
        """
        delay_ns = 0
        for fault in self.faults:
            if fault.kind == "reorder":
                delay_ns += self._rng.randrange(REORDER_NS)
            elif fault.kind == "duplicate" and self._rng.random() < DISTURBED_SHARE:
                fault.hits += 1
                copy = self._create_message(message.origin, message.src, message.dest, message.body)
                copy.note = "a duplicate that the network made"
                self._deliver_after(self._draw_latency_ns() + self._rng.randrange(100 * MS), copy)
        return delay_ns

    def _deliver_after(self, delay_ns: int, message: Message) -> None:
        """Queues the message for delivery after the delay. Messages that are due together share one timer."""
        self._count_waiting(message)
        due_ns = self._loop.now + delay_ns
        if due_ns in self._due:
            self._due[due_ns].append(message)
        else:
            self._due[due_ns] = [message]
            self._loop.at(due_ns, self._arrive, due_ns)

    def _count_waiting(self, message: Message) -> None:
        """Adds a message to the waiting bytes. Raises NodeError if they exceed the limit."""
        self._waiting_bytes += len(message.body) + _OVERHEAD
        if self._waiting_bytes > MAX_WAITING_BYTES:
            raise self._build_flood_error(
                f"more than {MAX_WAITING_BYTES >> 20} MiB of messages were under way at once"
            )

    def _arrive(self, due_ns: int) -> None:
        """Ends the network delay of all messages that are due at `due_ns`, and delivers each unless a fault
        drops or holds it.
        """
        for message in self._due.pop(due_ns):
            self._waiting_bytes -= len(message.body) + _OVERHEAD
            self._deliver(message)

    def _deliver(self, message: Message) -> None:
        """Handles a message that has crossed the network: drops it if a fault says so, holds it if its node's
        messages are held, or else hands it over. If too many bytes wait, drops it instead of holding it.
        """
        if self.faults and (fault := self._find_dropping_fault(message)):
            fault.hits += 1
            message.fate = fault.kind
            message.ended_ns = self._loop.now
        elif message.dest not in self._held or message.origin in self.services:
            self._hand_over(message)
        elif self._waiting_bytes > MAX_WAITING_BYTES // 2:
            # As a socket's buffer overflows: it is not the senders' fault that this node does not read.
            message.fate = "pause"
            message.ended_ns = self._loop.now
        else:
            self._count_waiting(message)
            self._held[message.dest].append(message)

    def _find_dropping_fault(self, message: Message) -> Injection | None:
        """Returns the fault that drops this message, if any. Also counts the message if it was reordered."""
        # A kill comes first: a cut proves nothing by dropping what a dead node would not have got.
        for fault in self.faults:
            if fault.kind == "kill" and fault.node == message.dest:
                return fault
        if not self._is_between_nodes(message):
            return None
        for fault in self.faults:
            if message.origin in fault.cut.get(message.dest, ()):
                return fault
            if fault.kind == "loss" and self._rng.random() < DISTURBED_SHARE:
                return fault
            if fault.kind == "reorder":
                link = (message.origin, message.dest)
                self._latest[link] = max(message.id, self._latest.get(link, 0))
                fault.hits += message.id < self._latest[link]
        return None

    def _hand_over(self, message: Message) -> None:
        """Marks the message as arrived, and writes it to its node or passes it to its client or service."""
        message.fate = ARRIVED
        message.ended_ns = self._loop.now
        if self.on_arrived:
            self.on_arrived(message)
        dest = message.dest
        self._arrived += 1
        if dest in self.clients or message.origin in self.clients:
            self._arrived_of_clients += 1
        if dest in self.sent_to_peers:
            line = b'{"id":%d,"src":"%s","dest":"%s","body":%s}\n'
            self._host.write(dest, line % (message.id, message.src.encode(), dest.encode(), message.body))
        else:
            (self.clients.get(dest) or self.services[dest])(message)

    def _build_flood_error(self, symptom: str) -> NodeError:
        """Returns the error for too many messages, which blames the sender of the journal's latest."""
        latest = self.journal.messages[-1]
        return NodeError(
            latest.origin,
            f"{symptom}, such as `{excerpt(latest.body, 60)}` from {latest.origin} to {latest.dest}: "
            "look for a "
            "loop, as when a node forwards what it already has, answers an answer, or retries at once",
        )
