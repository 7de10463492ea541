"""Rebuilds the live view's documents from a past run's files.

`python -m faultlab_operator.replay.playback DIR` prints a `Replay`, or exits 2 with a message if the
directory is not a run's. The operator calls it as a subprocess, so that its event loop is not blocked.
"""

import sys
from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import FaultRecord, VerdictDocument
from faultlab.contract.web_ui import (
    WHOLE_SYSTEM,
    Change,
    Fault,
    Holds,
    Lab,
    Load,
    LogEnds,
    Mark,
    Onset,
    PhaseSpan,
    Replay,
    Run,
    Tick,
)
from faultlab.history.events import Event, HistoryError
from faultlab.history.reading import read_events
from faultlab_operator.common.formatting import describe_failpoint
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.judge.verdict_file import find_verdict
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.replay.operations import TickBuilder, load_ticks, read_events_and_cache_ticks
from faultlab_operator.replay.outages import find_outages, rebuild_fault_manifest
from faultlab_operator.replay.pods import map_members_to_systems
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.replay.view_model import (
    add_verdict,
    build_bundle_documents,
    build_edge_documents,
    build_gap_documents,
    describe_expectations,
    describe_intended_anomalies,
    format_expectation,
    format_id,
    get_fault_effect,
    parse_fault,
)
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record, read_run_events
from faultlab_operator.runs.record import ARTIFACTS, HISTORY_FILE, RunRecord, drop_teardown_events
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.collection.run_events import POD_EVENTS
from faultlab_operator.systems import SYSTEMS


class RecordedRun:
    """The record, events and verdict in a run's directory."""

    def __init__(self, directory: Path) -> None:
        """Reads the directory. Raises RecordError if it is not a run's."""
        self.directory = directory
        self.record: RunRecord = read_record(directory)
        self.events = drop_teardown_events(read_run_events(directory))
        self.began_ms = parse_unix_ms(self.record.started_at) or 0
        self.verdict = find_verdict(directory)

    def get_system_id(self, name: str) -> str:
        """Returns the id of a system named as in `RunRecord.members`."""
        kind = self.record.kinds.get(name, "")
        return format_id(Key(kind, self.record.namespace, name.rpartition("/")[2]))


def build_replay(directory: Path, verdict: VerdictDocument | None = None) -> Replay:
    """Builds the replay of a stored run. Raises RecordError if the directory is not a run's.

    `verdict` is used in place of the stored verdict, for a run whose verdict has not been saved yet.
    """
    run = RecordedRun(directory)
    run.verdict = verdict or run.verdict
    outages = find_outages(run.record, run.events)
    marks = list(iter_marks(run))
    changes: list[Change] = [
        *_iter_run_documents(run),
        *MemberTracker(run.record, run.get_system_id, outages).iter_changes(run.events),
        *_iter_load_documents(run),
        *chain.from_iterable(iter_fault_documents(run, fault) for fault in run.record.faults),
        *marks,
        *_iter_totals(run, marks),
        *_mark_wrong_answers(run),
        *_iter_history_documents(run, marks),
    ]
    lab = Lab(run.began_ms, run.record.world)
    return Replay((lab, *_keep_last_changes(sorted(changes, key=lambda change: change.at_ms))))


def _keep_last_changes(changes: list[Change]) -> Iterator[Change]:
    """Keeps only the last change to each object within a millisecond."""
    last: dict[tuple[object, ...], int] = {}
    for index, change in enumerate(changes):
        last[type(change), change.at_ms, getattr(change, "id", index)] = index
    for index in sorted(last.values()):
        yield changes[index]


