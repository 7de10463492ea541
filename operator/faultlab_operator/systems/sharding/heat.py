"""Computes how a store's load was spread over a run, in numbers and as a heat map. Pure.

The input is the directory leader's events: `LoadSeen` once a second, and its decisions.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from statistics import fmean
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import LoadSample, Notice
from faultlab.contract.heat import NODES
from faultlab.contract.run import HeatMap, HeatMark, HeatRow, RunEvent
from faultlab.contract.summary import Damage
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.sharding.load_series import LoadDistribution, LoadSeries

WINDOW_S: Final = 5
"""The window that is compared before and after; a single second is too noisy."""

MAX_COLUMNS: Final = 120
"""A longer run has columns of several seconds."""
MAX_SHARDS: Final = 16
"""The most rows for shards. With more shards, the coolest share one row."""
MAX_MARKS: Final = 12
MARKED: Final = ("CureApplied", "HotSpotFound", "CureEnded", "MoveCancelled", "MoveDone", "HotSpotGone")
"""The events to mark, most significant first; if there are too many, the last are omitted."""

ABOUT: Final = (
    "The node rows compare each node's load with the mean of all nodes: a node that stands out is a hot "
    "spot. The shard rows, in blue, show which part of the keys clients ask for. A shard can stay popular "
    "after mitigation; that does no harm as long as the nodes share its load."
)


def find_end_ns(run: SystemRun) -> int | None:
    """Returns when the load or the chosen phase ended; None if only a write could tell, and there is none."""
    return run.ending.at_ns or compute_totals(run.operations).last_write_ns


def trim_to_load(run: SystemRun) -> SystemRun:
    """Returns the run without the events after the load's end, since the final reads add load."""
    last = find_end_ns(run)
    if last is None:
        return run
    until_ns = last + NS_PER_S // 10
    return run._replace(events=[event for event in run.events if (event.time_ns or 0) <= until_ns])


def build_series(events: Sequence[RunEvent], *, is_drawn: bool = False) -> LoadSeries:
    """Returns the load over time, on the history's clock."""
    samples = with_facts(events, LoadSample)
    timed = ((event.time_ns, sample) for event, sample in samples if event.time_ns is not None)
    return LoadSeries(timed, is_drawn=is_drawn)


def build_run_series(run: SystemRun) -> LoadSeries:
    """Returns the load without the samples that came during judging, so that judging again gives the same."""
    count = run.recorded_count
    return build_series([event for event in run.events if not count or event.id <= count])


def find_load_window(run: SystemRun) -> tuple[int, int]:
    """Returns when the load began and ended, without the final reads. Both are 0 without operations."""
    if not run.operations:
        return 0, 0
    # A load in phases may begin with reads alone.
    first = run.operations[0].start if run.ending.at_ns else compute_totals(run.operations).first_write_ns
    last = find_end_ns(run)
    if first is None or last is None:
        return run.operations[0].start, run.operations[-1].start
    return first, last


def measure_ending(run: SystemRun) -> LoadDistribution | None:
    """Returns the load in its last `WINDOW_S` seconds; None if no node reported any of them."""
    first_ns, last_ns = find_load_window(run)
    series = build_run_series(run)
    load = series.measure(max(first_ns, last_ns - WINDOW_S * NS_PER_S), last_ns)
    if load is None:
        return None
    # A node that has left meanwhile would lower the mean.
    remaining = series.get_sample(last_ns - NS_PER_S).nodes
    return load._replace(nodes={node: rate for node, rate in load.nodes.items() if node in remaining})


def measure_beginning(run: SystemRun) -> LoadDistribution | None:
    """Returns the load in the second before the first mitigation or move, or else in its first seconds."""
    first_ns, last_ns = find_load_window(run)
    series = build_run_series(run)
    acted_ns = next(
        (event.time_ns for event in run.events if event.type in ("CureApplied", "MoveBegun")), None
    )
    if acted_ns is not None and first_ns < acted_ns <= last_ns:
        # The interval in which the mitigator acted is partly after it.
        end_ns = acted_ns - NS_PER_S // 2
        if before := series.measure(max(first_ns, end_ns - NS_PER_S), end_ns):
            return before
    return series.measure(first_ns, min(last_ns, first_ns + WINDOW_S * NS_PER_S))


