"""Sentences about who led during a fault and after it, from the members' own events."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import Campaign
from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.leadership import LeadershipPeriod, find_leader_at
from faultlab_operator.systems.contract import Sentence

POLLING_DELAY_NS: Final = 550 * NS_PER_MS
"""How late polling may date a change of leader.

The load polls a user's client every 200 ms, the operator polls the load every 250 ms, and it compares each
member's status every 100 ms.
"""


@dataclass(frozen=True)
class LeadershipNarrator:
    """Describes who led one system, from the start of a fault to the start of the next."""

    fault: FaultRecord
    reachability: Reachability
    window: Window
    """The time from the fault's start until it ends or the next one begins."""
    until_ns: int
    """When the next fault begins or the run ends."""
    ending: str
    """The event that closes the window, as in `the fault ended`."""
    periods: Sequence[LeadershipPeriod]
    events: Sequence[RunEvent]
    title: str
    """The system's word for its leader."""
    lacks_pre_vote: bool
    decides_by_majority: bool

    @cached_property
    def old_leader(self) -> LeadershipPeriod | None:
        """The leadership period that was current when the fault began."""
        return find_leader_at(self.periods, self.window.start_ns)

    @cached_property
    def elected(self) -> list[LeadershipPeriod]:
        """The leadership periods that began during the fault."""
        return [
            period for period in self.periods if self.window.start_ns < period.start_ns <= self.window.end_ns
        ]

    @cached_property
    def elected_later(self) -> LeadershipPeriod | None:
        """The first leadership period that began after the fault and before the next one."""
        return next(
            (period for period in self.periods if self.window.end_ns < period.start_ns < self.until_ns), None
        )

    def describe_takeover(self) -> str:
        """Describes the first election during the fault in a clause. Empty if there was none."""
        if not self.elected:
            return ""
        new = self.elected[0]
        if self.old_leader is None:
            action = f"became {self.title}"
        elif self.old_leader.leader == new.leader:
            action = f"became {self.title} again"
        else:
            action = f"took over from {self.old_leader.leader} as {self.title}"
        return f"{new.leader} {action} {self._format_since_start(new.start_ns)}"

    def describe_during_fault(self) -> Iterator[Sentence]:
        """Yields sentences on who had a majority, who was elected, and what became of the old leader."""
        start_ns = self.window.start_ns
        end_ns = self.window.end_ns
        old = self.old_leader
        yield from (Sentence(start_ns, text) for text in self._describe_situation())
        if self.elected:
            new = self.elected[0]
            majority = self._needs_majority and self.reachability.can_lead(new.leader)
            yield Sentence(
                new.start_ns,
                f"{self.describe_takeover()}.{f' {self._describe_reach(new.leader)}.' if majority else ''}",
            )
            if len(self.elected) > 1:
                more = format_count(len(self.elected) - 1, "more election")
                yield Sentence(self.elected[1].start_ns, f"{more} followed before {self.ending}.")
        elif old is not None and old.contains(end_ns) and not self._is_disabled(old):
            yield Sentence(start_ns, f"{old.leader} remained {self.title}.")
        elif self.periods:
            yield Sentence(end_ns, f"No new {self.title} was elected before {self.ending}.")
        if old is not None:
            yield from self._describe_old_leader(old)

    def describe_after_fault(self) -> Iterator[Sentence]:
        """Yields sentences on who was elected after the heal, or else on who learned of the leader.

        Applies only to a fault that ended before the next began.
        """
        healed_ns = self.window.end_ns
        new = self.elected_later
        leader = find_leader_at(self.periods, healed_ns - 1)
        if new is not None:
            if leader is not None:
                yield from self._describe_disruption(leader)
            again = " again" if leader is not None and new.leader == leader.leader else ""
            when = format_duration(new.start_ns - healed_ns)
            yield Sentence(
                new.start_ns, f"{new.leader} became {self.title}{again} {when} after the fault ended."
            )
        elif leader is not None:
            learned: dict[str, int] = {}
            for event in self.events:
                is_known = event.type == "LeaderKnown" and event.leader == leader.leader
                if is_known and event.time_ns is not None and healed_ns <= event.time_ns < self.until_ns:
                    learned.setdefault(str(event.subject), event.time_ns)
            if learned:
                last_ns = max(learned.values())
                yield Sentence(
                    last_ns,
                    f"Within {format_duration(last_ns - healed_ns)} of the fault's end, "
                    f"{join_names(sorted(learned))} learned that {leader.leader} was the {self.title}.",
                )

    @property
    def _needs_majority(self) -> bool:
        """Whether the fault is a partition, and a majority of these members decides."""
        has_terms = not self.periods or any(period.term is not None for period in self.periods)
        return not self.reachability.is_fully_connected and self.reachability.needs_majority and has_terms

    def _is_disabled(self, period: LeadershipPeriod) -> bool:
        """Returns whether the fault stopped this leader, or cut it off from a majority."""
        if self.fault.action:
            return period.leader in self.fault.onsets
        return self._needs_majority and not self.reachability.can_lead(period.leader)

    def _format_since_start(self, time_ns: int) -> str:
        """Returns the time as a phrase such as "2 s after the fault began"."""
        return f"{format_duration(time_ns - self.window.start_ns)} after the fault began"

    def _describe_reach(self, member: str) -> str:
        """Returns a clause that says how many of the voters the member could reach."""
        votes = self.reachability.count_votes(member)
        total = len(self.reachability.voters)
        return f"{member} could reach {votes} of the {total} members, counting itself"

    def _describe_situation(self) -> Iterator[str]:
        """Yields at most one sentence on who could reach a majority or, if none is needed, on who led."""
        reachability = self.reachability
        old = self.old_leader
        groups = self.reachability.find_groups()
        subject = "every decision" if self.decides_by_majority else "electing a leader"
        total = len(reachability.voters)
        needed = f"{subject} needs a majority of {reachability.quorum}"
        if not self._needs_majority:
            if old is not None and not self.elected and self._is_disabled(old):
                yield f"{old.leader} was the {self.title}."
        elif not self.periods:
            if groups is not None:
                sides = [f"{reachability.count_votes(side[0])} on the side of {side[0]}" for side in groups]
                yield f"Of the {total} votes, there were {join_names(sides)}; {needed}."
        elif not any(reachability.can_lead(member) for member in reachability.members):
            yield f"No member could reach enough of the others: {needed}."
        elif old is not None:
            yield f"The {self.title} {self._describe_reach(old.leader)}; {needed}."

    def _describe_old_leader(self, old: LeadershipPeriod) -> Iterator[Sentence]:
        """Yields when the old leader stepped down, or that it did not, if it was disabled or replaced."""
        kills_process = self.fault.may_kill or self.fault.restart_cause or self.fault.replacement
        if kills_process and old.leader in self.fault.onsets:
            return  # A dead process reports no end of its leadership, and believes nothing.
        new = self.elected[0] if self.elected else None
        stayed = (
            "never stepped down"
            if old.end_ns is None
            else f"did not step down until {format_history_time(old.end_ns)}"
        )
        if self._needs_majority and self._is_disabled(old):
            if old.end_ns is not None and old.end_ns <= self.window.end_ns:
                yield Sentence(
                    old.end_ns, f"{old.leader} stepped down {self._format_since_start(old.end_ns)}."
                )
            else:
                text = f"{old.leader} had no majority, but had not stepped down when {self.ending}."
                yield Sentence(self.window.end_ns, text)
        elif new is not None and new.leader != old.leader and _has_outlasted(old, new):
            if old.term is None and not self.reachability.is_fully_connected:
                text = f"There were now two leaders: {old.leader} {stayed}."
                yield Sentence(new.start_ns, text)
            else:
                yield Sentence(old.end_ns or self.until_ns, f"{old.leader} {stayed}.")

    def _describe_disruption(self, leader: LeadershipPeriod) -> Iterator[Sentence]:
        """Yields a sentence if a healthy leader stepped down for a returning member's higher term.

        A leader that handed over of its own accord gets a sentence too.
        """
        term = leader.ended_by_term
        if term is None or leader.end_ns is None or not self._needs_majority or self._is_disabled(leader):
            return
        campaigns = [event for event in self.events if event.type == "ElectionStarted" and event.term == term]
        if any(campaign.kind == "transfer" for _, campaign in with_facts(campaigns, Campaign)):
            yield Sentence(leader.end_ns, f"{leader.leader} then handed over of its own accord.")
            return
        candidate = campaigns[0].subject if campaigns else None
        if candidate in self.reachability.list_connected(leader.leader):
            return
        advice = " preVote: true prevents that." if self.lacks_pre_vote else ""
        yield Sentence(
            leader.end_ns,
            f"{leader.leader} still had a majority, but had to step down after the fault ended: "
            f"{candidate or 'another member'} had called an election and came back with a higher term "
            f"({term}), which every member must accept.{advice}",
        )


def _has_outlasted(old: LeadershipPeriod, new: LeadershipPeriod) -> bool:
    """Returns whether the old leader measurably still led after the new one began.

    Leaders without terms are polled, so their end may be dated late.
    """
    return old.contains(new.start_ns + (POLLING_DELAY_NS if old.term is None else 0))
