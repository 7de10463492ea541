"""A lock on the lab's Raft store: a queue of waiting clients, as in etcd's lock.

The queue is a set named after the lock, in log order. Each entry is backed by a key with a deadline,
`NAME:SECRET`, for as long as its owner holds or waits. Only the request that joins the queue creates that
key, so an expired entry stays expired and anybody may remove it. The first entry holds the lock. Waiters
block in LOCKWAIT, which wakes only the next one; on members that lack the command they poll.

The fencing token is a log index at which the owner was first: the one that LOCKWAIT returns, or that of a
session opened for the purpose. So each holder's token is greater than all earlier ones, whatever any clock
says. Deadlines use log time, which only the leader's clock advances.

Without a queue, the client that has just released the lock would usually get it again.
"""

import math
import re
import secrets
import time
from collections.abc import Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, Self

from redis import Redis
from redis.backoff import NoBackoff
from redis.exceptions import RedisError, ResponseError
from redis.retry import Retry

from faultlab.locks.contract import TIMEOUT_S, Busy, Hold, Locker, LockError, Lost, Unsure

RETRY_S: Final = 0.05
"""The pause after an unanswered request, and between two polls."""
MAX_BLOCK_S: Final = 1.0
"""A member that is cut off never wakes anybody. The renewal after this time detects that."""
RENEWALS_PER_LEASE: Final = 3
"""A waiter renews its entry at least this often in each lease."""
MAX_USED_LEASE_SHARE: Final = 0.2
"""A woken waiter that has used up more than this share of its lease renews it first."""
_SECRET: Final = re.compile(r"[0-9a-f]{16}")

_Command = tuple[str | int, ...]


