"""Serves reads of hot keys from a short-lived cache on any node (`Cached`).

A reply may be as old as the rule allows. Its age counts from when this node requested it, so only this node's
clock matters. While one request is in flight, other reads wait for its reply and use it if it is fresh
enough.
"""

from collections.abc import Callable
from typing import TypeAlias

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error

MAX_ENTRIES = 256
"""The limit on cached replies. The oldest is evicted first."""

Fetch: TypeAlias = Callable[[Slot], None]
"""Sends the read to its shard, with a slot for the reply."""
ServeCached: TypeAlias = Callable[[Result, Slot], None]
"""Gives a client a cached result, as soon as the node's capacity allows."""


class _Entry:
    """The cache entry for one request."""

    __slots__ = ("has_result", "requested_s", "result", "waiting")

    def __init__(self, requested_s: float) -> None:
        self.requested_s = requested_s
        self.has_result = False
        self.result: Result = None
        self.waiting: list[Slot] = []


class HotKeyCache:
    """Caches replies to reads of hot keys on one node."""

    def __init__(self, time_s: Callable[[], float]) -> None:
        self._time_s = time_s
        self._entries: dict[bytes, _Entry] = {}

    def read(
        self, command: bytes, max_age_s: float, slot: Slot, fetch: Fetch, serve_cached: ServeCached
    ) -> None:
        """Serves a read from a reply that is at most `max_age_s` old, fetching and caching a new one if
        necessary. Concurrent reads wait for the same fetch, and errors are not cached.
        """
        now_s = self._time_s()
        entry = self._entries.get(command)
        if entry is not None and now_s - entry.requested_s <= max_age_s:
            if entry.has_result:
                serve_cached(entry.result, slot)
            else:
                entry.waiting.append(slot)
            return
        entry = _Entry(now_s)
        self._entries.pop(command, None)
        self._entries[command] = entry
        if len(self._entries) > MAX_ENTRIES:
            del self._entries[next(iter(self._entries))]

        def on_reply(result: Result) -> None:
            entry.result = result
            entry.has_result = True
            if is_error(result) and self._entries.get(command) is entry:
                del self._entries[command]
            slot.resolve(result, None, None)
            waiting = entry.waiting
            entry.waiting = []
            is_fresh = self._time_s() - entry.requested_s <= max_age_s
            for other in waiting:
                if is_fresh or is_error(result):
                    serve_cached(result, other)
                else:
                    self.read(command, max_age_s, other, fetch, serve_cached)

        fetch(CallbackSlot(on_reply))
