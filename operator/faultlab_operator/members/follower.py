"""Follows one member: polls its status and reads its resumable event stream.

A member without the lab's admin port is polled instead, and its events are derived from its status.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Final

import aiohttp
import msgspec

from faultlab.contract.addresses import url_host
from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.ports import ADMIN_PORT
from faultlab.contract.run import MemberView
from faultlab_operator.core.clock import rfc3339
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.members.changes import Changes
from faultlab_operator.members.stream import member_events

log = logging.getLogger(__name__)

FAST_S: Final = 0.3
"""The poll interval while a caller needs fast updates or the cluster is not settled."""
POLL_INTERVAL_S: Final = 0.1
"""The poll interval for a member without events; it bounds the precision of leader changes."""
MOST_POLLS_PER_S: Final = 320
"""The limit for all members of one system together, so members of a large system are polled less often."""
SLOW_S: Final = 2.0
POLL_TIMEOUT_S: Final = 1.0
RECONNECT_S: Final = (0.05, 0.1, 0.2, 0.5, 1.0)
"""The reconnect delays after consecutive breaks of the event stream; the last one repeats."""

StatusPoll = Callable[[str, str], Awaitable[MemberStatus]]
"""A function that fetches a member's status, given its name and address.

It raises MemberUnreachable, OSError or TimeoutError if there is no answer, and is cancelled after
`POLL_TIMEOUT_S`.
"""


class MemberFollower:
    """Polls the status of the member at one address, and reads its events, until closed.

    `on_status` is called after each poll that changed anything other than log indexes. `on_event` is called
    once for each event, in order; a gap in the ids of one process is counted in `lost_events`.

    `status_type` is the type of the member's `/status` document. If `fetch_status` is given, it replaces the
    admin port, and events are derived from the statuses. `needs_fast_polls` selects the poll interval, and
    `system_size` returns the number of members of the system.
    """

    def __init__(
        self,
        http: aiohttp.ClientSession,
        name: str,
        address: str,
        *,
        hurried: Callable[[], bool],
        on_status: Callable[[], None],
        on_event: Callable[[MemberEvent], None],
        port: int = ADMIN_PORT,
        uid: str = "",
        status_type: type[MemberStatus] = MemberStatus,
        fetch_status: StatusPoll | None = None,
        system_size: Callable[[], int] = lambda: 1,
    ) -> None:
        self.name = name
        self.address = address
        self.uid = uid
        """The uid of the member's pod."""
        self.view = MemberView(name=name, reachable=False)
        self.lost = 0
        self._http = http
        self._decode = msgspec.json.Decoder(status_type).decode
        self.fetch_status = fetch_status
        self._changes = Changes()
        self.base = f"http://{url_host(address)}:{port}"
        self._hurried = hurried
        self._system_size = system_size
        self._on_status = on_status
        self._on_event = on_event
        self._now = asyncio.Event()
        self._back = asyncio.Event()
        """Set when the member answers a poll after it had missed one."""
        self._failures = 0
        self._asked = self._answered = 0
        """The sequence numbers of the last poll that was sent, and of the latest that was answered."""
        self._last: tuple[str, int] | None = None
        """The incarnation and id of the last event."""
        self._last_started_at: str | None = None
        """The `startedAt` of the process that sent the last event."""
        self._tasks = [asyncio.create_task(self._poll(), name=f"poll {name}")]
        if fetch_status is None:
            self._tasks.append(asyncio.create_task(self._follow_events(), name=f"events {name}"))

    def poll_now(self) -> None:
        """Triggers an immediate status poll."""
        self._now.set()

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _ask(self) -> MemberStatus:
        """Fetches the status with `fetch_status`, or else from the admin port. Raises MemberUnreachable."""
        if self.fetch_status is None:
            return await self._status()
        try:
            async with asyncio.timeout(POLL_TIMEOUT_S):
                return await self.fetch_status(self.name, self.address)
        except (OSError, TimeoutError) as error:
            raise MemberUnreachable(f"{self.name}: {error or type(error).__name__}") from error
        except MemberUnreachable:
            raise
        except Exception as error:  # a bug in one system's poll must not stop the follower
            if not self._failures:
                log.exception("polling %s failed", self.name)
            raise MemberUnreachable(f"{self.name}: {error!r}") from error

    async def _status(self) -> MemberStatus:
        """Fetches `/status` from the admin port. Raises MemberUnreachable."""
        timeout = aiohttp.ClientTimeout(total=POLL_TIMEOUT_S)
        try:
            async with self._http.get(f"{self.base}/status", timeout=timeout) as response:
                body = await response.read()
                if response.status != 200:
                    raise MemberUnreachable(f"{self.name}: /status answered {response.status}")
                return self._decode(body)
        except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError) as error:
            raise MemberUnreachable(f"{self.name}: /status: {error or type(error).__name__}") from error

    async def refresh(self) -> bool:
        """Polls the status now, updates `view`, and returns whether the member answered."""
        self._asked += 1
        poll_number = self._asked
        try:
            status = await self._ask()
        except MemberUnreachable as error:
            log.debug("%s", error)
            self._failures += 1
            # A busy process may miss one poll, so only the second failure counts. The last status is kept.
            reachable = self._failures < 2 and self.view.reachable
            self._see(MemberView(self.name, reachable=reachable, status=self.view.status))
            return False
        if self._failures:
            self._back.set()
        self._failures = 0
        if poll_number > self._answered:  # otherwise a later poll has overtaken this one
            self._answered = poll_number
            self._see(MemberView(self.name, reachable=True, status=status))
            if self.fetch_status is not None:
                for event in self._changes.since(status, datetime.now(UTC), time.monotonic_ns()):
                    self._on_event(event)
        return True

    def _see(self, view: MemberView) -> None:
        before, self.view = self.view, view
        if _significant_fields(view) != _significant_fields(before):
            self._on_status()

    async def _poll(self) -> None:
        while True:
            self._now.clear()
            await self.refresh()
            await _wait(self._now, max(self._pause_s(), self._system_size() / MOST_POLLS_PER_S))

    def _pause_s(self) -> float:
        if self._hurried():
            return FAST_S if self.fetch_status is None else POLL_INTERVAL_S
        return FAST_S if self._failures else SLOW_S

    async def _follow_events(self) -> None:
        breaks = 0
        while True:
            self._back.clear()
            try:
                if await self._one_stream():
                    breaks = 0
            except MemberUnreachable as error:
                log.debug("%s", error)
            if breaks == 0:
                # A stream mostly breaks because its process ended.
                self.poll_now()
            # Reconnect as soon as a poll succeeds again. Otherwise the events of a starting member would lag
            # a second behind its status.
            await _wait(self._back, RECONNECT_S[min(breaks, len(RECONNECT_S) - 1)])
            breaks += 1

    async def _one_stream(self) -> bool:
        """Reads one connection's events until it ends, and returns whether any event came.

        Event ids restart with each process, so the stream resumes from the last id only if `startedAt` is
        unchanged. Otherwise all events are requested, and duplicates are dropped here.
        """
        status = await self._status()
        same_process = self._last is not None and status.started_at == self._last_started_at
        after = self._last[1] if same_process and self._last is not None else None
        any_came = False
        async for event in member_events(self._http, f"{self.base}/events", after):
            any_came = True
            self._take(event, status.started_at)
        return any_came

    def _take(self, event: MemberEvent, started_at: str) -> None:
        """Passes an event to `on_event` unless it is a duplicate, and counts the events missing before it."""
        if self._last is not None and self._last[0] == event.incarnation:
            if event.id <= self._last[1]:
                return
            self.lost += event.id - self._last[1] - 1
        elif event.id > 1:
            self.lost += event.id - 1
        self._last = (event.incarnation, event.id)
        self._last_started_at = started_at
        # A member's clock may be ahead, but an event cannot be later than its arrival.
        now = rfc3339(datetime.now(UTC))
        self._on_event(msgspec.structs.replace(event, wall_time=min(event.wall_time, now)))
        if event.weight != "checkpoint":
            self.poll_now()


async def _wait(event: asyncio.Event, at_most_s: float) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(at_most_s):
            await event.wait()


def _significant_fields(view: MemberView) -> tuple[object, ...]:
    """Returns the fields whose changes are worth a notification; indexes change all the time."""
    return view.reachable, *(view.status.urgent_fields() if view.status is not None else ())
