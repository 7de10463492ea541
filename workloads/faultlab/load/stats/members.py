"""Counts the outcomes of operations by member, so that the operator can tell which members serve."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from faultlab.contract.load import MemberOutcomes

MIN_IDLE_NS: Final = 2_000_000_000
MIN_IDLE_OPERATIONS: Final = 20
"""The load has left a member after MIN_IDLE_NS and this many operations per member went elsewhere. Time alone
would misjudge a slow load, and a count alone would misjudge a client that pauses after an error."""


class MemberCounter:
    """The outcomes of one process's operations."""

    def __init__(self) -> None:
        self._outcomes: defaultdict[str, MemberOutcomes] = defaultdict(MemberOutcomes)
        self._member_by_process: dict[int, str] = {}
        self._completed = 0
        self._last_completion: dict[str, int] = {}

    def invoke(self, process: int, member: str) -> None:
        """Notes the member at which a process begins an operation."""
        self._member_by_process[process] = member

    def complete(self, process: int, member: str, now_ns: int, error: str | None) -> None:
        """Counts an operation that ended at `member`. `error` is None if the member served it."""
        self._member_by_process.pop(process, None)
        self._completed += 1
        self._last_completion[member] = self._completed
        outcomes = self._outcomes[member]
        if error is None:
            outcomes.served += 1
            outcomes.served_ns = now_ns
        else:
            outcomes.failed += 1
            outcomes.failed_ns = now_ns
            outcomes.error = error

    def report(self, now_ns: int) -> dict[str, MemberOutcomes]:
        """Returns a copy of the counters, by member.

        `is_addressed` is False for a member that has no open operation and has long been idle, both in time
        and in operations.
        """
        awaited = set(self._member_by_process.values())
        report: dict[str, MemberOutcomes] = {}
        for member, outcomes in self._outcomes.items():
            idle_ns = now_ns - max(outcomes.served_ns, outcomes.failed_ns)
            idle_operations = (self._completed - self._last_completion[member]) / len(self._outcomes)
            is_addressed = member in awaited or idle_ns < MIN_IDLE_NS or idle_operations < MIN_IDLE_OPERATIONS
            report[member] = replace(outcomes, is_addressed=is_addressed)
        return report


def merge_outcomes(reports: Iterable[Mapping[str, MemberOutcomes]]) -> dict[str, MemberOutcomes]:
    """Combines the reports of several workers by member: counts are added, and the latest times and error are
    kept.
    """
    merged: dict[str, MemberOutcomes] = {}
    for report in reports:
        for member, outcomes in report.items():
            total = merged.setdefault(member, MemberOutcomes())
            total.served += outcomes.served
            total.failed += outcomes.failed
            total.served_ns = max(total.served_ns, outcomes.served_ns)
            total.is_addressed |= outcomes.is_addressed
            if outcomes.failed_ns > total.failed_ns:
                total.failed_ns = outcomes.failed_ns
                total.error = outcomes.error
    return merged
