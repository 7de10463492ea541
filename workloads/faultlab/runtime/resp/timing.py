"""Times some requests of clients: to time every one would cost more than it tells."""

import time
from typing import Final

from ..durations import Durations
from .encoder import Result
from .handler import Slot

ONE_IN: Final = 17
"""One in this many requests of each connection is timed. A prime: of a client that writes and reads by
turns both are."""


class TimedSlot:
    """The place of a reply whose time is taken, from when the request was whole until its answer is known."""

    __slots__ = ("_began_s", "_durations", "_slot")

    def __init__(self, slot: Slot, durations: Durations) -> None:
        self._slot = slot
        self._durations = durations
        self._began_s = time.perf_counter()

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Records the request's duration and passes the result on."""
        self._durations.took(time.perf_counter() - self._began_s)
        self._slot.resolve(result, member, term)
