"""Draws the curve of latency against throughput that a search for the highest rate has measured."""

from math import ceil, log10
from typing import Final

from markupsafe import Markup

from faultlab.contract.limit import Limit
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.report.svg import LinearScale, area, element
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    Mark,
    TimeAxis,
    draw_chart,
    draw_value_axis,
    in_both_widths,
)

HEIGHT: Final = 280
DOT: Final = 9
"""The diameter of a step's dot, in pixels."""
LOWEST_POWER: Final = -1
"""The logarithmic axis of latency begins at this power of ten, in ms."""


def render_limit_chart(limit: Limit | None) -> Markup:
    """Renders the chart with its heading and legend, or nothing if no step has had an answer.

    The steps that kept the bound form the curve. Those that broke it are single dots, because an overloaded
    system may answer fewer operations than before.
    """
    steps = [] if limit is None else [step for step in limit.steps if step.p99_ms is not None]
    if limit is None or not steps:
        return Markup()
    label = "highest rate" if limit.limited_by == "system" else "at least"
    marks = (Mark(limit.rate, f"{label}: {limit.rate:,}/s"),) if limit.rate else ()
    widest = 1.1 * max(limit.rate, *(step.throughput for step in steps))
    axis = TimeAxis(0, widest, (), marks, caption="operations answered per second")
    return render("limit.html", chart=_draw_steps(axis, limit))


@in_both_widths
def _draw_steps(axis: TimeAxis, limit: Limit) -> Markup:
    """Draws the curve, the bound, and a dot for each step that had an answer."""
    steps = [step for step in limit.steps if step.p99_ms is not None]
    highest_power = ceil(log10(1.5 * max(limit.bound.p99_ms, *(step.p99_ms or 0 for step in steps))))
    scale = LinearScale(LOWEST_POWER, highest_power, HEIGHT - BOTTOM, TOP)

    def to_y(latency_ms: float | None) -> float:
        return scale(max(log10(latency_ms or 1), LOWEST_POWER))

    kept = sorted((step for step in steps if not step.broken_by), key=lambda step: step.throughput)
    ground = [(axis.x(step.throughput), scale(LOWEST_POWER)) for step in kept]
    bound_y = to_y(limit.bound.p99_ms)
    body = [
        area([(axis.x(step.throughput), to_y(step.p99_ms)) for step in kept], ground, "reads"),
        area([(axis.x(step.throughput), to_y(step.p50_ms)) for step in kept], ground, "writes"),
        element("line", class_="mark", x1=axis.left, x2=axis.right, y1=bound_y, y2=bound_y),
        element("text", "bound on p99", class_="mark-label", x=axis.left + 5, y=bound_y - 6),
    ]
    for step in steps:
        title = f"{step.offered_per_second:,}/s offered: p99 {format_quantity(step.p99_ms or 0, 'ms')}"
        position = {"x": axis.x(step.throughput) - DOT / 2, "y": to_y(step.p99_ms) - DOT / 2}
        class_ = "gone" if step.broken_by else "writes"
        body.append(
            element("rect", element("title", title), class_=class_, width=DOT, height=DOT, rx=DOT, **position)
        )
    powers = range(LOWEST_POWER, highest_power + 1)
    grid = draw_value_axis(axis, [(scale(power), format_quantity(10**power, "ms")) for power in powers], "")
    return draw_chart(axis, HEIGHT, "Latency against throughput", grid, body, with_labels=True)
