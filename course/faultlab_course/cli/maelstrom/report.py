"""The report of `faultlab test`: a user's own node has no pods, roles or replay, but messages and logs."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from markupsafe import Markup

from faultlab.contract.run import TableRecord, Verdict, VerdictDocument
from faultlab.contract.summary import Tone
from faultlab.history import Operation
from faultlab_course.cli.maelstrom.latency import draw_latency_charts
from faultlab_operator.common.presentation import MAX_TILES, classify_harm, get_check_state
from faultlab_operator.report import charts
from faultlab_operator.report.page import render_page
from faultlab_operator.report.sections import CheckView
from faultlab_operator.report.series import bucket_operations
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import Band, TimeAxis


class ListedTest(NamedTuple):
    """A row of the page of past tests."""

    report: str
    """The path of the test's report, relative to that page."""
    started: str
    verdict: Verdict
    tone: Tone
    name: str
    program: str
    nodes: int
    faults: str
    seed: int
    happened: str


def render_list(tests: Sequence[ListedTest], left_out: int) -> str:
    """Renders the page of past tests. `left_out` is the number of earlier tests that it does not list."""
    return render_page("own_node_tests.html", __package__, tests=tests, left_out=left_out)


def render_report(
    verdict: VerdictDocument,
    *,
    proof: Sequence[TableRecord],
    totals: TableRecord,
    questions: Mapping[str, str],
    operations: Sequence[Operation],
    bands: Sequence[Band],
    drawing: Sequence[str],
    logs: Sequence[tuple[str, Sequence[str]]],
    command: str,
) -> str:
    """Renders the report of one test.

    `proof` and `totals` are the verdict's tables. `questions` has each check's question, `drawing` is the
    checker's text diagram, and `logs` has the lines of each node.
    """
    summary = verdict.lesson
    buckets = bucket_operations(operations)
    end_s = max(buckets.end_s, buckets.start_s + 1)
    clipped_bands = tuple(Band(band.start_s, min(band.end_s, end_s), band.label) for band in bands)
    time_axis = TimeAxis(buckets.start_s, end_s, clipped_bands, (), zero="the nodes were started")
    checks = [
        CheckView(check, get_check_state(check), questions[check.name], "", Markup(), False)
        for check in verdict.checks
    ]
    return render_page(
        "own_node.html",
        __package__,
        verdict=verdict,
        lesson=summary,
        warnings=[],
        tiles=[(figure, classify_harm(figure, summary)) for figure in summary.figures[:MAX_TILES]],
        throughput=charts.draw_throughput(time_axis, buckets) if operations else "",
        latencies=list(draw_latency_charts(time_axis, operations)),
        proof=proof,
        totals=totals,
        checks=render("checks.html", checks=checks, proof=None),
        drawing=drawing,
        logs=logs,
        command=command,
    )
