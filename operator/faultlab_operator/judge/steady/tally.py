"""The figures of one period, gathered in one pass over its requests. Pure."""

from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from faultlab.percentiles import percentile
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import JudgedRequest, RequestClassifier

MAX_ENDPOINTS: Final = 200
"""The limit on endpoints. A Locust file that names no requests has an endpoint for each URL."""
OTHERS: Final = "(others)"
MAX_HEALTHY_ERROR_RATE: Final = 0.1
"""A service with a higher error rate before the fault has no steady state to return to."""


class HangingGap(NamedTuple):
    """How requests hung between two successes."""

    length_ns: int
    """The time in which at least one request hung."""
    end_ns: int
    requests: int


class RequestTimes:
    """When the requests of a service, or of one endpoint, succeeded and hung."""

    def __init__(self) -> None:
        self.successes = array("q")
        """The end times of the successful requests, sorted once the tally is complete."""
        self.hangs: list[Window] = []
        """The spans of the requests that hung and count as failed, ordered by start."""

    def iter_gaps(self, period: Period) -> Iterator[Window]:
        """Yields the intervals of the period in which no request succeeded."""
        for window in period.windows:
            first, last = (bisect_left(self.successes, ns) for ns in (window.start_ns, window.end_ns))
            times_ns = window.start_ns, *self.successes[first:last], window.end_ns
            yield from (Window(*pair) for pair in pairwise(times_ns))

    def iter_stalls(self, period: Period, min_length_ns: int) -> Iterator[HangingGap]:
        """Yields the gaps between successes in which requests hung for at least `min_length_ns`."""
        if self.hangs:
            for gap in self.iter_gaps(period):
                if (
                    gap.length_ns >= min_length_ns
                    and (hanging := self._measure_hanging(gap)).length_ns >= min_length_ns
                ):
                    yield hanging

    def _measure_hanging(self, gap: Window) -> HangingGap:
        """Returns the total time within the gap in which any request hung, the end of the last hang, and the
        number of hanging requests.
        """
        total_ns = 0
        counted_to = gap.start_ns
        requests = 0
        for hang in self.hangs:
            requests += hang.overlap_ns(gap) > 0
            start_ns, end_ns = max(hang.start_ns, counted_to), min(hang.end_ns, gap.end_ns)
            if end_ns > start_ns:
                total_ns = total_ns + end_ns - start_ns
                counted_to = end_ns
        return HangingGap(total_ns, counted_to, requests)


