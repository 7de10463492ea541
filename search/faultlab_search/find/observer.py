"""Reads from a finished run what the search needs to know."""

from collections import Counter
from collections.abc import Collection
from math import inf
from pathlib import Path

from faultlab.contract.pod_traffic import UNKNOWN_CALLER
from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.masking.masker import PLACEHOLDER
from faultlab_cli.runs.causes import describe_lead, describe_load_exception
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.judge.expectations import is_proof
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.judge.leaks.growth import UsageComparison
from faultlab_operator.judge.loaded_run import RecordedRun, load_run
from faultlab_operator.judge.steady.catalog import (
    AFTERMATH_CHECKS,
    MIN_REQUESTS,
    OBSERVATION_S,
    WORK_RESUMES,
)
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.requests import MAX_TEXT, RequestClassifier, get_status_code
from faultlab_operator.judge.steady.tally import MAX_HEALTHY_ERROR_RATE, Tally
from faultlab_operator.judge.windows import find_fault_windows, read_load_changes
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_search.find.observations import (
    MAX_BOUNDED_ENDPOINTS,
    Errors,
    Growth,
    Observation,
    Traffic,
    Violation,
)


def observe(
    verdict: VerdictDocument, folder: Path, seconds: float, routine_lines: Collection[str] = ()
) -> Observation:
    """Returns what the run in the folder showed. Raises RecordError if its files are damaged."""
    run = load_run(folder)
    record = run.record
    timeline = Timeline(run, find_fault_windows(record), read_load_changes(run.history))
    requests = RequestClassifier(run.operations, record.scenario_spec)
    before = Window(timeline.start_ns, timeline.onset_ns)
    sent = Counter(operation.key for operation in run.operations if before.contains(operation.start))
    recovery_ms = verdict.service.recovery_ms if verdict.service else None
    ending = (timeline.end_ns - round(OBSERVATION_S * NS_PER_S), timeline.end_ns)
    healed_ns = max((fault.window.end_ns for fault in timeline.faults), default=timeline.end_ns)

    def count_errors(start_ns: int, end_ns: int) -> Errors:
        if not (verdict.service and 0 <= start_ns < end_ns):
            return Errors()
        tally = Tally(Period.between(start_ns, end_ns), requests)
        return Errors(tally.total, tally.problems)

    last = count_errors(*ending)
    ends_failing = last.counts.total() > MAX_HEALTHY_ERROR_RATE * last.requests
    unaffected_endpoints, failed_endpoints = _classify_endpoints(requests, timeline, verdict)
    own_cores = next((period.own_cores for period in verdict.cpu if period.name == "before"), 0)
    has_resumed = any(check.check == WORK_RESUMES.name and check.result == "pass" for check in verdict.checks)
    return Observation(
        verdict=verdict.verdict,
        folder=folder,
        seconds=seconds,
        violations=_list_violations(verdict),
        reasons=verdict.reasons,
        doubts=verdict.doubts,
        has_gaps=bool(verdict.doubts) or any(check.result == "unknown" for check in verdict.checks),
        load_s=timeline.end_ns / NS_PER_S,
        errors=count_errors(timeline.start_ns, timeline.end_ns),
        errors_before=count_errors(timeline.start_ns, timeline.onset_ns),
        errors_after=count_errors(healed_ns + NS_PER_S, timeline.end_ns),
        has_recovered=bool(verdict.service and verdict.service.recovered)
        and all(check.result == "pass" for check in verdict.checks if check.check in AFTERMATH_CHECKS),
        has_audit=any(check.check == "audit" for check in verdict.checks),
        audit_s=sum(check.time_ms for check in verdict.checks if check.check == "audit") / 1000,
        has_unsettled_work=any(check.unsettled for check in verdict.checks),
        has_leader=verdict.leader_before is not None or verdict.leader_after is not None,
        members=len(record.members.get(record.system_under_load, ())),
        seconds_per_fault=_estimate_seconds_per_fault(run, sent, before),
        traffic=_sum_traffic(run),
        steady_links=record.aftermath.list_steady_links() if record.aftermath else (),
        working_links=record.aftermath.links if record.aftermath and has_resumed else (),
        withheld_logs=run.withheld_logs[0].reason if run.withheld_logs and not run.logs else None,
        called_by_unknown=_find_called_by_unknown(run),
        unaffected_endpoints=unaffected_endpoints,
        failed_endpoints=failed_endpoints,
        growths=_find_growths(run),
        undecided_checks=[
            check.name
            for check in verdict.checks
            if check.result != "pass" and (check.evidence is not None or check.unsettled)
        ],
        open_checks=_list_open_checks(verdict),
        lacks_workers=any(fault.refusal == "NoChildProcess" for fault in record.faults),
        is_down=_is_down(run, verdict),
        ends_failing=ends_failing,
        ends_logged_out=ends_failing and last.counts.keys() <= {"status 401", "status 403"},
        recovery_s=None if recovery_ms is None else recovery_ms / 1000,
        failover_s=None if verdict.failover_ms is None else verdict.failover_ms / 1000,
        per_second=sent.total() / before.seconds if sent else 0.0,
        cpu_share=own_cores / max((machine.cores for machine in record.cpu), default=1),
        is_shaped=bool(record.load_shaped or record.scenario_spec.load.shape),
        lead=describe_lead(folder, routine_lines),
        exception=describe_load_exception(folder),
        rate_limited={
            operation.key or "" for operation in run.operations if get_status_code(operation) == 429
        },
    )


def _is_down(run: RecordedRun, verdict: VerdictDocument) -> bool:
    """Returns whether the run waited in vain for the system to be ready, or most of its operations failed."""
    phases = {phase.name for phase in run.record.phases}
    if "Healthy" in phases and phases.isdisjoint({"Setup", "WarmUp"}):
        return True
    if doubts.MACHINE_BUSY.name in verdict.doubts:
        return False
    return 2 * sum(operation.outcome != "ok" for operation in run.operations) > len(run.operations)


