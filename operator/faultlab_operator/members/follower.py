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

from faultlab.contract.addresses import format_url_host
from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.ports import ADMIN_PORT
from faultlab.contract.run import MemberView
from faultlab.text import format_error
from faultlab_operator.common.times import format_time
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.members.changes import ChangeDetector
from faultlab_operator.members.stream import stream_member_events

log = logging.getLogger(__name__)

FAST_POLL_S: Final = 0.3
"""The poll interval while a caller needs fast updates or the cluster is not settled."""
EVENTLESS_POLL_S: Final = 0.1
"""The poll interval for a member without events; it bounds the precision of leader changes."""
MAX_POLLS_PER_S: Final = 320
"""The limit for all members of one system together, so members of a large system are polled less often."""
SLOW_POLL_S: Final = 2.0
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
        needs_fast_polls: Callable[[], bool],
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
        self.answered_at: datetime | None = None
        """When the latest poll that the member answered was sent."""
        self.lost_events = 0
        self._expired_id = 0
        self._http = http
        self._decode = msgspec.json.Decoder(status_type).decode
        self.fetch_status = fetch_status
        self._changes = ChangeDetector()
        self.admin_url = f"http://{format_url_host(address)}:{port}"
        self._needs_fast_polls = needs_fast_polls
        self._system_size = system_size
        self._on_status = on_status
        self._on_event = on_event
        self._poll_requested = asyncio.Event()
        self._recovered = asyncio.Event()
        """Set when the member answers a poll after it had missed one."""
        self._failures = 0
        self._last_sent_poll = self._last_answered_poll = 0
        """The sequence numbers of the last poll that was sent, and of the latest that was answered."""
        self._last_event: tuple[str, int] | None = None
        """The incarnation and id of the last event."""
        self._last_started_at: str | None = None
        """The `startedAt` of the process that sent the last event."""
        self._tasks = [asyncio.create_task(self._poll(), name=f"poll {name}")]
        if fetch_status is None:
            self._tasks.append(asyncio.create_task(self._follow_events(), name=f"events {name}"))

    def poll_now(self) -> None:
        """Triggers an immediate status poll."""
        self._poll_requested.set()

    async def close(self) -> None:
        """Cancels the polling and the reading of events, and waits until they have stopped."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _request_status(self) -> MemberStatus:
        """Fetches the status with `fetch_status`, or else from the admin port. Raises MemberUnreachable."""
        if self.fetch_status is None:
            return await self._get_admin_status()
        try:
            async with asyncio.timeout(POLL_TIMEOUT_S):
                return await self.fetch_status(self.name, self.address)
        except (OSError, TimeoutError) as error:
            raise MemberUnreachable(f"{self.name}: {format_error(error)}") from error
        except MemberUnreachable:
            raise
        except Exception as error:  # a bug in one system's poll must not stop the follower
            if not self._failures:
                log.exception("polling %s failed", self.name)
            raise MemberUnreachable(f"{self.name}: {error!r}") from error

    async def _get_admin_status(self) -> MemberStatus:
        """Fetches `/status` from the admin port. Raises MemberUnreachable."""
        timeout = aiohttp.ClientTimeout(total=POLL_TIMEOUT_S)
        try:
            async with self._http.get(f"{self.admin_url}/status", timeout=timeout) as response:
                body = await response.read()
                if response.status != 200:
                    raise MemberUnreachable(f"{self.name}: /status answered {response.status}")
                return self._decode(body)
        except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError) as error:
            raise MemberUnreachable(f"{self.name}: /status: {format_error(error)}") from error

    async def refresh(self) -> bool:
        """Polls the status now, updates `view`, and returns whether the member answered.

        The view becomes unreachable only at the second failure in a row. If the member is polled with
        `fetch_status`, events derived from its status go to `on_event`.
        """
        self._last_sent_poll += 1
        poll_number = self._last_sent_poll
        sent_at = datetime.now(UTC)
        try:
            status = await self._request_status()
        except MemberUnreachable as error:
            log.debug("%s", error)
            self._failures += 1
            # A busy process may miss one poll, so only the second failure counts. The last status is kept.
            reachable = self._failures < 2 and self.view.reachable
            self._update_view(MemberView(self.name, reachable=reachable, status=self.view.status))
            return False
        if self._failures:
            self._recovered.set()
        self._failures = 0
        if poll_number > self._last_answered_poll:  # otherwise a later poll has overtaken this one
            self._last_answered_poll = poll_number
            self.answered_at = sent_at
            self._update_view(MemberView(self.name, reachable=True, status=status))
            if self.fetch_status is not None:
                for event in self._changes.derive_events(status, datetime.now(UTC), time.monotonic_ns()):
                    self._on_event(event)
        return True

    def _update_view(self, view: MemberView) -> None:
        """Stores the new view, and calls `on_status` if reachability or an urgent field changed."""
        before = self.view
        self.view = view
        if _get_significant_fields(view) != _get_significant_fields(before):
            self._on_status()

    async def _poll(self) -> None:
        """Refreshes the member's status until cancelled, after each interval or earlier on request."""
        while True:
            self._poll_requested.clear()
            await self.refresh()
            await _wait_at_most(
                self._poll_requested,
                max(self._choose_poll_interval_s(), self._system_size() / MAX_POLLS_PER_S),
            )

    def _choose_poll_interval_s(self) -> float:
        """Returns a short interval while fast polls are needed or polls fail, and otherwise `SLOW_POLL_S`."""
        if self._needs_fast_polls():
            return FAST_POLL_S if self.fetch_status is None else EVENTLESS_POLL_S
        return FAST_POLL_S if self._failures else SLOW_POLL_S

    async def _follow_events(self) -> None:
        """Reads the member's event stream until cancelled, and reconnects with backoff when it breaks."""
        breaks = 0
        while True:
            self._recovered.clear()
            try:
                if await self._read_event_stream():
                    breaks = 0
            except MemberUnreachable as error:
                log.debug("%s", error)
            if breaks == 0:
                # A stream mostly breaks because its process ended.
                self.poll_now()
            # Reconnect as soon as a poll succeeds again. Otherwise the events of a starting member would lag
            # a second behind its status.
            await _wait_at_most(self._recovered, RECONNECT_S[min(breaks, len(RECONNECT_S) - 1)])
            breaks += 1

    async def _read_event_stream(self) -> bool:
        """Reads one connection's events until it ends, and returns whether any event came.

        Event ids restart with each process, so the stream resumes from the last id only if `startedAt` is
        unchanged. Otherwise all events are requested, and duplicates are dropped here.
        """
        status = await self._get_admin_status()
        same_process = self._last_event is not None and status.started_at == self._last_started_at
        after = self._last_event[1] if same_process and self._last_event is not None else None
        any_came = False
        url = f"{self.admin_url}/events"
        async for event in stream_member_events(self._http, url, after, self._note_expired):
            any_came = True
            self._deliver_event(event, status.started_at)
        return any_came

    def _note_expired(self, event_id: int) -> None:
        """Remembers which events expired after an earlier operator received them. They are not lost."""
        self._expired_id = event_id

    def _deliver_event(self, event: MemberEvent, started_at: str) -> None:
        """Passes an event to `on_event` unless it is a duplicate, and counts the events missing before it.

        Caps its wall time at the present, and triggers a status poll unless it is a checkpoint.
        """
        if self._last_event is not None and self._last_event[0] == event.incarnation:
            if event.id <= self._last_event[1]:
                return
            self.lost_events += event.id - self._last_event[1] - 1
        else:
            self.lost_events += max(0, event.id - self._expired_id - 1)
        self._last_event = (event.incarnation, event.id)
        self._last_started_at = started_at
        # A member's clock may be ahead, but an event cannot be later than its arrival.
        now = format_time(datetime.now(UTC))
        self._on_event(msgspec.structs.replace(event, wall_time=min(event.wall_time, now)))
        if event.weight != "checkpoint":
            self.poll_now()


async def _wait_at_most(event: asyncio.Event, timeout_s: float) -> None:
    """Waits until the event is set or the timeout passes, without raising."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await event.wait()


def _get_significant_fields(view: MemberView) -> tuple[object, ...]:
    """Returns the fields whose changes are worth a notification; indexes change all the time."""
    return view.reachable, *(view.status.urgent_fields() if view.status is not None else ())
