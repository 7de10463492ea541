"""etcd's lock: a queue of keys, each tied to a lease; the oldest key holds the lock.

As in etcd's own recipe (`client/v3/concurrency`), each client watches only its predecessor's key, so a
release wakes one waiter. The key's create revision is the fencing token.

Two things speed up the uncontended case: one transaction puts the key and reads its position, and a released
hold's lease is reused.

A partitioned member accepts requests but cannot answer those that need a quorum. So a request moves to the
next member after a fraction of the lease, and later requests go to the member that answered. The abandoned
request may still execute at any time, so all are idempotent: a key is named after its lease, created only if
absent, and deleted only if it is still the one created. A lease to which a late request could attach a key is
revoked instead of reused.
"""

import math
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, NamedTuple, Self
from urllib.parse import quote

from faultlab.locks.contract import TIMEOUT_S, Busy, Hold, Locker, LockError, Lost, Unsure
from faultlab.locks.etcd3_adapter import Etcd3Client, rpc

PREFIX: Final = "/faultlab/locks/"
RETRY_S: Final = 0.05
"""The pause after a request that no member answered."""
FAILOVER_TIMEOUT_SHARE: Final = 0.25
"""The share of the timeout after which another member is tried, as long as members reply quickly."""
MAX_SLOWDOWN: Final = 4
"""A reply may take this many times as long as the previous one."""
RENEWALS_PER_LEASE: Final = 3
"""A waiter renews its lease and checks the queue this often in each lease, even without a watch event."""


class Lease(NamedTuple):
    """A lease that etcd has granted."""

    id: int
    ttl_s: int
    reusable: bool = True
    """Whether another hold may use it: no request in flight could still attach a key to it."""


class QueuePosition(NamedTuple):
    """A position in a lock's queue."""

    key: bytes
    revision: int
    """The key's create revision."""
    first_revision: int
    """The create revision of the oldest key in the queue, whose owner holds the lock."""
    valid_until: float
    """The end of the lease, as in `Hold.valid_until`."""


class Predecessor(NamedTuple):
    """The key before a waiter's own in the queue."""

    key: bytes
    seen_at_revision: int


