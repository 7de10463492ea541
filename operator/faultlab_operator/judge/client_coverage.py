"""Checks from the history that clients were active on every side of a partition. Pure.

A client is at work from its invocation until it has an answer, however long that takes: a member that is cut
off lets its clients wait, and one that refuses answers at once, and both are under load. The load is silent
only where no client of a side asks anything or waits for an answer. How long a pause is one depends on how
often the side's clients began something while the run was undisturbed.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window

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
) -> list[str]:
    """Why the load proves too little, a reason for each part and side; empty where clients were at work.

    `operations` are in the order of their invocation, up to the end of the load. No client waits longer than
    `longest_ns`: an operation without an end is no client at work for ever. Nor is one while the load's own
    process was `held_up`.
    """
    if not operations:
        return []
    everywhere = frozenset(op.member for op in operations if op.member is not None)
    reasons = []
    for part in parts:
        for side in (everywhere, *(side for side in part.sides if side and side != everywhere)):
            silent = _idle_time(operations, side, part.window, steady, longest_ns, held_up)
            if silent is None:
                continue
            where = "" if side == everywhere else f" on the side of {', '.join(sorted(side))}"
            reasons.append(
                f"no client was active{where} for {silent.seconds:.1f} of the {part.window.seconds:.1f} s "
                f"of {part.name}, from {silent.start_ns / NS_PER_S:.1f} s on"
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
    own = [op for op in operations if op.member in side]
    before = sum(1 for op in own if steady.holds(op.start))
    if not before or part.end_ns <= part.start_ns:
        return None
    least_ns = max(MIN_IDLE_NS, int(TURNS_MISSED * steady.seconds / before * NS_PER_S))
    silent = [
        Window(max(pause.start_ns, part.start_ns), min(pause.end_ns, part.end_ns))
        for pause in _merged([*_pauses(own, part.end_ns, longest_ns), *held_up])
        if pause.end_ns - pause.start_ns >= least_ns and pause.end_ns > part.start_ns
    ]
    total_ns = sum(pause.end_ns - pause.start_ns for pause in silent)
    if total_ns < max(MIN_IDLE_NS, MAX_IDLE_FRACTION * (part.end_ns - part.start_ns)):
        return None
    return Window(silent[0].start_ns, silent[0].start_ns + total_ns)


def _pauses(operations: Sequence[Operation], until_ns: int, longest_ns: int) -> list[Window]:
    """The stretches in which none of the operations was open, up to `until_ns`."""
    pauses = []
    busy_until_ns = operations[0].start
    for op in operations:
        if op.start >= until_ns:
            break
        if op.start > busy_until_ns:
            pauses.append(Window(busy_until_ns, op.start))
        ended_ns = op.start + longest_ns
        if op.completed is not None:
            ended_ns = min(ended_ns, op.completed)
        busy_until_ns = max(busy_until_ns, ended_ns)
    if busy_until_ns < until_ns:
        pauses.append(Window(busy_until_ns, until_ns))
    return pauses


def _merged(windows: Sequence[Window]) -> list[Window]:
    """Sorts the windows and merges those that overlap."""
    merged: list[Window] = []
    for window in sorted(windows, key=lambda each: each.start_ns):
        if merged and window.start_ns <= merged[-1].end_ns:
            merged[-1] = Window(merged[-1].start_ns, max(merged[-1].end_ns, window.end_ns))
        else:
            merged.append(window)
    return merged
