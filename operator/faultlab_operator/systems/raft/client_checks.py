"""Checks for damage that clients do to a correct store: repeated increments, and writes by outsiders."""

from collections import Counter
from typing import Final

from faultlab.contract.summary import Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import (
    ReportSection,
    SystemRun,
)
from faultlab_operator.systems.damage import counted_damage


def check_counted_once(run: SystemRun) -> CheckOutcome:
    """Reports a violation if a counter exceeds the number of its increments that may have happened."""
    increments = Counter(op.key for op in run.operations if op.f == "incr" and op.outcome != "fail")
    highest: dict[str | None, Operation] = {}
    for op in run.operations:
        if op.key in increments and str(op.result).isdecimal():
            highest[op.key] = max(highest.get(op.key, op), op, key=lambda candidate: int(candidate.result))
    too_high = [op for key, op in highest.items() if int(op.result) > increments[key]]
    checked = sum(increments[key] for key in highest)
    excess = sum(int(op.result) - increments[op.key] for op in too_high)
    figures = (
        (Figure("incrementsRepeated", "Increments counted twice", excess, harm=True),) if checked else ()
    )
    if not too_high:
        return CheckOutcome(checked, figures=figures)
    # An unanswered increment was allowed for above, although it may never have happened.
    is_lower_bound = any(op.f == "incr" and op.outcome == "info" for op in run.operations)
    damage = counted_damage(
        excess, "increment was counted twice", "increments were counted twice", at_least=is_lower_bound
    )
    message = f"the counters are {excess:,} too high after {format_count(checked, 'increment')}"
    return CheckOutcome(checked, Violation(message, too_high, damage), figures)


def check_no_foreign_writes(run: SystemRun) -> CheckOutcome:
    """Reports a violation if a read returned a value that the load never sent."""
    sent: dict[str | None, set[str]] = {}
    for op in run.operations:
        if op.f in ("write", "cas"):
            sent.setdefault(op.key, set()).add(op.value[1] if op.f == "cas" else op.value)
    checked = 0
    foreign = []
    for op in run.operations:
        if op.f == "read" and op.key in sent and op.result is not None:
            checked += 1
            if op.result not in sent[op.key]:
                foreign.append(op)
    figures = (
        (Figure("foreignReads", "Reads of an outsider's value", len(foreign), harm=True),) if checked else ()
    )
    if not foreign:
        return CheckOutcome(checked, figures=figures)
    predicate = "returned a value that no client of the load wrote"
    damage = counted_damage(
        len(foreign), f"read {predicate}", f"reads {predicate}", (op.start for op in foreign)
    )
    message = f"{damage.clause}, such as {foreign[0].result[:40]!r}"
    return CheckOutcome(checked, Violation(message, foreign, damage), figures)


CLIENT_CHECKS: Final = (
    Check(
        name="countedOnce",
        question="No counter exceeds its increments.",
        held="no increment was counted twice",
        violated="increments were counted twice",
        anomaly="countedTwice",
        despite_gap="earlierViolation",
        by=OfHistory(check_counted_once),
    ),
    Check(
        name="noForeignWrites",
        question="Only the load wrote to its keys.",
        held="only the load wrote",
        violated="somebody other than the load wrote",
        anomaly="foreignWrite",
        despite_gap="earlierViolation",
        by=OfHistory(check_no_foreign_writes),
    ),
)
_STORIES: Final = {
    "countedOnce": "The counters ended up too high: some increments were applied more than once.",
    "noForeignWrites": "Clients read values that none of them had written.",
}


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns a section with a sentence for each violated client check that the scenario asks for."""
    expected = {entry.get("check") or entry.get("anomaly") for entry in run.expect}
    if run.gaps:
        return ReportSection()  # The missing operations may explain what these checks find.
    sentences = tuple(
        _STORIES[check.name]
        for check in CLIENT_CHECKS
        if expected & {check.name, check.anomaly} and check.by.run(run)[1]
    )
    return ReportSection(story=sentences)
