"""Follows the members of all systems, and offers their statuses and events in one place."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from typing import Final

import aiohttp
import msgspec

from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.ports import ADMIN_PORT
from faultlab.contract.run import MemberView
from faultlab_operator.common.times import format_time
from faultlab_operator.core.keys import Key
from faultlab_operator.members.follower import MemberFollower, StatusPoll

log = logging.getLogger(__name__)

MAX_REMEMBERED_EVENTS: Final = 20_000
"""How many events of one system are kept for later subscribers. The oldest are dropped."""
KEEP_CHECKPOINTS_S: Final = 600.0
"""How long checkpoints are kept at least. A system under load emits them for as long as it runs."""

Subscriber = Callable[[MemberEvent], None]
ChangeListener = Callable[[Key], None]


class _Cluster:
    """The followers of one cluster's members."""

    def __init__(self, key: Key) -> None:
        self.key = key
        self.followers: dict[str, MemberFollower] = {}
        self.expected: tuple[str, ...] = ()
        self.events: deque[MemberEvent] = deque(maxlen=MAX_REMEMBERED_EVENTS)
        self._thinned_at = datetime.now(UTC)
        self.subscribers: list[Subscriber] = []
        self.fast_poll_requests = 0
        self.generation = 0
        """How often the system was forgotten. A later system of the same name reuses this object."""
        self.closing: set[asyncio.Task[None]] = set()

    def remember(self, event: MemberEvent) -> None:
        """Stores the event for later subscribers, and now and then drops the old checkpoints."""
        now = datetime.now(UTC)
        if (now - self._thinned_at).total_seconds() >= KEEP_CHECKPOINTS_S:
            since = format_time(self._thinned_at)
            self._thinned_at = now
            kept = (old for old in self.events if old.weight != "checkpoint" or old.wall_time >= since)
            self.events = deque(kept, MAX_REMEMBERED_EVENTS)
        self.events.append(event)

    def is_settled(self) -> bool:
        """Returns whether all members are ready, and all that know a leader agree on it and on the term."""
        views = [follower.view for follower in self.followers.values()]
        statuses = [view.status for view in views if view.reachable and view.status is not None]
        if len(statuses) < len(self.expected) or not all(status.ready for status in statuses):
            return False
        return len({(status.term, status.leader) for status in statuses if status.leader is not None}) <= 1

    def has_fast_poll_requests(self) -> bool:
        """Returns whether any caller currently asks for faster polling of these members."""
        return self.fast_poll_requests > 0

    def needs_fast_polls(self) -> bool:
        """Returns whether a caller asks for faster polling, or the members are not yet ready and agreed."""
        return self.has_fast_poll_requests() or not self.is_settled()

    def drop(self, name: str) -> None:
        """Stops following a member, and closes its follower in the background."""
        closing = asyncio.create_task(self.followers.pop(name).close())
        self.closing.add(closing)
        closing.add_done_callback(self.closing.discard)


