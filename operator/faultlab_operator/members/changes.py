"""Derives events from the polled status of a member that reports none itself.

An external server has no event stream. Consecutive statuses are compared, and differences become the standard
leadership events, with the server's own role names. Changes that revert between two polls are missed. Pure:
times come with the statuses.
"""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.facts.common import ShardElection
from faultlab.contract.member import MemberEvent, MemberStatus, Weight
from faultlab_operator.core.clock import parse_rfc3339, rfc3339

START_TOLERANCE: Final = timedelta(seconds=2)
"""Some servers give their uptime in whole seconds, so their start time varies a little from poll to poll.
Only a start that is later by more than this is a restart."""


class _Change(NamedTuple):
    type: str
    description: str
    """The text that follows the member's name."""
    weight: Weight = "news"


class Changes:
    """Derives events from the successive statuses of one member at one address."""

    def __init__(self) -> None:
        self._last: MemberStatus | None = None
        self._started: datetime | None = None
        """When the process that answered last had started; None if that is unknown."""
        self._incarnation = ""
        self._next_id = 1

    def since(self, status: MemberStatus, now: datetime, monotonic_ns: int) -> list[MemberEvent]:
        """Returns the events that explain the change from the previous status to `status`, which came at
        `now`.
        """
        if _term_lags(self._last, status):
            return []
        before, self._last = self._last, status
        started = _moment(status.started_at)
        restarted = (
            started is not None and self._started is not None and started > self._started + START_TOLERANCE
        )
        timed_changes: list[tuple[_Change, datetime]] = []
        if before is None or restarted:
            self._started, self._next_id = started, 1
            self._incarnation = rfc3339(started or now)
            if restarted:
                description = "started again"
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
        timed_changes += [(change, now) for change in _between(before, status)]
        return [self._event(status, change, at, monotonic_ns) for change, at in timed_changes]

    def _event(self, status: MemberStatus, change: _Change, at: datetime, monotonic_ns: int) -> MemberEvent:
        number, self._next_id = self._next_id, self._next_id + 1
        return MemberEvent(
            id=number,
            member=status.member,
            type=change.type,
            term=status.term,
            wall_time=rfc3339(at),
            monotonic_ns=monotonic_ns,
            incarnation=self._incarnation,
            role=status.role,
            leader=status.leader,
            message=f"{status.member} {change.description}",
            detail=status.shard,
            weight=change.weight,
            facts=ShardElection(status.shard).as_json()
            if status.shard and change.type in ShardElection.EVENTS
            else None,
        )


def present(status: MemberStatus, now: datetime) -> list[MemberEvent]:
    """Returns events for a member's current state, for a subscriber that starts `now` without history.

    Their `incarnation` is empty, because the member itself may still report the same events.
    """
    events = Changes().since(status, now, 0)
    return [msgspec.structs.replace(event, incarnation="") for event in events[1:] or events]


def _term_lags(before: MemberStatus | None, after: MemberStatus) -> bool:
    """Returns whether a new etcd leader still shows the old term, that of its last applied entry."""
    if before is None or after.term is None:
        return False
    return after.leads and not before.leads and after.term == before.term and after.system == "etcd"


def _between(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    """Returns the changes between two statuses. `before` is None for the first status of a process."""
    if not after.leads:
        return _changes_of_follower(before, after)
    if after.shard:
        return _changes_of_shard_leader(before, after)
    return _changes_of_leader(before, after)


def _changes_of_shard_leader(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    if before is None or not before.leads or before.shard != after.shard:
        # Only a detail, because the judge takes any other election for that of the whole system's leader.
        yield _Change("LeaderElected", f"leads {after.shard}", "detail")
    if before is not None and not before.leads:
        yield _Change("ShardTakenOver", f"is now the {after.role} of {after.shard}")


def _changes_of_leader(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    if before is not None and before.leads and before.term == after.term:
        return
    adverb = "" if before is None else " now"
    leads = f"is{adverb} the {after.role}" if after.role else f"leads{adverb}"
    yield _Change("LeaderElected", leads + _in_term(after))


def _changes_of_follower(before: MemberStatus | None, after: MemberStatus) -> Iterator[_Change]:
    if before is not None:
        if before.leads:
            role_clause = f": it is {_one(after.role)} now" if after.role else ""
            yield _Change(
                "RoleChanged" if after.leader else "LeaderLost", f"does not lead any more{role_clause}"
            )
        elif before.leader and not after.leader:
            yield _Change("LeaderLost", f"lost its leader {before.leader}")
        elif after.role and after.role != before.role:
            yield _Change("RoleChanged", f"is now {_one(after.role)}", "detail")
    if after.leader and (before is None or (before.leader, before.term) != (after.leader, after.term)):
        yield _Change("LeaderKnown", f"follows {after.leader}{_in_term(after)}", "detail")


def _in_term(status: MemberStatus) -> str:
    return "" if status.term is None else f" in term {status.term}"


def _one(role: str) -> str:
    return f"an {role}" if role[0] in "aeiou" else f"a {role}"


def _moment(text: str) -> datetime | None:
    try:
        return parse_rfc3339(text).astimezone(UTC)
    except ValueError:
        return None
