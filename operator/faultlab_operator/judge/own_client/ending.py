"""Decides which of the writes that the final reads miss are lost. Unreadable or late is not lost. Pure.

A write is lost if no member showed it in the last part of the final reads, although some answered, and they
had stopped catching up. If the member that acknowledged it was not among them, it must also have been up, and
the others must show a later write. Otherwise they may be stale copies of a member that still has the write.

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
    FINAL_READS,
    MISS,
    TROUBLE,
    ClientTrouble,
    FailedAssertion,
    FinalReads,
)
from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS, Operation
from faultlab.history.table import StoredHistory, between
from faultlab_operator.common.formatting import counted, names
from faultlab_operator.judge.lost_writes import Kept, Moment
from faultlab_operator.judge.lost_writes.key_types import end_of

MORE_TIME: Final = "if the store needs longer to recover, raise load.client.finalReadTimeout"
_NO_FINAL_READS: Final = "the load ended before its final reads, so a loss could not have shown"


class Notes(NamedTuple):
    """What the load says about its client."""

    troubles: Sequence[ClientTrouble] = ()
    final_reads: FinalReads | None = None
    """None if the load did not get that far."""
    misses: Sequence[Miss] = ()
    """The files that the client asked for, and that were not sent."""
    assertions: Sequence[tuple[int, FailedAssertion]] = ()
    """The client's failed assertions, each after its time in nanoseconds."""


def notes_in(history: Iterable[Event]) -> Notes:
    troubles, final_reads, misses, assertions = [], None, [], []
    for event in history.nemesis if isinstance(history, StoredHistory) else history:
        if event.process == NEMESIS and event.f == TROUBLE:
            troubles.append(msgspec.convert(event.value, ClientTrouble))
        elif event.process == NEMESIS and event.f == FINAL_READS:
            final_reads = msgspec.convert(event.value, FinalReads)
        elif event.process == NEMESIS and event.f == MISS:
            misses.append(msgspec.convert(event.value, Miss))
        elif event.process == NEMESIS and event.f == ASSERTION:
            assertions.append((event.time, msgspec.convert(event.value, FailedAssertion)))
    return Notes(troubles, final_reads, misses, assertions)


def last_answers(operations: Sequence[Operation], final_reads: FinalReads) -> list[Operation]:
    """The successful reads of the last part."""
    late = between(operations, final_reads.last_part_ns, 2**63)
    return [each for each in late if each.outcome == "ok" and not each.is_write]


def explain_rejected_reads(operations: Sequence[Operation], notes: Notes) -> str:
    """Names the client's assertion that left the final reads without an answer; empty if none did."""
    if notes.final_reads is None or last_answers(operations, notes.final_reads):
        return ""
    places = {assertion.error: assertion.place for _, assertion in notes.assertions}
    for operation in between(operations, notes.final_reads.last_part_ns, 2**63):
        if operation.error and (place := places.get(operation.error)):
            return f"the assert at {place} stopped the final reads, so a loss could not have shown"
    return ""


class Ending(NamedTuple):
    """What the final reads show of the writes that were acknowledged before them."""

    acknowledged: int
    answering: Collection[str | None]
    """The members that answered in the last part."""
    missing: Sequence[Operation] = ()
    """The writes that none of them has."""
    disputed: int = 0
    """The number that some of them have, and others lack."""
    unread: int = 0
    """The number that no read got to."""
    is_catching_up: bool = False
    """Whether writes were still appearing in the last part."""
    latest_kept_ns: float = -math.inf
    """When the latest write began that is still there."""
    excuses: int = 0
    """So many may be missing without the store's doing."""
    behind: Collection[str] = ()
    """The members that lack a disputed write."""
    skipped: Mapping[str, Sequence[Operation]] = {}
    """See `Kept.skipped`."""


