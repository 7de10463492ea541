"""Turns the workers' counters into the result of a step, and finds out what broke the bound. Pure.

Workers count durations in histograms, which can be added, so a percentile is that of all operations together.
The bound is the edge of a bucket, so rounding never decides whether it was kept.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from math import ceil, log
from typing import Final

import msgspec

from faultlab.contract.limit import Bottleneck, FindLimit, LimitStep

BUCKET_RATIO: Final = 1.05
MIN_DURATION_MS: Final = 0.01
"""Shorter durations count as this long. So a histogram of durations up to an hour has 400 buckets."""
SATURATED: Final = 0.9
"""A process that wants a CPU for this share of the time cannot keep a schedule."""
CLIENT_SATURATED: Final = 0.5
"""The same for a user's own client. It is lower, because the lag of that process is not measured."""
MIN_COMPLETED_SHARE: Final = 0.9
"""A step that completes less of its rate has broken the bound."""
LAGS_PER_OPERATION: Final = 2
"""An operation waits for the event loop when it is due, and again when its answer has come."""
MIN_LAG_SHARE: Final = 0.25
"""Less lag than this share of the bound is not blamed: just above the limit, any lag explains the excess."""
TAIL: Final = 0.01
"""The share of the operations that may be slower than the 99th percentile."""


class Reading(msgspec.Struct):
    """One worker's counters since its start. Histograms count durations by `to_bucket`."""

    worker: str
    """Identifies the process among those of all pods."""
    at_ns: int = 0
    """The time on the worker's own clock."""
    busy_ns: int = 0
    """How long the process has used a CPU or waited for one."""
    errors: int = 0
    missed: int = 0
    unattended: int = 0
    """The number of operations for which no user was free when they were due."""
    latencies: dict[int, int] = {}
    """The durations of the answered operations, from when each was due."""
    service_times: dict[int, int] = {}
    """The durations of all operations, from when a user started each."""
    lags: dict[int, int] = {}
    """How late the event loop ran, sampled evenly over time."""
    hung: int = 0
    """The number of users that are now waiting for an answer that is long overdue. Not a total."""
    client_busy_ns: int = 0
    """Like `busy_ns`, of the process that runs a user's own client."""


def to_bucket(duration_ms: float, bound: FindLimit) -> int:
    """Returns a duration's bucket. Bucket 0 ends at the bound, and slower ones have higher numbers."""
    return ceil(log(max(duration_ms, MIN_DURATION_MS) / bound.p99_ms, BUCKET_RATIO))


def measure_step(
    rate: int, first: Sequence[Reading], last: Sequence[Reading], bound: FindLimit, ended_ms: int
) -> LimitStep:
    """Returns what happened between two readings of each worker, while `rate` operations/s were due.

    A worker without a first reading is left out. One that has sent no new reading counts as saturated.
    """
    earlier = {reading.worker: reading for reading in first}
    deltas = [_subtract(reading, earlier[reading.worker]) for reading in last if reading.worker in earlier]
    active = [delta for delta in deltas if delta.at_ns > 0]
    latencies = _merge(delta.latencies for delta in active)
    errors = sum(delta.errors for delta in active)
    missed = sum(delta.missed for delta in active)
    unattended = sum(delta.unattended for delta in active)
    due = max(latencies.total() + errors + missed, 1)
    lags_ms = [_find_percentile(delta.lags, 99, bound) or 0.0 for delta in active]
    busy = 1.0
    if active and len(active) == len(first):
        busy = max(delta.busy_ns / delta.at_ns for delta in active)
    client_busy = max((delta.client_busy_ns / delta.at_ns for delta in active), default=0.0)
    step = LimitStep(
        offered_per_second=rate,
        throughput=round(sum(sum(delta.latencies.values()) * 1e9 / delta.at_ns for delta in active), 1),
        p50_ms=_find_percentile(latencies, 50, bound),
        p99_ms=_find_percentile(latencies, 99, bound),
        error_rate=round((errors + missed) / due, 4),
        missed=missed,
        service_p99_ms=_find_percentile(_merge(delta.service_times for delta in active), 99, bound),
        users_busy=round(min((unattended + missed) / due, 1.0), 3),
        generator_busy=round(min(max(busy, client_busy), 1.0), 3),
        generator_lag_ms=max(lags_ms, default=0.0),
        ended_ms=ended_ms,
    )
    # At a low rate, one operation more or less in each worker is a large share.
    completed = sum(
        (sum(delta.latencies.values()) + delta.errors + 1) * 1e9 / delta.at_ns for delta in active
    )
    newly_hung = sum(delta.hung - earlier[delta.worker].hung for delta in active)
    is_fast = step.p99_ms is not None and step.p99_ms <= bound.p99_ms and newly_hung <= TAIL * due
    if is_fast and (errors + missed) / due <= bound.error_rate and completed >= MIN_COMPLETED_SHARE * rate:
        return step
    if busy >= SATURATED or client_busy >= CLIENT_SATURATED:
        return msgspec.structs.replace(step, broken_by="generator")
    cause = _find_bottleneck(
        step, bound, has_errors=errors / due > bound.error_rate, has_hung=any(delta.hung for delta in active)
    )
    return msgspec.structs.replace(step, broken_by=cause)


def _find_bottleneck(step: LimitStep, bound: FindLimit, *, has_errors: bool, has_hung: bool) -> Bottleneck:
    """Returns what broke the bound while the load had CPU. The system gets what the load cannot explain."""
    service_ms = step.service_p99_ms or 0.0
    lag_ms = LAGS_PER_OPERATION * step.generator_lag_ms
    if service_ms - lag_ms > bound.p99_ms:
        return "system"
    # A slow error may be a timeout that the lag caused. A fast one is a refusal.
    if has_errors and service_ms <= bound.p99_ms:
        return "system"
    explains_excess = not has_errors and 0 < (step.p99_ms or 0.0) - bound.p99_ms <= lag_ms
    if lag_ms >= bound.p99_ms or (explains_excess and lag_ms >= MIN_LAG_SHARE * bound.p99_ms):
        return "generator"
    if service_ms <= bound.p99_ms and step.users_busy > TAIL and not has_hung:
        return "users"
    return "system"


def _subtract(last: Reading, first: Reading) -> Reading:
    """Returns how much each of a worker's counters has grown."""
    return Reading(
        last.worker,
        last.at_ns - first.at_ns,
        last.busy_ns - first.busy_ns,
        last.errors - first.errors,
        last.missed - first.missed,
        last.unattended - first.unattended,
        Counter(last.latencies) - Counter(first.latencies),
        Counter(last.service_times) - Counter(first.service_times),
        Counter(last.lags) - Counter(first.lags),
        last.hung,
        last.client_busy_ns - first.client_busy_ns,
    )


def _merge(histograms: Iterable[Mapping[int, int]]) -> Counter[int]:
    return sum(map(Counter, histograms), Counter())


def _find_percentile(histogram: Mapping[int, int], percent: int, bound: FindLimit) -> float | None:
    """Returns the upper edge, in ms, of the bucket with the nearest rank; None for an empty histogram."""
    rank = (sum(histogram.values()) * percent + 99) // 100
    for bucket in sorted(histogram):
        rank -= histogram[bucket]
        if rank <= 0:
            return round(bound.p99_ms * BUCKET_RATIO**bucket, 3) if bucket else bound.p99_ms
    return None
