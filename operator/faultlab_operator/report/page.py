"""Renders the report as one self-contained HTML file.

Its style and script are made from the sources of the lab's page (`web/src/report.ts`). The summary, a drawing
and all tables also work without the script, and on paper.
"""

from base64 import b64encode
from collections.abc import Sequence
from importlib import resources
from itertools import chain
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab.contract.run import FaultRecord, RunEvent, VerdictDocument
from faultlab.contract.run_files import REPEAT_FILE, SECONDS_FILE
from faultlab.contract.summary import Figure
from faultlab.contract.web_ui import Change
from faultlab_operator.common.formatting import format_history_time, format_term_suffix
from faultlab_operator.common.presentation import MAX_TILES, REMEDIES_HEADING, classify_harm, list_statistics
from faultlab_operator.common.times import NS_PER_S, parse_unix_ms
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.judge.diagnosis.findings import Diagnosis
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.phases import find_phases
from faultlab_operator.judge.reachability import compute_reachability, get_leader_title
from faultlab_operator.judge.story import topology
from faultlab_operator.judge.story.faults import describe_restarts, find_fenced_members
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.replay.outages import find_outages
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.report import charts, pods, reproduce, sections
from faultlab_operator.report.connections import render_connection_charts
from faultlab_operator.report.diagnostics import render_diagnostics
from faultlab_operator.report.embedded_replay import embed_replay
from faultlab_operator.report.fault_charts import render_fault_charts
from faultlab_operator.report.glossary import render_glossary
from faultlab_operator.report.heat import render_heat_maps
from faultlab_operator.report.inline import format_source_hash
from faultlab_operator.report.limit import render_limit_chart
from faultlab_operator.report.resource_usage import render_usage_charts
from faultlab_operator.report.series import Buckets, bucket_operations, build_role_lanes
from faultlab_operator.report.service import RequestCharts
from faultlab_operator.report.templating import REPORT_PACKAGE, render
from faultlab_operator.report.time_axis import Band, Mark, TimeAxis, compute_left_margin
from faultlab_operator.report.traffic import build_traffic_tables
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS

POLICY: Final = (
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'"
)
"""The Content-Security-Policy: wherever the file is opened, it fetches nothing, and only its own script runs.
"""

SCRIPT: Final = "report.js"
STYLE: Final = "report.css"

MAX_BYTES: Final = 1_900_000
"""The size limit of the file, which is sent by mail and kept by CI systems. The replay gets what the rest
leaves."""

MAX_EMBEDDED_CSV_BYTES: Final = 200_000
"""About half an hour of `seconds.csv`. The report of a longer run links to the file beside it."""

MAX_MARKS: Final = 40
"""The limit on leader changes that are drawn as lines. In a run with more, the lanes show them."""


class _Replay(NamedTuple):
    text: str
    plays_s: float | None
    """How many seconds of the run the replay covers, if not all."""


def render_report(
    run: RecordedRun,
    verdict: VerdictDocument,
    changes: Sequence[Change] = (),
    findings: Diagnosis | None = None,
    seconds: bytes = b"",
) -> str:
    """Renders the report.

    `changes` are those of the run's `Replay`; without any, or if they do not fit, it has only static charts.
    `seconds` is the CSV file that it offers.
    """
    buckets = bucket_operations(run.operations, run.missing_writes.values())
    time_axis = build_time_axis(run, buckets)
    summary = verdict.lesson
    proof, checks = sections.build_check_views(verdict.checks)
    description = str(run.record.spec.get("description") or "")
    restarts: list[str] = []
    for fault in verdict.faults:
        restarts += describe_restarts(fault, find_fenced_members(fault, run.record, run.events))
    figures = _drop_repeated_outage(summary.figures)
    has_passed = verdict.verdict == "Pass"
    values: dict[str, object] = {
        "verdict": verdict,
        "lesson": summary,
        "warnings": [*restarts, *verdict.substitutions],
        "remedies_heading": REMEDIES_HEADING,
        "tiles": [(figure, classify_harm(figure, summary)) for figure in figures[:MAX_TILES]],
        "further_figures": figures[MAX_TILES:],
        "proof": proof,
        "diagnostics": render_diagnostics(run, findings or Diagnosis(), time_axis, has_passed=has_passed),
        **_draw_load_charts(run, time_axis, buckets),
        "seconds_file": SECONDS_FILE,
        "seconds_url": seconds and _build_csv_url(seconds),
        "description": description,
        "statistics": list_statistics(verdict),
        "glossary": _build_glossary(run, verdict, description),
        "parts": [(part.name, part.expected, part.why, part.happened) for part in verdict.parts],
        "lanes": draw_role_lanes(run, time_axis) if run.record.has_roles else "",
        "resource_usage": render_usage_charts(run, time_axis),
        "heat_maps": render_heat_maps(verdict.heat_maps, time_axis),
        "main_tables": sections.render_tables([table for table in verdict.tables if table.is_main]),
        "tables": sections.render_tables(
            [*(table for table in verdict.tables if not table.is_main), *build_traffic_tables(verdict)]
        ),
        "checks": checks,
        "faults": sections.render_faults(verdict.faults, run.record, run.events),
        "machines": pods.build_machine_rows(run.events),
        "workloads": pods.build_workload_rows(run.record, run.events),
        "events": sections.render_event_list(run.events, run.record.members),
        "phases": sections.build_phase_rows(run.record.phases),
        "search": run.record.scenario_spec.invocation.search,
        "remedies": [
            (remedy.title, reproduce.build_remedy_command(run.record, remedy)) for remedy in summary.remedies
        ],
        "repeat_file": REPEAT_FILE,
        "command": reproduce.build_run_command(run.record),
        "kubectl_command": reproduce.build_kubectl_command(run.record),
        "secrets_to_supply": reproduce.describe_missing_secrets(run.record),
        "manifest": reproduce.render_manifest(run.record),
    }
    without_replay = render_page("report.html", **values, replay=None)
    replay = _build_replay(run, verdict, changes, MAX_BYTES - len(without_replay.encode()))
    return without_replay if replay is None else render_page("report.html", **values, replay=replay)


