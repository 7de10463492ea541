"""A run's requests as they would have been at best, had other programs not taken the CPU. Pure."""

from bisect import bisect_left, insort
from collections import defaultdict
from functools import cached_property

from faultlab.contract.timeouts import route_of
from faultlab.history.operations import REQUEST, Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.recovery import Recovery
from faultlab_operator.judge.steady.requests import JudgedRequest, RequestClassifier, get_status_code
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.runs.record import RunRecord


class UnstarvedClassifier(RequestClassifier):
    """Subtracts the machine's delay from each request. `usual_ns` is the latency before the fault."""

    def __init__(self, measured: RequestClassifier, starvation: Starvation, usual_ns: int) -> None:
        # Unclassified errors need not count here: this view can excuse a failure, but gives no pass.
        super().__init__(measured.operations, measured.spec, measured.endpoint, measured.further_timeouts_ms)
        self.ignores_keep_alive_races = measured.ignores_keep_alive_races
        self._measured = measured
        self.starvation = starvation
        self._usual_ns = usual_ns

    def lost_ns(self, window: Window) -> int:
        """Returns how much of the window the run lost to CPU starvation."""
        return self.starvation.lost_ns(window)

    def tally(self, period: Period) -> Tally:
        """Tallies a period without the time that the machine can have taken between its successes."""
        gaps = Tally(period, self._measured).iter_gaps()
        delay_ns = sum(self.starvation.delay_ns(gap, self._usual_ns) for gap in gaps)
        return Tally(period, self, min(delay_ns, sum(map(self.lost_ns, period.windows))))

    def shorten_ns(self, recovery: Recovery, record: RunRecord) -> int:
        """Returns the length of a recovery without the delays of killed pods and of one failover."""
        healed_ns = recovery.period.windows[0].start_ns
        recovering = Window(healed_ns, healed_ns + recovery.after_ns)
        killed = set[str]().union(*(fault.onsets for fault in record.faults if fault.may_kill))
        start_ns = self.starvation.pod_delay_ns(killed, recovering, assume_cpu_bound=recovery.is_confirmed)
        failover_ns = self.starvation.delay_ns(recovering) if recovery.is_confirmed else 0
        return recovery.after_ns - start_ns - failover_ns

    def discount(self, request: JudgedRequest) -> JudgedRequest:
        """Returns the request without the machine's delay, and as served if only that delay made it fail.

        A request that would have failed anyway stays failed.
        """
        operation = request.operation
        delay_ns = self.starvation.delay_ns(request.span, self._usual_ns)
        backlog_ns = self.lost_ns(Window(min(operation.due, operation.start), operation.start))
        faster = request._replace(excused_ns=delay_ns + backlog_ns)
        if not request.failed or faster.latency_ns > request.timeout.ns:
            return faster
        # Nobody knows when a response would have come after a timeout, the client's or the service's own.
        timed_out = request.hung or (
            request.latency_ns >= NS_PER_S and (get_status_code(operation) or 0) >= 500
        )
        was_starved = timed_out and faster.excused_ns > faster.latency_ns and self._was_alive(request)
        if was_starved or (request.is_only_late and operation.outcome == "ok"):
            return faster._replace(problem="", failed=False, hung=False)
        return request

    def _classify(self, operation: Operation, end_ns: int, is_open: bool) -> JudgedRequest:
        """Classifies the operation as usual, then subtracts the delay that starvation may have caused."""
        return self.discount(super()._classify(operation, end_ns, is_open))

    def _was_alive(self, request: JudgedRequest) -> bool:
        """Returns whether its route served another request meanwhile, or within as long again."""
        ends_ns = self._successes[_get_route(request.operation)]
        span = request.span
        return bisect_left(ends_ns, span.start_ns) < bisect_left(ends_ns, span.end_ns + span.length_ns)

    @cached_property
    def _successes(self) -> dict[str, list[int]]:
        """The sorted end times of the successful operations, by route."""
        ends_ns: defaultdict[str, list[int]] = defaultdict(list)
        for operation in self.operations:
            if operation.outcome == "ok" and operation.end is not None:
                insort(ends_ns[_get_route(operation)], operation.end)
        return ends_ns


def _get_route(operation: Operation) -> str:
    """Returns a request's endpoint with `{id}` for its ids, or the function of another operation."""
    return route_of(operation.key or "") if operation.f == REQUEST else operation.f
