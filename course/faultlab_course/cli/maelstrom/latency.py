"""Draws each operation's latency over time: a chart for each kind of operation, all with one scale."""

from collections.abc import Iterator, Sequence
from itertools import chain
from math import ceil, floor, log10
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab.history import Operation
from faultlab.percentiles import percentile
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.report.svg import LinearScale, element
from faultlab_operator.report.time_axis import BOTTOM, TOP, TimeAxis, draw_chart, draw_value_axis

HEIGHT: Final = 230
MAX_MARKS: Final = 6_000
"""The limit for one outcome in one chart. Beyond it, operations that lie close together share a mark."""
_MIN_LATENCY_MS: Final = 0.01
_MAX_LARGE_MARKS: Final = 1_000
"""More operations of one outcome get smaller marks, so that they do not hide the others."""
_DOT: Final = "m-2.5 0a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0"
_SPECK: Final = "m-1.2-1.2h2.4v2.4h-2.4z"
_SHAPES: Final = {"ok": _DOT, "fail": "m-2.5-2.5h5v5h-5z", "info": "m0-3.5l3.5 6h-7z"}
"""The mark of each outcome. The shapes differ so that nobody depends on the colours."""


class LatencyChart(NamedTuple):
    kind: str
    total: int
    succeeded: int
    quantiles_ms: tuple[float, float, float] | None
    """The median, the 99th percentile and the maximum of the successful operations, if there are any."""
    drawing: Markup


def draw_latency_charts(time_axis: TimeAxis, operations: Sequence[Operation]) -> Iterator[LatencyChart]:
    """Yields a latency chart for each kind of operation.

    An operation is drawn at its start. One that was still open when the run ended is left out.
    """
    by_kind: dict[str, list[tuple[Operation, float]]] = {}
    for operation in operations:
        if (latency_ns := operation.latency) is not None:
            by_kind.setdefault(operation.f, []).append(
                (operation, max(_MIN_LATENCY_MS, latency_ns / NS_PER_MS))
            )
    latencies_ms = [latency_ms for _, latency_ms in chain.from_iterable(by_kind.values())]
    if not latencies_ms:
        return
    # The scale is logarithmic: a timeout is ten thousand times an ordinary response.
    lowest = floor(log10(min(latencies_ms)))
    highest = max(lowest + 2, ceil(log10(max(latencies_ms))))
    y = LinearScale(lowest, highest, HEIGHT - BOTTOM, TOP)
    axis = draw_value_axis(
        time_axis, [(y(power), _format_axis_label(power)) for power in range(lowest, highest + 1)], ""
    )
    x = time_axis.x
    for number, (kind, timed) in enumerate(sorted(by_kind.items())):
        points: dict[str, list[tuple[float, float]]] = {}
        for operation, latency_ms in timed:
            point = (x(operation.start / NS_PER_S), y(log10(latency_ms)))
            points.setdefault(operation.outcome, []).append(point)
        # The rarest outcome is drawn last, on top.
        by_frequency = sorted(points, key=lambda outcome: -len(points[outcome]))
        body = [_draw_marks(outcome, points[outcome]) for outcome in by_frequency]
        drawing = draw_chart(
            time_axis, HEIGHT, f"The latency of each {kind}", axis, body, with_labels=number == 0
        )
        ok = sorted(latency_ms for operation, latency_ms in timed if operation.outcome == "ok")
        quantiles = (percentile(ok, 50), percentile(ok, 99), ok[-1]) if ok else None
        yield LatencyChart(kind, len(timed), len(ok), quantiles, drawing)


def _draw_marks(outcome: str, points: list[tuple[float, float]]) -> Markup:
    """Returns one SVG path that marks an outcome's points, thinned out, and as specks if there are many."""
    mark = _SPECK if len(points) > _MAX_LARGE_MARKS else _SHAPES[outcome]
    path = "".join(f"M{x:.1f} {y:.1f}{mark}" for x, y in _thin_out(points))
    return element("path", d=path, fill_opacity=0.8, style=f"--is: var(--{outcome})")


def _thin_out(points: list[tuple[float, float]]) -> list[tuple[float, float]]:
    """Keeps one point of each cell of a grid. Unlike a sample, that never loses a point that stands alone."""
    cell = 1.0
    while len(points) > MAX_MARKS:
        points = list({(x // cell, y // cell): (x, y) for x, y in points}.values())
        cell += 0.5
    return points


def _format_axis_label(power: int) -> str:
    """Returns the label for 10 to the given power in milliseconds, such as "10 ms" or "1 s"."""
    return f"{10.0**power:g} ms" if power < 3 else f"{10 ** (power - 3):,} s"