def _iter_run_documents(run: RecordedRun) -> Iterator[Run]:
    """Yields the run's document at the start of each phase, and a last one with the verdict, if any."""
    record = run.record
    verdict = run.verdict
    spans = tuple(
        PhaseSpan(phase.name, parse_unix_ms(phase.started_at) or 0, parse_unix_ms(phase.ended_at))
        for phase in record.phases
    )
    expect = record.scenario_spec.expect
    document = Run(
        at_ms=run.began_ms,
        id=run.directory.name,
        namespace=record.namespace,
        name=record.scenario,
        phase="Pending",
        title=record.scenario_spec.title,
        began_ms=run.began_ms,
        expects=tuple(map(format_expectation, expect)),
        intended=describe_intended_anomalies(expect),
        meanings=describe_expectations(
            expect, () if verdict is None else (check.name for check in verdict.checks)
        ),
        systems=tuple(run.get_system_id(name) for name in record.members),
        files={name: path.stat().st_size for name in ARTIFACTS if (path := run.directory / name).exists()},
    )
    for number, span in enumerate(spans):
        so_far = (*spans[:number], msgspec.structs.replace(span, ended_ms=None))
        yield msgspec.structs.replace(document, at_ms=span.began_ms, phase=span.name, phases=so_far)
    if verdict is not None:
        ended_ms = _choose_end_ms(run, verdict, spans)
        closed_spans = tuple(
            msgspec.structs.replace(phase, ended_ms=phase.ended_ms or ended_ms) for phase in spans
        )
        yield msgspec.structs.replace(
            add_verdict(document, verdict),
            at_ms=ended_ms,
            phase="Done",
            phases=closed_spans,
            ended_ms=ended_ms,
            verdict=verdict.verdict,
            reasons=verdict.reasons,
        )


def _choose_end_ms(run: RecordedRun, verdict: VerdictDocument, spans: Sequence[PhaseSpan]) -> int:
    """Returns the time of the verdict if it came soon after the last phase, and otherwise that phase's end.

    A run may have been judged again days later, and a simulated run is judged by the real clock.
    """
    last_ms = max([run.began_ms, *(span.ended_ms or span.began_ms for span in spans)])
    judged_ms = parse_unix_ms(verdict.ended_at) or 0
    judged_within_ms = 2000 * run.record.check_deadline_s
    return judged_ms if last_ms <= judged_ms <= last_ms + judged_within_ms else last_ms


def _get_load_id(run: RecordedRun) -> str:
    """Returns the id of the run's LoadTest or, without a load, an id for the system's own clients."""
    if run.record.has_load:
        return format_id(Key("LoadTest", run.record.namespace, run.record.load_name))
    system = _find_history_writers(run)[1] or run.record.scenario
    return format_id(Key("Clients", run.record.namespace, system.rpartition("/")[2]))


def _iter_load_documents(run: RecordedRun) -> Iterator[Load]:
    """Yields the load's document as running, finishing and finished; nothing if the load never started."""
    record = run.record
    since_ms = parse_unix_ms(record.load_started_at)
    if since_ms is None:
        return
    spec: dict[str, Any] = record.spec.get("load") or {}
    if spec:
        pods: tuple[str, ...] = (get_load_pod_name(record.load_name),)
        system: str | None = run.get_system_id(record.system_under_load)
    else:
        pods, system = _find_history_writers(run)
    load = Load(since_ms, _get_load_id(run), system, pods, "running", spec.get("users") or 0)
    yield load
    for run_phase, load_phase in (("FinalRead", "finishing"), ("Check", "finished")):
        for phase_record in record.phases:
            if phase_record.name == run_phase:
                yield msgspec.structs.replace(
                    load, at_ms=parse_unix_ms(phase_record.started_at) or 0, phase=load_phase
                )


def _find_history_writers(run: RecordedRun) -> tuple[tuple[str, ...], str | None]:
    """Returns the pods that wrote the history of a run without a load, and the id of their system.

    Returns no pods and None if no system writes its own history.
    """
    for name in run.record.members:
        kind = run.record.kinds.get(name, "")
        histories = SYSTEMS[kind].clients.histories if kind in SYSTEMS else None
        if histories is not None:
            short = name.rpartition("/")[2]
            manifest = {"kind": kind, "metadata": {"name": short}, "spec": run.record.get_system_spec(name)}
            return histories(manifest), run.get_system_id(name)
    return (), None


