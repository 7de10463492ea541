"""The audits of a Locust file in the verdict: when one fails a run, when it proves nothing, and its words."""

from collections.abc import Callable
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import msgspec
import pytest
from msgspec.structs import replace

from faultlab.contract.audits import SETTLING_AUDIT, Audit
from faultlab.contract.users import ExceptionTally
from faultlab_cli.runs import junit
from faultlab_operator.common.pod_problems import UnreadyContainer
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.record import RunRecord
from faultlab_pytest.result import Result

from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.judge.sample import S, Sample, at
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    NOT_FOUND,
    OK,
    UNAVAILABLE,
    Service,
    between,
    hangs,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_load_keeps_asking import ERRORS, raised, with_report

LOCATION = "locustfile.py, line 12"
TWICE = "128 orders were charged twice"
PASSED = Audit("charges", "locustfile.py", 9, "passed", reached=(LOCATION,))
FAILED = replace(PASSED, outcome="failed", message=TWICE, place=LOCATION)
OUTAGE = between(BEGINS, HEALED, UNAVAILABLE)


def audited(
    *audits: Audit,
    service: Service = lambda *_: OK,
    expect: str = ERRORS,
    errors: tuple[ExceptionTally, ...] = (),
) -> Sample:
    made = with_report(service_run(service, expect), *errors)
    made.history[-1].value["audits"] = msgspec.to_builtins(audits)
    return made


def cases(verdict: Any) -> dict[str, list[tuple[str, str | None]]]:
    found = ElementTree.fromstring(junit.render_verdict(verdict)).iter("testcase")
    return {
        case.attrib["name"]: [
            (child.tag, child.get("message")) for child in case if child.tag != "system-out"
        ]
        for case in found
    }


def test_a_failed_audit_is_a_fail_with_its_message_first_and_a_case_of_its_own(tmp_path: Path) -> None:
    verdict = recounted(audited(FAILED, replace(PASSED, name="stock", line=20)), tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Fail", ())
    assert verdict.headline[0] == verdict.lesson.happened
    assert_mentions(verdict.lesson.happened, "not", "expected", TWICE)
    assert verdict.reasons == (f"audit charges: {TWICE} ({LOCATION})",)
    assert cases(verdict) == {
        junit.VALIDITY_CASE: [],
        "errorRate during fault": [],
        "noWrongResponses": [],
        "audit charges": [("failure", f"{TWICE} ({LOCATION})")],
        "audit stock": [],
    }


def test_a_failed_audit_comes_before_a_broken_bound(tmp_path: Path) -> None:
    verdict = recounted(audited(FAILED, service=OUTAGE), tmp_path)
    assert_mentions(verdict.lesson.happened, TWICE, "requests")
    assert [reason.split()[0] for reason in verdict.reasons] == ["audit", "errorRate"]


@pytest.mark.parametrize("is_anomaly", [False, True])
def test_a_passed_audit_is_named(tmp_path: Path, is_anomaly: bool) -> None:
    with_anomaly = {
        "service": OUTAGE,
        "expect": ERRORS.replace("check: errorRate", "anomaly: errorRateTooHigh"),
    }
    verdict = recounted(audited(PASSED, **(with_anomaly if is_anomaly else {})), tmp_path)
    assert verdict.verdict == "Pass"
    assert_mentions(verdict.lesson.happened, "charges", "passed")
    result = Result(verdict, tmp_path)
    assert result.check("audit charges").result == "pass"
    assert_mentions(str(result), "audit charges:", "no assertion")


def test_an_audit_that_passed_on_a_retry_does_not_claim_that_nothing_failed(tmp_path: Path) -> None:
    check = recounted(audited(replace(PASSED, retried=True)), tmp_path).checks[-1]
    assert check.result == "pass"
    assert_mentions(check.message, "failed", "again", absent="no assertion")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("entry", "audits", "expected"),
    [
        ("{anomaly: auditFailed}", [replace(PASSED, name="stock", line=2), FAILED], "Pass"),
        ("{anomaly: auditFailed}", [PASSED], "Fail"),
        ("{anomaly: auditFailed}", [replace(PASSED, outcome="crashed")], "Inconclusive"),
        ("{anomaly: auditFailed, forbidden: true, preventedBy: a=b}", [PASSED], "Pass"),
        ("{anomaly: auditFailed, forbidden: true, preventedBy: a=b}", [FAILED], "Fail"),
        ("{check: audit}", [], "Inconclusive"),
    ],
)
def test_a_scenario_can_expect_an_audit_or_its_failure(
    tmp_path: Path, entry: str, audits: list[Audit], expected: str
) -> None:
    verdict = recounted(audited(*audits, expect=entry), tmp_path)
    assert verdict.verdict == expected
    assert (TWICE in verdict.lesson.happened) == (FAILED in audits)


