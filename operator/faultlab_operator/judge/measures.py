"""The registry of a run's measurements in milliseconds: MEASURES, by name.

A scenario bounds one with `{check: NAME, atMost: 1500ms}`.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from faultlab.history.totals import compute_totals
from faultlab_operator.common.formatting import format_milliseconds
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge import availability
from faultlab_operator.judge.availability import MeasuredDuration, Window
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.phases import find_phases
from faultlab_operator.judge.reachability import compute_reachability
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.systems.checks import Check


class DurationMeasure(NamedTuple):
    """Decides a check by a duration that is measured for each fault. The longest counts."""

    take: Callable[[Measurements, FaultWindow], MeasuredDuration]
    clause_prefix: str
    """The text that precedes the duration in a sentence, such as "the longest outage lasted"."""


def measure_durations(measured: Measurements) -> dict[str, MeasuredDuration]:
    """Returns the longest value of each measure over the faults, by the measure's name.

    If the writes were too sparse before the first fault, or in a phase with a fault, the results have only
    bounds.
    """
    if not measured.faults:
        return mark_all_unmeasurable("no fault was injected and healed while the load ran")
    steady = _find_sparsest_window(measured)
    sparse = availability.explain_sparse_writes(measured.useful_operations, steady)
    durations: dict[str, MeasuredDuration] = {}
    for name, check in MEASURES.items():
        by_fault = [
            replace(check.by.take(measured, fault), fault_ns=fault.window.start_ns)
            for fault in measured.faults
        ]
        durations[name] = _select_longest(by_fault)
    if sparse is None:
        return durations
    resolution_ms = availability.estimate_resolution_ms(measured.useful_operations, steady)
    return {name: _to_bounds(measure, sparse, resolution_ms) for name, measure in durations.items()}


def _find_sparsest_window(measured: Measurements) -> Window:
    """Returns the baseline or, if fewer writes were offered in it, a phase that a fault overlaps."""
    windows = [measured.baseline]
    for _, window, _ in find_phases(measured.run):
        faults = (fault.window for fault in measured.faults)
        if any(fault.start_ns < window.end_ns and window.start_ns < fault.end_ns for fault in faults):
            windows.append(window)
    operations = measured.useful_operations
    return min(windows, key=lambda window: availability.measure_offered_writes_per_s(operations, window))


def _to_bounds(measure: MeasuredDuration, reason: str, resolution_ms: float | None) -> MeasuredDuration:
    """Replaces the value of a measure from sparse writes by the bounds that they still prove."""
    at_least_ms = None if measure.ms is None or resolution_ms is None else measure.ms - resolution_ms
    return MeasuredDuration(
        None,
        reason,
        at_most_ms=measure.ms,
        at_least_ms=at_least_ms,
        fault_ns=measure.fault_ns,
        outage=measure.outage,
    )


def mark_all_unmeasurable(reason: str) -> dict[str, MeasuredDuration]:
    """Returns each measure by its name, all without a value for this reason."""
    return dict.fromkeys(MEASURES, MeasuredDuration(None, reason))


def _measure_failover(measured: Measurements, fault: FaultWindow) -> MeasuredDuration:
    """Measures the failover during one fault, unless the system has measured its own.

    The duration has a reason instead of a value if the run had no leader, or if no member was electable: such
    an outage is not a failover.
    """
    if measured.own_failover is not None:
        return MeasuredDuration(*measured.own_failover)
    fault_record = next(record for record in measured.record.faults if record.name == fault.name)
    if not measured.elections.events:
        return MeasuredDuration(None, "nobody was elected leader in this run")
    if measured.record.workload:
        return _measure_failover_without_terms(measured, fault.window)
    reachability = compute_reachability(fault_record, measured.record)
    members = reachability.members
    if (
        members
        and not fault_record.gaps
        and reachability.needs_majority
        and not any(reachability.can_lead(member) for member in members)
    ):
        who = "no member could talk to" if reachability.find_groups() is None else "no group had"
        lasted_ms = (fault.window.end_ns - fault.window.start_ns) / NS_PER_MS
        needed = f"{reachability.quorum} of {len(reachability.voters)} members"
        reason = f"nobody could take over for {format_milliseconds(lasted_ms)}: {who} {needed}"
        return MeasuredDuration(None, reason, longer_than_ms=lasted_ms)
    return availability.measure_failover(measured.useful_operations, fault.window.start_ns)


def _measure_failover_without_terms(measured: Measurements, fault: Window) -> MeasuredDuration:
    """Measures a failover for the user's own client, whose writes do not say which leader took them.

    The result is the longest gap between lasting writes, from the fault's start until the client named
    another leader.
    """
    elected = sorted(
        (event.time_ns, event.subject) for event in measured.elections.events if event.time_ns is not None
    )
    old = next((name for at_ns, name in reversed(elected) if at_ns < fault.start_ns), None)
    if old is None:
        return MeasuredDuration(None, "no leader is known from before the fault")
    faults_ns = [other.window.start_ns for other in measured.faults]
    until_ns = min((at_ns for at_ns in faults_ns if at_ns >= fault.end_ns), default=math.inf)
    later = ((at_ns, name) for at_ns, name in elected if fault.start_ns <= at_ns < until_ns and name != old)
    at_ns, new = next(later, (0, None))
    gap = availability.find_longest_write_gap(measured.useful_operations, Window(fault.start_ns, at_ns + 1))
    if new is None or gap is None:
        return MeasuredDuration(None, f"nobody took over from {old}")
    if gap.end_ns <= fault.start_ns:
        return MeasuredDuration(None, "there was no lasting write after the fault began")
    length_ms = gap.length_ns / NS_PER_MS
    if gap.end_ns > max(compute_totals(measured.useful_operations).acknowledged[-1:], default=0):
        return MeasuredDuration(None, f"no write succeeded after {new} took over", longer_than_ms=length_ms)
    return availability.measure_outage(
        gap, f"the longest time without a lasting write until {new} took over from {old}"
    )


def _measure_unavailability(measured: Measurements, fault: FaultWindow) -> MeasuredDuration:
    """Measures the longest time without a successful write that overlaps the fault."""
    return availability.measure_unavailability(measured.useful_operations, fault.window)


def _select_longest(measures: Sequence[MeasuredDuration]) -> MeasuredDuration:
    """Returns the longest duration, or the first if none has a value.

    A duration that never ended counts as longer than any that did.
    """
    unfinished = [measure for measure in measures if measure.longer_than_ms is not None]
    if unfinished:
        return max(unfinished, key=lambda measure: measure.longer_than_ms or 0)
    finished = [(measure.ms, measure) for measure in measures if measure.ms is not None]
    return max(finished, key=lambda pair: pair[0])[1] if finished else measures[0]


_DECLARED: Final[Sequence[Check[DurationMeasure]]] = (
    Check(
        name="failover",
        question="Was the takeover fast enough?",
        details="The bound is a duration: from the old leader's last successful write to a new leader's "
        "first. With several faults, the longest counts.",
        measures="the time from the old leader's last successful write to a new leader's first",
        held="the takeover was fast",
        violated="the takeover was too slow",
        depends_on_cpu=True,
        needs_faults=True,
        by=DurationMeasure(_measure_failover, "the failover stopped writes for"),
    ),
    Check(
        name="unavailability",
        question="Was the longest outage short enough?",
        details="The bound is a duration: the longest time without a successful write that overlaps a fault.",
        measures="the longest time without a successful write that overlaps a fault",
        held="the outage was short",
        violated="the outage was too long",
        depends_on_cpu=True,
        needs_faults=True,
        by=DurationMeasure(_measure_unavailability, "the longest outage lasted"),
    ),
)
MEASURES: Final[Mapping[str, Check[DurationMeasure]]] = {check.name: check for check in _DECLARED}
