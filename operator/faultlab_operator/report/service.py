"""The charts of a report on a service: its requests and their latency over time."""

from dataclasses import dataclass, field
from math import ceil, log10
from typing import Final

from markupsafe import Markup

from faultlab.percentiles import percentile
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.judge.windows import find_fault_windows, read_load_changes
from faultlab_operator.report.series import MAX_BUCKETS
from faultlab_operator.report.svg import LinearScale, area, polyline
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    TimeAxis,
    draw_chart,
    draw_linear_axis,
    draw_value_axis,
    in_both_widths,
)

HEIGHT: Final = 230
LATENCY_HEIGHT: Final = 190


@dataclass(slots=True)
class Column:
    """The requests that began in one interval, and those that hung in it."""

    served: int = 0
    failed: int = 0
    hanging: int = 0
    latencies_ms: list[float] = field(default_factory=list)


def find_requests_end_ns(run: RecordedRun) -> int:
    """Returns the time up to which the judge counts requests. The run must have one."""
    timeline = Timeline(run, find_fault_windows(run.record), read_load_changes(run.history))
    return timeline.end_ns or run.operations[-1].start


def bucket_requests(run: RecordedRun, window: Window, width_ns: int) -> list[Column]:
    """Counts the window's requests in columns, classified as the judge does. The last may be cut short."""
    columns = [Column() for _ in range(-((window.start_ns - window.end_ns) // width_ns))]
    if not columns:
        return columns
    whole = Period((window,), window.end_ns)
    for request in RequestClassifier(run.operations, run.record.scenario_spec).select(whole):
        first, last = ((ns - window.start_ns) // width_ns for ns in (request.operation.start, request.end_ns))
        for column in columns[first : first + 1]:
            column.served += not request.problem
            column.failed += request.failed
            column.latencies_ms += [request.latency_ns / NS_PER_MS] * request.is_timed
        if request.hung:
            for column in columns[first : last + 1]:
                column.hanging += 1
    return columns


class RequestCharts:
    """A run's requests in columns of whole seconds."""

    def __init__(self, run: RecordedRun) -> None:
        self._columns: list[Column] = []
        self._start_ns = 0
        self._width_ns = NS_PER_S
        if not run.operations:
            return
        self._start_ns = run.operations[0].start
        end_ns = find_requests_end_ns(run)
        self._width_ns *= max(1, ceil((end_ns - self._start_ns) / NS_PER_S / MAX_BUCKETS))
        columns = bucket_requests(run, Window(self._start_ns, end_ns), self._width_ns)
        # A last column that is cut short would look like a drop in throughput.
        self._columns = columns[: (end_ns - self._start_ns) // self._width_ns]

    @property
    def highest(self) -> float:
        """The greatest value in the chart of requests."""
        return max((max(values, default=0.0) for values in self._compute_series()), default=0.0)

    def _compute_series(self) -> tuple[list[float], list[float], list[float]]:
        """Returns the served and the failed requests per second, and the hanging requests, of each column."""
        seconds = self._width_ns / NS_PER_S
        return (
            [column.served / seconds for column in self._columns],
            [column.failed / seconds for column in self._columns],
            [column.hanging for column in self._columns],
        )

    @in_both_widths
    def draw_requests(self, time_axis: TimeAxis, highest: float | None = None) -> Markup:
        """Draws the served and the failed requests per second, and the number of hanging requests.

        `highest` sets the axis, so that several charts can share a scale.
        """
        y = LinearScale(0, max(5.0, (highest or self.highest) * 1.2), HEIGHT - BOTTOM, TOP)
        served, failed, hanging = self._compute_series()
        body = [
            self._draw_area(time_axis, y, served, "writes"),
            polyline(self._to_step_points(time_axis, y, failed), "refused") if any(failed) else "",
            polyline(self._to_step_points(time_axis, y, hanging), "unknown") if any(hanging) else "",
        ]
        axis = draw_linear_axis(time_axis, y, 5, "requests/s")
        return draw_chart(time_axis, HEIGHT, "Requests per second over time", axis, body, with_labels=True)

    @in_both_widths
    def draw_latency(self, time_axis: TimeAxis) -> Markup:
        """Draws the median and the maximum latency. The scale is logarithmic, because hangs are so long."""
        ordered = [sorted(column.latencies_ms) or [0.0] for column in self._columns]
        slowest = [latencies[-1] for latencies in ordered]
        medians = [percentile(latencies, 50) for latencies in ordered]
        decades = max(2, ceil(_to_decades(max(slowest, default=0.0))))
        y = LinearScale(0, decades, LATENCY_HEIGHT - BOTTOM, TOP)
        body = [
            self._draw_area(time_axis, y, list(map(_to_decades, values)), class_)
            for values, class_ in ((slowest, "reads"), (medians, "writes"))
        ]
        labels = [format_quantity(10**power, "ms") for power in range(decades + 1)]
        axis = draw_value_axis(time_axis, [(y(power), label) for power, label in enumerate(labels)], "")
        return draw_chart(time_axis, LATENCY_HEIGHT, "Latency over time", axis, body, with_labels=False)

    def _draw_area(self, time_axis: TimeAxis, y: LinearScale, values: list[float], class_: str) -> str:
        """Returns the SVG area between zero and a step line of the columns' values."""
        upper = self._to_step_points(time_axis, y, values)
        return area(upper, [(x, y(0)) for x, _ in (*upper[:1], *upper[-1:])], class_)

    def _to_step_points(
        self, time_axis: TimeAxis, y: LinearScale, values: list[float]
    ) -> list[tuple[float, float]]:
        """Returns the points of a step line: the left and right end of each column, at its value."""
        points: list[tuple[float, float]] = []
        for index, value in enumerate(values):
            start_ns = self._start_ns + index * self._width_ns
            points.append((time_axis.x(start_ns / NS_PER_S), y(value)))
            points.append((time_axis.x((start_ns + self._width_ns) / NS_PER_S), y(value)))
        return points


def _to_decades(latency_ms: float) -> float:
    """Returns the latency's position on a base-10 logarithmic scale, on which 1 ms or less is 0."""
    return log10(max(1.0, latency_ms))