class EtcdLock(Locker):
    """A `Locker` on an etcd cluster.

    Example:

        with EtcdLock([("127.0.0.1", 2379)], timeout_s=1.0) as client:
            client.release(client.acquire("nightly-report", lease_s=10, wait_s=5))
    """

    def __init__(
        self,
        endpoints: Sequence[tuple[str, int]],
        timeout_s: float,
        user: str | None = None,
        password: str | None = None,
    ) -> None:
        """`timeout_s` is the longest wait for one member; the next one is usually tried sooner."""
        self.attempts = 0
        self._endpoints = list(endpoints)
        self._login: dict[str, Any] = {"user": user, "password": password}
        self._timeout_s = timeout_s
        self._min_timeout_s = timeout_s * FAILOVER_TIMEOUT_SHARE if len(self._endpoints) > 1 else timeout_s
        self._request_timeout_s = self._min_timeout_s
        """The timeout of the next request."""
        self._client: Etcd3Client | None = None
        self._answered_at = 0.0
        self._unanswered = 0
        """The number of requests so far with an unknown outcome."""
        self._last_lease: Lease | None = None
        """The lease of the last hold."""
        self._spare_lease: Lease | None = None
        """The last lease after its release; it has no key, and no late request can give it one."""
        self._abandoned_lease_id: int | None = None
        """A lease that must still be revoked, or its key would stay in the queue until the lease expires."""

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Acquires the lock; see `Locker.acquire` for arguments and errors. The lease is kept alive while its
        owner waits in the queue."""
        began = time.monotonic()
        ttl_s = _to_ttl_s(lease_s)
        unanswered = self._unanswered
        deadline = math.inf if wait_s is None else began + wait_s
        lease: Lease | None = None
        while True:
            uses_spare_lease = False
            try:
                self._revoke_abandoned_lease()
                if lease is None:
                    lease = self._spare_lease
                    self._spare_lease = None
                    uses_spare_lease = lease is not None
                if lease is None or lease.ttl_s != ttl_s:
                    lease = Lease(self._call(lambda client: client.lease(ttl_s).id), ttl_s)
                hold = self._wait_in_queue(name, lease, deadline)
            except (Lost, Unsure) as error:
                if uses_spare_lease and isinstance(error, Lost):  # the spare lease had already expired
                    lease = None
                    continue
                now = time.monotonic()
                if now + RETRY_S > deadline or now - max(began, self._answered_at) > TIMEOUT_S:
                    self._abandon_lease(lease)
                    raise Unsure(str(error)) from error
                if isinstance(error, Lost):  # the queue position expired with the lease
                    lease = None
                time.sleep(RETRY_S)
            except BaseException:
                self._abandon_lease(lease)
                raise
            else:
                self._last_lease = lease._replace(reusable=self._unanswered == unanswered)
                return hold

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease, and returns the hold with its new `valid_until`; an etcd lease keeps the length
        that it was granted with. Raises Lost if the lease has expired or the lock's key is gone.
        """
        lease = int(hold.secret, 16)
        key = _build_queue_key(hold.name, lease)

        def renew_and_check_key(client: Etcd3Client) -> tuple[float, bool]:
            valid_until = min(time.monotonic() + _to_ttl_s(lease_s), _renew_lease(client, lease, hold.name))
            operations = client.transactions
            # Without a read in the transaction, a member would compare with its own, possibly stale data.
            is_same_key, _ = client.transaction(
                [operations.create(key) == hold.token], [operations.get(key)], []
            )
            return valid_until, is_same_key

        valid_until, is_same_key = self._call(renew_and_check_key)
        if not is_same_key:
            raise Lost(f"{hold.name} is no longer held: its key is gone")
        return hold._replace(valid_until=valid_until)

    def release(self, hold: Hold) -> None:
        """Deletes the lock's key, and keeps its lease for the next `acquire` if the lease is reusable.

        Raises Lost if the lock was no longer held, and Unsure if etcd does not answer.
        """
        lease = int(hold.secret, 16)
        unanswered = self._unanswered
        key = _build_queue_key(hold.name, lease)

        def delete_if_same_key(client: Etcd3Client) -> Any:
            operations = client.transactions
            return client.transaction([operations.create(key) == hold.token], [operations.delete(key)], [])

        try:
            was_deleted, _ = self._call(delete_if_same_key)
        except Unsure:
            self._abandoned_lease_id = lease
            raise
        # Before its lease expires, the key can only have been deleted by an earlier request whose reply was
        # lost.
        if not was_deleted and (self._unanswered == unanswered or time.monotonic() >= hold.valid_until):
            raise Lost(f"{hold.name} is no longer held: its lease expired")
        if self._last_lease is not None and self._last_lease.id == lease:
            if self._last_lease.reusable:
                self._spare_lease = self._last_lease
            else:
                self._abandon_lease(self._last_lease)

    def close(self) -> None:
        """Closes the connections."""
        if self._client is not None:
            self._client.close()
            self._client = None

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _wait_in_queue(self, name: str, lease: Lease, deadline: float) -> Hold:
        """Joins the lock's queue, or finds the lease's position in it, and waits until that position is
        first.

        Raises Busy if the deadline comes first, and Lost if the lease expires first.
        """
        self.attempts += 1
        position = self._call(lambda client: _enqueue(client, name, lease))
        valid_until = position.valid_until
        predecessor = None
        if position.first_revision < position.revision:
            predecessor = self._call(lambda client: _find_predecessor(client, name, position))
        while predecessor is not None:
            until = min(deadline, time.monotonic() + lease.ttl_s / RENEWALS_PER_LEASE)
            notified = self._await_predecessor(predecessor, until)
            if not notified and time.monotonic() >= deadline:  # no more requests after a timeout
                raise Busy(f"{name} is held by somebody else")
            valid_until = self._call(lambda client: _renew_lease(client, lease.id, name))
            predecessor = self._call(lambda client: _find_predecessor(client, name, position))
            if notified or predecessor is None:
                self.attempts += 1
        return Hold(name, f"{lease.id:x}", valid_until, position.revision)

    def _abandon_lease(self, lease: Lease | None) -> None:
        """Removes the key with its lease: now, before the next acquisition, or when the lease expires."""
        if lease is not None:
            self._abandoned_lease_id = lease.id
            with suppress(LockError):
                self._revoke_abandoned_lease(members=1)

    def _revoke_abandoned_lease(self, members: int | None = None) -> None:
        """Revokes the lease that this client gave up, if any, so that its key leaves the lock's queue.

        Tries up to `members` members, and raises Unsure if none answers.
        """
        if (lease := self._abandoned_lease_id) is not None:
            with suppress(Lost):
                self._call(lambda client: client.revoke_lease(lease), members)
            self._abandoned_lease_id = None

    def _await_predecessor(self, predecessor: Predecessor, until: float) -> bool:
        """Waits until the predecessor's key changes, and returns False if the time `until` comes first.

        A partitioned member sends no events; the waiter notices that at its next lease renewal.
        """
        request_timeout_s = self._request_timeout_s

        def wait(client: Etcd3Client) -> bool:
            left_s = until - time.monotonic()
            return left_s > 0 and client.watch_once(predecessor.key, left_s, predecessor.seen_at_revision + 1)

        notified = self._call(wait)
        self._request_timeout_s = request_timeout_s  # the wait says nothing about the member's speed
        return notified

    def _call[ResultT](
        self, request: Callable[[Etcd3Client], ResultT], members: int | None = None
    ) -> ResultT:
        """Tries up to `members` members, starting with the last that answered. Raises Lost if the lease does
        not exist, and Unsure if none answers."""
        for _ in range((members or len(self._endpoints)) - 1):
            with suppress(Unsure):
                return self._call_first_member(request)
        return self._call_first_member(request)

    def _call_first_member[ResultT](self, request: Callable[[Etcd3Client], ResultT]) -> ResultT:
        """Runs the request on the first endpoint, returns the response, and adapts the timeout to how long it
        took. If the request fails, moves that endpoint to the end and raises Unsure; raises Lost if the lease
        is not found.
        """
        if self._client is None:
            self._client = Etcd3Client(self._endpoints[0], self._request_timeout_s, **self._login)
        self._client.timeout = self._request_timeout_s
        began = time.monotonic()
        try:
            response = request(self._client)
        except Unsure:
            self.close()
            self._endpoints.append(self._endpoints.pop(0))
            self._unanswered += 1
            if self._unanswered % len(self._endpoints) == 0:  # all may be slow: wait longer
                self._request_timeout_s = min(self._timeout_s, 2 * self._request_timeout_s)
            raise
        self._answered_at = time.monotonic()
        took_s = self._answered_at - began
        self._request_timeout_s = min(self._timeout_s, max(self._min_timeout_s, MAX_SLOWDOWN * took_s))
        return response


