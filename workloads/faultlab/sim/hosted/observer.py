"""Lets a system check its invariants against its members' messages, durable state and replies."""

from collections.abc import Callable
from typing import Any

import msgspec

from faultlab.runtime.hosted.protocol import Message, Protocol, Ready
from faultlab.runtime.resp.encoder import Result

Violated = Callable[[str, str], None]
"""(member, what): `what` begins with the promise's name and a colon."""
Reached = Callable[[str], None]
"""A coverage mark was reached."""


class Observer:
    """Sees everything; a system's own overrides what it wants to know. Changes nothing."""

    def __init__(self, violated: Violated, reached: Reached, members: dict[str, str]) -> None:
        """`members`: their roles by name."""
        self.violated, self.reached, self.members = violated, reached, members

    def started(self, member: str, kept: Any, life: int) -> None:
        """A process has begun with this."""

    def heard(self, member: str, message: Message) -> None:
        """A member takes a message in, a client's among them."""

    def said(self, member: str, ready: Ready) -> None:
        """Called when a member produces state, messages or events."""

    def durable(self, member: str, kept: Any) -> None:
        """A member will not forget this."""

    def asked(self) -> Any:
        """A client asks for something; what is to be remembered until it is answered."""

    def answered(self, member: str, request: list[bytes], result: Result, remembered: Any) -> None:
        """A client was given an answer."""


class Watched:
    """The protocol with a window in it."""

    def __init__(self, protocol: Protocol, member: str, observer: Observer) -> None:
        self._protocol, self._member, self._observer = protocol, member, observer
        self.tick = protocol.tick

    def step(self, message: Message) -> None:
        """Passes a message to the observer, then to the protocol."""
        self._observer.heard(self._member, message)
        self._protocol.step(message)

    def ready(self) -> Ready:
        """Returns the protocol's Ready, after passing it to the observer."""
        ready = self._protocol.ready()
        if ready.state is not None or ready.messages or ready.events:
            self._observer.said(self._member, ready)
        return ready


def in_words(message: Any) -> str:
    """A message by its kind and fields: `Promise ballot 3 proposer-1, accepted none, value 'x'`."""
    fields = list(msgspec.structs.asdict(message).items())[2:]  # but for sender and receiver
    details = ", ".join(f"{name} {_plain(value)}" for name, value in fields)
    return f"{type(message).__name__} {details}".strip()


def _plain(value: Any) -> str:
    if isinstance(value, bytes):
        return repr(value)[1:]
    if isinstance(value, tuple):
        return " ".join(map(str, value)) if any(value) else "none"
    return "none" if value is None else str(value)
