"""Extends a scenario's fault beyond its duration, until the scenario releases it or a limit is reached.

The fault is created with the permission, and the scenario withdraws it. So a stalled machine can make a
fault longer but never too short, and an extended fault still ends by itself.
"""

from datetime import datetime, timedelta
from math import ceil
from typing import Final

from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.resources.duration import Duration

EXTEND_UP_TO: Final = "faultlab.dev/extend-up-to"
"""The annotation with the limit. A scenario removes it once the fault has met enough operations."""
MAX_EXTENDED: Final = Duration("1h")
"""The limit of `extendUpTo`, and of any fault's duration."""


def get_extension_limit(fault: FaultResource) -> Duration | None:
    """Returns the duration to which the fault may be extended, or None if it must end as written."""
    if fault.scenario is None:
        return None
    try:
        limit = Duration(fault.metadata.annotations[EXTEND_UP_TO])
    except KeyError, ValueError:
        return None
    return limit if fault.spec.duration.ms < limit.ms <= MAX_EXTENDED.ms else None


def may_go_on(fault: FaultResource, now: datetime) -> bool:
    """Returns whether the fault is injected, has not been released, and is within its limit."""
    limit = get_extension_limit(fault)
    injected_at = fault.status.injected_at
    return bool(limit and injected_at and (now - parse_time(injected_at)).total_seconds() < limit.seconds)


def update_extension(fault: FaultResource, now: datetime, *, is_ending: bool) -> bool:
    """Moves the fault's end to its limit when its duration is over, and to the next whole second after its
    release. Returns whether the status has changed.
    """
    status = fault.status
    if not (status.injected_at and status.heals_at):
        return False
    injected_at = parse_time(status.injected_at)
    if may_go_on(fault, now) and not is_ending:
        duration = get_extension_limit(fault) if now >= parse_time(status.heals_at) else None
    elif status.extended_to and now < parse_time(status.heals_at):
        duration = Duration(f"{ceil((now - injected_at).total_seconds())}s")
        duration = duration if duration.ms < status.extended_to.ms else None
    else:
        duration = None
    if duration is None:
        return False
    status.extended_to = duration
    status.heals_at = format_time(injected_at + timedelta(milliseconds=duration.ms))
    return True
