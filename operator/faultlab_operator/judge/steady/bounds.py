"""Compares one figure of one period with its bounds. Pure.

A bound holds only over enough requests. It is broken over fewer if more successes could not have saved it,
or if requests hung: users who wait send nothing, and the service is to blame for that.
"""

from typing import Final, Literal, NamedTuple

from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_milliseconds, format_percent
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.figures.bounds import describe_bounds
from faultlab_operator.judge.steady.catalog import (
    count_needed_requests,
    get_tolerated_share,
    resolve_check_name,
)
from faultlab_operator.judge.steady.evidence import describe_problems
from faultlab_operator.judge.steady.periods import describe_period
from faultlab_operator.judge.steady.requests import JudgedRequest
from faultlab_operator.judge.steady.stalls import (
    find_endpoint_stalls,
    find_stuck_users,
    measure_outages_ns,
    measure_service_stall,
)
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry

LATENCY_PERCENTILES: Final = {"p99": 99, "latencyMs": 50}
"""The percentile that each latency check measures."""
BROKEN_BEFORE: Final = "the bound was not met before the fault either"


class BoundResult(NamedTuple):
    """The result of comparing a figure with its bounds."""

    result: Literal["pass", "fail", "unknown"]
    message: str
    limit_ns: float | None = None
    """The bound, if the figure is a latency."""
    is_hidden: bool = False
    """Whether hangs or an outage broke the bound, although the figure itself keeps it."""

    def is_offender(self, request: JudgedRequest) -> bool:
        """Returns whether the request counts against the bound, because it failed or exceeded the limit."""
        return (
            request.failed
            if self.limit_ns is None
            else request.is_timed and request.latency_ns > self.limit_ns
        )


class Bounds:
    """The bounds of one entry of `expect`."""

    def __init__(self, entry: ExpectEntry, unit: float, before: Tally | None, *, is_service: bool) -> None:
        """Reads the entry's bounds as multiples of `unit`.

        `is_service` means that the requests come from a service's users, who may wait forever. A store's
        clients give up by themselves.
        """
        self._entry = entry
        self._unit = unit
        self._before = before
        self._is_service = is_service
        self._figure = resolve_check_name(entry)
        self._min, self._max = (_parse_bound(entry, field, unit) for field in ("atLeast", "atMost"))
        is_limited = self._figure in LATENCY_PERCENTILES and self._max is not None
        self._limit_ns = (self._max or 0) * NS_PER_MS if is_limited else None

    def compare(self, tally: Tally, during: str) -> BoundResult:
        """Compares the tally of the period `during` with the bounds.

        The result is `unknown` with too few requests, and `fail` if the figure is within the bounds but hides
        a hang or an outage.
        """
        entry = self._entry
        figure = self._figure
        value, text = measure_figure(figure, tally)
        needed = count_needed_requests(entry)
        count = len(tally.latencies_ns) if figure in LATENCY_PERCENTILES else tally.total
        if value is None:
            return BoundResult(
                "unknown", describe_too_few_requests(count, needed, during) + _describe_unlisted(tally)
            )
        if entry.relative_to:
            text += f", {value / self._unit:.2f} times the figure {describe_period(entry.relative_to)}"
        is_met = (self._min is None or value >= self._min) and (self._max is None or value <= self._max)
        hidden = (self._describe_hidden_hang(tally) or self._describe_hidden_outage(tally)) if is_met else ""
        if hidden:
            is_met = False
            text = f"{text}, but {hidden}"
        if not self._is_proven(tally, count, is_met=is_met, is_evident=bool(hidden or tally.traffic.hangs)):
            return BoundResult(
                "unknown",
                f"{describe_too_few_requests(count, needed, during)} ({text}){_describe_unlisted(tally)}",
            )
        message = f"{text}; {self._describe_bounds()} expected{_describe_unlisted(tally)}"
        return BoundResult("pass" if is_met else "fail", message, self._limit_ns, bool(hidden))

    def _describe_bounds(self) -> str:
        """Returns the bounds in the notation of the figure beside them: `at most 5%`, not `at most 0.05`."""
        if self._entry.relative_to or self._figure == "throughput":
            return describe_bounds(self._entry)
        format_bound = format_milliseconds if self._figure in LATENCY_PERCENTILES else _format_exact_percent
        bounds = {"at least": self._min, "at most": self._max}
        return " and ".join(
            f"{prefix} {format_bound(bound)}" for prefix, bound in bounds.items() if bound is not None
        )

    def _is_proven(self, tally: Tally, count: int, *, is_met: bool, is_evident: bool) -> bool:
        """Returns whether `count` requests are enough for the result.

        `is_evident` means that a hang or an outage shows the result.
        """
        if self._figure == "throughput":
            return count > 0
        needed = count_needed_requests(self._entry)
        share = get_tolerated_share(self._entry)
        if count >= needed:
            return True
        if is_met:
            return share is None and is_evident
        # The bound is broken even if all the missing requests had been good.
        bad = tally.failed if self._limit_ns is None else tally.count_slower_than(self._limit_ns)
        return is_evident or (share is not None and bad > share * needed)

    @property
    def tolerated_bad_share(self) -> float | None:
        """The share of the time that may go without responses.

        None if the bound is not about bad requests.
        """
        if self._figure == "errorRate":
            return self._max
        if self._figure == "availability":
            return None if self._min is None else round(1 - self._min, 9)
        return 0.01 if self._figure == "p99" and self._max is not None else None

    def _describe_hidden_hang(self, tally: Tally) -> str:
        """Describes hangs that break the bound although they produced too few requests to do so, or returns
        "".
        """
        share = self.tolerated_bad_share
        whole_ns = tally.period.length_ns
        if share is None or not tally.traffic.hangs:
            return ""
        min_stall_ns = max(tally.requests.timeout_ns, round(self._limit_ns or 0))
        stalls = [measure_service_stall(tally, min_stall_ns)]
        if self._is_service:
            of_endpoints = find_endpoint_stalls(tally, min_stall_ns, self._before)
            stalls += sorted(of_endpoints, key=lambda stall: -stall.length_ns)
        for stall in stalls:
            if stall.length_ns > share * whole_ns:
                return stall.describe(whole_ns)
        if self._is_service:
            late = (
                request
                for request in tally.requests.select(tally.period)
                if request.latency_ns > min_stall_ns
            )
            if (stuck := find_stuck_users(tally, late)).share > share:
                return stuck.describe("waited for one answer for most of that time")
        return ""

    def _describe_hidden_outage(self, tally: Tally) -> str:
        """Describes an outage that breaks `errorRate` although it produced few requests, or returns "".

        Other bounds need no such rule: `availability` is measured by time, and errors have no latency.
        """
        if self._figure != "errorRate" or self._max is None or not self._is_service:
            return ""
        length_ns = measure_outages_ns(tally, tally.requests.timeout_ns)
        whole_ns = tally.period.length_ns
        if length_ns <= self._max * whole_ns:
            return ""
        return (
            f"for {format_duration(length_ns)} of {format_duration(whole_ns)} requests failed and none "
            "succeeded"
        )


