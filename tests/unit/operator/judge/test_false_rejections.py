"""The check `noFalseRejections`, on a run with a fault from 10 s to 20 s."""

import pytest

from faultlab.history.events import Event

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged


def request(second, status, fingerprint="a", *, name="GET /item", user=100, accepted=False):
    outcome, error = ("ok", None) if accepted or status < 400 else ("fail", f"status: {status}")
    return [
        Event(100_000 + second, "invoke", "request", name, fingerprint, second * S, session=user),
        Event(100_000 + second, outcome, "request", name, status, second * S + MS, error=error),
    ]


def judge(events, tmp_path, **spec):
    run = service_run(lambda *_: OK, "{check: noFalseRejections}", **spec)
    run.history += events
    return judged(run, tmp_path)


BEFORE, AFTER = request(5, 200), request(25, 200)
VALID = BEFORE + AFTER


@pytest.mark.parametrize("status", [401, 403, 404])
def test_a_rejection_between_two_successes_fails_whatever_counts_as_a_failure(tmp_path, status):
    unrelated = request(12, 503, "b", name="POST /login", user=101) + request(6, status, "c")
    events = VALID + unrelated + request(15, status) + request(21, status)
    verdict = judge(events, tmp_path, failures=["5xx"])
    (check,) = verdict.checks
    assert verdict.verdict == "Fail"
    assert_mentions(check.message, "1 valid request", "GET /item", str(status))
    assert [shown["problem"] for shown in check.evidence["requests"]] == [f"status {status}"]


@pytest.mark.parametrize(("status", "verdict"), [(401, "Fail"), (404, "Pass")])
def test_a_denied_write_explains_only_a_missing_object(tmp_path, status, verdict):
    events = VALID + request(14, 401, "b", name="POST /item") + request(15, status)
    assert judge(events, tmp_path).verdict == verdict


EXCUSED = {
    "no rejection": [],
    "an honest error": VALID + request(15, 503),
    "another URL or credential": VALID + request(15, 401, "b"),
    "no success before": request(15, 404) + AFTER,
    "no success after": BEFORE + request(15, 401),
    "also without faults": request(3, 403) + VALID + request(15, 403),
    "accepted by the file": VALID + request(15, 404, accepted=True),
    "a failed login": VALID + request(14, 503, "b", name="POST /login") + request(15, 401),
    "a failed create": VALID + request(14, 503, "b", name="PUT /item") + request(15, 404),
    "deleted": VALID + request(14, 204, "b", name="DELETE /item", user=101) + request(15, 404),
    "no fingerprints": request(5, 200, None) + request(15, 401, None) + request(25, 200, None),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", EXCUSED)
def test_a_rejection_that_may_be_right_passes(tmp_path, case):
    verdict = judge(EXCUSED[case], tmp_path)
    assert (verdict.verdict, verdict.checks[0].result) == ("Pass", "pass")