class RaftLock(Locker):
    """A `Locker` on a RaftCluster, through any of its members.

    Example:

        with RaftLock([("127.0.0.1", 7000)], timeout_s=1.0) as client:
            client.release(client.acquire("nightly-report", lease_s=10, wait_s=5))
    """

    def __init__(
        self,
        members: Sequence[tuple[str, int]],
        timeout_s: float,
        user: str | None = None,
        password: str | None = None,
    ) -> None:
        """The members are tried in turn, the next one once a request has failed."""
        self.attempts = 0
        self._members: list[Any] = [
            Redis(
                host=host,
                port=port,
                username=user,
                password=password,
                socket_timeout=timeout_s,
                socket_connect_timeout=timeout_s,
                retry=Retry(NoBackoff(), 0),
                decode_responses=True,
                encoding_errors="surrogateescape",
                protocol=2,  # a set comes as a list, in its order
            )
            for host, port in members
        ]

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock; see `Locker.acquire` for arguments and errors. However short the wait, it tries
        every member before it raises Unsure, and clears expired entries from the queue before it raises
        Busy."""
        answered_at = time.monotonic()
        deadline = math.inf if wait_s is None else answered_at + wait_s
        entry = _QueueEntry(name, lease_s)
        held = False
        failures = 0
        try:
            while True:
                self.attempts += 1
                failure = None
                try:
                    token = self._advance(entry, deadline)
                    if token is not None:
                        held = True
                        return Hold(name, entry.secret, entry.renewed_at + lease_s, token)
                    answered_at = time.monotonic()
                    failures = 0
                except Unsure as error:
                    failure = error
                    failures = failures + 1
                now = time.monotonic()
                if (
                    failure
                    and failures >= len(self._members)
                    and now >= min(deadline, answered_at + TIMEOUT_S)
                ):
                    raise failure
                if not failure and now >= deadline and entry.blocked:
                    raise Busy(f"{name} is held by somebody else")
                if now >= deadline + TIMEOUT_S:
                    raise failure or Unsure(f"the store answers too slowly to tell whether {name} is free")
                if failure or (entry.polls and not entry.expired):
                    time.sleep(max(0.0, min(RETRY_S, deadline - now)))
        except _NotAQueue as error:
            raise LockError(
                f"the key {name!r} holds data, not a lock: choose another name for the lock"
            ) from error
        finally:
            if entry.secret and not held:
                with suppress(LockError):
                    self._leave(name, entry.secret)

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease, and returns the updated hold; see `Locker.extend` for errors."""
        began = time.monotonic()
        (exists,) = self._send(("PEXPIRE", _build_entry_key(hold.name, hold.secret), _to_ms(lease_s)))
        if not exists:
            raise Lost(_EXPIRED_MESSAGE.format(hold.name))
        return hold._replace(valid_until=began + lease_s)

    def release(self, hold: Hold) -> None:
        """Leaves the lock's queue, with up to one attempt for each member while the lease lasts.

        Raises Lost if the entry had expired, and Unsure if no attempt is answered.
        """
        for attempt in range(len(self._members)):
            try:
                removed = self._leave(hold.name, hold.secret)
            except Unsure:
                if attempt == len(self._members) - 1 or time.monotonic() >= hold.valid_until:
                    raise
            else:
                # An earlier attempt, whose reply was lost, may have removed the entry.
                if removed or (attempt and time.monotonic() < hold.valid_until):
                    return
                raise Lost(_EXPIRED_MESSAGE.format(hold.name))

    def close(self) -> None:
        """Closes the connections."""
        for member in self._members:
            member.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _advance(self, entry: _QueueEntry, deadline: float) -> int | None:
        """Joins the queue or waits in it for a while, by blocking if the store can and otherwise by polling.

        Returns the token once the lock is ours, and otherwise None.
        """
        entry.blocked = False
        left_s = deadline - time.monotonic()
        if entry.ahead and not entry.expired and not entry.polls and left_s > 0:
            try:
                return self._block(entry, left_s)
            except _CannotBlock:
                entry.polls = True
        return self._claim(entry, entry.ahead)

    def _block(self, entry: _QueueEntry, left_s: float) -> int | None:
        """Blocks in LOCKWAIT, at most until the entry is due for renewal, and renews the entry if nothing
        woke it. Returns the token if the lock is ours, and otherwise None.
        """
        renew_in_s = entry.renewed_at + entry.lease_s / RENEWALS_PER_LEASE - time.monotonic()
        blocks_s = max(0.001, min(left_s, renew_in_s, MAX_BLOCK_S))
        (woken,) = self._send(("LOCKWAIT", entry.name, entry.secret, _to_ms(blocks_s)), blocks_s=blocks_s)
        now = time.monotonic()
        if woken:
            index, *entry.expired = woken
            if not entry.expired and now - entry.renewed_at <= entry.lease_s * MAX_USED_LEASE_SHARE:
                return int(index)
            return self._claim(entry, [])
        (renewed,) = self._send(
            ("PEXPIRE", _build_entry_key(entry.name, entry.secret), _to_ms(entry.lease_s))
        )
        if not renewed:
            return self._claim(entry, [])
        entry.renewed_at = now
        return None

    def _claim(self, entry: _QueueEntry, secrets_to_check: Sequence[str]) -> int | None:
        """Joins the queue or renews the entry, and returns the fencing token if the entry is first.

        In the same request, it removes entries that are known to have expired, and checks whether the entries
        in `secrets_to_check` are still alive.
        """
        name = entry.name
        lease_ms = _to_ms(entry.lease_s)
        began = time.monotonic()
        change: list[_Command] = [("SREM", name, *entry.expired)] if entry.expired else []
        if not entry.secret:
            entry.secret = secrets.token_hex(8)
            change += (
                ("SET", _build_entry_key(name, entry.secret), "", "PX", lease_ms),
                ("SADD", name, entry.secret),
            )
        keys = [_build_entry_key(name, secret) for secret in (entry.secret, *secrets_to_check)]
        # Pipelined commands are executed in order.
        *_, (*_, values, queue), token, exists = self._send(
            *(("MULTI",), *change, ("MGET", *keys), ("SMEMBERS", name), ("EXEC",)),
            ("SESSION", "OPEN", "TTL", 1),
            ("PEXPIRE", keys[0], lease_ms),
        )
        if not all(map(_SECRET.fullmatch, queue)):
            raise _NotAQueue  # its members must not be cleared away as expired entries
        if not exists or entry.secret not in queue:
            # expired: rejoin at the end of the queue
            entry.secret = ""
            entry.ahead = []
            entry.expired = []
            return None
        entry.ahead = queue[: queue.index(entry.secret)]
        entry.expired = [
            secret for secret, value in zip(secrets_to_check, values[1:], strict=True) if value is None
        ]
        entry.expired = [secret for secret in entry.expired if secret in entry.ahead]
        entry.blocked = any(value is not None for value in values[1:])
        entry.renewed_at = began
        return None if entry.ahead else int(token)

    def _leave(self, name: str, secret: str) -> bool:
        """Leaves the queue; returns whether the entry still existed."""
        *_, (existed, _) = self._send(
            ("MULTI",), ("DEL", _build_entry_key(name, secret)), ("SREM", name, secret), ("EXEC",)
        )
        return bool(existed)

    def _send(self, *commands: _Command, blocks_s: float = 0.0) -> list[Any]:
        """Pipelines the commands and returns their replies. Raises Unsure on a missing reply or a refusal;
        the next request then goes to the next member."""
        pool = self._members[0].connection_pool
        connection = None
        try:
            connection = pool.get_connection()
            connection.send_packed_command(connection.pack_commands(commands))
            if blocks_s:
                connection.can_read(blocks_s)  # the socket's timeout counts from the end of this wait
            replies = [_read_reply(connection) for _ in commands]
            for reply in replies:
                results = reply if isinstance(reply, list) else [reply]  # EXEC replies with a list
                for result in results:
                    if isinstance(result, ResponseError):
                        raise result
            return replies
        except (RedisError, OSError) as error:
            if str(error).startswith("WRONGTYPE"):
                raise _NotAQueue(str(error)) from error
            if isinstance(error, ResponseError) and "LOCKWAIT" in str(error).upper():
                raise _CannotBlock from error
            self._members.append(self._members.pop(0))
            is_refusal = isinstance(error, ResponseError) and not str(error).startswith("UNKNOWN")
            raise Unsure(
                f"{'refused' if is_refusal else 'no answer'}: {str(error) or type(error).__name__}"
            ) from error
        finally:
            if connection is not None:
                pool.release(connection)


