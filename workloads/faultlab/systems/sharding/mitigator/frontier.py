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
        self._slice_highest: bytes = b""
        self._highest_by_series: dict[bytes, bytes] = {}
        self._slice_highest_by_series: dict[bytes, bytes] = {}

    def record_write(self, token: bytes) -> bytes | None:
        """Records a write, and returns the prefix of the series that it extends.

        Returns b"" if the write extends no known series but lies beyond the whole shard's highest key, and
        None if it lies among existing keys.
        """
        if token > self._slice_highest:
            self._slice_highest = token
        series = token.rstrip(DIGITS)
        if token > self._slice_highest_by_series.get(series, b"") and (
            series in self._slice_highest_by_series or len(self._slice_highest_by_series) < MAX_SERIES
        ):
            self._slice_highest_by_series[series] = token
        series_highest = self._highest_by_series.get(series)
        if series_highest is not None and token > series_highest:
            return series
        return b"" if self._highest is not None and token > self._highest else None

    def end_slice(self) -> None:
        """Ends the time slice, so that later writes are compared with this slice's keys too.

        Keeps only the MAX_SERIES series that were written last.
        """
        if not self._slice_highest_by_series:
            return
        self._highest = max(self._highest or b"", self._slice_highest)
        for series, token in self._slice_highest_by_series.items():
            # Popping and inserting again keeps the dict ordered by the latest write.
            self._highest_by_series[series] = max(token, self._highest_by_series.pop(series, b""))
        for series in list(self._highest_by_series)[:-MAX_SERIES]:
            del self._highest_by_series[series]
        self._slice_highest_by_series = {}
