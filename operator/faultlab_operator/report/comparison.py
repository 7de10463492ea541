"""Shows several runs on one page and one time axis: their summaries, their settings and their results.

The axis counts from the first fault of each run, so their effects line up.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from faultlab.contract.run import VerdictDocument
from faultlab.contract.summary import Summary
from faultlab.contract.web_ui import Change
from faultlab.history.totals import compute_totals
from faultlab_operator.common.formatting import (
    format_duration,
    format_milliseconds,
    format_number,
    format_percent,
)
from faultlab_operator.common.presentation import format_recovery
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.report import charts, heat, side_by_side
from faultlab_operator.report.embedded_replay import embed_replay
from faultlab_operator.report.page import MAX_BYTES, build_time_axis, draw_role_lanes, render_page
from faultlab_operator.report.series import Buckets, bucket_operations
from faultlab_operator.report.service import RequestCharts
from faultlab_operator.report.side_by_side import Row, build_rows
from faultlab_operator.report.time_axis import TimeAxis
from faultlab_operator.systems.contract import OUTAGE_MS
from faultlab_operator.systems.outages import Attempt, iter_outages

DEFAULT_LABELS: Final = ("before", "after")
"""The labels of two runs that have none of their own."""


class Difference(NamedTuple):
    """One thing that two runs do not have in common."""

    name: str
    before: str
    after: str


class JudgedRun(NamedTuple):
    """A run with its verdict."""

    run: RecordedRun
    verdict: VerdictDocument
    changes: Sequence[Change] = ()
    """The changes of the run's `Replay`. Without any, the page has only static charts."""
    label: str = ""
    """The heading of the run's column."""
    report: str = ""
    """The address of the run's own report, relative to the comparison's."""

    @property
    def lesson(self) -> Summary:
        """The summary at the top of the run's verdict."""
        return self.verdict.lesson

    @property
    def called(self) -> str:
        """The run's scenario, start time and seed, as a caption."""
        began = self.verdict.started_at[:19].replace("T", " ")
        return f"{self.verdict.scenario}, {began} UTC, seed {self.verdict.seed}"


def compare_surroundings(before: VerdictDocument, after: VerdictDocument) -> list[Difference]:
    """Returns the differences in scenario, world and versions."""
    return _to_differences(side_by_side.build_surrounding_rows([before, after]))


def compare_settings(before: Any, after: Any) -> list[Difference]:
    """Returns the fields in which two scenarios' specs differ, by path. Systems are matched by name."""
    return _to_differences(side_by_side.build_setting_rows([before, after]))


def compare_numbers(before: JudgedRun, after: JudgedRun) -> list[Difference]:
    """Compares the verdicts, the general numbers that either run has, and the checks whose results differ."""
    verdicts = [before.verdict, after.verdict]
    verdict_rows = build_rows([{"verdict": verdict.verdict} for verdict in verdicts])
    check_rows = build_rows([_list_check_results(verdict) for verdict in verdicts])
    return _to_differences(
        [*verdict_rows, *_build_measured_rows([before, after]), *(row for row in check_rows if row.differs)]
    )


def _list_check_results(verdict: VerdictDocument) -> dict[str, str]:
    """Returns each check's result under the row label "check NAME"."""
    return {f"check {check.name}": check.result for check in verdict.checks}


def _to_differences(rows: Sequence[Row]) -> list[Difference]:
    """Converts rows that compare two runs into differences, each with the name and both texts."""
    return [Difference(row.name, *row.texts) for row in rows]


def build_further_rows(runs: Sequence[JudgedRun]) -> list[Row]:
    """Returns the rows of the runs' general numbers, except those that are figures of their summaries."""
    figures: set[str] = set()
    for judged in runs:
        figures.update(figure.name for figure in judged.lesson.figures)
    return [row for row in _build_measured_rows(runs) if _FIGURE_NAMES.get(row.name, row.name) not in figures]


_FIGURE_NAMES: Final = {"acknowledged writes lost": "writesLost", "unavailability": "longestOutage"}
"""The figures that state a general number under another name."""


def _build_measured_rows(runs: Sequence[JudgedRun]) -> list[Row]:
    """Returns the rows that compare the runs' numbers, served load, component outcomes and table cells."""
    verdicts = [judged.verdict for judged in runs]
    rows = build_rows([_format_general_numbers(judged) for judged in runs])
    if any(verdict.served is not None for verdict in verdicts):
        rows += build_rows([{"load served": _format_served(verdict.served)} for verdict in verdicts])
    rows += build_rows([_list_component_outcomes(verdict) for verdict in verdicts])
    return rows + _match_table_cells(verdicts)


def _list_component_outcomes(verdict: VerdictDocument) -> dict[str, str]:
    """Returns the summary of what happened to each component, by the component's name."""
    return {part.name: part.happened for part in verdict.parts}


def _format_general_numbers(judged: JudgedRun) -> dict[str, str]:
    """Returns the run's general numbers as text, by label. Those that were not measured are left out."""
    verdict = judged.verdict
    operations = judged.verdict.operations
    if verdict.service is not None:
        return {} if verdict.service.recovered is None else {"recovery": format_recovery(verdict.service)}
    texts: dict[str, str] = {}
    if verdict.failover_ms is not None:
        texts["failover"] = format_milliseconds(verdict.failover_ms)
    if verdict.unavailability_ms is not None:
        texts["unavailability"] = format_milliseconds(verdict.unavailability_ms)
    writes = (Attempt.from_operation(op) for op in judged.run.operations if op.is_write)
    outages = iter_outages(writes, compute_totals(judged.run.operations).acknowledged)
    lengths = (end_ns - start_ns for start_ns, end_ns in outages)
    stalled_ns = sum(length for length in lengths if length >= OUTAGE_MS * NS_PER_MS)
    texts["total time without a successful write"] = format_duration(stalled_ns)
    texts["acknowledged writes lost"] = format_number(verdict.lost_writes)
    if verdict.leader_before or verdict.leader_after:
        texts[verdict.leader_title] = f"{verdict.leader_before or '-'} → {verdict.leader_after or '-'}"
    if verdict.terms:
        texts["elections"] = format_number(len(verdict.terms))
    texts["operations that succeeded"] = format_number(operations.ok)
    texts["refused"] = format_number(operations.fail)
    texts["unknown"] = format_number(operations.info)
    return texts


