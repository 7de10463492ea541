"""Computes how a store's load was spread over a run, in numbers and as a heat map. Pure.

The input is the directory leader's events: `LoadSeen` once a second, and its decisions.
"""

import re
from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from statistics import fmean
from typing import Final, NamedTuple

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import LoadSample, Notice
from faultlab.contract.heat import NODES
from faultlab.contract.run import HeatMap, HeatMark, HeatRow, RunEvent
from faultlab.contract.summary import Damage
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun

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


class TimedSnapshot(NamedTuple):
    """The load during the second before `at_ns`, a time on the history's clock."""

    at_ns: int
    load: LoadSample


class LoadDistribution(NamedTuple):
    """The load over a few seconds, in operations a second."""

    nodes: Mapping[str, float]
    shards: Mapping[str, float]
    led: Mapping[str, int]
    """The number of shards that each node led at the end of the samples."""

    @property
    def max_to_mean(self) -> float | None:
        """The busiest node's load divided by the mean; None if there was no load."""
        total = sum(self.nodes.values())
        return max(self.nodes.values()) * len(self.nodes) / total if total else None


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


def collect_snapshots(run: SystemRun) -> list[TimedSnapshot]:
    """Returns the load snapshots taken while the load ran, excluding the final reads."""
    if not run.operations:
        return []
    # A load in phases may begin with reads alone.
    first = run.operations[0].start if run.ending.at_ns else compute_totals(run.operations).first_write_ns
    last = find_end_ns(run)
    if first is None or last is None:
        first, last = run.operations[0].start, run.operations[-1].start
    return [
        TimedSnapshot(event.time_ns, load)
        for event, load in with_facts(run.events, LoadSample)
        if event.time_ns is not None and first + NS_PER_S <= event.time_ns <= last + NS_PER_S // 10
    ]


def average_load(
    snapshots: Sequence[TimedSnapshot], until_ns: int | None = None, seconds: int = WINDOW_S
) -> LoadDistribution | None:
    """Averages the last `seconds` snapshots up to `until_ns`, or up to the end; None if there are none."""
    before = [snapshot.load for snapshot in snapshots if until_ns is None or snapshot.at_ns <= until_ns][
        -seconds:
    ]
    if not before:
        return None
    latest = before[-1]
    led = Counter(latest.led.values())
    return LoadDistribution(
        nodes=_average_by_name([load.nodes for load in before], latest.nodes),
        shards=_average_by_name([load.shards for load in before], latest.shards),
        led={name: led[name] for name in latest.nodes},
    )


def _average_by_name(loads: Sequence[Mapping[str, float]], names: Iterable[str]) -> dict[str, float]:
    """Returns each name's mean load over the samples, where a missing value counts as 0."""
    means: dict[str, float] = {}
    for name in names:
        means[name] = sum(load.get(name, 0.0) for load in loads) / len(loads)
    return means


def measure_balance(run: SystemRun) -> Measurement:
    """Measures the busiest node's load relative to the mean, over the load's last seconds.

    The value is None if no node reported any load.
    """
    last = average_load(collect_snapshots(run))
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


def find_first_mitigation_ns(events: Sequence[RunEvent]) -> int | None:
    """Returns when the first mitigation was applied or the first move began; None if neither happened."""
    return next((event.time_ns for event in events if event.type in ("CureApplied", "MoveBegun")), None)


def build_heat_map(events: Sequence[RunEvent]) -> HeatMap | None:
    """Builds the heat map from the nodes' events; None if no node reported any load."""
    samples = [
        (event.time_ns, load)
        for event, load in with_facts(events, LoadSample)
        if event.time_ns is not None and event.time_ns > 0
    ]
    if not samples:
        return None
    samples.sort(key=lambda sample: sample[0])
    # Snapshots come a little early or late, so each should lie in the middle of its column.
    first_ns = samples[0][0] - NS_PER_S // 2
    seconds = (samples[-1][0] - first_ns) // NS_PER_S + 1
    column_ns = -(-seconds // MAX_COLUMNS) * NS_PER_S
    ends = range(first_ns + column_ns, samples[-1][0] + column_ns, column_ns)
    columns = [_select_column_samples(samples, end_ns - column_ns, end_ns) for end_ns in ends]
    nodes = _build_rows(NODES, columns, lambda snapshot: snapshot.nodes)
    shards = _build_rows("shards", columns, lambda snapshot: snapshot.shards)
    rows = (*nodes, *_keep_hottest(shards))
    return HeatMap(
        title="Load of nodes and shards",
        about=ABOUT,
        unit="operations/s",
        start_ns=first_ns - NS_PER_S // 2,  # A snapshot covers the second before it.
        column_ns=column_ns,
        rows=rows,
        marks=_build_marks(events, {row.name for row in rows}),
    )


def _select_column_samples(
    samples: Sequence[tuple[int, LoadSample]], after_ns: int, until_ns: int
) -> list[LoadSample]:
    """Returns the samples that fall into one column. An empty column takes the next sample, unless that is
    late."""
    begin = bisect_right(samples, after_ns, key=lambda sample: sample[0])
    end = bisect_right(samples, until_ns, key=lambda sample: sample[0])
    if begin == end and end < len(samples) and samples[end][0] <= until_ns + NS_PER_S // 2:
        end += 1
    return [snapshot for _, snapshot in samples[begin:end]]


def _build_rows(
    group: str,
    columns: Sequence[Sequence[LoadSample]],
    get_loads: Callable[[LoadSample], Mapping[str, float]],
) -> list[HeatRow]:
    """Returns a row for each name that was ever reported. `get_loads` picks a snapshot's nodes or shards."""
    loads_by_column = [list(map(get_loads, column)) for column in columns]
    names: set[str] = set()
    for column_loads in loads_by_column:
        names.update(*column_loads)
    rows: list[HeatRow] = []
    for name in sorted(names, key=_natural_sort_key):
        values: list[float | None] = []
        for column_loads in loads_by_column:
            reported = [loads[name] for loads in column_loads if name in loads]
            values.append(_average(reported))
        rows.append(HeatRow(name, group, tuple(values)))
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
