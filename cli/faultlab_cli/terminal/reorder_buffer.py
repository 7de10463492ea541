"""Sorts a stream of events that arrive slightly out of order."""

import heapq
from collections.abc import Callable, Iterable, Iterator
from itertools import count


class ReorderBuffer[Event]:
    """Releases events in the order of their time, once each has waited `delay_s` for late ones."""

    def __init__(self, delay_s: float, get_time: Callable[[Event], int]) -> None:
        self._delay_s = delay_s
        self._get_time = get_time
        self._events: list[tuple[int, int, float, Event]] = []
        """A heap of each event's time, its sequence number (for ties), its arrival in seconds, and the event.
        """
        self._sequence = count()

    def add(self, events: Iterable[Event], now_s: float) -> None:
        """Buffers the events, with `now_s` as the time at which their wait begins."""
        for event in events:
            heapq.heappush(self._events, (self._get_time(event), next(self._sequence), now_s, event))

    def pop_due(self, now_s: float) -> Iterator[Event]:
        """Removes and yields events in order of time, for as long as the earliest has waited long enough."""
        while self._events and self._events[0][2] <= now_s - self._delay_s:
            yield heapq.heappop(self._events)[3]
