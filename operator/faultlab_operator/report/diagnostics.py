"""The report's sections on logs, error responses and container terminations."""

from collections import Counter, defaultdict
from itertools import chain
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab.text import format_count
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.diagnosis.findings import Diagnosis
from faultlab_operator.judge.diagnosis.messages import Severity
from faultlab_operator.judge.diagnosis.new_errors import MAX_ERRORS
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.report.log_table import build_log_table, clip
from faultlab_operator.report.svg import element
from faultlab_operator.report.templating import render
from faultlab_operator.report.time_axis import BOTTOM, TOP, TimeAxis, draw_chart, in_both_widths
from faultlab_operator.runs.lead import (
    LoggedError,
    describe_origin,
    describe_termination,
    explain_withheld,
    format_frame,
    quote_lead,
)

MAX_TRACE_BYTES: Final = 40_000
MAX_TOTAL_TRACE_BYTES: Final = 200_000
MIN_TRACE_BYTES: Final = 500
MAX_TERMINATIONS: Final = 100
MAX_LANES: Final = 8
LANE_HEIGHT: Final = 34
TICK_WIDTH: Final = 4


class DiagnosticSections(NamedTuple):
    """The rendered pieces that the report puts in different places. Each may be empty."""

    lead: Markup
    chart: Markup
    details: Markup


def render_diagnostics(
    run: RecordedRun, findings: Diagnosis, time_axis: TimeAxis, *, has_passed: bool
) -> DiagnosticSections:
    """Renders the findings as three parts: the lead, a chart of logged errors, and the details.

    Times count from the start of the load, or of the run if it had none. A Pass needs no explanation, so
    its errors appear only in the folded log.
    """
    zero_ns = parse_wall_ns(run.record.load_started_at or run.record.started_at)
    errors: list[tuple[LoggedError, Markup]] = []
    room = MAX_TOTAL_TRACE_BYTES
    if not has_passed:
        for error in findings.errors:
            trace = clip(error.text, max(MIN_TRACE_BYTES, min(room, MAX_TRACE_BYTES)))
            room -= len(trace.encode())
            errors.append((error, trace))
    details = render(
        "diagnostics.html",
        findings=findings,
        record=run.record,
        errors=errors,
        max_errors=MAX_ERRORS,
        max_terminations=MAX_TERMINATIONS,
        log_table=build_log_table(findings, run.events),
        format_time=lambda time_ns: f"{(time_ns - zero_ns) / NS_PER_S:.3f}",
        format_frame=format_frame,
        describe_origin=describe_origin,
        describe_termination=describe_termination,
        explain_withheld=explain_withheld,
    )
    lead = render("lead.html", quotes=quote_lead(findings.lead)) if findings.lead else Markup()
    drawing = _draw_errors(findings, time_axis, zero_ns) if run.operations and errors else Markup()
    return DiagnosticSections(lead, drawing, details)


@in_both_widths
def _draw_errors(findings: Diagnosis, time_axis: TimeAxis, zero_ns: int) -> Markup:
    """Draws a lane for each pod with a new error, and a tick wherever it logged an error or a warning."""
    pods = list(dict.fromkeys(chain.from_iterable(error.pods for error in findings.errors)))[:MAX_LANES]
    ticks: defaultdict[str, Counter[int]] = defaultdict(Counter)
    for record in findings.records:
        time_s = (record.time_ns - zero_ns) / NS_PER_S
        if record.message.severity > Severity.INFO and time_axis.start_s <= time_s <= time_axis.end_s:
            ticks[record.log.pod][int(time_axis.x(time_s)) // TICK_WIDTH * TICK_WIDTH] += 1
    cut_pods = set(chain.from_iterable(error.pods for error in findings.errors if error.log_was_cut))
    shapes: list[Markup] = []
    for lane, pod in enumerate(pods):
        top = TOP + lane * LANE_HEIGHT
        note = " (its log was cut, so some are missing)" if pod in cut_pods else ""
        label = f"{pod}: {format_count(ticks[pod].total(), 'message')}{note}"
        shapes.append(element("text", label, x=time_axis.left + 4, y=top + 13))
        path = "".join(f"M{x},{top + 18}h{TICK_WIDTH - 1}v12h-{TICK_WIDTH - 1}z" for x in ticks[pod])
        shapes.append(element("path", d=path, class_="logged"))
    height = TOP + len(pods) * LANE_HEIGHT + BOTTOM
    return draw_chart(time_axis, height, "Logged errors and warnings by pod", (), shapes, with_labels=False)