def _format_served(share: float | None) -> str:
    """Returns the share of the load that was served in percent.

    None means that there was capacity for all.
    """
    return "there was capacity for all" if share is None else format_percent(share)


def _match_table_cells(verdicts: Sequence[VerdictDocument]) -> list[Row]:
    """Returns a comparison row for each cell that the first tables of all verdicts have.

    Returns none unless the tables have equal columns and uniquely named rows.
    """
    tables = [verdict.tables[0] for verdict in verdicts if verdict.tables]
    if len(tables) < len(verdicts) or any(table.heads != tables[0].heads for table in tables):
        return []
    for table in tables:
        if len({row[0] for row in table.rows}) < len(table.rows):
            return []
    columns: list[dict[str, str]] = [{} for _ in tables]
    for table, column in zip(tables, columns, strict=True):
        for name, *cells in table.rows:
            for head, cell in zip(table.heads[1:], cells, strict=False):
                column[f"{head} ({name})"] = cell
    common_names = set(columns[0]).intersection(*columns) if columns else set()
    return [row for row in build_rows(columns) if row.name in common_names]


def render_runs(runs: Sequence[JudgedRun], warnings: Sequence[str] = ()) -> str:
    """Renders the HTML page that compares any number of labelled runs.

    For exactly two runs with `changes`, it also embeds replays that play together, if they fit.
    """
    verdicts = [judged.verdict for judged in runs]
    buckets = [
        bucket_operations(judged.run.operations, judged.run.missing_writes.values()) for judged in runs
    ]
    axes = _align_axes(
        [build_time_axis(judged.run, counts) for judged, counts in zip(runs, buckets, strict=True)]
    )
    settings, brief_settings = side_by_side.find_differences(verdicts)
    maps = [(judged.label, judged.verdict.heat_maps, axis) for judged, axis in zip(runs, axes, strict=True)]
    values: dict[str, object] = {
        "runs": runs,
        "warnings": warnings,
        "figures": side_by_side.build_figure_rows([judged.lesson for judged in runs]),
        "settings": settings,
        "brief_settings": brief_settings,
        "chance": side_by_side.describe_chance(settings) if len(runs) > 1 else "",
        **_draw_charts([judged.run for judged in runs], buckets, axes),
        "heat_maps": heat.render_compared_maps(maps),
        "further": [*build_further_rows(runs), *side_by_side.build_check_rows(verdicts)],
    }
    without_replays = render_page("comparison.html", **values, replays=())
    replays = _embed_replays(runs, MAX_BYTES - len(without_replays.encode()))
    return render_page("comparison.html", **values, replays=replays) if replays else without_replays


def _draw_charts(
    runs: Sequence[RecordedRun], buckets: Sequence[Buckets], axes: Sequence[TimeAxis]
) -> dict[str, object]:
    """Returns the template values with the runs' charts, all on one scale."""
    of_requests = all(run.record.is_request_load for run in runs)
    if of_requests:
        requests = [RequestCharts(run) for run in runs]
        highest = max(run_charts.highest for run_charts in requests)
        throughputs = [
            run_charts.draw_requests(axis, highest) for run_charts, axis in zip(requests, axes, strict=True)
        ]
    else:
        highest = max(map(charts.find_peak_rate, buckets))
        throughputs = [
            charts.draw_throughput(axis, counts, highest) for axis, counts in zip(axes, buckets, strict=True)
        ]
    return {
        "of_requests": of_requests,
        "has_lost_writes": any(run.missing_writes for run in runs),
        "throughputs": throughputs,
        "lanes": [] if of_requests else list(map(draw_role_lanes, runs, axes, strict=False)),
    }


def _embed_replays(runs: Sequence[JudgedRun], limit: int) -> list[str]:
    """Returns the encoded replays of a pair of runs, together within `limit` characters, or nothing."""
    if len(runs) != 2:
        return []
    replays: list[str] = []
    for judged in runs:
        embedded = embed_replay(judged.changes, (), limit // 2) if judged.changes else None
        if embedded is None:
            return []
        replays.append(embedded.text)
    return replays


def _get_first_fault_s(time_axis: TimeAxis) -> float:
    """Returns when the earliest fault on the axis began. The axis must have a fault."""
    return min(band.start_s for band in time_axis.bands)


def _align_axes(time_axes: Sequence[TimeAxis]) -> list[TimeAxis]:
    """Returns axes that all show equally much before and after their zero.

    The zero is the first fault, or the clients' start if some run has no fault.
    """
    with_faults = all(time_axis.bands for time_axis in time_axes)
    zeros = [_get_first_fault_s(time_axis) if with_faults else 0.0 for time_axis in time_axes]
    pairs = list(zip(time_axes, zeros, strict=True))
    lead = max(zero - time_axis.start_s for time_axis, zero in pairs)
    rest = max(time_axis.end_s - zero for time_axis, zero in pairs)
    left = max(time_axis.left for time_axis in time_axes)
    return [
        replace(
            time_axis,
            start_s=zero - lead,
            end_s=zero + rest,
            zero_s=zero,
            zero="the fault began" if with_faults else time_axis.zero,
            left=left,
        )
        for time_axis, zero in pairs
    ]
