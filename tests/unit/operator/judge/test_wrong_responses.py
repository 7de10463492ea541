"""The check `noWrongResponses`, on a run with a fault from 10 s to 20 s."""

import pytest

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import BEGINS, HEALED, UNAVAILABLE, Answer, between, service_run
from tests.unit.operator.judge.short_run import judged

EXPECT = "{check: noWrongResponses}"
WRONG = Answer(3 * MS, "fail", 200, "rejected: the cart of another user")


def test_a_rejected_success_fails_with_its_requests(tmp_path):
    verdict = judged(service_run(between(BEGINS, HEALED, WRONG, "GET /cart"), EXPECT), tmp_path)
    (check,) = verdict.checks
    assert verdict.verdict == "Fail"
    assert_mentions(check.message, "GET /cart", "the cart of another user")
    assert [endpoint["endpoint"] for endpoint in check.evidence["endpoints"]] == ["GET /cart"]
    assert verdict.lesson.blamed == ("shop-fault-1",)


@pytest.mark.parametrize(
    ("answer", "spec"),
    [
        (UNAVAILABLE, {}),
        (WRONG._replace(status=503), {}),
        (WRONG._replace(took_ns=3 * S), {}),
        (WRONG, {"failures": ["status", "timeout", "connection"]}),
    ],
    ids=["error status", "rejected error status", "too late", "not listed"],
)
def test_other_failures_are_no_wrong_responses(tmp_path, answer, spec):
    verdict = judged(service_run(between(BEGINS, HEALED, answer, "GET /cart"), EXPECT, **spec), tmp_path)
    assert [check.result for check in verdict.checks] == ["pass"]


@pytest.mark.parametrize("times", [(5 * S, HEALED), (0, 300 * MS)], ids=["warm-up", "start-up"])
def test_a_fault_is_not_blamed_for_responses_that_were_wrong_before_it(tmp_path, times):
    verdict = judged(service_run(between(*times, WRONG, "GET /cart"), EXPECT), tmp_path)
    assert (verdict.verdict, verdict.checks[0].result) == ("Inconclusive", "unknown")


@pytest.mark.parametrize(
    ("answer", "spec", "results"),
    [
        (WRONG, {}, ["pass", "fail"]),
        (UNAVAILABLE, {}, ["pass", "pass"]),
        (WRONG, {"failures": ["status", "timeout", "connection"]}, ["pass"]),
    ],
    ids=["wrong", "an error", "rejections do not count"],
)
def test_with_a_locust_file_a_few_wrong_responses_are_no_tolerable_errors(tmp_path, answer, spec, results):
    tolerant = '{check: errorRate, during: fault, atMost: "0.05"}'
    run = service_run(between(BEGINS + S, BEGINS + S + 100 * MS, answer), tolerant, **spec)
    run.record.spec["load"]["locustfile"] = {"inline": "..."}
    assert [check.result for check in judged(run, tmp_path).checks] == results


def test_a_locust_file_for_another_protocol_needs_no_response_with_a_2xx_status(tmp_path):
    run = service_run(lambda *_: Answer(status=None), "{check: recovered, atMost: 5s}")
    run.record.spec["load"]["locustfile"] = {"inline": "..."}
    assert judged(run, tmp_path).verdict == "Pass"
