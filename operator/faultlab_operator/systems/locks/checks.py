"""Checks a lock's invariants against the events of its critical section and the clients' histories. Pure.

The guard never counts a tenure as longer than its client does. So if it sees two clients inside at once, they
also hold the lock at once in the clients' history. The reverse need not be true: two clients may have held
the lock at once, but one left the critical section just before the other entered. Then the two checks
disagree.
"""

from bisect import bisect_left
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.locks import GuardEvidence, LateWrite, TwoHolders
from faultlab.contract.locks import OVERLAP, OVERLAP_ENDED, STALE_WRITE, parse_tenure_owner
from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab.history.events import Event, HistoryError
from faultlab.history.gaps import TimedGap
from faultlab.history.operations import Operation, pair_events
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_times
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.checks import CheckOutcome, Violation
from faultlab_operator.systems.contract import Judge
from faultlab_operator.systems.locks.contents import find_out_of_order_token
from faultlab_operator.systems.locks.figures import (
    make_accepted_figure,
    make_refused_figure,
    make_two_holders_figure,
)
from faultlab_operator.systems.locks.incidents import index_evidence
from faultlab_operator.systems.locks.tenures import Tenure, extract_tenures, find_first_overlap

LOCK_OPERATIONS: Final = ("acquire", "release")
GUARD_OPERATIONS: Final = ("enter", "guarded")
PROVES: Final = {
    OVERLAP: "The guard saw a client acquire the lock while another held a valid lease.",
    STALE_WRITE: "The guard accepted a write from an earlier holder after a later one took the lock.",
}


def get_event_lock(event: RunEvent) -> str | None:
    """Returns the name of the lock that a guard's event is about; None for any other event."""
    facts = facts_of(event, TwoHolders) or facts_of(event, LateWrite)
    if evidence := facts_of(event, GuardEvidence):
        facts = evidence.overlap or evidence.late_write
    return None if facts is None else facts.lock


def select_certain_events(
    events: Sequence[RunEvent], history: Sequence[Event], gaps: Sequence[TimedGap]
) -> list[RunEvent]:
    """Returns the guard's events without the overlaps in which the earlier holder may have been dead.

    A lock that is tied to a session is then rightly given to another client before the lease ends. An overlap
    with a lost pod needs a release, because the guard has another clock, and also a time before the gap,
    because a new pod uses the names of tenures again.
    """
    released = {event.value[0] for event in history if event.f == "release" and event.type == "invoke"}

    def is_certain(event: RunEvent) -> bool:
        holders = facts_of(event, TwoHolders)
        if holders is None or event.type == OVERLAP_ENDED:
            return True
        pod, _ = parse_tenure_owner(holders.inside)
        lost_ns = next((gap.time_ns for gap in gaps if gap.pod == pod), None)
        if lost_ns is None:
            return True
        return holders.inside in released and event.time_ns is not None and event.time_ns < lost_ns

    return list(filter(is_certain, events))


