"""What the course shows of a lock: the leases around a pause, each client's belief, and the servers. Pure."""

from collections.abc import Iterator, Sequence
from math import ceil
from typing import Final

from faultlab.text import format_count
from faultlab_course.mechanism import Cell, Lane, Panel, Row, Span, Table, Timeline, Tone, make_row
from faultlab_course.real_runs.systems.locks_keys import draw_keys, find_cut_links
from faultlab_course.real_runs.systems.locks_pause import (
    HolderPause,
    find_holder_pause,
    find_member,
    find_write,
    is_accepted,
)
from faultlab_course.real_runs.teaching import FinishedRun
from faultlab_operator.common.formatting import format_times
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.locks.members import CLIENTS, GUARD, HOLDER
from faultlab_operator.systems.locks.tenures import Tenure, extract_tenures

_MARGIN_NS: Final = 200 * NS_PER_MS
"""How far the timeline extends after the late write."""


def draw_panels(run: FinishedRun, at_ns: int) -> Iterator[Panel]:
    """Yields the panels for this time: who believes it has the lock, and sometimes a timeline and the
    servers.

    The timeline appears once the paused tenure has begun, and the servers if the run has a kill or a
    partition. Redlock's servers are drawn with their keys where those are known.
    """
    pause = find_holder_pause(run)
    if pause and pause.began_ns <= at_ns:
        yield _draw_timeline(run, pause, at_ns)
    rows = tuple(
        _build_belief_row(run, find_member(run, client), pause, at_ns) for client in (HOLDER, CLIENTS)
    )
    yield Table(title="Who has the lock", columns=("", "believes", "its lease", "token"), rows=rows)
    if any(fault.record.action == "kill" or fault.record.cut_edges for fault in run.faults):
        others = (find_member(run, HOLDER), find_member(run, CLIENTS), find_member(run, f"{GUARD}-0"))
        servers = [member for member in run.members if member not in others]
        keys = draw_keys(run, pause, servers, at_ns) if pause else None
        yield keys or _draw_servers(run, servers, at_ns)


def _build_belief_row(run: FinishedRun, client: str, pause: HolderPause | None, at_ns: int) -> Row:
    """Returns the row that says whether a client believes it has the lock.

    A paused client learns nothing, so it relies on the lock until its write is answered.
    """
    tenures = [tenure for tenure in extract_tenures(run.operations).values() if tenure.pod == client]
    current = next(
        (tenure for tenure in tenures if tenure.from_ns <= at_ns < (tenure.until_ns or at_ns + 1)), None
    )
    lease = Cell(text="valid", tone="good")
    if pause and client == pause.tenure.pod and pause.began_ns <= at_ns <= pause.written_ns:
        current = pause.tenure
        if pause.has_run_out(at_ns):
            lease = Cell(text="ran out", tone="bad")
    if current is None:
        return make_row(client, "it has no lock", "", "")
    token = "none" if current.token is None else str(current.token)
    return make_row(client, Cell(text="it has the lock", tone="main"), lease, token)