def test_an_expected_anomaly_does_not_excuse_a_failed_audit(tmp_path: Path) -> None:
    anomaly = ERRORS.replace("check: errorRate", "anomaly: errorRateTooHigh")
    verdict = recounted(audited(FAILED, service=OUTAGE, expect=anomaly), tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.headline[0], "not", "expected", TWICE, "intended")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("outcome", "message", "facts"),
    [
        ("unanswered", "status: 503", ["down", "status: 503"]),
        ("crashed", "KeyError", ["crashed", "KeyError"]),
        ("unfinished", "", ["not finish"]),
        ("skipped", "", ["`async def`", "generator"]),
        ("abandoned", "later", ["`later`", "join"]),
        ("swallowed", f"{TWICE} ({LOCATION})", ["retry", TWICE, LOCATION]),
        ("alwaysTrue", LOCATION, ["always true", LOCATION, "parentheses"]),
    ],
)
def test_an_audit_without_a_result_in_one_worker_rules_out_a_pass_but_no_fail(
    tmp_path: Path, outcome: Any, message: str, facts: list[str]
) -> None:
    undecided = replace(PASSED, outcome=outcome, message=message, process=0)
    verdict = recounted(audited(replace(PASSED, process=1), undecided), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], *facts)
    assert cases(verdict)["audit charges"][0][0] == "error"
    assert judged(audited(undecided, replace(FAILED, process=1)), tmp_path).verdict == "Fail"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "of_failed", "of_passed"),
    [
        (between(HEALED + S, 2 * ENDS, UNAVAILABLE), "Inconclusive", "Inconclusive"),
        (between(HEALED + S, 2 * ENDS, UNAVAILABLE, "GET /cart"), "Inconclusive", "Inconclusive"),
        (hangs(HEALED + S, 2 * ENDS), "Inconclusive", "Inconclusive"),
        (between(HEALED + S, ENDS - 3 * S, UNAVAILABLE), "Fail", "Pass"),
        (between(HEALED + S, 2 * ENDS, NOT_FOUND), "Fail", "Pass"),
    ],
    ids=["down", "one endpoint down", "hangs", "just recovered", "has lost what users ask for"],
)
def test_an_audit_counts_only_once_the_service_has_recovered(
    tmp_path: Path, service: Service, of_failed: str, of_passed: str
) -> None:
    assert judged(audited(PASSED, service=service), tmp_path).verdict == of_passed
    verdict = judged(audited(FAILED, service=service), tmp_path)
    assert verdict.verdict == of_failed
    assert TWICE in verdict.reasons[0]


@pytest.mark.parametrize("has_waited", [False, True])
def test_the_story_tells_of_a_wait_for_the_service(tmp_path: Path, has_waited: bool) -> None:
    made = audited(PASSED)
    if has_waited:
        *earlier, last = made.record.phases
        made.change(phases=(*earlier, replace(last, started_at=at(ENDS - 4 * S))))
    assert mentions(judged(made, tmp_path).story[-1], "then", "audits") == has_waited


def _unready(workloads: dict[str, str]) -> Callable[[RunRecord], RunRecord]:
    return lambda record: replace(
        record, unready=(UnreadyContainer("db-0", "db", "restarting"),), workloads=workloads
    )


