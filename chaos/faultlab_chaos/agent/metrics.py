"""The agent's Prometheus metrics.

They never query the kernel, because that would occupy the thread that renews leases.
"""

import time
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import accumulate
from typing import TYPE_CHECKING, Final, get_args

from faultlab_chaos.contract.wire import AnyInjection, InjectionsStatus, WantedInjections

if TYPE_CHECKING:
    from prometheus_client.core import Metric

INJECTION_TYPES: Final = tuple(str(kind.__struct_config__.tag) for kind in get_args(AnyInjection))
BUCKET_BOUNDS_S: Final = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 3.0)
"""The buckets of the duration histogram. Operators wait 1 s for a response, and a lease lasts 3 s."""


class Metrics:
    """Counts the owners' requests and their results. Keeps one entry for each active injection."""

    def __init__(self, now_s: Callable[[], float] = time.monotonic) -> None:
        self._now_s = now_s
        self._active: dict[str, dict[str, tuple[str, float]]] = {}
        """Active injections by owner and id, each with its type, and when its lease ends."""
        self._failures = 0
        self._durations = [0] * (len(BUCKET_BOUNDS_S) + 1)
        self._spent_s = 0.0
        self._responses_by_status: Counter[int] = Counter()

    def record_apply(self, request: WantedInjections, status: InjectionsStatus, seconds: float) -> None:
        """Records a request's duration and its failed injections, and replaces the owner's active injections
        by those that were applied. Also forgets the expired injections of other owners.
        """
        now_s = self._now_s()
        self._durations[bisect_left(BUCKET_BOUNDS_S, seconds)] += 1
        self._spent_s += seconds
        # Keep the unexpired injections of the other owners. The result is a new dict, because `collect` reads
        # `_active` from another thread.
        still_active: dict[str, dict[str, tuple[str, float]]] = {}
        for owner, leases in self._active.items():
            unexpired = {id_: (kind, ends_s) for id_, (kind, ends_s) in leases.items() if ends_s > now_s}
            if owner != request.owner and unexpired:
                still_active[owner] = unexpired
        self._active = still_active
        applied_ids = {state.id for state in status.injections if state.applied}
        self._failures += sum(not state.applied for state in status.injections) + len(status.refused)
        self._active[request.owner] = {
            injection.id: (str(type(injection).__struct_config__.tag), now_s + injection.lease_ms / 1000)
            for injection in request.injections
            if injection.id in applied_ids
        }

    def record_response(self, status: int) -> None:
        """Counts one response with this HTTP status code."""
        self._responses_by_status[status] += 1

    def render(self) -> bytes:
        """Returns the metrics in Prometheus' text format.

        The first call is slow because it imports the library, so do not call this on the event loop.
        """
        from prometheus_client import CollectorRegistry, generate_latest

        registry = CollectorRegistry(auto_describe=False)
        registry.register(self)
        return generate_latest(registry)

    def collect(self) -> Iterator[Metric]:
        """Yields the metrics for prometheus_client: active injections by type, failed injections, the
        durations of apply requests, and responses by status code.
        """
        from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily

        now_s = self._now_s()
        active: Counter[str] = Counter()
        for leases in list(self._active.values()):
            active.update(kind for kind, ends_s in leases.values() if ends_s > now_s)
        injections = GaugeMetricFamily(
            "faultlab_agent_injections",
            "Injections on this node whose lease has not expired.",
            labels=["type"],
        )
        for kind in INJECTION_TYPES:
            injections.add_metric([kind], active[kind])
        yield injections
        yield CounterMetricFamily(
            "faultlab_agent_injection_failures",
            "Times that an injection was wanted on a pod and could not be applied.",
            value=self._failures,
        )
        counts = accumulate(self._durations)
        yield HistogramMetricFamily(
            "faultlab_agent_apply_seconds",
            "Time taken to apply an operator's request on this node; most requests only renew leases.",
            buckets=[(str(bound), next(counts)) for bound in (*BUCKET_BOUNDS_S, "+Inf")],
            sum_value=self._spent_s,
        )
        requests = CounterMetricFamily(
            "faultlab_agent_requests", "Requests answered, by HTTP status code.", labels=["code"]
        )
        for code, number in sorted({200: 0, **self._responses_by_status}.items()):
            requests.add_metric([str(code)], number)
        yield requests

    def describe(self) -> Iterable[Metric]:
        """Implements the registration hook of prometheus_client's collectors."""
        return ()
