"""The parts common to all time charts: the time axis, the fault's band, the lines of leader changes."""

from collections.abc import Sequence
from dataclasses import dataclass

from faultlab_operator.report.svg import Linear, element, ticks

WIDTH = 1120
LEFT, RIGHT, TOP, BOTTOM = 64, 18, 30, 34
LABEL_ROWS = 5
LETTER = 7.0
"""About the width of a letter in pixels."""
MIN_LABEL, MAX_LABEL = 8, 48
"""The length limits of a band's label."""
WIDEST_LEFT = WIDTH // 4
"""Longer names of members are cut."""


@dataclass(frozen=True)
class Band:
    """A fault, from its injection to its heal."""

    start_s: float
    end_s: float
    label: str


@dataclass(frozen=True)
class Mark:
    """A moment at which somebody was elected."""

    at_s: float
    label: str


@dataclass(frozen=True)
class TimeAxis:
    """One time axis for all charts, so that they line up."""

    start_s: float
    end_s: float
    bands: tuple[Band, ...]
    marks: tuple[Mark, ...]
    zero_s: float = 0.0
    """Where the axis begins to count, and what it says that is."""
    zero: str = "the load began"
    left: int = LEFT
    """Room for the labels beside the charts, in pixels; see `room_for`."""

    @property
    def x(self) -> Linear:
        return Linear(self.start_s, self.end_s, self.left, WIDTH - RIGHT)


def room_for(names: Sequence[str]) -> int:
    """Returns the left margin that these names need."""
    return min(WIDEST_LEFT, max([LEFT, *(round(16 + LETTER * len(name)) for name in names)]))


def chart(
    time_axis: TimeAxis, height: int, title: str, back: Sequence[str], body: Sequence[str], *, named: bool
) -> str:
    """A whole chart: `back` lies under the fault's band, `body` above it; with `named`, who and what."""
    below = height - BOTTOM
    parts = [
        *back,
        *_bands(time_axis, below, named=named),
        *body,
        *_marks(time_axis, below, named=named),
        *_time_axis(time_axis, below),
    ]
    inner = element("title", title) + "".join(parts)
    drawn = f'<svg class="chart" viewBox="0 0 {WIDTH} {height}" role="img">{inner}</svg>'
    return f'<div class="scroll">{drawn}</div>'


def value_axis(time_axis: TimeAxis, places: Sequence[tuple[float, str]], unit: str) -> list[str]:
    """Lines across with their labels; `places` are (y, label)."""
    lines = []
    for y, label in places:
        lines.append(element("line", class_="grid", x1=time_axis.left, x2=WIDTH - RIGHT, y1=y, y2=y))
        lines.append(element("text", label, class_="tick", x=time_axis.left - 8, y=y + 4, text_anchor="end"))
    lines.append(element("text", unit, class_="unit", x=6, y=TOP - 14))
    return lines


def _time_axis(time_axis: TimeAxis, below: float) -> list[str]:
    parts = [element("line", class_="axis", x1=time_axis.left, x2=WIDTH - RIGHT, y1=below, y2=below)]
    for value in ticks(time_axis.start_s - time_axis.zero_s, time_axis.end_s - time_axis.zero_s, 12):
        x = time_axis.x(value + time_axis.zero_s)
        parts.append(element("line", class_="axis", x1=x, x2=x, y1=below, y2=below + 5))
        parts.append(element("text", f"{value:g}", class_="tick", x=x, y=below + 18, text_anchor="middle"))
    label = f"seconds since {time_axis.zero}"
    parts.append(element("text", label, class_="unit", x=WIDTH - RIGHT, y=below + 31, text_anchor="end"))
    return parts


def _bands(time_axis: TimeAxis, below: float, *, named: bool) -> list[str]:
    parts = []
    free_from = 0.0
    for band in time_axis.bands:
        x1, x2 = (
            time_axis.x(max(band.start_s, time_axis.start_s)),
            time_axis.x(min(band.end_s, time_axis.end_s)),
        )
        if x2 <= x1:
            continue
        parts.append(element("rect", class_="band", x=x1, y=TOP, width=x2 - x1, height=below - TOP))
        label = _fitting(band.label, WIDTH - max(x1, free_from))
        if named and label:
            middle = max((x1 + x2) / 2, free_from + LETTER * len(label) / 2)
            middle = min(middle, WIDTH - LETTER * len(label) / 2)
            free_from = middle + LETTER * (len(label) / 2 + 2)
            parts.append(
                element("text", label, class_="band-label", x=middle, y=TOP - 8, text_anchor="middle")
            )
    return parts


def _fitting(label: str, room: float) -> str:
    """Truncates a label to fit; empty if too little would remain."""
    letters = min(MAX_LABEL, int(room / LETTER))
    if len(label) <= letters:
        return label
    return f"{label[: letters - 1]}…" if letters >= MIN_LABEL else ""


def _marks(time_axis: TimeAxis, below: float, *, named: bool) -> list[str]:
    """Labels that would overlap go one line lower, as far as there is room."""
    parts: list[str] = []
    free_from = [0.0] * LABEL_ROWS
    for mark in sorted(time_axis.marks, key=lambda each: each.at_s):
        if not time_axis.start_s <= mark.at_s <= time_axis.end_s:
            continue
        x = time_axis.x(mark.at_s)
        parts.append(element("line", class_="mark", x1=x, x2=x, y1=TOP, y2=below))
        width = LETTER * len(mark.label)
        fits = x + width < WIDTH - RIGHT
        left = x if fits else x - width
        row = next((row for row, free in enumerate(free_from) if free <= left), None)
        if not named or row is None:
            continue
        free_from[row] = left + width + 12
        place = {"x": x + 5 if fits else x - 5, "y": TOP + 12 + 15 * row}
        anchor = "start" if fits else "end"
        parts.append(element("text", mark.label, class_="mark-label", text_anchor=anchor, **place))
    return parts
