"""Leader election from a Lease's record, without I/O and on the caller's clock.

The rule is client-go's. A candidate waits for a whole lease duration from the time at which it *saw* the
record change, on its own monotonic clock; the times in the record are only for people. The holder counts from
when it *sent* its last successful write, which is before anybody can have seen that write. So the holder
stops before its successor starts, whatever the machines' clocks say, as long as they run at about the same
speed.

Invariant: `is_held` is never true in two processes at once.
"""

from dataclasses import dataclass, replace
from typing import Final

DURATION_S: Final = 5
"""Another process may take the lock after this long without a renewal."""
MARGIN_S: Final = 1.0
"""The holder stops this much earlier, so that its requests in flight have time to arrive."""
MAX_DURATION_S: Final = 60
"""The longest lease duration that is accepted from another process's record."""
RENEW_S: Final = 1.0
"""The renewal interval."""
POLL_S: Final = 0.5
"""The poll interval of a waiting candidate."""


@dataclass(frozen=True, slots=True)
class LeaseRecord:
    """The contents of a Lease's spec; `version` is its resourceVersion."""

    holder: str
    """The holder's identity; empty after the lock was released."""
    duration_s: int
    acquired_at: str
    renewed_at: str
    transitions: int
    version: str = ""


class Election:
    """One process's state in the leader election.

    Every `now` is in seconds of that process's monotonic clock.
    """

    def __init__(self, identity: str, duration_s: int = DURATION_S, margin_s: float = MARGIN_S) -> None:
        self.identity = identity
        self._duration_s = duration_s
        self._margin_s = margin_s
        self._last_record: LeaseRecord | None = None
        self._record_changed_at = 0.0
        self._held_until = float("-inf")

    @property
    def last_record(self) -> LeaseRecord | None:
        """The record that this process last read or wrote; None if it knows of no Lease."""
        return self._last_record

    def is_held(self, now: float) -> bool:
        """Returns whether this process holds the lock."""
        return now < self._held_until

    def is_lost(self) -> bool:
        """Returns whether the last known record does not name this process as the holder."""
        return self._last_record is not None and self._last_record.holder != self.identity

    def on_read(self, record: LeaseRecord | None, now: float) -> None:
        """Notes the record that was just read from the API server. None means that there is no Lease."""
        if record != self._last_record:
            self._last_record = record
            self._record_changed_at = now
        if self.is_lost():
            self._held_until = float("-inf")

    def on_written(self, record: LeaseRecord, sent_at: float, now: float) -> None:
        """Notes that the API server accepted `record`, which this process had sent at `sent_at`.

        If the record names this process, the lock counts as held for the lease's duration from `sent_at`,
        less a margin. Otherwise the lock is no longer held.
        """
        self.on_read(record, now)
        if record.holder == self.identity:
            self._held_until = sent_at + self._duration_s - self._margin_s
        else:
            self._held_until = float("-inf")

    def compute_wait_s(self, now: float) -> float:
        """Returns the seconds until this process may take or renew the lock, or 0 if it may do so now."""
        if self._last_record is None or self._last_record.holder in ("", self.identity):
            return 0.0
        timeout_s = max(self._duration_s, min(self._last_record.duration_s, MAX_DURATION_S))
        return max(0.0, self._record_changed_at + timeout_s - now)

    def build_claim(self, wall_time: str) -> LeaseRecord:
        """Returns the record that takes or renews the lock. Write it only when `compute_wait_s` returns 0."""
        if self._last_record is not None and self._last_record.holder == self.identity:
            return replace(self._last_record, renewed_at=wall_time, duration_s=self._duration_s)
        return LeaseRecord(
            holder=self.identity,
            duration_s=self._duration_s,
            acquired_at=wall_time,
            renewed_at=wall_time,
            transitions=0 if self._last_record is None else self._last_record.transitions + 1,
            version="" if self._last_record is None else self._last_record.version,
        )

    def build_release(self, wall_time: str) -> LeaseRecord | None:
        """Returns the record that releases the lock for a successor, or None if this process is not the
        holder.
        """
        if self._last_record is None or self._last_record.holder != self.identity:
            return None
        return replace(self._last_record, holder="", renewed_at=wall_time)
