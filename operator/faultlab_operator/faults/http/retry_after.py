"""Decides `retryAfterHonored`: whether callers wait as long as an HTTP fault's response asks. Pure.

A retry looks like another user's call, and over a whole fault a patient caller makes as many as a hasty one.
But until the first wait is over, no retry is due at all. So any calls beyond the usual ones in that time came
too early, unless a cache usually saves them: without its cache, each request makes a first call.
"""

from itertools import pairwise
from math import sqrt
from typing import Final, Literal

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_wall_ns
from faultlab_operator.faults.http.amplification import (
    EDGE_CALLS,
    MIN_DEVIATIONS,
    CallCounts,
    NotCounted,
    count_baseline_calls,
    count_calls,
)
from faultlab_operator.faults.verdict_hooks import Comparison, JudgedRun, NamedPeriod
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check

_UNIT_NS_BY_HEADER: Final = {"retry-after": NS_PER_S, "grpc-retry-pushback-ms": NS_PER_MS}
TOLERANCE: Final = 0.5
"""The share by which the calls may always exceed the usual ones, as a fault changes the mix of requests."""
VISIBLE_RETRIES: Final = 3
"""A pass needs enough rejected calls that this many early retries of each would have shown."""


def _check_retry_after(_entry: ExpectEntry, run: JudgedRun) -> CheckRecord:
    """Returns the worst result among the HTTP faults that ask their callers to wait."""
    name = RETRY_AFTER_HONORED.name
    records = []
    for calls in run.record.calls:
        headers = run.record.scenario_spec.timeline[calls.entry].fault.spec.headers or {}
        for header, value in headers.items():
            if header.lower() in _UNIT_NS_BY_HEADER and value.isdecimal():
                try:
                    records.append(_check_calls(calls, run, int(value) * _UNIT_NS_BY_HEADER[header.lower()]))
                except NotCounted as error:
                    message = f"cannot be measured for {calls.calls}: {error}"
                    records.append(CheckRecord(name, "unknown", 0, 0.0, message))
    if not records:
        reason = 'it takes an HTTP fault in the scenario\'s own namespace with headers: {Retry-After: "3"}'
        return CheckRecord(name, "unknown", 0, 0.0, f"cannot be measured: {reason}")
    return max(records, key=lambda record: (record.result == "fail", record.result == "unknown"))


def _check_calls(calls: CallsRecord, run: JudgedRun, wait_ns: int) -> CheckRecord:
    """Compares the calls in the first `wait_ns` of a fault with the usual ones. Raises NotCounted."""
    start_ns, end_ns = run.get_period(f"timeline.{calls.entry}").spans[0]
    usual = count_baseline_calls(calls, run, run.get_period("before"))
    zero_ns = parse_wall_ns(run.record.load_started_at or "")
    times_ns = [reading.time_ns - zero_ns for reading in calls.readings]
    # Users who wait send nothing more, so most requests may come before the fault's first reading.
    from_ns = max((time_ns for time_ns in times_ns if time_ns <= start_ns), default=start_ns)
    early = count_calls(calls, run, NamedPeriod("", [(from_ns, min(start_ns + wait_ns, end_ns))]))

    expected = usual.ratio * early.requests
    # Background work goes on calling while the users wait, and does not show in their requests.
    expected_by_time = usual.calls * early.length_ns / usual.length_ns
    scale = max(expected, expected_by_time) / usual.calls
    deviation = sqrt(_estimate_variance(calls, run, usual, times_ns) * scale * (1 + scale))
    margin = EDGE_CALLS + max(MIN_DEVIATIONS * deviation, TOLERANCE * expected)
    percent = run.record.scenario_spec.timeline[calls.entry].fault.spec.percent or 100
    rejected = min(expected, usual.calls * (from_ns + early.length_ns - start_ns) / usual.length_ns)

    wait = format_duration(wait_ns)
    message = (
        f"{format_count(early.calls, 'call')} ({calls.calls}) came for "
        f"{format_count(early.requests, 'request')} before the first wait of {wait} was over, "
        f"and {expected:,.0f} are usual"
    )
    result: Literal["pass", "fail", "unknown"] = "pass"
    damage = None
    is_excessive = early.calls > max(expected, expected_by_time) + margin
    if is_excessive and early.calls <= early.requests + EDGE_CALLS:
        result = "unknown"
        message = f"{message}; that may be a cache that no longer fills: use requests that always call"
    elif is_excessive:
        clause = f"callers retried without waiting for {wait}, as they were asked to"
        result = "fail"
        message = f"{clause}: {message}"
        damage = Damage(round(early.calls - expected), "count", clause, (start_ns,))
    elif early.calls > expected + margin:
        result = "unknown"
        message = f"{message}; the rest may be background work: use a longer wait_time"
    elif VISIBLE_RETRIES * rejected * percent / 100 <= margin:
        result = "unknown"
        message = f"{message}; that is too few: use more users, or ask for a longer wait"
    return CheckRecord(RETRY_AFTER_HONORED.name, result, early.requests, 0.0, message, damage=damage)


def _estimate_variance(calls: CallsRecord, run: JudgedRun, usual: CallCounts, times_ns: list[int]) -> float:
    """Returns the variance of the baseline's calls, from their scatter between the readings at `times_ns`."""
    start_ns, end_ns = usual.period.spans[0]
    scatter = 0.0
    for from_ns, to_ns in pairwise(time_ns for time_ns in times_ns if start_ns <= time_ns < end_ns):
        step = count_calls(calls, run, NamedPeriod("", [(from_ns, to_ns + 1)]))
        scatter += (step.calls - usual.ratio * step.requests) ** 2
    return max(scatter, usual.calls * (1 - usual.ratio))


RETRY_AFTER_HONORED: Final[Check[Comparison]] = Check(
    name="retryAfterHonored",
    question="Did callers wait as long as `Retry-After` asked before they retried?",
    details="It needs an HTTP fault whose `headers` have `Retry-After` in seconds, or "
    "`grpc-retry-pushback-ms`. No retry is due until that time has passed once, so the calls per "
    "request must not rise before then.",
    held="callers did not retry too early",
    violated="callers retried too early",
    subject="any",
    rule="A caller that is rate-limited must wait before it calls again.",
    remedy="Wait for the time in Retry-After, or pass the error on.",
    by=Comparison(_check_retry_after),
)