def iter_fault_documents(run: RecordedRun, fault: FaultRecord) -> Iterator[Fault]:
    """Yields a document for each step of the fault's life, or a single one if it never began."""
    parsed = parse_fault(rebuild_fault_manifest(run.record, fault))
    document = _build_base_fault_document(run, fault, parsed)
    began_ms = parse_unix_ms(fault.onset)
    injected_ms = parse_unix_ms(fault.injected_at) or 0
    if began_ms is None:
        yield document
        return
    ends_ms = None if parsed is None else injected_ms + round(parsed.spec.lasts.ms)
    # A replacement lasts until the successors are Ready, and an outside fault as long as its effect.
    if fault.replacement is not None or fault.opened_at is not None:
        ends_ms = parse_unix_ms(fault.healed_at)
    fields: dict[str, Any] = {"began_ms": began_ms, "ends_ms": ends_ms, "phase": "standing"}
    yield msgspec.structs.replace(document, at_ms=began_ms, **fields)
    for time, phase, time_field in _iter_later_steps(fault):
        at_ms = parse_unix_ms(time)
        if at_ms is None:
            continue
        fields["phase"] = phase
        if time_field is not None:
            fields[time_field] = at_ms
        yield msgspec.structs.replace(document, at_ms=max(at_ms, began_ms), **fields)


def _iter_later_steps(fault: FaultRecord) -> Iterator[tuple[str | None, str, str | None]]:
    """Yields each step after the onset: its time if it happened, the new phase, and the time's field."""
    yield fault.observed_at, "standing", "observed_ms"
    for gap in sorted((*fault.gaps, *fault.lapses), key=lambda gap: gap.started_at):
        yield gap.started_at, "waiting", None
        yield gap.ended_at, "standing", None
    yield fault.healed_at, "healing", "ended_ms"
    yield fault.heal_verified_at, "over", "verified_ms"


def _build_base_fault_document(run: RecordedRun, fault: FaultRecord, parsed: FaultResource | None) -> Fault:
    """Returns the document of a fault that never began, on which each step builds."""
    record = run.record
    pods = fault.pods or ()
    touched = [(name, member) for member, name in map_members_to_systems(record).items() if member in pods]
    onsets = tuple(Onset(member, parse_unix_ms(at) or 0) for member, at in fault.onsets.items())
    return Fault(
        at_ms=run.began_ms,
        id=format_id(Key(fault.kind, record.namespace, fault.name)),
        kind=fault.kind,
        phase="refused",
        does=fault.does,
        system=run.get_system_id(touched[0][0] if touched else record.system_under_load),
        members=fault.cut_off or tuple(member for _, member in touched),
        makes=None if parsed is None else get_fault_effect(parsed),
        edges=build_edge_documents(fault.cut_edges, fault.degraded_edges),
        bundles=build_bundle_documents(fault.cut_edges, fault.degraded_edges),
        run=run.directory.name,
        message=fault.message,
        onsets=onsets if fault.when else None,
        timing=describe_failpoint(fault.when, fault.nth) if fault.when else "",
        nodes=fault.nodes,
        title=_find_title(record, fault),
        gaps=build_gap_documents(fault),
    )


def _find_title(record: RunRecord, fault: FaultRecord) -> str:
    """Returns the title under which the scenario's timeline lists the fault, or an empty string."""
    title = ""
    for index, entry in enumerate(record.spec.get("timeline", ())):
        title = entry.get("title") or title
        if format_fault_name(record.scenario, index) == fault.name:
            return title
    return ""


def iter_marks(run: RecordedRun, *, everything: bool = False) -> Iterator[Mark]:
    """Yields a timeline mark for each event of the members, the run and its load.

    With `everything`, events of faults and phases are included, although a replay has other documents for
    them.
    """
    system_by_member = {
        member: run.get_system_id(name) for member, name in map_members_to_systems(run.record).items()
    }
    for event in run.events:
        has_document = (
            event.source == "fault" and event.type not in POD_EVENTS
        ) or event.type == "PhaseChanged"
        if event.weight == "checkpoint" or (has_document and not everything):
            continue
        subject = event.subject or ""
        is_member = event.source == "member"
        source_id = _get_load_id(run) if event.source == "load" else run.directory.name
        system = SYSTEMS.get(system_by_member.get(subject, "").partition("/")[0]) if is_member else None
        yield Mark(
            at_ms=parse_unix_ms(event.wall_time) or 0,
            event=event.type,
            message=event.message,
            weight=event.weight,
            of=system_by_member.get(subject) if is_member else source_id,
            member=subject if is_member else None,
            term=event.term,
            leader=event.leader,
            clash=None if system is None else system.display.clash(event),
            clocks=event.clocks,
            facts=event.facts,
        )