def _fault(**fields: Any) -> Callable[[RunRecord], RunRecord]:
    return lambda record: replace(record, faults=(replace(record.faults[0], **fields),))


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (_fault(observed_at=None), "Fail"),
        (
            lambda record: replace(record, reasons=("errors",), early_end=EarlyEnd("aborted", "errors")),
            "Fail",
        ),
        (_unready({"db-0": "store", "cache-0": "store"}), "Fail"),
        (_unready({"db-0": "db", "cache-0": "cache"}), "Inconclusive"),
        (_fault(heal_verified_at=None), "Inconclusive"),
        (lambda record: replace(record, reasons=("the load failed",)), "Inconclusive"),
    ],
    ids=["fault unproven", "aborted", "a replica down", "a workload down", "heal unproven", "interrupted"],
)
def test_a_failed_audit_is_proof_unless_it_may_have_been_misled(
    tmp_path: Path, change: Callable[[RunRecord], RunRecord], expected: str
) -> None:
    made = audited(FAILED)
    made.record = change(made.record)
    assert judged(made, tmp_path).verdict == expected


def test_the_audit_of_a_broken_load_proves_nothing(tmp_path: Path) -> None:
    assert judged(audited(FAILED, errors=(raised(0, task=""),)), tmp_path).verdict == "Inconclusive"


def test_the_messages_of_all_workers_are_reported(tmp_path: Path) -> None:
    other = replace(FAILED, message="97 orders were charged twice.", process=1)
    verdict = recounted(
        audited(replace(PASSED, process="master"), replace(FAILED, process=0), other), tmp_path
    )
    (reason,) = verdict.reasons
    assert_mentions(reason, "audit charges", TWICE, "97 orders", LOCATION, "2 workers", absent="twice.")


@pytest.mark.parametrize(("reached", "expected"), [((LOCATION,), "Inconclusive"), ((), "Fail")])
def test_the_master_fails_a_run_only_by_an_assertion_of_its_own(
    tmp_path: Path, reached: tuple[str, ...], expected: str
) -> None:
    made = audited(replace(FAILED, process="master"), replace(PASSED, process=0, reached=reached))
    assert judged(made, tmp_path).verdict == expected


def test_audits_without_a_name_of_their_own_are_known_by_their_location(tmp_path: Path) -> None:
    listeners = [("audit", 1), ("_", 5), ("check", 10), ("check", 20)]
    verdict = recounted(
        audited(*(replace(PASSED, name=name, line=line) for name, line in listeners)), tmp_path
    )
    names = ["audit", *(f"audit locustfile.py:{line}" for line in (5, 10, 20))]
    assert [check.name for check in verdict.checks[2:]] == names


def test_a_message_stays_one_line_of_text(tmp_path: Path) -> None:
    verdict = judged(audited(replace(FAILED, message="<b>{name}</b> [red]\x1b[2J\u202e")), tmp_path)
    assert verdict.lesson.happened.endswith(" <b>{name}</b> [red] [2J .")
    assert cases(verdict)["audit charges"][0][1].startswith("<b>{name}</b>")


def test_a_failed_assertion_in_a_stored_run_keeps_its_verdict(tmp_path: Path) -> None:
    made = with_report(service_run(lambda *_: OK, ERRORS), raised(ENDS, task="", at_end=True))
    report = made.history[-1].value
    report["exceptions"][0]["type"] = "AssertionError"
    del report["audits"], report["mayAudit"], report["waitedS"]
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("reportedAtEnd",))


@pytest.mark.parametrize(("outcome", "expected"), [("failed", "Fail"), ("undecided", "Inconclusive")])
def test_unfinished_work_is_told_from_lost_data(tmp_path: Path, outcome: Any, expected: str) -> None:
    unfinished = replace(FAILED, name=SETTLING_AUDIT, line=20, outcome=outcome, message="it is still pending")
    verdict = recounted(audited(PASSED, unfinished), tmp_path)
    assert verdict.verdict == expected
    assert [check.unsettled for check in verdict.checks] == [False, False, False, True]
    assert_mentions(verdict.reasons[0], "it is still pending")


@pytest.mark.parametrize(
    ("audits", "expected"), [([PASSED], "Inconclusive"), ([], "Inconclusive"), ([FAILED], "Fail")]
)
def test_an_audit_can_fail_but_not_pass_if_a_worker_pod_left_before_it(
    tmp_path: Path, audits: list[Audit], expected: str
) -> None:
    made = audited(*audits)
    made.history[-1].value["unauditedPods"] = ["shop-load-worker-1"]
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == expected
    assert ("shop-load-worker-1" in verdict.checks[-1].message) == (expected == "Inconclusive")
