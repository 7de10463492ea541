"""Ends a fault that could not begin in time, so that it never strikes when nobody expects it any more.

A fault must begin within `STARTING_DEADLINE` of being due. An operator that sees it wait postpones that
deadline in `status.expiresAt`, as it renews a lease. So a fault expires if the operator is away, and no
decision depends on what an operator remembers.
"""

from datetime import datetime, timedelta
from typing import Final

from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.faults.state import (
    EXPIRED,
    STARTING_DEADLINE,
    compute_starting_deadline,
    is_finished,
    should_retry,
)
from faultlab_operator.faults.status_writer import FaultStatusWriter

MAX_REFUSED: Final = timedelta(minutes=5)
"""How long the deadline of a refused fault is postponed: enough for a system that was applied with it."""
_IN_LINE: Final = "Already"
"""How the reason begins if another fault holds the targets. That one ends, so this one may wait for it."""


async def enforce_starting_deadline(fault: FaultResource, write: FaultStatusWriter, now: datetime) -> None:
    """Lets a fault that has yet to begin expire, or postpones its deadline. Saves the status if it does."""
    if not _is_about_to_begin(fault):
        return
    status = fault.status
    deadline = compute_starting_deadline(fault, now)
    is_held_back = fault.spec.paused and not status.is_true("Selected")
    if now >= deadline and not is_held_back:
        await _expire(fault, write, deadline)
    elif deadline - now < STARTING_DEADLINE / 2 and _may_wait(fault, now):
        status.expires_at = format_time(now + STARTING_DEADLINE)
        await write.save()


def _is_about_to_begin(fault: FaultResource) -> bool:
    """Returns whether the fault begins as soon as it can. A schedule's first round has its own time."""
    if fault.spec.dry_run or fault.status.injected_at or (fault.spec.schedule and not fault.status.round):
        return False
    return not is_finished(fault) or should_retry(fault)


def _may_wait(fault: FaultResource, now: datetime) -> bool:
    """Returns False once the fault has been refused for `MAX_REFUSED`, unless it waits for another fault."""
    selected = fault.status.condition("Selected")
    if selected.status != "False" or selected.reason.startswith(_IN_LINE):
        return True
    return now - parse_time(selected.last_transition_time) < MAX_REFUSED


async def _expire(fault: FaultResource, write: FaultStatusWriter, deadline: datetime) -> None:
    """Ends the fault or its round for good, with the cause in its status and in an Event."""
    status = fault.status
    cause = "the operator was away, or its clock is ahead of the API server's"
    if not _may_wait(fault, deadline):
        selected = status.condition("Selected")
        cause = selected.message.removesuffix(write.what_next(selected.reason))
    advice = "" if fault.spec.schedule else write.what_next(EXPIRED)
    message = f"it expired, because it could not begin by {format_time(deadline)}: {cause}{advice}"
    if not status.is_true("Selected"):
        write.condition("Selected", False, EXPIRED, message)
    write.condition("Injected", False, EXPIRED, message)
    status.message = message[:1024]
    await write.save(EXPIRED, message, warning=True)
