"""Stores a run's progress in the resource's status, so that it survives operator restarts."""

from math import ceil
from pathlib import Path

from faultlab.contract.run import PhaseRecord, VerdictDocument
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.record import ARTIFACTS, REPORT_FILE
from faultlab_operator.scenario.environment import Observation, Progress
from faultlab_operator.scenario.resource import (
    MAX_CHECK_NAME_LENGTH,
    MAX_CHECKS,
    ScenarioCheck,
    ScenarioEarlyEnd,
    ScenarioFault,
    ScenarioPhase,
    ScenarioStatus,
)

MAX_TEXT_LENGTH = 1000
"""The longest reason or message in the status, in characters. verdict.json has the whole text."""


def read_progress(status: ScenarioStatus) -> Progress:
    """Returns how far a run has got: its current and past phases, and what has gone wrong.

    This reads what `set_progress` stored in the Scenario's status.
    """
    ended = status.early_end
    return Progress(
        phase=status.phase or "Pending",
        phases=tuple(PhaseRecord(phase.name, phase.started_at, phase.ended_at) for phase in status.phases),
        reasons=tuple(status.reasons),
        broken_off=bool(status.broken_off),
        early_end=None if ended is None else EarlyEnd(ended.cause, ended.message, ended.fault or ""),
        pull_s=status.pull_seconds or 0.0,
        pulling_since=status.pulling_since,
    )


def set_progress(status: ScenarioStatus, progress: Progress, observed: Observation) -> None:
    """Writes the run's phases and reasons, and the times of the observed faults, into `status`."""
    status.phase = progress.phase
    status.phases = [
        ScenarioPhase(name=phase.name, started_at=phase.started_at, ended_at=phase.ended_at)
        for phase in progress.phases
    ]
    status.reasons = [reason[:MAX_TEXT_LENGTH] for reason in progress.reasons]
    status.broken_off = progress.broken_off or None
    status.pull_seconds = progress.pull_s or None
    status.pulling_since = progress.pulling_since
    if ended := progress.early_end:
        status.early_end = ScenarioEarlyEnd(
            cause=ended.cause, message=ended.message[:MAX_TEXT_LENGTH], fault=ended.fault or None
        )
    if progress.phases:
        status.started_at = progress.phases[0].started_at
    if observed.faults:
        status.faults = [
            ScenarioFault(
                name=fault.record.name,
                kind=fault.record.kind,
                injected_at=fault.record.injected_at,
                observed_at=fault.record.observed_at,
                healed_at=fault.record.healed_at,
                heal_verified_at=fault.record.heal_verified_at,
                cut_off=list(fault.record.cut_off),
            )
            for fault in observed.faults.values()
        ]


def set_verdict(
    status: ScenarioStatus, progress: Progress, document: VerdictDocument | None, directory: Path
) -> None:
    """Stores the judge's verdict in the status. Without one, the run is Inconclusive for its own reasons.

    `directory` has the run's files.
    """
    status.ended_at = progress.phases[-1].started_at
    if not progress.refused:
        status.artifacts = [name for name in ARTIFACTS if (directory / name).exists()]
    if document is None:
        status.verdict = "Inconclusive"
        return
    status.verdict = document.verdict
    status.reasons = [reason[:MAX_TEXT_LENGTH] for reason in document.reasons][:32]
    status.failover_ms = document.failover_ms
    if document.failover_ms is not None:
        status.failover = f"{document.failover_ms:.0f}ms"
    elif document.failover_at_most_ms is not None:
        status.failover = f"≤{ceil(document.failover_at_most_ms)}ms"
    status.unavailability_ms = document.unavailability_ms
    status.leader_before, status.leader_after = document.leader_before, document.leader_after
    operations = document.operations
    status.operations = {"ok": operations.ok, "fail": operations.fail, "info": operations.info}
    status.checks = [
        ScenarioCheck(
            name=check.name[:MAX_CHECK_NAME_LENGTH],
            result=check.result,
            message=check.message[:MAX_TEXT_LENGTH],
            operations=check.operations,
            time_ms=check.time_ms,
        )
        for check in document.checks[:MAX_CHECKS]
    ]


def build_report_url(pages_url: str, uid: str, document: VerdictDocument | None) -> str | None:
    """Returns the URL of the run's report; None if there is no report or browsers cannot reach it."""
    return (
        f"{pages_url}/v1/runs/{uid}/artifacts/{REPORT_FILE}" if pages_url and document is not None else None
    )
