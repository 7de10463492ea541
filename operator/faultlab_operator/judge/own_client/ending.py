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
from faultlab.text import format_count, join_names
from faultlab_operator.judge.lost_writes import DurabilityResult, LossPoint
from faultlab_operator.judge.lost_writes.key_types import get_end_ns

MORE_TIME_ADVICE: Final = "if the store needs longer to recover, raise load.client.finalReadTimeout"
_NO_FINAL_READS: Final = "the load ended before its final reads, so a loss would have gone undetected"


class ClientNotes(NamedTuple):
    """What the load recorded in the history about the user's own client."""

    problems: Sequence[ClientProblem] = ()
    final_reads: FinalReads | None = None
    """None if the load did not get that far."""
    misses: Sequence[Miss] = ()
    """The files that the client asked for, and that were not sent."""
    assertions: Sequence[tuple[int, FailedAssertion]] = ()
    """The client's failed assertions, as pairs of a time in nanoseconds and the assertion."""


def read_client_notes(history: Iterable[Event]) -> ClientNotes:
    """Collects the client's problems, final reads, missing files and failed assertions from a history."""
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
    # Each process of a worker pod reports what it missed.
    return ClientNotes(problems, final_reads, list(dict.fromkeys(misses)), assertions)


def select_last_reads(operations: Sequence[Operation], final_reads: FinalReads) -> list[Operation]:
    """Returns the successful reads in the closing phase of the final reads."""
    late = select_started_between(operations, final_reads.last_part_ns, 2**63)
    return [op for op in late if op.outcome == "ok" and not op.is_write]


def explain_rejected_reads(operations: Sequence[Operation], notes: ClientNotes) -> str:
    """Names the client's assertion that left the final reads without an answer; empty if none did."""
    if notes.final_reads is None or select_last_reads(operations, notes.final_reads):
        return ""
    locations = {assertion.error: assertion.place for _, assertion in notes.assertions}
    for operation in select_started_between(operations, notes.final_reads.last_part_ns, 2**63):
        if operation.error and (location := locations.get(operation.error)):
            return f"the assert at {location} stopped the final reads, so a loss would have gone undetected"
    return ""


class FinalState(NamedTuple):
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
    excusable: int = 0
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


def judge_final_state(
    state: FinalState, final_reads: FinalReads | None, tested: Iterable[LossPoint]
) -> DurabilityResult:
    """Decides which missing writes are lost, and why the others cannot be judged.

    `tested` are the loss points at which the store had something to lose.
    """
    result = DurabilityResult(state.acknowledged, [], 0, 0, tested=frozenset(tested))
    if final_reads is None:
        return result._replace(judged=0, undecided=_NO_FINAL_READS)
    if not state.answering:
        return result._replace(
            judged=0, undecided=f"no member answered the final reads to the end: {MORE_TIME_ADVICE}"
        )
    missing = sorted(state.missing, key=lambda write: (get_end_ns(write), write.index))
    proven = (
        []
        if state.is_catching_up
        else [write for write in missing if _is_provably_lost(write, state, final_reads)]
    )
    excused = min(state.excusable, len(missing))
    undecided = ""
    if len(missing) > excused:
        undecided = _explain_unproven_loss(missing, state)
    elif state.disputed:
        undecided = (
            f"some members had {format_count(state.disputed, 'acknowledged write')} that "
            f"{join_names(sorted(state.behind))} still lacked in the end, "
            f"so nobody can tell whose data will survive: {MORE_TIME_ADVICE}"
        )
    elif state.unread:
        undecided = (
            f"the final reads did not reach {format_count(state.unread, 'acknowledged write')}: "
            f"{MORE_TIME_ADVICE}"
        )
    lost = proven[excused:]
    is_complete = len(lost) == len(missing) and not (state.disputed or state.unread)
    skipped = {} if state.is_catching_up else state.skipped
    return result._replace(
        lost=lost, is_complete=is_complete, undecided=undecided, excused=excused, skipped=skipped
    )


def _is_provably_lost(write: Operation, state: FinalState, final_reads: FinalReads) -> bool:
    """Returns whether a missing write is lost, and not just out of reach on a member that is down.

    It is lost if its member answered the final reads, or was not down while a later write was kept.
    """
    if write.last_member in state.answering:
        return True
    return write.last_member not in final_reads.down and state.latest_kept_ns > get_end_ns(write)


def _explain_unproven_loss(missing: Sequence[Operation], state: FinalState) -> str:
    """Returns why the missing writes may not be lost, or an empty string if they are lost."""
    lacked = f"the final reads lack {format_count(len(missing), 'acknowledged write')}"
    if state.is_catching_up:
        return f"{lacked}, but the store may still have been catching up: {MORE_TIME_ADVICE}"
    silent = sorted({str(write.last_member) for write in missing if write.last_member not in state.answering})
    if not silent:
        return ""  # They are lost.
    return f"{lacked}, but {join_names(silent)} did not answer, and may still have them: {MORE_TIME_ADVICE}"


def confirm_losses(
    result: DurabilityResult, operations: Sequence[Operation], final_reads: FinalReads | None
) -> DurabilityResult:
    """Keeps only those of the general search's losses in registers or lists that the final reads confirm.

    Without final reads, nothing counts as lost and the result is undecided.
    """
    if final_reads is None:
        return result._replace(lost=[], undecided=_NO_FINAL_READS)
    if not result.lost:
        return result
    last_reads = select_last_reads(operations, final_reads)
    read_keys = {read.key for read in last_reads}
    lost_indexes = {write.index for write in result.lost}
    missing = [write for write in result.lost if write.key in read_keys]
    still_there = (
        op for op in operations if op.is_write and op.outcome == "ok" and op.index not in lost_indexes
    )
    ending = FinalState(
        result.judged,
        {read.last_member for read in last_reads},
        missing,
        unread=len(result.lost) - len(missing),
        latest_kept_ns=max((write.start for write in still_there), default=-math.inf),
    )
    judged = judge_final_state(ending, final_reads, result.tested)
    is_complete = result.is_complete and judged.is_complete
    return result._replace(lost=judged.lost, undecided=judged.undecided, is_complete=is_complete)


def select_tested_points(
    first_acknowledged_ns: float, loss_points: Mapping[str, LossPoint]
) -> list[LossPoint]:
    """Returns the loss points after the first acknowledged write.

    Where nothing is overwritten, any earlier write would reveal a loss at such a point.
    """
    return [point for point in loss_points.values() if first_acknowledged_ns < point.written_ns]