def measure_figure(figure: str, tally: Tally) -> tuple[float | None, str]:
    """Returns the figure's value and a clause that states it, or (None, "").

    Latencies are in milliseconds.
    """
    requests = format_count(tally.total, "request")
    if figure == "throughput":
        return tally.per_second, f"{tally.per_second:,.1f} requests/s were served"
    if figure in LATENCY_PERCENTILES:
        latency_ns = tally.percentile_ns(LATENCY_PERCENTILES[figure])
        if latency_ns is None:
            return None, ""
        subject = (
            f"{'p99' if figure == 'p99' else 'the median'} of "
            f"{format_count(len(tally.latencies_ns), 'request')}"
        )
        return latency_ns / NS_PER_MS, f"{subject} was {format_duration(latency_ns)}"
    if tally.error_rate is None or tally.availability is None:
        return None, ""
    problems = f": {describe_problems(tally.problems)}" if tally.failed else ""
    if figure == "availability":
        text = (
            f"availability was {format_percent(tally.availability)}; "
            f"{tally.failed:,} of {requests} failed{problems}"
        )
        return round(tally.availability, 9), text
    return (
        tally.error_rate,
        f"{tally.failed:,} of {requests} failed ({format_percent(tally.error_rate)}){problems}",
    )


def _parse_bound(entry: ExpectEntry, field: str, unit: float) -> float | None:
    """Returns a bound as a number, or None if unset: ms for an absolute p99, else scaled by `unit`."""
    text = entry.get_bound(field)
    if not text:
        return None
    is_time = resolve_check_name(entry) == "p99" and not entry.relative_to
    return Duration(text).ms if is_time else float(text) * unit


def _format_exact_percent(share: float) -> str:
    """Formats a share as a percentage without rounding, which would spoil a bound such as 99.99%."""
    return f"{share * 100:g}%"


def describe_too_few_requests(count: int, needed: int, period: str) -> str:
    """Returns the message for a period with too few requests, which names the setting to increase."""
    longer = {"before": "warmUp.duration", "warmUp": "warmUp.duration", "after": "settle", "settle": "settle"}
    return (
        f"only {format_count(count, 'request')} could be measured {describe_period(period)}, "
        f"and {needed:,} are needed: use more users, or a longer {longer.get(period, 'fault')}"
    )


def _describe_unlisted(tally: Tally) -> str:
    """Returns a suffix about the problems that do not count as failures, or an empty string."""
    if not tally.unlisted:
        return ""
    why = (
        "the bound ignores them"
        if tally.requests.ignores_keep_alive_races
        else "`failures` does not list them"
    )
    return (
        f"; not counted, because {why}: "
        f"{format_count(tally.unlisted.total(), 'request')} "
        f"with {describe_problems(tally.unlisted)}"
    )
