"""The parts common to all time charts: the time axis, the fault's band, the lines of leader changes."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import wraps
from itertools import chain
from textwrap import shorten, wrap
from typing import Any, NamedTuple

from markupsafe import Markup

from faultlab_operator.report.svg import LinearScale, compute_ticks, element
from faultlab_operator.report.templating import render

WIDTH = 1120
LEFT = 64
RIGHT = 18
TOP = 30
BOTTOM = 34
LABEL_ROWS = 5
LETTER_WIDTH = 7.6
"""About the width of a bold letter in pixels."""
MAX_LABEL = 70
"""The length limit of a band's label."""
BAND_ROWS, BAND_ROW_HEIGHT = 4, 20
"""The rows of labels above a chart. A band that finds no room in them is named by its tooltip only."""
UNIT_WIDTH = 92.0
"""The room for the unit, in the lowest of these rows."""
MAX_LEFT_SHARE = 0.25
"""The share of a chart's width that the names of its rows may take. Longer names lose their beginning."""
NARROW_WIDTH = 360
NARROW_LEFT = 52
"""The width and the left margin of a chart on a phone."""
TICK_SPACE = 93
CAPTION_LETTER_WIDTH = 6.6
CAPTION_LINE_HEIGHT = 14


@dataclass(frozen=True)
class Band:
    """A fault, from its injection to its heal."""

    start_s: float
    end_s: float
    label: str
    gaps_s: tuple[tuple[float, float], ...] = ()
    """The start and end of each period in which the fault was not in effect."""

    def split_at_gaps(self) -> list[Band]:
        """Returns a band for each period in which the fault was in effect."""
        bands: list[Band] = []
        start_s = self.start_s
        for from_s, until_s in (*sorted(self.gaps_s), (self.end_s, self.end_s)):
            if start_s < from_s:
                bands.append(Band(start_s, from_s, self.label))
            start_s = max(start_s, until_s)
        return bands


@dataclass(frozen=True)
class Mark:
    """The time of an election or a mitigation, or the start of a phase."""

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
    """The time at which the axis shows 0. `zero` says what happened then."""
    zero: str = "the clients were started"
    left: int = LEFT
    """The room for the labels beside the charts, in pixels. See `compute_left_margin`."""
    caption: str = ""
    """What the axis shows, if that is not time."""
    width: int = WIDTH

    @property
    def x(self) -> LinearScale:
        """The scale that converts seconds on the history's clock to x coordinates."""
        return LinearScale(self.start_s, self.end_s, self.left, self.right)

    @property
    def right(self) -> int:
        """The x coordinate of the axis' end."""
        return self.width - RIGHT

    def widen_margin(self, names: Sequence[str]) -> TimeAxis:
        """Returns the axis with room for these names at its left."""
        return replace(self, left=max(self.left, compute_left_margin(names, self.width)))


def compute_left_margin(names: Sequence[str], width: int = WIDTH) -> int:
    """Returns the left margin that the longest of these names needs in a chart of this width."""
    needed = max([LEFT, *(round(16 + LETTER_WIDTH * len(name)) for name in names)])
    return min(round(MAX_LEFT_SHARE * width), needed)


def in_both_widths[**P](draw: Callable[P, Markup]) -> Callable[P, Markup]:
    """Makes a function with a positional `TimeAxis` draw twice: for a wide screen or paper, and for a phone.

    The page's style shows one of the two. Scaling one drawing would make its text unreadable.
    """

    def narrow(value: object) -> Any:
        return replace(value, width=NARROW_WIDTH, left=NARROW_LEFT) if isinstance(value, TimeAxis) else value

    @wraps(draw)
    def draw_both(*args: P.args, **kwargs: P.kwargs) -> Markup:
        for_phone = draw(*map(narrow, args), **kwargs)
        both = Markup('<div class="for-wide">{}</div><div class="for-phone">{}</div>')
        return both.format(draw(*args, **kwargs), for_phone)

    return draw_both


