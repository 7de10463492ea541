"""Finds the moment from which a service was as well as before the fault, and stayed so. Pure.

The time after a heal is cut into seconds and searched from its end for the last one that was not normal.
At tens of requests a second every figure is noisy, so each has a tolerance (docs/steady-state-rules.md).
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil, sqrt
from typing import Final, NamedTuple

from faultlab_operator.common.formatting import duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.catalog import HOLD_S
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import Request, Requests
from faultlab_operator.judge.steady.stalls import endpoint_stalls
from faultlab_operator.judge.steady.tally import Tally

SHORTEST_HOLD_NS: Final = 3 * NS_PER_S
"""A service that was well for less than this at the end of the load is not known to stay so."""
SLOWER_BY_NS: Final = 100 * NS_PER_MS
SLOW_IN_A_SECOND: Final = 0.2
SLOW_IN_THE_REST: Final = 0.1
LEAST_THROUGHPUT: Final = 0.8
_FAILED: Final = "requests failed or hung"


class Baseline(NamedTuple):
    """What is normal."""

    error_rate: float
    slow_ns: int
    """A request that takes longer is slow."""
    per_second: float
    """0 if the load itself varies, so that throughput cannot be compared."""
    stretch_ns: int
    """The shortest time over which throughput is compared: users may pause for long."""
    tally: Tally
    """The time before the fault."""
    spares_newcomers: bool = False
    """Whether no request is slow that goes to a route for which nobody asked before the fault."""

    @classmethod
    def of(cls, before: Tally, *, constant_load: bool, percentile: int = 95) -> "Baseline":
        usual_ns = before.prompt_percentile_ns(percentile) or 0
        return cls(
            before.error_rate or 0.0,
            max(2 * usual_ns, usual_ns + SLOWER_BY_NS),
            before.prompt_per_second if constant_load else 0.0,
            max(round(HOLD_S * NS_PER_S), *(2 * gap.length_ns for gap in before.gaps())),
            before,
        )

    def is_slow(self, request: Request) -> bool:
        if request.problem or request.timeout.is_long or request.latency_ns <= self.slow_ns:
            return False
        return not self.spares_newcomers or self.tally.has(request.route)

    def too_many_failed(self, failed: int, total: int) -> bool:
        """Any failure is too many if there was none before."""
        usual = total * self.error_rate
        return failed > (1.5 * usual + 3 * sqrt(usual) + 1 if usual else 0)

    def too_few_served(self, served: float, length_ns: int) -> bool:
        usual = self.per_second * length_ns / NS_PER_S
        return served < min(LEAST_THROUGHPUT * usual, usual - 3 * sqrt(usual))


class Recovery(NamedTuple):
    """How the time after one heal went."""

    period: Period
    after_ns: int
    """From the heal to the last sign of trouble; 0 if there was none."""
    symptom: str
    """That sign as a clause; empty if there was none."""
    requests_since: int
    is_open: bool = False
    """Whether an endpoint that had failed did not succeed again, so that the trouble has no known end."""

    @property
    def ended_with_failures(self) -> bool:
        return self.symptom == _FAILED

    @property
    def lasted(self) -> bool:
        """Whether the service was then well for long enough to call it recovered."""
        return not self.is_open and self.period.length_ns - self.after_ns >= SHORTEST_HOLD_NS

    @property
    def is_too_short_to_tell(self) -> bool:
        """Whether the trouble seemed to be over, but the time ran out before that could be known."""
        well_ns = self.period.length_ns - self.after_ns
        seemed_over = not self.is_open and self.requests_since > 0 and well_ns > min(self.after_ns, NS_PER_S)
        return seemed_over and not self.lasted


@dataclass(slots=True)
class _Second:
    """The requests that began in one second, or in several."""

    total: int = 0
    failed: int = 0
    slow: int = 0
    served: float = 0
    last_failed_ns: int = 0
    last_slow_ns: int = 0

    def count(self, request: Request, rest: Window) -> None:
        """All but its latency."""
        self.total += 1
        self.served += not request.problem and not request.timeout.is_long
        if request.failed:
            self.failed += 1
            self.last_failed_ns = max(self.last_failed_ns, request.end_ns - rest.start_ns)

    @property
    def is_slow(self) -> bool:
        return self.slow > SLOW_IN_A_SECOND * self.total


def requests_after(requests: Requests, rest: Period) -> Iterable[Request]:
    """With those that the fault left open: the service has not recovered while they wait."""
    return chain(requests.left_open(rest), requests.of(rest))


def recovery(requests: Requests, rest: Period, baseline: Baseline) -> Recovery:
    """`rest` lasts from a heal to the next fault, or to the end of the load."""
    window = rest.windows[0]
    seconds = [_Second() for _ in range(window.length_ns // NS_PER_S + 1)]
    for request in requests_after(requests, rest):
        second = seconds[max(0, request.operation.start - window.start_ns) // NS_PER_S]
        second.count(request, window)
        if baseline.is_slow(request):
            second.slow += 1
            second.last_slow_ns = max(second.last_slow_ns, request.end_ns - window.start_ns)
    for request in requests.pending(rest):  # The end of the load cut them off, and not the service.
        seconds[(request.operation.start - window.start_ns) // NS_PER_S].served += not request.timeout.is_long
    for place, second in enumerate(seconds):
        start_ns = window.start_ns + place * NS_PER_S
        # A busy machine explains a lower rate, but no silence.
        if any(near.total for near in seconds[max(place - 1, 0) : place + 2]):
            lost_s = requests.lost_ns(Window(start_ns, start_ns + NS_PER_S)) / NS_PER_S
            second.served += min(lost_s * baseline.per_second, max(baseline.per_second - second.served, 0))
    troubles = list(_troubles(seconds, baseline))
    if baseline.error_rate and any(second.failed for second in seconds):
        troubles += _troubles_of_endpoints(requests, rest, baseline)
    after_ns, symptom = max(troubles, default=(0, ""))
    if (low_until_ns := _low_until_ns(seconds, after_ns, window.length_ns, baseline)) is not None:
        after_ns, symptom = low_until_ns, "fewer requests were served than before"
    since = sum(second.total for second in seconds[after_ns // NS_PER_S :])
    return Recovery(rest, after_ns, symptom, since)


def _troubles(seconds: Sequence[_Second], baseline: Baseline) -> Iterable[tuple[int, str]]:
    """Yields the end of each second's trouble, counted from the heal, and what it was."""
    rest, slow_seconds = _Second(), 0
    for place in reversed(range(len(seconds))):
        second, earlier = seconds[place], seconds[place - 1] if place else _Second()
        rest.total += second.total
        rest.failed += second.failed
        rest.slow += second.slow
        slow_seconds += bool(second.slow)
        if second.failed and (
            baseline.too_many_failed(second.failed + earlier.failed, second.total + earlier.total)
            or baseline.too_many_failed(rest.failed, rest.total)
        ):
            yield second.last_failed_ns, _FAILED
        # One slow second is a hiccup, such as a pause for garbage collection.
        lingers = second.is_slow and (not place or earlier.is_slow or earlier.failed)
        if lingers or (second.slow and slow_seconds >= 3 and rest.slow > SLOW_IN_THE_REST * rest.total):
            yield second.last_slow_ns, f"requests took longer than {duration(baseline.slow_ns)}"


