"""Draws the static charts: throughput, and the members' roles as lanes."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain

from markupsafe import Markup

from faultlab_operator.report.series import Bucket, Buckets, RoleSpan
from faultlab_operator.report.svg import LinearScale, area, element, polyline
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import (
    BOTTOM,
    TOP,
    TimeAxis,
    draw_chart,
    draw_linear_axis,
    draw_row_name,
    in_both_widths,
)

HEIGHT = 260
LANE_HEIGHT = 26
MIN_LABELLED_WIDTH = 80
"""The minimum width of a labelled segment, in pixels."""
ROLE_DESCRIPTIONS = {"preCandidate": "asks whether it could win (pre-vote)"}
"""Descriptions of roles whose names are unclear."""


def find_peak_rate(buckets: Buckets) -> float:
    """Returns the load's peak rate in operations per second, for the axis of the throughput chart.

    The final reads after the last write are left out: they come as fast as they can, and are cut off at the
    top.
    """
    writing = [index for index, bucket in enumerate(buckets.buckets) if bucket.writes]
    load = buckets.buckets[: writing[-1]] if len(writing) > 1 else buckets.buckets
    return max(map(_get_bucket_height, load), default=0) * buckets.per_second


@in_both_widths
def draw_throughput(time_axis: TimeAxis, buckets: Buckets, highest: float | None = None) -> Markup:
    """Draws the throughput: successful reads and writes stacked, with the lost writes marked.

    Refused and unknown operations are lines. `highest` sets the axis, so that several charts can share a
    scale.
    """
    bottom = HEIGHT - BOTTOM
    y = LinearScale(0, max(10.0, (highest or find_peak_rate(buckets)) * 1.2), bottom, TOP)
    times = [time_axis.x(buckets.middle_s(index)) for index in range(len(buckets.buckets))]

    def to_points(counts: Sequence[int]) -> list[tuple[float, float]]:
        rates = [count * buckets.per_second for count in counts]
        return [(x, y(min(rate, y.high))) for x, rate in zip(times, rates, strict=True)]

    columns = buckets.buckets
    ground = to_points([0] * len(columns))
    reads = to_points([bucket.reads for bucket in columns])
    both = to_points([bucket.reads + bucket.writes for bucket in columns])
    axis = draw_linear_axis(time_axis, y, 5, "operations/s")
    body = [
        area(reads, ground, "reads"),
        area(both, reads, "writes"),
        area(to_points([bucket.reads + bucket.gone for bucket in columns]), reads, "gone"),
        polyline(to_points([bucket.refused for bucket in columns]), "refused"),
        polyline(to_points([bucket.unknown for bucket in columns]), "unknown"),
    ]
    return draw_chart(time_axis, HEIGHT, "Operations per second over time", axis, body, with_labels=True)


@in_both_widths
def draw_lanes(
    time_axis: TimeAxis,
    roles: Mapping[str, Sequence[RoleSpan]],
    cut_off: Mapping[str, Sequence[tuple[float, float]]],
    down: Mapping[str, Sequence[tuple[float, float]]],
) -> Markup:
    """Draws one lane for each member, coloured by its role, with a legend.

    `cut_off` has the (start, end) times in which each member was on the cut-off side, and `down` those in
    which it was killed or paused.
    """
    time_axis = time_axis.widen_margin(list(roles))
    colours = _assign_colours(roles)
    height = TOP + LANE_HEIGHT * len(roles) + BOTTOM
    body: list[str] = []
    for row, (member, stretches) in enumerate(roles.items()):
        y = TOP + row * LANE_HEIGHT
        body.append(draw_row_name(time_axis, member, y + 17))
        # A member that is down has no role, whatever it reported last.
        body += _draw_lane(time_axis, _cut_out(stretches, down.get(member, ())), y, colours)
        body += _draw_boxes(time_axis, down.get(member, ()), y, "down")
        body += _draw_boxes(time_axis, cut_off.get(member, ()), y, "cut-off")
    drawn = draw_chart(time_axis, height, "Each member's role over time", [], body, with_labels=False)
    all_spans = chain.from_iterable(roles.values())
    leading = dict.fromkeys(stretch.role for stretch in all_spans if stretch.leads)
    keys = [*((role, "leader") for role in leading), *colours.items()]
    if any(down.get(member) for member in roles):
        keys.append(("killed or paused", "none"))
    return render(
        "lanes.html", keys=[(ROLE_DESCRIPTIONS.get(role, role), colour) for role, colour in keys], chart=drawn
    )


def _cut_out(stretches: Sequence[RoleSpan], gaps: Sequence[tuple[float, float]]) -> Sequence[RoleSpan]:
    """Returns the parts of the spans that lie outside the (start, end) times of the gaps."""
    for start_s, end_s in gaps:
        before = [
            replace(span, end_s=min(span.end_s, start_s)) for span in stretches if span.start_s < start_s
        ]
        after = [replace(span, start_s=max(span.start_s, end_s)) for span in stretches if span.end_s > end_s]
        stretches = [*before, *after]
    return stretches


def _draw_boxes(
    time_axis: TimeAxis, times: Sequence[tuple[float, float]], y: float, class_: str
) -> Iterator[Markup]:
    """Yields a box in a lane for the visible part of each (start, end) time."""
    for start_s, end_s in times:
        x1 = time_axis.x(max(start_s, time_axis.start_s))
        x2 = time_axis.x(min(end_s, time_axis.end_s))
        if x2 > x1:
            yield element("rect", class_=class_, x=x1, y=y + 3, width=x2 - x1, height=LANE_HEIGHT - 6)


def _assign_colours(roles: Mapping[str, Sequence[RoleSpan]]) -> dict[str, str]:
    """Returns a CSS class for each non-leader role; the role held longest gets the most muted colour."""
    spent_s: dict[str, float] = {}
    for stretch in chain.from_iterable(roles.values()):
        if not stretch.leads:
            spent_s[stretch.role] = spent_s.get(stretch.role, 0) + stretch.end_s - stretch.start_s
    by_time = sorted(spent_s, key=lambda role: -spent_s[role])
    return {role: f"role-{min(rank, 2)}" for rank, role in enumerate(by_time)}


def _draw_lane(
    time_axis: TimeAxis, stretches: Sequence[RoleSpan], y: float, colours: Mapping[str, str]
) -> Iterator[str]:
    """Yields one shape for each colour of a lane, and then its labels.

    A span that ends less than a pixel after the last is left out, because members that cannot agree change
    their roles thousands of times.
    """
    shapes: dict[str, list[str]] = {}
    labels: list[Markup] = []
    drawn_to = 0.0
    for stretch in stretches:
        x1 = time_axis.x(stretch.start_s)
        x2 = time_axis.x(stretch.end_s)
        if x2 < drawn_to + 1:
            continue
        drawn_to = x2
        colour = "leader" if stretch.leads else colours[stretch.role]
        outline = f"M{x1:.1f} {y + 3:g}H{max(x1 + 1, x2):.1f}v{LANE_HEIGHT - 6}H{x1:.1f}z"
        shapes.setdefault(colour, []).append(outline)
        if stretch.leads and x2 - x1 > MIN_LABELLED_WIDTH:
            term = "" if stretch.term is None else f" term {stretch.term}"
            labels.append(element("text", f"leads{term}", class_="lane-label", x=x1 + 6, y=y + 17))
    yield from (element("path", class_=colour, d="".join(outlines)) for colour, outlines in shapes.items())
    yield from labels


def _get_bucket_height(bucket: Bucket) -> int:
    """Returns the largest of the bucket's plotted values: reads plus writes, refused, or unknown."""
    return max(bucket.reads + bucket.writes, bucket.refused, bucket.unknown)
