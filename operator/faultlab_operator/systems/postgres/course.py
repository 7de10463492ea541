"""What the course shows of a ReplicatedStore's run: its leaders, their logs and the anomalies."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.run import RunEvent
from faultlab.course.run import Value
from faultlab_operator.common.formatting import format_count
from faultlab_operator.systems.course import FinishedRun, Moment, Teaching
from faultlab_operator.systems.postgres import course_logs

_COUNTS: Final = {
    "moneyVanished": "dollars_vanished",
    "auditsWrong": "audits_wrong",
    "shiftsUncovered": "shifts_uncovered",
    "longForks": "long_forks",
}
"""The facts of transactions, by the figure that states each."""
_OF_ISOLATION: Final = ("noLostUpdate", "noReadSkew", "noWriteSkew", "noLongFork")


def _facts(run: FinishedRun) -> dict[str, Value]:
    leaders = {event.subject for event in run.events if event.type == "LeaderElected"}
    facts: dict[str, Value] = {
        "replica_promoted": len(leaders) > 1,
        "leader_fenced": any(event.type == "Fenced" for event in run.events),
    }
    if (split_ms := run.figure("splitBrain")) is not None:
        facts["two_leaders_s"] = round(split_ms / 1000, 2)
    if (diverged := run.figure("writesDiverged")) is not None:
        facts["writes_diverged"] = round(diverged)
    facts |= {fact: round(count) for name, fact in _COUNTS.items() if (count := run.figure(name)) is not None}
    if (aborted := run.figure("transactionsAborted")) is not None:
        facts["aborted_percent"] = round(100 * aborted, 1)
    for check in run.verdict.checks:
        if check.check == "serializable":
            facts["serializable"] = check.damage is None
    return facts


def _of_transactions(run: FinishedRun) -> Iterator[Moment]:
    for check in run.verdict.checks:
        if check.check in _OF_ISOLATION:
            finding = check.damage.clause if check.damage else "no anomaly occurred"
            end_ns = max(operation.completed or operation.start for operation in run.operations)
            yield Moment(end_ns, f"The lab examines all transactions: {finding}.")


def _moments(run: FinishedRun) -> Iterator[Moment]:
    yield from _of_transactions(run)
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
        if not _is_killed(run, event):
            yield Moment(event.time_ns or 0, f"{event.subject} {action_by_role[event.role or '']}.")
    if diverged := run.figure("writesDiverged"):
        yield Moment(
            max(operation.completed or operation.start for operation in run.operations),
            "In the end the clients read every key at both leaders: "
            f"{format_count(round(diverged), 'acknowledged write')} can be found at only one of them.",
        )


def _is_killed(run: FinishedRun, event: RunEvent) -> bool:
    """Returns whether the event's member was killed at that time.

    The failover agent outlives its server, and then reports what the diagram already shows.
    """
    return any(
        fault.start_ns <= (event.time_ns or 0) < fault.end_ns
        for fault in run.faults
        if fault.record.action == "kill" and event.subject in (fault.record.pods or ())
    )


TEACHING = Teaching(
    facts=_facts,
    moments=_moments,
    caption=course_logs.caption,
    state=course_logs.state,
    retold=("RoleChanged",),
)
