"""Renders the report as one self-contained HTML file.

Its style and script are made from the sources of the lab's page (`web/src/report.ts`). The summary, a drawing
and all tables also work without the script, and on paper.
"""

import html
from collections.abc import Sequence
from importlib import resources
from string import Template
from typing import Final

from faultlab.contract.observatory import Change
from faultlab.contract.proofs import Proof
from faultlab.contract.run import FaultRecord, RunEvent, VerdictDocument
from faultlab_operator.common.formatting import in_term
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.reachability import leader_title, reachability_during
from faultlab_operator.judge.story import topology
from faultlab_operator.judge.story.faults import describe_restarts
from faultlab_operator.judge.story.summary import outcome, summarize
from faultlab_operator.judge.validity import history_ns
from faultlab_operator.replay.proofs import proofs_of
from faultlab_operator.replay.view_model import unix_ms
from faultlab_operator.report import charts, reproduce
from faultlab_operator.report.embedded_replay import embed_replay
from faultlab_operator.report.formatting import number, tiles
from faultlab_operator.report.glossary import explained
from faultlab_operator.report.heat import heat_maps
from faultlab_operator.report.inline import source_hash
from faultlab_operator.report.sections import checks, event_list, facts, faults, phases, side_by_side, tables
from faultlab_operator.report.series import Buckets, bucketed, role_lanes
from faultlab_operator.report.service import LEGEND, RequestCharts, service_tiles
from faultlab_operator.report.time_axis import Band, Mark, TimeAxis, room_for
from faultlab_operator.runs.record import RunRecord

POLICY: Final = (
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'"
)
"""Wherever the file is opened: it fetches nothing, and only its own script runs."""

SCRIPT: Final = "report.js"
STYLE: Final = "report.css"

MAX_BYTES: Final = 1_900_000
"""The size limit of the file, which is sent by mail and kept by CI systems. The replay gets what the rest
leaves."""

MAX_MARKS: Final = 40
"""Leader changes drawn as lines; in a run with more the lanes show them."""


def render_report(run: RecordedRun, verdict: VerdictDocument, changes: Sequence[Change] = ()) -> str:
    """The page as text. `changes` are those of the run's `Replay`; without any there is only the drawing."""
    buckets = bucketed(run.operations, run.gone)
    time_axis = time_axis_of(run, buckets)
    unequal = sum(bucket.unequal for bucket in buckets.buckets)
    summary, service = summarize(verdict), verdict.service
    numbers = tiles(verdict, unequal) if service is None else service_tiles(verdict, service)
    description = str(run.record.spec.get("description") or "")
    cells = [cell for each in verdict.tables if not each.folded for row in each.rows for cell in row]
    parts = {
        "title": html.escape(str(run.record.spec.get("title") or verdict.scenario)),
        "scenario": html.escape(verdict.scenario),
        "verdict": verdict.verdict,
        "subtitle": html.escape(" · ".join([_subtitle(verdict), *verdict.programs.values()])),
        "outcome": html.escape(outcome(verdict)),
        "gist": html.escape(" ".join(summary)),
        "reasons": _reasons(verdict),
        "story": "".join(f"<li>{html.escape(sentence)}</li>" for sentence in verdict.story),
        "description": html.escape(description),
        "words": explained(
            [
                *summary,
                description,
                *verdict.story,
                numbers,
                *(check.name for check in verdict.checks),
                *cells,
            ],
            of_requests=service is not None,
            own=run.record.glossary,
        ),
        "tiles": numbers,
        "compared": side_by_side(verdict.parts),
        "heat_maps": heat_maps(verdict.heat_maps, time_axis) + tables(verdict.tables),
        **_load_charts(run, time_axis, buckets),
        "checks": checks(verdict.checks),
        "faults": faults(verdict.faults, _all_members(run)),
        "events": event_list(run.events, run.record.members),
        "phases": phases(run.record.phases),
        "command": html.escape(reproduce.command(verdict)),
        "manifest": html.escape(reproduce.manifest_text(verdict)),
        "versions": facts({"seed": number(verdict.seed, group=False), **verdict.versions}),
    }
    still = "" if run.record.of_requests else lanes_of(run, time_axis)
    taken = sum(len(part.encode()) for part in (*parts.values(), still, _built(SCRIPT), _built(STYLE)))
    proofs = tuple(proofs_of(verdict.checks, unix_ms(run.record.load_started_at) or 0))
    return page("page.html", **parts, replay=replay(changes, proofs, still, MAX_BYTES - taken))


def _load_charts(run: RecordedRun, time_axis: TimeAxis, buckets: Buckets) -> dict[str, str]:
    if not run.record.of_requests:
        drawn = charts.throughput(time_axis, buckets)
        return {"counted": "Operations", "legend": charts.legend(gone=bool(run.gone)), "throughput": drawn}
    requests = RequestCharts(run)
    drawn = requests.requests(time_axis) + requests.latency(time_axis)
    return {"counted": "Requests", "legend": LEGEND, "throughput": drawn}


