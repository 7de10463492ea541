"""The report's lists: checks with their evidence, faults with their proofs, events, phases."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from markupsafe import Markup

from faultlab.contract.run import CheckRecord, FaultRecord, PhaseRecord, RunEvent, TableRecord
from faultlab_operator.common.edges import MAX_FULLY_PROBED
from faultlab_operator.common.formatting import format_milliseconds
from faultlab_operator.common.presentation import CheckState, get_check_state
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.check_registry import explain_check
from faultlab_operator.report import pods
from faultlab_operator.report.evidence import render_evidence
from faultlab_operator.report.templating import render
from faultlab_operator.runs.record import RunRecord

MAX_EVENTS: Final = 2000
MAX_MESSAGE: Final = 160
"""The limits of the event list: rows, and characters per message. events.ndjson has everything."""


class CheckView(NamedTuple):
    """A check as the report shows it."""

    record: CheckRecord
    state: CheckState
    meaning: str
    effort: str
    """How much was checked, in what time."""
    evidence: Markup
    repeats_evidence: bool
    """Whether an earlier check is shown by the same requests."""


def build_check_views(records: Sequence[CheckRecord]) -> tuple[CheckView | None, list[CheckView]]:
    """Returns the check whose evidence belongs at the top of the report, if any, and all checks.

    That check is the first with evidence among those that failed, or else among the intended anomalies.
    """
    views: list[CheckView] = []
    for index, record in enumerate(records):
        proof = render_evidence(record.evidence)
        of_requests = bool(proof) and "requests" in record.evidence
        repeats = of_requests and any(record.evidence == earlier.evidence for earlier in records[:index])
        effort = [f"{record.operations:,} checked"] if record.operations else []
        if record.time_ms >= 1:
            effort.append(format_milliseconds(record.time_ms))
        state = get_check_state(record)
        views.append(CheckView(record, state, explain_check(record), ", ".join(effort), proof, repeats))
    proven = [view for view in views if view.evidence]
    return min(proven, key=lambda view: view.state != "fail", default=None), views


def render_tables(records: Sequence[TableRecord]) -> Markup:
    """Renders the tables of the systems' own measurements as HTML."""
    return render("tables.html", tables=records)


def render_faults(records: Sequence[FaultRecord], run: RunRecord, events: Sequence[RunEvent]) -> Markup:
    """Renders each fault's stages, affected links and replaced pods. Empty without faults."""
    views: list[tuple[object, ...]] = []
    for fault in records:
        members = pods.list_members_during(fault, run, events)
        matrix = pods.build_matrix(fault, members, run.workloads)
        views.append((fault, _list_stages(fault, len(members)), matrix, pods.build_replacement_rows(fault)))
    return render("faults.html", faults=views)


def _list_stages(record: FaultRecord, members: int) -> list[tuple[str, str, str, str]]:
    """Returns (name, time of day, time since the onset, meaning) for each stage of a fault."""
    observed = "its effect was measured on its targets"
    verified = "no effect remained"
    if record.cut_edges:
        observed = "probes failed on the cut links and passed on the others"
        verified = "probes passed everywhere again"
    if record.cut_edges and members > MAX_FULLY_PROBED:
        observed = "probes to and from each pod failed on cut links and passed on others"
        verified = "the same probes passed"
    injected = "the agents confirmed it"
    healed = "the agents removed it"
    if record.replacement is not None:
        injected = "the API server answered the request"
        healed = "the lab stopped waiting for new pods"
        observed = "old pods were gone"
        verified = "the new pods were Ready"
        if record.replacement.refused:
            observed = "each pod was gone, or its budget had refused"
    if record.opened_at:
        injected = "the lab first missed a member"
        observed = "its absence was no hiccup"
        healed = "the members were back"
        verified = "as many of them served as before"
    steps = [
        ("injected", injected, record.injected_at),
        ("observed", observed, record.observed_at),
        ("healed", healed, record.healed_at),
        ("heal verified", verified, record.heal_verified_at),
    ]
    if record.began_at:
        began = ("began", "the earliest moment at which it can have acted", record.began_at)
        if record.injected_at and record.injected_at < record.began_at:
            steps[:1] = [("armed", f"{injected}, and it waited for its moment", record.injected_at), began]
        else:
            steps.insert(0, began)
    return [
        (
            name,
            "never" if at is None else at[11:26],
            "" if name == "armed" else _format_elapsed(record.onset, at),
            meaning,
        )
        for name, meaning, at in steps
    ]


def _format_elapsed(first: str | None, later: str | None) -> str:
    """Returns the seconds between two wall times as text, or an empty string if either is missing."""
    if first is None or later is None:
        return ""
    return f"{(parse_wall_ns(later) - parse_wall_ns(first)) / NS_PER_S:.3f} s"


class _EventRow(NamedTuple):
    event: RunEvent
    at: str
    message: str
    system: str
    clocks: str
    """The event's clocks as JSON, by which the report's script compares it with others of its system."""


def render_event_list(
    events: Sequence[RunEvent], members: Mapping[str, Sequence[str]] | None = None
) -> Markup:
    """Renders the first MAX_EVENTS events in order, without checkpoints, with a filter by source.

    `members` are by system.
    """
    system_of: dict[str, str] = {}
    for system, names in (members or {}).items():
        system_of.update(dict.fromkeys(names, system))
    listed = [event for event in events if event.weight != "checkpoint"]
    rows = [
        _EventRow(
            event,
            "" if event.time_ns is None else f"{event.time_ns / NS_PER_S:.3f}",
            event.message if len(event.message) <= MAX_MESSAGE else f"{event.message[:MAX_MESSAGE]} …",
            system_of.get(event.subject or "", ""),
            "" if event.clocks is None else msgspec.json.encode(event.clocks).decode(),
        )
        for event in listed[:MAX_EVENTS]
    ]
    sources = dict.fromkeys(event.source for event in listed)
    return render("events.html", rows=rows, sources=sources, more=len(listed) - len(rows))


def build_phase_rows(records: Sequence[PhaseRecord]) -> list[tuple[str, str, str]]:
    """Returns each phase's name, start and length."""
    return [
        (phase.name, phase.started_at[11:23], _format_elapsed(phase.started_at, phase.ended_at))
        for phase in records
    ]
