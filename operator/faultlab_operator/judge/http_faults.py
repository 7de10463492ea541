"""Doubts a run whose HTTP faults affected nothing, or whose relays did not do just what they should. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.run import FaultRecord
from faultlab_operator.common.formatting import byte_size, counted, names
from faultlab_operator.common.http_calls import why_none_affected
from faultlab_operator.common.times import wall_ns
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.periods import Timeline
from faultlab_operator.runs.record import RunRecord

SATURATED_PERCENT: Final = 85


def affected_nothing(fault: FaultRecord) -> Reason | None:
    """Says why, if the fault was injected and no request was affected."""
    if fault.injected_at is None or fault.http is None or fault.http.affected or fault.http.lost:
        return None
    path = (fault.spec.get("match") or {}).get("path")
    return doubts.NO_REQUEST_AFFECTED.about(fault=fault.name, why=why_none_affected(fault.http, path))


def relay_doubts(record: RunRecord, timeline: Timeline) -> Iterator[Reason]:
    counts = {fault.name: fault.http for fault in record.faults if fault.http is not None}
    lost = {pod for each in counts.values() for pod in each.lost}
    lost |= {pod for each in record.calls for pod in each.lost}
    if lost:
        yield doubts.RELAY_LOST.about(pods=names(sorted(lost)))
        return
    # Faults and entries on one port report the same connections.
    broken = [each.ended_in_use + each.broken_connections for each in counts.values()]
    broken += [_broken_under_load(each, record, timeline) for each in record.calls]
    if any(broken):
        yield doubts.RELAY_BROKE_CALLS.about(connections=counted(max(broken), "connection"))
    for name, each in counts.items():
        if each.cpu_percent >= SATURATED_PERCENT:
            yield doubts.RELAY_SATURATED.about(fault=name, percent=each.cpu_percent)
        if each.bypassed_bytes and each.affected:
            yield doubts.RELAY_BYPASSED.about(fault=name, size=byte_size(each.bypassed_bytes))


def _broken_under_load(calls: CallsRecord, record: RunRecord, timeline: Timeline) -> int:
    """Ending older connections before the load is what the relays are put in place early for."""
    if record.load_started_at is None:
        return 0
    zero_ns = wall_ns(record.load_started_at)

    def until(time_ns: int) -> int:
        return max((each.broken for each in calls.readings if each.time_ns <= zero_ns + time_ns), default=0)

    return until(timeline.end_ns) - until(timeline.start_ns)
