"""Finds the time from which a service was as healthy as before the fault, and stayed so. Pure.

The time after a heal is cut into seconds and searched from its end for the last one that was not normal. At
tens of requests a second every figure is noisy, so each has a tolerance.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil, sqrt
from typing import Final, NamedTuple

from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.catalog import MIN_REQUESTS, OBSERVATION_S
from faultlab_operator.judge.steady.periods import MIN_HEALTHY_NS, Period
from faultlab_operator.judge.steady.requests import JudgedRequest, RequestClassifier
from faultlab_operator.judge.steady.stalls import find_endpoint_stalls
from faultlab_operator.judge.steady.tally import Tally

SLOWDOWN_FACTOR: Final = 2
"""A slow request takes this many times the 95th percentile before the fault, which few do by chance."""
MIN_SLOWDOWN_NS: Final = 100 * NS_PER_MS
"""A slow request also takes this much longer than that, since a latency of a few ms doubles by noise."""
MAX_SLOW_SHARE_IN_SECOND: Final = 0.2
"""A second with more slow requests is slow. It takes two in a row to count, as one may be a hiccup."""
MAX_SLOW_SHARE_IN_TAIL: Final = 0.1
"""The share of slow requests from some second to the end. It finds a slowness too thin for any one second."""
MAX_ERROR_FACTOR: Final = 1.5
"""How many times its earlier errors a service may have, since a short baseline gives only a rough rate."""
MIN_THROUGHPUT_SHARE: Final = 0.8
"""The share of the earlier throughput that counts as normal. Users' random pauses explain a smaller drop."""
_FAILED: Final = "requests failed or hung"


def exceeds_error_rate(failed: int, total: int, error_rate: float) -> bool:
    """Returns whether the failures exceed the rate by more than chance. Any does if the rate is 0."""
    usual = total * error_rate
    return failed > (MAX_ERROR_FACTOR * usual + 3 * sqrt(usual) + 1 if usual else 0)


class Baseline(NamedTuple):
    """The normal behaviour of a service, measured before the fault."""

    error_rate: float
    slow_ns: int
    """A request that takes longer is slow."""
    per_second: float
    """The usual throughput. 0 if the load itself varies, so that throughput cannot be compared."""
    stretch_ns: int
    """The shortest time over which throughput is compared: users may pause for long."""
    tally: Tally
    """The tally of the time before the fault."""
    exempts_new_routes: bool = False
    """Whether requests to a route that got none before the fault never count as slow."""

    @classmethod
    def from_tally(cls, before: Tally, *, constant_load: bool, percentile: int = 95) -> Baseline:
        """Derives the usual error rate and throughput, and the limit for slow requests, from a tally."""
        usual_ns = before.prompt_percentile_ns(percentile) or 0
        return cls(
            before.error_rate or 0.0,
            max(SLOWDOWN_FACTOR * usual_ns, usual_ns + MIN_SLOWDOWN_NS),
            before.prompt_per_second if constant_load else 0.0,
            max(round(OBSERVATION_S * NS_PER_S), 2 * before.longest_gap.length_ns),
            before,
        )

    def is_slow(self, request: JudgedRequest) -> bool:
        """Returns whether a served request exceeded `slow_ns`. Long timeouts and new routes may be exempt."""
        if request.problem or request.timeout.is_long or request.latency_ns <= self.slow_ns:
            return False
        return not self.exempts_new_routes or self.tally.may_contain(request.route)

    def has_too_many_failures(self, failed: int, total: int) -> bool:
        """Returns whether the failures exceed the usual rate by more than chance."""
        return exceeds_error_rate(failed, total, self.error_rate)

    def has_low_throughput(self, served: float, length_ns: int) -> bool:
        """Returns whether `served` is clearly below the usual number for that time, and not by chance."""
        usual = self.per_second * length_ns / NS_PER_S
        return served < min(MIN_THROUGHPUT_SHARE * usual, usual - 3 * sqrt(usual))


