"""A ReplicatedStore's section of a report: what became of the writes around a failover."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.stores import DataReplaced, Fencing
from faultlab.contract.postgres import UNREPLICATED
from faultlab.contract.run import TableRecord
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_history_time, join_names_with_was
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.postgres.checks import (
    collect_final_lists,
    find_diverged_writes,
    find_longest_stall,
    find_lost_appends,
    find_read_then_lost,
    format_appended_value,
    parse_read_values,
    select_acknowledged_writes,
)
from faultlab_operator.systems.postgres.leaders import find_split_brains

_MAX_ROWS: Final = 10


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section on split brains, stalls, lost writes and repairs.

    Most of it needs a load with appends, which can be traced one by one.
    """
    writes = select_acknowledged_writes(run)
    lost = sorted(find_lost_appends(run, writes), key=lambda write: write.completed or 0)
    read_but_lost = [(write, read) for write, read in find_read_then_lost(run) if write.outcome != "ok"]
    split = list(_describe_split_brain(run))
    waited = list(_describe_stall(run))
    cancelled = list(_describe_cancelled_writes(read_but_lost))
    missed = list(_describe_missed_own_writes(run, lost))
    why_lost = list(_explain_losses(run, lost))
    tables = (
        _build_leaders_table(run, writes),
        _build_lost_table(lost),
        _build_read_but_lost_table(read_but_lost),
    )
    # `[1:]` drops a first sentence that gives a size, which a check's damage already states. The other
    # sentences explain it.
    remarks = [
        *split,
        *_explain_divergence(run),
        *cancelled[1:],
        *waited[1:],
        *missed[1:],
        *why_lost,
        *_describe_fencing(run),
    ]
    return ReportSection(
        story=(
            *split,
            *_describe_divergence(run),
            *_explain_divergence(run),
            *waited,
            *cancelled,
            *missed,
            *why_lost,
        ),
        tables=tuple(table for table in tables if table.rows),
        timed=tuple(_narrate_repairs(run)),
        headline=tuple(remarks[:2]),
    )


def _describe_split_brain(run: SystemRun) -> Iterator[str]:
    """Yields a sentence on the split brain with the most writes, if there was one."""
    split = max(find_split_brains(run), key=lambda split: len(split.writes), default=None)
    if split is None:
        return
    healed_ns = max((end for _, end in run.faults), default=None)
    late = sum(healed_ns is not None and write.start >= healed_ns for write in split.writes)
    fault = "the fault" if len(run.faults) == 1 else "the last fault"
    afterwards = f" ({late:,} after {fault} was over)" if late else ""
    yield (
        f"{split.leader} went on leading after {split.successor} was promoted, and acknowledged "
        f"{format_count(len(split.writes), 'more write')}{afterwards}."
    )


def _describe_divergence(run: SystemRun) -> Iterator[str]:
    """Yields a sentence on how many acknowledged writes each leader lacks, if their data differ."""
    if lacking := find_diverged_writes(run):
        lacks = [
            f"{name} lacks {format_count(len(missing), 'acknowledged write')}"
            for name, missing in lacking.items()
        ]
        yield f"The leaders ended with different data: {join_names(lacks)}."


def _explain_divergence(run: SystemRun) -> Iterator[str]:
    """Yields a sentence that nothing merges the leaders' data, if their data differ."""
    if find_diverged_writes(run):
        yield "Nothing merges the leaders' data: whichever is kept, the writes that it lacks are lost."


def _describe_fencing(run: SystemRun) -> Iterator[str]:
    """Yields a sentence that names the members that were fenced before a promotion, if any."""
    fencings = [facts for event, facts in with_facts(run.events, Fencing) if event.type == "Fenced"]
    if fencings:
        fenced: set[str] = set()
        for facts in fencings:
            fenced.update(facts.members)
        members = sorted(fenced)
        yield f"No successor was promoted until {join_names_with_was(members)} fenced, by ending the pod."


def _describe_stall(run: SystemRun) -> Iterator[str]:
    """Yields sentences on the longest write stall, except after a failover, which the story covers."""
    stall = find_longest_stall(run)
    promoted = any(event.type == "LeaderElected" and (event.time_ns or 0) > 0 for event in run.events)
    if stall is None or promoted:
        return
    yield (
        f"Writes waited for {format_duration(stall.length_ns)}, "
        f"from {format_history_time(stall.start_ns)} on."
    )
    if run.settings.get("replication", "async") != "async":
        yield "With synchronous replication a commit waits for its replica without any time limit."
    unknown = [op for op in stall.writes if op.outcome == "info" and op.f == "append"]
    if unknown and collect_final_lists(run):
        kept = len(unknown) - len(find_lost_appends(run, unknown))
        kept_text = "all" if kept == len(unknown) > 1 else f"{kept:,}"
        yield (
            f"Clients gave up on {format_count(len(unknown), 'write')}, "
            f"{kept_text} of which took effect anyway."
        )