class Tally:
    """Counts and latencies of a period."""

    def __init__(self, period: Period, requests: RequestClassifier, lost_ns: int = 0) -> None:
        """Counts the period's requests. `lost_ns` is the time that does not count against the throughput."""
        self.period = period
        self.requests = requests
        self._lost_ns = lost_ns
        self.sent: Counter[str] = Counter()
        """The number of requests to each endpoint. `failures` has the failed ones."""
        self.failures: Counter[str] = Counter()
        self.problems: Counter[str] = Counter()
        self.unlisted: Counter[str] = Counter()
        """The problems of requests that were not served, and that `failures` does not list."""
        self.first_error: str | None = None
        """The client's error text for the first failed request that has one."""
        self.users: Counter[int | str] = Counter()
        """The number of requests of each user."""
        self.by_member: Counter[tuple[str | None, bool]] = Counter()
        """The number of requests by the last member that they were sent to, and by whether they failed."""
        self.failed_at = array("q")
        """When the requests that failed began, in order."""
        self.traffic = RequestTimes()
        self.endpoints: defaultdict[str, RequestTimes] = defaultdict(RequestTimes)
        """The request times of each endpoint, and of the route of each endpoint that has an id in its name.
        """
        self._seconds = list(_split_into_seconds(period))
        self._starts = [second.start_ns for second in self._seconds]
        self._outcomes: defaultdict[int, list[int]] = defaultdict(lambda: [0, 0])
        """The numbers of served and of failed requests, by the index in `_seconds`."""
        self._long_successes = 0
        latencies = array("q")
        long_latencies = array("q")
        for request in requests.select(period):
            if not request.problem and self._is_unconfirmed(request.end_ns):
                self._record_success(request)  # The gaps and the rate cover the whole window.
                continue
            if request.is_timed:
                (long_latencies if request.timeout.is_long else latencies).append(request.latency_ns)
            if request.problem and not request.failed:
                self.unlisted[request.problem] += 1
                continue
            self._count(request)
        self._prompt_ns = array("q", sorted(latencies))
        self.latencies_ns = (
            array("q", sorted(latencies + long_latencies)) if long_latencies else self._prompt_ns
        )
        for traffic in (self.traffic, *self.endpoints.values()):
            traffic.successes = array("q", sorted(traffic.successes))

    def get_endpoint(self, request: JudgedRequest) -> str:
        """Returns the request's endpoint, or OTHERS once there are too many to list."""
        name = request.endpoint
        return name if name in self.sent or len(self.sent) < MAX_ENDPOINTS else OTHERS

    def may_contain(self, name: str) -> bool:
        """Returns whether this endpoint or route got a request in the period.

        Also true if there were too many endpoints to list them all.
        """
        return name in self.endpoints or name in self.sent or OTHERS in self.sent

    def _iter_request_times(self, request: JudgedRequest, endpoint: str) -> Iterator[RequestTimes]:
        """Yields the records that a request belongs to: the service's, its endpoint's and its route's."""
        yield self.traffic
        yield self.endpoints[endpoint]
        route = request.route
        if route != request.endpoint and (route in self.endpoints or len(self.endpoints) < 2 * MAX_ENDPOINTS):
            yield self.endpoints[route]

    def _contains_time(self, time_ns: int) -> bool:
        """Returns whether the time lies within one of the period's windows."""
        index = bisect_right(self._starts, time_ns)
        return index > 0 and time_ns < self._seconds[index - 1].end_ns

    def _count(self, request: JudgedRequest) -> None:
        """Adds a request to the counts by endpoint, user and second, and records its failure or success."""
        endpoint = self.get_endpoint(request)
        start_ns = request.operation.start
        self.sent[endpoint] += 1
        self.users[request.user] += 1
        self.by_member[request.operation.last_member, request.failed] += 1
        first = last = bisect_right(self._starts, start_ns) - 1
        if first < 0 or start_ns >= self._seconds[first].end_ns:
            first = last = first + 1  # It began before its window did.
        if request.failed:
            self.failures[endpoint] += 1
            self.failed_at.append(start_ns)
            self.problems[request.problem] += 1
            self.first_error = self.first_error or request.operation.error
            if request.hung:
                for traffic in self._iter_request_times(request, endpoint):
                    traffic.hangs.append(request.span)
                last = max(first, bisect_right(self._starts, request.end_ns - 1) - 1)
        else:
            self._record_success(request)
        for index in range(first, last + 1):
            self._outcomes[index][request.failed] += 1

    def _record_success(self, request: JudgedRequest) -> None:
        """Records when a request was served, if that was within the period."""
        if self._contains_time(request.end_ns):
            self._long_successes += request.timeout.is_long
            for traffic in self._iter_request_times(request, self.get_endpoint(request)):
                traffic.successes.append(request.end_ns)

    def _is_unconfirmed(self, time_ns: int) -> bool:
        """Returns whether a fault had begun at this time, but was not confirmed yet."""
        index = bisect_right(self.period.unconfirmed, time_ns, key=lambda window: window.start_ns)
        return index > 0 and self.period.unconfirmed[index - 1].contains(time_ns)

    @property
    def total(self) -> int:
        """The number of requests in the period, failed or not."""
        return self.sent.total()

    @property
    def failed(self) -> int:
        """The number of failed requests at all endpoints."""
        return self.failures.total()

    @property
    def error_rate(self) -> float | None:
        """The share of requests that failed, or None without requests."""
        return self.failed / self.total if self.total else None

    @property
    def is_unhealthy(self) -> bool:
        """Whether more than MAX_HEALTHY_ERROR_RATE of the requests failed."""
        return self.failed > MAX_HEALTHY_ERROR_RATE * self.total

    @property
    def per_second(self) -> float:
        """The rate of the requests that were served within the period."""
        return len(self.traffic.successes) * NS_PER_S / max(self.period.length_ns - self._lost_ns, 1)

    @property
    def prompt_per_second(self) -> float:
        """The rate of served requests, without the endpoints that wait by design."""
        return (len(self.traffic.successes) - self._long_successes) * NS_PER_S / self.period.length_ns

    @property
    def availability(self) -> float | None:
        """The mean of each second's share of successes. Seconds without a request are left out.

        Users who hang send nothing more, so a plain share of requests would make light of an outage.
        """
        shares = [
            (self._seconds[index].length_ns, served / (served + failed))
            for index, (served, failed) in self._outcomes.items()
        ]
        return sum(ns * share for ns, share in shares) / sum(ns for ns, _ in shares) if shares else None

    def percentile_ns(self, percent: int) -> int | None:
        """Returns a latency percentile by nearest rank.

        An unanswered request counts with the time it waited.
        """
        return _percentile(self.latencies_ns, percent)

    def prompt_percentile_ns(self, percent: int) -> int | None:
        """Returns a latency percentile without the endpoints that wait by design."""
        return _percentile(self._prompt_ns, percent)

    def count_slower_than(self, limit_ns: float) -> int:
        return len(self.latencies_ns) - bisect_right(self.latencies_ns, limit_ns)

    @property
    def longest_gap(self) -> Window:
        """The longest interval in which no request succeeded."""
        return max(self.iter_gaps(), key=lambda gap: gap.length_ns)

    def iter_gaps(self) -> Iterator[Window]:
        """Yields the stretches of the period in which no request succeeded."""
        return self.traffic.iter_gaps(self.period)


def _percentile(ordered: Sequence[int], percent: int) -> int | None:
    """Returns a percentile of sorted values, or None if there are no values."""
    return percentile(ordered, percent) if ordered else None


def _split_into_seconds(period: Period) -> Iterator[Window]:
    """Yields the period's windows in pieces of one second, of which each window's last may be shorter."""
    for window in period.windows:
        for start_ns in range(window.start_ns, window.end_ns, NS_PER_S):
            yield Window(start_ns, min(start_ns + NS_PER_S, window.end_ns))
