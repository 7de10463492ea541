"""Measures a contended lock's throughput and fairness. Pure."""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from faultlab.contract.locks import RAMP_DOWN_SHARE, RAMP_UP_SHARE, WAIT
from faultlab.history.operations import Operation
from faultlab.percentiles import percentile
from faultlab_operator.common.times import NS_PER_S

MIN_COMPLETE_SHARE: Final = 0.9
"""The share of a step in which clients must be active for the step to count as complete."""

Window = tuple[int, int]
"""A start and an end, in nanoseconds on the history's clock."""


class LockThroughput(NamedTuple):
    """The throughput and latency of one lock in one run."""

    holds_per_second: float
    acquire_p50_ms: float
    acquire_p99_ms: float
    """The 99th percentile of the time from a client's first request to the grant, including retries."""
    fairness: float
    """Jain's index of the clients' tenures: 1 if all had equally many, 1/clients if one had all."""
    wakes_per_release: float
    """How many waiting clients wake up per release."""


def find_common_window(operations: Sequence[Operation], locks: Sequence[str]) -> tuple[int, int]:
    """Returns the window in which the clients of all locks were active; it is empty if there was none.

    Comparisons use this window, because the lock that starts first has the machine to itself for a while.
    """
    starts_ns: list[int] = []
    ends_ns: list[int] = []
    for lock in locks:
        lock_operations = [op for op in operations if op.key == lock]
        if not lock_operations:
            return 0, 0
        starts_ns.append(lock_operations[0].start)
        ends_ns.append(max(op.end or op.start for op in lock_operations))
    since_ns = max(starts_ns)
    return since_ns, max(since_ns, min(ends_ns))


def find_step_window(operations: Sequence[Operation], clients: int, every_ns: int) -> Window | None:
    """Returns the window of the last complete step with this many clients, or else of the longest; or None.

    The last is preferred, because a system may still be starting in the first. A client that waits beyond a
    step's end does not lengthen the window.
    """
    steps = list[Window]()
    for op in operations:
        if op.f == "acquire" and op.value == clients:
            end_ns = (op.end or op.start) + 1  # which is outside the window
            if steps and op.start - steps[-1][0] < every_ns:
                steps[-1] = steps[-1][0], max(steps[-1][1], end_ns)
            else:
                steps.append((op.start, end_ns))
    lasted_ns = round(every_ns * (1 - RAMP_DOWN_SHARE))
    within = [(start_ns, min(end_ns, start_ns + lasted_ns)) for start_ns, end_ns in steps]
    return max(
        within,
        key=lambda step: (min(step[1] - step[0], round(lasted_ns * MIN_COMPLETE_SHARE)), step),
        default=None,
    )


def trim_ramp_up(step: Window, every_ns: int) -> Window:
    """Returns the step's window without the time in which clients arrive, unless that is all of it."""
    from_ns = step[0] + round(every_ns * RAMP_UP_SHARE)
    return (from_ns, step[1]) if from_ns < step[1] else step


def measure_throughput(
    operations: Sequence[Operation], clients: int, during: Window
) -> LockThroughput | None:
    """Measures the grants within `during`; returns None if there were none.

    `operations` are those of the competing clients, ordered by their start.
    """
    waits = list[int]()
    first_request_ns = dict[int | str, int]()
    grants_by_client = Counter[str]()
    wakes = 0.0
    for op in operations:
        if op.f == WAIT:
            wakes += _compute_overlap_share(op, during) * op.result
        if op.f != "acquire":
            continue
        since_ns = first_request_ns.setdefault(op.process, op.start)
        if op.outcome == "ok" and op.end is not None:
            del first_request_ns[op.process]
            if during[0] <= op.end < during[1]:
                waits.append(op.end - since_ns)
                grants_by_client[op.result[0].rpartition("-")[0]] += 1
    if not waits:
        return None
    waits.sort()
    return LockThroughput(
        len(waits) * NS_PER_S / (during[1] - during[0]),
        percentile(waits, 50) / 1e6,
        percentile(waits, 99) / 1e6,
        compute_jain_index([*grants_by_client.values(), *[0] * (clients - len(grants_by_client))]),
        wakes / len(waits),
    )


def _compute_overlap_share(operation: Operation, during: Window) -> float:
    """Returns the share of the operation's duration that lies within the window."""
    end_ns = operation.end or operation.start
    shared_ns = min(end_ns, during[1]) - max(operation.start, during[0])
    return max(0, shared_ns) / max(1, end_ns - operation.start)


def compute_jain_index(shares: Sequence[float]) -> float:
    """Returns Jain's fairness index (R. Jain, D. Chiu, W. Hawe: A Quantitative Measure of Fairness, 1984)."""
    squares = sum(share * share for share in shares)
    return sum(shares) ** 2 / (len(shares) * squares) if squares else 0.0
