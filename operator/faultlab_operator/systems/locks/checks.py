"""Checks a lock's invariants against the events of its critical section and the clients' histories. Pure.

The guard takes no hold for longer than its client does, so two that it sees inside at once have the lock at
once in the clients' history as well. The other way round there may be a hair between them: two had the lock
at once, and one had left the section before the other entered. Then the answers differ.
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.history.events import Event, HistoryError
from faultlab.history.operations import Operation, pair_events
from faultlab_operator.systems.contract import Finding, Judge
from faultlab_operator.systems.locks.contents import lower_token
from faultlab_operator.systems.locks.holds import Hold, first_overlap, holds_of

OF_LOCKS: Final = ("acquire", "release")
AT_THE_GUARD: Final = ("enter", "guarded")


def backend_of(event: RunEvent) -> str | None:
    """The lock that a guard's event is about."""
    return (event.detail or "").partition(" ")[0] if event.type in ("Overlap", "StaleWrite") else None


def mutual_exclusion(events: Sequence[RunEvent]) -> tuple[int, Finding | None]:
    """`Overlap`: somebody entered while another could still rely on its lease."""
    return _none(events, lambda event: event.type == "Overlap", "had two holders at once")


def stale_writes_refused(events: Sequence[RunEvent]) -> tuple[int, Finding | None]:
    """`StaleWrite` that the register took which compares tokens."""
    return _none(
        [event for event in events if event.type == "StaleWrite"],
        lambda event: str(event.detail).endswith("accepted"),
        "let an earlier holder write after a later one had entered",
    )


def _none(
    events: Sequence[RunEvent], is_guilty: Callable[[RunEvent], bool], what: str
) -> tuple[int, Finding | None]:
    guilty = [event for event in events if is_guilty(event)]
    if not guilty:
        return len(events), None
    locks = ", ".join(dict.fromkeys(str(backend_of(event)) for event in guilty))
    times = "once" if len(guilty) == 1 else f"{len(guilty)} times"
    return len(events), (f"{locks} {what}, {times}; first: {guilty[0].message}", guilty)


def held_in_turn(history: Sequence[Event], judge: Judge) -> CheckRecord:
    """Whether the holds of one lock have an order, and their tokens with them."""
    events = [event for event in history if event.f in OF_LOCKS]
    found = judge(events, "fenced-mutex")
    if found.result == "fail":
        found = _two_holders(events, judge) or found
    if found.result == "unknown":
        return msgspec.structs.replace(found, operations=0)
    holds = sum(1 for event in history if event.f == "acquire" and event.type == "ok")
    message = f"all {holds} holds came one after the other" if found.result == "pass" else found.message
    return msgspec.structs.replace(found, operations=holds, message=message)


def _two_holders(events: Sequence[Event], judge: Judge) -> CheckRecord | None:
    """The failure reduced to the first two holds that clash, if the checker rejects these two alone."""
    operations = pair_events(events)
    pair = first_overlap(holds_of(operations))
    if pair is None:
        return None
    values = [[hold.name, hold.token] for hold in pair]
    own = [op for op in operations if op.result in values or op.value in values]
    numbers = sorted(number for op in own for number in (op.index, op.completion) if number is not None)
    found = judge([events[number - 1] for number in numbers], "fenced-mutex")
    if found.result != "fail":
        return None
    return msgspec.structs.replace(
        found,
        message=f"{pair[1].name} got the lock while {pair[0].name} still held it",
        evidence={**found.evidence, "holders": [_as_evidence(hold) for hold in pair]},
    )


def _as_evidence(hold: Hold) -> dict[str, Any]:
    return {"hold": hold.name, "startNs": hold.from_ns, "endNs": hold.until_ns, "expired": hold.expired}


def late_writes_refused(history: Sequence[Event], _judge: Judge) -> CheckRecord:
    """Whether the register that compares tokens took no write after a later hold had entered."""
    name = "staleWritesRefused"
    try:
        operations = pair_events([event for event in history if event.f in AT_THE_GUARD])
    except HistoryError as error:
        return CheckRecord(name, "unknown", 0, 0.0, f"the history is not well formed: {error}")
    writes = Writes(operations)
    # Refused is only who comes after a greater token.
    late = [write for write in writes.answered if writes.is_late(write) or not _is_taken(write)]
    taken = [write for write in late if _is_taken(write)]
    lower = lower_token(history)
    if lower is not None:
        message = f"the register that compares tokens has the write of {lower} after one with a greater token"
        return CheckRecord(name, "fail", max(1, len(late)), 0.0, message)
    unclear = [write for write in writes.answered if _is_taken(write) and writes.is_late(write) is None]
    under_way = [write for write in writes.unanswered if writes.is_overtaken(write)]
    if taken:
        who = taken[0].value
        return CheckRecord(name, "fail", len(late), 0.0, f"{who} wrote after a later holder had entered")
    if unclear or under_way:
        message = f"{(unclear or under_way)[0].value} wrote as a later holder entered"
        refused = f"{message}, and was refused for its old token"
        return CheckRecord(name, "unknown", len(late) + len(unclear) + len(under_way), 0.0, refused)
    times = "1 late write was" if len(late) == 1 else f"{len(late)} late writes were"
    return CheckRecord(name, "pass", len(late), 0.0, f"{times} refused for an old token")


class Writes:
    """The writes to the data that one lock protects, and the holders that had entered by then."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        """`operations`: what was done at the guard."""
        entered = sorted((op for op in operations if op.f == "enter"), key=lambda op: op.start)
        self.answered = [op for op in operations if op.f == "guarded" and op.outcome == "ok"]
        self.unanswered = [op for op in operations if op.f == "guarded" and op.outcome == "info"]
        self._entered = entered
        self._starts = [op.start for op in entered]
        self._of = {op.value: op for op in entered}
        self._longest = max((op.end - op.start for op in entered if op.end is not None), default=0)

    def is_late(self, write: Operation) -> bool | None:
        """Whether a later hold had entered before the write came; None where both came at the same time."""
        own = self._of.get(write.value)
        assert write.end is not None, "an answered write has an end"
        if own is None or own.end is None:
            return None
        unclear = False
        first = bisect_left(self._starts, own.start - self._longest)
        for other in self._entered[first : bisect_left(self._starts, write.end)]:
            if other is own or (other.end is not None and other.end < own.start):
                continue
            if other.start > own.end and other.end is not None and other.end < write.start:
                return True
            unclear = True
        return None if unclear else False

    def is_overtaken(self, write: Operation) -> bool:
        """Whether a later hold entered while the write was still on its way."""
        return any(entered.start > write.start for entered in self._entered)


def _is_taken(write: Operation) -> bool:
    """Whether the register that compares fencing tokens accepted the write."""
    return isinstance(write.result, list) and bool(write.result[-1])
