"""The locks of redis-py and etcd3 behind the `Locker` interface, so that the lab can judge them as they are.

Neither has a fencing token, and neither says when its lease began. The adapters note the start of each
attempt, which is the earliest time at which the server can have started the lease. Each library is imported
on use: that saves start-up time, and etcd3 needs a protobuf setting that affects the whole process.
"""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any, Self

from faultlab.locks.contract import Busy, Hold, Locker, Lost, Unsure


class _LibraryLock(Locker):
    """Tracks attempts and holds, and turns the library's connection errors into Unsure."""

    def __init__(self, client: Any, errors: tuple[type[Exception], ...]) -> None:
        self.attempts = 0
        self._client = client
        self._errors = errors
        self._attempted_at = 0.0
        self._locks: dict[str, Any] = {}
        """The library's lock objects, by the secret of their hold."""

    def close(self) -> None:
        """Closes the connections."""
        self._client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def _track_attempts(self, attempt: Callable[..., Any]) -> Callable[..., Any]:
        """Wraps a library's function, so that each call counts as an attempt and its start time is noted."""

        def timed(*args: Any) -> Any:
            self.attempts += 1
            self._attempted_at = time.monotonic()
            return attempt(*args)

        return timed

    def _register_hold(self, name: str, secret: str, lock: Any, lease_s: float) -> Hold:
        """Remembers the library's lock under its secret. Returns a tenure that counts from the attempt."""
        self._locks[secret] = lock
        return Hold(name, secret, self._attempted_at + lease_s)

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        """Raises Unsure in place of the library's connection errors inside the block."""
        try:
            yield
        except self._errors as error:
            raise Unsure(f"the request failed: {str(error) or type(error).__name__}") from error

    def _run_if_held(self, hold: Hold, lock: Any, action: Callable[[Any], bool]) -> None:
        """Calls `action` on the library's lock, and raises Lost unless it finds the lock still held."""
        with self._translate_errors():
            if lock is None or not action(lock):
                raise Lost(f"{hold.name} is no longer held: its lease expired")


class RedisPyLock(_LibraryLock):
    """`redis.Redis.lock` with its defaults: a key on one server, polled every 100 ms."""

    def __init__(
        self, address: tuple[str, int], timeout_s: float, user: str | None, password: str | None, db: int
    ) -> None:
        from redis import Redis, exceptions

        client = Redis(*address, db, password, timeout_s, timeout_s, username=user)
        super().__init__(client, (exceptions.RedisError, OSError))
        self._not_owned = exceptions.LockError

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock; see `Locker.acquire`."""
        lock = self._client.lock(name, timeout=lease_s, thread_local=False)  # another thread renews it
        lock.do_acquire = self._track_attempts(lock.do_acquire)
        with self._translate_errors():
            if not lock.acquire(blocking_timeout=wait_s):
                raise Busy(f"{name} is held by somebody else")
        return self._register_hold(name, lock.local.token.decode(), lock, lease_s)

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease to `lease_s` from now, and returns the updated hold; see `Locker.extend` for
        errors.
        """
        began = time.monotonic()
        self._run_if_held(
            hold, self._locks.get(hold.secret), lambda lock: self._try_as_owner(lock.extend, lease_s, True)
        )
        return hold._replace(valid_until=began + lease_s)

    def release(self, hold: Hold) -> None:
        """Releases and forgets the lock; see `Locker.release` for errors."""
        self._run_if_held(
            hold, self._locks.pop(hold.secret, None), lambda lock: self._try_as_owner(lock.release)
        )

    def _try_as_owner(self, method: Callable[..., object], *args: object) -> bool:
        """Calls a method of redis-py's lock, and returns False if this client no longer owns the lock."""
        try:
            method(*args)
        except self._not_owned:
            return False
        return True


class Etcd3Lock(_LibraryLock):
    """`etcd3.Lock`: one key with a lease, through one member. Every release wakes all waiters."""

    def __init__(
        self, address: tuple[str, int], timeout_s: float, user: str | None, password: str | None
    ) -> None:
        from faultlab.locks.etcd3_adapter import Etcd3Client

        _adapt_tenacity()
        super().__init__(Etcd3Client(address, timeout_s, user, password), errors=())
        self._client.lease = self._track_attempts(self._client.lease)

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock; see `Locker.acquire`."""
        lock = self._client.lock(name, ttl=math.ceil(lease_s))
        try:
            if not lock.acquire(timeout=wait_s):
                raise Busy(f"{name} is held by somebody else")
        except Lost as error:  # the lease expired before the key was written
            raise Unsure(str(error)) from error
        return self._register_hold(name, lock.uuid.hex(), lock, lease_s)

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease. `refresh` raises nothing for an expired one: only its reply's TTL shows it."""
        began = time.monotonic()
        lock = self._locks.get(hold.secret)
        self._run_if_held(hold, lock, lambda lock: any(reply.TTL > 0 for reply in lock.refresh()))
        return hold._replace(valid_until=began + min(lease_s, self._locks[hold.secret].ttl))

    def release(self, hold: Hold) -> None:
        """Releases and forgets the lock; see `Locker.release` for errors."""
        self._run_if_held(hold, self._locks.pop(hold.secret, None), lambda lock: bool(lock.release()))


def _adapt_tenacity() -> None:
    """Makes the lock of etcd3 0.12 (2020) work with current tenacity."""
    import etcd3
    import tenacity

    def retry(wait: Callable[[int, float | None], float], **options: Any) -> Any:
        # tenacity 7 dropped this callback's signature. Without the adapter, waiting raises TypeError.
        return tenacity.retry(
            wait=lambda state: wait(state.attempt_number, state.seconds_since_start), **options
        )

    etcd3.locks.tenacity = SimpleNamespace(**{**vars(tenacity), "retry": retry})
