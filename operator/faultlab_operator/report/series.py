"""Computes the charts' data: operations in buckets, and members' roles as spans. Pure.

An operation belongs to the bucket of the time at which its client knew the outcome.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.activity import TICK_NS, count_activity

BUCKET_MS = TICK_NS // NS_PER_MS
"""The minimum width of a bucket."""
MAX_BUCKETS = 600
"""Longer runs get wider buckets, since more could not be distinguished."""


@dataclass(slots=True)
class Bucket:
    """The outcome counts of one interval."""

    reads: int = 0
    """Successful reads, and compare-and-sets that found another value."""
    writes: int = 0
    """Successful writes, and compare-and-sets that swapped."""
    gone: int = 0
    """The acknowledged writes that were lost."""
    refused: int = 0
    """Operations that certainly did not take effect."""
    unknown: int = 0
    """Operations with an unknown outcome."""


@dataclass(frozen=True)
class Buckets:
    """Consecutive buckets from `start_s` on, in seconds on the history's clock."""

    start_s: float
    buckets: tuple[Bucket, ...]
    width_ms: int = BUCKET_MS

    @property
    def end_s(self) -> float:
        return self.start_s + len(self.buckets) * self.width_ms / 1000

    @property
    def per_second(self) -> float:
        """The factor that converts a bucket's count into a rate."""
        return 1000 / self.width_ms

    def middle_s(self, index: int) -> float:
        """Returns the time at the middle of the bucket with this index."""
        return self.start_s + (index + 0.5) * self.width_ms / 1000


def bucket_operations(
    operations: Sequence[Operation],
    lost_writes: Iterable[Operation] = (),
    *,
    min_width_ms: int = BUCKET_MS,
    max_buckets: int = MAX_BUCKETS,
) -> Buckets:
    """Counts all operations by outcome in buckets of time, from the first invocation to the last completion.

    Buckets widen so that there are about `max_buckets` at most. `lost_writes` are also counted as `gone`.
    """
    if not operations:
        return Buckets(0.0, ())
    start = operations[0].start // NS_PER_S * NS_PER_S
    end = compute_totals(operations).end_ns
    width_ms = min_width_ms * ((end - start) // (min_width_ms * NS_PER_MS * max_buckets) + 1)
    width = width_ms * NS_PER_MS
    buckets = tuple(Bucket() for _ in range((end - start) // width + 1))
    counts = count_activity(operations)
    for tick in {*counts.reads, *counts.unequal, *counts.writes, *counts.refused, *counts.unknown}:
        bucket = buckets[(tick * TICK_NS - start) // width]
        bucket.reads += counts.reads[tick] + counts.unequal[tick]
        bucket.writes += counts.writes[tick]
        bucket.refused += counts.refused[tick]
        bucket.unknown += counts.unknown[tick]
    for operation in lost_writes:
        if operation.completed is not None:
            buckets[(operation.completed - start) // width].gone += 1
    return Buckets(start / NS_PER_S, buckets, width_ms)


@dataclass(frozen=True)
class RoleSpan:
    """A time in which a member had one role, in seconds on the history's clock."""

    start_s: float
    end_s: float
    role: str
    """The system's own name for the role."""
    term: int | None
    leads: bool


_ROLES = {
    "Started": "follower",
    "LeaderKnown": "follower",
    "RoleChanged": "follower",
    "LeaderElected": "leader",
}
"""The role implied by an event that does not name one."""


def build_role_lanes(
    events: Sequence[RunEvent], members: Sequence[str], start_s: float, end_s: float
) -> dict[str, list[RoleSpan]]:
    """Returns each member's roles between the two times, from its own events."""
    lanes: dict[str, list[RoleSpan]] = {}
    for member in members:
        changes = [
            (event.time_ns / NS_PER_S, role, event.term, event.type == "LeaderElected" or role == "leader")
            for event in events
            if event.source == "member"
            and event.subject == member
            and event.time_ns is not None
            and (role := event.role or _ROLES.get(event.type))
        ]
        lanes[member] = _merge_into_spans(sorted(changes, key=lambda change: change[0]), start_s, end_s)
    return lanes


def _merge_into_spans(
    changes: Sequence[tuple[float, str, int | None, bool]], start_s: float, end_s: float
) -> list[RoleSpan]:
    """Turns role changes into spans clipped to the time range, and merges equal neighbours."""
    spans: list[RoleSpan] = []
    for index, (at, role, term, leads) in enumerate(changes):
        until = changes[index + 1][0] if index + 1 < len(changes) else end_s
        begin, end = max(at, start_s), min(until, end_s)
        if end <= begin:
            continue
        last = spans[-1] if spans else None
        if last is not None and (last.role, last.term, last.leads) == (role, term, leads):
            spans[-1] = RoleSpan(last.start_s, end, role, term, leads)
        else:
            spans.append(RoleSpan(begin, end, role, term, leads))
    return spans
