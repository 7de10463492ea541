"""Describes a store's load distribution before and after, and the mitigations applied. Pure."""

from collections.abc import Iterator, Mapping
from typing import Final

from faultlab.contract.lesson import Figure
from faultlab.contract.run import TableRecord
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.sharding.heat import (
    WINDOW_S,
    Spread,
    first_cure_ns,
    heat_map,
    pictures,
    spread,
    under_load,
)
from faultlab_operator.systems.sharding.moved_keys import movement
from faultlab_operator.systems.sharding.story import story

SHOWN_SHARDS: Final = 12
"""The number of shards shown: the busiest before or after, since the others are alike."""


def account(run: SystemRun) -> ReportSection:
    """Returns the report's section: the load's distribution, and the keys moved if a node joined or left."""
    section, moved = _of_load(run), movement(run)
    if moved is None:
        return section
    return section._replace(
        headline=(moved.remark(), *section.headline), figures=(*moved.figures(), *section.figures)
    )


def _of_load(run: SystemRun) -> ReportSection:
    """Returns a section on how the load was distributed before and after, with a sentence for each decision.

    "Before" is when the first mitigation began, or else the load's first seconds.
    """
    narrative = story(run)
    run = under_load(run)
    samples, heat = pictures(run), heat_map(run.events)
    mitigated_ns = first_cure_ns(run.events)
    begin = spread(samples, mitigated_ns, seconds=1) if mitigated_ns is not None else None
    before, after = begin or spread(samples[:WINDOW_S]), spread(samples)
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
        tables=tuple(_tables(before, after)),
        # A run with faults is about its failovers, and one without about how the load is spread.
        headline=narrative.headline if run.faults else (*narrative.headline, remark),
        figures=(*narrative.figures, *figures) if run.faults else (*figures, *narrative.figures),
    )


def _tables(before: Spread, after: Spread) -> Iterator[TableRecord]:
    ratios = before.max_to_mean, after.max_to_mean
    if ratios[0] is None or ratios[1] is None:
        return
    nodes = [
        (name, *_change(before.nodes, after.nodes, name), *_change(before.led, after.led, name))
        for name in sorted({*before.nodes, *after.nodes}, key=_by_number)
    ]
    busiest = ("max/mean", *(f"{ratio:.2f}" for ratio in ratios), "", "")
    heads = ("node", "operations/s before", "after", "leads before", "after")
    yield TableRecord("Nodes before and after", heads, (*nodes, busiest))
    heat = {
        name: max(before.shards.get(name, 0.0), after.shards.get(name, 0.0))
        for name in {*before.shards, *after.shards}
    }
    hottest = sorted(heat, key=lambda name: (-heat[name], _by_number(name)))[:SHOWN_SHARDS]
    shards = [(name, *_change(before.shards, after.shards, name)) for name in sorted(hottest, key=_by_number)]
    title = f"The {SHOWN_SHARDS} busiest shards" if len(heat) > SHOWN_SHARDS else "Shards before and after"
    yield TableRecord(title, ("shard", "operations/s before", "after"), tuple(shards))


def _by_number(name: str) -> tuple[int, str]:
    return len(name), name


def _change(before: Mapping[str, float], after: Mapping[str, float], name: str) -> tuple[str, str]:
    first, last = (f"{values[name]:,.0f}" if name in values else "-" for values in (before, after))
    return first, last
