"""Describes a store's load distribution before and after, and the mitigations applied. Pure.

The run's story gets sentences on failovers, decisions about hot spots, and moves.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import Notice
from faultlab.contract.run import TableRecord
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
from faultlab_operator.systems.sharding.heat import (
    build_heat_map,
    format_notice,
    measure_beginning,
    measure_ending,
    trim_to_load,
)
from faultlab_operator.systems.sharding.load_series import LoadDistribution
from faultlab_operator.systems.sharding.moved_keys import compute_key_movement

MAX_SHOWN_SHARDS: Final = 12
"""The number of shards shown: the busiest before or after, since the others are alike."""
MAX_DECISIONS: Final = 12
"""The most decisions that get a sentence. Further ones are only counted."""
DECISIONS: Final = ("CureApplied", "CureRefused", "CureEnded", "MoveCancelled")
"""The types of the events that report a decision, with what was hot and why it was made."""
DIRECTORY_NOTE: Final = (
    "Each shard has its own leader; the directory leader keeps the map of shards and directs moves."
)


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section: the load's distribution, and the keys moved if a node joined or left."""
    section = _build_load_section(run)
    moved = compute_key_movement(run)
    if moved is None:
        return section
    return section._replace(
        headline=(moved.describe(), *section.headline), figures=(*moved.to_figures(), *section.figures)
    )


def _build_load_section(run: SystemRun) -> ReportSection:
    """Returns a section on how the load was distributed before and after, with a sentence for each decision.

    "Before" is when the first mitigation began, or else the load's first seconds.
    """
    narrative = build_story(run)
    heat = build_heat_map(trim_to_load(run).events)
    before = measure_beginning(run)
    after = measure_ending(run)
    narrative = narrative._replace(heat_maps=() if heat is None else (heat,))
    if before is None or after is None or before.max_to_mean is None or after.max_to_mean is None:
        return narrative
    first, last = before.max_to_mean, after.max_to_mean
    figures = (
        Figure("imbalanceBefore", "Busiest node at first, times the mean", first),
        Figure("imbalanceAfter", "Busiest node in the end, times the mean", last),
    )
    remark = (
        f"The busiest node carried {first:.1f} times the mean load at first, and {last:.1f} times in the end."
    )
    return narrative._replace(
        tables=tuple(_build_tables(before, after)),
        # A run with faults is about its failovers, and one without about how the load is spread.
        headline=narrative.headline if run.faults else (*narrative.headline, remark),
        figures=(*narrative.figures, *figures) if run.faults else (*figures, *narrative.figures),
    )


def _build_tables(before: LoadDistribution, after: LoadDistribution) -> Iterator[TableRecord]:
    """Yields tables of the nodes' and the busiest shards' load before and after; none if a max/mean is
    unknown.
    """
    ratios = before.max_to_mean, after.max_to_mean
    if ratios[0] is None or ratios[1] is None:
        return
    nodes = [
        (
            name,
            *_format_before_after(before.nodes, after.nodes, name),
            *_format_before_after(before.refused, after.refused, name),
            *_format_before_after(_count_led(before), _count_led(after), name),
        )
        for name in sorted({*before.nodes, *after.nodes}, key=_numeric_sort_key)
    ]
    busiest = ("max/mean", *(f"{ratio:.2f}" for ratio in ratios), "", "", "", "")
    heads = ("node", "operations/s before", "after", "refused/s before", "after", "leads before", "after")
    yield TableRecord("Nodes before and after", heads, (*nodes, busiest))
    heat = {
        name: max(before.shards.get(name, 0.0), after.shards.get(name, 0.0))
        for name in {*before.shards, *after.shards}
    }
    hottest = sorted(heat, key=lambda name: (-heat[name], _numeric_sort_key(name)))[:MAX_SHOWN_SHARDS]
    shards = [
        (name, *_format_before_after(before.shards, after.shards, name))
        for name in sorted(hottest, key=_numeric_sort_key)
    ]
    title = (
        f"The {MAX_SHOWN_SHARDS} busiest shards"
        if len(heat) > MAX_SHOWN_SHARDS
        else "Shards before and after"
    )
    yield TableRecord(title, ("shard", "operations/s before", "after"), tuple(shards))


def _count_led(load: LoadDistribution) -> dict[str, int]:
    """Returns the number of shards that each node led."""
    return dict.fromkeys(load.nodes, 0) | Counter(load.led.values())


def _numeric_sort_key(name: str) -> tuple[int, str]:
    """Returns a key that sorts shorter names first, so that `2` precedes `10`."""
    return len(name), name


def _format_before_after(
    before: Mapping[str, float], after: Mapping[str, float], name: str
) -> tuple[str, str]:
    """Returns the name's value in both mappings as whole numbers, with `-` where it is missing."""
    first, last = (f"{values[name]:,.0f}" if name in values else "-" for values in (before, after))
    return first, last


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
