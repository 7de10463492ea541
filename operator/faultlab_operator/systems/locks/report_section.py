"""Explains what happened to each lock of a comparison, for newcomers. Pure.

Everything is derived from the run's own record: the clients' history, and what the guard saw.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.locks import LateWrite
from faultlab.contract.locks import LOST, OVERLAP
from faultlab.contract.run import LockCell, LockResult, PartRecord, RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_history_time, format_milliseconds
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.locks.checks import (
    check_mutual_exclusion,
    check_stale_writes_refused,
    get_event_lock,
)
from faultlab_operator.systems.locks.fault_table import build_fault_table, group_faults, measure_column
from faultlab_operator.systems.locks.figures import (
    make_accepted_figure,
    make_refused_figure,
    make_two_holders_figure,
)
from faultlab_operator.systems.locks.incidents import (
    Incident,
    IncidentKind,
    describe_late_writes,
    describe_long_waits,
    describe_overlaps,
    index_evidence,
)
from faultlab_operator.systems.locks.resource import LockComparisonSpec
from faultlab_operator.systems.locks.steps import (
    EXPLANATION,
    build_step_table,
    describe_steps,
    iter_step_figures,
    measure_steps,
    select_client_operations,
)
from faultlab_operator.systems.locks.tenures import (
    Tenure,
    Wait,
    compute_availability,
    extract_tenures,
    extract_waits,
)
from faultlab_operator.systems.locks.throughput import find_common_window, measure_throughput

_LEASE_NOTE: Final = "Whoever gets a lock can rely on it until its lease runs out, and can renew the lease."
_VALUES_NOTE: Final = "Each holder writes its own name and the number of its acquisition as the value."

EXPECTED: Final = {
    "mutualExclusionViolated": "two holders at once",
    "staleWriteAccepted": "a late write is accepted",
    "staleWritesRefused": "late writes are refused",
    "mutualExclusion": "one holder at a time",
}
"""Descriptions of the expectations, most significant first; the reason is given for the first."""
PREVENTED: Final = {
    "mutualExclusionViolated": "a second holder is prevented",
    "staleWriteAccepted": "a late write is prevented",
}
_RANDOM_TOKEN_REASON: Final = "a random value gives no order, so nobody can tell that the write is late"
_FENCING_TOKEN_REASON: Final = (
    "each holder gets a higher token than all before it, and sends it with its writes"
)
REASONS: Final = {
    ("redis", "mutualExclusionViolated"): "the only server forgot the lock while somebody relied on it",
    ("redlock", "mutualExclusionViolated"): "a server forgot the lock, which made a second majority possible",
    ("etcd", "mutualExclusionViolated"): "the members considered the lease expired before its holder did",
    ("raft", "mutualExclusionViolated"): "the members considered the lease expired before its holder did",
    ("redis", "staleWriteAccepted"): _RANDOM_TOKEN_REASON,
    ("redlock", "staleWriteAccepted"): _RANDOM_TOKEN_REASON,
    ("etcd", "staleWritesRefused"): _FENCING_TOKEN_REASON,
    ("raft", "staleWritesRefused"): _FENCING_TOKEN_REASON,
    ("redis", "mutualExclusion"): "one server gives the key to one client, until its lease runs out",
    ("redlock", "mutualExclusion"): "any two majorities share a server, and it gives its key to one client",
    ("etcd", "mutualExclusion"): "the members agree on one queue, and whoever is first in it has the lock",
    ("raft", "mutualExclusion"): "the members agree on one order of all requests, and the first one wins",
    ("redis-py", "mutualExclusion"): "one server gives the key to one client, until its timeout runs out",
    ("redis-py", "staleWriteAccepted"): _RANDOM_TOKEN_REASON,
    (
        "etcd3",
        "mutualExclusion",
    ): "the members agree on who created the key, which lasts as long as its lease",
    (
        "etcd3",
        "staleWriteAccepted",
    ): "etcd has a revision that could serve as a token, but this Lock drops it",
}
"""Why each expectation applies to each lock, by (lock, expectation)."""


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section: a row and figures for each lock, and sentences about what went wrong.

    If the clients grew in steps, it also has a table of the steps.
    """
    settings = LockComparisonSpec.model_validate(run.settings)
    rows = list[PartRecord]()
    incidents = list[Incident]()
    expected_figures = list[Figure]()
    general_figures = list[Figure]()
    common_span = find_common_window(run.operations, run.parts)
    evidence = index_evidence(run.events)
    fault_rows = group_faults(run)
    columns: dict[str, tuple[LockCell, ...]] = {}
    for lock in run.parts:
        operations = [op for op in run.operations if op.key == lock]
        events = [event for event in run.events if get_event_lock(event) == lock]
        tenures = extract_tenures(operations)
        waits = extract_waits(operations, tenures)
        columns[lock] = measure_column(fault_rows, run, lock, tenures.values(), events)
        result = _measure_lock(tenures, waits, events, columns[lock])
        description = _describe_outcome(result, compute_availability(tenures, waits))
        if not run.faults and settings.steps is None:
            description += _describe_throughput(operations, settings.clients, common_span)
        rows.append(PartRecord(lock, *_describe_expectation(run.expect, lock, events), description, result))
        expected_figures += _iter_expected_figures(_list_expectations(run.expect, lock), lock, result)
        general_figures += _iter_general_figures(lock, tenures, waits, with_faults=bool(run.faults))
        violations = [
            *describe_overlaps(tenures, events, evidence),
            *describe_late_writes(tenures, events, evidence),
        ]
        incidents += violations or describe_long_waits(lock, tenures, waits, run.faults)
    incidents.sort()
    notes = [_LEASE_NOTE] if incidents else []
    if evidence and any(
        incident.kind in (IncidentKind.WRITE_ACCEPTED, IncidentKind.WRITE_REFUSED) for incident in incidents
    ):
        notes.append(_VALUES_NOTE)
    headline = [incident.text for incident in _pick_headline_incidents(incidents)]
    measured = [] if settings.steps is None else measure_steps(run, settings.steps)
    if measured:
        remarks = list(describe_steps(measured))
        headline = [*remarks[:1], *headline, *remarks[1:]]
        notes += [*remarks, EXPLANATION]
    tables = [build_step_table(measured)] if measured else []
    if fault_rows:
        tables.append(build_fault_table(columns, is_main=any(title for title, _ in run.timeline)))
    # Keep the same figure of all locks together, so that they can be compared.
    general_figures.sort(key=lambda figure: figure.unit != "ms")
    return ReportSection(
        tuple(rows),
        tuple(notes),
        tables=tuple(tables),
        unstaged=tuple(row.title for row in fault_rows if not row.is_proven),
        timed=tuple(Sentence(incident.time_ns, incident.text) for incident in incidents),
        headline=tuple(headline[:2]),
        figures=(*expected_figures, *iter_step_figures(measured), *general_figures),
    )