def _troubles_of_endpoints(requests: Requests, rest: Period, baseline: Baseline) -> Iterable[tuple[int, str]]:
    """Like `_troubles`, for one endpoint: its few failures would pass for the usual errors."""
    window, before = rest.windows[0], baseline.tally
    for stall in endpoint_stalls(Tally(rest, requests.of(rest)), requests.timeout_ns, before):
        yield stall.end_ns - window.start_ns, _FAILED
    by_endpoint = {name: [_Second() for _ in range(window.length_ns // NS_PER_S + 1)] for name in before.sent}
    for request in requests.of(rest):
        if (seconds := by_endpoint.get(request.endpoint)) is not None:
            seconds[max(0, request.operation.start - window.start_ns) // NS_PER_S].count(request, window)
    for name, seconds in by_endpoint.items():
        # An endpoint with few requests may have had no error by chance.
        usual = max(baseline.error_rate, before.failures[name] / before.sent[name])
        yield from _troubles(seconds, baseline._replace(error_rate=usual))


def _low_until_ns(seconds: Sequence[_Second], from_ns: int, length_ns: int, baseline: Baseline) -> int | None:
    """Until when throughput stayed low once nothing else was wrong any more; None if it did not."""
    served, is_shortest = 0.0, True
    for place in reversed(range(ceil(from_ns / NS_PER_S), len(seconds))):
        served += seconds[place].served
        rest_ns = length_ns - place * NS_PER_S
        if rest_ns < baseline.stretch_ns:
            continue
        if baseline.too_few_served(served, rest_ns):
            return length_ns if is_shortest else (place + 1) * NS_PER_S
        is_shortest = False
    return None
