"""Long polls, and other endpoints with a timeout of their own. Every story is recounted."""

from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.run import VerdictDocument
from faultlab.contract.timeouts import Timeouts

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import BEGINS, ENDS, HEALED, OK, UNAVAILABLE, Answer, Service
from tests.unit.operator.judge.test_steady_state import RECOVERED, verdict_of

pytestmark = pytest.mark.slow

POLL = "GET /changes?since=7"
ERRORS = '{check: errorRate, during: fault, atMost: "0.05"}'
BOTH = f"{ERRORS}, {RECOVERED}"
HELD = Answer(4 * S)


def timeouts(timeout: str, endpoint: str = "/changes") -> dict[str, Any]:
    return {"endpointTimeouts": [{"endpoint": endpoint, "timeout": timeout}]}


def sound(_time: int, endpoint: str) -> Answer:
    return HELD if endpoint == POLL else OK


def polled(
    path: Path, service: Service, expect: str = BOTH, pollers: int = 2, **spec: Any
) -> VerdictDocument:
    spec.setdefault("users", 8 + pollers)
    return verdict_of(path, service, expect, habits=dict.fromkeys(range(pollers), POLL), **spec)


@pytest.mark.parametrize("pollers", [2, 40])
def test_good_answers_that_are_late_are_not_called_unhealthy(tmp_path: Path, pollers: int) -> None:
    verdict = polled(tmp_path, sound, pollers=pollers)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("answersTooLate",))
    assert "unhealthy" not in str(verdict)
    assert "had not recovered" not in str(verdict)
    message, setting = (
        verdict.checks[0].message,
        'endpointTimeouts: [{endpoint: "GET /changes", timeout: 9s}]',
    )
    assert_mentions(message, "GET /changes", "4.0 s", "requestTimeout", "2.0 s")
    assert_mentions(message, setting, "--set requestTimeout=9s")


def test_a_late_poll_does_not_hide_a_real_failure(tmp_path: Path) -> None:
    def service(time: int, asked: str) -> Answer:
        return UNAVAILABLE if asked == "GET /" and time > BEGINS else sound(time, asked)

    assert polled(tmp_path, service, RECOVERED).verdict == "Fail"


def test_one_late_answer_before_the_fault_excuses_none_during_it(tmp_path: Path) -> None:
    outliers = [Answer(2500 * MS)]

    def service(time: int, asked: str) -> Answer:
        if asked == POLL and time > 4 * S and outliers:
            return outliers.pop()
        return Answer(2500 * MS) if asked == POLL and BEGINS < time < HEALED else OK

    verdict = polled(tmp_path, service, ERRORS, pollers=4)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "without", "GET /changes", "succeeded")


def test_a_service_with_errors_is_still_called_unhealthy(tmp_path: Path) -> None:
    verdict = polled(tmp_path, lambda time, asked: UNAVAILABLE if asked == "GET /" else sound(time, asked))
    assert_mentions(verdict.checks[0].message, "already unhealthy")
    assert set(verdict.doubts) == {"answersTooLate", "neverServed"}


def test_a_request_that_never_ends_is_not_called_a_good_answer(tmp_path: Path) -> None:
    message = polled(tmp_path, lambda _, asked: Answer(ENDS) if asked == POLL else OK).checks[0].message
    assert "succeeded after" not in message
    assert "longer than requestTimeout" in message


@pytest.mark.parametrize("spec", [timeouts("9s"), {"requestTimeout": "9s"}])
@pytest.mark.parametrize(("pollers", "users"), [(2, 10), (200, 202), (40, 40)])
def test_following_the_advice_lets_a_long_poll_pass(
    tmp_path: Path, spec: dict[str, Any], pollers: int, users: int
) -> None:
    verdict = polled(tmp_path, sound, pollers=pollers, users=users, **spec)
    assert verdict.verdict == "Pass", verdict.reasons


def test_users_whose_poll_is_open_at_the_end_are_not_idle(tmp_path: Path) -> None:
    def service(time: int, asked: str) -> Answer:
        return Answer(8 * S) if asked == POLL and time > 23 * S else OK

    verdict = polled(tmp_path, service, "{check: recovered, atMost: 1s}", 3, users=24, **timeouts("9s"))
    assert verdict.checks[0].result == "pass", verdict.checks[0].message


@pytest.mark.parametrize(
    ("asked", "start_ns", "end_ns", "answer", "results"),
    [
        ("GET /", BEGINS, HEALED - 3 * S, Answer(3 * S), "fail pass"),
        (POLL, BEGINS, BEGINS + 4 * S, Answer(10 * S), "fail pass"),
        ("GET /", HEALED, ENDS, Answer(150 * MS), "pass fail"),
    ],
    ids=["others keep their timeout", "a poll can be late too", "polls hide no slow recovery"],
)
def test_an_own_timeout_excuses_nothing_else(
    tmp_path: Path, asked: str, start_ns: int, end_ns: int, answer: Answer, results: str
) -> None:
    def service(time: int, endpoint: str) -> Answer:
        return answer if endpoint == asked and start_ns <= time < end_ns else sound(time, endpoint)

    verdict = polled(tmp_path, service, pollers=12, **timeouts("9s"))
    assert " ".join(check.result for check in verdict.checks) == results


def test_a_poll_that_hangs_until_the_load_ends_is_not_left_out(tmp_path: Path) -> None:
    def service(time: int, asked: str) -> Answer:
        return Answer(ENDS) if asked == POLL and time > BEGINS else sound(time, asked)

    verdict = polled(tmp_path, service, **timeouts("60s"))
    assert verdict.verdict == "Inconclusive"
    assert "stillOpen" in verdict.doubts


def test_a_shorter_timeout_applies_and_must_match_a_request(tmp_path: Path) -> None:
    def service(time: int, _: str) -> Answer:
        return Answer(300 * MS) if BEGINS <= time < HEALED else OK

    (again := tmp_path / "again").mkdir()
    assert verdict_of(tmp_path, service, ERRORS, **timeouts("200ms", "GET /cart")).verdict == "Fail"
    misspelt = verdict_of(again, service, ERRORS, **timeouts("200ms", "GET /chart"))
    assert (misspelt.verdict, misspelt.doubts) == ("Inconclusive", ("timeoutUnused",))


def test_a_misspelt_longer_timeout_is_pointed_out(tmp_path: Path) -> None:
    assert "no request matched /chnages" in polled(tmp_path, sound, **timeouts("9s", "/chnages")).reasons[0]


def test_a_latency_bound_that_only_the_poll_breaks_says_so(tmp_path: Path) -> None:
    verdict = polled(tmp_path, sound, "{check: p99, during: fault, atMost: 1s}", pollers=9, **timeouts("9s"))
    assert_mentions(verdict.checks[0].message, "only", "GET /changes", "longer")


@pytest.mark.parametrize(
    ("key", "entry"),
    [
        ("GET /a", "GET /a"),
        ("POST /a", "/a"),
        ("GET /a?since=3", "GET /a"),
        ("GET /a?wait=1", "GET /a?wait=1"),
        ("GET /rooms/17/events?after=x", "/rooms/{id}/events"),
        ("GET /a/b", None),
    ],
)
def test_the_most_exact_entry_applies(key: str, entry: str | None) -> None:
    names = ("/a", "GET /a", "GET /a?wait=1", "/rooms/{id}/events")
    assert Timeouts(endpoints_ms=dict.fromkeys(names, 1.0)).find_entry(key) == entry
