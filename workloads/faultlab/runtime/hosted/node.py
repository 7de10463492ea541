"""The host of one protocol: what `ready` asks is done in its order, in a process as in the simulator.

Bounds: clients that wait (-BUSY beyond), and messages that wait for the disk (dropped beyond, as any may be).
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import msgspec

from ..disk import DiskQueue
from ..errors import ProtocolError
from ..host import Peers, Scheduler
from ..peers.frames import FIRST_CHANNEL
from ..resp.handler import Kind, Slot
from .memory import Memory
from .protocol import Answer, Event, Message, Protocol, Request
from .system import HostedSystem
from .watch import Watch

MAX_CLIENTS = 1000
"""With the protocol at once, also those that have given up: it may answer them yet."""
MAX_WAITING_MESSAGES = 16_384
PATIENCE_S = 3.0
"""A client that has heard nothing for so long is told that the outcome is unknown."""


_DECODE_REQUEST = msgspec.msgpack.Decoder(list[bytes]).decode


def encode_request(args: list[bytes]) -> bytes:
    """A command with its arguments, for `HostedNode.submit`."""
    return msgspec.msgpack.encode([args[0].upper(), *args[1:]])


class Host(NamedTuple):
    """The environment that a process or the simulator provides to a member."""

    scheduler: Scheduler
    disk: DiskQueue
    peers: Peers


class HostedNode:
    """One member: a protocol, its memory, its clients and its peers."""

    def __init__(
        self,
        system: HostedSystem,
        name: str,
        protocol: Protocol,
        memory: Memory[Any],
        host: Host,
        watch: Watch,
        on_broken: Callable[[BaseException], None],
        rule: str | None = None,
    ) -> None:
        """`on_broken` is called when the protocol has failed half-way: it must not go on. `rule`: the guard
        that is switched off; one of them is the host's own."""
        self._early = rule == "ackBeforeSync"
        self._system, self._name, self._protocol = system, name, protocol
        self._memory, self._watch, self._on_broken = memory, watch, on_broken
        self._scheduler, self._disk, self._peers = host
        self._decode = msgspec.msgpack.Decoder(list[system.messages]).decode  # type: ignore[name-defined]
        self._encode = msgspec.msgpack.Encoder().encode
        self._clients: dict[str, Slot | None] = {}
        """The clients that await a reply; None for one that has given up."""
        self._deadlines: deque[tuple[float, str]] = deque()
        self._asked = 0
        self._kept: msgspec.Struct | None = None
        """To be written next."""
        self._messages: list[Message] = []
        self._events: list[Event] = []
        self._syncing = False
        self._stopped = False
        self.syncs = 0

    @property
    def waiting(self) -> int:
        """Requests that the protocol has not answered."""
        return len(self._clients)

    # What clients, peers and time bring.

    def submit(self, _kind: Kind, command: bytes, slot: Slot) -> None:
        """A client's command, encoded by `encode_request`."""
        if len(self._clients) >= MAX_CLIENTS:
            slot.resolve("-BUSY too many requests wait here; nothing happened", None, None)
            return
        self._asked += 1
        client = f"client {self._asked}"
        name, *args = _DECODE_REQUEST(command)
        self._clients[client] = slot
        self._deadlines.append((self._scheduler.time() + PATIENCE_S, client))
        self._step([Request(client, self._name, name.decode(), tuple(args))])

    def received(self, peer: str, channel: int, payload: bytes) -> None:
        """A frame from `peer`; raises ProtocolError."""
        try:
            messages = self._decode(payload) if channel == FIRST_CHANNEL else None
        except msgspec.MsgspecError as error:
            raise ProtocolError(f"no messages of {self._system.name}: {error}") from error
        if messages is None or any(message.sender != peer for message in messages):
            raise ProtocolError(f"messages that {peer!r} may not send, on channel {channel}")
        self._step(messages)

    def ticks(self, count: int) -> None:
        """Time has passed."""
        now_s = self._scheduler.time()
        while self._deadlines and self._deadlines[0][0] <= now_s:
            _, client = self._deadlines.popleft()
            slot = self._clients.get(client)
            if slot is not None:
                self._clients[client] = None
                slot.resolve(f"-UNKNOWN no answer within {PATIENCE_S:.0f} s; ask again", None, None)

        def tick() -> None:
            for _ in range(count):
                self._protocol.tick()

        self._run(tick)

    def disconnected(self, peer: str) -> None:
        """Protocols bear that messages are lost."""

    process_ended = learned = lambda *_: None

    def stop(self) -> None:
        """Whoever waits is told that the outcome is unknown."""
        self._stopped = True
        clients, self._clients = self._clients, {}
        for slot in clients.values():
            if slot is not None:
                slot.resolve("-UNKNOWN this member is stopping; ask another", None, None)

    # What the protocol wants.

    def _step(self, messages: Sequence[Message]) -> None:
        def step() -> None:
            for message in messages:
                self._protocol.step(message)

        self._run(step)

    def _run(self, what: Callable[[], object]) -> None:
        if self._stopped:
            return
        try:
            what()
            ready = self._protocol.ready()
        except Exception as error:
            self._stopped = True
            self._on_broken(error)
            return
        if ready.state is not None:
            self._kept = ready.state
        if len(self._messages) < MAX_WAITING_MESSAGES:
            self._messages += ready.messages
        self._events += ready.events
        if not self._syncing:
            self._act()

    def _act(self) -> None:
        """Lets out what has been gathered, after what has to be durable first."""
        messages, events, kept = self._messages, self._events, self._kept
        self._messages, self._events, self._kept = [], [], None
        if kept is None or self._early:
            self._let_out(messages, events)
            messages, events = [], []
        if kept is None:
            return

        def synced() -> None:
            self._syncing = False
            self.syncs += 1
            if not self._stopped:
                self._let_out(messages, events)
                if self._kept is not None or self._messages or self._events:
                    self._act()

        self._syncing = True
        self._disk.run(lambda: self._memory.save(kept), synced)

    def _let_out(self, messages: Sequence[Message], events: Sequence[Event]) -> None:
        for event in events:
            self._watch.tell(event)
        frames: dict[str, list[Message]] = {}
        for message in messages:
            if message.to in self._clients:
                slot = self._clients.pop(message.to)
                if slot is not None:
                    result = message.result if isinstance(message, Answer) else None
                    slot.resolve(result, self._name, self._watch.term)
            else:
                frames.setdefault(message.to, []).append(message)
        for peer, batch in frames.items():
            link = self._peers.links.get(peer)
            if link is not None:
                link.send_urgent(FIRST_CHANNEL, self._encode(batch))
