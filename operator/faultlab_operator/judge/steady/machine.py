"""Finds the times in which processes outside the run kept its machines busy. Pure.

Pressure alone does not excuse a service: one that spins makes its own. So a machine counts as busy only
while others use much of its CPU time too.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from itertools import pairwise
from statistics import median
from typing import Final, NamedTuple

from faultlab.contract.run import PeriodCpu
from faultlab_operator.common.formatting import duration
from faultlab_operator.common.times import NS_PER_S, wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.runs.record import MachineCpu, RunRecord

PRESSURE_RISE: Final = 0.1
OUTSIDE_RISE_CORES: Final = 0.5
HIGH_PRESSURE: Final = 0.3
"""From here on a machine can be busy without a rise: it has been so from the start."""
AFTERMATH_NS: Final = NS_PER_S
"""Queues take a moment to drain."""
DISTURBED: Final = 0.25
"""A figure over a period that was busy for this share of its time is not the service's own."""
ADVICE: Final = "close what else runs on the machine, and run it again"


class _Interval(NamedTuple):
    """The time between two readings. `own` and `outside` are in cores."""

    window: Window
    pressure: float
    own: float
    outside: float
    scheduling_delay_ms: float


class Machines:
    """The CPU of a run's machines on the history's clock. Without readings none is ever busy."""

    def __init__(self, record: RunRecord) -> None:
        self._intervals: list[list[_Interval]] = []
        busy: list[Window] = []
        if record.load_started_at is not None:
            zero_ns = wall_ns(record.load_started_at)
            onsets = [wall_ns(fault.onset) - zero_ns for fault in record.faults if fault.onset]
            for machine in record.cpu:
                intervals = list(_intervals(machine, zero_ns))
                self._intervals.append(intervals)
                busy += _busy(intervals, machine.cores, min(onsets, default=None))
        self.busy = _merged(busy)
        self._ends = [window.end_ns for window in self.busy]

    def except_in(self, windows: Iterable[Window]) -> "Machines":
        """The same machines, which do not count as busy in these windows."""
        other = copy(self)
        other.busy = _without(self.busy, _merged(windows))
        other._ends = [window.end_ns for window in other.busy]
        return other

    def was_busy(self, start_ns: int, end_ns: int) -> bool:
        """Whether a machine was busy at any moment of this time."""
        place = bisect_right(self._ends, start_ns)
        return place < len(self.busy) and self.busy[place].start_ns <= end_ns

    def calm(self, windows: Iterable[Window]) -> tuple[Window, ...]:
        """What is left of the windows without the busy times."""
        return tuple(_without(windows, self.busy))

    def busy_ns(self, windows: Sequence[Window]) -> int:
        return _length_ns(windows) - _length_ns(self.calm(windows))

    def disturbed(self, windows: Sequence[Window]) -> bool:
        return self.busy_ns(windows) > DISTURBED * _length_ns(windows)

    def scheduling_delay_ms(self, window: Window) -> float:
        """Returns the mean wait for a CPU in the window, on the slowest machine; 0 if it was not measured."""
        means = [0.0]
        for intervals in self._intervals:
            overlaps = [(interval.window.overlap_ns(window), interval) for interval in intervals]
            if total_ns := sum(overlap_ns for overlap_ns, _ in overlaps):
                weighted = sum(overlap_ns * interval.scheduling_delay_ms for overlap_ns, interval in overlaps)
                means.append(weighted / total_ns)
        return max(means)

    def figures(self, name: str, windows: Sequence[Window]) -> PeriodCpu | None:
        """The means of the machine with the highest pressure; None if none was measured in that time."""
        means = [mean for intervals in self._intervals if (mean := _mean(intervals, windows))]
        if not means:
            return None
        pressure, own, outside = (round(value, 3) for value in max(means))
        return PeriodCpu(name, pressure, own, outside, self.busy_ns(windows) / NS_PER_S)

    def describe(self, windows: Sequence[Window], when: str) -> str:
        """A clause about windows with busy times. `when` names them, as in "after the fault"."""
        text = f"processes outside the run kept the machine busy for {duration(self.busy_ns(windows))} {when}"
        if (mean := self.figures("", windows)) is None:
            return text
        return f"{text} (CPU pressure {mean.pressure:.0%}; they used {mean.outside_cores:.1f} cores)"


def _intervals(machine: MachineCpu, zero_ns: int) -> Iterator[_Interval]:
    for first, last in pairwise(machine.readings):
        if (length_s := (last.time_ns - first.time_ns) / NS_PER_S) > 0:
            yield _Interval(
                Window(first.time_ns - zero_ns, last.time_ns - zero_ns),
                (last.waiting_s - first.waiting_s) / length_s,
                (last.own_s - first.own_s) / length_s,
                (last.outside_s - first.outside_s) / length_s,
                last.scheduling_delay_ms,
            )


def _busy(intervals: Sequence[_Interval], cores: int, onset_ns: int | None) -> Iterator[Window]:
    before = [each for each in intervals if onset_ns is None or each.window.end_ns <= onset_ns]
    usual_pressure = median([each.pressure for each in before] or [0.0])
    usual_own = median([each.own for each in before] or [0.0])
    usual_outside = median([each.outside for each in before] or [0.0])
    for each in intervals:
        # If the run's own use rose by more than that of others, the pressure is its own doing.
        through_others = each.outside - usual_outside >= max(OUTSIDE_RISE_CORES, each.own - usual_own)
        rose = through_others and each.pressure - usual_pressure >= PRESSURE_RISE
        crowded = each.pressure >= HIGH_PRESSURE and each.outside >= max(each.own, cores / 4)
        if rose or crowded:
            yield Window(each.window.start_ns, each.window.end_ns + AFTERMATH_NS)


def _mean(intervals: Iterable[_Interval], windows: Sequence[Window]) -> tuple[float, float, float] | None:
    total_ns, pressure, own, outside = 0, 0.0, 0.0, 0.0
    for each in intervals:
        shared_ns = sum(each.window.overlap_ns(window) for window in windows)
        total_ns += shared_ns
        pressure += shared_ns * each.pressure
        own += shared_ns * each.own
        outside += shared_ns * each.outside
    return (pressure / total_ns, own / total_ns, outside / total_ns) if total_ns else None


def _merged(windows: Iterable[Window]) -> list[Window]:
    merged: list[Window] = []
    for window in sorted(windows, key=lambda each: each.start_ns):
        if merged and window.start_ns <= merged[-1].end_ns:
            merged[-1] = Window(merged[-1].start_ns, max(window.end_ns, merged[-1].end_ns))
        else:
            merged.append(window)
    return merged


def _without(windows: Iterable[Window], holes: Sequence[Window]) -> list[Window]:
    """What is left of the windows. The holes are in order, and do not overlap."""
    left = []
    for window in windows:
        start_ns = window.start_ns
        for hole in holes[bisect_right(holes, start_ns, key=lambda each: each.end_ns) :]:
            if hole.start_ns >= window.end_ns:
                break
            left.append(Window(start_ns, hole.start_ns))
            start_ns = hole.end_ns
        left.append(Window(start_ns, window.end_ns))
    return [window for window in left if window.end_ns > window.start_ns]


def _length_ns(windows: Iterable[Window]) -> int:
    return sum(window.length_ns for window in windows)
