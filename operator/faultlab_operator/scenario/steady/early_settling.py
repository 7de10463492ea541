"""Tells from the load's status when a service looks healthy again, for a scenario with `endWhenRecovered`.

This only decides when the load stops. The judge measures the recovery from the history, as in any other run.
"""

from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.steady.catalog import MIN_REQUESTS
from faultlab_operator.scenario.resource import ScenarioSpec

MIN_HEALTHY_S: Final = 3.2
"""A little more than the judge needs to call a service recovered."""
MIN_SLOWDOWN_MS: Final = 100.0
MIN_HANG_MS: Final = 1000.0
MIN_THROUGHPUT_SHARE: Final = 0.6
"""The rate before the fault is rough, because it may include the users' simultaneous first requests."""


class RecoveryMonitor:
    """Follows one run. A restarted operator lacks the baseline, so its run settles for the whole time."""

    def __init__(self) -> None:
        self._baseline: LoadStatus | None = None
        self._healed_ns: int | None = None
        self._last_symptom: LoadStatus | None = None

    def observe(self, spec: ScenarioSpec, phase: str | None, status: LoadStatus | None) -> bool:
        """Notes the load's status, and returns whether the settling may end. Call it on every reconcile."""
        if status is None or not spec.end_when_recovered or _has_later_bounds(spec):
            return False
        if phase == "WarmUp":
            self._baseline = status
        baseline = self._baseline
        if phase != "Settle" or baseline is None or baseline.pace is None:
            return False
        self._healed_ns = self._healed_ns or status.monotonic_ns
        since = self._last_symptom = self._last_symptom or status
        healthy_s = (status.monotonic_ns - since.monotonic_ns) / NS_PER_S
        served = status.ok - since.ok
        failed = _count_errors(status) - _count_errors(since)

        usual_failures = (served + MIN_REQUESTS) * _count_errors(baseline) / max(baseline.ok, 1)
        slow_ms = 2 * (baseline.pace.p50_ms or 0.0) + MIN_SLOWDOWN_MS
        hang_ms = max(MIN_HANG_MS, 2 * (baseline.pace.p99_ms or 0.0))
        # A request that the fault left open is a symptom, however briefly it has waited.
        hang_ms = min(hang_ms, slow_ms + (status.monotonic_ns - self._healed_ns) / NS_PER_MS)
        is_slow = (status.window.p50_ms or 0.0) > slow_ms or status.longest_wait_ms > hang_ms
        if is_slow or failed > 2 * usual_failures:
            self._last_symptom = status
            return False

        usual_served = healthy_s * baseline.pace.operations_per_second
        has_requests = served >= max(MIN_REQUESTS, MIN_THROUGHPUT_SHARE * usual_served)
        return has_requests and healthy_s >= max(MIN_HEALTHY_S, spec.settle.seconds)


def _count_errors(status: LoadStatus) -> int:
    return status.fail + status.info


def _has_later_bounds(spec: ScenarioSpec) -> bool:
    """Returns whether a bound is about the time after the faults, which an early end would cut short."""
    entries = [expectation.to_entry() for expectation in spec.expectations]
    return any({"after", "settle"}.intersection(entry.periods) for entry in entries)
