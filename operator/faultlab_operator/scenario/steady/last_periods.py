"""Lets the load go on after the faults until the bounds on that time have enough requests."""

from datetime import datetime
from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab_operator.judge.steady.catalog import (
    STEADY_CHECKS,
    count_needed_requests,
    get_recovery_allowance_s,
    resolve_check_name,
)
from faultlab_operator.scenario.environment import Observation, Progress
from faultlab_operator.scenario.resource import ScenarioSpec

MAX_OVERTIME_S: Final = 30.0
"""How much longer than planned the load may go on."""
STATUS_AGE_S: Final = 0.5
"""The load's status may be this old, so counting starts this long after a period does."""


class LastPeriods:
    """Counts the requests of the periods `settle` and `after` from the load's totals.

    A restarted operator counts from zero again, which only makes the run longer.
    """

    def __init__(self) -> None:
        self._completed_before: dict[str, int] = {}

    def count(
        self, spec: ScenarioSpec, progress: Progress, status: LoadStatus | None, now: datetime
    ) -> dict[str, int]:
        """Returns how many requests have completed in `settle` and in `after`; empty before Settle.

        The result is `Observation.last_requests`. Call it on every reconcile, since it notes the total at
        each period's start.
        """
        since = progress.started_at("Settle")
        if since is None or status is None:
            return {}
        allowance_s = get_recovery_allowance_s(expectation.to_entry() for expectation in spec.expectations)
        completed = status.ok + status.fail + status.info
        counts: dict[str, int] = {}
        for period, start_s in (("settle", 0.0), ("after", allowance_s or 0.0)):
            if (now - since).total_seconds() >= start_s + STATUS_AGE_S:
                self._completed_before.setdefault(period, completed)
            counts[period] = completed - self._completed_before.get(period, completed)
        return counts


def lacks_last_requests(spec: ScenarioSpec, observed: Observation, overtime_s: float) -> bool:
    """Returns whether the load should go on for more requests, although it was to end `overtime_s` ago."""
    status = observed.load.status
    if status is None or status.phase != "running" or overtime_s >= MAX_OVERTIME_S:
        return False
    for expectation in spec.expectations:
        entry = expectation.to_entry()
        if resolve_check_name(entry) not in STEADY_CHECKS:
            continue
        # Each user may have had a request open when the period began, which does not count for it.
        needed = count_needed_requests(entry) + status.users
        if any(observed.last_requests.get(period, needed) < needed for period in entry.periods):
            return True
    return False