def _iter_expected_figures(expectations: Sequence[str], lock: str, result: LockResult) -> Iterator[Figure]:
    """Yields the figures that the scenario expects, even if they are zero, as in a run that prevents an
    anomaly.
    """
    if "mutualExclusionViolated" in expectations:
        yield make_two_holders_figure(lock, result.overlaps)
    if "staleWriteAccepted" in expectations:
        yield make_accepted_figure(lock, result.late_writes_accepted)
    if "staleWritesRefused" in expectations:
        yield make_refused_figure(lock, result.late_writes_refused)


def _iter_general_figures(
    lock: str, tenures: Mapping[str, Tenure], waits: Sequence[Wait], *, with_faults: bool
) -> Iterator[Figure]:
    """Yields the lock's number of tenures, preceded by its longest wait in a run with faults."""
    if with_faults and waits:
        longest_ms = max(wait.length_ns for wait in waits) / NS_PER_MS
        yield Figure(f"longestWait.{lock}", f"Longest wait ({lock})", longest_ms, "ms")
    yield Figure(f"holds.{lock}", f"Acquisitions ({lock})", len(tenures))


def _pick_headline_incidents(incidents: Sequence[Incident]) -> list[Incident]:
    """Returns up to two incidents in order of time, of different kinds if possible, to show the contrast."""
    # Readers come for the argument about Redlock and etcd, so those two represent their kinds.
    preferred = sorted(incidents, key=lambda incident: incident.lock not in ("redlock", "etcd"))
    first_by_kind = {incident.kind: incident for incident in reversed(preferred)}
    ranked = sorted(
        incidents, key=lambda incident: (incident is not first_by_kind[incident.kind], incident.kind)
    )
    return sorted(ranked[:2])


