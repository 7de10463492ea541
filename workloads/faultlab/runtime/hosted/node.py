"""Hosts one protocol, in a process or in the simulator: persists each step, then releases its output.

Bounds: pending requests (-BUSY beyond), pending calls (they fail beyond), and messages between members that
wait for the disk (dropped beyond, which protocols must tolerate anyway).
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

import msgspec

from ..disk import DiskQueue
from ..errors import ProtocolError
from ..host import Link, Peers, Scheduler
from ..peers.frames import FIRST_CHANNEL, MAX_FRAME_BYTES
from ..resp.encoder import Versioned
from ..resp.handler import Kind, Slot
from .event_recorder import EventRecorder
from .protocol import Answer, Call, CallResult, Event, MemberContext, Message, Moment, Protocol, Request
from .storage import Storage
from .system import HostedSystem

MAX_CLIENTS = 1000
"""The limit on requests that the protocol has not answered, including those that have timed out."""
MAX_CALLS = 1000
MAX_WAITING_MESSAGES = 16_384

_DECODE_REQUEST = msgspec.msgpack.Decoder(list[bytes]).decode


def encode_request(args: list[bytes]) -> bytes:
    """Encodes a command with its arguments for `HostedNode.submit`."""
    return msgspec.msgpack.encode([args[0].upper(), *args[1:]])


class Host(NamedTuple):
    """The environment that a process or the simulator provides to a member."""

    scheduler: Scheduler
    disk: DiskQueue
    peers: Peers
    call: Callable[[Call, Callable[[CallResult], None]], None]
    """Starts a call to a server. Calls back later, or never."""
    on_failpoint: Callable[[str], None]
    """Lets a fault strike at a named failpoint."""
    on_broken: Callable[[BaseException], None]
    """Ends the member, because a step raised and left the protocol in an unknown state."""


class HostedNode:
    """One member: a protocol with its storage, clients and peers."""

    def __init__(
        self,
        system: HostedSystem,
        context: MemberContext,
        protocol: Protocol,
        storage: Storage,
        host: Host,
        recorder: EventRecorder,
    ) -> None:
        self._system = system
        self._name = context.name
        self._table = context.table
        self._protocol = protocol
        self._storage = storage
        self._host = host
        self._recorder = recorder
        self._ack_before_sync = context.rule == "ackBeforeSync"
        self._servers: set[str] = set()
        for role in system.drivers:
            self._servers.update(context.group[role])
        self._decode = msgspec.msgpack.Decoder(list[system.messages]).decode  # type: ignore[name-defined]
        self._encode = msgspec.msgpack.Encoder().encode
        self._clients: dict[str, Slot | None] = {}
        """The clients that await a reply; None for one that has timed out."""
        self._calls: set[int] = set()
        self._deadlines: deque[tuple[float, str | Call]] = deque()
        self._request_count = 0
        self._state: msgspec.Struct | None = None
        """The state to write next."""
        self._messages: list[Message] = []
        self._events: list[Event] = []
        self._syncing = False
        self._stopped = False
        self.syncs = 0

    @property
    def waiting(self) -> int:
        """The number of requests that the protocol has not answered."""
        return len(self._clients)

    # Input.

    def submit(self, _kind: Kind, command: bytes, slot: Slot) -> None:
        """Passes a client's command, encoded by `encode_request`, to the protocol, and starts its deadline.

        `slot` gets the answer later, or `-BUSY` at once if `MAX_CLIENTS` requests are waiting.
        """
        if len(self._clients) >= MAX_CLIENTS:
            slot.resolve("-BUSY too many requests wait here; nothing happened", None, None)
            return
        self._request_count += 1
        client = f"client {self._request_count}"
        name, *args = _DECODE_REQUEST(command)
        self._clients[client] = slot
        self._set_deadline(client)
        self._step([Request(client, self._name, name.decode(), tuple(args))])

    def received(self, peer: str, channel: int, payload: bytes) -> None:
        """Passes the messages in a frame from `peer` to the protocol.

        Raises ProtocolError for a bad frame.
        """
        try:
            messages = self._decode(payload) if channel == FIRST_CHANNEL else None
        except msgspec.MsgspecError as error:
            raise ProtocolError(f"no messages of {self._system.name}: {error}") from error
        if messages is None or any(message.sender != peer for message in messages):
            raise ProtocolError(f"messages that {peer!r} may not send, on channel {channel}")
        self._step(messages)

    def ticks(self, count: int) -> None:
        """Times out overdue requests and calls, and ticks the protocol `count` times."""
        now_s = self._host.scheduler.time()
        while self._deadlines and self._deadlines[0][0] <= now_s:
            _, overdue = self._deadlines.popleft()
            if isinstance(overdue, Call):
                self._on_call_result(overdue.failed(TimeoutError()))
            elif (slot := self._clients.get(overdue)) is not None:
                self._clients[overdue] = None
                slot.resolve(
                    f"-UNKNOWN no answer within {self._system.patience_s:g} s; ask again", None, None
                )
        self._step((), count)

    def disconnected(self, peer: str) -> None:
        """Does nothing: protocols tolerate lost messages."""

    process_ended = learned = lambda *_: None

    def stop(self) -> None:
        """Stops the node for good, and answers all pending requests with an unknown outcome."""
        self._stopped = True
        clients = self._clients
        self._clients = {}
        for slot in clients.values():
            if slot is not None:
                slot.resolve("-UNKNOWN this member is stopping; ask another", None, None)

    def _set_deadline(self, pending: str | Call) -> None:
        """Schedules a client's request or a call to expire after the system's `patience_s`."""
        self._deadlines.append((self._host.scheduler.time() + self._system.patience_s, pending))

    def _on_call_result(self, result: CallResult) -> None:
        """Passes a call's result to the protocol, unless the call has already timed out or returned."""
        if result.number in self._calls:
            self._calls.remove(result.number)
            self._step([result])

    def _step(self, messages: Sequence[Message], ticks: int = 0) -> None:
        """Feeds messages and ticks to the protocol and flushes its output, unless the node has stopped.

        An exception in the protocol stops the node, and goes to the host's `on_broken`.
        """
        if self._stopped:
            return
        try:
            for message in messages:
                self._protocol.step(message)
            for _ in range(ticks):
                self._protocol.tick()
            ready = self._protocol.ready()
            for message in ready.messages:
                self._enqueue(message)
        except Exception as error:
            self._stopped = True
            self._host.on_broken(error)
            return
        if ready.state is not None:
            self._state = ready.state
        self._events += ready.events
        self._flush()

    # Output.

    def _enqueue(self, message: Message) -> None:
        """Queues an outgoing message until the next flush.

        If the queue is full, only replies and calls are kept.
        """
        if isinstance(message, Moment) and message.name not in self._system.moments:
            raise ValueError(f"the failpoint {message.name!r} is not listed in HostedSystem.moments")
        if isinstance(message, Call) and message.to not in self._servers:
            raise ValueError(f"cannot call {message.to!r}: its role is not in HostedSystem.drivers")
        if len(self._messages) < MAX_WAITING_MESSAGES or isinstance(message, Answer | Call):
            self._messages.append(message)

    def _flush(self) -> None:
        """Persists the steps since the last sync in one write, then releases their output.

        Output that needs no write is released at once. While a sync runs, this does nothing, and is repeated
        when the sync ends.
        """
        if self._syncing or self._stopped:
            return
        messages = self._messages
        events = self._events
        state = self._state
        changes = self._table.take_changes()
        self._messages = []
        self._events = []
        self._state = None
        if state is None and not changes:
            self._release(messages, events)
            return
        self._syncing = True
        if self._ack_before_sync:
            self._release(messages, events)
            messages = []
            events = []

        def on_synced() -> None:
            self.syncs += 1
            self._release(messages, events)
            self._syncing = False
            self._flush()

        self._host.disk.run(lambda: self._storage.save(state, changes), on_synced)

    def _release(self, messages: Sequence[Message], events: Sequence[Event]) -> None:
        """Triggers failpoints, records the events, starts calls, answers clients, and sends the messages.

        Messages are batched by peer. If a failpoint stops the node, nothing else happens.
        """
        for message in messages:
            if isinstance(message, Moment) and not self._stopped:
                self._host.on_failpoint(message.name)
        if self._stopped:
            return
        for event in events:
            self._recorder.record(event)
        batches: dict[str, list[Message]] = {}
        for message in messages:
            if isinstance(message, Call):
                self._start_call(message)
            elif message.to in self._clients:
                self._reply_to_client(message)
            elif not isinstance(message, Moment):
                batches.setdefault(message.to, []).append(message)
        for peer, batch in batches.items():
            if peer == self._name:
                self._host.scheduler.call_soon(self._step, batch)
            elif (link := self._host.peers.links.get(peer)) is not None:
                self._send(link, batch)

    def _reply_to_client(self, message: Message) -> None:
        """Resolves a waiting client's slot with the message's result, and its version if it has one."""
        slot = self._clients.pop(message.to)
        if slot is not None:
            result = message.result if isinstance(message, Answer) else None
            if isinstance(message, Answer) and message.version is not None:
                result = Versioned((result, message.version))
            slot.resolve(result, self._name, self._recorder.term)

    def _start_call(self, call: Call) -> None:
        """Starts a call to an external server with a deadline, or fails it if too many are pending."""
        if len(self._calls) >= MAX_CALLS:
            refusal = call.failed(ConnectionError("too many calls are pending"))
            self._host.scheduler.call_soon(self._step, [refusal])
            return
        self._calls.add(call.number)
        self._set_deadline(call)
        self._host.call(call, self._on_call_result)

    def _send(self, link: Link, batch: Sequence[Message]) -> None:
        """Sends the batch as one frame if it fits, or else one frame for each message.

        A single message that exceeds a frame is dropped.
        """
        payload = self._encode(batch)
        if len(payload) <= MAX_FRAME_BYTES:
            link.send_urgent(FIRST_CHANNEL, payload)
        elif len(batch) > 1:
            for message in batch:
                self._send(link, [message])
