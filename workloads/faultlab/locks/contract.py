"""The interface of a distributed lock, independent of its backend.

A lock is a lease: it expires by itself, because otherwise a holder that died would keep it forever. So a
holder that was paused may resume after its lease has run out, believe that it still holds the lock, and
write. Only a *fencing token* protects against that: a number that grows with each holder, and that the
protected resource compares with the highest one it has seen.
"""

from types import TracebackType
from typing import Final, NamedTuple, Protocol, Self

TIMEOUT_S: Final = 5.0
"""How long servers may be silent before they count as unreachable; an outage may be brief."""


class LockError(Exception):
    """The base class of lock errors."""


class Busy(LockError):
    """Another client held the lock for the whole wait. The outcome is certain: there is nothing to release.

    Example:

        try:
            hold = client.acquire("nightly-report", lease_s=10, wait_s=0)
        except Busy:
            print("another client is writing the report")
    """


class Lost(LockError):
    """The caller certainly no longer holds the lock: its lease ran out, or another client has the lock."""


class Unsure(LockError):
    """The outcome is unknown because too few servers answered. The request may have taken effect, or may yet;
    a lock acquired this way expires with its lease."""


class Hold(NamedTuple):
    """An acquired lock, as `Locker.acquire` returns it. Pass it to `extend` and `release`.

    Example:

        import time
        from faultlab.locks import locker

        with locker("etcd://127.0.0.1:2379", lease_s=10) as client:
            hold = client.acquire("nightly-report", lease_s=10, wait_s=5)
            print(f"token {hold.token}, valid for {hold.valid_until - time.monotonic():.1f} s")
            client.release(hold)
    """

    name: str
    secret: str
    """A value that identifies this acquisition, and authorizes extending and releasing it."""
    valid_until: float
    """The lease's end by the local `time.monotonic()`; after it another client may hold the lock."""
    token: int | None = None
    """The fencing token, greater than all earlier ones; None if the backend cannot order holds."""


class Locker(Protocol):
    """A client of one lock backend, as `locker` creates it. It is not thread-safe.

        from faultlab.locks import locker

        with locker("redis://127.0.0.1:6379", lease_s=10) as client:
            hold = client.acquire("nightly-report", lease_s=10, wait_s=5)
            hold = client.extend(hold, lease_s=10)
            client.release(hold)

    The backends inherit from this class, which gives them `attempts`.
    """

    attempts: int = 0
    """How often this client has tried to get a lock: once per `acquire`, and at each retry or wake-up."""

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
