"""Derives events from the polled status of a member that reports none itself.

An external server has no event stream. Consecutive statuses are compared, and differences become the standard
leadership events, with the server's own role names. Changes that revert between two polls are missed. Pure:
times come with the statuses.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.facts.common import ShardElection
from faultlab.contract.member import MemberEvent, MemberStatus, Weight
from faultlab_operator.common.times import format_time, parse_time

START_TOLERANCE: Final = timedelta(seconds=2)
"""Some servers give their uptime in whole seconds, so their start time varies a little from poll to poll.
Only a start that is later by more than this is a restart."""


class _Change(NamedTuple):
    type: str
    description: str
    """The text that follows the member's name."""
    weight: Weight = "news"


class ChangeDetector:
    """Derives events from the successive statuses of one member at one address."""

    def __init__(self) -> None:
        self._last: MemberStatus | None = None
        self._started: datetime | None = None
        """When the process that answered last had started; None if that is unknown."""
        self._incarnation = ""
        self._next_id = 1

    def derive_events(self, status: MemberStatus, now: datetime, monotonic_ns: int) -> list[MemberEvent]:
        """Returns the events that explain the change from the previous status, and remembers `status`.

        `now` is when the status came. The first status and a restart give a Started event. A status with a
        stale term is ignored.
        """
        if _has_stale_term(self._last, status):
            return []
        before = self._last
        self._last = status
        started = _parse_time_or_none(status.started_at)
        restarted = (
            started is not None and self._started is not None and started > self._started + START_TOLERANCE
        )
        timed_changes: list[tuple[_Change, datetime]] = []
        if before is None or restarted:
            self._started = started
            self._next_id = 1
            self._incarnation = format_time(started or now)
            if restarted:
                # A status without a role was read from the pod, and a fault may keep its container paused.
                description = "started again" if status.role else "has a new container"
            else:
                description = f"runs as {status.role}" if status.role else "runs"
            at = started or now
            if restarted and not at.microsecond:
                # Kubernetes drops the fraction of a second, which would put a restart before its cause.
                at += timedelta(seconds=1)
            timed_changes.append(
                (_Change("Started", description, "news" if restarted else "detail"), min(at, now))
            )
            before = None
        timed_changes += [(change, now) for change in _diff_statuses(before, status)]
        return [self._build_event(status, change, at, monotonic_ns) for change, at in timed_changes]

    def _build_event(
        self, status: MemberStatus, change: _Change, at: datetime, monotonic_ns: int
    ) -> MemberEvent:
        """Returns the event for a change, with the next id and the role, term and leader of the status."""
        number = self._next_id
        self._next_id = self._next_id + 1
        return MemberEvent(
            id=number,
            member=status.member,
            type=change.type,
            term=status.term,
            wall_time=format_time(at),
            monotonic_ns=monotonic_ns,
            incarnation=self._incarnation,
            role=status.role,
            leader=status.leader,
            message=f"{status.member} {change.description}",
            weight=change.weight,
            facts=ShardElection(status.shard).as_json()
            if status.shard and change.type in ShardElection.EVENTS
            else None,
        )


def derive_initial_events(status: MemberStatus, now: datetime) -> list[MemberEvent]:
    """Returns events for a member's current state, for a subscriber that starts `now` without history.

    Their `incarnation` is empty, because the member itself may still report the same events.
    """
    events = ChangeDetector().derive_events(status, now, 0)
    return [msgspec.structs.replace(event, incarnation="") for event in events[1:] or events]


def _has_stale_term(before: MemberStatus | None, after: MemberStatus) -> bool:
    """Returns whether a new etcd leader still shows the old term, that of its last applied entry."""
    if before is None or after.term is None:
        return False
    return after.leads and not before.leads and after.term == before.term and after.system == "etcd"


def _diff_statuses(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    """Returns the events, such as a change of leader, that explain two successive statuses of a member.

    `before` is None for the first status of a process.
    """
    if not after.leads:
        return _diff_follower(before, after)
    if after.shard:
        return _diff_shard_leader(before, after)
    return _diff_leader(before, after)


def _diff_shard_leader(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    """Yields LeaderElected if a member newly leads its shard, and ShardTakenOver if it followed before."""
    if before is None or not before.leads or before.shard != after.shard:
        # Only a detail, because the judge takes any other election for that of the whole system's leader.
        yield _Change("LeaderElected", f"leads {after.shard}", "detail")
    if before is not None and not before.leads:
        yield _Change("ShardTakenOver", f"is now the {after.role} of {after.shard}")


def _diff_leader(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    """Yields LeaderElected for a member that leads, unless it already led in the same term."""
    if before is not None and before.leads and before.term == after.term:
        return
    adverb = "" if before is None else " now"
    leads = f"is{adverb} the {after.role}" if after.role else f"leads{adverb}"
    yield _Change("LeaderElected", leads + _format_term_suffix(after))


def _diff_follower(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    """Yields the changes of a follower: a lost leadership or leader, a new role or leader."""
    if before is not None:
        if before.leads:
            role_clause = f": it is {_add_article(after.role)} now" if after.role else ""
            yield _Change(
                "RoleChanged" if after.leader else "LeaderLost", f"does not lead any more{role_clause}"
            )
        elif before.leader and not after.leader:
            yield _Change("LeaderLost", f"lost its leader {before.leader}")
        elif after.role and after.role != before.role:
            yield _Change("RoleChanged", f"is now {_add_article(after.role)}", "detail")
    if after.leader and (before is None or (before.leader, before.term) != (after.leader, after.term)):
        yield _Change("LeaderKnown", f"follows {after.leader}{_format_term_suffix(after)}", "detail")


def _format_term_suffix(status: MemberStatus) -> str:
    """Returns ` in term N`, or an empty string if the status has no term."""
    return "" if status.term is None else f" in term {status.term}"


def _add_article(role: str) -> str:
    """Returns the role with `a` or `an` before it."""
    return f"an {role}" if role[0] in "aeiou" else f"a {role}"


def _parse_time_or_none(text: str) -> datetime | None:
    try:
        return parse_time(text)
    except ValueError:
        return None
