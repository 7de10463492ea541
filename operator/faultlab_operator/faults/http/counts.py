"""Sums up the reports of a fault's relays, and describes them. Does no I/O."""

from collections import Counter
from collections.abc import Iterator, Sequence

from faultlab.contract.http_calls import HttpCounts
from faultlab.text import format_count
from faultlab_chaos.contract.wire import RelayReport
from faultlab_operator.common.formatting import format_bytes
from faultlab_operator.faults.verdict_hooks import CounterSeries
from faultlab_operator.runs.record import RunRecord


def sum_reports(by_pod: Sequence[tuple[str, RelayReport]]) -> HttpCounts:
    """Sums up (pod name, report) pairs.

    A pod may have several successive reports. The result has the highest CPU use, and names the pods whose
    relay was lost.
    """
    reports = [report for _, report in by_pod]
    skipped: Counter[str] = Counter()
    for report in reports:
        skipped.update(report.skipped)
    return HttpCounts(
        ports=tuple(sorted({report.port for report in reports})),
        listening=any(report.listening for report in reports),
        seen=sum(report.seen for report in reports),
        matched=sum(report.matched for report in reports),
        affected=sum(report.affected for report in reports),
        skipped=dict(skipped),
        local=sum(report.local for report in reports),
        tls_connections=sum(report.tls_connections for report in reports),
        other_connections=sum(report.other_connections for report in reports),
        ended_connections=sum(report.ended_connections for report in reports),
        ended_in_use=sum(report.ended_in_use for report in reports),
        direct_connections=sum(report.direct_connections for report in reports),
        bypassed_bytes=sum(report.bypassed_bytes for report in reports),
        broken_connections=sum(report.broken_connections for report in reports),
        cpu_percent=max((report.cpu_percent for report in reports), default=0),
        lost=tuple(sorted({pod for pod, report in by_pod if report.lost})),
    )


def describe_requests(counts: HttpCounts) -> str:
    """Describes how many requests the fault met, for `status.measured`."""
    clauses = [
        f"{format_count(counts.seen, 'request')} seen, {counts.matched:,} matched, "
        f"{counts.affected:,} affected"
    ]
    if counts.tls_connections:
        clauses.append(f"{format_count(counts.tls_connections, 'connection')} with TLS passed unchanged")
    if counts.bypassed_bytes:
        clauses.append(f"{format_bytes(counts.bypassed_bytes)} bypassed the fault on older connections")
    if counts.broken_connections:
        clauses.append(f"the relay could not carry {format_count(counts.broken_connections, 'connection')}")
    return "; ".join(clauses)


def describe_open_connections(counts: HttpCounts) -> str:
    """Describes what happened to connections that were older than the fault, for `status.openConnections`."""
    clauses: list[str] = []
    if counts.ended_connections:
        detail = "each of which looked idle"
        if counts.ended_in_use:
            detail = f"{counts.ended_in_use:,} of which may have carried a request"
        clauses.append(f"ended {format_count(counts.ended_connections, 'older connection')}, {detail}")
    if counts.direct_connections:
        clauses.append(f"left {format_count(counts.direct_connections, 'older connection')} open")
    if counts.bypassed_bytes:
        clauses.append(f"{format_bytes(counts.bypassed_bytes)} reached the server on them unaffected")
    return "; ".join(clauses) or "none had to be ended"


def list_call_counters(record: RunRecord) -> Iterator[CounterSeries]:
    """Yields the calls that reached the pods of each HttpFault of a run, for the report."""
    for calls in record.calls:
        readings = [(reading.time_ns, reading.calls) for reading in calls.readings]
        yield CounterSeries("Calls and requests", f"calls: {calls.calls}", readings)
