"""Measures when programs outside a run starved its pods or its load of CPU, and by how much. Pure.

Every check of a time or a rate asks this one measurement whether the machine explains a broken bound. The
answers are upper limits, so they may turn a Fail into Inconclusive, but never into a Pass.

Once a second, the agents measure the CPU pressure of the run's machines, who used the cores, and how long the
run's pods waited for one. Waits alone would excuse a service that spins. So they count only up to the share
of the machine that processes outside the run, including a hypervisor, took from it. That gives three limits:

- the lost time, in which the pods waited for a CPU, or the machine did not let the load run;
- the delay of one request or outage: its lost time, up to what MAX_SCHEDULING_STEPS and MAX_SLOWDOWN allow;
- a pod's delay: the lost time while that pod wanted a CPU nearly all the time, as during its start.

An allowance for each check would excuse too little in one place and too much in another. The share is
continuous, because a neighbour just below any line between busy and quiet would fail a sound service.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import pairwise
from math import inf
from statistics import median
from typing import Final, NamedTuple

from msgspec.structs import replace

from faultlab.contract.load import LoadChange
from faultlab.contract.run import CheckRecord, PeriodCpu
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_wall_ns
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.runs.record import MachineCpu, RunRecord

MAX_BUSY_SHARE: Final = 0.25
"""The largest share of a period that other programs may take.

Beyond it, a figure over the period is not the system's own.
"""
MAX_SCHEDULING_STEPS: Final = 100
"""How often one request or failover may wait for a CPU: about five exchanges of twenty timeslices each."""
MAX_SLOWDOWN: Final = 10
"""How many times its usual latency a request may lose on top of that, since heavier work waits more often."""
DEFAULT_SCHEDULING_DELAY_MS: Final = 10.0
"""Assumed on a busy machine without `schedstat` readings."""
SAMPLING_MARGIN_NS: Final = 3 * NS_PER_S
"""How far the first and last readings are extended, since sampling starts late and ends early."""


class _Interval(NamedTuple):
    """The time between two readings of one machine."""

    window: Window
    pressure: float
    own_cores: float
    outside_cores: float
    scheduling_delay_ms: float
    queued_share: float
    """The pods' summed waits for a CPU, as a share of the interval."""
    cpu_bound_pods: tuple[str, ...] | None
    busy_share: float = 0.0
    """The share of the interval that other programs can have taken from the run."""


class Starvation:
    """A run's lack of CPU, on the history's clock. Of several machines, the worst one counts."""

    def __init__(self, record: RunRecord, changes: Sequence[LoadChange] = ()) -> None:
        self._machines: list[list[_Interval]] = []
        if record.load_started_at is not None:
            zero_ns = parse_wall_ns(record.load_started_at)
            onsets = [parse_wall_ns(fault.onset) - zero_ns for fault in record.faults if fault.onset]
            for machine in record.cpu:
                intervals = list(_read_intervals(machine, zero_ns))
                self._machines.append(
                    _measure_busy_shares(intervals, machine.cores, min(onsets, default=inf))
                )
        self._load_stalls = [
            Window(change.time_ns, change.time_ns + change.lasted_ns)
            for change in changes
            if change.lasted_ns and change.blocker is None
        ]

    def busy_ns(self, windows: Sequence[Window]) -> int:
        """Returns for how long other programs kept a machine busy in the windows, on the worst machine."""
        longest_ns = 0.0
        for intervals in self._machines:
            overlaps = _iter_overlaps(intervals, windows)
            longest_ns = max(longest_ns, sum(ns * interval.busy_share for ns, interval in overlaps))
        return round(longest_ns)

    def disturbs(self, windows: Sequence[Window]) -> bool:
        """Returns whether a machine was busy for so long that a figure over the windows is unreliable."""
        return self.busy_ns(windows) > MAX_BUSY_SHARE * sum(window.length_ns for window in windows)

    def lost_ns(self, window: Window) -> int:
        """Returns the most time that any work can have lost in the window."""
        waited_ns = max((_sum_waits_ns(intervals, window) for intervals in self._machines), default=0)
        return min(waited_ns + self._stalled_ns([window]), window.length_ns)

    def delay_ns(self, window: Window, usual_ns: int = 0) -> int:
        """Returns the most time that one request or failover can have lost in the window.

        A lack of CPU does not stretch a timer or a hang. It delays only the steps of real work, so the result
        does not grow with the window. `usual_ns` is how long that work normally takes.
        """
        steps_ms: list[float] = []
        for intervals in self._machines:
            overlaps = list(_iter_overlaps(intervals, [window]))
            if busy_ns := sum(ns * interval.busy_share for ns, interval in overlaps):
                weighted_ms = sum(ns * busy.busy_share * busy.scheduling_delay_ms for ns, busy in overlaps)
                steps_ms.append(weighted_ms / busy_ns)
        limit_ns = MAX_SCHEDULING_STEPS * max(steps_ms, default=0) * NS_PER_MS + MAX_SLOWDOWN * usual_ns
        return min(self.lost_ns(window), round(limit_ns) + self._stalled_ns([window]))

    def pod_delay_ns(self, pods: Collection[str], window: Window, *, assume_cpu_bound: bool = False) -> int:
        """Returns the most time that these pods lost while they were CPU-bound, as during a start.

        `assume_cpu_bound` applies to readings that say nothing about single pods.
        """

        def is_cpu_bound(interval: _Interval) -> bool:
            known = interval.cpu_bound_pods
            return any(assume_cpu_bound if known is None else pod in known for pod in pods)

        starved = (list(filter(is_cpu_bound, intervals)) for intervals in self._machines)
        return max((_sum_waits_ns(intervals, window) for intervals in starved), default=0)

    def summarize(self, name: str, windows: Sequence[Window]) -> PeriodCpu | None:
        """Returns the means of the machine with the highest pressure; None without readings in that time."""
        means = [mean for intervals in self._machines if (mean := _average(intervals, windows))]
        if not means:
            return None
        pressure, own, outside = (round(value, 3) for value in max(means))
        return PeriodCpu(name, pressure, own, outside, self.busy_ns(windows) / NS_PER_S)

    def describe(self, windows: Sequence[Window], when: str) -> str:
        """Returns a clause that blames the machine, with advice.

        `when` is a phrase such as "after the fault".
        """
        busy_ns = self.busy_ns(windows)
        stalled_ns = self._stalled_ns(windows)
        text = f"processes outside the run kept the machine busy for {format_duration(busy_ns)} {when}"
        if stalled_ns > busy_ns:
            text = f"the machine did not let the load run for {format_duration(stalled_ns)} {when}"
        elif mean := self.summarize("", windows):
            text += f" (CPU pressure {mean.pressure:.0%}; they used {mean.outside_cores:.1f} cores)"
        return f"{text}: close what else runs on the machine, and run it again"

    def excuse(self, check: CheckRecord, windows: Sequence[Window], when: str) -> CheckRecord:
        """Returns the check as undecided, with the machine as the reason."""
        message = f"{check.message}; but {self.describe(windows, when)}"
        return replace(check, result="unknown", message=message, damage=None, busy_machine=True)

    def _stalled_ns(self, windows: Sequence[Window]) -> int:
        """Returns for how long the load was stalled within the windows."""
        total_ns = 0
        for stall in self._load_stalls:
            total_ns += sum(stall.overlap_ns(window) for window in windows)
        return total_ns


