"""Draws heat maps, each with a list of the actions taken.

The colours differ in lightness above all, so they work for colour-blind readers and in print.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final

import msgspec
from markupsafe import Markup

from faultlab.contract.heat import EVEN_LOAD_RATIO, LEVELS, MAX_LOAD_RATIO, NODES, compute_node_levels
from faultlab.contract.run import HeatMap, HeatMark
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.report.svg import element
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    TimeAxis,
    compute_headroom,
    draw_chart,
    draw_row_name,
    in_both_widths,
)

DEMAND_COLOUR: Final = "#4d8fcc"
"""The colour of the rows below the nodes. A popular shard is not a problem in itself, so it gets no warning
colour."""
ROW_HEIGHT: Final = 17
HEADING_HEIGHT: Final = 19
"""The height of a group's heading."""
MARK_RADIUS: Final = 8.5
"""The radius of a mark."""

Attributes = dict[str, object]


def render_heat_maps(maps: Sequence[HeatMap], time_axis: TimeAxis) -> list[Markup]:
    """Renders one section of the report for each map."""
    return [_render_section([("", heat, time_axis)]) for heat in maps]


def render_compared_maps(runs: Sequence[tuple[str, Sequence[HeatMap], TimeAxis]]) -> list[Markup]:
    """Draws the heat maps of labelled runs above each other, in the same colours for the same values."""
    sections: list[Markup] = []
    for index in range(min(len(maps) for _, maps, _ in runs)):
        corresponding = [(label, maps[index], axis) for label, maps, axis in runs]
        sections.append(_render_section(corresponding))
    return sections


def _render_section(maps: Sequence[tuple[str, HeatMap, TimeAxis]]) -> Markup:
    """Renders labelled maps under one colour scale, whose strongest colour is the greatest value of all."""
    heat = maps[-1][1]
    top = max(other.greatest for _, other, _ in maps)
    boxes = (
        element("rect", x=16 * level, width=16, height=9, **_paint_cool(level)) for level in range(LEVELS + 1)
    )
    return render(
        "heat_section.html",
        heat=heat,
        top=top,
        levels=LEVELS,
        nodes=NODES if any(row.group == NODES for row in heat.rows) else None,
        even=EVEN_LOAD_RATIO,
        hottest=MAX_LOAD_RATIO,
        demand_scale=element("svg", *boxes, width=16 * (LEVELS + 1), height=9, aria_hidden="true"),
        has_faults=any(time_axis.bands for _, _, time_axis in maps),
        maps=[(label, draw_heat_map(other, time_axis, top)) for label, other, time_axis in maps],
    )


@in_both_widths
def draw_heat_map(heat: HeatMap, time_axis: TimeAxis, top: float) -> Markup:
    """Draws one map on the shared time axis, with a list of its marks. `top` gets the strongest colour."""
    time_axis = replace(time_axis, marks=()).widen_margin([row.name for row in heat.rows])
    row_tops: dict[str, float] = {}
    body: list[str] = []
    y = float(TOP)
    nodes = compute_node_levels(heat)
    for group, rows in groupby(heat.rows, key=lambda row: row.group):
        body.append(element("text", group, class_="heat-group", x=time_axis.left, y=y + HEADING_HEIGHT - 6))
        y += HEADING_HEIGHT
        for row in rows:
            row_tops[row.name] = y
            body.append(draw_row_name(time_axis, row.name, y + 12))
            levels = nodes[row.name] if group == NODES else [_to_level(value, top) for value in row.values]
            if nodes and group != NODES:
                # On a group, because the stylesheet overrides a path's own fill attribute.
                body.append(
                    element("g", *_draw_cells(heat, levels, time_axis, y, _paint_cool), fill=DEMAND_COLOUR)
                )
            else:
                body += _draw_cells(heat, levels, time_axis, y, _paint_warm)
            y += ROW_HEIGHT
    visible = [mark for mark in heat.marks if time_axis.start_s <= mark.time_ns / NS_PER_S <= time_axis.end_s]
    body += _draw_marks(visible, row_tops, time_axis)
    values = _encode_values(heat, row_tops, time_axis)
    drawn = draw_chart(time_axis, round(y + BOTTOM), heat.title, [], body, with_labels=True, data_heat=values)
    zero_ns = round(time_axis.zero_s * NS_PER_S)
    marks = [(format_history_time(mark.time_ns - zero_ns), mark.message) for mark in visible]
    return render("heat_map.html", chart=drawn, marks=marks)