def render_page(template: str, package: str = REPORT_PACKAGE, /, **values: object) -> str:
    """Renders a template that extends `base.html`, with the style and script that all pages of runs have."""
    script = _read_built_asset(SCRIPT)
    policy = f"{POLICY}; script-src {format_source_hash(script)}"
    return str(
        render(template, package, **values, policy=policy, style=_read_built_asset(STYLE), script=script)
    )


def _build_csv_url(seconds: bytes) -> str:
    """Returns a URL that holds the file if it is small enough, so that a report sent by mail has it too."""
    if len(seconds) > MAX_EMBEDDED_CSV_BYTES:
        return SECONDS_FILE
    return f"data:text/csv;base64,{b64encode(seconds).decode()}"


def _drop_repeated_outage(figures: Sequence[Figure]) -> list[Figure]:
    """Returns the figures without the longest outage if that is the failover."""
    failover_ms = next((figure.value for figure in figures if figure.name == "failover"), None)
    return [figure for figure in figures if (figure.name, figure.value) != ("longestOutage", failover_ms)]


def _draw_load_charts(run: RecordedRun, time_axis: TimeAxis, buckets: Buckets) -> dict[str, object]:
    """Returns the template's variables for the charts of throughput, latency, faults and connections."""
    if run.record.is_request_load:
        requests = RequestCharts(run)
        throughput = requests.draw_requests(time_axis)
        latency = requests.draw_latency(time_axis)
    else:
        throughput = charts.draw_throughput(time_axis, buckets)
        latency = Markup()
    return {
        "of_requests": run.record.is_request_load,
        "has_lost_writes": bool(run.missing_writes),
        "throughput": throughput,
        "latency": latency,
        "limit_chart": render_limit_chart(run.record.limit),
        "fault_charts": render_fault_charts(run, time_axis),
        "connections": render_connection_charts(run, time_axis) if run.record.is_request_load else "",
    }


def _build_glossary(run: RecordedRun, verdict: VerdictDocument, description: str) -> Markup:
    """Renders the definitions of the terms that occur in the report's summary, story, checks and tables."""
    summary = verdict.lesson
    texts = [summary.happened, summary.cause, *summary.remarks, *(figure.label for figure in summary.figures)]
    texts += [description, *verdict.story, *(name for name, _ in list_statistics(verdict))]
    texts += [check.name for check in verdict.checks]
    for table in verdict.tables:
        if not table.folded:
            texts.extend(chain.from_iterable(table.rows))
    return render_glossary(texts, of_requests=verdict.service is not None, system_terms=run.record.glossary)


def _build_replay(
    run: RecordedRun, verdict: VerdictDocument, changes: Sequence[Change], limit: int
) -> _Replay | None:
    """Encodes the members' changes and the checks' proofs for the page's script, in `limit` characters.

    The replay may be cut short to fit. Returns None if there are no changes, or if nothing fits.
    """
    if not changes:
        return None
    proofs = tuple(extract_proofs(verdict.checks, parse_unix_ms(run.record.load_started_at) or 0))
    embedded = embed_replay(changes, proofs, limit)
    if embedded is None:
        return None
    return _Replay(
        embedded.text, None if embedded.until_ms is None else (embedded.until_ms - changes[0].at_ms) / 1000
    )


