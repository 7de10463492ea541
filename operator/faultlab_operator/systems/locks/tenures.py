"""Derives the tenures of a lock, and the waits for it, from the clients' history. Pure.

Times are nanoseconds on the history's clock as the clients recorded them, without the clocks' uncertainty.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from faultlab.contract.locks import KILLED, UNAVAILABLE_AFTER_S
from faultlab.history.operations import Operation

UNUSUAL_NS: Final = round(UNAVAILABLE_AFTER_S * 1e9)


class Tenure(NamedTuple):
    """A period in which one client held the lock."""

    name: str
    pod: str
    token: int | None
    from_ns: int
    until_ns: int | None
    """When the client released the lock or its lease ran out; None if the history ends first."""
    expired: bool
    """Whether the lease ran out before the client released the lock."""
    released: bool = False
    """Whether the client gave the lock back, and the servers confirmed that it was still the holder."""


class Wait(NamedTuple):
    """The time from a client's first request, through all retries, until it got the lock or gave up."""

    pod: str
    from_ns: int
    until_ns: int
    granted: bool

    @property
    def length_ns(self) -> int:
        return self.until_ns - self.from_ns


def extract_tenures(operations: Sequence[Operation]) -> dict[str, Tenure]:
    """Returns the tenures of one lock by name, in the order in which they began.

    A tenure lasts from the reply to its acquire until its release began; `until_ns` is None without a
    release.
    """
    releases = {op.value[0]: op for op in operations if op.f == "release"}
    acquired = [op for op in operations if op.f == "acquire" and op.outcome == "ok"]
    tenures: dict[str, Tenure] = {}
    for op in sorted(acquired, key=_get_end_ns):
        name, token = op.result
        release = releases.get(name)
        until_ns = None if release is None else _get_start_ns(release)
        # Clients record an expired lease as a release that takes no time.
        expired = release is not None and release.completed == until_ns and release.error != KILLED
        released = release is not None and not (expired or release.error)
        tenures[name] = Tenure(
            name, op.last_member or "", token, _get_end_ns(op), until_ns, expired, released
        )
    return tenures


def find_first_overlap(tenures: Mapping[str, Tenure]) -> tuple[Tenure, Tenure] | None:
    """Returns the first two successive tenures that overlap by their recorded ends, or None."""
    ended = [
        tenure
        for tenure in tenures.values()
        if tenure.until_ns is not None and tenure.until_ns > tenure.from_ns
    ]
    return next((pair for pair in pairwise(ended) if pair[1].from_ns < (pair[0].until_ns or 0)), None)


def extract_waits(operations: Sequence[Operation], tenures: Mapping[str, Tenure]) -> list[Wait]:
    """Returns all waits for one lock since its first tenure. Before that, its servers were still starting."""
    attempts: list[list[Operation]] = []
    latest: dict[int | str, list[Operation]] = {}
    # After an unknown outcome a client retries as a new process, so only its pod identifies it.
    unsure: defaultdict[str | None, deque[list[Operation]]] = defaultdict(deque)
    acquires = [op for op in operations if op.f == "acquire"]
    unknown = deque(sorted((op for op in acquires if op.outcome == "info"), key=_get_end_ns))
    for op in acquires:
        while unknown and unknown[0].process in latest and _get_end_ns(unknown[0]) < _get_start_ns(op):
            given_up = unknown.popleft()
            unsure[given_up.last_member].append(latest[given_up.process])
        series = latest.get(op.process)
        if series is None and unsure[op.last_member]:
            series = unsure[op.last_member].popleft()
        if series is None or not _is_retry(op, series[-1]):
            attempts.append(series := [])
        series.append(op)
        latest[op.process] = series
    since_ns = min((tenure.from_ns for tenure in tenures.values()), default=None)
    waits = [
        Wait(
            series[0].last_member or "",
            _get_start_ns(series[0]),
            _get_end_ns(series[-1]),
            series[-1].outcome == "ok",
        )
        for series in attempts
    ]
    if since_ns is None:
        return waits
    return [wait._replace(from_ns=max(wait.from_ns, since_ns)) for wait in waits if wait.until_ns >= since_ns]


def compute_availability(tenures: Mapping[str, Tenure], waits: Sequence[Wait]) -> float:
    """Returns the share of time outside of stalls, from the first tenure to the end of the last wait."""
    if not tenures:
        return 0.0
    stalled_ns = sum(until_ns - from_ns for from_ns, until_ns in extract_stalls(tenures, waits))
    first_ns = next(iter(tenures.values())).from_ns
    return 1 - stalled_ns / max(1, max(wait.until_ns for wait in waits) - first_ns)


def extract_stalls(tenures: Mapping[str, Tenure], waits: Sequence[Wait]) -> list[tuple[int, int]]:
    """Returns the start and end of each stall, in order.

    In a stall, somebody waits and nobody gets the lock for longer than UNAVAILABLE_AFTER_S, whether or not it
    is held.
    """
    grants = [tenure.from_ns for tenure in tenures.values()]
    # Merge overlapping waits into the intervals in which anybody wanted the lock.
    contended: list[tuple[int, int]] = []
    for from_ns, until_ns in sorted((wait.from_ns, wait.until_ns) for wait in waits):
        if contended and from_ns <= contended[-1][1]:
            contended[-1] = contended[-1][0], max(contended[-1][1], until_ns)
        else:
            contended.append((from_ns, until_ns))
    stalls: list[tuple[int, int]] = []
    for from_ns, until_ns in contended:
        within = grants[bisect_right(grants, from_ns) : bisect_left(grants, until_ns)]
        gaps = pairwise([from_ns, *within, until_ns])
        stalls += [(earlier, later) for earlier, later in gaps if later - earlier > UNUSUAL_NS]
    return stalls


def _is_retry(op: Operation, previous: Operation) -> bool:
    """Returns whether an acquire follows an unsuccessful acquire so soon that it continues the same wait.

    With steps, an acquire's value is the number of clients, so a new step begins a new wait.
    """
    soon = _get_start_ns(op) - _get_end_ns(previous) <= UNUSUAL_NS
    return previous.outcome != "ok" and op.value == previous.value and soon


def _get_start_ns(op: Operation) -> int:
    """Returns when the operation started, without the margin for the uncertainty of the clocks."""
    return op.start + op.widened[0]


def _get_end_ns(op: Operation) -> int:
    """Returns when the operation completed, or its start if it never did."""
    return _get_start_ns(op) if op.completed is None else op.completed
