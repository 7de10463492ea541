"""What the course shows of a ReplicatedStore's run: its leaders, and how many writes each server has."""

from bisect import bisect_right
from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.run import RunEvent
from faultlab.course.run import Value
from faultlab_operator.common.formatting import counted
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.course import FinishedRun, Moment, Teaching

_REPORTS_APART_NS: Final = NS_PER_S
"""A member whose writes grow reports more often than this."""
_COUNTS: Final = {
    "moneyVanished": "dollars_vanished",
    "auditsWrong": "audits_wrong",
    "shiftsUncovered": "shifts_uncovered",
    "longForks": "long_forks",
}
"""The facts of transactions, by the figure that states each."""
_EXAMPLES: Final = {
    "noLostUpdate": (
        "Follow two deposits: they run at once, and both read the same balance.",
        "Each has written that balance back with its own $10 added, and both have committed.",
    ),
    "noReadSkew": (
        "Follow an audit: it reads the first account before a transfer has committed.",
        "The audit has read the second account too, and has found the transfer's money there.",
    ),
    "noWriteSkew": (
        "Follow one shift: Alice and Bob each read that the other is on call.",
        "Each has gone off call, and both have committed.",
    ),
    "noLongFork": (
        "Follow two commits and two readers, one at each server.",
        "One reader has seen only the first commit, and the other reader only the second.",
    ),
}
"""By check: how the transactions of its proof begin, and how they end."""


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
    for check in (each for each in run.verdict.checks if each.check == "serializable"):
        facts["serializable"] = check.damage is None
    return facts


def _of_transactions(run: FinishedRun) -> Iterator[Moment]:
    for check in (each for each in run.verdict.checks if each.check in _EXAMPLES):
        if check.damage:
            begin, end = _EXAMPLES[check.check]
            proof = check.evidence["operations"]
            yield Moment(max(each["startNs"] for each in proof), begin)
            yield Moment(max(each["endNs"] for each in proof), end)
        found = check.damage.clause if check.damage else "no anomaly occurred"
        end_ns = max(operation.completed or operation.start for operation in run.operations)
        yield Moment(end_ns, f"The lab examines all transactions: {found}.")


def _moments(run: FinishedRun) -> Iterator[Moment]:
    yield from _of_transactions(run)
    by_timeout = (run.spec.get("failover") or {}).get("mode") == "timeout"
    words = {
        "candidate": "promotes itself" if by_timeout else "asks the others for their votes",
        "replica": "stops taking writes",
    }
    since_ns = run.fault[0] if run.fault else 0
    changes = [each for each in run.events if each.type == "RoleChanged" and (each.time_ns or 0) > since_ns]
    for event in [change for change in changes if change.role in words][:4]:
        if not _is_killed(run, event):
            yield Moment(event.time_ns or 0, f"{event.subject} {words[event.role or '']}.")
    if diverged := run.figure("writesDiverged"):
        yield Moment(
            max(operation.completed or operation.start for operation in run.operations),
            "In the end the clients read every key at both leaders: "
            f"{counted(round(diverged), 'acknowledged write')} can be found at only one of them.",
        )


def _is_killed(run: FinishedRun, event: RunEvent) -> bool:
    """The keeper outlives its server, and reports what the picture shows already."""
    return any(
        fault.start_ns <= (event.time_ns or 0) < fault.end_ns
        for fault in run.faults
        if fault.record.action == "kill" and event.subject in (fault.record.pods or ())
    )


def _caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Members report at different times, and a replica must not seem to be ahead of its leader for that."""
    reports = [
        (event.time_ns or 0, state.picture.get("writes", 0))
        for event, state in with_facts(run.events, ReplicaState)
        if event.subject == member and state.picture
    ]
    number = bisect_right(reports, at_ns, key=lambda report: report[0])
    if number == 0:
        return ""
    before_ns, writes = reports[number - 1]
    if number < len(reports) and reports[number][0] - before_ns < _REPORTS_APART_NS:
        after_ns, later = reports[number]
        writes += (later - writes) * (at_ns - before_ns) / (after_ns - before_ns)
    return f"~{round(writes, -1):,.0f} writes"


TEACHING = Teaching(facts=_facts, moments=_moments, caption=_caption, retold=("RoleChanged",))