class Recovery(NamedTuple):
    """How a service recovered after one heal."""

    period: Period
    after_ns: int
    """The time from the heal to the last symptom. 0 if there was none."""
    symptom: str
    """The last symptom, as a clause. Empty if there was none."""
    requests_since: int
    """The number of requests since the last symptom."""
    is_open: bool = False
    """Whether an endpoint that had failed did not succeed again, so that the failure has no known end."""
    unanswered: int = 0
    """The number of requests from the fault that never ended, if newer requests succeeded again."""
    back_after_ns: int = 0
    """The time from the heal to the last failure of any other request."""

    @property
    def has_only_unanswered(self) -> bool:
        """Whether the service was back, apart from requests that the fault had left open."""
        return self.unanswered > 0 and self.ended_with_failures

    @property
    def ended_with_failures(self) -> bool:
        """Whether the last symptom was failed requests, as opposed to slowness or low throughput."""
        return self.symptom == _FAILED

    @property
    def healthy_ns(self) -> int:
        """The time from the last symptom to the next fault or the load's end."""
        return self.period.length_ns - self.after_ns

    @property
    def is_confirmed(self) -> bool:
        """Whether the service then stayed healthy for long enough to call it recovered."""
        return not self.is_open and self.healthy_ns >= MIN_HEALTHY_NS

    @property
    def is_too_short_to_tell(self) -> bool:
        """Whether the symptoms seemed to be over, but the time ran out before that could be confirmed."""
        is_brief = min(self.after_ns, NS_PER_S) < self.healthy_ns < MIN_HEALTHY_NS
        return is_brief and not self.is_open and self.requests_since > 0

    def describe(self) -> str:
        """Returns `describe_time` followed by the last symptom, if there was one.

        For example: `the service was back to normal 3 s after the fault ended; until then requests failed or
        hung`.
        """
        if not self.symptom or self.has_only_unanswered:
            return self.describe_time()
        return f"{self.describe_time()}{'; until then' if self.is_confirmed else ':'} {self.symptom}"

    def describe_time(self) -> str:
        """Returns a clause that says how long after the fault the service was, or was not yet, normal."""
        if not self.symptom:
            return "the service was back to normal as soon as the fault ended"
        if self.has_only_unanswered:
            back = f"{format_duration(self.back_after_ns)} after" if self.back_after_ns else "as soon as"
            return (
                f"the service was back {back} the fault ended, but "
                f"{format_count(self.unanswered, 'request')} from the fault never ended"
            )
        state = "was back to normal" if self.is_confirmed else "had not recovered"
        return f"the service {state} {format_duration(self.after_ns)} after the fault ended"


@dataclass(slots=True)
class _Second:
    """The requests that began in one second, or in several."""

    total: int = 0
    failed: int = 0
    slow: int = 0
    served: float = 0
    last_failed_ns: int = 0
    last_slow_ns: int = 0

    def count(self, request: JudgedRequest, window: Window) -> None:
        """Counts a request, but not whether it was slow. Times are relative to the start of `window`."""
        self.total += 1
        self.served += not request.problem and not request.timeout.is_long
        if request.failed:
            self.failed += 1
            self.last_failed_ns = max(self.last_failed_ns, request.end_ns - window.start_ns)

    @property
    def is_slow(self) -> bool:
        """Whether more than MAX_SLOW_SHARE_IN_SECOND of the requests were slow."""
        return self.slow > MAX_SLOW_SHARE_IN_SECOND * self.total


def select_recovery_requests(requests: RequestClassifier, period: Period) -> Iterable[JudgedRequest]:
    """Returns the requests of the period after a heal, including those that the fault left open.

    The service has not recovered while those still wait.
    """
    return chain(requests.select_left_open(period), requests.select(period))