def _draw_timeline(run: FinishedRun, pause: HolderPause, at_ns: int) -> Timeline:
    """Returns a timeline from the holder's grant until `at_ns`, with lanes for its lease, the faults, the
    other client's tenures and the late write.
    """
    length_s = ceil((pause.written_ns + _MARGIN_NS - pause.began_ns) / NS_PER_S)
    now_ns = min(at_ns, pause.written_ns)

    def to_offset_s(time_ns: int) -> float:
        return round((min(time_ns, now_ns) - pause.began_ns) / NS_PER_S, 2)

    def make_lane(name: str, text: str, tone: Tone, *stretches: tuple[int, int | None]) -> Lane:
        spans = (
            Span(start=to_offset_s(start), end=to_offset_s(end or now_ns))
            for start, end in stretches
            if start <= now_ns
        )
        return Lane(name=name, text=text, tone=tone, spans=tuple(spans))

    tenure = pause.tenure
    other = find_member(run, CLIENTS)
    lease = (
        f"ran out after {to_offset_s(tenure.until_ns or 0):.1f} s" if pause.has_run_out(now_ns) else "valid"
    )
    others = [other_tenure for other_tenure in pause.others if other_tenure.from_ns <= now_ns]
    lanes = [
        make_lane(
            f"{tenure.pod}'s lease",
            f"{_format_tokens([tenure])}, {lease}",
            "main",
            (pause.began_ns, tenure.until_ns),
        )
    ]
    for fault in run.faults:
        if not pause.began_ns < fault.start_ns <= now_ns:
            continue
        interval = (fault.start_ns, fault.end_ns)
        if fault is pause.fault:
            lanes.append(make_lane(f"{tenure.pod} is paused", "", "warn", interval))
        elif fault.record.action == "kill":
            lanes += [make_lane(f"{pod} is down", "", "bad", interval) for pod in fault.record.pods or ()]
    held = f"{format_times(len(others))}, {_format_tokens(others)}" if others else "not so far"
    lanes.append(
        make_lane(
            f"{other} has the lock",
            held,
            "main",
            *((other_tenure.from_ns, other_tenure.until_ns) for other_tenure in others),
        )
    )
    if pause.write and pause.written_ns <= at_ns:
        text, tone = _describe_late_write(run, pause)
        lanes.append(make_lane(f"{tenure.pod} writes", text, tone, (pause.written_ns, pause.written_ns)))
    return Timeline(
        title=f"Since {tenure.pod} got the lock",
        seconds=length_s,
        now=to_offset_s(now_ns),
        lanes=tuple(lanes),
    )


def _format_tokens(tenures: Sequence[Tenure]) -> str:
    """Formats the fencing tokens of successive lock holders as `token 3`, `tokens 3 to 7` or `no token`."""
    first, last = tenures[0].token, tenures[-1].token
    if first is None:
        return "no token"
    return f"token {first}" if first == last else f"tokens {first} to {last}"


def _describe_late_write(run: FinishedRun, pause: HolderPause) -> tuple[str, Tone]:
    """Returns the text and tone for what the storage did with the paused holder's write.

    The tone is bad only if the write was accepted after another holder's.
    """
    assert pause.write is not None
    written = [
        tenure
        for tenure in pause.others
        if (write := find_write(run, tenure)) and is_accepted(write) and write.start < pause.write.start
    ]
    if not is_accepted(pause.write):
        detail = f": the storage has seen token {written[-1].token}" if written else ""
        return f"token {pause.tenure.token} is refused{detail}", "good"
    if not written:
        return "accepted; nobody else has written meanwhile", "good"
    return (
        (
            f"accepted with {_format_tokens([pause.tenure])}, "
            f"after {format_count(len(written), 'write')} of {written[-1].pod}"
        ),
        "bad",
    )


def _draw_servers(run: FinishedRun, servers: Sequence[str], at_ns: int) -> Table:
    """Returns a table of the lock's servers: whether the holder reaches each, and whether it was killed."""
    holder = find_member(run, HOLDER)
    begun = [fault for fault in run.faults if fault.start_ns <= at_ns]
    cut = find_cut_links(run, at_ns)
    rows: list[Row] = []
    for server in servers:
        is_cut = (holder, server) in cut
        process = Cell(text="has run all along")
        for kill in begun:
            if kill.record.action == "kill" and server in (kill.record.pods or ()):
                process = Cell(text="is down", tone="bad") if at_ns < kill.end_ns else _describe_restart(run)
        rows.append(make_row(server, Cell(text="no", tone="warn") if is_cut else "yes", process))
    note = f"A client needs {len(servers) // 2 + 1} of the {len(servers)}."
    return Table(
        title="The lock's servers", note=note, columns=("", f"{holder} reaches it", ""), rows=tuple(rows)
    )


def _describe_restart(run: FinishedRun) -> Cell:
    """Returns a table cell that says whether a restarted server of the first backend kept its keys."""
    backend = (run.spec.get("backends") or [{}])[0]
    if backend.get("type") in ("redis", "redlock") and backend.get("persistence", "none") == "none":
        return Cell(text="restarted without its keys", tone="bad")
    return Cell(text="restarted from its disk", tone="good")
