"""The charts of the counters that kinds of fault keep during a run, together with the load's requests."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab.history.table import select_started_between
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.verdict_hooks import CounterSeries
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.report.series import MAX_BUCKETS
from faultlab_operator.report.svg import LinearScale, area, polyline
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    TimeAxis,
    draw_chart,
    draw_linear_axis,
    in_both_widths,
)

HEIGHT: Final = 200
MAX_CHARTS: Final = 4
MIN_COLUMN_S: Final = 0.9
"""The width of the narrowest column, which spans two readings."""


class _Column(NamedTuple):
    start_s: float
    end_s: float
    counted_per_s: float
    requests_per_s: float


def render_fault_charts(run: RecordedRun, time_axis: TimeAxis) -> Markup:
    """Renders a chart with a heading for each counter of a kind of fault. Empty for a run without one."""
    charts: dict[tuple[str, str], Markup] = {}
    for kind in FAULTS.values():
        for counter in kind.verdict_hooks.list_counters(run.record):
            if columns := list(_build_columns(counter, run, time_axis)):
                charts[counter.title, counter.label] = _draw_rates(counter.title, time_axis, columns)
    return render("fault_charts.html", charts=list(charts.items())[:MAX_CHARTS])


def _build_columns(counter: CounterSeries, run: RecordedRun, time_axis: TimeAxis) -> Iterator[_Column]:
    """Yields the chart's columns, each with the counter's rate and the load's requests per second.

    Each runs between two readings, so both rates cover the same time.
    """
    if run.record.load_started_at is None:
        return
    zero_ns = parse_wall_ns(run.record.load_started_at)
    width_ns = max(MIN_COLUMN_S, (time_axis.end_s - time_axis.start_s) / MAX_BUCKETS) * NS_PER_S
    edges: list[tuple[int, int]] = []
    for wall_ns, total in counter.readings:
        time_ns = wall_ns - zero_ns
        is_shown = time_axis.start_s <= time_ns / NS_PER_S <= time_axis.end_s
        if is_shown and (not edges or time_ns - edges[-1][0] >= width_ns):
            edges.append((time_ns, total))
    for (start_ns, start_total), (end_ns, end_total) in pairwise(edges):
        requests = sum(1 for _ in select_started_between(run.operations, start_ns, end_ns))
        seconds = (end_ns - start_ns) / NS_PER_S
        rates = (end_total - start_total) / seconds, requests / seconds
        yield _Column(start_ns / NS_PER_S, end_ns / NS_PER_S, *rates)


@in_both_widths
def _draw_rates(title: str, time_axis: TimeAxis, columns: list[_Column]) -> Markup:
    """Draws a fault's counter per second as a line, over the load's requests per second as an area."""
    highest = max(max(column.counted_per_s, column.requests_per_s) for column in columns)
    y = LinearScale(0, max(5.0, highest * 1.2), HEIGHT - BOTTOM, TOP)
    counted: list[tuple[float, float]] = []
    requests: list[tuple[float, float]] = []
    for column in columns:
        for x in (time_axis.x(column.start_s), time_axis.x(column.end_s)):
            counted.append((x, y(column.counted_per_s)))
            requests.append((x, y(column.requests_per_s)))
    body = [
        area(requests, [(requests[0][0], y(0)), (requests[-1][0], y(0))], "reads"),
        polyline(counted, "refused"),
    ]
    axis = draw_linear_axis(time_axis, y, 4, "per second")
    return draw_chart(time_axis, HEIGHT, f"{title} per second over time", axis, body, with_labels=False)
