"""Decides which of the writes that the final reads miss are lost. Unreadable or late is not lost. Pure.

The closing phase of the final reads begins at `FinalReads.last_part_ns`. A write is lost if no member showed
it in that phase, although some responded and had stopped catching up. If the member that acknowledged it was
not among them, that member must also have been up, and the others must show a later write. Otherwise they may
be stale copies of a member that still has the write.

A member has diverged if it lacks a write that another member has, shows a later one, and has stopped
changing. A member without a later write may merely lag.
"""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.locustfile.left_behind import Miss
from faultlab.contract.own_client import (
    ASSERTION,
    CLIENT_PROBLEM,
    FINAL_READS,
    MISS,
    ClientProblem,
    FailedAssertion,
    FinalReads,
)
from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS, Operation
from faultlab.history.table import StoredHistory, select_started_between
from faultlab_operator.common.formatting import format_count, join_names
from faultlab_operator.judge.lost_writes import Kept, Moment
from faultlab_operator.judge.lost_writes.key_types import end_of

MORE_TIME: Final = "if the store needs longer to recover, raise load.client.finalReadTimeout"
_NO_FINAL_READS: Final = "the load ended before its final reads, so a loss could not have shown"


class Notes(NamedTuple):
    """What the load recorded in the history about the user's own client."""

    troubles: Sequence[ClientProblem] = ()
    final_reads: FinalReads | None = None
    """None if the load did not get that far."""
    misses: Sequence[Miss] = ()
    """The files that the client asked for, and that were not sent."""
    assertions: Sequence[tuple[int, FailedAssertion]] = ()
    """The client's failed assertions, as pairs of a time in nanoseconds and the assertion."""


def notes_in(history: Iterable[Event]) -> Notes:
    problems: list[ClientProblem] = []
    final_reads: FinalReads | None = None
    misses: list[Miss] = []
    assertions: list[tuple[int, FailedAssertion]] = []
    for event in history.nemesis if isinstance(history, StoredHistory) else history:
        if event.process == NEMESIS and event.f == CLIENT_PROBLEM:
            problems.append(msgspec.convert(event.value, ClientProblem))
        elif event.process == NEMESIS and event.f == FINAL_READS:
            final_reads = msgspec.convert(event.value, FinalReads)
        elif event.process == NEMESIS and event.f == MISS:
            misses.append(msgspec.convert(event.value, Miss))
        elif event.process == NEMESIS and event.f == ASSERTION:
            assertions.append((event.time, msgspec.convert(event.value, FailedAssertion)))
    return Notes(problems, final_reads, misses, assertions)


def last_answers(operations: Sequence[Operation], final_reads: FinalReads) -> list[Operation]:
    """Returns the successful reads in the closing phase of the final reads."""
    late = select_started_between(operations, final_reads.last_part_ns, 2**63)
    return [op for op in late if op.outcome == "ok" and not op.is_write]


def explain_rejected_reads(operations: Sequence[Operation], notes: Notes) -> str:
    """Names the client's assertion that left the final reads without an answer; empty if none did."""
    if notes.final_reads is None or last_answers(operations, notes.final_reads):
        return ""
    locations = {assertion.error: assertion.place for _, assertion in notes.assertions}
    for operation in select_started_between(operations, notes.final_reads.last_part_ns, 2**63):
        if operation.error and (location := locations.get(operation.error)):
            return f"the assert at {location} stopped the final reads, so a loss could not have shown"
    return ""


class Ending(NamedTuple):
    """What the final reads show of the writes that were acknowledged before them."""

    acknowledged: int
    answering: Collection[str | None]
    """The members that responded in the closing phase of the final reads."""
    missing: Sequence[Operation] = ()
    """The writes that none of the responding members has."""
    disputed: int = 0
    """The number of writes that some responding members have, and others lack."""
    unread: int = 0
    """The number of writes that no final read reached."""
    is_catching_up: bool = False
    """Whether writes were still appearing in the closing phase of the final reads."""
    latest_kept_ns: float = -math.inf
    """The start of the latest write that is still present."""
    excuses: int = 0
    """The number of writes that may be missing through no fault of the store."""
    behind: Collection[str] = ()
    """The members that lack a disputed write."""
    skipped: Mapping[str, Sequence[Operation]] = {}
    """See `DurabilityResult.skipped`."""


