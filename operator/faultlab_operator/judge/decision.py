"""The judge's second step: the result of each check, and the verdict that follows from them. Pure.

- Fail: a safety property was violated, an audit failed or a removed pod got no Ready successor (that is
  proof, whatever else went wrong), or the run counts and an expectation was not met.
- Inconclusive: the run does not count (the fault did not take effect, too little load, ...), or a check
  could not be decided.
- Pass: everything expected is proven.

A run that was aborted is a Fail if its requests broke an expectation until then, and never a Pass.

A doubt about the load that arises during the faults rules out a Pass, but not a Fail, because the requests
that were made are still proof.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import msgspec

from faultlab.contract.run import CheckRecord, Verdict
from faultlab_operator.judge.check_registry import get_check_name, get_declaration
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.doubts import (
    ABORTED,
    IDLE_LINKS,
    IDLE_TARGET,
    ONLY_AT_START,
    Doubt,
    Reason,
)
from faultlab_operator.judge.expectations import check_expectations, is_proof
from faultlab_operator.judge.fault_hooks import find_kind_doubts
from faultlab_operator.judge.linearizability import Checker
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.own_client.assertions import check_client_assertions
from faultlab_operator.judge.power_failures import find_power_failure_doubts
from faultlab_operator.judge.replaced_pods import find_unrecovered_faults
from faultlab_operator.judge.starvation import find_busy_machine_doubts
from faultlab_operator.judge.steady.audits import check_audits
from faultlab_operator.judge.steady.catalog import AUDIT, RECOVERED
from faultlab_operator.judge.steady.unready import find_unready_doubts
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.traffic import find_idle_target_doubts
from faultlab_operator.judge.validity import find_gap_doubts, find_invalidity_reasons
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.contract import ReportSection

_NO_TRAFFIC = (IDLE_TARGET, IDLE_LINKS, ONLY_AT_START)
"""The doubts about a fault that affected no traffic."""


@dataclass(frozen=True)
class Decision:
    """A run's verdict, with the results of its checks and its doubts."""

    verdict: Verdict
    checks: tuple[CheckRecord, ...]
    doubts: tuple[Reason, ...]
    checked_figures: ReportSection
    """The figures that were measured for an expectation."""
    checked_orders: tuple[ReportSection, ...]
    """The report sections on the order of members' events that were computed for an expectation."""

    @property
    def is_valid(self) -> bool:
        """Whether the run was carried out well enough for any expectation to decide it."""
        return not any(reason.doubt.invalidates for reason in self.doubts)


def decide(measured: Measurements, subject: Subject, checker: Checker, deadline: float) -> Decision:
    """Runs the checks, collects the doubts and decides the verdict.

    `deadline` is a value of `time.monotonic()`. Raises SpecError for an unknown expectation.
    """
    record = measured.record
    doubts = (
        *find_invalidity_reasons(measured, subject),
        *find_kind_doubts(measured.run, subject.steady_state.timeline),
        *find_idle_target_doubts(record, subject.steady_state),
        *subject.find_doubts(),
        *find_unready_doubts(record, subject.unready),
    )
    audits = check_audits(measured, subject.steady_state, doubts) + check_client_assertions(measured.run)
    findings = CheckContext(measured, subject.durations, subject.steady_state, checker, deadline, audits)
    checks = check_expectations(_collect_expectations(findings), findings)
    # Audits count even if the scenario does not list them among its expectations.
    if not any(check.check == AUDIT.name for check in checks):
        checks += audits
    if record.has_load and not measured.run.operations:
        checks = [_void_pass(check) for check in checks]
    # These doubts come last, because they depend on the checks' results.
    doubts += (*find_power_failure_doubts(record, checks), *find_busy_machine_doubts(checks))
    doubts = (*find_gap_doubts(measured, checks), *doubts)
    if any(reason.doubt.invalidates or reason.doubt in _NO_TRAFFIC for reason in doubts):
        checks = [_void_missing_anomaly(check) for check in checks]
    return Decision(
        verdict=_choose_verdict(record, checks, doubts),
        checks=tuple(checks),
        doubts=doubts,
        checked_figures=findings.figures.build_section(),
        checked_orders=tuple(findings.orders.sections),
    )


def _void_pass(check: CheckRecord) -> CheckRecord:
    """Returns a check that passed on nothing as not tested, for a load that sent no request."""
    if check.result != "pass" or check.operations or check.anomaly is not None:
        return check
    message = "not tested, because no request was recorded"
    return msgspec.structs.replace(check, result="unknown", message=message, exercised=False, held="")


def _void_missing_anomaly(check: CheckRecord) -> CheckRecord:
    """Returns an expected anomaly that did not occur as undecided, for a run that gave it no chance."""
    is_missing = check.result == "fail" and check.anomaly
    return msgspec.structs.replace(check, result="unknown") if is_missing else check


def _collect_expectations(findings: CheckContext) -> list[ExpectEntry]:
    """Returns the scenario's expectations, and those that the run has implicitly.

    A removed pod must get a Ready successor, and a check's rule may say that the run implies it.
    """
    record = findings.measured.record
    expect = list(record.scenario_spec.expect)
    listed = set(map(get_check_name, expect))
    if RECOVERED not in listed and find_unrecovered_faults(record):
        expect.append(ExpectEntry(check=RECOVERED))
    for name, check in CHECKS.items():
        if name not in listed and check.by.is_implied and check.by.is_implied(findings):
            expect.append(ExpectEntry(check=name))
    return expect


def _choose_verdict(record: RunRecord, checks: Sequence[CheckRecord], doubts: Sequence[Reason]) -> Verdict:
    """Returns Pass, Fail or Inconclusive from the checks' results and the doubts.

    A failure that is a proof in any run overrides every doubt; other failures need a valid run.
    """
    invalidity = [reason.doubt for reason in doubts if reason.doubt.invalidates]
    failed = [check for check in checks if check.result == "fail"]
    if any(_is_proof_in_any_run(record, check) for check in failed):
        return "Fail"
    if record.abort_reason:
        return _choose_verdict_after_abort(failed, invalidity)
    # A run that does not count proves no unmet expectation either: the lab may have caused it.
    if invalidity:
        return "Inconclusive"
    if failed:
        return "Fail"
    if doubts or any(check.result == "unknown" for check in checks):
        return "Inconclusive"
    return "Pass"


def _choose_verdict_after_abort(failed: Sequence[CheckRecord], invalidity: Sequence[Doubt]) -> Verdict:
    """Returns Fail if the requests broke a bound until the abort, and nothing else invalidates the run.

    Other expectations may have been unmet only because the run was cut short.
    """
    broke_a_bound = any(
        get_declaration(check.check).judges_services and not check.anomaly for check in failed
    )
    was_only_aborted = all(doubt is ABORTED for doubt in invalidity)
    return "Fail" if broke_a_bound and was_only_aborted else "Inconclusive"


def _is_proof_in_any_run(record: RunRecord, failed: CheckRecord) -> bool:
    """Returns whether a failed check makes the run a Fail even if the run is invalid.

    A safety violation does. So does a pod without a successor, because that needs no history, which may have
    been cut short.
    """
    lacks_successor = (
        failed.check == RECOVERED and not failed.anomaly and bool(find_unrecovered_faults(record))
    )
    return lacks_successor or is_proof(failed)
