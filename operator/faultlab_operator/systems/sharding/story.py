"""A sharded store's sentences in a run's story: failovers, decisions about hot spots, and moves. Pure."""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import Notice
from faultlab.contract.summary import Figure
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time, format_times
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.sharding.failover import (
    ShardFailover,
    find_failovers,
    narrate_failovers,
    summarize_failovers,
)
from faultlab_operator.systems.sharding.heat import format_notice, trim_to_load

MAX_DECISIONS: Final = 12
"""The most decisions that get a sentence. Further ones are only counted."""
DECISIONS: Final = ("CureApplied", "CureRefused", "CureEnded", "MoveCancelled")
"""The types of the events that report a decision, with what was hot and why it was made."""
DIRECTORY_NOTE: Final = (
    "Each shard has its own leader; the directory leader keeps the map of shards and directs moves."
)


def build_story(run: SystemRun) -> ReportSection:
    """Returns the report's sentences and figures about failovers, hot spots and moves."""
    decided = _narrate_decisions(run)
    moved = len({event.index for event in trim_to_load(run).events if event.type == "MoveDone"})
    totals = _describe_totals(moved, len(decided))
    if run.faults:
        shard_failovers = find_failovers(run)
        headline = [summarize_failovers(shard_failovers)] if shard_failovers else []
    else:
        shard_failovers = []
        headline = [decided[0].text] if decided else totals[:1]
    return ReportSection(
        timed=(*narrate_failovers(shard_failovers), *decided[:MAX_DECISIONS]),
        story=(*totals, DIRECTORY_NOTE),
        headline=tuple(headline),
        figures=_build_figures(shard_failovers, moved),
        failover=_measure_slowest_failover(shard_failovers),
    )


def _narrate_decisions(run: SystemRun) -> list[Sentence]:
    """Returns a sentence for each decision, in order of time; without any, one for each hot spot."""
    notices = list(with_facts(trim_to_load(run).events, Notice))
    chosen = [(event, notice) for event, notice in notices if event.type in DECISIONS]
    if not chosen:
        chosen = [(event, notice) for event, notice in notices if event.type == "HotSpotFound"]
    return sorted(
        Sentence(
            event.time_ns, f"At {format_history_time(event.time_ns)}: {format_notice(notice).rstrip('.')}."
        )
        for event, notice in chosen
        if event.time_ns is not None
    )


def _describe_totals(moves: int, decisions: int) -> list[str]:
    """Returns the sentences that count the moves, and the decisions that the story leaves out."""
    totals = []
    if moves:
        totals.append(f"Keys moved from one group of nodes to another {format_times(moves)} during the load.")
    if decisions > MAX_DECISIONS:
        totals.append(f"The run's events list {format_count(decisions - MAX_DECISIONS, 'more decision')}.")
    return totals


def _build_figures(shard_failovers: Sequence[ShardFailover], moves: int) -> tuple[Figure, ...]:
    """Returns the number of moves, preceded by the number of shards with a new leader if there were
    failovers.
    """
    figures = []
    if shard_failovers:
        taken_over = len({failover.shard for failover in shard_failovers if failover.new})
        figures.append(Figure("shardsTakenOver", "Shards that got a new leader", taken_over))
    figures.append(Figure("shardMoves", "Moves, splits and merges", moves))
    return tuple(figures)


def _measure_slowest_failover(shard_failovers: Sequence[ShardFailover]) -> tuple[float | None, str]:
    """Returns the longest failover in ms with its meaning, or None with the reason why there is none."""
    slowest_ns = max((failover.gap_ns for failover in shard_failovers if failover.new), default=0)
    if not slowest_ns:
        return None, "no shard was seen to change its leader while clients wrote to it"
    return slowest_ns / NS_PER_MS, "the longest gap between writes to a shard that changed its leader"
