"""Reads the diagnostics of a run, and picks the lead for its summary."""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import chain
from operator import attrgetter
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import VerdictDocument
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.availability import Window, select_invoked_within
from faultlab_operator.judge.diagnosis.messages import normalize
from faultlab_operator.judge.diagnosis.new_errors import ErrorTimeline, find_last_error, find_new_errors
from faultlab_operator.judge.diagnosis.records import LogRecord, read_records
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import STEADY_CHECKS
from faultlab_operator.judge.windows import find_first_system_change_ns
from faultlab_operator.runs.diagnostics import (
    Containers,
    ErrorResponse,
    ErrorResponses,
    Logs,
    Termination,
    read_containers,
    read_logs,
    read_responses,
)
from faultlab_operator.runs.lead import Lead, LoggedError
from faultlab_operator.systems import SYSTEMS

MIN_SETTLING_NS: Final = 2 * NS_PER_S
"""Errors this soon after a heal may come from requests that began during the fault."""
MAX_EXIT_DELAY_NS: Final = 5 * NS_PER_S
"""How long before a container's last line the error that ended it may have been logged."""


@dataclass(frozen=True)
class Diagnosis:
    """The diagnostics of a run, and what was found in them."""

    containers: Containers = field(default_factory=Containers)
    logs: Logs = field(default_factory=Logs)
    responses: ErrorResponses = field(default_factory=ErrorResponses)
    records: Sequence[LogRecord] = ()
    """The records of all containers, sorted by time."""
    errors: Sequence[LoggedError] = ()
    lead: Lead | None = None

    @property
    def crashes(self) -> list[Termination]:
        """The terminations that neither a fault nor a pod's removal caused, sorted by time."""
        return sorted(filter(_is_crash, self.containers.terminations), key=attrgetter("time_ns"))


def diagnose(directory: Path, run: RecordedRun, verdict: VerdictDocument) -> Diagnosis:
    """Reads the diagnostics in a run's directory, and finds the errors that are new in the logs.

    Unless the run passed, also picks the lead: the errors, crash or response that may explain the verdict.
    Raises RecordError if a file is damaged.
    """
    diagnosis = _read_diagnostics(directory)
    timeline = _build_timeline(run, verdict)
    if timeline:
        errors = find_new_errors(diagnosis.records, timeline, _collect_targets(run))
        diagnosis = dataclasses.replace(diagnosis, errors=errors)
    if verdict.verdict == "Pass":
        return diagnosis
    if verdict.verdict == "Fail" and timeline:
        lead = _explain_failure(diagnosis, run, verdict, timeline)
    else:
        lead = _explain_invalid_run(diagnosis, run, verdict, timeline)
    if not lead.errors and (lead.termination or verdict.verdict == "Fail"):
        withheld = next((missing.reason for missing in diagnosis.containers.withheld_logs), None)
        lead = replace(lead, withheld_logs=withheld)
    return _add_lead(diagnosis, lead)


def _read_diagnostics(directory: Path) -> Diagnosis:
    """Returns the files of a run's diagnostics, with the logs parsed into records."""
    containers = read_containers(directory)
    logs = read_logs(directory)
    records = sorted(chain.from_iterable(map(read_records, logs.containers)), key=attrgetter("time_ns"))
    return Diagnosis(containers, logs, read_responses(directory), records)


def _collect_targets(run: RecordedRun) -> set[str]:
    """Returns the pods that a fault hit. For a partition, those are the pods that it cut off."""
    return set(chain.from_iterable(fault.cut_off or fault.pods or () for fault in run.record.faults))


def _explain_failure(
    diagnosis: Diagnosis, run: RecordedRun, verdict: VerdictDocument, timeline: ErrorTimeline
) -> Lead:
    """Returns the lead for a Fail: the first crash since the onset, the best errors and an error response."""
    crash = next((crash for crash in diagnosis.crashes if crash.time_ns >= timeline.onset_ns), None)
    fatal = _explain_crash(crash, diagnosis.records, was_serving=True)
    errors = _pick_errors(_select_suspect_errors(diagnosis.errors, run, verdict), fatal)
    errors = errors or _explain_crash(crash, diagnosis.records)
    response = _pick_response(diagnosis.responses.responses, run, timeline)
    return Lead(verdict.started_at, tuple(errors), crash, response)


def _select_suspect_errors(
    errors: Sequence[LoggedError], run: RecordedRun, verdict: VerdictDocument
) -> Sequence[LoggedError]:
    """Returns the errors without those that the system logs under a fault even if it copes."""
    kinds = run.record.kinds.values()
    if not any(SYSTEMS[kind].topology.selects for kind in kinds if kind in SYSTEMS):
        # The lab's own systems log every peer that a fault cuts off, and their checks name the real cause.
        errors = [error for error in errors if error.frame]
    if _is_about_lost_writes(verdict):
        # A store complains while it is killed or cut off, whether or not it loses anything.
        errors = [error for error in errors if error.timing != "inTarget"]
    return errors


def _explain_invalid_run(
    diagnosis: Diagnosis, run: RecordedRun, verdict: VerdictDocument, timeline: ErrorTimeline | None
) -> Lead:
    """Returns the lead for a run that is Inconclusive, or whose clients never began.

    It names what broke before any fault, or a crash from which the system did not recover.
    """
    errors: Sequence[LoggedError] = ()
    crash = None
    response = None
    has_faults = timeline is not None and timeline.fault_ns is not None
    if timeline and not has_faults and diagnosis.responses.responses:
        errors = diagnosis.errors[:1]
        response = _pick_response(diagnosis.responses.responses, run, timeline)
    crashes = diagnosis.crashes
    if crashes and (not has_faults or run.record.crashes or run.record.not_serving):
        # The log of the latest restart may not have been collected yet.
        explained = (crash for crash in reversed(crashes) if _explain_crash(crash, diagnosis.records))
        crash = next(explained, crashes[-1])
        errors = errors or _explain_crash(crash, diagnosis.records)
    return Lead(verdict.started_at, tuple(errors), crash, response)


