"""What the course shows of a LockComparison's run: what became of the lock while its holder was paused.

A lesson has one backend. Its holder is client-A, its other client is client-B, and the guard is the storage.
"""

from collections.abc import Iterator

from faultlab.contract.locks import OVERLAP, STALE_WRITE
from faultlab.history.operations import Operation
from faultlab_course.real_runs.systems import locks_leases
from faultlab_course.real_runs.systems.locks_pause import (
    CLOCK_MARGIN_NS,
    find_holder_pause,
    find_member,
    find_write,
    is_accepted,
)
from faultlab_course.real_runs.teaching import Cue, FinishedRun, Teaching
from faultlab_course.run import Message, Value
from faultlab_operator.common.formatting import format_times
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.locks.members import CLIENTS, GUARD, HOLDER
from faultlab_operator.systems.locks.tenures import Tenure, extract_tenures, extract_waits


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns the longest wait for the lock and, if the holder was paused, the pause's length, the others'
    tenures during it, and whether the late write was accepted.
    """
    waits = extract_waits(run.operations, extract_tenures(run.operations))
    facts: dict[str, Value] = {
        "lock_wait_s": round(max((wait.length_ns for wait in waits), default=0) / NS_PER_S, 2)
    }
    if pause := find_holder_pause(run):
        until_ns = pause.tenure.until_ns or pause.fault.end_ns
        late = [pause.write] if pause.write and pause.others else []
        facts |= {
            "holder_paused_s": round((pause.fault.end_ns - pause.fault.start_ns) / NS_PER_S, 2),
            "holds_in_pause": len(pause.others),
            "holds_in_lease": sum(tenure.from_ns < until_ns for tenure in pause.others),
            "late_writes_accepted": sum(map(is_accepted, late)),
            "late_writes_refused": sum(not is_accepted(write) for write in late),
        }
    return facts


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields cues around the holder's pause: its lease, the other client's tenures, and its late write."""
    pause = find_holder_pause(run)
    if pause is None:
        return
    fault, tenure, others, write = pause
    yield Cue(
        pause.began_ns,
        f"{tenure.pod} gets the lock{_format_token_suffix(tenure)}, checks its lease, and is about to write.",
    )
    if tenure.expired and tenure.until_ns is not None and tenure.until_ns < fault.end_ns:
        yield Cue(tenure.until_ns, f"The lease of {tenure.pod} runs out.")
    if others:
        first, last = others[0], others[-1]
        yield Cue(first.from_ns, f"{first.pod} gets the lock{_format_token_suffix(first)}.")
        if first_write := find_write(run, first):
            yield _narrate_write(run, first, first_write, first_write.completed or first_write.start)
        if last is not first:
            more = format_times(len(others) - 1)
            yield Cue(last.from_ns, f"{last.pod} has released the lock and taken it again {more}.")
    else:
        waiting = find_member(run, CLIENTS)
        yield Cue(
            fault.end_ns - CLOCK_MARGIN_NS, f"{waiting} has been asking for the lock, and has not got it."
        )
    if write is not None:
        yield _narrate_write(run, tenure, write, pause.written_ns)


def _narrate_write(run: FinishedRun, tenure: Tenure, write: Operation, at_ns: int) -> Cue:
    """Returns a cue in which the tenure's client writes, and the storage accepts or refuses the write."""
    guard = find_member(run, f"{GUARD}-0")
    result = "accepts" if is_accepted(write) else "refuses"
    label = "write" if tenure.token is None else f"write, token {tenure.token}"
    messages = (
        Message(source=tenure.pod, target=guard, label=label),
        Message(source=guard, target=tenure.pod, label="OK" if is_accepted(write) else "refused"),
    )
    return Cue(
        at_ns, f"{tenure.pod} writes{_format_token_suffix(tenure)}, and the storage {result} it.", messages
    )


def _format_token_suffix(tenure: Tenure) -> str:
    """Returns ` with token N`, or an empty string if the tenure has no fencing token."""
    return "" if tenure.token is None else f" with token {tenure.token}"


def _get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns the text under the storage or a client in the lesson's diagram at `at_ns`."""
    if member.endswith(f"-{GUARD}-0"):
        return _get_storage_caption(run, at_ns)
    return _get_client_caption(run, member, at_ns)


def _get_storage_caption(run: FinishedRun, at_ns: int) -> str:
    """Says whose write the storage accepted last; empty before the first."""
    pause = find_holder_pause(run)
    if pause and pause.write and at_ns <= pause.written_ns:
        # The lesson tells of the holder's write at `written_ns`, which may be after the write happened.
        completed_ns = pause.write.completed or pause.written_ns
        at_ns = completed_ns if at_ns == pause.written_ns else min(at_ns, completed_ns - 1)
    tenures = extract_tenures(run.operations)
    writes = [op for op in run.operations if op.f == "guarded" and op.outcome == "ok" and is_accepted(op)]
    writes = [write for write in writes if (write.completed or 0) <= at_ns and write.value in tenures]
    if not writes:
        return ""
    last = tenures[max(writes, key=lambda write: write.completed or 0).value]
    writer = _get_display_names(run).get(last.pod, "")[-1:]
    return f"value of {writer}" if last.token is None else f"{writer}, token {last.token}"


def _get_client_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Says that the client has the lock, or that its lease ran out during the pause; otherwise empty."""
    pause = find_holder_pause(run)
    # A paused client learns nothing, so it keeps relying on the lock whatever happens to its lease.
    if pause and member == pause.tenure.pod and pause.began_ns <= at_ns <= pause.fault.end_ns:
        return "lease ran out" if pause.has_run_out(at_ns) else "has the lock"
    for tenure in extract_tenures(run.operations).values():
        if tenure.pod == member and tenure.from_ns <= at_ns < (tenure.until_ns or at_ns + 1):
            return "has the lock"
    return ""


def _get_display_names(run: FinishedRun) -> dict[str, str]:
    """Returns the lesson's names for the holder, the other client and the guard, by pod name."""
    return {
        find_member(run, HOLDER): "client-A",
        find_member(run, CLIENTS): "client-B",
        find_member(run, f"{GUARD}-0"): "storage",
    }


TEACHING = Teaching(
    facts=_compute_facts,
    moments=_iter_cues,
    caption=_get_caption,
    state=locks_leases.draw_panels,
    names=_get_display_names,
    roles={HOLDER: "client", CLIENTS: "client", GUARD: "storage"},
    covered_events=(OVERLAP, STALE_WRITE),
)
