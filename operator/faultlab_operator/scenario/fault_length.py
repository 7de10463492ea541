"""Decides how long a store's faults are extended to meet enough operations, and warns of faults that are
likely to meet too few.
"""

from collections.abc import Mapping
from math import ceil
from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.extension import MAX_EXTENDED
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.environment import Observation, ObservedFault, ObservedLoad
from faultlab_operator.scenario.load_calibration import MIN_MEASURED_S
from faultlab_operator.scenario.nemesis.plan import ScriptedFault, plan_faults
from faultlab_operator.scenario.resource import ScenarioSpec, TimelineEntry
from faultlab_operator.scenario.steady.last_periods import STATUS_AGE_S

ADVICE_MARGIN: Final = 3.0
"""A warning advises a length for this many times the operations needed. Clients that the fault cuts off wait
instead of sending, and a busy machine may get busier."""
WARNING_MARGIN: Final = 1.25
"""The user is warned if even an undisturbed load would send less than this many times what is needed."""


class FaultOperations:
    """Counts the operations that faults meet, from the load's totals.

    A restarted operator counts from zero again, which only makes a fault longer.
    """

    def __init__(self) -> None:
        self._invoked_before: dict[str, int] = {}

    def count(self, faults: Mapping[str, ObservedFault], status: LoadStatus | None) -> dict[str, int]:
        """Returns `Observation.fault_operations`. Call it on every reconcile, since it notes the total at
        each fault's start.
        """
        counts: dict[str, int] = {}
        for name, fault in faults.items():
            began_at = fault.record.began_at if fault.record.when else fault.record.injected_at
            if status is None or began_at is None or not fault.awaits_release:
                continue
            # The totals of a load's workers are older than its status.
            if (parse_time(status.wall_time) - parse_time(began_at)).total_seconds() >= STATUS_AGE_S:
                completed = status.ok + status.fail + status.info
                # Each user may have had an operation open, which does not count for the fault.
                counts[name] = completed - self._invoked_before.setdefault(name, completed + status.users)
        return counts


def get_needed_operations(spec: ScenarioSpec, load: ObservedLoad) -> int:
    """Returns how many operations each fault must meet for the run to count."""
    return spec.minimum_operations_per_fault or load.min_operations_per_fault


def get_allowed_extension(spec: ScenarioSpec, entry: TimelineEntry) -> Duration | None:
    """Returns the duration to which the entry's fault may be extended; None if it keeps the written one."""
    written = entry.fault.spec.duration
    limit = entry.extend_up_to
    if written is None or limit is None or limit.ms <= written.ms:
        return None
    return None if _has_fixed_end(spec, entry) or _ends_before_duration(entry) else limit


def has_met_enough_operations(spec: ScenarioSpec, observed: Observation, name: str) -> bool:
    """Returns whether the fault of this name has met the operations that it needs."""
    return observed.fault_operations.get(name, 0) >= get_needed_operations(spec, observed.load)


def get_extension_s(entry: TimelineEntry, fault: ObservedFault | None) -> float:
    """Returns how much longer the fault was made than its entry says; 0 if it does not exist yet."""
    written = entry.fault.spec.duration
    if entry.extend_up_to is None or written is None or fault is None or "duration" not in fault.record.spec:
        return 0.0
    return max(Duration(fault.record.spec["duration"]).seconds - written.seconds, 0.0)


def collect_extensions_s(scenario: str, spec: ScenarioSpec, observed: Observation) -> dict[str, float]:
    """Returns the time that was added to each extended fault so far, by the fault's name."""
    if not any(entry.extend_up_to for entry in spec.timeline):
        return {}
    extensions: dict[str, float] = {}
    for index, planned in enumerate(plan_faults(spec, observed.seed)):
        name = format_fault_name(scenario, index)
        if isinstance(planned, ScriptedFault) and (
            added_s := get_extension_s(planned.entry, observed.faults.get(name))
        ):
            extensions[name] = added_s
    return extensions


def describe_shortfall(spec: ScenarioSpec, index: int, observed: Observation) -> str:
    """Returns a warning if the timeline's fault `index` is likely to meet too few operations; else empty."""
    entry = spec.timeline[index]
    rate = _estimate_rate(spec, observed)
    duration = get_allowed_extension(spec, entry) or entry.fault.spec.duration
    # The duration of a fault that replaces pods, or of a window, does not say how long the fault lasts.
    if (
        duration is None
        or not rate
        or entry.drawn
        or entry.fault.is_outside
        or FAULTS[entry.fault.kind].replaces
    ):
        return ""
    needed = get_needed_operations(spec, observed.load)
    expected = int(rate * duration.seconds)
    if expected >= WARNING_MARGIN * needed:
        return ""
    enough_s = min(ceil(ADVICE_MARGIN * needed / rate), int(MAX_EXTENDED.seconds))
    advice = f"`--set timeline.{index}.extendUpTo={enough_s}s`"
    if _ends_before_duration(entry):
        advice = "more load"
    elif _has_fixed_end(spec, entry):
        advice = (
            f"`--set timeline.{index}.fault.spec.duration={enough_s}s` and delay what is due after the fault"
        )
    return (
        f"at {rate:.0f} operations/s, a fault of {duration} meets about {expected} operations, or fewer if "
        f"clients have to wait. {needed} are needed, so the run may be Inconclusive. Use {advice}, or lower "
        "`minimumOperationsPerFault`"
    )


def _has_fixed_end(spec: ScenarioSpec, entry: TimelineEntry) -> bool:
    """Returns whether a longer fault could run into a later change, or into the load's own schedule."""
    if spec.load is not None and (spec.load.shape or spec.load.stop or spec.load.find_limit):
        return True
    duration = entry.fault.spec.duration
    return duration is not None and any(change.at.ms >= entry.at.ms + duration.ms for change in spec.changes)


def _ends_before_duration(entry: TimelineEntry) -> bool:
    """Returns whether the targets come back whatever the duration is, so that more time breaks nothing."""
    fields = entry.fault.spec.wire()
    return bool(FAULTS[entry.fault.kind].replaces) or ("restartAfter" in fields and "every" not in fields)


def _estimate_rate(spec: ScenarioSpec, observed: Observation) -> float | None:
    """Returns the operations per second of a store's load; None if they say nothing about the next fault."""
    status = observed.load.status
    if status is None or observed.load.is_request_load or spec.load is None or spec.load.shape is not None:
        return None
    # A simulated load does not report its offer, which is always the written one.
    rates = [status.offered_per_second or spec.load.arrival.operations_per_second]
    # An active fault lowers the rate of completed operations only for as long as it lasts.
    is_undisturbed = all(fault.over for fault in observed.faults.values())
    if is_undisturbed and status.pace is not None and status.pace.seconds >= MIN_MEASURED_S:
        rates.append(status.pace.operations_per_second)
    return min(filter(None, rates), default=None)
