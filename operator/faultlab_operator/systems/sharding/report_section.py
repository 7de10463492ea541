"""Describes a store's load distribution before and after, and the mitigations applied. Pure."""

from collections.abc import Iterator, Mapping
from typing import Final

from faultlab.contract.run import TableRecord
from faultlab.contract.summary import Figure
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.sharding.heat import (
    WINDOW_S,
    LoadDistribution,
    average_load,
    build_heat_map,
    collect_snapshots,
    find_first_mitigation_ns,
    trim_to_load,
)
from faultlab_operator.systems.sharding.moved_keys import compute_key_movement
from faultlab_operator.systems.sharding.story import build_story

MAX_SHOWN_SHARDS: Final = 12
"""The number of shards shown: the busiest before or after, since the others are alike."""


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
    run = trim_to_load(run)
    samples = collect_snapshots(run)
    heat = build_heat_map(run.events)
    mitigated_ns = find_first_mitigation_ns(run.events)
    begin = average_load(samples, mitigated_ns, seconds=1) if mitigated_ns is not None else None
    before, after = begin or average_load(samples[:WINDOW_S]), average_load(samples)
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
            *_format_before_after(before.led, after.led, name),
        )
        for name in sorted({*before.nodes, *after.nodes}, key=_numeric_sort_key)
    ]
    busiest = ("max/mean", *(f"{ratio:.2f}" for ratio in ratios), "", "")
    heads = ("node", "operations/s before", "after", "leads before", "after")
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


def _numeric_sort_key(name: str) -> tuple[int, str]:
    """Returns a key that sorts shorter names first, so that `2` precedes `10`."""
    return len(name), name


def _format_before_after(
    before: Mapping[str, float], after: Mapping[str, float], name: str
) -> tuple[str, str]:
    """Returns the name's value in both mappings as whole numbers, with `-` where it is missing."""
    first, last = (f"{values[name]:,.0f}" if name in values else "-" for values in (before, after))
    return first, last
