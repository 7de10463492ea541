"""The interface of a distributed lock, independent of its backend.

A lock is a lease: it ends by itself when its time is over, or a holder that died would keep it for ever. So a
holder that was paused may come back after its time, believe that it still holds the lock, and write. Only a
*fencing token* protects from that: a number that grows with each holder, and that the
protected resource compares.
"""

from types import TracebackType
from typing import Final, NamedTuple, Protocol, Self

TIMEOUT_S: Final = 5.0
"""How long servers may be silent before they count as unreachable; an outage may be brief."""


class LockError(Exception):
    """The base class of lock errors."""


class Busy(LockError):
    """Another client held the lock for the whole wait. Definite: the caller has nothing to release."""


class Lost(LockError):
    """The hold is over: its time ran out, or somebody else has the lock. Definite."""


class Unsure(LockError):
    """The outcome is unknown because too few servers answered. The request may have taken effect, or may yet;
    a lock acquired this way expires with its lease."""


class Hold(NamedTuple):
    """An acquired lock."""

    name: str
    secret: str
    """Identifies this hold; it authorizes extending and releasing."""
    valid_until: float
    """The lease's end by the local `time.monotonic()`; after it another client may hold the lock."""
    token: int | None = None
    """The fencing token, greater than all earlier ones; None if the backend cannot order holds."""


class Locker(Protocol):
    """A client of one lock backend. Not thread-safe."""

    looks: int
    """How often it has checked for ownership: once per acquisition, and again at each wake-up."""

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock for `lease_s`, waiting up to `wait_s` (None: forever). Raises Busy on a timeout,
        and Unsure if the servers are silent at the end of the wait or for TIMEOUT_S. Raises a plain
        LockError if waiting cannot help, as when the name belongs to a key with data."""
        ...

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease for `lease_s` from now; raises Lost or Unsure."""
        ...

    def release(self, hold: Hold) -> None:
        """Releases the lock; raises Lost or Unsure."""
        ...

    def close(self) -> None:
        """Closes the connections. Held locks remain until their leases expire."""
        ...

    def __enter__(self) -> Self: ...

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...
