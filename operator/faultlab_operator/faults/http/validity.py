"""Finds the doubts about HTTP faults that affected nothing, and about relays that misbehaved. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.run import FaultRecord
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_bytes
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.faults.http import doubts
from faultlab_operator.faults.http.explanation import explain_none_affected
from faultlab_operator.faults.verdict_hooks import JudgedRun
from faultlab_operator.runs.doubt import Reason

SATURATED_PERCENT: Final = 85


def find_no_request_doubt(fault: FaultRecord) -> Reason | None:
    """Returns a doubt if an HTTP fault was injected but affected no request.

    Returns None otherwise, and also if a relay was lost.
    """
    if fault.injected_at is None or fault.http is None or fault.http.affected or fault.http.lost:
        return None
    path = (fault.spec.get("match") or {}).get("path")
    return doubts.NO_REQUEST_AFFECTED.make_reason(
        fault=fault.name, why=explain_none_affected(fault.http, path)
    )


def find_relay_doubts(run: JudgedRun) -> Iterator[Reason]:
    """Yields a single doubt if any relay was lost.

    Otherwise yields one if relays broke connections, and one for each fault whose relay was saturated or
    bypassed.
    """
    counts = {fault.name: fault.http for fault in run.record.faults if fault.http is not None}
    lost: set[str] = set()
    for fault_counts in counts.values():
        lost.update(fault_counts.lost)
    for calls in run.record.calls:
        lost.update(calls.lost)
    if lost:
        yield doubts.RELAY_LOST.make_reason(pods=join_names(sorted(lost)))
        return
    # Faults and entries on one port report the same connections.
    broken = [fault_counts.ended_in_use + fault_counts.broken_connections for fault_counts in counts.values()]
    broken += [_count_broken_under_load(calls, run) for calls in run.record.calls]
    if any(broken):
        yield doubts.RELAY_BROKE_CALLS.make_reason(connections=format_count(max(broken), "connection"))
    for name, fault_counts in counts.items():
        if fault_counts.cpu_percent >= SATURATED_PERCENT:
            yield doubts.RELAY_SATURATED.make_reason(fault=name, percent=fault_counts.cpu_percent)
        if fault_counts.bypassed_bytes and fault_counts.affected:
            yield doubts.RELAY_BYPASSED.make_reason(
                fault=name, size=format_bytes(fault_counts.bypassed_bytes)
            )


def _count_broken_under_load(calls: CallsRecord, run: JudgedRun) -> int:
    """Returns the number of connections that the relay broke while the load was being judged.

    Earlier ones do not count: relays are started early so that they end older connections before the load.
    """
    if run.record.load_started_at is None:
        return 0
    zero_ns = parse_wall_ns(run.record.load_started_at)

    def count_until(time_ns: int) -> int:
        return max(
            (reading.broken for reading in calls.readings if reading.time_ns <= zero_ns + time_ns), default=0
        )

    start_ns, end_ns = run.span
    return count_until(end_ns) - count_until(start_ns)
