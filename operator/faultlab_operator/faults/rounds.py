"""Decides when the rounds of a fault with `schedule` or `repeat` begin. Does no I/O.

Such a fault resets its own status for each round. It creates no children, because the operator's writes
bypass the admission policies, and deleting one object has to stop everything.
"""

from datetime import datetime, timedelta
from typing import Final

from cronsim import CronSim, CronSimError

from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.resource import MAX_ROUNDS, FaultResource, Round
from faultlab_operator.faults.state import (
    EXPIRED,
    STARTING_DEADLINE,
    is_finished,
    is_heal_requested,
    should_retry,
)
from faultlab_operator.resources.duration import Duration

_MACROS: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


def compute_next_time(schedule: str, after: datetime, origin: datetime) -> datetime:
    """Returns the first time after `after` of a cron schedule or an `@every` period, which counts from
    `origin`. Raises Refusal for an invalid schedule.
    """
    try:
        if not schedule.startswith("@every "):
            return next(CronSim(_MACROS.get(schedule, schedule), after))
        period = timedelta(milliseconds=Duration(schedule.removeprefix("@every ").strip()).ms)
        if period < timedelta(seconds=1):
            raise ValueError("the period must be at least 1s")
        return origin + ((after - origin) // period + 1) * period
    except (CronSimError, ValueError, OverflowError, StopIteration) as error:
        raise Refusal(
            "BadSchedule",
            f"schedule {schedule!r} is invalid ({str(error) or 'it never matches'}): write for example "
            '"*/5 * * * *", "@hourly" or "@every 30s"',
        ) from error


def awaits_round(fault: FaultResource) -> bool:
    """Returns whether no round is under way and another is to come.

    No round follows a heal that failed. Only a schedule's next time follows a round that expired.
    """
    spec = fault.spec
    status = fault.status
    if (spec.schedule is None and spec.repeat is None) or spec.dry_run or is_heal_requested(fault):
        return False
    if spec.schedule is None and status.condition("Injected").reason == EXPIRED:
        return False
    if status.round is None:
        return True
    is_round_over = bool(status.heal_verified_at) or status.is_false("Injected")
    return is_round_over and (spec.repeat is None or status.round < spec.repeat.times)


def is_waiting(fault: FaultResource) -> bool:
    """Returns whether the fault, or another round of it, may still begin without anybody's doing."""
    if fault.status.injected_at or (is_finished(fault) and not should_retry(fault)):
        return awaits_round(fault) and fault.status.condition("Selected").reason != "BadSchedule"
    return not is_heal_requested(fault)


def advance(fault: FaultResource, now: datetime) -> float | None:
    """Plans the awaited round, or begins it. Returns the seconds to wait; None while the fault is paused.

    Raises Refusal for an invalid schedule.
    """
    due = _compute_due_time(fault, now)
    if fault.spec.paused:
        fault.status.next_at = None
        return None
    if due > now:
        fault.status.next_at = format_time(due)
        return (due - now).total_seconds()
    before = fault.status
    finished = [Round.model_validate(before.wire())] if before.round else []
    fault.status = type(before)(
        round=(before.round or 0) + 1,
        round_started_at=format_time(now),
        rounds=[*before.rounds, *finished][-MAX_ROUNDS:],
        seed=None if before.seed is None else before.seed + 1,
    )
    return 0.0


def _compute_due_time(fault: FaultResource, now: datetime) -> datetime:
    """Returns when the next round begins: as planned unless missed, else by the gap and the schedule."""
    spec = fault.spec
    status = fault.status
    if status.next_at and now - parse_time(status.next_at) <= STARTING_DEADLINE:
        return parse_time(status.next_at)
    earliest = now
    if spec.repeat is not None and status.round:
        ended = parse_time(status.healed_at) if status.healed_at else now
        earliest = max(now, ended + timedelta(milliseconds=spec.repeat.gap.ms))
    if spec.schedule is None:
        return earliest
    created = fault.metadata.creation_timestamp
    return compute_next_time(spec.schedule, earliest, parse_time(created) if created else now)