def _paint_warm(level: int) -> Attributes:
    """Returns the SVG attributes that give a cell the heat colour of its level, through a CSS class."""
    return {"class_": f"h{level}"}


def _paint_cool(level: int) -> Attributes:
    """Returns the SVG attributes for a cell of demand: one colour, more opaque at higher levels."""
    return {"fill": DEMAND_COLOUR, "fill_opacity": 0.04 + 0.56 * level / LEVELS}


def _draw_cells(
    heat: HeatMap,
    levels: Sequence[int | None],
    time_axis: TimeAxis,
    y: float,
    paint: Callable[[int], Attributes],
) -> list[Markup]:
    """Draws one row of a map, with one rectangle for each run of cells of the same colour."""
    cells: list[Markup] = []
    column = 0
    for level, run in groupby(levels):
        begin = column
        column = column + len(list(run))
        x1, x2 = (_to_x(heat.start_ns + edge * heat.column_ns, time_axis) for edge in (begin, column))
        if level is not None and x2 > x1:
            outline = f"M{x1:.1f} {y:.0f}H{x2:.1f}v{ROW_HEIGHT - 1}H{x1:.1f}z"
            cells.append(element("path", **paint(level), d=outline))
    return cells


def _to_level(value: float | None, top: float) -> int | None:
    """Returns the colour level of a value: None if it is unknown, and 0 only for a value of 0."""
    if value is None:
        return None
    return 0 if value <= 0 else min(LEVELS, int(value / top * LEVELS) + 1)


def _to_x(time_ns: int, time_axis: TimeAxis) -> float:
    """Returns the x coordinate of a time, clamped to the ends of the axis."""
    return time_axis.x(min(max(time_ns / NS_PER_S, time_axis.start_s), time_axis.end_s))


def _draw_marks(marks: Sequence[HeatMark], row_tops: dict[str, float], time_axis: TimeAxis) -> list[str]:
    """Draws each mark as a numbered circle on its row, or above all rows. Circles never overlap."""
    drawn: list[str] = []
    free_from: dict[float, float] = {}
    for number, mark in enumerate(marks, start=1):
        y = row_tops.get(mark.row or "", TOP - ROW_HEIGHT) + ROW_HEIGHT / 2
        x = max(time_axis.x(mark.time_ns / NS_PER_S), free_from.get(y, 0.0))
        x = min(x, time_axis.width - MARK_RADIUS)
        free_from[y] = x + 2 * MARK_RADIUS + 1
        circle = element("circle", cx=x, cy=y, r=MARK_RADIUS)
        text = element("text", str(number), x=x, y=y + 4, text_anchor="middle")
        drawn.append(element("g", element("title", mark.message), circle, text, class_="heat-mark"))
    return drawn


def _encode_values(heat: HeatMap, row_tops: dict[str, float], time_axis: TimeAxis) -> str:
    """Returns the cells' values and the map's layout as JSON, for `web/src/views/heat.ts`."""
    above = compute_headroom(time_axis)
    rows = [[row.name, above + row_tops[row.name], row.values] for row in heat.rows]
    data = {
        "start": heat.start_ns / NS_PER_S,
        "width": heat.column_ns / NS_PER_S,
        "height": ROW_HEIGHT,
        "unit": heat.unit,
        "rows": rows,
        "left": time_axis.left,
        "right": time_axis.right,
        "from": time_axis.start_s,
        "to": time_axis.end_s,
    }
    return msgspec.json.encode(data).decode()
