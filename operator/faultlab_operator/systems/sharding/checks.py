"""Checks a ShardedStore's invariant against its nodes' events: no key range has two owners.

A range passes from one group of nodes to another in a fixed order: the source reports `Gave`, then the target
reports `Took`. A group's leader reports when it applies that entry of the group's log. A new leader may
report it late or again, and a leader that dies first never does.

So a missing report proves something only if one node led all the time and stayed alive. And the order of two
reports is believed only if the clocks, the order of arrival and the times of leadership agree.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import combinations, pairwise
from typing import Any, Final, NamedTuple

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.sharding import GroupLed, Handover, LoadSample
from faultlab.contract.run import RunEvent
from faultlab_operator.systems.checks import CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage

END: Final = b"\xff" * 4096
"""A token that sorts after every key's."""

MAX_STALE_SNAPSHOTS: Final = 3
"""A dead node stays in this many load snapshots at most, which come once a second."""


class _HandoverReport(NamedTuple):
    """One `Took` or `Gave` event."""

    event: RunEvent
    handover: Handover
    leader_event: RunEvent | None
    """The event with which the reporting node became the group's leader; None if that was long before."""

    @property
    def took(self) -> bool:
        """Whether the group took the ranges, as opposed to giving them away."""
        return self.event.type == "Took"

    def is_surely_before(self, other: _HandoverReport) -> bool:
        """Returns whether the other handover certainly happened after this one was reported.

        A handover may predate its reporter's leadership, unless the reporter is the group's first leader.
        """
        led = other.leader_event
        is_new = led is None or led.term == 1 or not _is_before(self.event, led)
        return is_new and _is_before(self.event, other.event)


class _Tenure(NamedTuple):
    """The first and last report that show one group owning a range. They may be the same report."""

    first: _HandoverReport
    last: _HandoverReport


class _Liveness:
    """Tracks which node led each group, and when it last reported."""

    def __init__(self, events: Sequence[RunEvent]) -> None:
        self._last_event_at = {event.incarnation: event.wall_time for event in events}
        self._latest_incarnation = {event.subject: event.incarnation for event in events}
        self._sampled: dict[str, list[str]] = {}
        """The times of the load snapshots in which each node appeared."""
        for event, snapshot in with_facts(events, LoadSample):
            for node in snapshot.nodes:
                self._sampled.setdefault(node, []).append(event.wall_time)
        self._move_begun_at = {event.index: event.wall_time for event in events if event.type == "MoveBegun"}
        self._elections_by_group: dict[int, list[RunEvent]] = {}
        for event, led in with_facts(events, GroupLed):
            self._elections_by_group.setdefault(led.group, []).append(event)

    def would_have_reported(self, group: int, taken: _HandoverReport) -> bool:
        """Returns whether the group's `Gave` would have been recorded if it had happened.

        That is so if one node led the group from before the move until after the ranges were taken.
        """
        at = taken.event.wall_time
        led = [event for event in self._elections_by_group.get(group, ()) if event.wall_time < at]
        begun = self._move_begun_at.get(taken.handover.move)
        if begun is None or not led:
            return False
        leader = max(led, key=lambda event: event.wall_time)
        return leader.wall_time < begun and self._was_alive_after(leader, at)

    def _was_alive_after(self, leader: RunEvent, at: str) -> bool:
        """Returns whether the process that reported `leader` still ran after the wall time `at`, going by its
        later events or the load snapshots.
        """
        if self._last_event_at[leader.incarnation] > at:
            return True
        later = sum(sampled_at > at for sampled_at in self._sampled.get(str(leader.subject), ()))
        return later > MAX_STALE_SNAPSHOTS and self._latest_incarnation[leader.subject] == leader.incarnation


