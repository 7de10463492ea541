"""The charts of what a new user would have seen: new connections, and the Service's ready endpoints."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from math import ceil
from typing import Final

from markupsafe import Markup

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.endpoints import EndpointCounts
from faultlab_operator.judge.steady.new_connections import ConnectionAttempt, NewConnections
from faultlab_operator.report.series import MAX_BUCKETS
from faultlab_operator.report.svg import LinearScale, compute_ticks, element
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    TimeAxis,
    draw_chart,
    draw_value_axis,
    in_both_widths,
)

HEIGHT: Final = 140
HEADROOM: Final = 1.2
"""The faults' bands show above the highest value."""
NONE_READY_HEIGHT: Final = 5
"""The height of the bar for a time without a ready endpoint, which would otherwise look unrecorded."""


def render_connection_charts(run: RecordedRun, time_axis: TimeAxis) -> Markup:
    """Renders the charts of new connections and of ready endpoints. Empty if neither was recorded."""
    connections = NewConnections(run)
    visible = [Window(round(time_axis.start_s * NS_PER_S), round(time_axis.end_s * NS_PER_S))]
    attempts = connections.select_attempts(visible)
    levels = list(connections.endpoints.clip_to(visible))
    return render(
        "connections.html",
        attempts=_draw_attempts(time_axis, attempts) if attempts else "",
        has_excused=any(attempt.problem and not attempt.is_failure for attempt in attempts),
        endpoints=_draw_endpoints(time_axis, levels) if levels else "",
        service=connections.endpoints.service,
    )


@in_both_widths
def _draw_attempts(time_axis: TimeAxis, attempts: Sequence[ConnectionAttempt]) -> Markup:
    """Draws the shares of the attempts' outcomes, stacked, in columns of whole seconds."""
    width_s = max(1, ceil((time_axis.end_s - time_axis.start_s) / MAX_BUCKETS))
    columns: defaultdict[int, Counter[str]] = defaultdict(Counter)
    for attempt in attempts:
        if attempt.is_failure:
            colour = "gone"
        elif attempt.problem:
            colour = "role-1"
        else:
            colour = "writes"
        columns[int((attempt.time_ns / NS_PER_S - time_axis.start_s) // width_s)][colour] += 1
    y = LinearScale(0, HEADROOM, HEIGHT - BOTTOM, TOP)
    shapes: dict[str, list[str]] = {"gone": [], "role-1": [], "writes": []}
    for index, counts in columns.items():
        start_s = time_axis.start_s + index * width_s
        bottom = 0.0
        left, right = time_axis.x(start_s), time_axis.x(min(start_s + width_s, time_axis.end_s))
        for colour in (name for name in shapes if counts[name]):
            top = bottom + counts[colour] / counts.total()
            shapes[colour].append(_format_box(left, right, y(bottom), y(top)))
            bottom = top
    axis = draw_value_axis(time_axis, [(y(share), f"{share:.0%}") for share in (0, 0.5, 1)], "")
    return draw_chart(
        time_axis, HEIGHT, "New connections over time", axis, _draw_paths(shapes), with_labels=False
    )


@in_both_widths
def _draw_endpoints(time_axis: TimeAxis, levels: Sequence[EndpointCounts]) -> Markup:
    """Draws the number of ready endpoints over time, and marks the times at which there was none."""
    highest = max(1, *(level.ready for level in levels))
    y = LinearScale(0, highest * HEADROOM, HEIGHT - BOTTOM, TOP)
    # One box for each pixel and count is enough, however often pods come and go.
    shapes: dict[str, dict[str, None]] = {"reads": {}, "gone": {}}
    for level in levels:
        left = round(time_axis.x(level.window.start_ns / NS_PER_S))
        right = max(left + 1, round(time_axis.x(level.window.end_ns / NS_PER_S)))
        top = y(level.ready) if level.ready else y(0) - NONE_READY_HEIGHT
        shapes["reads" if level.ready else "gone"][_format_box(left, right, y(0), top)] = None
    labels = [(y(count), f"{count:g}") for count in compute_ticks(0, highest, 3) if count == int(count)]
    body = _draw_paths({colour: list(boxes) for colour, boxes in shapes.items()})
    axis = draw_value_axis(time_axis, labels, "pods")
    return draw_chart(time_axis, HEIGHT, "Ready endpoints over time", axis, body, with_labels=False)


def _format_box(left: float, right: float, bottom: float, top: float) -> str:
    """Returns the SVG path commands for a rectangle."""
    return f"M{left:.1f} {bottom:.1f}V{top:.1f}H{right:.1f}V{bottom:.1f}z"


def _draw_paths(shapes: dict[str, list[str]]) -> list[Markup]:
    """Returns one SVG path for each CSS class that has boxes, with all those boxes in it."""
    return [element("path", class_=colour, d="".join(boxes)) for colour, boxes in shapes.items() if boxes]
