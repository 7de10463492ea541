"""Proves that a leader equivocated, and reports what became of the forged values. Pure."""

from collections import Counter
from collections.abc import Collection
from itertools import combinations

from faultlab.contract.run import TableRecord
from faultlab.text import join_names
from faultlab_operator.systems.contract import ReportSection, Statuses, SystemRun
from faultlab_operator.systems.raft.checks import check_log_matching

_FORGED_PREFIX = "forged-"


def prove_logs_differ(liar: str, liars: Collection[str], _members: int, statuses: Statuses) -> str | None:
    """Returns a sentence if two honest members have different logs up to the same index, and otherwise None.

    Raft's messages are not signed, so the logs show that somebody lied, but not who.
    """
    honest = {name: status for name, status in statuses.items() if name not in liars and status.get("digest")}
    for (first, first_status), (second, second_status) in combinations(honest.items(), 2):
        same_index = first_status["appliedIndex"] == second_status["appliedIndex"]
        if same_index and first_status["digest"] != second_status["digest"]:
            return f"{first} and {second} have applied different entries from {liar} up to the same index"
    return None


def add_forged_reads(run: SystemRun, section: ReportSection) -> ReportSection:
    """Returns the section with a headline and a table on the members that still returned forged values.

    The section is unchanged unless the members' logs differ, and such values were read after the faults.
    """
    if not run.faults or check_log_matching(run.events)[1] is None:
        return section
    healed_ns = max(end for _, end in run.faults)
    reads = [op for op in run.operations if op.f == "read" and op.outcome == "ok" and op.start > healed_ns]
    forged = Counter(str(op.member) for op in reads if str(op.result).startswith(_FORGED_PREFIX))
    if not forged:
        return section
    headline = (
        f"After the lie had ended, {join_names(sorted(forged))} still answered reads with values that no "
        "client wrote."
    )
    explanation = (
        "Raft compares entries only by index and term, so it neither notices nor repairs a forged one. "
        "The value stays until a client overwrites the key."
    )
    reads_by_member = Counter(str(op.member) for op in reads)
    rows = tuple(
        (member, f"{count:,}", f"{forged[member]:,}") for member, count in sorted(reads_by_member.items())
    )
    table = TableRecord("Reads after the lie had ended", ("member", "reads", "forged values"), rows)
    return section._replace(
        story=(*section.story, headline, explanation), headline=(headline,), tables=(*section.tables, table)
    )