def _iter_totals(run: RecordedRun, marks: Sequence[Mark]) -> Iterator[Tick]:
    """Yields a system's totals after each event that counts towards them."""
    for name, kind in run.record.kinds.items():
        if kind not in SYSTEMS:
            continue
        system = run.get_system_id(name)
        tally = SYSTEMS[kind].display.tally()
        for mark in sorted(marks, key=lambda mark: mark.at_ms):
            if mark.of == system and (totals := tally(mark)):
                yield Tick(
                    max(mark.at_ms, run.began_ms), logs={system: {WHOLE_SYSTEM: LogEnds(picture=totals)}}
                )


def _mark_wrong_answers(run: RecordedRun) -> Iterator[Mark]:
    """Yields a mark for each time at which a client got a provably wrong response."""
    since_ms = parse_unix_ms(run.record.load_started_at)
    if run.verdict is None or since_ms is None:
        return
    for proof in extract_proofs(run.verdict.checks, since_ms):
        for operation in proof.operations:
            if operation.id == proof.misfit and operation.to_ms is not None:
                key = proof.key or "the key"
                text = f"client {operation.client} {operation.did} on {key}, which cannot be true"
                yield Mark(
                    round(operation.to_ms), "WrongAnswer", text, "alarm", _get_load_id(run), operation.member
                )


def read_history_for_replay(directory: Path) -> Iterator[Event]:
    """Yields the events of a run's history, and precomputes the replay's statistics along the way.

    Once all events are consumed, the statistics for each time slice are saved in a cache file for
    `build_replay`. Nothing is saved if the load never started.
    """
    path = directory / HISTORY_FILE
    ticker = _create_tick_builder(RecordedRun(directory))
    return read_events(path) if ticker is None else read_events_and_cache_ticks(path, ticker)


def _create_tick_builder(run: RecordedRun) -> TickBuilder | None:
    """Returns a new builder for the ticks of the run's history, or None if its load never started."""
    record = run.record
    since_ms = parse_unix_ms(record.load_started_at)
    if since_ms is None:
        return None
    requests = RequestClassifier((), record.scenario_spec) if record.is_request_load else None
    return TickBuilder(since_ms, _get_load_id(run), _find_history_writers(run)[1], requests)


def _iter_history_documents(run: RecordedRun, marks: Sequence[Mark]) -> Iterator[Change]:
    """Yields the documents that come from the history: ticks, lock holders, and marks that systems add.

    A damaged history ends them with a mark that says so, and a missing one yields nothing.
    """
    path = run.directory / HISTORY_FILE
    ticker = _create_tick_builder(run)
    if ticker is None or not path.exists():
        return
    since_ms = ticker.since_ms
    try:
        yield from load_ticks(path, ticker)
        for kind in dict.fromkeys(run.record.kinds.values()):
            if kind not in SYSTEMS:
                continue
            display = SYSTEMS[kind].display
            yield from display.missing_marks(marks, read_events(path), since_ms)
            if display.lock_timeline and ticker.system:
                timeline = display.lock_timeline(marks, read_events(path), since_ms)
                yield Holds(run.began_ms, ticker.system, timeline=timeline)
    except HistoryError as error:
        yield Mark(
            since_ms, "HistoryDamaged", f"throughput is shown only in part: {error}", "news", ticker.load
        )


def main() -> int:
    """Prints the replay of the run directory in `argv[1]` as JSON. Returns 2 if the run cannot be read."""
    try:
        document = build_replay(Path(sys.argv[1]))
    except RecordError as error:
        print(error, file=sys.stderr)
        return 2
    sys.stdout.buffer.write(msgspec.json.encode(document))
    return 0


if __name__ == "__main__":
    sys.exit(main())