def page(template: str, **parts: str) -> str:
    """An asset filled in, with the style and the script that all pages of runs have."""
    script = _built(SCRIPT)
    return Template(_asset(template)).substitute(
        parts,
        policy=f"{POLICY}; script-src {source_hash(script)}",
        style=_built(STYLE),
        script=script,
        hatch=charts.HATCH,
    )


def replay(changes: Sequence[Change], proofs: Sequence[Proof], still: str, limit: int) -> str:
    """The members over time: as a replay of limited size, and as the drawing `still` for print and browsers
    without scripts. Members without roles have no drawing."""
    heads = "<h2>Members over time</h2><p class='soft'>The role that each member believed it had.</p>"
    drawing = f'<section class="card still">{heads}{still}</section>' if still else ""
    if not changes:
        return drawing
    found = embed_replay(changes, proofs, limit)
    if found is None:
        return drawing
    cut = ""
    if found.until_ms is not None:
        shown_s = (found.until_ms - changes[0].at_ms) / 1000
        cut = (
            f'<p class="card">The run was too long for this file, which plays its first {number(shown_s)} s. '
            "The lab's page has all of it.</p>"
        )
    return f'<div data-replay>{cut}<script type="text/plain">{found.text}</script>{drawing}</div>'


def time_axis_of(run: RecordedRun, buckets: Buckets) -> TimeAxis:
    """The time axis of all the run's charts, with its faults and elections."""
    start, end = buckets.start_s, max(buckets.end_s, buckets.start_s + 1)
    bands, marks = [], []
    record = run.record
    if record.load_started_at is not None:
        for fault in record.faults:
            if fault.onset is None:
                continue
            healed = None if fault.healed_at is None else history_ns(record, fault.healed_at) / NS_PER_S
            label = _label(fault, record)
            bands.append(Band(history_ns(record, fault.onset) / NS_PER_S, healed or end, label))
        marks = [
            Mark(event.time_ns / NS_PER_S, _elected(event, record))
            for event in run.events
            if is_election(event) and event.time_ns is not None and event.time_ns >= start * NS_PER_S
        ]
    left = room_for(() if record.of_requests else _all_members(run))
    return TimeAxis(start, end, tuple(bands), tuple(marks[:MAX_MARKS]), left=left)


def _elected(event: RunEvent, record: RunRecord) -> str:
    system = next((name for name, members in record.members.items() if event.subject in members), "")
    return f"{event.subject} becomes {leader_title(record, system)}{in_term(event.term, ', ')}"


def _label(fault: FaultRecord, record: RunRecord) -> str:
    """Returns the label of a fault's band."""
    reachability = reachability_during(fault, record)
    return (fault.does or fault.name) if reachability.whole else topology.label(reachability)


def lanes_of(run: RecordedRun, time_axis: TimeAxis) -> str:
    """The role that each member believed it had."""
    roles = role_lanes(run.events, _all_members(run), time_axis.start_s, time_axis.end_s)
    cut_off: dict[str, list[tuple[float, float]]] = {}
    faults_and_bands = zip((f for f in run.record.faults if f.injected_at), time_axis.bands, strict=False)
    for fault, band in faults_and_bands:
        reachability = reachability_during(fault, run.record)
        flaps = [at for gap in fault.gaps for at in (gap.started_at, gap.ended_at) if at]
        edges = [band.start_s, *(history_ns(run.record, at) / NS_PER_S for at in flaps), band.end_s]
        for member in reachability.members:
            if not reachability.can_lead(member):
                cut_off.setdefault(member, []).extend(zip(edges[::2], edges[1::2], strict=False))
    shown = {member: lane for member, lane in roles.items() if lane or member in cut_off}
    return charts.lanes(time_axis, shown or roles, cut_off)


def _all_members(run: RecordedRun) -> list[str]:
    return [name for names in run.record.members.values() for name in names]


def _subtitle(verdict: VerdictDocument) -> str:
    began = verdict.started_at[:19].replace("T", " ")
    return f"{verdict.scenario} · namespace {verdict.namespace} · {verdict.world} world · {began} UTC"


def _reasons(verdict: VerdictDocument) -> str:
    reasons = [*verdict.reasons, *(text for fault in verdict.faults for text in describe_restarts(fault))]
    reasons += verdict.substitutions
    if not reasons:
        return ""
    items = "".join(f"<li>{html.escape(reason)}</li>" for reason in reasons)
    return f"<ul class='reasons'>{items}</ul>"


def _asset(name: str) -> str:
    return resources.files("faultlab_operator.report").joinpath("assets", name).read_text(encoding="utf-8")


def _built(name: str) -> str:
    return resources.files("faultlab_operator.report").joinpath("built", name).read_text(encoding="utf-8")
