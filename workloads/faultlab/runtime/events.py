"""The last events of a member: a ring with ids that count up."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator

RING_EVENTS = 10_000
"""The ring's capacity.

Beyond it the oldest event is dropped, and a watcher that far behind sees a gap in the ids.
"""
MIN_KEPT_EVENTS = 200
"""The newest events never expire, so that a quiet member can still tell how it came to its state."""


class EventRing[EventT]:
    """Keeps the newest events by id, and wakes watchers when an event is added."""

    def __init__(self, capacity: int = RING_EVENTS) -> None:
        self._events: deque[tuple[int, EventT]] = deque(maxlen=capacity)
        self._last_id = 0
        self.expired_id = 0
        """The highest id that `expire` has dropped."""
        self._watchers: set[asyncio.Event] = set()
        self._stamp: Callable[[EventT], EventT] | None = None

    @property
    def last_id(self) -> int:
        """The id of the newest event; 0 before the first."""
        return self._last_id

    @property
    def next_id(self) -> int:
        """The id that the next event gets."""
        return self._last_id + 1

    def stamp_with(self, stamp: Callable[[EventT], EventT]) -> None:
        """Passes the stored events through `stamp`, oldest first, and likewise every event added later."""
        self._stamp = stamp
        self._events = deque(((id_, stamp(event)) for id_, event in self._events), self._events.maxlen)

    def add(self, event: EventT) -> None:
        """Appends an event under `next_id`, and wakes the watchers.

        The event is stamped first if a stamp function is set. A full ring drops its oldest event.
        """
        if self._stamp is not None:
            event = self._stamp(event)
        self._last_id += 1
        self._events.append((self._last_id, event))
        for watcher in self._watchers:
            watcher.set()

    def expire(self, event_id: int) -> None:
        """Drops the events up to this id, except for the newest `MIN_KEPT_EVENTS`."""
        while len(self._events) > MIN_KEPT_EVENTS and self._events[0][0] <= event_id:
            self.expired_id, _ = self._events.popleft()

    def after(self, event_id: int, limit: int) -> list[tuple[int, EventT]]:
        """Returns at most `limit` (id, event) pairs with an id greater than `event_id`, oldest first."""
        missing = self._last_id - event_id
        if missing <= 0 or not self._events:
            return []
        start = max(0, len(self._events) - missing)
        return [self._events[i] for i in range(start, min(start + limit, len(self._events)))]

    def watch(self) -> EventWatch:
        """Returns a context manager whose `asyncio.Event` is set whenever an event is added."""
        return EventWatch(self._watchers)

    def __iter__(self) -> Iterator[EventT]:
        return (event for _, event in self._events)


class EventWatch:
    """One watcher's wake-up, registered while the `with` block runs."""

    def __init__(self, registry: set[asyncio.Event]) -> None:
        self._registry = registry
        self._event = asyncio.Event()

    def __enter__(self) -> asyncio.Event:
        self._registry.add(self._event)
        return self._event

    def __exit__(self, *_: object) -> None:
        self._registry.discard(self._event)
