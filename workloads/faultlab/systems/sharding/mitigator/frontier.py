"""Detects whether keys are written in ascending order.

Order is detected among all keys of a shard, and among those that differ only in the number at their end:
`order:00017` is new at the end of the orders, though `user:3` lies behind it.
"""

DIGITS = b"0123456789"
MAX_SERIES = 32
"""Beginnings that are remembered of one shard; the one that was not written for longest is forgotten."""


class Frontier:
    """The highest keys of one shard. What arrives in one slice of time is compared with what was there before
    the slice, so that it does not matter in which order the requests of many clients arrive."""

    def __init__(self) -> None:
        self._highest: bytes | None = None
        self._rising: bytes = b""
        self._highest_of: dict[bytes, bytes] = {}
        self._rising_of: dict[bytes, bytes] = {}

    def goes_beyond(self, place: bytes) -> bytes | None:
        """Records a write. Returns the series all of which lies before it; b"" where that is all of the
        shard; None where it lies among others."""
        if place > self._rising:
            self._rising = place
        series = place.rstrip(DIGITS)
        if place > self._rising_of.get(series, b"") and (
            series in self._rising_of or len(self._rising_of) < MAX_SERIES
        ):
            self._rising_of[series] = place
        before = self._highest_of.get(series)
        if before is not None and place > before:
            return series
        return b"" if self._highest is not None and place > self._highest else None

    def turn(self) -> None:
        """A slice of time is over."""
        if not self._rising_of:
            return
        self._highest = max(self._highest or b"", self._rising)
        for series, place in self._rising_of.items():
            self._highest_of[series] = max(place, self._highest_of.pop(series, b""))
        for series in list(self._highest_of)[:-MAX_SERIES]:
            del self._highest_of[series]
        self._rising_of = {}
