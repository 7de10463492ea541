"""What the course shows of a LockComparison's run: what became of the lock while its holder was paused.

A lesson has one backend. Its holder is client-A, its other client is client-B, and the guard is the storage.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from faultlab.contract.locks import OVERLAP, STALE_WRITE
from faultlab.course.run import Message, Value
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import times
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.course import FinishedRun, Injected, Moment, Teaching
from faultlab_operator.systems.locks.holds import Hold, holds_of, waits_of
from faultlab_operator.systems.locks.members import CLIENTS, GUARD, HOLDER

_APART_NS: Final = 5 * NS_PER_MS
"""The lab records a pause and its end a little off, so the holder's own steps are kept on their side."""


class _Pause(NamedTuple):
    fault: Injected
    hold: Hold
    """The hold that the pause interrupted."""
    others: list[Hold]
    """The holds that began during the pause."""
    write: Operation | None
    """The write of the interrupted hold."""


def _pause(run: FinishedRun) -> _Pause | None:
    holds = holds_of(run.operations).values()
    for fault in run.faults:
        middle_ns = (fault.start_ns + fault.end_ns) // 2
        own = [hold for hold in holds if hold.pod in fault.record.onsets and hold.from_ns < middle_ns]
        if fault.record.action == "pause" and own:
            hold = own[-1]
            write = _write_of(run, hold)
            resumed_ns = fault.end_ns if write is None else min(write.start, fault.end_ns)
            others = [each for each in holds if hold.from_ns < each.from_ns < resumed_ns]
            return _Pause(fault, hold, others, write)
    return None


def _write_of(run: FinishedRun, hold: Hold) -> Operation | None:
    writes = (op for op in run.operations if op.f == "guarded" and op.outcome == "ok")
    return next((write for write in writes if write.value == hold.name), None)


def _accepted(write: Operation) -> bool:
    """Whether the write was accepted by the register that checks fencing tokens, if the lock has any."""
    return bool(write.result[2])


def _facts(run: FinishedRun) -> dict[str, Value]:
    waits = waits_of(run.operations, holds_of(run.operations))
    facts: dict[str, Value] = {
        "lock_wait_s": round(max((wait.length_ns for wait in waits), default=0) / NS_PER_S, 2)
    }
    if pause := _pause(run):
        until_ns = pause.hold.until_ns or pause.fault.end_ns
        late = [pause.write] if pause.write and pause.others else []
        facts |= {
            "holder_paused_s": round((pause.fault.end_ns - pause.fault.start_ns) / NS_PER_S, 2),
            "holds_in_pause": len(pause.others),
            "holds_in_lease": sum(hold.from_ns < until_ns for hold in pause.others),
            "late_writes_accepted": sum(map(_accepted, late)),
            "late_writes_refused": sum(not _accepted(write) for write in late),
        }
    return facts


def _moments(run: FinishedRun) -> Iterator[Moment]:
    pause = _pause(run)
    if pause is None:
        return
    fault, hold, others, write = pause
    yield Moment(
        min(hold.from_ns, fault.start_ns - _APART_NS),
        f"{hold.pod} gets the lock{_with_token(hold)}, checks its lease, and is about to write.",
    )
    if hold.expired and hold.until_ns is not None and hold.until_ns < fault.end_ns:
        yield Moment(hold.until_ns, f"The lease of {hold.pod} runs out.")
    if others:
        first, last = others[0], others[-1]
        yield Moment(first.from_ns, f"{first.pod} gets the lock{_with_token(first)}.")
        if own := _write_of(run, first):
            yield _written(run, first, own, own.completed or own.start)
        if last is not first:
            more = times(len(others) - 1)
            yield Moment(last.from_ns, f"{last.pod} has released the lock and taken it again {more}.")
    else:
        waiting = _member(run, CLIENTS)
        yield Moment(fault.end_ns - _APART_NS, f"{waiting} has been asking for the lock, and has not got it.")
    if write is not None:
        yield _written(run, hold, write, max(write.completed or 0, fault.end_ns + _APART_NS))


def _written(run: FinishedRun, hold: Hold, write: Operation, at_ns: int) -> Moment:
    guard, result = _member(run, f"{GUARD}-0"), "accepts" if _accepted(write) else "refuses"
    label = "write" if hold.token is None else f"write, token {hold.token}"
    messages = (
        Message(source=hold.pod, target=guard, label=label),
        Message(source=guard, target=hold.pod, label="OK" if _accepted(write) else "refused"),
    )
    return Moment(at_ns, f"{hold.pod} writes{_with_token(hold)}, and the storage {result} it.", messages)


def _with_token(hold: Hold) -> str:
    return "" if hold.token is None else f" with token {hold.token}"


def _caption(run: FinishedRun, member: str, at_ns: int) -> str:
    if member.endswith(f"-{GUARD}-0"):
        return _storage_caption(run, at_ns)
    return _client_caption(run, member, at_ns)


def _storage_caption(run: FinishedRun, at_ns: int) -> str:
    """Says whose write the storage accepted last; empty before the first."""
    holds = holds_of(run.operations)
    writes = [op for op in run.operations if op.f == "guarded" and op.outcome == "ok" and _accepted(op)]
    writes = [write for write in writes if (write.completed or 0) <= at_ns and write.value in holds]
    if not writes:
        return ""
    last = holds[max(writes, key=lambda write: write.completed or 0).value]
    writer = _names(run).get(last.pod, "")[-1:]
    return f"value of {writer}" if last.token is None else f"{writer}, token {last.token}"


def _client_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Says that the client has the lock, or that its lease ran out during the pause; otherwise empty."""
    pause = _pause(run)
    if pause and member == pause.hold.pod:
        # It learns nothing while it is paused, so its own hold goes on whatever the lease does.
        from_ns = min(pause.hold.from_ns, pause.fault.start_ns - _APART_NS)
        if from_ns <= at_ns <= pause.fault.end_ns:
            is_over = pause.hold.expired and (pause.hold.until_ns or 0) <= at_ns
            return "lease ran out" if is_over else "has the lock"
    for hold in holds_of(run.operations).values():
        if hold.pod == member and hold.from_ns <= at_ns < (hold.until_ns or at_ns + 1):
            return "has the lock"
    return ""


def _member(run: FinishedRun, suffix: str) -> str:
    return next(member for member in run.members if member.endswith(f"-{suffix}"))


def _names(run: FinishedRun) -> dict[str, str]:
    return {
        _member(run, HOLDER): "client-A",
        _member(run, CLIENTS): "client-B",
        _member(run, f"{GUARD}-0"): "storage",
    }


TEACHING = Teaching(
    facts=_facts,
    moments=_moments,
    caption=_caption,
    names=_names,
    roles={HOLDER: "client", CLIENTS: "client", GUARD: "storage"},
    retold=(OVERLAP, STALE_WRITE),
)