def _add_lead(diagnosis: Diagnosis, lead: Lead) -> Diagnosis:
    """Returns the diagnosis with the lead, unless that is empty, and with the lead's errors listed first."""
    if lead == Lead(lead.started_at):
        return diagnosis
    identify = attrgetter("container", "message", "frame")
    quoted = set(map(identify, lead.errors))
    others = [error for error in diagnosis.errors if identify(error) not in quoted]
    return dataclasses.replace(diagnosis, errors=[*lead.errors, *others], lead=lead)


def _is_about_lost_writes(verdict: VerdictDocument) -> bool:
    """Returns whether writes were lost, and no check of errors or delays failed."""
    failed = {check.check for check in verdict.checks if check.result == "fail"}
    return "acknowledgedWritesKept" in failed and failed.isdisjoint(STEADY_CHECKS)


def _build_timeline(run: RecordedRun, verdict: VerdictDocument) -> ErrorTimeline | None:
    """Returns when the load began, the faults began and did harm, and the system should have settled.

    Returns None for a run whose clients never began.
    """
    record = run.record
    operations = run.operations
    if record.load_started_at is None or not operations:
        return None
    zero_ns = parse_wall_ns(record.load_started_at)
    load_ns = zero_ns + operations[0].start
    end_ns = zero_ns + operations[-1].start
    onsets = [parse_wall_ns(fault.onset) for fault in record.faults if fault.onset]
    if (change_ns := find_first_system_change_ns(record)) is not None:
        onsets.append(zero_ns + change_ns)
    if not onsets:
        return ErrorTimeline(load_ns)

    harmful_ns = min(onsets)
    settled_ns = None
    if len(onsets) > 1 and any(
        check.result == "fail" and check.check in STEADY_CHECKS for check in verdict.checks
    ):
        for operation in select_invoked_within(operations, Window(harmful_ns - zero_ns, end_ns - zero_ns)):
            if operation.outcome != "ok":
                harmful_ns = max(onset for onset in onsets if onset <= zero_ns + operation.start)
                break
    if heals := [parse_wall_ns(fault.healed_at) for fault in record.faults if fault.healed_at]:
        settled_ns = max(heals) + max(MIN_SETTLING_NS, (end_ns - max(heals)) // 2)
    return ErrorTimeline(load_ns, min(onsets), harmful_ns, settled_ns)


def _is_crash(termination: Termination) -> bool:
    """Returns whether the container ended for a reason other than a fault or an exit on pod removal."""
    if termination.cause == "exited":
        return not termination.pod_removed
    return termination.cause != "fault"


def _explain_crash(
    crash: Termination | None, records: Sequence[LogRecord], *, was_serving: bool = False
) -> list[LoggedError]:
    """Returns a list with the last error of a container that exited by itself or never started up.

    The list is empty for any other crash, and if `find_last_error` finds nothing.
    """
    if crash is None or crash.cause not in ("exited", "startupProbe"):
        return []
    container = crash.pod, crash.pod_uid, crash.container, crash.instance
    container_records = [
        record
        for record in records
        if (record.log.pod, record.log.pod_uid, record.log.container, record.log.instance) == container
    ]
    last = [
        record
        for record in container_records
        if record.time_ns >= container_records[-1].time_ns - MAX_EXIT_DELAY_NS
    ]
    error = find_last_error(last, was_serving=was_serving) if last else None
    return [error] if error else []


def _pick_errors(errors: Sequence[LoggedError], fatal: list[LoggedError]) -> list[LoggedError]:
    """Returns the error that ended a container or else the best one, and at most one that adds to it.

    An error that outlasted the faults is paired with an earlier one. Both matter when the earlier one breaks
    something for good, such as a pool that loses a connection each time.
    """
    if fatal or not errors:
        return fatal + [
            error for error in errors[:1] if normalize(error.message) != normalize(fatal[0].message)
        ]
    best, *others = errors
    if best.timing == "persists":
        related = [error for error in others if error.frame and error.first_ns < best.first_ns]
    else:
        related = [error for error in others if error.timing == "persists" and error.count > 1]
    return [best, *related[:1]]


def _pick_response(
    responses: Sequence[ErrorResponse], run: RecordedRun, timeline: ErrorTimeline
) -> ErrorResponse | None:
    """Returns the latest error response since the onset, or None if there is none.

    The kinds of failure that also occurred before the faults are left out, and an error that no endpoint had
    before is preferred.
    """
    if not responses or run.record.load_started_at is None:
        return None
    baseline = Window(0, timeline.onset_ns - parse_wall_ns(run.record.load_started_at))
    known = {
        (operation.key, operation.error)
        for operation in select_invoked_within(run.operations, baseline)
        if operation.error and (operation.completed or baseline.end_ns) < baseline.end_ns
    }
    known_errors = {error for _, error in known}
    new = [
        response
        for response in responses
        if response.time_ns >= timeline.onset_ns and (response.endpoint, response.error) not in known
    ]
    return max(new, key=lambda response: (response.error not in known_errors, response.time_ns), default=None)
