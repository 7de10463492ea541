"""The interface between a protocol and its host: `step`, `tick` and `ready`, and no I/O.

The host calls `step` for each message that arrives and `tick` as time passes, then `ready`, and does what
that says in this order: it makes `state` durable, sends `messages`, tells `events`. A member that starts
again is made of the `state` that was durable last. Messages may be lost, doubled and overtaken.

Clients are senders like any other: their commands arrive as a `Request`, and each wants one `Answer`. The
host bounds how many wait.
"""

from collections.abc import Iterable, Mapping, Sequence
from random import Random
from typing import Any, Generic, NamedTuple, TypeVar
from typing import Protocol as Structural

import msgspec

from faultlab.contract.member import Weight


class Message(msgspec.Struct, tag=True, array_like=True):
    """A message between two members, addressed by name, or between a member and a client."""

    sender: str
    to: str


class Request(Message):
    """A command that a client sent to the client port."""

    command: str
    """Its name in upper case."""
    args: tuple[bytes, ...]


class Answer(Message):
    """A reply to a client."""

    result: Any
    """The reply, as a resp.encoder.Result."""


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """Something that a member tells whoever watches; what it says of term, role and leader is its status from
    then on. `type` and the rest as in contract.member.MemberEvent."""

    type: str
    message: str
    """One line that a person understands without the rest."""
    term: int | None = None
    role: str | None = None
    leader: str | None = None
    detail: str | None = None
    weight: Weight = "news"


class Ready(NamedTuple):
    """The work that a protocol hands to its host."""

    state: msgspec.Struct | None
    """To be durable before any of `messages` leaves; None where nothing of it has changed."""
    messages: Sequence[Message]
    events: Sequence[Event]


class Place(NamedTuple):
    """A member's identity and the configuration of its group."""

    name: str
    group: Mapping[str, tuple[str, ...]]
    """The names of all members by role, its own among them."""
    rng: Random
    rule: str | None = None
    """The guard that a test of the lab has switched off."""


class Protocol(Structural):
    """One member's part."""

    def step(self, message: Any) -> None:
        """A message has arrived."""
        ...

    def tick(self) -> None:
        """Some milliseconds have passed."""
        ...

    def ready(self) -> Ready:
        """Returns the output produced since the last call."""
        ...


Kept = TypeVar("Kept", bound=msgspec.Struct)


class Part(Generic[Kept]):
    """A protocol's `ready`, for those that send, tell and change what they keep as they go along."""

    def __init__(self, place: Place, kept: Kept) -> None:
        """`kept`: what was durable last."""
        self.name, self.group, self.rng, self.rule = place
        self.kept = kept
        """This member's durable state. Immutable: give it another value."""
        self.leader = ""
        """The member that this one believes to be the leader."""
        self.shows: dict[str, Any] = {}
        """Status fields besides role, term and leader, as plain values."""
        self._durable = kept
        self._messages: list[Message] = []
        self._events: list[Event] = []

    def send(self, to: str | Iterable[str], kind: type[Message], *fields: object) -> None:
        """Sends a message of that kind, to one or to several."""
        self._messages += [kind(self.name, one, *fields) for one in ([to] if isinstance(to, str) else to)]

    def tell(self, event: str, message: str, **fields: Any) -> None:
        """Tells whoever watches, as Event."""
        self._events.append(Event(type=event, message=f"{self.name} {message}", **fields))

    def follow(self, leader: str, term: int) -> None:
        """Records the current leader, possibly this member, and emits an event if it changed.

        Who leads here may change at any time and matters to nobody else. Where clients notice a change, tell
        `LeaderElected`, which stories and measures of a run go by.
        """
        if leader != self.leader:
            self.leader = leader
            does = "leads" if leader == self.name else f"follows {leader}"
            self.tell("Follows", f"{does} in round {term}", term=term, leader=leader, weight="detail")

    def tick(self) -> None:
        """Does nothing; protocols with timers override it."""

    def ready(self) -> Ready:
        """Returns the output produced since the last call."""
        ready = Ready(None if self.kept == self._durable else self.kept, self._messages, self._events)
        self._durable, self._messages, self._events = self.kept, [], []
        return ready
