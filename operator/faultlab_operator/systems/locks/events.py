"""Posts the violations that a comparison's guard reports as Kubernetes Events."""

from typing import Final

from faultlab.contract.member import MemberEvent
from faultlab_operator.children.status_types import StatusEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.services import Services

PUBLISHED_EVENTS: Final = ("Overlap", "StaleWrite")
MAX_EVENTS_PER_RECONCILE: Final = 32
"""The most events that one reconcile posts. The event recorder has its own limit."""


class LockEventPublisher:
    """Posts each of the guard's violations once, except those from before the operator started."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._since = services.clock.now()
        self._last_posted = dict[Key, MemberEvent]()

    async def post(self, key: Key, uid: str) -> None:
        """Posts the violations that the guard has reported since the last call, as Warning Events.

        Only the latest `MAX_EVENTS_PER_RECONCILE` are posted.
        """
        received = list[MemberEvent]()
        # Subscribing replays the remembered events, which is all that is needed.
        unsubscribe = self._services.members.subscribe(key, received.append)
        unsubscribe()
        last = self._last_posted.get(key)
        since = self._since if last is None else parse_time(last.wall_time)
        # Only the guard reports these events, so they come in order of time.
        violations = [event for event in received if event.type in PUBLISHED_EVENTS]
        new = [event for event in violations if parse_time(event.wall_time) > since]
        for event in new[-MAX_EVENTS_PER_RECONCILE:]:
            message = f"{event.message}, at {event.wall_time}"
            await self._services.post_event(key, StatusEvent("Warning", event.type, message), uid=uid)
        if new:
            self._last_posted[key] = new[-1]

    def forget(self, key: Key) -> None:
        """Forgets a deleted comparison."""
        self._last_posted.pop(key, None)
