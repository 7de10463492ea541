"""Lets a system check its invariants against its members' messages, durable state and replies."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from faultlab.runtime.hosted.protocol import Message, Protocol, Ready
from faultlab.runtime.resp.encoder import Result

from .fakes import Fake

Violated = Callable[[str, str], None]
"""Reports a violation as (member, text). The text starts with the invariant's name and a colon."""
Reached = Callable[[str], None]
"""Reports a coverage mark."""


class Reply(NamedTuple):
    """A successful reply that a client accepted."""

    client: int
    member: str
    request: list[bytes]
    result: Any
    remembered: Any
    """The value that `Observer.requested` returned for the request."""
    late: bool
    """Whether the client had already timed out and moved on."""
    version: Any


class FinalState(NamedTuple):
    """A member's durable state at the end of a run."""

    durable: Any
    table: Mapping[Any, Any]
    fake: Fake | None


class Observer:
    """Sees everything and changes nothing. A system overrides the hooks that it needs."""

    def __init__(self, violated: Violated, reached: Reached, members: dict[str, str]) -> None:
        """Stores the callbacks. `members` maps the members' names to their roles."""
        self.violated = violated
        self.reached = reached
        self.members = members

    def configured(self, settings: Any, rules: Mapping[str, str]) -> None:
        """Called first, with the run's settings and the rule that each faulty member breaks."""

    def started(self, member: str, state: Any, life: int) -> None:
        """Called when a process starts; `life` counts the member's processes from 1."""

    def on_receive(self, member: str, message: Message) -> None:
        """Called before a member handles a message or a client's request."""

    def on_send(self, member: str, ready: Ready) -> None:
        """Called when a member produces state, messages or events."""

    def durable(self, member: str, state: Any) -> None:
        """Called when a new durable state is on disk."""

    def rows_durable(self, member: str, changes: Mapping[Any, Any]) -> None:
        """Called when changes to the table are on disk; a deleted row is None."""

    def requested(self, client: int, request: list[bytes]) -> Any:
        """Called when a client sends a request. The returned value comes back with the reply."""
        del client, request
        return self.asked()

    def replied(self, reply: Reply) -> None:
        """Called for each successful operation."""

    def asked(self) -> Any:
        """Called by `requested`, for observers that need neither the client nor the request."""

    def answered(self, member: str, request: list[bytes], result: Result, remembered: Any) -> None:
        """Called for each member's reply except errors and status lines such as `+OK`."""

    def calm(self, states: Mapping[str, FinalState]) -> None:
        """Called last: faults are healed, clients have stopped, and no member writes any more."""


class Watched:
    """Wraps a protocol and shows its input and output to the observer."""

    def __init__(self, protocol: Protocol, member: str, observer: Observer) -> None:
        self._protocol = protocol
        self._member = member
        self._observer = observer
        self.tick = protocol.tick

    def step(self, message: Message) -> None:
        """Passes a message to the observer, then to the protocol."""
        self._observer.on_receive(self._member, message)
        self._protocol.step(message)

    def ready(self) -> Ready:
        """Returns the protocol's Ready, after passing it to the observer."""
        ready = self._protocol.ready()
        if ready.state is not None or ready.messages or ready.events:
            self._observer.on_send(self._member, ready)
        return ready


def format_message(message: Any) -> str:
    """Formats a message by its kind and fields: `Promise ballot 3 proposer-1, accepted none, value 'x'`."""
    fields = list(msgspec.structs.asdict(message).items())[2:]  # skips sender and receiver
    details = ", ".join(f"{name} {_format_field(value)}" for name, value in fields)
    return f"{type(message).__name__} {details}".strip()


def _format_field(value: Any) -> str:
    """Returns a field's value as short text: bytes in quotes, and "none" for None or a blank tuple."""
    if isinstance(value, bytes):
        return repr(value)[1:]
    if isinstance(value, tuple):
        return " ".join(map(str, value)) if any(value) else "none"
    return "none" if value is None else str(value)