class MembersHub:
    """Follows the members of all systems. Use and close it on the operator's event loop.

    A system's reconciler registers its members (`follow`, `forget`). Any caller can read their views
    (`get_views`), `subscribe` to events, or request faster polling (`poll_fast`).
    """

    def __init__(self, http: aiohttp.ClientSession, *, admin_port: int = ADMIN_PORT) -> None:
        self._http = http
        self._port = admin_port
        self._clusters: dict[Key, _Cluster] = {}
        self._listeners: list[ChangeListener] = []

    def listen(self, listener: ChangeListener) -> None:
        """Calls `listener(system)` when a system's roles, terms or reachability change."""
        self._listeners.append(listener)

    def follow(
        self,
        system: Key,
        expected: tuple[str, ...],
        addresses: Mapping[str, str],
        uids: Mapping[str, str] | None = None,
        fetch_status: StatusPoll | None = None,
        *,
        status_type: type[MemberStatus] = MemberStatus,
    ) -> None:
        """Follows exactly these members: `expected` has all names, and `addresses` those with a pod IP.

        With the pods' `uids`, a pod that was replaced at the same address is recognized as new, and its old
        view is dropped.

        By default a member is polled at the lab's admin port, and `status_type` is the type of its `/status`.
        Other members are polled with the latest `fetch_status`, and quickly only inside `poll_fast`.
        """
        uids = uids or {}
        cluster = self._get_or_add_cluster(system)
        cluster.expected = expected
        for member, follower in list(cluster.followers.items()):
            if (addresses.get(member), uids.get(member, "")) != (follower.address, follower.uid):
                cluster.drop(member)
        for member, address in addresses.items():
            if member in cluster.followers:
                cluster.followers[member].fetch_status = fetch_status
            else:
                cluster.followers[member] = MemberFollower(
                    self._http,
                    member,
                    address,
                    needs_fast_polls=cluster.needs_fast_polls
                    if fetch_status is None
                    else cluster.has_fast_poll_requests,
                    on_status=lambda: self._notify(cluster),
                    on_event=partial(self._publish_event, cluster, cluster.generation),
                    port=self._port,
                    uid=uids.get(member, ""),
                    status_type=status_type,
                    fetch_status=fetch_status,
                    system_size=lambda: len(cluster.expected),
                )

    def forget(self, system: Key) -> None:
        """Stops following a system that has been deleted. Its subscribers get no more events from it."""
        cluster = self._clusters.get(system)
        if cluster is None:
            return
        for member in list(cluster.followers):
            cluster.drop(member)
        cluster.expected = ()
        cluster.generation += 1
        cluster.events.clear()
        if not cluster.subscribers and not cluster.fast_poll_requests:
            del self._clusters[system]

    async def close(self) -> None:
        """Stops following all members of all systems, and waits until their followers have closed."""
        for cluster in self._clusters.values():
            for member in list(cluster.followers):
                cluster.drop(member)
            await asyncio.gather(*cluster.closing, return_exceptions=True)

    def get_views(self, system: Key) -> dict[str, MemberView]:
        """Returns the view of every expected member. A member without a pod or a response yet is unreachable.

        The result is empty if the system is not followed, because its resource has not been reconciled yet.
        """
        cluster = self._clusters.get(system)
        if cluster is None:
            return {}
        views = {member: MemberView(name=member, reachable=False) for member in cluster.expected}
        views.update((member, follower.view) for member, follower in cluster.followers.items())
        return views

    async def refresh(self, system: Key) -> dict[str, MemberView]:
        """Polls all members at once and returns their views. A member that did not answer is unreachable."""
        cluster = self._clusters.get(system)
        if cluster is None:
            return {}
        followers = list(cluster.followers.values())
        answers = await asyncio.gather(*(follower.refresh() for follower in followers))
        views = self.get_views(system)
        for follower, answered in zip(followers, answers, strict=True):
            if not answered and follower.name in views:
                views[follower.name] = msgspec.structs.replace(views[follower.name], reachable=False)
        return views

    def get_admin_url(self, system: Key, member: str) -> str | None:
        """Returns the URL of a member's admin port; None if the member is not followed."""
        follower = self._get_follower(system, member)
        return None if follower is None else follower.admin_url

    def get_last_answer(self, system: Key, member: str) -> datetime | None:
        """Returns when the latest poll that a member answered was sent; None if there was none."""
        follower = self._get_follower(system, member)
        return None if follower is None else follower.answered_at

    def is_settled(self, system: Key) -> bool:
        """Returns whether all members are ready and agree on the leader; False if none are expected."""
        cluster = self._clusters.get(system)
        return cluster is not None and bool(cluster.expected) and cluster.is_settled()

    def count_lost_events(self, system: Key) -> int:
        """Returns how many of the members' events never arrived, judging by gaps in their ids."""
        cluster = self._clusters.get(system)
        return 0 if cluster is None else sum(follower.lost_events for follower in cluster.followers.values())

    def subscribe(self, system: Key, callback: Subscriber, *, replay: bool = True) -> Callable[[], None]:
        """Calls `callback` once with each event of the system's members, and returns a function that
        unsubscribes.

        Each member's events come in order. With `replay`, the remembered events come first. The system need
        not exist yet. The callback must not block; an exception in it is logged and does not end the
        subscription.
        """
        cluster = self._get_or_add_cluster(system)
        if replay:
            for event in cluster.events:
                callback(event)
        cluster.subscribers.append(callback)

        def unsubscribe() -> None:
            if callback in cluster.subscribers:
                cluster.subscribers.remove(callback)

        return unsubscribe

    @contextmanager
    def poll_fast(self, system: Key) -> Iterator[None]:
        """Returns a context in which the system's members are polled at the fast interval.

        That is `FAST_POLL_S`, or `EVENTLESS_POLL_S` for members without an event stream, within
        `MAX_POLLS_PER_S`.
        """
        cluster = self._get_or_add_cluster(system)
        cluster.fast_poll_requests += 1
        for follower in cluster.followers.values():
            follower.poll_now()
        try:
            yield
        finally:
            cluster.fast_poll_requests -= 1

    def _get_follower(self, system: Key, member: str) -> MemberFollower | None:
        cluster = self._clusters.get(system)
        return None if cluster is None else cluster.followers.get(member)

    def _get_or_add_cluster(self, system: Key) -> _Cluster:
        return self._clusters.setdefault(system, _Cluster(system))

    def _publish_event(self, cluster: _Cluster, generation: int, event: MemberEvent) -> None:
        """Stores a member's event and passes it to the subscribers, unless the system was forgotten since."""
        if generation != cluster.generation:
            return  # A follower that is being closed still delivers what it has received.
        cluster.remember(event)
        for subscriber in list(cluster.subscribers):
            try:
                subscriber(event)
            except Exception:
                log.exception("a subscriber of %s failed at event %s", cluster.key, event)

    def _notify(self, cluster: _Cluster) -> None:
        """Calls each listener with the key of the system whose members changed."""
        for listener in self._listeners:
            listener(cluster.key)
