"""The charts of the containers' memory, file descriptors and threads."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil
from typing import Final

from markupsafe import Markup

from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge.leaks.growth import measure_level
from faultlab_operator.judge.loaded_run import RecordedRun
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
from faultlab_operator.runs.resource_usage import ContainerUsage, Resource, UsageRecord

HEIGHT: Final = 190
MAX_LINES: Final = 40
MAX_POINTS_PER_LINE: Final = 120
COLOURS: Final = ("var(--fail)", "var(--accent)", "var(--ok)", "var(--info)", "var(--ink)")
OTHER_COLOUR: Final = "var(--follower)"


@dataclass(frozen=True)
class _Line:
    """One resource of one container."""

    label: str
    segments: list[list[tuple[float, int]]]
    """Seconds on the time axis and values, with a segment for each instance of the container."""
    before: int
    after: int

    @property
    def peak(self) -> int:
        """The highest value in any of the line's segments."""
        return max(value for _, value in chain.from_iterable(self.segments))


def render_usage_charts(run: RecordedRun, time_axis: TimeAxis) -> Markup:
    """Returns the report's section on resource usage; empty for a run without samples."""
    if run.record.load_started_at is None:
        return Markup()
    zero_ns = parse_wall_ns(run.record.load_started_at)
    lines = {
        resource: _build_lines(run.resource_usage, resource, time_axis, zero_ns) for resource in Resource
    }
    ranking = _rank_containers(lines)
    if not ranking:
        return Markup()
    colours = dict(zip(ranking, COLOURS, strict=False))
    charts: list[tuple[str, list[tuple[str, str]], Markup]] = []
    for resource, by_label in lines.items():
        visible = [by_label[label] for label in ranking[:MAX_LINES]]
        legend = [(colour, _describe(by_label[label], resource)) for label, colour in colours.items()]
        if len(visible) > len(colours):
            legend.append((OTHER_COLOUR, f"{len(visible) - len(colours)} more"))
        charts.append((resource.label, legend, _draw(visible, resource, colours, time_axis)))
    return render(
        "resource_usage.html",
        charts=charts,
        omitted=len(ranking[MAX_LINES:]),
        is_open=any(is_leak_check(entry) for entry in run.record.scenario_spec.expect),
    )


def _build_lines(
    usage: UsageRecord, resource: Resource, time_axis: TimeAxis, zero_ns: int
) -> dict[str, _Line]:
    """Returns each container's line for one resource by label, with a segment for each instance."""
    instances: defaultdict[str, list[ContainerUsage]] = defaultdict(list)
    for container in usage.containers.values():
        instances[container.label].append(container)
    lines: dict[str, _Line] = {}
    for label, containers in instances.items():
        segments: list[list[tuple[float, int]]] = []
        for container in containers:
            points = [
                ((sample.time_ns - zero_ns) / NS_PER_S, sample.get(resource)) for sample in container.samples
            ]
            if visible := [point for point in points if time_axis.start_s <= point[0] <= time_axis.end_s]:
                segments.append(visible)
        if segments:
            baseline = measure_level(containers[0], resource, min(usage.onsets_ns, default=0))
            lines[label] = _Line(label, segments, baseline or segments[0][0][1], segments[-1][-1][1])
    return lines


def _rank_containers(lines: dict[Resource, dict[str, _Line]]) -> list[str]:
    """Orders the containers by their largest growth, as a share of the height of its chart."""
    scores: defaultdict[str, float] = defaultdict(float)
    for by_label in lines.values():
        highest = max([1, *(line.peak for line in by_label.values())])
        for label, line in by_label.items():
            scores[label] = max(scores[label], (line.after - line.before) / highest)
    return sorted(scores, key=lambda label: (-scores[label], label))


def _describe(line: _Line, resource: Resource) -> str:
    """Returns a line's caption: the container, its usage before and after, and whether it restarted."""
    text = (
        f"{line.label}: {format_quantity(line.before, resource.unit)} → "
        f"{format_quantity(line.after, resource.unit)}"
    )
    return f"{text} (restarted)" if len(line.segments) > 1 else text


@in_both_widths
def _draw(lines: Sequence[_Line], resource: Resource, colours: dict[str, str], time_axis: TimeAxis) -> Markup:
    """Draws the chart of one resource over time, with a line for each container."""
    scale, unit = (2**20, "MiB") if resource is Resource.MEMORY else (1, "")
    y = LinearScale(0, max(4.0, 1.15 * max(line.peak for line in lines) / scale), HEIGHT - BOTTOM, TOP)
    paths: list[Markup] = []
    for line in reversed(lines):  # The coloured lines go on top.
        stride = ceil(sum(map(len, line.segments)) / MAX_POINTS_PER_LINE)
        commands = ""
        for segment in line.segments:
            points = [*segment[::stride], segment[-1]]
            commands += "M" + " ".join(
                f"{time_axis.x(at_s):.0f},{y(value / scale):.0f}" for at_s, value in points
            )
        paths.append(
            element(
                "path",
                element("title", _describe(line, resource)),
                d=commands,
                style=f"fill:none;stroke:{colours.get(line.label, OTHER_COLOUR)}",
                stroke_width=2 if line.label in colours else 1,
                stroke_linecap="round",
            )
        )
    axis = draw_value_axis(
        time_axis, [(y(value), f"{value:,.0f}") for value in compute_ticks(0, y.high, 4)], unit
    )
    return draw_chart(
        time_axis, HEIGHT, f"{resource.label.capitalize()} over time", axis, paths, with_labels=False
    )
