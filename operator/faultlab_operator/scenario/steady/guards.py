"""Decides from a load's status when a service has warmed up, and when a run is aborted. Pure."""

from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab_operator.common.formatting import format_milliseconds
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES, get_check_name, get_declaration
from faultlab_operator.judge.steady.catalog import (
    MIN_REQUESTS,
    OBSERVATION_S,
    count_needed_requests,
    expects_recovery,
    get_recovery_allowance_s,
)
from faultlab_operator.scenario.environment import Observation
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.steady.spec import AbortWhen
from faultlab_operator.scenario.steady.timeouts import awaits_first_responses, get_timeouts

MIN_MEASURED_S: Final = 2.5
"""A load that has just changed says too little."""
MIN_ERRORS: Final = 3
"""At a few requests a second, one or two errors are a large share."""
START_UP_SHARE: Final = 1.3
"""The margin on the number of requests, because those of the load's first second are not judged."""
SILENT_START_S: Final = 30.0
"""How long after the load's setup the first response is due, unless a request's timeout is longer."""


def find_abort_reason(spec: ScenarioSpec, observed: Observation) -> str:
    """Returns the reason to abort the run if one of its `abortWhen` conditions is met, or else ""."""
    condition = _describe_met_condition(spec.abort_when, observed.load.status, get_timeouts(spec).request_ms)
    if not condition:
        return ""
    if any(fault.record.injected_at for fault in observed.faults.values()):
        return f"the run was aborted and all faults were healed at once, because {condition}"
    return f"the run was aborted before any fault, because the service was already unhealthy: {condition}"


def _describe_met_condition(limits: AbortWhen | None, status: LoadStatus | None, timeout_ms: float) -> str:
    """Returns which condition of `abortWhen` the load's recent requests meet, or an empty string."""
    pace = None if status is None or status.phase != "running" else status.pace
    if limits is None or status is None or pace is None or pace.seconds < MIN_MEASURED_S:
        return ""
    last = f"in the last {pace.seconds:.0f} s"
    if not pace.operations_per_second:
        hangs = status.longest_wait_ms >= max(
            1000 * MIN_MEASURED_S, limits.p99.ms if limits.p99 else timeout_ms
        )
        return f"requests hung and none was answered {last}" if hangs else ""
    share = pace.errors_per_second / pace.operations_per_second
    errors = round(pace.errors_per_second * pace.seconds)
    if limits.error_rate is not None and share >= limits.error_rate and errors >= MIN_ERRORS:
        return f"{share:.0%} of the requests failed {last} (abortWhen.errorRate is {limits.error_rate:g})"
    # Among fewer than a hundred requests, the slowest is the p99, even while it is still open.
    waited_ms = status.longest_wait_ms if pace.operations_per_second * pace.seconds < 100 else 0.0
    if limits.p99 is not None and (p99_ms := max(pace.p99_ms or 0.0, waited_ms)) >= limits.p99.ms:
        return f"p99 reached {format_milliseconds(p99_ms)} {last} (abortWhen.p99 is {limits.p99})"
    return ""


def lacks_requests(spec: ScenarioSpec, status: LoadStatus) -> bool:
    """Returns whether a longer warm-up would give the baseline that the expectations need."""
    early = (
        expectation.to_entry()
        for expectation in spec.expectations
        if expectation.during in ("before", "warmUp")
    )
    needed = max(map(count_needed_requests, early), default=MIN_REQUESTS)
    # Users who think for long all send their first request in the start-up, and then nothing for a while.
    if status.past_start_up is not None and status.past_start_up < needed:
        return True
    return status.ok + status.fail + status.info < START_UP_SHARE * needed or not status.ok


def describe_dead_start(spec: ScenarioSpec, status: LoadStatus, *, may_extend: bool) -> str:
    """Returns the reason to end a run whose service fails even without a fault. Empty while it may yet work.

    `may_extend` says that the warm-up has time left. That time counts from the first response, which may
    never come, so silence has a timeout of its own, which begins when the load's setup has ended.
    """
    waited_s = status.since_setup_ns / NS_PER_S
    limit_s = max(SILENT_START_S, get_timeouts(spec).longest_ms / 1000)
    silent = status.running_since_monotonic_ns is None and waited_s > limit_s
    if status.ok or (may_extend and not silent) or awaits_first_responses(spec, status):
        return ""
    problem = "no request succeeded"
    if silent:
        problem = f"no request was answered within {limit_s:.0f} s; if they take longer, raise requestTimeout"
    return f"the service was already unhealthy before any fault: {problem}"


def depends_on_cpu(spec: ScenarioSpec) -> bool:
    """Returns whether the verdict may rest on a time or a throughput, which a busy machine spoils."""
    names = (get_check_name(expectation.to_entry()) for expectation in spec.expectations)
    return any(name in SYSTEM_MEASURES or get_declaration(name).depends_on_cpu for name in names)


def awaits_readiness(spec: ScenarioSpec, observed: Observation) -> bool:
    """Returns whether more settling would show if a slow container ever becomes ready."""
    return observed.starting and expects_recovery(expectation.to_entry() for expectation in spec.expectations)


def get_settle_s(spec: ScenarioSpec) -> float:
    """Returns the length of the settling: `settle`, or longer if `recovered` needs more time."""
    allowed_s = get_recovery_allowance_s(expectation.to_entry() for expectation in spec.expectations)
    return spec.settle.seconds if allowed_s is None else max(spec.settle.seconds, allowed_s + OBSERVATION_S)
