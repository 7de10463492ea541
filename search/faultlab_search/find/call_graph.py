"""Draws workloads and their links from left to right, in layers (Sugiyama's method with one sweep). Pure."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from statistics import fmean
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab_operator.report.svg import element

Call = tuple[str, str]
"""The names of a caller and its callee."""
_Slot = tuple[int, str | Call]
"""A column, and a workload in it or a link that passes through it."""

_BOX_WIDTH: Final = 168
_GAP: Final = 100
_ROW_HEIGHT: Final = 62
_MAX_LABEL_LENGTH: Final = 19


class Part(NamedTuple):
    """A workload or a link."""

    name: str
    tone: str
    """The class that gives it its colour."""
    caption: str
    findings: Sequence[int]
    """Each number links to the element `finding-N`."""


def draw_call_graph(workloads: Sequence[Part], links: Mapping[Call, Part]) -> Markup:
    """Returns the drawing. Each link must join two different workloads among `workloads`."""
    columns = _assign_columns([workload.name for workload in workloads], list(links))
    routes: dict[Call, list[_Slot]] = {}
    for call in links:
        left, right = sorted((columns[name], name) for name in call)
        routes[call] = [left, *((column, call) for column in range(left[0] + 1, right[0])), right]
    heights = _assign_heights(columns, list(routes.values()))
    shapes = []
    marks = []
    for call, route in routes.items():
        # A link that closes a cycle runs below the one in the other direction.
        is_backward = route[0][1] != call[0]
        points = [(slot[0] * (_BOX_WIDTH + _GAP), heights[slot] + 14 * is_backward) for slot in route]
        shapes.append(_draw_link(links[call], points, is_backward=is_backward))
        # Links tend to cross halfway, so the marks are at three fifths of the last curve.
        (_, from_y), (x, y) = points[-2:]
        marks += _draw_marks(links[call], x - 0.42 * _GAP, from_y + 0.65 * (y - from_y))
    for workload in workloads:
        column = columns[workload.name]
        x, y = column * (_BOX_WIDTH + _GAP), heights[column, workload.name]
        shapes.append(_draw_workload(workload, x, y))
        marks += _draw_marks(workload, x + _BOX_WIDTH - 8, y - 25)
    width = max(columns.values()) * (_BOX_WIDTH + _GAP) + _BOX_WIDTH + 12
    top = min(heights.values()) - 40
    box = f"-6 {top} {width} {-2 * top}"
    size = f"max-width: {width}px; min-width: {width * 2 // 3}px"
    return element("svg", *shapes, *marks, class_="calls", viewBox=box, style=size)


def _assign_columns(names: Sequence[str], calls: Sequence[Call]) -> dict[str, int]:
    """Returns each workload's column: to the right of all its callers, except those that close a cycle."""
    columns: dict[str, int] = {}
    callers_first: list[str] = []

    def visit(name: str) -> None:
        if name in columns:
            return
        columns[name] = 0
        for caller, callee in calls:
            if caller == name:
                visit(callee)
        callers_first.insert(0, name)

    for name in names:
        visit(name)
    for index, name in enumerate(callers_first):
        for earlier in callers_first[:index]:
            if (earlier, name) in calls:
                columns[name] = max(columns[name], columns[earlier] + 1)
    return columns


def _assign_heights(columns: Mapping[str, int], routes: Sequence[Sequence[_Slot]]) -> dict[_Slot, float]:
    """Returns each slot's y, centred on 0. A column is sorted by the mean y of its neighbours on the left."""
    neighbours: dict[_Slot, list[_Slot]] = {(column, name): [] for name, column in columns.items()}
    for route in routes:
        for left, right in pairwise(route):
            neighbours.setdefault(right, []).append(left)
    heights: dict[_Slot, float] = {}
    for column in range(max(columns.values()) + 1):
        slots = [slot for slot in neighbours if slot[0] == column]
        slots.sort(key=lambda slot: fmean([heights[left] for left in neighbours[slot]] or [0]))
        for row, slot in enumerate(slots):
            heights[slot] = (row - (len(slots) - 1) / 2) * _ROW_HEIGHT
    return heights


def _draw_link(link: Part, points: Sequence[tuple[float, float]], *, is_backward: bool) -> Markup:
    """Returns an arrow along the slots whose left edges are at these points."""
    path = start = f"M{points[0][0] + _BOX_WIDTH},{points[0][1]}"
    for (_, from_y), (x, y) in pairwise(points):
        path += f" H{x - _GAP + 6} C{x - _GAP / 2},{from_y} {x - _GAP / 2},{y} {x - 6},{y}"
    head = f"{start} l10,-5 v10 z" if is_backward else f"M{x},{y} l-10,-5 v10 z"
    title = element("title", f"{link.name}: {link.caption}")
    line = element("path", d=f"{path} h4", class_="line")
    return element("g", title, line, element("path", d=head), class_=link.tone)


def _draw_workload(workload: Part, x: float, y: float) -> Markup:
    """Returns a box whose left edge has its middle at the point."""
    name = workload.name
    middle = x + _BOX_WIDTH / 2
    # The names of one Helm release differ at their ends.
    label = name if len(name) <= _MAX_LABEL_LENGTH else f"…{name[1 - _MAX_LABEL_LENGTH :]}"
    return element(
        "g",
        element("title", name),
        element("rect", x=x, y=y - 23, width=_BOX_WIDTH, height=46, rx=8),
        element("text", label, x=middle, y=y - 3),
        element("text", workload.caption, x=middle, y=y + 14, class_="tally"),
        class_=workload.tone,
    )


def _draw_marks(part: Part, x: float, y: float) -> list[Markup]:
    """Returns a numbered disc for each of the part's findings, in a row that ends at the point."""
    marks = []
    for index, number in enumerate(reversed(part.findings)):
        disc = element("circle", cx=x - 21 * index, cy=y, r=11)
        label = element("text", str(number), x=x - 21 * index, y=y + 4.5)
        title = element("title", f"Finding {number}: {part.name}")
        marks.append(element("a", title, disc, label, href=f"#finding-{number}"))
    return marks