def build_time_axis(run: RecordedRun, buckets: Buckets) -> TimeAxis:
    """Returns the time axis that all of the run's charts share, with its faults, phases and marks."""
    start, end = buckets.start_s, max(buckets.end_s, buckets.start_s + 1)
    bands: list[Band] = []
    marks: list[Mark] = []
    record = run.record

    def to_s(wall_time: str | None) -> float:
        """Returns the place on the axis, which is its end for what has not happened."""
        return end if wall_time is None else to_history_ns(record, wall_time) / NS_PER_S

    if record.load_started_at is not None:
        for fault in record.faults:
            if fault.onset is None:
                continue
            gaps = tuple((to_s(gap.started_at), to_s(gap.ended_at)) for gap in (*fault.gaps, *fault.lapses))
            label = _format_band_label(fault, record)
            bands.append(Band(to_s(fault.onset), to_s(fault.healed_at), label, gaps))
        marks = [Mark(phase.window.start_ns / NS_PER_S, f"phase {phase.name}") for phase in find_phases(run)]
        marks += [
            Mark(event.time_ns / NS_PER_S, _describe_election(event, record))
            for event in run.events
            if is_election(event) and event.time_ns is not None and event.time_ns >= start * NS_PER_S
        ]
        for kind in sorted(SYSTEMS.keys() & record.kinds.values()):
            labels = SYSTEMS[kind].display.chart_marks
            marks += [
                Mark(event.time_ns / NS_PER_S, labels[event.type])
                for event in run.events
                if event.type in labels and event.time_ns is not None
            ]
    left = compute_left_margin(_list_all_members(run) if record.has_roles else ())
    zero = TimeAxis.zero
    if run.operations:
        # Clients need a while to start, on a busy machine many seconds.
        zero += f"; their first operation was at {format_history_time(run.operations[0].start)}"
    return TimeAxis(start, end, tuple(bands), tuple(marks[:MAX_MARKS]), zero=zero, left=left)


def _describe_election(event: RunEvent, record: RunRecord) -> str:
    """Returns a label that says which member becomes leader, with the system's title and the term."""
    system = next((name for name, members in record.members.items() if event.subject in members), "")
    return f"{event.subject} becomes {get_leader_title(record, system)}{format_term_suffix(event.term, ', ')}"


def _format_band_label(fault: FaultRecord, record: RunRecord) -> str:
    """Returns a fault's label in the charts: the shape of its partition, or else what the fault does."""
    reachability = compute_reachability(fault, record)
    return (
        (fault.does or fault.name)
        if reachability.is_fully_connected
        else topology.format_chart_label(reachability)
    )


def draw_role_lanes(run: RecordedRun, time_axis: TimeAxis) -> Markup:
    """Draws a lane for each member, with the role that it believed it had, and when it was cut off or down.

    Members with none of these are left out, and of many pods only some are drawn.
    """
    roles = build_role_lanes(run.events, _list_all_members(run), time_axis.start_s, time_axis.end_s)
    cut_off: dict[str, list[tuple[float, float]]] = {}
    faults_and_bands = zip(
        (fault for fault in run.record.faults if fault.injected_at), time_axis.bands, strict=False
    )
    for fault, band in faults_and_bands:
        reachability = compute_reachability(fault, run.record)
        periods = [(part.start_s, part.end_s) for part in band.split_at_gaps()]
        for member in reachability.members:
            if not reachability.can_lead(member):
                cut_off.setdefault(member, []).extend(periods)
    down: dict[str, list[tuple[float, float]]] = {}
    zero_ms = parse_unix_ms(run.record.load_started_at) or 0
    for member, from_ms, until_ms, state in find_outages(run.record, run.events):
        if state != "unready":
            end_s = time_axis.end_s if until_ms is None else (until_ms - zero_ms) / 1000
            down.setdefault(member, []).append(((from_ms - zero_ms) / 1000, end_s))
    active = {member: lane for member, lane in roles.items() if lane or member in cut_off or member in down}
    lanes = active or roles
    if len(lanes) > MAX_NAMED and run.record.workloads:
        first = pods.pick_representatives(lanes, cut_off, run.record.workloads)
        lanes = {label: lanes[pod] for label, pod in first.items()}
        cut_off = {label: cut_off.get(pod, []) for label, pod in first.items()}
        down = {label: down.get(pod, []) for label, pod in first.items()}
    return charts.draw_lanes(time_axis, lanes, cut_off, down)


def _list_all_members(run: RecordedRun) -> list[str]:
    return list(chain.from_iterable(run.record.members.values()))


def _read_built_asset(name: str) -> Markup:
    """Returns the lab's own style or script, marked so that it is not escaped."""
    return Markup(resources.files("faultlab_operator.report").joinpath("built", name).read_text("utf-8"))