def draw_row_name(time_axis: TimeAxis, name: str, y: float) -> Markup:
    """Draws a name in the left margin. One that is too long keeps its end, in which names of pods differ."""
    room = round((time_axis.left - 12) / LETTER_WIDTH)
    text = name if len(name) <= room else f"…{name[1 - room :]}"
    return element("text", text, class_="tick", x=time_axis.left - 8, y=y, text_anchor="end")


def draw_chart(
    time_axis: TimeAxis,
    height: int,
    title: str,
    back: Sequence[str],
    body: Sequence[str],
    *,
    with_labels: bool,
    **attributes: object,
) -> Markup:
    """Draws a whole chart with its time axis. `back` lies under the faults' bands, and `body` above them.

    `with_labels` adds the labels of the bands and of the elections.
    """
    bottom = height - BOTTOM
    above = compute_headroom(time_axis) if with_labels else 0
    below = CAPTION_LINE_HEIGHT * (len(_wrap_caption(time_axis)) - 1) + 2
    drawing = element(
        "svg",
        element("title", title),
        *back,
        *_draw_bands(time_axis, bottom),
        *(_draw_band_labels(time_axis) if with_labels else ()),
        *body,
        *_draw_marks(time_axis, bottom, with_labels=with_labels),
        *_draw_time_axis(time_axis, bottom),
        class_="chart",
        viewBox=f"0 {-above} {time_axis.width} {height + above + below}",
        role="img",
        **attributes,
    )
    return render("chart.html", drawing=drawing)


def compute_headroom(time_axis: TimeAxis) -> int:
    """Returns how far a chart grows upwards for further rows of its bands' labels."""
    return BAND_ROW_HEIGHT * max((label.row for label in _lay_out_labels(time_axis)), default=0)


def draw_value_axis(time_axis: TimeAxis, labels: Sequence[tuple[float, str]], unit: str) -> list[Markup]:
    """Draws the horizontal grid lines and the unit. `labels` are pairs of a y coordinate and a text."""
    lines: list[Markup] = []
    for y, label in labels:
        lines.append(element("line", class_="grid", x1=time_axis.left, x2=time_axis.right, y1=y, y2=y))
        lines.append(element("text", label, class_="tick", x=time_axis.left - 8, y=y + 4, text_anchor="end"))
    lines.append(element("text", unit, class_="unit", x=6, y=TOP - 10))
    return lines


def draw_linear_axis(time_axis: TimeAxis, y: LinearScale, tick_count: int, unit: str) -> list[Markup]:
    """Draws a value axis with about `tick_count` round numbers."""
    labels = [(y(value), f"{value:g}") for value in compute_ticks(0, y.high, tick_count)]
    return draw_value_axis(time_axis, labels, unit)


