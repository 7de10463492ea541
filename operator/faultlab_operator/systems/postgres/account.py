"""A ReplicatedStore's section of a report: what became of the writes around a failover."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.stores import DataReplaced, Fencing
from faultlab.contract.postgres import UNREPLICATED
from faultlab.contract.run import TableRecord
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import format_count, format_duration, names, seconds, was
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.postgres.checks import (
    acknowledged,
    diverged,
    final_lists,
    longest_stall,
    missing_everywhere,
    read_then_lost,
    shown,
    value_of,
)
from faultlab_operator.systems.postgres.leaders import splits

_MAX_ROWS: Final = 10


def account(run: SystemRun) -> ReportSection:
    """Returns the report's section. Most of it needs a load with appends, which can be traced one by one."""
    writes = acknowledged(run)
    lost = sorted(missing_everywhere(run, writes), key=lambda write: write.completed or 0)
    read_but_lost = [(write, read) for write, read in read_then_lost(run) if write.outcome != "ok"]
    split, waited, cancelled = list(_split(run)), list(_waited(run)), list(_cancelled(read_but_lost))
    missed, why_lost = list(_missed_own(run, lost)), list(_why_lost(run, lost))
    tables = (_leaders_table(run, writes), _lost_table(lost), _seen_table(read_but_lost))
    # `[1:]` drops a first sentence that gives a size, which a check's damage already states. The other
    # sentences explain it.
    remarks = [
        *split,
        *_unmerged(run),
        *cancelled[1:],
        *waited[1:],
        *missed[1:],
        *why_lost,
        *_fenced(run),
    ]
    return ReportSection(
        story=(*split, *_lacks(run), *_unmerged(run), *waited, *cancelled, *missed, *why_lost),
        tables=tuple(table for table in tables if table.rows),
        timed=tuple(_repairs(run)),
        headline=tuple(remarks[:2]),
    )


def _split(run: SystemRun) -> Iterator[str]:
    """Yields a sentence on the split brain with the most writes, if there was one."""
    split = max(splits(run), key=lambda split: len(split.writes), default=None)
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


def _lacks(run: SystemRun) -> Iterator[str]:
    if lacking := diverged(run):
        lacks = [
            f"{name} lacks {format_count(len(missing), 'acknowledged write')}"
            for name, missing in lacking.items()
        ]
        yield f"The leaders ended with different data: {names(lacks)}."


def _unmerged(run: SystemRun) -> Iterator[str]:
    if diverged(run):
        yield "Nothing merges the leaders' data: whichever is kept, the writes that it lacks are lost."


def _fenced(run: SystemRun) -> Iterator[str]:
    fencings = [facts for event, facts in with_facts(run.events, Fencing) if event.type == "Fenced"]
    if fencings:
        fenced: set[str] = set()
        for facts in fencings:
            fenced.update(facts.members)
        members = sorted(fenced)
        yield f"No successor was promoted until {was(members)} fenced, by ending the pod."


def _waited(run: SystemRun) -> Iterator[str]:
    """Yields sentences on the longest write stall, except after a failover, which the story covers."""
    stall = longest_stall(run)
    promoted = any(event.type == "LeaderElected" and (event.time_ns or 0) > 0 for event in run.events)
    if stall is None or promoted:
        return
    yield f"Writes waited for {format_duration(stall.length_ns)}, from {seconds(stall.start_ns)} on."
    if run.settings.get("replication", "async") != "async":
        yield "With synchronous replication a commit waits for its replica without any time limit."
    unknown = [op for op in stall.writes if op.outcome == "info" and op.f == "append"]
    if unknown and final_lists(run):
        kept = len(unknown) - len(missing_everywhere(run, unknown))
        kept_text = "all" if kept == len(unknown) > 1 else f"{kept:,}"
        yield f"Clients gave up on {format_count(len(unknown), 'write')}, {kept_text} of which took effect anyway."


def _cancelled(seen: Sequence[tuple[Operation, Operation]]) -> Iterator[str]:
    count = sum(write.error == UNREPLICATED for write, _ in seen)
    if count:
        yield f"Clients read {format_count(count, 'cancelled write')} that the failover then lost."
        yield (
            "Cancelling a commit ends only its wait for a replica: PostgreSQL warns, reports success, and "
            "shows the write to everybody, although no replica has it."
        )


def _missed_own(run: SystemRun, lost: Sequence[Operation]) -> Iterator[str]:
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
            count += latest[client_and_key] not in shown(op)
    if count:
        yield f"In {format_count(count, 'read')} at a replica, a client missed a write of its own."
        yield "Clients read at a replica that had not yet replayed writes which the leader had acknowledged."


def _why_lost(run: SystemRun, lost: Sequence[Operation]) -> Iterator[str]:
    if lost and run.settings.get("replication", "async") == "async":
        yield "With asynchronous replication the leader acknowledges a write before any replica has it."


def _repairs(run: SystemRun) -> Iterator[Sentence]:
    """Yields a timed sentence for each fencing, and for each member that replaced its data with a copy."""
    replaced: set[tuple[str | None, str]] = set()
    for event in run.events:
        if event.time_ns is None or event.time_ns < 0:
            continue
        at, fencing, copy = seconds(event.time_ns), facts_of(event, Fencing), facts_of(event, DataReplaced)
        fenced_names = names(fencing.members) if fencing else ""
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


def _leaders_table(run: SystemRun, writes: Sequence[Operation]) -> TableRecord:
    appends = [write for write in writes if write.f == "append"]
    rows = []
    for member, missing in diverged(run).items():
        example = (
            f"{value_of(missing[0])} in {missing[0].key}, at {seconds(missing[0].start)}" if missing else "-"
        )
        rows.append((member, f"{len(appends) - len(missing):,}", f"{len(missing):,}", example))
    heads = ("leader", "writes that it has", "writes that it lacks", "the first of those")
    return TableRecord("Acknowledged writes at each leader in the end", heads, tuple(rows))


def _lost_table(lost: Sequence[Operation]) -> TableRecord:
    rows = [
        (value_of(write), str(write.key), seconds(write.completed or 0), str(write.last_member))
        for write in lost
    ]
    heads = ("lost write", "list", "acknowledged at", "by")
    return TableRecord("Acknowledged writes that are gone", heads, _first(rows))


def _seen_table(seen: Sequence[tuple[Operation, Operation]]) -> TableRecord:
    rows = [
        (value_of(write), str(write.key), seconds(write.start), seconds(read.start), str(read.last_member))
        for write, read in seen
    ]
    heads = ("lost write", "list", "sent at", "first read at", "from")
    return TableRecord("Unacknowledged writes that were read and are gone", heads, _first(rows))


def _first(rows: Sequence[tuple[str, ...]]) -> tuple[tuple[str, ...], ...]:
    if len(rows) <= _MAX_ROWS:
        return tuple(rows)
    return *rows[:_MAX_ROWS], (f"and {len(rows) - _MAX_ROWS:,} more", *[""] * (len(rows[0]) - 1))