def measure_recovery(requests: RequestClassifier, period: Period, baseline: Baseline) -> Recovery:
    """Returns the last symptom after a heal (failures, slowness or low throughput), and when it ended.

    `period` lasts from the heal to the next fault or the load's end.
    """
    window = period.windows[0]
    seconds = [_Second() for _ in range(window.length_ns // NS_PER_S + 1)]
    unanswered = back_after_ns = 0
    for request in select_recovery_requests(requests, period):
        if request.failed and request.operation.start < window.start_ns and request.end_ns >= window.end_ns:
            unanswered += 1
        elif request.failed:
            back_after_ns = max(back_after_ns, request.end_ns - window.start_ns)
        second = seconds[max(0, request.operation.start - window.start_ns) // NS_PER_S]
        second.count(request, window)
        if baseline.is_slow(request):
            second.slow += 1
            second.last_slow_ns = max(second.last_slow_ns, request.end_ns - window.start_ns)
    _credit_unservable_requests(seconds, requests, period, baseline)
    after_ns, symptom = _find_last_symptom(seconds, requests, period, baseline)
    since = sum(second.total for second in seconds[after_ns // NS_PER_S :])
    recovery = Recovery(period, after_ns, symptom, since)
    served_since = sum(second.total - second.failed for second in seconds[back_after_ns // NS_PER_S :])
    if unanswered and served_since >= MIN_REQUESTS and window.length_ns - back_after_ns >= MIN_HEALTHY_NS:
        return recovery._replace(unanswered=unanswered, back_after_ns=back_after_ns)
    return recovery


def _credit_unservable_requests(
    seconds: Sequence[_Second], requests: RequestClassifier, period: Period, baseline: Baseline
) -> None:
    """Adds to each second's throughput the requests that the load's end cut off or a busy machine cost."""
    window = period.windows[0]
    for request in requests.select_pending(period):
        seconds[(request.operation.start - window.start_ns) // NS_PER_S].served += not request.timeout.is_long
    for index, second in enumerate(seconds):
        start_ns = window.start_ns + index * NS_PER_S
        # A busy machine explains a lower rate, but no silence.
        if any(near.total for near in seconds[max(index - 1, 0) : index + 2]):
            lost_s = requests.lost_ns(Window(start_ns, start_ns + NS_PER_S)) / NS_PER_S
            second.served += min(lost_s * baseline.per_second, max(baseline.per_second - second.served, 0))


def _find_last_symptom(
    seconds: Sequence[_Second], requests: RequestClassifier, period: Period, baseline: Baseline
) -> tuple[int, str]:
    """Returns when the last symptom ended, in nanoseconds since the heal, and its clause; (0, "") if none."""
    symptoms = list(_find_symptoms(seconds, baseline))
    if baseline.error_rate and any(second.failed for second in seconds):
        symptoms += _find_endpoint_symptoms(requests, period, baseline)
    after_ns, symptom = max(symptoms, default=(0, ""))
    low_until_ns = _find_low_throughput_end_ns(seconds, after_ns, period.windows[0].length_ns, baseline)
    if low_until_ns is not None:
        return low_until_ns, "fewer requests were served than before"
    return after_ns, symptom


def _find_symptoms(seconds: Sequence[_Second], baseline: Baseline) -> Iterable[tuple[int, str]]:
    """Yields (end, clause) for each abnormal second. The end is in nanoseconds since the heal."""
    tail = _Second()
    slow_seconds = 0
    for index in reversed(range(len(seconds))):
        second = seconds[index]
        earlier = seconds[index - 1] if index else _Second()
        tail.total += second.total
        tail.failed += second.failed
        tail.slow += second.slow
        slow_seconds += bool(second.slow)
        if second.failed and (
            baseline.has_too_many_failures(second.failed + earlier.failed, second.total + earlier.total)
            or baseline.has_too_many_failures(tail.failed, tail.total)
        ):
            yield second.last_failed_ns, _FAILED
        # One slow second is a hiccup, such as a pause for garbage collection.
        lingers = second.is_slow and (not index or earlier.is_slow or earlier.failed)
        if lingers or (second.slow and slow_seconds >= 3 and tail.slow > MAX_SLOW_SHARE_IN_TAIL * tail.total):
            yield second.last_slow_ns, f"requests took longer than {format_duration(baseline.slow_ns)}"


def _find_endpoint_symptoms(
    requests: RequestClassifier, period: Period, baseline: Baseline
) -> Iterable[tuple[int, str]]:
    """Applies `_find_symptoms` to each endpoint, whose few failures would pass for the usual errors."""
    window = period.windows[0]
    before = baseline.tally
    for stall in find_endpoint_stalls(Tally(period, requests), requests.timeout_ns, before):
        yield stall.end_ns - window.start_ns, _FAILED
    by_endpoint: dict[str, list[_Second]] = {}
    for name in before.sent:
        by_endpoint[name] = [_Second() for _ in range(window.length_ns // NS_PER_S + 1)]
    for request in requests.select(period):
        if (seconds := by_endpoint.get(request.endpoint)) is not None:
            seconds[max(0, request.operation.start - window.start_ns) // NS_PER_S].count(request, window)
    for name, seconds in by_endpoint.items():
        # An endpoint with few requests may have had no error by chance.
        usual = max(baseline.error_rate, before.failures[name] / before.sent[name])
        yield from _find_symptoms(seconds, baseline._replace(error_rate=usual))


def _find_low_throughput_end_ns(
    seconds: Sequence[_Second], from_ns: int, length_ns: int, baseline: Baseline
) -> int | None:
    """Returns when throughput became normal, in ns since the heal; None if it was so from `from_ns` on."""
    served = 0.0
    is_shortest = True
    for index in reversed(range(ceil(from_ns / NS_PER_S), len(seconds))):
        served += seconds[index].served
        tail_ns = length_ns - index * NS_PER_S
        if tail_ns < baseline.stretch_ns:
            continue
        if baseline.has_low_throughput(served, tail_ns):
            return length_ns if is_shortest else (index + 1) * NS_PER_S
        is_shortest = False
    return None