def find_busy_machine_doubts(checks: Sequence[CheckRecord]) -> list[Reason]:
    """Returns a doubt for each check that a busy machine left undecided."""
    undecided = (check for check in checks if check.busy_machine)
    return [doubts.MACHINE_BUSY.make_reason(check=check.name, message=check.message) for check in undecided]


def _read_intervals(machine: MachineCpu, zero_ns: int) -> Iterator[_Interval]:
    """Yields the CPU usage and pressure between each two readings, with times relative to `zero_ns`."""
    for first, last in pairwise(machine.readings):
        if (length_s := (last.time_ns - first.time_ns) / NS_PER_S) <= 0:
            continue
        start_ns = first.time_ns - (SAMPLING_MARGIN_NS if first is machine.readings[0] else 0)
        end_ns = last.time_ns + (SAMPLING_MARGIN_NS if last is machine.readings[-1] else 0)
        pressure = (last.waiting_s - first.waiting_s) / length_s
        yield _Interval(
            Window(start_ns - zero_ns, end_ns - zero_ns),
            pressure,
            (last.own_s - first.own_s) / length_s,
            (last.outside_s - first.outside_s) / length_s,
            last.scheduling_delay_ms or DEFAULT_SCHEDULING_DELAY_MS,
            pressure if last.queued_share is None else last.queued_share,
            last.cpu_bound_pods,
        )


def _measure_busy_shares(intervals: Sequence[_Interval], cores: int, onset_ns: float) -> list[_Interval]:
    """Returns the intervals with their `busy_share`. Those before `onset_ns` show what is usual.

    Others take what they use beyond the usual. They take all that they use if the machine is too small for
    them and the run's usual work. Otherwise a pod that waits has spun, or has reached its own limit.
    """
    before = [interval for interval in intervals if interval.window.end_ns <= onset_ns]
    usual_own = median([interval.own_cores for interval in before] or [0.0])
    usual_outside = median([interval.outside_cores for interval in before] or [0.0])
    measured = []
    for interval in intervals:
        outside = interval.outside_cores
        # A process wants a core while it runs, and while it waits.
        wanted = (min(interval.own_cores, usual_own) + outside) * (1 + interval.pressure)
        taken = outside if wanted > cores else max(outside - usual_outside, 0)
        measured.append(interval._replace(busy_share=min(interval.pressure, taken / cores)))
    return measured


def _iter_overlaps(
    intervals: Sequence[_Interval], windows: Iterable[Window]
) -> Iterator[tuple[int, _Interval]]:
    """Yields the length of each overlap of an interval and a window, with the interval."""
    for window in windows:
        first = bisect_right(intervals, window.start_ns, key=lambda interval: interval.window.end_ns)
        for index in range(first, len(intervals)):
            if not (overlap_ns := intervals[index].window.overlap_ns(window)):
                break
            yield overlap_ns, intervals[index]


def _sum_waits_ns(intervals: Sequence[_Interval], window: Window) -> int:
    """Returns an upper bound on the waiting within the window.

    A reading does not say when in its interval the waiting happened, so all of it may lie in the window.
    """
    overlaps = _iter_overlaps(intervals, [window])
    return sum(
        min(ns, round(min(interval.queued_share, interval.busy_share) * interval.window.length_ns))
        for ns, interval in overlaps
    )


def _average(intervals: Sequence[_Interval], windows: Sequence[Window]) -> tuple[float, float, float] | None:
    """Returns the mean pressure, the run's cores and those of others in the windows, weighted by time.

    Returns None if no interval overlaps a window.
    """
    total_ns = 0
    pressure = 0.0
    own = 0.0
    outside = 0.0
    for overlap_ns, interval in _iter_overlaps(intervals, windows):
        total_ns += overlap_ns
        pressure += overlap_ns * interval.pressure
        own += overlap_ns * interval.own_cores
        outside += overlap_ns * interval.outside_cores
    return (pressure / total_ns, own / total_ns, outside / total_ns) if total_ns else None
