"""Reports the failovers of a store whose shards each have a leader and fail over by themselves. Pure."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.common import ShardElection
from faultlab.contract.run import RunEvent
from faultlab.history.totals import compute_totals
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun


class _Failover(NamedTuple):
    """A shard whose primary a fault hit, or which got a new primary while the fault lasted."""

    start_ns: int
    end_ns: int
    shard: str
    old: RunEvent
    """The election of the shard's primary before the fault."""
    new: RunEvent | None
    """The first election of another member before the next fault; None if there was none."""

    @property
    def outcome(self) -> str:
        """A sentence that says who took over as primary and how soon, or that nobody did."""
        old = self.old.subject
        shard = self.shard
        if self.new is None:
            return f"Nobody took over from {old} as primary of {shard}."
        after = format_duration(_get_time_ns(self.new) - self.start_ns)
        return f"{self.new.subject} took over from {old} as primary of {shard} {after} after the fault began."


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section on the shards' failovers; empty for a store with one leader.

    The judge itself reports the failover of a single leader.
    """
    elections = sorted(
        (event for event in run.events if event.type == "LeaderElected" and _get_shard(event)),
        key=_get_time_ns,
    )
    if not elections:
        return ReportSection()
    failovers = list(_find_failovers(run, elections))
    first_ns = min((start_ns for start_ns, _ in run.faults), default=0)
    earlier = [election for election in elections if _get_time_ns(election) < first_ns]
    before = [failovers[0].old] if failovers else earlier[-1:]
    sentences: list[Sentence] = []
    for failover in failovers:
        sentences += _narrate_failover(failover)
    return ReportSection(
        timed=tuple(sentences),
        headline=(failovers[0].outcome,) if failovers else (),
        failover=_measure_slowest_failover(run, failovers),
        elections=(*before, *elections[len(earlier) :]),
    )


def _find_failovers(run: SystemRun, elections: Sequence[RunEvent]) -> Iterator[_Failover]:
    """Yields, for each fault, the shards whose primary it hit or that got a new primary while it lasted."""
    for (start_ns, end_ns), targets in zip(run.faults, run.targets, strict=False):
        until_ns = min((start for start, _ in run.faults if start >= end_ns), default=float("inf"))
        primaries = {
            _get_shard(election): election for election in elections if _get_time_ns(election) < start_ns
        }
        for shard, old in primaries.items():
            successors = (
                election
                for election in elections
                if _get_shard(election) == shard and election.subject != old.subject
            )
            new = next(
                (election for election in successors if start_ns <= _get_time_ns(election) < until_ns), None
            )
            if old.subject in targets or (new is not None and _get_time_ns(new) <= end_ns):
                yield _Failover(start_ns, end_ns, shard, old, new)


def _narrate_failover(failover: _Failover) -> Iterator[Sentence]:
    """Yields two sentences: who was the shard's primary when the fault began, and who took over."""
    yield Sentence(failover.start_ns, f"{failover.old.subject} was the primary of {failover.shard}.")
    yield Sentence(failover.end_ns if failover.new is None else _get_time_ns(failover.new), failover.outcome)


def _measure_slowest_failover(run: SystemRun, failovers: Sequence[_Failover]) -> tuple[float | None, str]:
    """Returns the longest failover in ms, or None if one did not finish, and a clause that explains it.

    A failover lasts from the fault's start to the first write that the shard's new primary acknowledged.
    """
    if not failovers:
        return None, "no fault hit the primary of a shard"
    writes = compute_totals(run.operations).by_member
    durations: list[tuple[float, str]] = []
    for failover in failovers:
        if failover.new is None:
            return None, f"nobody took over from {failover.old.subject} as primary of {failover.shard}"
        first_ns = next((at for at in writes.get(failover.new.subject, ()) if at > failover.start_ns), None)
        if first_ns is None:
            return None, f"no write succeeded at {failover.new.subject}, the new primary of {failover.shard}"
        durations.append(((first_ns - failover.start_ns) / NS_PER_MS, failover.shard))
    ms, shard = max(durations, key=lambda duration_and_shard: duration_and_shard[0])
    return ms, f"from the fault's start to the first acknowledged write at the new primary of {shard}"


def _get_shard(election: RunEvent) -> str:
    """Returns the shard that an election was for; "" in a store with one leader."""
    facts = facts_of(election, ShardElection)
    return "" if facts is None else facts.shard


def _get_time_ns(event: RunEvent) -> int:
    """Returns the event's time on the history's clock, or 0 if it has none."""
    return event.time_ns or 0
