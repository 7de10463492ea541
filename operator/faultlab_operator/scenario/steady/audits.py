"""Decides when the audits of a Locust file may begin, and how long the run waits for them. Pure."""

from typing import Final

from faultlab.contract.audits import DEFAULT_TIMEOUT_S, GRACE_S
from faultlab.contract.load import LoadStatus
from faultlab_operator.scenario.environment import Observation
from faultlab_operator.scenario.resource import ScenarioSpec

MAX_ERROR_SHARE: Final = 0.05
"""The share of recent requests that may fail. The judge tolerates more, so that it agrees with this."""


def get_audit_timeout_s(spec: ScenarioSpec) -> float:
    """Returns the scenario's `auditTimeout`, or the default if it is not set."""
    return DEFAULT_TIMEOUT_S if spec.audit_timeout is None else spec.audit_timeout.seconds


def awaits_recovery(spec: ScenarioSpec, observed: Observation, waited_s: float) -> bool:
    """Returns whether the load should go on for now, because its audits would find the service still down.

    These requests are in no period, so the wait changes the result of no bound.
    """
    status = observed.load.status
    if status is None or not status.may_audit or waited_s >= _recovery_limit_s(spec):
        return False
    are_ready = all(system.ready for system in observed.systems.values())
    return not (are_ready and _is_serving(status))


def get_audits_limit_s(spec: ScenarioSpec) -> float:
    """Returns the longest time that audits add to the end of a load."""
    if spec.load is None or spec.load.locustfile is None:
        return 0.0
    # The master's listeners run after those of the workers.
    rounds = 2 if spec.load.workers > 1 or spec.load.worker_pods else 1
    return _recovery_limit_s(spec) + rounds * (get_audit_timeout_s(spec) + GRACE_S)


def _recovery_limit_s(spec: ScenarioSpec) -> float:
    """Returns how long the audits wait for recovery: their own timeout, but at least the default."""
    return max(DEFAULT_TIMEOUT_S, get_audit_timeout_s(spec))


def _is_serving(status: LoadStatus) -> bool:
    """Returns whether few enough requests fail or hang for the audits to begin. True if none are sent."""
    pace = status.pace
    if pace is None or status.phase != "running":
        return True  # No more requests are sent, so there is nothing to learn by waiting.
    if not pace.operations_per_second:
        return not status.longest_wait_ms
    return pace.errors_per_second <= MAX_ERROR_SHARE * pace.operations_per_second
