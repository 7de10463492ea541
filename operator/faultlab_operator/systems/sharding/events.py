"""Posts a store's moves, hot spots and rebalancing decisions as Kubernetes Events."""

from collections import deque
from collections.abc import Callable
from typing import Final

from faultlab.contract.member import MemberEvent
from faultlab_operator.children.status_types import StatusEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.services import Services

MAX_QUEUED_EVENTS: Final = 32
"""The most events queued for one store; the oldest is dropped. The event recorder has its own limit."""

PUBLISHED_EVENTS: Final = {
    "LeaderElected": "Normal",
    "MoveDone": "Normal",
    "MoveCancelled": "Warning",
    "MoveBlocked": "Warning",
    "ReplacementBlocked": "Warning",
    "NodeReplaced": "Normal",
    "HotSpotFound": "Warning",
    "HotSpotGone": "Normal",
    "CureApplied": "Normal",
    "CureEnded": "Normal",
    "CureRefused": "Normal",
    "InvariantViolated": "Warning",
}
"""The Kubernetes Event type for each node event that is posted. The start of a move shows in the status."""


class StoreEventPublisher:
    """Subscribes to the watched stores' events, and triggers their reconciles.

    Nodes replay their events on every connection; those older than the operator are not posted again.
    """

    def __init__(self, services: Services) -> None:
        self._services = services
        self._since = services.clock.now()
        self._watched: dict[Key, Callable[[], None]] = {}
        self._queues: dict[Key, deque[StatusEvent]] = {}

    def watch(self, key: Key) -> None:
        """Subscribes to the store's future events, to queue Events for `post`; safe to repeat."""
        if key not in self._watched:
            self._queues[key] = deque(maxlen=MAX_QUEUED_EVENTS)
            self._watched[key] = self._services.members.subscribe(
                key, lambda event: self._on_event(key, event), replay=False
            )

    def forget(self, key: Key) -> None:
        """Unsubscribes from the store's events and drops those not yet posted; safe to repeat."""
        unsubscribe = self._watched.pop(key, None)
        self._queues.pop(key, None)
        if unsubscribe is not None:
            unsubscribe()

    async def post(self, key: Key, uid: str) -> None:
        """Posts the store's queued Events."""
        queue = self._queues.get(key)
        while queue:
            await self._services.post_event(key, queue.popleft(), uid=uid)

    def _on_event(self, key: Key, event: MemberEvent) -> None:
        """Queues a node's event and triggers a reconcile, if it is new and in `PUBLISHED_EVENTS`."""
        kind = PUBLISHED_EVENTS.get(event.type)
        if kind is None or parse_time(event.wall_time) < self._since:
            return
        self._queues[key].append(StatusEvent(kind, event.type, event.message or event.detail or event.member))
        self._services.wake(key, 0.0)
