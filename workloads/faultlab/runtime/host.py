"""The scheduler and peer links that a member runs on, as interfaces that a simulator can implement.

A member never looks up the running loop, the time or random numbers itself. Its process gives it asyncio's
loop, a disk thread (disk.py), files (files.py), clocks (clock.py) and TCP links (peers/). The simulator gives
it virtual ones.
"""

from collections.abc import Callable, Mapping
from typing import Protocol


class Scheduler(Protocol):
    """Runs functions one after another, never two at once. asyncio's loop implements this."""

    def time(self) -> float:
        """Returns seconds on a clock that never runs backwards."""
        ...

    def call_soon(self, callback: Callable[..., object], *args: object) -> object:
        """Calls `callback(*args)` after the current callback has returned, in the order of scheduling."""
        ...


class Timer(Scheduler, Protocol):
    """A scheduler that can also delay a call. asyncio's loop implements this."""

    def call_later(self, delay: float, callback: Callable[..., object], *args: object) -> object:
        """Calls `callback(*args)` after `delay` seconds."""
        ...


class Link(Protocol):
    """Sends frames to one peer, and drops those that cannot be sent. See peers/link.py."""

    @property
    def connected(self) -> bool:
        """Whether frames can be sent now."""
        ...

    def send_urgent(self, channel: int, payload: bytes) -> None:
        """Sends a message ahead of all queued ones."""
        ...

    def send_bulk(self, channel: int, payload: bytes) -> None:
        """Sends a message in order after earlier bulk messages."""
        ...

    def send_request(self, channel: int, payload: bytes) -> bool:
        """Sends like `send_bulk`; returns False if the message could not be sent and certainly was not."""
        ...


class Peers(Protocol):
    """The links of one member: to every other member of its configuration, and to any other peer that has
    connected (thesis, 4.1: a leader may be one that this member's configuration does not know yet)."""

    @property
    def links(self) -> Mapping[str, Link]:
        """Returns the links by peer id; they change with `update_peers` and when unlisted peers connect."""
        ...

    def update_peers(self, peers: Mapping[str, tuple[str, int]]) -> None:
        """Applies a changed configuration. `peers` gives the host and peer port of each member."""
        ...
