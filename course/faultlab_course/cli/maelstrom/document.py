"""Builds the lab's usual verdict.json for the test of a node."""

from collections import Counter
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from faultlab import __version__
from faultlab.contract.run import CheckRecord, FaultRecord, OperationCounts, VerdictDocument
from faultlab.contract.summary import Figure, Summary, Tone
from faultlab.text import format_count
from faultlab_course.cli.maelstrom.arguments import Job, convert_options_to_settings
from faultlab_course.cli.maelstrom.tables import Tables
from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.formatting import format_list, format_seconds
from faultlab_course.maelstrom.judge.general import PROTOCOL
from faultlab_course.maelstrom.judge.scene import Scene
from faultlab_course.maelstrom.judge.verdict import Judgement
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.network import Injection, Traffic

TONES: Final[dict[str, Tone]] = {"Pass": "held", "Fail": "broken", "Inconclusive": "unproven"}
WORLD: Final = "pipes"
_MAX_FAULTS_IN_STORY: Final = 8


def build_verdict(
    job: Job, record: Record, judgement: Judgement, scene: Scene, tables: Tables, started: datetime
) -> VerdictDocument:
    """Assembles the content of verdict.json from a test's record, judgement and tables."""
    outcomes = Counter(operation.outcome for operation in record.operations)
    return VerdictDocument(
        verdict=judgement.verdict,
        reasons=(),
        scenario=job.name,
        namespace="",
        world=WORLD,
        seed=record.options.seed,
        operations=OperationCounts(outcomes["ok"], outcomes["fail"], outcomes["info"]),
        failover_ms=None,
        unavailability_ms=None,
        leader_before=None,
        leader_after=None,
        terms=(),
        faults=tuple(_build_fault_record(injection, started) for injection in record.injections),
        checks=tuple(_build_check_record(finding, record) for finding in judgement.findings),
        started_at=_format_wall_time(started, 0),
        ended_at=_format_wall_time(started, record.end_ns),
        versions={"faultlab": __version__},
        settings=convert_options_to_settings(record.options) | {"program": job.program},
        story=tuple(_build_story(record)),
        tables=(*tables.proof, tables.totals),
        lesson=_build_summary(job, record, judgement, scene),
    )


def _to_sentence(clause: str, nodes: Sequence[str]) -> str:
    """Capitalizes a clause and adds a full stop. A node's name at the start stays in lower case."""
    first = clause.split(maxsplit=1)[0].removesuffix("'s")
    return (clause[0].upper() + clause[1:] if first.isalpha() and first not in nodes else clause) + "."


def _build_summary(job: Job, record: Record, judgement: Judgement, scene: Scene) -> Summary:
    """Returns the verdict's summary: the decisive finding and its cause, or that every check held."""
    decisive = judgement.decisive
    remarks = list(record.remarks)
    for finding in judgement.findings:
        remarks.extend(finding.remarks)
    causes = []
    if decisive is None:
        fault_kinds = sorted(
            {injection.kind for injection in record.injections if injection.hits or injection.node}
        )
        happened = (
            f"Every check held, through {format_list(fault_kinds)}." if fault_kinds else "Every check held."
        )
    else:
        happened = _to_sentence(decisive.message, record.options.nodes)
        causes = [decisive.advice] if decisive.advice else []
        if scene.stale:
            causes.append(f"When {scene.stale.dest} asked, {scene.stale.note}.")
            causes.append("It may do that until the node writes something new.")
        if error := scene.logged:
            remarks.insert(0, f"At {format_seconds(error.at_ns)}, {error.node} logged `{error.text}`.")
    return Summary(
        job.title,
        TONES[judgement.verdict],
        happened,
        " ".join(causes),
        remarks=tuple(dict.fromkeys(remarks)),
        figures=tuple(judgement.figures),
    )


def _build_story(record: Record) -> Sequence[str]:
    """Returns sentences about the run's load, its last faults, and the journal if it became full."""
    options = record.options
    sentences = [
        f"{format_count(len(options.nodes), 'node')} got "
        f"{format_count(len(record.operations), 'operation')} of "
        f"{options.workload} from {format_count(options.clients, 'client')}, with seed {options.seed}."
    ]
    for fault in record.injections[-_MAX_FAULTS_IN_STORY:]:
        hits = "" if fault.node else f"; that hit {format_count(fault.hits, 'message')}"
        end_ns = min(fault.end_ns, record.end_ns)
        sentences.append(
            f"From {format_seconds(fault.start_ns)} to {format_seconds(end_ns)}, {fault.description}{hits}."
        )
    if (full_ns := record.journal.full_at_ns) is not None:
        sentences.append(f"The journal was full at {format_seconds(full_ns)}: it has no later message.")
    return sentences


def _build_check_record(finding: Finding, record: Record) -> CheckRecord:
    """Converts a finding into a verdict's check, with history lines and lost values as evidence."""
    evidence: dict[str, Any] = {}
    if finding.operations:
        evidence["historyLines"] = [operation.index for operation in finding.operations]
    if finding.lost:
        evidence["lost"] = finding.lost
    name = finding.check.name
    figures = _build_traffic_figures(record.traffic) if finding.check == PROTOCOL else ()
    return CheckRecord(
        name, finding.result, 0, 0, finding.message, evidence or None, check=name, figures=figures
    )


def _build_traffic_figures(traffic: Traffic) -> tuple[Figure, ...]:
    """Returns four figures: the messages sent and received with clients, and between servers."""
    return (
        Figure("clientMessagesSent", "Messages sent to and from clients", traffic.clients_sent),
        Figure("clientMessagesReceived", "Messages received by and from clients", traffic.clients_received),
        Figure("serverMessagesSent", "Messages sent between servers", traffic.servers_sent),
        Figure("serverMessagesReceived", "Messages received between servers", traffic.servers_received),
    )


def _build_fault_record(injection: Injection, started: datetime) -> FaultRecord:
    """Converts an injection into a verdict's fault, which is observed if it hit a message or a node."""
    began = _format_wall_time(started, injection.start_ns)
    ended = _format_wall_time(started, injection.end_ns)
    observed = began if injection.hits or injection.node else None
    return FaultRecord(
        injection.kind, injection.kind, began, observed, ended, ended, does=injection.description
    )


def _format_wall_time(started: datetime, at_ns: int) -> str:
    """Formats the time `at_ns` after the start of the run as an RFC 3339 timestamp in UTC."""
    timestamp = started.astimezone(UTC) + timedelta(microseconds=at_ns // 1000)
    return timestamp.strftime("%Y-%m-%dT%H:%M:%S.%fZ")
