"""What a protocol sees of its connection: two peers with buffers, and a clock. Protocols do no I/O."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Generator
from typing import Final, Protocol

from faultlab_chaos.relay.plan import Plan
from faultlab_chaos.relay.rules import Rules

BUFFER_BYTES: Final = 64 * 1024
"""Nothing more is read into an inbox of this size, and no body is moved into an outbox of this size."""
MAX_HEAD_BYTES: Final = 128 * 1024
"""The maximum size of a message's headers."""
MAX_HOLDBACK_S: Final = 1.0
"""How long the relay holds something back while it waits for the rest, which may never come."""

type Steps = Generator[None]
"""A generator that yields whenever it has to wait.

It may be resumed at any time, so it checks its condition again.
"""


class Reset(Exception):
    """Raised by a session to reset both connections, once the outboxes have been sent."""


class Close(Exception):
    """Raised by a session to close both connections normally, once the outboxes have been sent."""


class Peer:
    """The buffers for one side of a connection: the caller or the server."""

    def __init__(self) -> None:
        self.inbox = b""
        self.ended = False
        """Whether the peer has stopped sending, so that nothing follows what is in the inbox."""
        self.broken = False
        """Whether the peer ended with a reset."""
        self.outbox = bytearray()
        self.finished = False
        """Whether the relay has stopped sending, so that nothing follows what is in the outbox."""

    @property
    def full(self) -> bool:
        """Whether the outbox holds at least `BUFFER_BYTES`."""
        return len(self.outbox) >= BUFFER_BYTES

    def take(self, count: int) -> bytes:
        """Removes and returns up to `count` bytes from the start of the inbox."""
        taken = self.inbox[:count]
        self.inbox = self.inbox[count:]
        return taken


class Timer(Protocol):
    def cancel(self) -> None: ...


class Link(ABC):
    """A caller's connection to the relay, together with the relay's connection to the server."""

    def __init__(self, rules: Rules, address: str) -> None:
        self.rules = rules
        self.address = address
        """The caller's IP address."""
        self.caller = Peer()
        self.server = Peer()
        self.draining = False

    @abstractmethod
    def now(self) -> float:
        """Returns the monotonic time in seconds."""

    @abstractmethod
    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Schedules `callback` for the time `when`, followed by a step of the session."""

    @abstractmethod
    def reconnect(self) -> None:
        """Replaces the connection to the server, and empties `server`."""


class Session(ABC):
    """The protocol that a link speaks."""

    buffered = 0
    """The number of bytes that the session has buffered outside the peers' inboxes and outboxes."""

    @abstractmethod
    def step(self) -> Session | None:
        """Moves as much as possible from inboxes to outboxes.

        Returns the next session if the protocol changes.
        """

    @abstractmethod
    def is_idle(self) -> bool:
        """Returns whether closing the connection would interrupt nothing."""

    def has_delayed_request(self) -> bool:
        """Returns whether a delayed request needs the server's connection even if the caller has
        disconnected.
        """
        return False

    @abstractmethod
    def close(self) -> None:
        """Cancels the session's timers. May put final messages into the outboxes."""


class Alarm:
    """One timer that can be set again."""

    def __init__(self, link: Link, callback: Callable[[], None] | None = None) -> None:
        self._link = link
        self._callback = callback
        self._timer: Timer | None = None
        self._when = 0.0

    def is_due(self, when: float) -> bool:
        """Returns whether the time `when` has come.

        If it has not, schedules a step of the session for then.
        """
        if self._link.now() >= when:
            return True
        if self._timer is None or when != self._when:
            self.cancel()
            self._when = when
            self._timer = self._link.call_at(when, self._on_timer)
        return False

    def wait_for_delay(self, plan: Plan) -> Steps:
        """Counts the request as affected by the rules that delay it, and waits for the plan's delay, which
        shortens if a rule ends meanwhile.
        """
        began = self._link.now()
        plan.begin_delay()
        while not self.is_due(began + plan.delay_s()):
            yield

    def cancel(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _on_timer(self) -> None:
        """Marks the alarm as no longer set, and runs its callback if there is one."""
        self._timer = None
        if self._callback is not None:
            self._callback()


class RequestDelay:
    """Delays a request, and its cancellation by the same time, as a slow network would.

    Many servers skip a request whose cancellation arrives with it. So if the rule ends early, the two still
    keep their distance, up to `MAX_HOLDBACK_S`.
    """

    def __init__(self, link: Link, plan: Plan, alarm: Alarm) -> None:
        self._link = link
        self._plan = plan
        self._alarm = alarm
        self._arrived_at = link.now()
        self._released_at: float | None = None
        self._cancelled_at: float | None = None

    def wait(self) -> Steps:
        """Yields until the plan's delay has passed, and records when the request was released."""
        yield from self._alarm.wait_for_delay(self._plan)
        self._released_at = self._link.now()

    def record_cancellation(self) -> None:
        """Records the time of the caller's first cancellation; later calls change nothing."""
        if self._cancelled_at is None:
            self._cancelled_at = self._link.now()

    def is_cancellation_due(self) -> bool:
        """Returns whether to pass the cancellation on now.

        Sets the alarm if that time is known and still ahead.
        """
        if self._cancelled_at is None or self._released_at is None:
            return False
        earliest = self._released_at + min(self._cancelled_at - self._arrived_at, MAX_HOLDBACK_S)
        return self._alarm.is_due(max(earliest, self._cancelled_at + self._plan.delay_s()))


def pass_on(source: Peer, sink: Peer) -> None:
    """Moves bytes from `source` to `sink` without parsing them, unless the sink is full, and then the end of
    the stream. Raises Reset if the source's connection has broken.
    """
    if source.inbox and not sink.full:
        sink.outbox += source.inbox
        source.inbox = b""
    if source.ended and not source.inbox:
        if source.broken:
            raise Reset
        sink.finished = True