def _enqueue(client: Etcd3Client, name: str, lease: Lease) -> QueuePosition:
    """Renews the lease, appends a key to the queue unless this lease already has one, and returns the key's
    position. Raises Lost if the lease has expired.
    """
    valid_until = _renew_lease(client, lease.id, name)
    key = _build_queue_key(name, lease.id)
    absent = rpc.Compare(key=key, target=rpc.Compare.CREATE, create_revision=0)
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=key, lease=lease.id))
    first = _build_read(**_build_queue_key_range(name), limit=1, sort_order="ASCEND", sort_target="CREATE")
    response = client.send_transaction(
        compare=[absent], success=[put, first], failure=[_build_read(key=key), first]
    )
    own, owner = response.responses
    revision = response.header.revision if response.succeeded else own.response_range.kvs[0].create_revision
    return QueuePosition(key, revision, owner.response_range.kvs[0].create_revision, valid_until)


def _find_predecessor(client: Etcd3Client, name: str, position: QueuePosition) -> Predecessor | None:
    """Returns the key before ours, or None if ours is first. Raises Lost if our key is gone."""
    before = _build_read(
        **_build_queue_key_range(name),
        limit=1,
        sort_order="DESCEND",
        sort_target="CREATE",
        max_create_revision=position.revision - 1,
    )
    response = client.send_transaction(success=[_build_read(key=position.key), before])
    ours, earlier = (reply.response_range.kvs for reply in response.responses)
    if not ours:
        raise Lost(f"the lease expired while waiting for {name}")
    return Predecessor(earlier[0].key, response.header.revision) if earlier else None


def _renew_lease(client: Etcd3Client, lease_id: int, name: str) -> float:
    """Renews the lease and returns its new `Hold.valid_until`. Raises Lost if the lease has expired."""
    began = time.monotonic()
    ttl_s: int = max((response.TTL for response in client.refresh_lease(lease_id)), default=0)
    if ttl_s <= 0:
        raise Lost(f"the lease for {name} expired")
    return began + ttl_s


def _build_read(**fields: Any) -> Any:
    """Returns a range read with these fields, as an operation of a transaction."""
    return rpc.RequestOp(request_range=rpc.RangeRequest(**fields))


def _build_queue_key_range(name: str) -> dict[str, bytes]:
    """Returns the prefix range of a lock's keys. Names may contain slashes; ranges must not overlap."""
    prefix = f"{PREFIX}{quote(name, safe='')}".encode()
    return {"key": prefix + b"/", "range_end": prefix + b"0"}


def _build_queue_key(name: str, lease: int) -> bytes:
    """Returns a client's key in a lock's queue: the lock's prefix and the lease's id in hexadecimal."""
    return _build_queue_key_range(name)["key"] + b"%x" % lease


def _to_ttl_s(lease_s: float) -> int:
    """Rounds a lease up to etcd's whole seconds."""
    return math.ceil(lease_s)