def _describe_cancelled_writes(read_but_lost: Sequence[tuple[Operation, Operation]]) -> Iterator[str]:
    """Yields how many cancelled writes were read and then lost, and why that can happen, if any were."""
    count = sum(write.error == UNREPLICATED for write, _ in read_but_lost)
    if count:
        yield f"Clients read {format_count(count, 'cancelled write')} that the failover then lost."
        yield (
            "Cancelling a commit ends only its wait for a replica: PostgreSQL warns, reports success, and "
            "shows the write to everybody, although no replica has it."
        )


def _describe_missed_own_writes(run: SystemRun, lost: Sequence[Operation]) -> Iterator[str]:
    """Yields sentences if reads at a member that never led lacked the same client's last append."""
    leaders = {event.subject for event in run.events if event.type == "LeaderElected"}
    gone = {write.index for write in lost}
    latest: dict[tuple[object, str | None], str] = {}
    count = 0
    for op in run.operations:
        client_and_key = op.process if op.session is None else op.session, op.key
        if op.outcome != "ok" or op.index in gone:
            continue
        if op.f == "append":
            latest[client_and_key] = op.value
        elif client_and_key in latest and op.last_member not in leaders:
            count += latest[client_and_key] not in parse_read_values(op)
    if count:
        yield f"In {format_count(count, 'read')} at a replica, a client missed a write of its own."
        yield "Clients read at a replica that had not yet replayed writes which the leader had acknowledged."


def _explain_losses(run: SystemRun, lost: Sequence[Operation]) -> Iterator[str]:
    """Yields a sentence on why asynchronous replication loses writes, if the run used it and lost any."""
    if lost and run.settings.get("replication", "async") == "async":
        yield "With asynchronous replication the leader acknowledges a write before any replica has it."


def _narrate_repairs(run: SystemRun) -> Iterator[Sentence]:
    """Yields a timed sentence for each fencing, and for each member that replaced its data with a copy."""
    replaced: set[tuple[str | None, str]] = set()
    for event in run.events:
        if event.time_ns is None or event.time_ns < 0:
            continue
        at = format_history_time(event.time_ns)
        fencing = facts_of(event, Fencing)
        copy = facts_of(event, DataReplaced)
        fenced_names = join_names(fencing.members) if fencing else ""
        if fencing and event.type == "FencingRequested":
            text = f"{event.subject} won the election at {at}, and asked to have {fenced_names} fenced."
        elif fencing:
            text = f"At {at} the pod of {fenced_names} had been ended, so it could take no more writes."
        elif copy and (event.subject, copy.source) not in replaced:
            replaced.add((event.subject, copy.source))
            text = f"At {at} {event.subject} began to replace its data with a copy from {copy.source}."
        else:
            continue
        yield Sentence(event.time_ns, text)


def _build_leaders_table(run: SystemRun, writes: Sequence[Operation]) -> TableRecord:
    """Returns a table of how many acknowledged writes each diverged leader has and lacks in the end."""
    appends = [write for write in writes if write.f == "append"]
    rows = []
    for member, missing in find_diverged_writes(run).items():
        example = (
            f"{format_appended_value(missing[0])} in {missing[0].key}, "
            f"at {format_history_time(missing[0].start)}"
            if missing
            else "-"
        )
        rows.append((member, f"{len(appends) - len(missing):,}", f"{len(missing):,}", example))
    heads = ("leader", "writes that it has", "writes that it lacks", "the first of those")
    return TableRecord("Acknowledged writes at each leader in the end", heads, tuple(rows))


def _build_lost_table(lost: Sequence[Operation]) -> TableRecord:
    """Returns a table of the lost writes, with when and by which member each was acknowledged."""
    rows = [
        (
            format_appended_value(write),
            str(write.key),
            format_history_time(write.completed or 0),
            str(write.last_member),
        )
        for write in lost
    ]
    heads = ("lost write", "list", "acknowledged at", "by")
    return TableRecord("Acknowledged writes that are gone", heads, _truncate_rows(rows))


def _build_read_but_lost_table(read_but_lost: Sequence[tuple[Operation, Operation]]) -> TableRecord:
    """Returns a table of the unacknowledged writes that were read and then lost, each with its first read."""
    rows = [
        (
            format_appended_value(write),
            str(write.key),
            format_history_time(write.start),
            format_history_time(read.start),
            str(read.last_member),
        )
        for write, read in read_but_lost
    ]
    heads = ("lost write", "list", "sent at", "first read at", "from")
    return TableRecord("Unacknowledged writes that were read and are gone", heads, _truncate_rows(rows))


def _truncate_rows(rows: Sequence[tuple[str, ...]]) -> tuple[tuple[str, ...], ...]:
    """Returns the first `_MAX_ROWS` rows, followed by a row `and N more` if any were left out."""
    if len(rows) <= _MAX_ROWS:
        return tuple(rows)
    return *rows[:_MAX_ROWS], (f"and {len(rows) - _MAX_ROWS:,} more", *[""] * (len(rows[0]) - 1))
