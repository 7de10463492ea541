"""Checks from the history that clients were active on every side of a partition. Pure.

A client is at work from its invocation until it has an answer, however long that takes: a member that is cut
off lets its clients wait, and one that refuses answers at once, and both are under load. The load is silent
only where no client of a side asks anything or waits for an answer. How long a pause is one depends on how
often the side's clients began something while the run was undisturbed.
"""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

from faultlab.history.operations import Operation
from faultlab.history.table import between
from faultlab.history.totals import totals
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.activity import TICK_NS, activity
from faultlab_operator.judge.availability import Window, invoked_within
from faultlab_operator.judge.doubts import Reason

MIN_IDLE_NS = NS_PER_S
"""A shorter pause proves nothing: a busy machine may let a load generator wait as long."""
TURNS_MISSED = 20
"""A pause is a silence if as many operations would have begun in it at the rate of before the fault."""
MAX_IDLE_FRACTION = 0.25
"""The idle fraction of a fault, heal or settle phase above which clients saw too little of it."""


@dataclass(frozen=True)
class CoverageWindow:
    """A part of the run in which each of these sets of members is to have clients at work."""

    name: str
    window: Window
    sides: tuple[frozenset[str], ...]


def uncovered_sides(
    operations: Sequence[Operation],
    parts: Sequence[CoverageWindow],
    steady: Window,
    longest_ns: int,
    held_up: Sequence[Window] = (),
) -> list[Reason]:
    """Why the load proves too little, a reason for each part and side; empty where clients were at work.

    `operations` are in the order of their invocation, up to the end of the load. No client waits longer than
    `longest_ns`: an operation without an end is no client at work for ever. Nor is one while the load's own
    process was `held_up`.
    """
    if not operations:
        return []
    everywhere = frozenset(member for member in totals(operations).members if member is not None)
    reasons = []
    for part in parts:
        for side in (everywhere, *(side for side in part.sides if side and side != everywhere)):
            silent = _idle_time(operations, side, part.window, steady, longest_ns, held_up)
            if silent is None:
                continue
            where = "" if side == everywhere else f" on the side of {', '.join(sorted(side))}"
            reasons.append(
                doubts.CLIENTS_IDLE.about(
                    where=where,
                    idle_s=silent.seconds,
                    length_s=part.window.seconds,
                    part=part.name,
                    start_s=silent.start_ns / NS_PER_S,
                )
            )
            if side == everywhere:
                break
    return reasons


def _idle_time(
    operations: Sequence[Operation],
    side: frozenset[str],
    part: Window,
    steady: Window,
    longest_ns: int,
    held_up: Sequence[Window],
) -> Window | None:
    """Returns a window as long as the total idle time, from the first idle gap on; None if that is short."""
    before = sum(op.member in side for op in invoked_within(operations, steady))
    if not before or part.end_ns <= part.start_ns:
        return None
    least_ns = max(MIN_IDLE_NS, int(TURNS_MISSED * steady.seconds / before * NS_PER_S))
    # Earlier operations ended too long before the part to affect a pause that reaches into it.
    from_ns = max(
        part.start_ns - longest_ns - least_ns, next(op.start for op in operations if op.member in side)
    )
    too_long_ns = max(MIN_IDLE_NS, MAX_IDLE_FRACTION * (part.end_ns - part.start_ns))
    if not held_up and _most_idle_ns(operations, side, Window(from_ns, part.end_ns), least_ns) < too_long_ns:
        return None
    own = (op for op in between(operations, from_ns, part.end_ns) if op.member in side)
    pauses = _pauses(own, from_ns, part.end_ns, longest_ns)
    stalls = sorted((each.start_ns, each.end_ns) for each in held_up)
    silent = [
        Window(max(start_ns, part.start_ns), min(end_ns, part.end_ns))
        for start_ns, end_ns in _merged(heapq.merge(pauses, stalls))
        if end_ns - start_ns >= least_ns and end_ns > part.start_ns and start_ns < part.end_ns
    ]
    total_ns = sum(pause.end_ns - pause.start_ns for pause in silent)
    if total_ns < too_long_ns:
        return None
    return Window(silent[0].start_ns, silent[0].start_ns + total_ns)


def _most_idle_ns(
    operations: Sequence[Operation], side: frozenset[str], within: Window, least_ns: int
) -> int:
    """An upper bound on the total of the pauses of at least `least_ns`, found without reading operations."""
    invoked = [ticks for member, ticks in activity(operations).invoked.items() if member in side]
    first, last = within.start_ns // TICK_NS, within.end_ns // TICK_NS
    busy = (tick for tick in range(first + 1, last) if any(tick in ticks for ticks in invoked))
    gaps_ns = ((later + 1 - earlier) * TICK_NS for earlier, later in pairwise([first, *busy, last]))
    return sum(gap_ns for gap_ns in gaps_ns if gap_ns >= least_ns)


def _pauses(
    operations: Iterable[Operation], from_ns: int, until_ns: int, longest_ns: int
) -> Iterator[tuple[int, int]]:
    """The stretches in which none of the operations was open."""
    busy_until_ns = from_ns
    for op in operations:
        if op.start > busy_until_ns:
            yield busy_until_ns, op.start
        ended_ns = op.completed
        if ended_ns is None or ended_ns > op.start + longest_ns:
            ended_ns = op.start + longest_ns
        if ended_ns > busy_until_ns:
            busy_until_ns = ended_ns
    if busy_until_ns < until_ns:
        yield busy_until_ns, until_ns


def _merged(stretches: Iterable[tuple[int, int]]) -> Iterator[tuple[int, int]]:
    """Merges overlapping stretches, which are ordered by start."""
    current = None
    for stretch in stretches:
        if current is None:
            current = stretch
        elif stretch[0] <= current[1]:
            current = (current[0], max(current[1], stretch[1]))
        else:
            yield current
            current = stretch
    if current is not None:
        yield current
