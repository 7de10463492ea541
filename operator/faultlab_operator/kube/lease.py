"""The operator's leader lock: reads and writes a Lease in its namespace, by the rules of `core.leader`.

A node that is cut off keeps its operator while a successor starts, and two would renew and withdraw the same
faults in turns. Faults expire sooner than the Lease, so an operator that stops releases it at once.
"""

import asyncio
import logging
from contextlib import suppress
from typing import Any, Final, NoReturn

from faultlab_operator.common.times import format_time
from faultlab_operator.core.clock import Clock
from faultlab_operator.core.leader import POLL_S, RENEW_S, Election, LeaseRecord
from faultlab_operator.errors import Conflict, KubeError, LeadershipLost, NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.resources import BUILT_IN

log = logging.getLogger(__name__)

LEASE: Final = "faultlab-operator"
REQUEST_TIMEOUT_S: Final = 2.0
"""The timeout of one request: a renewal that hangs must leave time for another."""
RETRY_DELAY_S: Final = 0.2
"""The retry delay after a failed renewal."""
GIVE_UP_S: Final = 10.0
"""Renewal of an expired lock is retried for this long: on an overloaded machine the API server takes seconds
to respond, and a restart needs even more requests."""


class LeaderLock:
    """The lock that lets only one operator act. Call `acquire`, run `keep_renewed`, and finally `release`."""

    def __init__(self, kube: KubeClient, clock: Clock, namespace: str, identity: str) -> None:
        """The client must be one that may write without holding this lock."""
        self._kube = kube
        self._clock = clock
        self._namespace = namespace
        self._election = Election(identity)
        self._last_logged = ""

    @property
    def is_held(self) -> bool:
        """Whether this process is the leader right now, and so may act."""
        return self._election.is_held(self._clock.monotonic())

    async def acquire(self) -> None:
        """Waits until this process is the leader, and logs who is meanwhile. Failed requests are retried."""
        while not self.is_held:
            try:
                await self._read()
                wait_s = self._election.compute_wait_s(self._clock.monotonic())
                if wait_s == 0:
                    await self._write(self._election.build_claim(format_time(self._clock.now())))
                    continue
                self._log_once(f"waiting for the leader lock: {self._describe_holder()} holds it")
                await asyncio.sleep(min(wait_s, POLL_S))
            except Conflict:
                continue  # another candidate was faster: read the record
            except (KubeError, TimeoutError) as error:
                self._log_once(f"the leader lock cannot be acquired yet: {str(error) or 'no answer in time'}")
                await asyncio.sleep(POLL_S)
        log.info("leading as %s", self._election.identity)

    async def keep_renewed(self) -> NoReturn:
        """Renews the lock until cancelled.

        Raises LeadershipLost if another process has taken the lock, or if the lock could not be renewed for
        `GIVE_UP_S` after it expired. During that time `is_held` is false, so the operator does nothing. A
        renewal that then succeeds proves that nobody else has written the Lease, and work resumes.
        """
        delay_s = RENEW_S
        expired_since: float | None = None
        while True:
            await asyncio.sleep(delay_s)
            delay_s = RENEW_S if await self._renew() else RETRY_DELAY_S
            if self._election.is_lost():
                raise LeadershipLost(
                    f"the leader lock has gone to {self._describe_holder()}: this operator exits"
                )
            if self.is_held:
                expired_since = None
                continue
            now = self._clock.monotonic()
            if expired_since is None:
                expired_since = now
                log.warning("the leader lock was not renewed in time: reconciling is paused until it is")
            if now - expired_since > GIVE_UP_S:
                raise LeadershipLost(
                    f"the leader lock could not be renewed for {GIVE_UP_S:g} s after it expired, and "
                    "another operator may hold it: this one exits"
                )

    async def release(self) -> None:
        """Releases the lock if this process holds it, so that a successor can begin at once.

        If the write fails, the lock just expires.
        """
        record = self._election.build_release(format_time(self._clock.now()))
        if record is None or not self.is_held:
            return
        try:
            await self._write(record)
        except (KubeError, TimeoutError) as error:
            log.warning(
                "the leader lock was not released, so the next operator must wait for it to expire: %s", error
            )

    async def _renew(self) -> bool:
        """Sends one renewal, and returns whether the API server confirmed it.

        A renewal without a response may have been accepted too. The next renewal then conflicts.
        """
        try:
            await self._write(self._election.build_claim(format_time(self._clock.now())))
            return True
        except Conflict, NotFound:
            with suppress(KubeError, TimeoutError):
                await self._read()
        except (KubeError, TimeoutError) as error:
            log.info("the leader lock was not renewed: %s; retrying", str(error) or "no answer in time")
        return False

    async def _read(self) -> None:
        """Fetches the Lease, and reports it or its absence to the election."""
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                record = _parse_lease(await self._kube.get("Lease", self._namespace, LEASE))
        except NotFound:
            record = None
        self._election.on_read(record, self._clock.monotonic())

    async def _write(self, record: LeaseRecord) -> None:
        """Replaces the Lease, or creates it if the record has no version, and reports the write to the
        election.
        """
        lease = _build_lease(self._namespace, record)
        sent_at = self._clock.monotonic()
        async with asyncio.timeout(REQUEST_TIMEOUT_S):
            if record.version:
                written = await self._kube.replace(lease)
            else:
                written = await self._kube.create(lease)
        self._election.on_written(_parse_lease(written), sent_at, self._clock.monotonic())

    def _describe_holder(self) -> str:
        """Returns the holder in the last known record of the Lease, or `nobody`."""
        return ("" if self._election.last_record is None else self._election.last_record.holder) or "nobody"

    def _log_once(self, text: str) -> None:
        """Logs the text unless it was also the last one logged, so that polls do not repeat it."""
        if text != self._last_logged:
            self._last_logged = text
            log.info("%s", text)


def _parse_lease(lease: dict[str, Any]) -> LeaseRecord:
    """Converts a Lease object to a record, with empty values for the fields that its spec lacks."""
    spec = lease.get("spec") or {}
    return LeaseRecord(
        holder=spec.get("holderIdentity") or "",
        duration_s=spec.get("leaseDurationSeconds") or 0,
        acquired_at=spec.get("acquireTime") or "",
        renewed_at=spec.get("renewTime") or "",
        transitions=spec.get("leaseTransitions") or 0,
        version=lease["metadata"]["resourceVersion"],
    )


def _build_lease(namespace: str, record: LeaseRecord) -> dict[str, Any]:
    """Returns the operator's Lease object for a record, with the record's resourceVersion if it has one."""
    metadata: dict[str, Any] = {"name": LEASE, "namespace": namespace}
    if record.version:
        metadata["resourceVersion"] = record.version
    return {
        "apiVersion": BUILT_IN["Lease"].api_version,
        "kind": "Lease",
        "metadata": metadata,
        "spec": {
            "holderIdentity": record.holder or None,
            "leaseDurationSeconds": record.duration_s,
            "acquireTime": record.acquired_at or None,
            "renewTime": record.renewed_at,
            "leaseTransitions": record.transitions,
        },
    }