def _draw_time_axis(time_axis: TimeAxis, bottom: float) -> list[Markup]:
    """Returns the SVG elements of the axis at height `bottom`: its line, labelled ticks and caption."""
    elements = [element("line", class_="axis", x1=time_axis.left, x2=time_axis.right, y1=bottom, y2=bottom)]
    count = max(6, time_axis.width // TICK_SPACE)
    for value in compute_ticks(
        time_axis.start_s - time_axis.zero_s, time_axis.end_s - time_axis.zero_s, count
    ):
        x = time_axis.x(value + time_axis.zero_s)
        elements.append(element("line", class_="axis", x1=x, x2=x, y1=bottom, y2=bottom + 5))
        elements.append(
            element("text", f"{value:g}", class_="tick", x=x, y=bottom + 18, text_anchor="middle")
        )
    for row, line in enumerate(_wrap_caption(time_axis)):
        y = bottom + 32 + CAPTION_LINE_HEIGHT * row
        elements.append(element("text", line, class_="unit", x=time_axis.right, y=y, text_anchor="end"))
    return elements


def _wrap_caption(time_axis: TimeAxis) -> list[str]:
    """Returns the lines below the axis that say what it shows."""
    caption = time_axis.caption or f"seconds since {time_axis.zero}"
    return wrap(caption, int(time_axis.right / CAPTION_LETTER_WIDTH))


class _Span(NamedTuple):
    """The visible part of a band, in pixels."""

    left: float
    right: float
    label: str


class _Label(NamedTuple):
    span: _Span
    text: str
    row: int
    """The row above the chart. 0 is next to it."""
    end: float | None
    """Where the text ends, if there is no room for it to begin with its band."""


def _find_visible_spans(time_axis: TimeAxis, bands: Iterable[Band]) -> list[_Span]:
    """Returns the left and right x and the label of each fault's band, clipped to the axis and sorted."""
    spans: list[_Span] = []
    for band in bands:
        start_s, end_s = max(band.start_s, time_axis.start_s), min(band.end_s, time_axis.end_s)
        if start_s < end_s:
            spans.append(_Span(time_axis.x(start_s), time_axis.x(end_s), band.label))
    return sorted(spans)


def _draw_bands(time_axis: TimeAxis, bottom: float) -> list[Markup]:
    """Returns a rectangle for each visible fault, with the fault's label as its tooltip."""
    bands = chain.from_iterable(band.split_at_gaps() for band in time_axis.bands)
    return [
        element(
            "rect",
            element("title", label),
            class_="band",
            x=left,
            y=TOP,
            width=right - left,
            height=bottom - TOP,
        )
        for left, right, label in _find_visible_spans(time_axis, bands)
    ]


def _lay_out_labels(time_axis: TimeAxis) -> list[_Label]:
    """Assigns each visible band's label to a row, and leaves out those for which no row has room.

    A label stays at its band, and goes up if another is in the way.
    """
    labels: list[_Label] = []
    free_from = [UNIT_WIDTH] + [0.0] * (BAND_ROWS - 1)
    for span in _find_visible_spans(time_axis, time_axis.bands):
        letters = min(MAX_LABEL, int(time_axis.width / LETTER_WIDTH))
        text = shorten(span.label, letters, placeholder=" …", break_on_hyphens=False)
        width = LETTER_WIDTH * len(text)
        end = max(span.right, width) if span.left + width > time_axis.width else None
        left = span.left if end is None else min(span.left, end - width)
        right = max(span.right, span.left + width) if end is None else end
        row = next((row for row, free in enumerate(free_from) if free <= left), None)
        if row is not None:
            free_from[row] = right + 2 * LETTER_WIDTH
            labels.append(_Label(span, text, row, end))
    return labels


def _draw_band_labels(time_axis: TimeAxis) -> list[Markup]:
    """Draws the bands' labels, each underlined for the time of its fault to tell overlapping bands apart."""
    elements: list[Markup] = []
    for span, text, row, end in _lay_out_labels(time_axis):
        y = TOP - 3 - BAND_ROW_HEIGHT * row
        x, anchor = (span.left, "start") if end is None else (end, "end")
        elements.append(element("line", class_="band-span", x1=span.left, x2=span.right, y1=y, y2=y))
        elements.append(element("text", text, class_="band-label", x=x, y=y - 5, text_anchor=anchor))
    return elements


def _draw_marks(time_axis: TimeAxis, bottom: float, *, with_labels: bool) -> list[str]:
    """Draws a line for each mark. Labels that would overlap go one row lower, as far as there is room."""
    elements: list[str] = []
    free_from = [0.0] * LABEL_ROWS
    for mark in sorted(time_axis.marks, key=lambda mark: mark.at_s):
        if not time_axis.start_s <= mark.at_s <= time_axis.end_s:
            continue
        x = time_axis.x(mark.at_s)
        elements.append(element("line", class_="mark", x1=x, x2=x, y1=TOP, y2=bottom))
        width = LETTER_WIDTH * len(mark.label)
        fits = x + width < time_axis.right
        left = x if fits else max(time_axis.left, x - width)
        row = next((row for row, free in enumerate(free_from) if free <= left), None)
        if not with_labels or row is None:
            continue
        free_from[row] = left + width + 12
        position = {"x": x + 5 if fits else left + width - 5, "y": TOP + 12 + 15 * row}
        anchor = "start" if fits else "end"
        elements.append(element("text", mark.label, class_="mark-label", text_anchor=anchor, **position))
    return elements