def _list_violations(verdict: VerdictDocument) -> list[Violation]:
    """Returns the failed checks on which a Fail rests, the worst first."""
    if verdict.verdict != "Fail":
        return []
    failed = [check for check in verdict.checks if check.result == "fail"]
    proofs = [check for check in failed if is_proof(check)]
    is_invalid = any(DOUBTS[name].invalidates for name in verdict.doubts if name in DOUBTS)
    counted = proofs if is_invalid and proofs else failed
    return [
        Violation(
            check.check,
            check.part,
            f"{check.name}: {check.message}",
            is_proof(check),
            check.name,
            check.unsettled,
            _count_offenders(check),
        )
        for check in sorted(counted, key=_rank_severity)
    ]


def _count_offenders(check: CheckRecord) -> Errors:
    """Returns the requests in a check's evidence, which has the form of `collect_evidence` if it has any."""
    errors = Errors()
    if isinstance(check.evidence, dict) and "requests" in check.evidence:
        for endpoint in check.evidence["endpoints"]:
            errors += Errors(endpoint["of"], Counter(endpoint["problems"]))
    return Errors(max(errors.requests, check.operations), errors.counts)


def _list_open_checks(verdict: VerdictDocument) -> list[CheckRecord]:
    """Returns `Observation.open_checks`. An unknown check that has evidence was broken, and is not open."""
    unmet = [check for check in verdict.checks if check.result != "pass"]
    if (
        verdict.verdict != "Inconclusive"
        or verdict.doubts
        or any(check.evidence is not None for check in unmet)
    ):
        return []
    return unmet


def _rank_severity(check: CheckRecord) -> float:
    """Returns a sort key that puts safety violations first, and bounds on errors and latency last."""
    return -inf if is_proof(check) else -get_declaration(check.check).severity


def _estimate_seconds_per_fault(run: RecordedRun, sent: Counter[str | None], before: Window) -> float:
    """Returns `Observation.seconds_per_fault`. `sent` counts the operations of `before` by endpoint."""
    if not sent:
        return 0.0
    if run.record.is_request_load:
        _, fewest = sent.most_common(MAX_BOUNDED_ENDPOINTS)[-1]
        return MIN_REQUESTS * before.seconds / fewest
    needed = (
        run.record.spec.get("minimumOperationsPerFault") or run.record.load_profile.min_operations_per_fault
    )
    return needed * before.seconds / sent.total()


def _sum_traffic(run: RecordedRun) -> list[Traffic] | None:
    """Returns the work between different workloads, the busiest link first; None if it was not measured."""
    links = run.record.links
    workloads = run.record.workloads
    if links is None:
        return None
    totals: Counter[tuple[str, str, int]] = Counter()
    for link in links:
        caller = workloads.get(link.caller)
        callee = workloads.get(link.callee)
        if link.carries_work and link.protocol == "tcp" and caller and callee and caller != callee:
            totals[caller, callee, link.port] += link.bytes
    return [Traffic(*link, size) for link, size in totals.most_common()]


def _find_called_by_unknown(run: RecordedRun) -> list[str]:
    """Returns the workloads that got work from an unknown caller, the busiest first."""
    pods = [link.callee for link in run.record.links or () if link.caller == UNKNOWN_CALLER]
    return list(dict.fromkeys(filter(None, map(run.record.workloads.get, pods))))


def _classify_endpoints(
    requests: RequestClassifier, timeline: Timeline, verdict: VerdictDocument
) -> tuple[list[str], list[str]]:
    """Returns the endpoints that were served throughout the faults of a run on a service, the busiest first,
    and those that failed repeatedly.

    While the Service has no ready pod, a failed connection says nothing about the endpoint.
    """
    period = timeline.list_periods(["fault"]).get("fault")
    if verdict.service is None or period is None:
        return [], []
    was_unready = any(figures.no_endpoint_seconds for figures in verdict.service.connections)
    # Requests that began in the first second may have got past the fault.
    settled_ns = period.windows[0].start_ns + NS_PER_S
    served: Counter[str] = Counter()
    affected: Counter[str] = Counter()
    for request in requests.select(period):
        endpoint = request.operation.key or ""
        if not request.problem:
            served[endpoint] += request.operation.start >= settled_ns
        elif not (was_unready and request.failure_kind == "connection"):
            affected[endpoint] += 1
    unaffected = [
        endpoint
        for endpoint, count in served.most_common()
        if count >= MIN_REQUESTS
        and endpoint not in affected
        and 0 < len(endpoint) <= MAX_TEXT
        and PLACEHOLDER not in endpoint
    ]
    return unaffected, [endpoint[:MAX_TEXT] for endpoint, count in affected.items() if count > 1]


def _find_growths(run: RecordedRun) -> list[Growth]:
    """Returns the resources that grew by more than half of what `noLeaks` tolerates by default.

    Repeating the fault would take a leak of that size beyond the tolerance.
    """
    usage = run.resource_usage
    if not (run.record.faults and usage.onsets_ns and usage.healed_ns is not None):
        return []
    users = (run.record.spec.get("load") or {}).get("users") or 0
    comparison = UsageComparison(usage, ExpectEntry(check=NO_LEAKS.name), users)
    growths = []
    for container in comparison.containers:
        if container.state != "running" or comparison.is_new(container):
            continue
        growths += [
            Growth(container.workload, growth.resource, growth.amount, growth.after)
            for growth in comparison.compare(container)
            if 2 * growth.amount > growth.tolerance
        ]
    return growths
