"""Shows each lock's holders and totals in the web UI. Pure."""

from collections.abc import Iterable, Mapping
from itertools import chain
from typing import Any, Final

import msgspec

from faultlab.contract.locks import HOLDERS, LEASES, TIMELINE, parse_tenure_owner
from faultlab.contract.run import MemberView
from faultlab.contract.web_ui import Hold, Holds
from faultlab.contract.web_ui.drawing import Drawing
from faultlab.contract.web_ui.locks import LockTimeline
from faultlab_operator.systems.locks.resource import LockComparisonStatus
from faultlab_operator.systems.locks.status import LocksStatus, compute_totals

DRAWING: Final = Drawing(
    picture="locks",
    layout="rows",
    help=(
        "Only one client at a time may hold a lock. Each row is one way to build such a lock. The "
        "client named holder is the one that faults aim at, and the other clients compete with it. The "
        "chart shows who had each lock in the last seconds, and the table has the totals.",
        "A lock is a lease: it runs out unless its holder renews it. A holder that stalls past its lease may "
        "still write, after another client has taken the lock. No lock can prevent this late write.",
        "A fencing token is a number that grows with each holder. The storage refuses a write whose token "
        "is lower than one that it has seen. Without a token, it has to accept the late write.",
        "Two holders at once, each with a valid lease, is a failure of the lock itself. The guard, which "
        "stands for the storage, reports both kinds of failure.",
    ),
)


def build_holder_views(
    system: str, at_ms: int, views: Mapping[str, MemberView], raw_status: Mapping[str, Any]
) -> tuple[Holds, ...]:
    """Returns the locks' current holders and last seconds, as the guard reports them, and their totals.

    The clients' own statuses are not used. Clients are polled one by one, so they can show two holders where
    a lock merely changed hands, and a paused client's last status outlives its lease.
    """
    statuses = (view.status for view in views.values() if view.reachable)
    guard = next((status for status in statuses if isinstance(status, LocksStatus) and status.shows), None)
    sections = {} if guard is None else guard.shows
    holders: list[Hold] = []
    for lock, section in sections.items():
        for name, token in section.get(HOLDERS, {}).items():
            holders.append(Hold(lock, *parse_tenure_owner(name), token, section.get(LEASES, {}).get(name)))
    status = LockComparisonStatus.model_validate(raw_status)
    totals = {entry.type: compute_totals(status, entry.type, guard) for entry in status.backends}
    return (Holds(at_ms, system, tuple(holders), _merge_timelines(sections.values()), totals),)


def _merge_timelines(sections: Iterable[Mapping[str, Any]]) -> LockTimeline | None:
    """Returns one timeline of all locks, or None if the guard reports none."""
    timelines = [
        msgspec.convert(section[TIMELINE], LockTimeline) for section in sections if TIMELINE in section
    ]
    if not timelines:
        return None
    return LockTimeline(
        timelines[0].since_ms,
        tuple(chain.from_iterable(timeline.tenures for timeline in timelines)),
        tuple(chain.from_iterable(timeline.outages for timeline in timelines)),
    )