def check_mutual_exclusion(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if a client entered while another could still rely on its lease.

    `events` are the guard's events for one lock.
    """
    checked = sum(event.type in (OVERLAP, STALE_WRITE) for event in events)
    overlap_starts = [
        (event, holders) for event, holders in with_facts(events, TwoHolders) if event.type == OVERLAP
    ]
    if not overlap_starts:
        return CheckOutcome(checked)
    first = overlap_starts[0][1]
    offending = [event for event, _ in overlap_starts]
    lock = first.lock
    clause = f"{lock} had two holders at once"
    if len(overlap_starts) > 1:
        clause += f" {format_times(len(overlap_starts))}"
    figures = [make_two_holders_figure(lock, len(overlap_starts))]
    longest_ns = _find_longest_overlap_ns(overlap_starts, events)
    if longest_ns is not None:
        clause += f"{', for up to' if len(overlap_starts) > 1 else ' for'} {format_duration(longest_ns)}"
        label = f"Longest time with two holders ({lock})"
        figures.append(Figure(f"longestOverlap.{lock}", label, longest_ns / NS_PER_MS, "ms", harm=True))
    onsets_ns = sorted(event.time_ns for event in offending if event.time_ns is not None)
    message = (
        f"{lock} had two holders at once, {format_times(len(overlap_starts))}; first: "
        f"{first.entered} acquired the lock while {first.inside} held a valid lease"
    )
    damage = Damage(len(overlap_starts), "count", clause, tuple(onsets_ns))
    return CheckOutcome(checked, Violation(message, offending, damage), tuple(figures))


def _find_longest_overlap_ns(
    overlap_starts: Sequence[tuple[RunEvent, TwoHolders]], events: Sequence[RunEvent]
) -> int | None:
    """Returns the length of the longest overlap; None unless the guard reported the end of every overlap."""
    ended = {
        holders: event.time_ns
        for event, holders in with_facts(events, TwoHolders)
        if event.type == OVERLAP_ENDED
    }
    longest_ns = 0
    for event, holders in overlap_starts:
        end_ns = ended.get(holders)
        if end_ns is None or event.time_ns is None:
            return None
        longest_ns = max(longest_ns, end_ns - event.time_ns)
    return longest_ns


def check_stale_writes_refused(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if the register that compares tokens accepted a former holder's write.

    `events` are the guard's events for one lock.
    """
    late = list(with_facts(events, LateWrite))
    if not late:
        return CheckOutcome(0)
    accepted = [(event, write) for event, write in late if write.accepted]
    lock = late[0][1].lock
    refused = len(late) - len(accepted)
    if not accepted:
        return CheckOutcome(len(late), figures=(make_refused_figure(lock, refused),))
    first = accepted[0][1]
    evidence = index_evidence(events)
    message = (
        f"{lock} let an earlier holder write after a later one had acquired the lock, "
        f"{format_times(len(accepted))}; first: {first.writer} wrote after {first.latest} had acquired it"
    )
    onsets_ns: list[int] = []
    for event, write in accepted:
        # A write is late from the time its lease runs out, which may be long before it arrives.
        left_ms = evidence.get(write, GuardEvidence()).lease_left_ms or 0
        if event.time_ns is not None:
            onsets_ns.append(event.time_ns + min(0, left_ms) * NS_PER_MS)
    clause = f"{lock} accepted {format_count(len(accepted), 'write')} from a holder that had lost the lock"
    damage = Damage(len(accepted), "count", clause, tuple(sorted(onsets_ns)))
    violation = Violation(message, [event for event, _ in accepted], damage)
    return CheckOutcome(len(late), violation, (make_accepted_figure(lock, len(accepted)),))


def check_exclusion_in_history(history: Sequence[Event], judge: Judge) -> CheckRecord:
    """Checks in the clients' history that one lock's tenures follow each other, with growing tokens.

    The record counts tenures as operations, and a failure is reduced to two holders if possible.
    """
    events = [event for event in history if event.f in LOCK_OPERATIONS]
    record = judge(events, "fenced-mutex")
    if record.result == "fail":
        record = _reduce_to_two_holders(events, judge) or record
    if record.result == "unknown":
        return msgspec.structs.replace(record, operations=0)
    tenure_count = sum(1 for event in history if event.f == "acquire" and event.type == "ok")
    message = record.message
    if record.result == "pass":
        message = f"{format_count(tenure_count, 'acquisition')}, none overlapping"
    return msgspec.structs.replace(record, operations=tenure_count, message=message)


def _reduce_to_two_holders(events: Sequence[Event], judge: Judge) -> CheckRecord | None:
    """Returns the failure reduced to the first two overlapping tenures.

    Returns None if no tenures overlap, or the checker does not reject the two alone.
    """
    operations = pair_events(events)
    pair = find_first_overlap(extract_tenures(operations))
    if pair is None:
        return None
    values = [[tenure.name, tenure.token] for tenure in pair]
    numbers: list[int] = []
    for op in operations:
        if op.result in values or op.value in values:
            numbers += [number for number in (op.index, op.completion) if number is not None]
    numbers.sort()
    record = judge([events[number - 1] for number in numbers], "fenced-mutex")
    if record.result != "fail":
        return None
    return msgspec.structs.replace(
        record,
        message=f"{pair[1].name} got the lock while {pair[0].name} still held it",
        evidence={**record.evidence, "holders": [_as_evidence(tenure) for tenure in pair]},
    )


def _as_evidence(tenure: Tenure) -> dict[str, Any]:
    """Returns a tenure's name, start, end and whether it expired, as JSON fields for a verdict."""
    return {
        "hold": tenure.name,
        "startNs": tenure.from_ns,
        "endNs": tenure.until_ns,
        "expired": tenure.expired,
    }


def check_late_writes_in_history(history: Sequence[Event], _judge: Judge) -> CheckRecord:
    """Checks in the clients' history that the register that compares tokens accepted no late write.

    The result is unknown if the history is malformed, or a write raced with a later holder's entry.
    """
    name = "staleWritesRefused"
    try:
        operations = pair_events([event for event in history if event.f in GUARD_OPERATIONS])
    except HistoryError as error:
        return CheckRecord(name, "unknown", 0, 0.0, f"the history is not well formed: {error}")
    writes = GuardedWrites(operations)
    # The register refuses a write only after it has seen a greater token, so every refused write was late.
    late = [write for write in writes.answered if writes.is_late(write) or not _is_accepted(write)]
    accepted = [write for write in late if _is_accepted(write)]
    lower = find_out_of_order_token(history)
    if lower is not None:
        message = f"the fenced register accepted the write of {lower} after one with a greater token"
        return CheckRecord(name, "fail", max(1, len(late)), 0.0, message)
    unclear = [write for write in writes.answered if _is_accepted(write) and writes.is_late(write) is None]
    in_flight = [write for write in writes.unanswered if writes.is_overtaken(write)]
    if accepted:
        writer = accepted[0].value
        return CheckRecord(
            name, "fail", len(late), 0.0, f"{writer} wrote after a later holder had acquired the lock"
        )
    if unclear or in_flight:
        message = f"{(unclear or in_flight)[0].value} wrote as a later holder acquired the lock"
        refused = f"{message}, and was refused for its old token"
        return CheckRecord(name, "unknown", len(late) + len(unclear) + len(in_flight), 0.0, refused)
    count_text = "1 late write was" if len(late) == 1 else f"{len(late)} late writes were"
    return CheckRecord(name, "pass", len(late), 0.0, f"{count_text} refused for an old token")


class GuardedWrites:
    """The writes to the data that one lock protects, and the holders that had entered by then."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        """`operations` are the clients' `enter` and `guarded` operations at the guard."""
        entered = sorted((op for op in operations if op.f == "enter"), key=lambda op: op.start)
        self.answered = [op for op in operations if op.f == "guarded" and op.outcome == "ok"]
        self.unanswered = [op for op in operations if op.f == "guarded" and op.outcome == "info"]
        self._entered = entered
        self._starts = [op.start for op in entered]
        self._entry_by_tenure = {op.value: op for op in entered}
        self._longest_entry_ns = max((op.end - op.start for op in entered if op.end is not None), default=0)

    def is_late(self, write: Operation) -> bool | None:
        """Returns whether a later holder had entered before the write came; None if the order is unknown."""
        own_entry = self._entry_by_tenure.get(write.value)
        assert write.end is not None, "an answered write has an end"
        if own_entry is None or own_entry.end is None:
            return None
        unclear = False
        first = bisect_left(self._starts, own_entry.start - self._longest_entry_ns)
        for other in self._entered[first : bisect_left(self._starts, write.end)]:
            if other is own_entry or (other.end is not None and other.end < own_entry.start):
                continue
            if other.start > own_entry.end and other.end is not None and other.end < write.start:
                return True
            unclear = True
        return None if unclear else False

    def is_overtaken(self, write: Operation) -> bool:
        """Returns whether a later holder entered while the write was still on its way."""
        return any(entered.start > write.start for entered in self._entered)


def _is_accepted(write: Operation) -> bool:
    """Returns whether the register that compares fencing tokens accepted the write."""
    return isinstance(write.result, list) and bool(write.result[-1])
