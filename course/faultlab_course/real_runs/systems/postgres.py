"""What the course shows of a ReplicatedStore's run: its leaders, their logs and the anomalies."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.run import RunEvent
from faultlab.text import format_count
from faultlab_course.real_runs.systems import postgres_logs
from faultlab_course.real_runs.teaching import Cue, FinishedRun, Teaching
from faultlab_course.run import Value

_FACT_BY_FIGURE: Final = {
    "moneyVanished": "dollars_vanished",
    "auditsWrong": "audits_wrong",
    "shiftsUncovered": "shifts_uncovered",
    "longForks": "long_forks",
}
"""The facts of transactions, by the figure that states each."""
_ISOLATION_CHECKS: Final = ("noLostUpdate", "noReadSkew", "noWriteSkew", "noLongFork")


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about promotion, fencing, split brain and isolation, from the events and
    verdict.
    """
    leaders = {event.subject for event in run.events if event.type == "LeaderElected"}
    facts: dict[str, Value] = {
        "replica_promoted": len(leaders) > 1,
        "leader_fenced": any(event.type == "Fenced" for event in run.events),
    }
    if (split_ms := run.get_figure("splitBrain")) is not None:
        facts["two_leaders_s"] = round(split_ms / 1000, 2)
    if (diverged := run.get_figure("writesDiverged")) is not None:
        facts["writes_diverged"] = round(diverged)
    facts |= {
        fact: round(count)
        for name, fact in _FACT_BY_FIGURE.items()
        if (count := run.get_figure(name)) is not None
    }
    if (aborted := run.get_figure("transactionsAborted")) is not None:
        facts["aborted_percent"] = round(100 * aborted, 1)
    for check in run.verdict.checks:
        if check.check == "serializable":
            facts["serializable"] = check.damage is None
    return facts


def _narrate_isolation_checks(run: FinishedRun) -> Iterator[Cue]:
    """Yields a cue at the end of the history with the finding of each isolation check."""
    for check in run.verdict.checks:
        if check.check in _ISOLATION_CHECKS:
            finding = check.damage.clause if check.damage else "no anomaly occurred"
            end_ns = max(operation.completed or operation.start for operation in run.operations)
            yield Cue(end_ns, f"The lab examines all transactions: {finding}.")


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields cues for the isolation checks, the first role changes after the fault, and diverged writes."""
    yield from _narrate_isolation_checks(run)
    by_timeout = (run.spec.get("failover") or {}).get("mode") == "timeout"
    action_by_role = {
        "candidate": "promotes itself" if by_timeout else "asks the others for their votes",
        "replica": "stops taking writes",
    }
    since_ns = run.fault[0] if run.fault else 0
    changes = [
        event for event in run.events if event.type == "RoleChanged" and (event.time_ns or 0) > since_ns
    ]
    for event in [change for change in changes if change.role in action_by_role][:4]:
        if not _is_during_kill(run, event):
            yield Cue(event.time_ns or 0, f"{event.subject} {action_by_role[event.role or '']}.")
    if diverged := run.get_figure("writesDiverged"):
        yield Cue(
            max(operation.completed or operation.start for operation in run.operations),
            "In the end the clients read every key at both leaders: "
            f"{format_count(round(diverged), 'acknowledged write')} can be found at only one of them.",
        )


def _is_during_kill(run: FinishedRun, event: RunEvent) -> bool:
    """Returns whether the event's member was killed at that time.

    The failover agent outlives its server, and then reports what the diagram already shows.
    """
    return any(
        fault.start_ns <= (event.time_ns or 0) < fault.end_ns
        for fault in run.faults
        if fault.record.action == "kill" and event.subject in (fault.record.pods or ())
    )


TEACHING = Teaching(
    facts=_compute_facts,
    moments=_iter_cues,
    caption=postgres_logs.get_caption,
    state=postgres_logs.draw_panels,
    covered_events=("RoleChanged",),
)
