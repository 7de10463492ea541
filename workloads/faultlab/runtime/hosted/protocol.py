"""The interface between a protocol and its host: `step`, `tick` and `ready`, and no I/O.

The host calls `step` for each message and `tick` as time passes, then `ready`. It makes `state` and the
changes to the table durable, and only then emits `events` and sends `messages`. A restarted member is built
from its durable state. Messages may be lost, duplicated and reordered. A step that raises ends the member.

A client's command arrives as a `Request` and needs exactly one `Answer`, however late.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from random import Random
from typing import Any, NamedTuple
from typing import Protocol as Structural

import msgspec

from faultlab.contract.facts import Facts
from faultlab.contract.member import Weight

from ..lies import LieSwitch
from .signing import Signer
from .table import Table

Group = Mapping[str, tuple[str, ...]]
"""The names of all members by role."""


class Message(msgspec.Struct, tag=True, array_like=True):
    """A message between two members, addressed by name, or between a member and a client."""

    sender: str
    to: str


class Request(Message):
    """A command that a client sent to the client port."""

    command: str
    """The command's name in upper case."""
    args: tuple[bytes, ...]
    """Arbitrary bytes; the host has only checked their number."""


class Answer(Message):
    """A reply to a client."""

    result: Any
    """The reply, as a resp.encoder.Result."""
    version: int | None = None
    """The version of the key that the reply shows, for the history."""


class CallResult(Message):
    """The outcome of a Call. After a timeout or connection error the command may have been executed."""

    number: int
    result: Any
    error: Exception | None = None


class Call(Message):
    """A command for a server; see `ProtocolRole.call`."""

    number: int
    command: Any

    def returned(self, result: Any) -> CallResult:
        """Builds the result of this call for the case that it succeeded."""
        return CallResult(self.to, self.sender, self.number, result)

    def failed(self, error: Exception) -> CallResult:
        """Builds the result of this call for the case that it failed."""
        return CallResult(self.to, self.sender, self.number, None, error)


class Moment(Message):
    """Notifies the host that the protocol has reached a failpoint. See `ProtocolRole.moment`."""

    name: str


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of a MemberEvent that the protocol sets.

    Its term, role and leader become the member's status.
    """

    type: str
    message: str
    """A self-contained one-line description."""
    term: int | None = None
    role: str | None = None
    leader: str | None = None
    detail: str | None = None
    weight: Weight = "news"
    facts: Facts | None = None
    """What checks, tables and the page may read; they never parse `message`."""


class Ready(NamedTuple):
    """The work that a protocol hands to its host."""

    state: msgspec.Struct | None
    """Must be durable before any of `messages` is sent; None if unchanged."""
    messages: Sequence[Message]
    events: Sequence[Event]


@dataclass(frozen=True)
class MemberContext:
    """Everything that a host provides to one member's protocol."""

    name: str
    group: Group
    rng: Random
    rule: str | None = None
    """The safety rule that this member breaks, in a test."""
    settings: Any = None
    clock: Callable[[], int] = lambda: 0
    """Reads the member's wall clock, in microseconds since 1970. Faults can move it in either direction."""
    table: Table[Any, Any] = field(default_factory=Table)
    signer: Signer = field(default_factory=lambda: Signer(b"", ""))
    lies: LieSwitch = field(default_factory=LieSwitch)
    """Says whether a fault wants this member to tell one of `HostedSystem.lies`."""


class Protocol(Structural):
    """The state machine of one member."""

    def step(self, message: Any) -> None:
        """Handles a message. Any output waits for `ready`."""
        ...

    def tick(self) -> None:
        """Advances timers by one tick, 10 ms by default."""
        ...

    def ready(self) -> Ready:
        """Returns the output produced since the last call."""
        ...


class ProtocolRole[StateT: msgspec.Struct]:
    """The base class of roles: collects the output of `step` and `tick` for `ready`."""

    durable: StateT
    """This member's durable state. Immutable: to change it, assign another value."""

    def __init__(self, context: MemberContext, durable: StateT) -> None:
        """`durable` is the state that was saved last."""
        self.name = context.name
        self.group = context.group
        self.rng = context.rng
        self.rule = context.rule
        self.settings = context.settings
        """The group's settings, of the type `HostedSystem.settings`."""
        self.table = context.table
        """Durable rows. A step's changes are saved atomically, together with `durable`."""
        self.clock = context.clock
        """Reads the member's wall clock, in microseconds."""
        self.signer = context.signer
        """Signs as this member and verifies others' signatures."""
        self.__calls = 0
        self.durable = durable
        self.leader = ""
        """The member that this one believes to be the leader."""
        self.status_fields: dict[str, Any] = {}
        """Status fields besides role, term and leader, as plain values."""
        self.__saved = durable
        self._messages: list[Message] = []
        self._events: list[Event] = []

    def send(self, to: str | Iterable[str], kind: type[Message], *fields: object) -> None:
        """Sends a message to one or several recipients, which may include this member."""
        recipients = [to] if isinstance(to, str) else to
        self._messages += [kind(self.name, recipient, *fields) for recipient in recipients]

    def call(self, server: str, command: Any) -> int:
        """Sends a command to a server. Exactly one CallResult with the returned number follows, unless this
        member restarts first."""
        self.__calls += 1
        self._messages.append(Call(self.name, server, self.__calls, command))
        return self.__calls

    def moment(self, name: str) -> None:
        """Marks a failpoint.

        A fault with `when: NAME` can strike once this step is durable, before its output is released.
        """
        self._messages.append(Moment(self.name, self.name, name))

    def why_not_ready(self, reachable: Set[str]) -> str | None:
        """Returns why this member cannot serve, or None. `reachable` is itself and its connected peers."""
        del reachable
        return None

    def emit(self, event: str, message: str, **fields: Any) -> None:
        """Emits an Event whose message starts with this member's name.

        `fields` are the Event's other fields, such as `facts`.
        """
        self._events.append(Event(type=event, message=f"{self.name} {message}", **fields))

    def follow(self, leader: str, term: int) -> None:
        """Records the current leader, possibly this member, and emits an event if it changed.

        The event is a detail. If clients notice a change of leader, emit `LeaderElected` too: a run's story
        and failover time use that.
        """
        if leader != self.leader:
            self.leader = leader
            relation = "leads" if leader == self.name else f"follows {leader}"
            self.emit("Follows", f"{relation} in round {term}", term=term, leader=leader, weight="detail")

    def tick(self) -> None:
        """Does nothing; protocols with timers override it."""

    def ready(self) -> Ready:
        """Returns and clears the messages and events produced since the last call.

        The result includes the durable state only if that has changed.
        """
        state = self.durable
        ready = Ready(None if state == self.__saved else state, self._messages, self._events)
        self.__saved = state
        self._messages = []
        self._events = []
        return ready
