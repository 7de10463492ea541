"""Derives leadership periods from the members' own events. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from faultlab.contract.run import RunEvent


@dataclass(frozen=True)
class LeadershipPeriod:
    """One member's period as leader. Times in nanoseconds on the history's clock."""

    leader: str
    term: int | None
    """None where leaders have no terms."""
    start_ns: int
    end_ns: int | None
    """When it stepped down; None if it never reported that."""
    ended_by_term: int | None = None
    """The later term that the leader learnt of. None if it stopped by itself or died."""

    def contains(self, time_ns: int) -> bool:
        """Returns whether the member led at this time. The end is exclusive, and None means no end."""
        return self.start_ns <= time_ns and (self.end_ns is None or time_ns < self.end_ns)


def find_leadership_periods(events: Iterable[RunEvent], members: Sequence[str]) -> list[LeadershipPeriod]:
    """Returns the members' leadership periods, ordered by start.

    Each lasts from an election until the leader's own events end it, and has no `end_ns` if they never do.
    """
    closed_periods: list[LeadershipPeriod] = []
    open_periods: dict[str, LeadershipPeriod] = {}
    member_events = [event for event in events if event.source == "member" and event.subject in members]
    for event in sorted(member_events, key=lambda event: event.time_ns or 0):
        if event.time_ns is None or event.subject is None:
            continue
        period = open_periods.get(event.subject)
        if period is not None and _ends_leadership(event):
            del open_periods[event.subject]
            is_later_term = event.term is not None and period.term is not None and event.term > period.term
            ended_by = event.term if is_later_term else None
            closed_periods.append(replace(period, end_ns=event.time_ns, ended_by_term=ended_by))
        if is_election(event):
            open_periods[event.subject] = LeadershipPeriod(event.subject, event.term, event.time_ns, None)
    return sorted(
        [*closed_periods, *open_periods.values()], key=lambda period: (period.start_ns, period.term or 0)
    )


def is_election(event: RunEvent) -> bool:
    """Returns whether the event says that a member became leader.

    Competing proposers report their wins as details, which do not count.
    """
    return event.type == "LeaderElected" and event.weight != "detail"


def _ends_leadership(event: RunEvent) -> bool:
    """Returns whether a leader that emits this event no longer leads, or no longer in the same term."""
    if event.type == "RoleChanged":
        return event.role != "leader" and event.leader != event.subject
    return event.type in ("Started", "LeaderLost", "LeaderElected")


def find_leader_at(periods: Sequence[LeadershipPeriod], time_ns: int) -> LeadershipPeriod | None:
    """Returns the leader at that time: the claimant with the highest term, or else the last elected."""
    current = [period for period in periods if period.contains(time_ns)]
    return max(current, key=lambda period: (period.term or 0, period.start_ns), default=None)
