"""Reads of hot keys that any node answers from a short-lived cache (`Cached`).

An answer may be as old as the rule says, counted from when this node asked for it, so that no clock but its
own matters. While one request is under way others wait for its answer, if that comes in time for them.
"""

from collections.abc import Callable
from typing import TypeAlias

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.sharding.router.continuation import Then, is_error

MAX_ANSWERS = 256
"""Kept at once; the oldest goes."""

Ask: TypeAlias = Callable[[Slot], None]
"""Asks the shard."""
Give: TypeAlias = Callable[[Result, Slot], None]
"""Answers a client with what is known here, as soon as the node's capacity allows."""


class _Entry:
    """The cache entry for one request."""

    __slots__ = ("asked_s", "result", "there", "waiting")

    def __init__(self, asked_s: float) -> None:
        self.asked_s = asked_s
        self.there = False
        self.result: Result = None
        self.waiting: list[Slot] = []


class Cache:
    """Caches replies to reads of hot keys on one node."""

    def __init__(self, time_s: Callable[[], float]) -> None:
        self._time_s = time_s
        self._entries: dict[bytes, _Entry] = {}

    def read(self, command: bytes, for_s: float, slot: Slot, ask: Ask, give: Give) -> None:
        """Answers a read with what is at most `for_s` old."""
        now_s = self._time_s()
        entry = self._entries.get(command)
        if entry is not None and now_s - entry.asked_s <= for_s:
            if entry.there:
                give(entry.result, slot)
            else:
                entry.waiting.append(slot)
            return
        entry = _Entry(now_s)
        self._entries.pop(command, None)
        self._entries[command] = entry
        if len(self._entries) > MAX_ANSWERS:
            del self._entries[next(iter(self._entries))]

        def answered(result: Result) -> None:
            entry.result, entry.there = result, True
            if is_error(result) and self._entries.get(command) is entry:
                del self._entries[command]
            slot.resolve(result, None, None)
            waiting, entry.waiting = entry.waiting, []
            in_time = self._time_s() - entry.asked_s <= for_s
            for other in waiting:
                if in_time or is_error(result):
                    give(result, other)
                else:
                    self.read(command, for_s, other, ask, give)

        ask(Then(answered))
