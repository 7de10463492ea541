"""Finds the endpoints that failed after a fault had ended, and did not succeed again. Pure.

The last failure of a rare endpoint looks like the end of the outage, although it is only the last request
that anybody sent there. So an endpoint that has failed has not recovered until it has succeeded again.

With `recovered`, that success must come before the next fault. With only a bound `during: after`, the end of
the load is soon enough, and a single failure does not count. A run that expects lasting damage is exempt.
"""

from array import array
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab.contract.users import TASK
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_times
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.evidence import FailureCounter
from faultlab_operator.judge.steady.periods import MIN_HEALTHY_NS, Period, Timeline
from faultlab_operator.judge.steady.recovery import Baseline, Recovery
from faultlab_operator.judge.steady.requests import (
    MAX_NAMED,
    JudgedRequest,
    RequestClassifier,
    get_status_code,
)

GRACE_PERIOD_NS: Final = 2 * NS_PER_S
"""Any request may fail for this long after a heal, while clients reconnect."""
OUTAGE_GAP_NS: Final = NS_PER_S
"""An outage is over once no request has failed for this long."""
MAX_CHANCE: Final = 0.001
"""Failures in a row mean nothing if they are more likely than this at the error rate before the fault."""
MIN_FAILURES_OF_NEW_ROUTE: Final = 3
"""The failures needed of an endpoint that was never seen to work. A single URL may just not exist."""
MAX_ROUTES: Final = 10_000
"""Routes beyond this limit are not tracked."""


class FailingEndpoint(NamedTuple):
    name: str
    """A route."""
    failures: int
    """The number of failures since its last success, not counting those during a fault."""
    last: JudgedRequest
    problems: str
    """A description of the kinds of these failures."""


@dataclass(slots=True)
class _Route:
    sent_before: int = 0
    failed_before: int = 0
    has_worked: bool = False
    failures: FailureCounter = field(default_factory=FailureCounter)
    """The failures since the route's last success, not counting those during a fault."""
    unexcused: int = 0
    """The number of those failures that came after the grace period of a recovery."""
    recent_starts: array[int] = field(default_factory=lambda: array("q"))
    """The start times of the failures since the latest heal."""
    last: JudgedRequest | None = None

    def record_success(self) -> None:
        """Marks the route as having worked, and forgets its failures so far."""
        if self.last is not None:
            self.failures = FailureCounter()
        self.has_worked = True
        self.last = None
        self.unexcused = 0
        del self.recent_starts[:]

    def fail(self, request: JudgedRequest) -> None:
        """Records the request as the route's latest failure since its last success."""
        self.failures.add(request)
        self.recent_starts.append(request.operation.start)
        self.last = request


class _Outage:
    """The failures that follow a heal without a pause."""

    def __init__(self, window: Window) -> None:
        self._window = window
        self._end_ns = window.start_ns + GRACE_PERIOD_NS
        self._ends_ns: Counter[str] = Counter()
        """The end of each route's share of the outage."""

    def add(self, failed: JudgedRequest) -> None:
        """Extends the outage, overall and for the request's route, unless the request began after its end."""
        if failed.operation.start <= self._end_ns:
            end_ns = failed.end_ns + OUTAGE_GAP_NS
            self._end_ns = max(self._end_ns, end_ns)
            self._ends_ns[failed.route] = max(self._ends_ns[failed.route], end_ns)

    def get_excused_until_ns(self, route: str) -> int:
        """Returns the time from which a failure of this route is held against it.

        While other routes still fail too, the whole service is recovering, and this route is not singled out.
        So the time is the end of the other routes' outage, or of the grace period if that is later. If the
        outage lasts until shortly before the period's end, the service did not recover, and only the grace
        period excuses a failure.
        """
        grace_end_ns = self._window.start_ns + GRACE_PERIOD_NS
        if self._end_ns - OUTAGE_GAP_NS > self._window.end_ns - MIN_HEALTHY_NS:
            return grace_end_ns
        others = (end_ns for name, end_ns in self._ends_ns.most_common(2) if name != route)
        return max(grace_end_ns, next(others, 0))