class _NotAQueue(LockError):
    """The key with the lock's name holds somebody's data."""


class _CannotBlock(LockError):
    """The member refuses LOCKWAIT: it runs an older version, or has too many waiters."""


class _QueueEntry:
    """One client's entry in a lock's queue, and what the client knows about the entries ahead of it."""

    def __init__(self, name: str, lease_s: float) -> None:
        self.name = name
        self.lease_s = lease_s
        self.secret = ""
        """Empty while the client is not in the queue."""
        self.ahead: list[str] = []
        """The earlier entries, when the queue was last read."""
        self.expired: list[str] = []
        """Expired entries that are still in the queue."""
        self.blocked = False
        """Whether the last request found a live entry ahead."""
        self.polls = False
        """Whether the client polls, because a member refused LOCKWAIT."""
        self.renewed_at = 0.0


_EXPIRED_MESSAGE: Final = "{} is no longer held: its lease expired"


def _read_reply(connection: Any) -> Any:
    """Reads one reply. An error is returned, not raised, so that later replies can be read."""
    try:
        return connection.read_response()
    except ResponseError as error:
        return error


def _build_entry_key(name: str, secret: str) -> str:
    """Returns the key that backs a position in the queue."""
    return f"{name}:{secret}"


def _to_ms(time_s: float) -> int:
    return round(time_s * 1000)
