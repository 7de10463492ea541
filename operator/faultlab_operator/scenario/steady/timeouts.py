"""What a scenario's timeouts for requests mean for its validation and its phases. Pure."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab.contract.timeouts import DEFAULT_TIMEOUT_MS, Timeouts
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.scenario.resource import ScenarioSpec

SLACK_S: Final = 1.0
"""The load's status is some hundred milliseconds old."""


def get_timeouts(spec: ScenarioSpec) -> Timeouts:
    """Returns the scenario's request timeout, or the default, and its timeouts by endpoint, in ms."""
    request_ms = DEFAULT_TIMEOUT_MS if spec.request_timeout is None else spec.request_timeout.ms
    return Timeouts(request_ms, {entry.endpoint: entry.timeout.ms for entry in spec.endpoint_timeouts or ()})


def find_timeout_errors(spec: ScenarioSpec, *, of_requests: bool) -> Iterator[str]:
    """Yields a message for each mistake in `endpointTimeouts`."""
    entries = spec.endpoint_timeouts or []
    if entries and not of_requests:
        yield "endpointTimeouts: only a service has endpoints, and this load is a store's: leave it out"
    counts: Counter[str] = Counter()
    for index, entry in enumerate(entries):
        counts[entry.endpoint] += 1
        if counts[entry.endpoint] > 1:
            yield f"endpointTimeouts[{index}]: an earlier entry has the same endpoint: leave one of them out"
        if entry.timeout.ms >= spec.timeout.ms:
            yield (
                f"endpointTimeouts[{index}]: the run would end before a request could time out: write less "
                f"than the scenario's timeout of {spec.timeout}, or raise that"
            )


def awaits_first_responses(spec: ScenarioSpec, status: LoadStatus) -> bool:
    """Returns whether the warm-up should go on, because the load's first long requests are still open.

    Otherwise an endpoint that never responds would time out during the fault, which would get the blame.
    """
    since_ns = status.running_since_monotonic_ns
    if since_ns is None:
        return False
    return _awaits_responses(spec, status, (status.monotonic_ns - since_ns) / NS_PER_S - SLACK_S)


def awaits_last_responses(spec: ScenarioSpec, status: LoadStatus | None, overtime_s: float) -> bool:
    """Returns whether the load should go on for open requests, although it was to end `overtime_s` ago.

    A request that is open at the end counts only if its time is up. With a long timeout, a hang would be left
    out that the default would have shown.
    """
    if status is None or status.phase != "running":
        return False
    return _awaits_responses(spec, status, overtime_s + DEFAULT_TIMEOUT_MS / 1000)


def _awaits_responses(spec: ScenarioSpec, status: LoadStatus, ago_s: float) -> bool:
    """Returns whether a request is open that began more than `ago_s` ago, and may have time left."""
    longest_ms = get_timeouts(spec).longest_ms
    if longest_ms <= DEFAULT_TIMEOUT_MS:
        return False
    return ago_s < min(status.oldest_request_ms / 1000, longest_ms / 1000 + SLACK_S)