class FailingEndpoints:
    """The endpoints of one run that were still failing when the next fault began, or the load ended."""

    def __init__(self, requests: RequestClassifier, timeline: Timeline) -> None:
        self._requests = requests
        self._routes: dict[str, _Route] = {}
        self._usual_error_rate = 0.0
        self.by_period: dict[Period, list[FailingEndpoint]] = {}
        """The endpoints that were failing at the end of each recovery period, in order of the periods."""
        periods = timeline.list_recovery_periods()
        from_ns = timeline.onset_ns
        if periods:
            self._read_before(timeline)
        for period in periods:
            self._read_until_end_of(period, from_ns)
            self.by_period[period] = sorted(self._find_failing(), key=lambda endpoint: -endpoint.failures)
            from_ns = period.cutoff_ns

    @property
    def at_the_end(self) -> list[FailingEndpoint]:
        """The endpoints that were still failing in the last period after a heal, if there is one."""
        return next(reversed(self.by_period.values()), [])

    def extend_recovery(self, recovery: Recovery) -> Recovery:
        """Returns the recovery marked as open, and prolonged, if an endpoint is still failing."""
        failing = self.by_period[recovery.period]
        window = recovery.period.windows[0]
        if not failing:
            return recovery
        until_ns = max(endpoint.last.end_ns for endpoint in failing) - window.start_ns
        if until_ns <= 0:  # It has had no request since an earlier fault.
            until_ns = window.length_ns
        named = join_names([endpoint.name for endpoint in failing[:MAX_NAMED]])
        symptom = f"requests failed, and {named} did not succeed again"
        if recovery.after_ns > until_ns and not recovery.ended_with_failures:
            symptom = f"{symptom}; also {recovery.symptom}"
        return recovery._replace(after_ns=max(recovery.after_ns, until_ns), symptom=symptom, is_open=True)

    def describe_remaining(self, period: Period, late: Iterable[JudgedRequest], baseline: Baseline) -> str:
        """Describes the endpoints that failed unusually often among the `late` requests, with their errors.

        Returns an empty string if there are none.
        """
        sent: Counter[str] = Counter()
        failures: defaultdict[str, FailureCounter] = defaultdict(FailureCounter)
        for request in late:
            name = request.route
            if name in sent or len(sent) < MAX_ROUTES:
                sent[name] += 1
                if request.failed:
                    failures[name].add(request)
        failing = {endpoint.name for endpoint in self.by_period[period]}
        clauses: list[str] = []
        for name in sorted(failures, key=lambda name: (name not in failing, -len(failures[name]))):
            usual = baseline._replace(error_rate=self._estimate_error_rate(self._routes.get(name, _Route())))
            count = len(failures[name])
            if name in failing or usual.has_too_many_failures(count, sent[name]):
                clauses.append(f"{name} failed {format_times(count)}: {failures[name].describe()}")
        if len(clauses) > MAX_NAMED:
            clauses[MAX_NAMED:] = [f"{len(clauses) - MAX_NAMED:,} more failed too"]
        return "; ".join(clauses)

    def _read_before(self, timeline: Timeline) -> None:
        """Counts the requests before the first fault.

        The load's first second is included, because it may have a rare endpoint's only success.
        """
        for request, route in self._iter_requests(0, timeline.onset_ns):
            if request.is_only_late and request.operation.start < timeline.setup_ns:
                continue  # Slow logins must not make later failures look usual.
            route.sent_before += 1
            route.failed_before += request.failed
            route.has_worked |= not request.failed
        working = [route for route in self._routes.values() if route.has_worked]
        if working:
            failed = sum(route.failed_before for route in working)
            self._usual_error_rate = failed / sum(route.sent_before for route in working)

    def _read_until_end_of(self, period: Period, from_ns: int) -> None:
        """Updates each route's state with the requests from `from_ns` to the period's end, and counts the
        failures that the outage after the heal does not excuse.
        """
        window = period.windows[0]
        outage = _Outage(window)
        for request, route in self._iter_requests(from_ns, window.end_ns):
            if not request.failed:
                route.record_success()
                continue
            outage.add(request)
            if request.operation.start >= window.start_ns:
                route.fail(request)
        for name, route in self._routes.items():
            if route.recent_starts:
                excused_ns = outage.get_excused_until_ns(name)
                route.unexcused += sum(start_ns > excused_ns for start_ns in route.recent_starts)
                del route.recent_starts[:]

    def _iter_requests(self, start_ns: int, end_ns: int) -> Iterator[tuple[JudgedRequest, _Route]]:
        """Yields each request that began in this time and succeeded or counts as failed, with its route.

        Registers new routes, and skips tasks and the routes beyond MAX_ROUTES.
        """
        if start_ns >= end_ns:
            return
        for request in self._requests.select(Period.between(start_ns, end_ns)):
            if request.operation.start < start_ns or (request.problem and not request.failed):
                continue
            name = request.route
            # A task's exception is recorded, but its success is not.
            if (
                name not in self._routes
                and len(self._routes) < MAX_ROUTES
                and not name.startswith(f"{TASK} ")
            ):
                self._routes[name] = _Route()
            if name in self._routes:
                yield request, self._routes[name]

    def _estimate_error_rate(self, route: _Route) -> float:
        """Returns the route's usual error rate, but at least the overall one, as samples are small."""
        return max(self._usual_error_rate, route.failed_before / max(1, route.sent_before))

    def _find_failing(self) -> Iterator[FailingEndpoint]:
        """Yields the routes whose unexcused failures since their last success are too many to be chance."""
        for name, route in self._routes.items():
            if route.last is None or self._estimate_error_rate(route) ** route.unexcused > MAX_CHANCE:
                continue
            # Without a status, the name may be one under which the Locust file reports nothing but errors.
            was_answered = get_status_code(route.last.operation) is not None
            if route.has_worked or (was_answered and route.unexcused >= MIN_FAILURES_OF_NEW_ROUTE):
                yield FailingEndpoint(name, len(route.failures), route.last, route.failures.describe())
