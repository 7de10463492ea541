"""Sentences about what clients could do during a fault, overall and on each side of it."""

from collections import Counter
from collections.abc import Sequence

from faultlab.contract.run import FaultRecord
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.judge.availability import Window


def describe_outage(gap: Window, *, writes_lost: bool) -> str:
    """Describes a gap between successful writes, without a full stop. Lost writes do not end a gap."""
    span = f"{format_duration(gap.length_ns)}, until {format_history_time(gap.end_ns)}"
    return (
        f"Counting lost writes as failed, no write succeeded for {span}"
        if writes_lost
        else f"No write succeeded for {span}"
    )


def describe_sides(
    fault: FaultRecord, members: Sequence[str], sent: Counter[tuple[str | None, bool]], *, partial: bool
) -> str:
    """Says how many of the operations during the fault failed on each side. Empty if none did.

    `sent` is the result of `count_outcomes`. `partial` means that the next fault began
    before this one ended.
    """
    contacted = {member for member, _ in sent}
    counts: list[tuple[int, int, list[str]]] = []
    for side in _group_into_sides(fault, [member for member in members if member in contacted]):
        failed = sum(sent[member, True] for member in side)
        counts.append((failed, failed + sum(sent[member, False] for member in side), side))
    if not any(failed for failed, _, _ in counts):
        return ""
    (failed, total, side), *others = sorted(counts, key=lambda count: -count[0] / count[1])
    worst = (
        f"{failed:,} of {format_count(total, 'operation')} sent to {join_names(side)} failed or got no answer"
    )
    rest = [f"{failed:,} of {total:,} sent to {join_names(side)}" for failed, total, side in others]
    when = "Until the next fault began" if partial else "During the fault"
    return f"{when}, {worst}{', compared with ' if rest else ''}{'; '.join(rest)}."


def _group_into_sides(fault: FaultRecord, members: Sequence[str]) -> list[list[str]]:
    """Groups the members that the fault treats alike into sides, whatever the topology."""
    if fault.degraded_edges:  # The two ends of a slow link can fare very differently.
        return [[member] for member in members]
    sides: dict[object, list[str]] = {}
    for member in members:
        incoming = frozenset(edge.source for edge in fault.cut_edges if edge.target == member)
        outgoing = frozenset(edge.target for edge in fault.cut_edges if edge.source == member)
        treatment = (incoming, outgoing) if fault.cut_edges else member in fault.onsets
        sides.setdefault(treatment, []).append(member)
    return list(sides.values())