def measure_losses_noticed_late(run: SystemRun) -> Measurement:
    """Measures how many clients learned that they had lost the lock only after somebody else had got it."""
    lost = 0
    late = dict[str, int]()
    onsets_ns = list[int]()
    for lock in run.parts:
        operations = [op for op in run.operations if op.key == lock]
        tenures = extract_tenures(operations)
        for op in operations:
            if op.f != LOST or op.value not in tenures:
                continue
            lost += 1
            if any(tenures[op.value].from_ns < other.from_ns < op.start for other in tenures.values()):
                late[lock] = late.get(lock, 0) + 1
                onsets_ns.append(op.start)
    count = len(onsets_ns)
    figures = (Figure("lossesHeardLate", "Lost locks noticed too late", count, harm=True),)
    if not lost:
        return Measurement(0.0, "no client lost the lock while it relied on it", figures=figures)
    if not late:
        in_time = f"{format_count(lost, 'client')} lost the lock, and heard of it before anybody else got it"
        return Measurement(0.0, in_time, figures=figures)
    by_lock = ", ".join(f"{lock} {losses}" for lock, losses in late.items())
    clause = (
        f"{format_count(count, 'client')} of {join_names(list(late))} noticed a lost lock only after "
        "another had got it"
    )
    return Measurement(
        float(count),
        f"of {lost} lost leases, noticed only after a takeover ({by_lock})",
        Damage(count, "count", clause, tuple(sorted(onsets_ns))),
        figures,
    )


def _describe_expectation(
    expect: Sequence[Mapping[str, str]], lock: str, events: Sequence[RunEvent]
) -> tuple[str, str]:
    """Returns (description, reason) of the scenario's expectation for this lock.

    If a changed setting has prevented an expected anomaly, both texts say so.
    """
    occurred = {
        "mutualExclusionViolated": check_mutual_exclusion(events).violation is not None,
        "staleWriteAccepted": check_stale_writes_refused(events).violation is not None,
    }
    prevented = {
        expectation["anomaly"]: expectation
        for expectation in expect
        if expectation.get("of") in (None, lock)
        and expectation.get("preventedBy")
        and not occurred.get(expectation.get("anomaly", ""), True)
    }
    expectations = _list_expectations(expect, lock)
    descriptions = []
    reasons = []
    for name in expectations:
        if entry := prevented.get(name):
            descriptions.append(PREVENTED[name])
            reasons.append(f"prevented by {entry['preventedBy']}")
        else:
            descriptions.append(EXPECTED[name])
            reasons.append(REASONS.get((lock, name), ""))
    return ", ".join(descriptions), next(filter(None, reasons), "")


def _list_expectations(expect: Sequence[Mapping[str, str]], lock: str) -> list[str]:
    """Returns the expectations for this lock, including mutual exclusion unless a violation is expected."""
    for_this_lock = [expectation for expectation in expect if expectation.get("of") in (None, lock)]
    names = {expectation.get("check") or expectation.get("anomaly") for expectation in for_this_lock}
    if "mutualExclusionViolated" not in names:
        names.add("mutualExclusion")
    return [name for name in EXPECTED if name in names]


def _measure_lock(
    tenures: Mapping[str, Tenure],
    waits: Sequence[Wait],
    events: Sequence[RunEvent],
    cells: tuple[LockCell, ...],
) -> LockResult:
    """Counts what happened to one lock, from its tenures, its waits and the guard's events about it."""
    late = [write.accepted for _, write in with_facts(events, LateWrite)]
    return LockResult(
        has_tokens=any(tenure.token is not None for tenure in tenures.values()) if tenures else None,
        holds=len(tenures),
        overlaps=sum(event.type == OVERLAP for event in events),
        late_writes_accepted=late.count(True),
        late_writes_refused=late.count(False),
        longest_wait_ms=max((wait.length_ns for wait in waits), default=0) / NS_PER_MS,
        faults=cells,
    )


def _describe_outcome(result: LockResult, available_share: float) -> str:
    """Summarizes a lock in one line: its tenures, overlaps, late writes, availability and longest wait."""
    accepted = result.late_writes_accepted
    refused = result.late_writes_refused
    sentences = [
        format_count(result.holds, "acquisition"),
        f"{result.overlaps:,} while somebody else still held it" if result.overlaps else "",
        f"{format_count(accepted, 'late write')} accepted" if accepted else "",
        f"{format_count(refused, 'late write')} refused" if refused else "",
        f"available {100 * available_share:.0f} % of the time",
    ]
    longest_ns = round(result.longest_wait_ms * NS_PER_MS)
    return f"{', '.join(filter(None, sentences))}; others waited up to {format_history_time(longest_ns)}"


def _describe_throughput(operations: Sequence[Operation], clients: int, during: tuple[int, int]) -> str:
    """Describes the lock's throughput, which is what remains to compare when nothing broke.

    Only the competing clients count, because the holder's workload may differ.
    """
    throughput = measure_throughput(select_client_operations(operations), clients, during)
    if throughput is None:
        return ""
    p50 = format_milliseconds(throughput.acquire_p50_ms)
    p99 = format_milliseconds(throughput.acquire_p99_ms)
    waits = f"a wait of {p50} (p50), {p99} (p99)"
    fairness = f", fairness {throughput.fairness:.2f}" if clients > 1 else ""
    return f"; {throughput.holds_per_second:.0f} acquisitions a second, {waits}{fairness}"
