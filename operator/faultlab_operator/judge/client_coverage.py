"""Checks from the history that clients were active on every side of a partition. Pure.

A client is active from its invocation until it has a response, however long that takes. A member that is cut
off lets its clients wait, one that refuses responds at once, and both are under load. A side is idle only
while none of its clients has a request open. How long a pause must be to count depends on how often the
side's clients invoked operations while the run was undisturbed.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from faultlab.history.operations import Operation
from faultlab.history.table import select_started_between
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.activity import TICK_NS, count_activity
from faultlab_operator.judge.availability import (
    Window,
    iter_uncovered,
    merge_overlapping,
    select_invoked_within,
)
from faultlab_operator.judge.doubts import Reason

MIN_IDLE_NS = NS_PER_S
"""The shortest pause that counts. A busy machine may make a load generator wait this long."""
MIN_MISSED_OPERATIONS = 20
"""A pause counts as idle time if this many operations would have begun in it, at the rate before the fault.
"""
MAX_IDLE_FRACTION = 0.25
"""The idle fraction of a fault, heal or settle phase above which clients saw too little of it."""


@dataclass(frozen=True)
class CoverageWindow:
    """A period of the run in which each of these sets of members must have active clients."""

    name: str
    window: Window
    sides: tuple[frozenset[str], ...]


def find_idle_client_doubts(
    operations: Sequence[Operation],
    periods: Sequence[CoverageWindow],
    steady: Window,
    max_wait_ns: int,
    load_stalls: Sequence[Window] = (),
) -> list[Reason]:
    """Returns a reason for each period and side whose clients were idle for too long.

    `operations` are ordered by invocation, up to the end of the load. An operation keeps its client active
    for at most `max_wait_ns`, even if it never ended. No client is active during `load_stalls`, when the
    load's own process did not run.
    """
    if not operations:
        return []
    all_members = frozenset(member for member in compute_totals(operations).members if member is not None)
    reasons: list[Reason] = []
    for period in periods:
        partial_sides = [side for side in period.sides if side and side != all_members]
        for side in (all_members, *partial_sides):
            idle = _measure_idle_time(operations, side, period.window, steady, max_wait_ns, load_stalls)
            if idle is None:
                continue
            where = "" if side == all_members else f" on the side of {', '.join(sorted(side))}"
            reasons.append(
                doubts.CLIENTS_IDLE.make_reason(
                    where=where,
                    idle_s=idle.seconds,
                    length_s=period.window.seconds,
                    part=period.name,
                    start_s=idle.start_ns / NS_PER_S,
                )
            )
            if side == all_members:
                break
    return reasons


def _measure_idle_time(
    operations: Sequence[Operation],
    side: frozenset[str],
    period: Window,
    steady: Window,
    max_wait_ns: int,
    load_stalls: Sequence[Window],
) -> Window | None:
    """Returns the side's idle time in `period` as a window: it starts at the first pause, and its length is
    the sum of all pauses.

    Stalls of the load count as idle. Returns None if the total is short, or if the side got no operations in
    `steady`.
    """
    steady_count = sum(op.member in side for op in select_invoked_within(operations, steady))
    if not steady_count or period.length_ns <= 0:
        return None
    min_pause_ns = max(MIN_IDLE_NS, int(MIN_MISSED_OPERATIONS * steady.seconds / steady_count * NS_PER_S))
    # Earlier operations ended too long before the period to affect a pause that reaches into it.
    from_ns = max(
        period.start_ns - max_wait_ns - min_pause_ns, next(op.start for op in operations if op.member in side)
    )
    too_long_ns = max(MIN_IDLE_NS, MAX_IDLE_FRACTION * period.length_ns)
    if (
        not load_stalls
        and _estimate_max_idle_ns(operations, side, Window(from_ns, period.end_ns), min_pause_ns)
        < too_long_ns
    ):
        return None
    begun = select_started_between(operations, from_ns, period.end_ns)
    spans = (_clip_to_wait(op, max_wait_ns) for op in begun if op.member in side)
    pauses = [*iter_uncovered(spans, Window(from_ns, period.end_ns)), *load_stalls]
    idle = [
        pause
        for pause in merge_overlapping(sorted(pauses, key=lambda pause: pause.start_ns))
        if pause.length_ns >= min_pause_ns and pause.overlap_ns(period)
    ]
    total_ns = sum(pause.overlap_ns(period) for pause in idle)
    if total_ns < too_long_ns:
        return None
    start_ns = max(idle[0].start_ns, period.start_ns)
    return Window(start_ns, start_ns + total_ns)


def _estimate_max_idle_ns(
    operations: Sequence[Operation], side: frozenset[str], within: Window, min_pause_ns: int
) -> int:
    """Returns an upper bound on the total of the pauses of at least `min_pause_ns`, without reading
    operations.
    """
    busy_ticks: set[int] = set()
    first, last = within.start_ns // TICK_NS, within.end_ns // TICK_NS
    for member, ticks in count_activity(operations).invoked.items():
        if member in side:
            busy_ticks |= ticks.intersection(range(first + 1, last))
    busy = sorted(busy_ticks)
    gaps_ns = ((later + 1 - earlier) * TICK_NS for earlier, later in pairwise([first, *busy, last]))
    return sum(gap_ns for gap_ns in gaps_ns if gap_ns >= min_pause_ns)


def _clip_to_wait(operation: Operation, max_wait_ns: int) -> tuple[int, int]:
    """Returns the (start, end) of the time in which an operation keeps its client active."""
    limit_ns = operation.start + max_wait_ns
    completed = operation.completed
    return operation.start, limit_ns if completed is None else min(completed, limit_ns)