def measure_balance(run: SystemRun) -> Measurement:
    """Measures the busiest node's load relative to the mean, over the load's last seconds.

    The value is None if no node reported any load.
    """
    last = measure_ending(run)
    value = None if last is None else last.max_to_mean
    if last is None or value is None:
        return Measurement(None, "no node reported any load")
    busiest = max(last.nodes, key=lambda name: last.nodes[name])
    mean = sum(last.nodes.values()) / len(last.nodes)
    explanation = (
        f"in the last {WINDOW_S} s {busiest} had {last.nodes[busiest]:.0f} operations/s, and the mean of "
        f"{len(last.nodes)} nodes was {mean:.0f}"
    )
    clause = f"{run.ending.phrase} the busiest node still carried {value:.2f} times the mean load"
    return Measurement(value, explanation, Damage(value, "count", clause))


def build_heat_map(events: Sequence[RunEvent]) -> HeatMap | None:
    """Builds the heat map from the nodes' events; None if no node reported any load."""
    series = build_series(events, is_drawn=True)
    if not series.samples:
        return None
    seconds = series.samples[-1][0] // NS_PER_S
    column_s = max(1, -(-seconds // MAX_COLUMNS))
    column_ns = column_s * NS_PER_S
    columns = [series.measure(start, start + column_ns) for start in range(0, seconds * NS_PER_S, column_ns)]
    nodes = _build_rows(NODES, [column.nodes if column else {} for column in columns])
    shards = _build_rows("shards", [column.shards if column else {} for column in columns])
    if not nodes:
        return None
    rows = (*nodes, *_keep_hottest(shards))
    return HeatMap(
        title="Load of nodes and shards",
        about=ABOUT,
        unit="operations/s",
        start_ns=0,
        column_ns=column_ns,
        rows=rows,
        marks=_build_marks(events, {row.name for row in rows}),
    )


def _build_rows(group: str, columns: Sequence[Mapping[str, float]]) -> list[HeatRow]:
    """Returns a row for each name that any column has."""
    rows: list[HeatRow] = []
    for name in sorted(set[str]().union(*columns), key=_natural_sort_key):
        values = tuple(round(column[name]) if name in column else None for column in columns)
        rows.append(HeatRow(name, group, values))
    return rows


def _average(values: Iterable[float | None]) -> float | None:
    """Returns the mean of the values other than None, rounded to a whole number; None if there are none."""
    known = [value for value in values if value is not None]
    return round(fmean(known)) if known else None


def _natural_sort_key(name: str) -> list[tuple[int, str]]:
    """Returns a sort key by which `shard 10` comes after `shard 9`."""
    return [(int(part), "") if part.isdigit() else (-1, part) for part in re.split(r"(\d+)", name)]


def _keep_hottest(shards: Sequence[HeatRow]) -> list[HeatRow]:
    """Returns at most `MAX_SHARDS` rows: all if they fit, else those with the highest peaks and the others'
    mean.
    """
    if len(shards) <= MAX_SHARDS:
        return list(shards)
    by_heat = sorted(shards, key=lambda row: -max((value or 0 for value in row.values), default=0))
    shown = {row.name for row in by_heat[: MAX_SHARDS - 1]}
    rest = [row.values for row in shards if row.name not in shown]
    others = HeatRow(f"{len(rest)} others", "shards", tuple(map(_average, zip(*rest, strict=True))))
    return [*(row for row in shards if row.name in shown), others]


def _build_marks(events: Sequence[RunEvent], rows: set[str]) -> tuple[HeatMark, ...]:
    """Returns marks for the most significant decisions, each in the row of its shard, or else of its node."""
    notable = [
        (event, notice)
        for event, notice in with_facts(events, Notice)
        if event.type in MARKED and event.time_ns is not None and event.time_ns > 0
    ]
    notable.sort(key=lambda pair: (MARKED.index(pair[0].type), pair[0].time_ns))
    marks = []
    for event, notice in notable[:MAX_MARKS]:
        row = notice.node if notice.shard is None else f"shard {notice.shard}"
        marks.append(HeatMark(event.time_ns or 0, format_notice(notice), row if row in rows else None))
    return tuple(sorted(marks, key=lambda mark: mark.time_ns))


def format_notice(notice: Notice) -> str:
    """Returns a notice's description with a capital first letter, unless it begins with a node's name."""
    text = notice.description
    if notice.node is not None and text.startswith(notice.node):
        return text
    return text[:1].upper() + text[1:]