def has_stopped_changing(changed_ns: int, last_read_ns: int, final_reads: FinalReads) -> bool:
    """Returns whether a member's data was stable from before the closing phase, and for long enough.

    `changed_ns` is the start of the first read that showed its final data. The reads since then must span a
    sixth of the time of the final reads.
    """
    minimum_ns = (final_reads.last_part_ns - final_reads.began_ns) // 4
    return changed_ns < final_reads.last_part_ns <= last_read_ns and last_read_ns - changed_ns >= minimum_ns


def kept_by(ending: Ending, final_reads: FinalReads | None, tested: Iterable[Moment]) -> Kept:
    """Decides which missing writes are lost, and why the others cannot be judged.

    `tested` are the loss points at which the store had something to lose.
    """
    result = Kept(ending.acknowledged, [], 0, 0, tested=frozenset(tested))
    if final_reads is None:
        return result._replace(judged=0, undecided=_NO_FINAL_READS)
    if not ending.answering:
        return result._replace(
            judged=0, undecided=f"no member answered the final reads to the end: {MORE_TIME}"
        )
    missing = sorted(ending.missing, key=lambda write: (end_of(write), write.index))
    proven = (
        [] if ending.is_catching_up else [write for write in missing if _is_lost(write, ending, final_reads)]
    )
    excused = min(ending.excuses, len(missing))
    undecided = ""
    if len(missing) > excused:
        undecided = _why_not_lost(missing, ending)
    elif ending.disputed:
        undecided = (
            f"some members had {format_count(ending.disputed, 'acknowledged write')} that "
            f"{join_names(sorted(ending.behind))} still lacked in the end, "
            f"so nobody can tell whose data will survive: {MORE_TIME}"
        )
    elif ending.unread:
        undecided = (
            f"the final reads did not reach {format_count(ending.unread, 'acknowledged write')}: {MORE_TIME}"
        )
    lost = proven[excused:]
    is_complete = len(lost) == len(missing) and not (ending.disputed or ending.unread)
    skipped = {} if ending.is_catching_up else ending.skipped
    return result._replace(
        gone=lost, is_complete=is_complete, undecided=undecided, excused=excused, skipped=skipped
    )


def _is_lost(write: Operation, ending: Ending, final_reads: FinalReads) -> bool:
    if write.last_member in ending.answering:
        return True
    return write.last_member not in final_reads.down and ending.latest_kept_ns > end_of(write)


def _why_not_lost(missing: Sequence[Operation], ending: Ending) -> str:
    lacked = f"the final reads lack {format_count(len(missing), 'acknowledged write')}"
    if ending.is_catching_up:
        return f"{lacked}, but the store may still have been catching up: {MORE_TIME}"
    silent = sorted(
        {str(write.last_member) for write in missing if write.last_member not in ending.answering}
    )
    if not silent:
        return ""  # They are lost.
    return f"{lacked}, but {join_names(silent)} did not answer, and may still have them: {MORE_TIME}"


def confirmed(kept: Kept, operations: Sequence[Operation], final_reads: FinalReads | None) -> Kept:
    """Applies this module's rules to the losses that the general search found in registers or lists."""
    if final_reads is None:
        return kept._replace(gone=[], undecided=_NO_FINAL_READS)
    if not kept.gone:
        return kept
    last_reads = last_answers(operations, final_reads)
    read_keys, lost_indexes = {read.key for read in last_reads}, {write.index for write in kept.gone}
    missing = [write for write in kept.gone if write.key in read_keys]
    still_there = (
        op for op in operations if op.is_write and op.outcome == "ok" and op.index not in lost_indexes
    )
    ending = Ending(
        kept.judged,
        {read.last_member for read in last_reads},
        missing,
        unread=len(kept.gone) - len(missing),
        latest_kept_ns=max((write.start for write in still_there), default=-math.inf),
    )
    judged = kept_by(ending, final_reads, kept.tested)
    is_complete = kept.is_complete and judged.is_complete
    return kept._replace(gone=judged.gone, undecided=judged.undecided, is_complete=is_complete)


def tested_by(first_acknowledged_ns: float, moments: Mapping[str, Moment]) -> list[Moment]:
    """Returns the loss points after the first acknowledged write.

    Where nothing is overwritten, any earlier write would reveal a loss at such a point.
    """
    return [point for point in moments.values() if first_acknowledged_ns < point.written_ns]
