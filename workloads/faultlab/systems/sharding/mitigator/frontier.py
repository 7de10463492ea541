"""Detects whether keys are written in ascending order.

Order is detected among all keys of a shard, and within each *series*: the keys that differ only in their
trailing number. So `order:00017` counts as the new end of the orders, although `user:3` sorts after it.
"""

DIGITS = b"0123456789"
MAX_SERIES = 32
"""The number of series tracked per shard. The least recently written series is forgotten first."""


class Frontier:
    """Tracks the highest keys written to one shard.

    A write is compared with the highest keys from before the current time slice, so the order in which the
    requests of many clients arrive within a slice does not matter.
    """

    def __init__(self) -> None:
        self._highest: bytes | None = None
        self._rising: bytes = b""
        self._highest_of: dict[bytes, bytes] = {}
        self._rising_of: dict[bytes, bytes] = {}

    def goes_beyond(self, place: bytes) -> bytes | None:
        """Records a write, and returns the prefix of the series that it extends.

        Returns b"" if the write extends no known series but lies beyond the whole shard's highest key, and
        None if it lies among existing keys.
        """
        if place > self._rising:
            self._rising = place
        series = place.rstrip(DIGITS)
        if place > self._rising_of.get(series, b"") and (
            series in self._rising_of or len(self._rising_of) < MAX_SERIES
        ):
            self._rising_of[series] = place
        series_highest = self._highest_of.get(series)
        if series_highest is not None and place > series_highest:
            return series
        return b"" if self._highest is not None and place > self._highest else None

    def turn(self) -> None:
        """Ends the time slice, so that later writes are compared with this slice's keys too."""
        if not self._rising_of:
            return
        self._highest = max(self._highest or b"", self._rising)
        for series, token in self._rising_of.items():
            # Popping and inserting again keeps the dict ordered by the latest write.
            self._highest_of[series] = max(token, self._highest_of.pop(series, b""))
        for series in list(self._highest_of)[:-MAX_SERIES]:
            del self._highest_of[series]
        self._rising_of = {}