def check_single_owner(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if two groups owned one key range at the same time."""
    reports = _collect_handovers(events)
    liveness = _Liveness(events)
    for range_reports in _group_by_range(reports):
        contradiction = next(
            (pair for pair in combinations(range_reports, 2) if _are_contradictory(*pair)), None
        )
        offending = (
            contradiction
            or _find_overlap(range_reports)
            or _find_taken_without_giving(range_reports, liveness)
        )
        if offending is not None:
            proof = [report.event for report in offending]
            clause = "range of keys belonged to two groups at once"
            onset_ns = max(event.time_ns or 0 for event in proof)
            damage = counted_damage(1, clause, clause, [onset_ns], at_least=True)
            return CheckOutcome(len(reports), Violation(_describe_violation(*offending), proof, damage))
    return CheckOutcome(len(reports))


def _collect_handovers(events: Sequence[RunEvent]) -> list[_HandoverReport]:
    """Returns the handovers in time order, each with its node's last election.

    Of duplicates, the earliest is kept.
    """
    leads: dict[tuple[str | None, int], RunEvent] = {}
    reports: dict[tuple[Any, ...], _HandoverReport] = {}
    for event in events:
        if election := facts_of(event, GroupLed):
            leads[event.subject, election.group] = event
        elif handover := facts_of(event, Handover):
            led = leads.get((event.subject, handover.group))
            identity = event.type, handover.move, handover.group, handover.places
            if identity not in reports or event.wall_time < reports[identity].event.wall_time:
                reports[identity] = _HandoverReport(event, handover, led)
    return sorted(reports.values(), key=lambda report: report.event.wall_time)


def _is_before(first: RunEvent, second: RunEvent) -> bool:
    """Returns whether both the order of arrival and the wall times put `first` before `second`."""
    return first.id < second.id and first.wall_time < second.wall_time


def _group_by_range(reports: Sequence[_HandoverReport]) -> Iterator[list[_HandoverReport]]:
    """Yields the reports about each key range, once for all ranges with the same reports."""
    ranges_by_report = [_decode_ranges(report.handover) for report in reports]
    border_set: set[bytes] = set()
    for ranges in ranges_by_report:
        border_set.update(*ranges)
    borders = sorted(border_set)
    # For the interval that begins at each border, the indexes of the reports that cover it.
    covering: list[list[int]] = [[] for _ in borders]
    for index, ranges in enumerate(ranges_by_report):
        for start, end in ranges:
            for border in range(bisect_left(borders, start), bisect_left(borders, end)):
                covering[border].append(index)
    for indexes in dict.fromkeys(map(tuple, covering)):
        yield [reports[index] for index in indexes]


def _decode_ranges(handover: Handover) -> list[tuple[bytes, bytes]]:
    """Returns the handover's ranges as start and end tokens in bytes, with `END` for an open end."""
    return [
        (bytes.fromhex(start), END if end is None else bytes.fromhex(end)) for start, end in handover.places
    ]


def _are_contradictory(first: _HandoverReport, second: _HandoverReport) -> bool:
    """Returns whether two groups both took the same move's range, or one took it before the other gave it."""
    if first.handover.move != second.handover.move or first.handover.group == second.handover.group:
        return False
    if first.took and second.took:
        return True
    took, gave = (first, second) if first.took else (second, first)
    return took.took and not gave.took and took.is_surely_before(gave)


def _find_overlap(reports: Sequence[_HandoverReport]) -> tuple[_HandoverReport, _HandoverReport] | None:
    """Returns the first reports of two groups whose tenures overlap, or None."""
    tenures = _derive_tenures(reports)
    for tenure, other in combinations(tenures, 2):
        if tenure.first.handover.group != other.first.handover.group and (
            tenure.first.is_surely_before(other.last) and other.first.is_surely_before(tenure.last)
        ):
            return tenure.first, other.first
    return None


def _find_taken_without_giving(
    reports: Sequence[_HandoverReport], liveness: _Liveness
) -> tuple[_HandoverReport, _HandoverReport] | None:
    """Returns two groups' `Took` reports if the second took a range that the first never gave, else None.

    A missing `Gave` counts only if it would surely have been recorded.
    """
    gave = {(report.handover.move, report.handover.group) for report in reports if not report.took}
    for owner, taken in pairwise(report for report in reports if report.took):
        group = owner.handover.group
        move = taken.handover.move
        if (
            group != taken.handover.group
            and (move, group) not in gave
            and liveness.would_have_reported(group, taken)
        ):
            return owner, taken
    return None


def _derive_tenures(reports: Sequence[_HandoverReport]) -> list[_Tenure]:
    """Pairs each group's `Took` with its next `Gave`.

    A report without a partner becomes a tenure of no length.
    """
    ended = list[_Tenure]()
    under_way = dict[int, _HandoverReport]()
    for report in reports:
        group = report.handover.group
        if report.took:
            before = under_way.pop(group, None)
            if before is not None:  # it gave the range away at an unknown time
                ended.append(_Tenure(before, before))
            under_way[group] = report
        else:
            ended.append(_Tenure(under_way.pop(group, report), report))
    return [*ended, *(_Tenure(took, took) for took in under_way.values())]


def _describe_violation(first: _HandoverReport, second: _HandoverReport) -> str:
    """Returns the message that two groups owned the same keys, with their shards and reporting nodes."""
    groups = " and ".join(
        f"group {report.handover.group} (shard {report.handover.shard}, reported by {report.event.subject})"
        for report in (first, second)
    )
    return f"keys were owned twice, by {groups}"
