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
LONGEST_S: Final = 60
"""The longest lease duration that is accepted from another process's record."""
RENEW_S: Final = 1.0
"""The renewal interval."""
POLL_S: Final = 0.5
"""The poll interval of a waiting candidate."""


@dataclass(frozen=True, slots=True)
class Record:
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
        self._seen: Record | None = None
        self._seen_at = 0.0
        self._held_until = float("-inf")

    @property
    def seen(self) -> Record | None:
        """The record that this process last read or wrote; None if it knows of no Lease."""
        return self._seen

    def held(self, now: float) -> bool:
        """Returns whether this process holds the lock."""
        return now < self._held_until

    def lost(self) -> bool:
        """Returns whether the last known record does not name this process as the holder."""
        return self._seen is not None and self._seen.holder != self.identity

    def see(self, record: Record | None, now: float) -> None:
        """Notes the record that was just read from the API server. None means that there is no Lease."""
        if record != self._seen:
            self._seen, self._seen_at = record, now
        if self.lost():
            self._held_until = float("-inf")

    def wrote(self, record: Record, sent_at: float, now: float) -> None:
        """Notes that the API server accepted `record`, which this process had sent at `sent_at`."""
        self.see(record, now)
        if record.holder == self.identity:
            self._held_until = sent_at + self._duration_s - self._margin_s
        else:
            self._held_until = float("-inf")

    def pause(self, now: float) -> float:
        """Returns the seconds until this process may take or renew the lock, or 0 if it may do so now."""
        if self._seen is None or self._seen.holder in ("", self.identity):
            return 0.0
        timeout_s = max(self._duration_s, min(self._seen.duration_s, LONGEST_S))
        return max(0.0, self._seen_at + timeout_s - now)

    def claim(self, wall: str) -> Record:
        """Returns the record that takes or renews the lock. Write it only when `compute_wait_s` returns 0."""
        if self._seen is not None and self._seen.holder == self.identity:
            return replace(self._seen, renewed_at=wall, duration_s=self._duration_s)
        return Record(
            holder=self.identity,
            duration_s=self._duration_s,
            acquired_at=wall,
            renewed_at=wall,
            transitions=0 if self._seen is None else self._seen.transitions + 1,
            version="" if self._seen is None else self._seen.version,
        )

    def resignation(self, wall: str) -> Record | None:
        """Returns the record that releases the lock for a successor, or None if this process is not the
        holder.
        """
        if self._seen is None or self._seen.holder != self.identity:
            return None
        return replace(self._seen, holder="", renewed_at=wall)
