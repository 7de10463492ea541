"""Posts the members' elections as Kubernetes Events on their RaftCluster."""

import asyncio
import logging
from collections.abc import Callable
from datetime import datetime
from typing import Final, NamedTuple

from faultlab.contract.member import MemberEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.cache import Cache
from faultlab_operator.core.clock import Clock
from faultlab_operator.core.keys import Key
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.members.hub import MembersHub
from faultlab_operator.systems.raft.membership.configuration import select_reachable_statuses

log = logging.getLogger(__name__)

MAX_QUEUED_EVENTS: Final = 256
"""How many Events may wait for the API server. Further ones are dropped."""


class _QueuedEvent(NamedTuple):
    cluster: Key
    kind: str
    reason: str
    message: str


class ElectionEventPublisher:
    """Posts LeaderElected, LeaderLost, LeadershipTransfer and InvariantViolated for the watched clusters.

    Members replay their events on every connection, so events from before the operator started are skipped.
    """

    def __init__(self, kube: KubeClient, cache: Cache, hub: MembersHub, clock: Clock) -> None:
        self._kube = kube
        self._cache = cache
        self._hub = hub
        self._since: datetime = clock.now()
        self._queue: asyncio.Queue[_QueuedEvent] = asyncio.Queue(MAX_QUEUED_EVENTS)
        self._watched: dict[Key, Callable[[], None]] = {}
        self._last_lost_term: dict[Key, int] = {}
        """The highest term for which LeaderLost was posted. Each follower reports the loss by itself."""

    def watch(self, cluster: Key) -> None:
        """Posts the cluster's elections from now on; safe to repeat."""
        if cluster not in self._watched:
            self._watched[cluster] = self._hub.subscribe(
                cluster, lambda event: self._on_event(cluster, event), replay=False
            )

    def forget(self, cluster: Key) -> None:
        """Unsubscribes from the cluster's events and drops its state; safe to repeat."""
        unsubscribe = self._watched.pop(cluster, None)
        self._last_lost_term.pop(cluster, None)
        if unsubscribe is not None:
            unsubscribe()

    async def run(self) -> None:
        """Posts the queued Events until cancelled, and drops those of clusters that no longer exist."""
        while True:
            queued = await self._queue.get()
            cluster = self._cache.get(*queued.cluster)
            if cluster is not None:
                await self._kube.create_event(cluster, queued.kind, queued.reason, queued.message)

    def _on_event(self, cluster: Key, event: MemberEvent) -> None:
        """Queues a Kubernetes Event for a member's event, unless it is old, is not posted, or the queue is
        full.
        """
        if parse_time(event.wall_time) < self._since:
            return
        description = self._describe_event(cluster, event)
        if description is None:
            return
        try:
            self._queue.put_nowait(_QueuedEvent(cluster, *description))
        except asyncio.QueueFull:
            log.info("%s: too many events are queued for the API server; %s is dropped", cluster, description)

    def _describe_event(self, cluster: Key, event: MemberEvent) -> tuple[str, str, str] | None:
        """Returns the (type, reason, message) of the Kubernetes Event for a member's event, or None to skip
        it. A lost leader is reported once per term, and not on the word of a removed member.
        """
        if event.type == "LeaderElected":
            return "Normal", "LeaderElected", f"{event.member} leads term {event.term}"
        if event.type == "LeadershipTransfer":
            detail = f" ({event.detail})" if event.detail else ""
            return "Normal", "LeadershipTransfer", f"{event.member} hands over to {event.leader}{detail}"
        if event.type == "InvariantViolated":
            return "Warning", "InvariantViolated", f"{event.member}, term {event.term}: {event.detail}"
        term = event.term or 0
        is_first_report = event.type == "LeaderLost" and term > self._last_lost_term.get(cluster, -1)
        if is_first_report and not self._is_removed(cluster, event.member):
            self._last_lost_term[cluster] = term
            detail = f" ({event.detail})" if event.detail else ""
            return "Warning", "LeaderLost", f"{event.member} lost the leader of term {event.term}{detail}"
        return None

    def _is_removed(self, cluster: Key, member: str) -> bool:
        """Returns whether the latest known configuration no longer has the member.

        A leader stops sending to a member that it removes, which that member reports as a lost leader.
        """
        statuses = select_reachable_statuses(self._hub.get_views(cluster))
        configurations = [
            configuration
            for status in statuses
            if (configuration := status.configuration) is not None and configuration.voters
        ]
        latest = max(configurations, key=lambda configuration: configuration.index, default=None)
        return latest is not None and all(
            identity.name != member for identity in (*latest.voters, *latest.learners)
        )