def has_stopped_changing(changed_ns: int, last_read_ns: int, final_reads: FinalReads) -> bool:
    """Whether a member's data has been the same since before the last part, and was watched for long enough.

    `changed_ns` is the first read that showed its final data. The reads since then must span a sixth of the
    final reads' time, of which two thirds precede the last part.
    """
    minimum_ns = (final_reads.last_part_ns - final_reads.began_ns) // 4
    return changed_ns < final_reads.last_part_ns <= last_read_ns and last_read_ns - changed_ns >= minimum_ns


def kept_by(ending: Ending, final_reads: FinalReads | None, tested: Iterable[Moment]) -> Kept:
    """`tested` are the moments at which the store had something to lose."""
    kept = Kept(ending.acknowledged, [], 0, 0, tested=frozenset(tested))
    if final_reads is None:
        return kept._replace(judged=0, undecided=_NO_FINAL_READS)
    if not ending.answering:
        return kept._replace(
            judged=0, undecided=f"no member answered the final reads to the end: {MORE_TIME}"
        )
    missing = sorted(ending.missing, key=lambda write: (end_of(write), write.index))
    proven = (
        [] if ending.is_catching_up else [each for each in missing if _is_lost(each, ending, final_reads)]
    )
    excused = min(ending.excuses, len(missing))
    undecided = ""
    if len(missing) > excused:
        undecided = _why_not_lost(missing, ending)
    elif ending.disputed:
        undecided = (
            f"some members had {counted(ending.disputed, 'acknowledged write')} that "
            f"{names(sorted(ending.behind))} still lacked in the end, "
            f"so nobody can tell whose data will survive: {MORE_TIME}"
        )
    elif ending.unread:
        undecided = (
            f"the final reads did not reach {counted(ending.unread, 'acknowledged write')}: {MORE_TIME}"
        )
    gone = proven[excused:]
    is_complete = len(gone) == len(missing) and not (ending.disputed or ending.unread)
    skipped = {} if ending.is_catching_up else ending.skipped
    return kept._replace(
        gone=gone, is_complete=is_complete, undecided=undecided, excused=excused, skipped=skipped
    )


def _is_lost(write: Operation, ending: Ending, final_reads: FinalReads) -> bool:
    if write.last_member in ending.answering:
        return True
    return write.last_member not in final_reads.down and ending.latest_kept_ns > end_of(write)


def _why_not_lost(missing: Sequence[Operation], ending: Ending) -> str:
    lacked = f"the final reads lack {counted(len(missing), 'acknowledged write')}"
    if ending.is_catching_up:
        return f"{lacked}, but the store may still have been catching up: {MORE_TIME}"
    silent = sorted(
        {str(write.last_member) for write in missing if write.last_member not in ending.answering}
    )
    if not silent:
        return ""  # They are lost.
    return f"{lacked}, but {names(silent)} did not answer, and may still have them: {MORE_TIME}"


def confirmed(kept: Kept, operations: Sequence[Operation], final_reads: FinalReads | None) -> Kept:
    """Applies the same rules to what the general search has found in registers or lists."""
    if final_reads is None:
        return kept._replace(gone=[], undecided=_NO_FINAL_READS)
    if not kept.gone:
        return kept
    answers = last_answers(operations, final_reads)
    read_keys, gone = {read.key for read in answers}, {write.index for write in kept.gone}
    missing = [write for write in kept.gone if write.key in read_keys]
    still_there = (op for op in operations if op.is_write and op.outcome == "ok" and op.index not in gone)
    ending = Ending(
        kept.judged,
        {read.last_member for read in answers},
        missing,
        unread=len(kept.gone) - len(missing),
        latest_kept_ns=max((write.start for write in still_there), default=-math.inf),
    )
    found = kept_by(ending, final_reads, kept.tested)
    is_complete = kept.is_complete and found.is_complete
    return kept._replace(gone=found.gone, undecided=found.undecided, is_complete=is_complete)


def tested_by(first_acknowledged_ns: float, moments: Mapping[str, Moment]) -> list[Moment]:
    """Where nothing is overwritten, any earlier write tests a moment."""
    return [moment for moment in moments.values() if first_acknowledged_ns < moment.written_ns]
