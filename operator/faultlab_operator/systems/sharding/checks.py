"""Checks a ShardedStore's invariant against its nodes' events: no key range has two owners.

A place passes from one group of nodes to another in a fixed order: the one says `Gave`, then the other says
`Took`. Who leads a group says so when it applies that entry of the group's log: late or again, where it has
just come to lead, and never, where it dies first. So silence proves something only of who led all the time
and lived on, and who was first is only believed where clocks, order of hearing and time of leading agree.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import combinations, pairwise
from typing import Any, Final, NamedTuple

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.sharding import GroupLed, Handover, LoadPicture
from faultlab.contract.run import RunEvent
from faultlab_operator.systems.checks import CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage

END: Final = b"\xff" * 4096
"""Behind every key."""

STALE: Final = 3
"""Pictures, one a second, after which a node that is still in them was alive."""


class _Report(NamedTuple):
    """One `Took` or `Gave`."""

    event: RunEvent
    handover: Handover
    led: RunEvent | None
    """The event with which the reporting node became the group's leader; None if that was long before."""

    @property
    def took(self) -> bool:
        return self.event.type == "Took"

    def surely_before(self, other: "_Report") -> bool:
        """Whether the other handover happened after this one was reported. A handover may predate its
        reporter's leadership, unless that is the group's first leader."""
        led = other.led
        is_new = led is None or led.term == 1 or not _is_before(self.event, led)
        return is_new and _is_before(self.event, other.event)


class _Tenure(NamedTuple):
    """One group has owned a place from its first sign to its last; these may be the same."""

    first: _Report
    last: _Report


class _Lives:
    """Tracks which node led each group, and when it last reported."""

    def __init__(self, events: Sequence[RunEvent]) -> None:
        self._last_event_at = {event.incarnation: event.wall_time for event in events}
        self._latest_life = {event.subject: event.incarnation for event in events}
        self._sampled: dict[str, list[str]] = {}
        """The times at which the directory's leader knew each node's load; it forgets within STALE
        samples."""
        for event, picture in with_facts(events, LoadPicture):
            for node in picture.nodes:
                self._sampled.setdefault(node, []).append(event.wall_time)
        self._begun = {event.index: event.wall_time for event in events if event.type == "MoveBegun"}
        self._led: dict[int, list[RunEvent]] = {}
        for event, led in with_facts(events, GroupLed):
            self._led.setdefault(led.group, []).append(event)

    def would_have_reported(self, group: int, taken: _Report) -> bool:
        """Whether the group had a leader from before the move until after the places were taken, so that its
        `Gave` would have been recorded."""
        at = taken.event.wall_time
        led = [event for event in self._led.get(group, ()) if event.wall_time < at]
        begun = self._begun.get(taken.handover.move)
        if begun is None or not led:
            return False
        leader = max(led, key=lambda event: event.wall_time)
        return leader.wall_time < begun and self._lived_on(leader, at)

    def _lived_on(self, leader: RunEvent, at: str) -> bool:
        if self._last_event_at[leader.incarnation] > at:
            return True
        later = sum(seen > at for seen in self._sampled.get(str(leader.subject), ()))
        return later > STALE and self._latest_life[leader.subject] == leader.incarnation


def single_owner(events: Sequence[RunEvent]) -> CheckOutcome:
    """Two groups that owned one place at the same time."""
    reports, lives = _handovers(events), _Lives(events)
    for group in _by_place(reports):
        odd = next((two for two in combinations(group, 2) if _at_odds(*two)), None)
        found = odd or _overlap(group) or _never_given(group, lives)
        if found is not None:
            proof, clause = [each.event for each in found], "range of keys belonged to two groups at once"
            onset_ns = max(event.time_ns or 0 for event in proof)
            damage = counted_damage(1, clause, clause, [onset_ns], at_least=True)
            return CheckOutcome(len(reports), Violation(_describe(*found), proof, damage))
    return CheckOutcome(len(reports))


def _handovers(events: Sequence[RunEvent]) -> list[_Report]:
    """Returns the handovers in time order, without duplicates."""
    leads: dict[tuple[str | None, int], RunEvent] = {}
    reports: dict[tuple[Any, ...], _Report] = {}
    for event in events:
        if election := facts_of(event, GroupLed):
            leads[event.subject, election.group] = event
        elif handover := facts_of(event, Handover):
            led = leads.get((event.subject, handover.group))
            same = event.type, handover.move, handover.group, handover.places
            if same not in reports or event.wall_time < reports[same].event.wall_time:
                reports[same] = _Report(event, handover, led)
    return sorted(reports.values(), key=lambda each: each.event.wall_time)


def _is_before(one: RunEvent, other: RunEvent) -> bool:
    return one.id < other.id and one.wall_time < other.wall_time


def _by_place(reports: Sequence[_Report]) -> Iterator[list[_Report]]:
    """Yields the reports about each key range, once for all ranges with the same reports."""
    places = [
        [
            (bytes.fromhex(start), END if end is None else bytes.fromhex(end))
            for start, end in each.handover.places
        ]
        for each in reports
    ]
    cuts = sorted({cut for own in places for place in own for cut in place})
    by_cut: list[list[int]] = [[] for _ in cuts]
    for number, own in enumerate(places):
        for start, end in own:
            for cut in range(bisect_left(cuts, start), bisect_left(cuts, end)):
                by_cut[cut].append(number)
    for numbers in dict.fromkeys(map(tuple, by_cut)):
        yield [reports[number] for number in numbers]


def _at_odds(one: _Report, other: _Report) -> bool:
    """Two groups have taken what only one of them can get by a move, or the one before the other gave."""
    if one.handover.move != other.handover.move or one.handover.group == other.handover.group:
        return False
    if one.took and other.took:
        return True
    took, gave = (one, other) if one.took else (other, one)
    return took.took and not gave.took and took.surely_before(gave)


def _overlap(reports: Sequence[_Report]) -> tuple[_Report, _Report] | None:
    """Signs of two groups' ownership of which the one falls into the other's time."""
    tenures = _tenures(reports)
    for one, other in combinations(tenures, 2):
        if one.first.handover.group != other.first.handover.group and (
            one.first.surely_before(other.last) and other.first.surely_before(one.last)
        ):
            return one.first, other.first
    return None


def _never_given(reports: Sequence[_Report], lives: _Lives) -> tuple[_Report, _Report] | None:
    """Two groups of which the second took what the first still had."""
    gave = {(each.handover.move, each.handover.group) for each in reports if not each.took}
    for owner, taken in pairwise(each for each in reports if each.took):
        group, move = owner.handover.group, taken.handover.move
        if (
            group != taken.handover.group
            and (move, group) not in gave
            and lives.would_have_reported(group, taken)
        ):
            return owner, taken
    return None


def _tenures(reports: Sequence[_Report]) -> list[_Tenure]:
    ended, under_way = list[_Tenure](), dict[int, _Report]()
    for each in reports:
        group = each.handover.group
        if each.took:
            before = under_way.pop(group, None)
            if before is not None:  # it gave the range away at an unknown time
                ended.append(_Tenure(before, before))
            under_way[group] = each
        else:
            ended.append(_Tenure(under_way.pop(group, each), each))
    return [*ended, *(_Tenure(took, took) for took in under_way.values())]


def _describe(one: _Report, other: _Report) -> str:
    groups = " and ".join(
        f"group {each.handover.group} (shard {each.handover.shard}, reported by {each.event.subject})"
        for each in (one, other)
    )
    return f"keys were owned twice, by {groups}"
