"""Expectations on a service's steady state, judged from synthetic histories. Every story is recounted."""

from itertools import count
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.run import VerdictDocument
from faultlab.history.events import Event

from tests.e2e.recount.files import Run
from tests.e2e.recount.rules import NAME_OR_NUMBER, problems
from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.judge.sample import MS, S, at, sample
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    NOT_FOUND,
    OK,
    REFUSED,
    UNAVAILABLE,
    Answer,
    Service,
    between,
    hangs,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted, short_run

ERRORS = '{check: errorRate, during: fault, atMost: "0.01"}'
P99 = "{check: p99, during: fault, atMost: 200ms}"
THROUGHPUT = '{check: throughput, during: fault, atLeast: "15"}'
AVAILABLE = '{check: availability, during: fault, atLeast: "0.99"}'
RECOVERED = "{check: recovered, atMost: 5s}"
ALL = f"{ERRORS}, {P99}, {THROUGHPUT}, {AVAILABLE}, {RECOVERED}"
FOREVER = 2 * ENDS


def verdict_of(path: Path, service: Service, expect: str, **settings: Any) -> VerdictDocument:
    return recounted(service_run(service, expect, **settings), path)


def results(verdict: VerdictDocument) -> str:
    return " ".join(check.result for check in verdict.checks)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "expected"),
    [
        (lambda *_: OK, "pass pass pass pass pass"),
        (between(BEGINS, HEALED, UNAVAILABLE, "GET /cart"), "fail pass pass fail pass"),
        (between(BEGINS, HEALED, REFUSED), "fail unknown fail fail pass"),
        (between(BEGINS, HEALED, Answer(220 * MS)), "pass fail pass pass pass"),
        (hangs(BEGINS, HEALED), "fail fail fail fail pass"),
        (hangs(BEGINS, FOREVER), "fail fail fail fail fail"),
        (between(HEALED + S, FOREVER, UNAVAILABLE), "pass pass pass pass fail"),
    ],
)
def test_each_check_notices_its_own_failure(tmp_path: Path, service: Service, expected: str) -> None:
    verdict = verdict_of(tmp_path, service, ALL)
    assert results(verdict) == expected
    assert verdict.verdict == ("Fail" if "fail" in expected else "Pass")
    assert all(check.evidence["requests"] for check in verdict.checks if check.result == "fail")
    assert not any(word in " ".join(verdict.story) for word in ("write", "leader", "operation"))


def test_a_fail_shows_which_requests_failed_when_and_under_which_fault(tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, between(12 * S, 15 * S, UNAVAILABLE, "GET /cart"), ERRORS)
    evidence = verdict.checks[0].evidence
    (endpoint,) = evidence["endpoints"]
    assert (endpoint["endpoint"], endpoint["problems"]) == ("GET /cart", {"status 503": evidence["count"]})
    assert 12 * S <= endpoint["fromNs"] < endpoint["toNs"] < 15 * S + 10 * MS
    assert {(request["status"], *request["faults"]) for request in evidence["requests"]} == {
        (503, "shop-fault-1")
    }
    assert "Only GET /cart failed." in verdict.story


def test_requests_served_before_the_fault_was_confirmed_do_not_dilute_its_errors(tmp_path: Path) -> None:
    confirmed = BEGINS + 2 * S
    expect = '{check: errorRate, during: fault, atMost: "0.9"}, ' + THROUGHPUT.replace("15", "1")
    made = service_run(between(confirmed - 100 * MS, HEALED, UNAVAILABLE), expect)
    (fault,) = made.record.faults
    made.change(faults=(replace(fault, began_at=at(BEGINS), injected_at=at(confirmed)),))
    verdict = recounted(made, tmp_path)
    assert results(verdict) == "fail pass"
    assert verdict.service is not None
    (period,) = (period for period in verdict.service.periods if period.name == "fault")
    assert period.failed == period.requests


def test_a_single_user_who_hangs_is_a_fail_and_not_too_few_requests(tmp_path: Path) -> None:
    expect = '{check: errorRate, during: fault, atMost: "0.1"}'
    verdict = verdict_of(tmp_path, hangs(BEGINS, HEALED), expect, users=1)
    assert_mentions(verdict.reasons[0], "errorRate during fault", "1 of 1 request", "failed")


def test_many_fast_requests_do_not_hide_that_all_users_hung(tmp_path: Path) -> None:
    verdict = verdict_of(
        tmp_path, hangs(14 * S, HEALED), f"{ERRORS}, {P99}, {AVAILABLE}", users=1, wait_ms=10
    )
    assert results(verdict) == "fail fail fail"
    assert_mentions(verdict.reasons[0], "hung", "none")
    assert verdict.service is not None
    during = verdict.service.periods[1]
    assert during.failed / during.requests < 0.01
    assert during.availability == pytest.approx(0.4, abs=0.03)


def test_a_hang_counts_against_each_period_in_which_it_hung(tmp_path: Path) -> None:
    expect = ", ".join(ERRORS.replace("fault", period) for period in ("before", "fault", "after"))
    assert results(verdict_of(tmp_path, hangs(BEGINS, HEALED), expect)) == "pass fail pass"
    assert results(verdict_of(tmp_path, hangs(BEGINS, HEALED + 4 * S), expect)) == "pass fail fail"


def test_requests_that_the_fault_finds_open_are_not_held_against_the_time_before(tmp_path: Path) -> None:
    def reset(time: int, _: str) -> Answer:
        return REFUSED._replace(took_ns=BEGINS - time) if BEGINS - S < time < BEGINS else OK

    verdict = verdict_of(tmp_path, reset, f"{ERRORS.replace('fault', 'before')}, {ERRORS}")
    assert results(verdict) == "pass fail"


@pytest.mark.parametrize(
    ("expect", "needed"),
    [(ERRORS.replace("0.01", "0.001"), "1,000"), (P99, "100"), (AVAILABLE.replace("0.99", "0.995"), "200")],
)
def test_too_few_requests_prove_nothing(tmp_path: Path, expect: str, needed: str) -> None:
    verdict = verdict_of(tmp_path, lambda *_: OK, expect, users=2)
    assert verdict.verdict == "Inconclusive"
    assert f"and {needed} are needed" in verdict.reasons[0]


def test_few_requests_fail_a_bound_that_more_successes_could_not_save(tmp_path: Path) -> None:
    expect = f"{ERRORS}, {ERRORS.replace('0.01', '0.6')}"
    verdict = verdict_of(tmp_path, between(BEGINS, HEALED, REFUSED), expect, users=1, wait_ms=1000)
    assert results(verdict) == "fail unknown"


def test_a_service_that_was_already_unhealthy_is_reported_as_such(tmp_path: Path) -> None:
    sick = between(0, FOREVER, UNAVAILABLE, "GET /cart")
    verdict = verdict_of(tmp_path, sick, f"{ERRORS}, {RECOVERED}")
    assert (verdict.verdict, results(verdict)) == ("Inconclusive", "unknown unknown")
    assert all(mentions(reason, "unhealthy", "before") for reason in verdict.reasons)
    assert_mentions(verdict.headline[1], "unhealthy", "without", "status: 503")
    assert verdict_of(tmp_path, sick, ERRORS.replace("fault", "before")).verdict == "Fail"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "failures", "result"),
    [
        (NOT_FOUND, None, "fail"),
        (NOT_FOUND, ["5..", "timeout"], "pass"),
        (UNAVAILABLE, ["5xx"], "fail"),
        (Answer(status=503), None, "pass"),
        (Answer(status=503), ["503"], "fail"),
        (Answer(outcome="fail", error="rejected: the cart is empty"), None, "fail"),
        (Answer(outcome="fail", error="rejected: the cart is empty"), ["status"], "pass"),
        (Answer(2500 * MS), ["5..", "timeout"], "fail"),
        (Answer(S, "info", None, "timeout: read timed out"), None, "fail"),
        (REFUSED, ["connection"], "fail"),
        (REFUSED, ["5..", "timeout"], "unknown"),
    ],
)
def test_failures_says_what_counts(tmp_path: Path, answer: Answer, failures: Any, result: str) -> None:
    spec = {"failures": failures} if failures else {}
    verdict = verdict_of(tmp_path, between(BEGINS, HEALED, answer), ERRORS, **spec)
    assert results(verdict) == result
    assert ("`failures` does not list" in verdict.checks[0].message) == (result == "unknown")


def test_request_timeout_says_how_long_is_too_long(tmp_path: Path) -> None:
    slow = between(BEGINS, HEALED, Answer(300 * MS))
    assert results(verdict_of(tmp_path, slow, ERRORS, requestTimeout="250ms")) == "fail"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "result", "facts"),
    [
        (between(BEGINS, HEALED + 3 * S, UNAVAILABLE), "pass", ["normal", "3.0 s"]),
        (between(BEGINS, HEALED + 6 * S, UNAVAILABLE), "fail", ["normal", "6.0 s"]),
        (between(28 * S, 29 * S, UNAVAILABLE), "fail", ["not recovered"]),
        (between(BEGINS, FOREVER, Answer(200 * MS)), "fail", ["longer"]),
        (between(BEGINS, FOREVER, Answer(200 * MS), "GET /cart"), "fail", ["longer"]),
        (between(27 * S, 27 * S + 300 * MS, Answer(300 * MS)), "pass", ["as soon as"]),
    ],
)
def test_recovered_means_back_to_normal_and_staying_so(
    tmp_path: Path, service: Service, result: str, facts: list[str]
) -> None:
    (check,) = verdict_of(tmp_path, service, RECOVERED).checks
    assert check.result == result
    assert_mentions(check.message, *facts)


def test_throughput_that_stays_low_is_no_recovery(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, RECOVERED)
    lost = {event.process for event in made.history if event.time > BEGINS and event.key != "GET /"}
    made.history = [event for event in made.history if event.process not in lost]
    (check,) = recounted(made, tmp_path).checks
    assert (check.result, "fewer requests were served" in check.message) == ("fail", True)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_the_noise_of_a_light_load_is_not_taken_for_a_failure(tmp_path: Path, seed: int) -> None:
    calls = count()

    def noisy(time: int, _: str) -> Answer:
        return UNAVAILABLE if next(calls) % 23 == 0 else Answer((5 + time % 7 * 20) * MS)

    assert verdict_of(tmp_path, noisy, RECOVERED, users=5, seed=seed).verdict == "Pass"


def test_errors_of_two_seconds_add_up_where_some_are_usual(tmp_path: Path) -> None:
    """Neither second has too many by itself, and the rest of the load is long enough to dilute them."""
    calls = count()

    def service(time: int, _: str) -> Answer:
        every = 5 if HEALED + S <= time < HEALED + 3 * S else 25
        return UNAVAILABLE if next(calls) % every == 0 else OK

    expect, habits = "{check: recovered, atMost: 2s}", dict.fromkeys(range(10), "GET /")
    assert results(verdict_of(tmp_path, service, expect, habits=habits)) == "fail"


def test_after_begins_once_the_time_for_recovering_is_over(tmp_path: Path) -> None:
    service, after = between(BEGINS, HEALED + 2 * S, UNAVAILABLE), ERRORS.replace("fault", "after")
    assert results(verdict_of(tmp_path, service, after)) == "fail"
    assert results(verdict_of(tmp_path, service, f"{after}, {RECOVERED}")) == "pass pass"


def test_every_heal_must_be_followed_by_a_recovery(tmp_path: Path) -> None:
    made = service_run(between(BEGINS, 17 * S, UNAVAILABLE), "{check: recovered, atMost: 2s}")
    (fault,) = made.record.faults
    began = at(19 * S)
    second = replace(fault, name="shop-fault-2", injected_at=began, onsets={"cache-0": began})
    made.change(faults=(replace(fault, healed_at=at(12 * S)), second))
    (check,) = recounted(made, tmp_path).checks
    assert check.result == "fail"
    assert {request["after"] for request in check.evidence["requests"]} == {"shop-fault-1"}


def test_a_short_fault_within_a_long_one_does_not_end_the_period(tmp_path: Path) -> None:
    made = service_run(between(15 * S, HEALED, UNAVAILABLE), ERRORS)
    (fault,), began = made.record.faults, at(11 * S)
    inner = replace(fault, name="inner", injected_at=began, onsets={"cache-0": began}, healed_at=at(14 * S))
    made.change(faults=(fault, inner))
    assert judged(made, tmp_path).verdict == "Fail"


def test_a_load_that_ends_right_after_the_heal_shows_no_recovery(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, RECOVERED)
    made.change(faults=(replace(made.record.faults[0], healed_at=at(ENDS - 2 * S)),))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "use a longer settle" in verdict.reasons[0]


def test_a_part_of_the_history_keeps_no_bound(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, ALL)
    made.change(history_complete=False)
    assert {check.result for check in judged(made, tmp_path).checks} == {"unknown"}


def test_errors_that_do_not_count_as_failures_do_not_lower_the_latency(tmp_path: Path) -> None:
    """The service drops most connections after a short time, and is slow for the others."""

    def sheds(time: int, endpoint: str) -> Answer:
        if not BEGINS <= time < HEALED:
            return OK
        return Answer(300 * MS) if endpoint == "GET /cart" else REFUSED._replace(took_ns=120 * MS)

    expect = '{check: latencyMs, during: fault, atMost: "200"}'
    assert verdict_of(tmp_path, sheds, expect, failures=["5xx"]).verdict == "Fail"


def test_an_endpoint_that_hangs_is_noticed_among_more_names_than_are_counted(tmp_path: Path) -> None:
    service = between(15 * S, HEALED, Answer(5 * S), "GET /cart")
    habits = {0: "GET /cart"} | dict.fromkeys(range(1, 10), "GET /")
    made = service_run(service, ERRORS.replace("0.01", "0.2"), wait_ms=100, habits=habits)
    for event in made.history:
        if event.key == "GET /":
            event.key = f"GET /item/{event.process}"
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "GET /cart", "hung")


def test_no_bound_is_relative_to_a_figure_that_was_zero(tmp_path: Path) -> None:
    expect = '{check: errorRate, during: fault, relativeTo: before, atMost: "2"}'
    (check,) = verdict_of(tmp_path, lambda *_: OK, expect).checks
    assert check.result == "unknown"
    assert_mentions(check.message, 0, "before")


def test_no_bound_is_relative_to_a_period_with_too_few_requests(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, '{check: p99, during: fault, relativeTo: before, atMost: "2"}')
    unsent = {event.process for event in made.history if 1200 * MS <= event.time < BEGINS}
    made.history = [event for event in made.history if event.process not in unsent]
    (check,) = judged(made, tmp_path).checks
    assert check.result == "unknown"
    assert_mentions(check.message, "1 request", "before", 20)


def test_a_bound_can_be_relative_to_the_time_before(tmp_path: Path) -> None:
    expect = ", ".join(f'{{check: p99, during: fault, relativeTo: before, atMost: "{n}"}}' for n in (2, 10))
    assert results(verdict_of(tmp_path, between(BEGINS, HEALED, Answer(60 * MS)), expect)) == "fail pass"


def test_a_known_weakness_can_be_expected(tmp_path: Path) -> None:
    expect = '{anomaly: errorRateTooHigh, during: fault, atMost: "0.01"}, {anomaly: notRecovered, atMost: 5s}'
    verdict = verdict_of(tmp_path, between(BEGINS, FOREVER, UNAVAILABLE), expect)
    assert verdict.lesson.tone == "shown"
    assert_mentions(verdict.lesson.happened, "100%", "failed", "not recovered", "10.0 s")
    assert verdict_of(tmp_path, lambda *_: OK, expect).verdict == "Fail"
    assert verdict_of(tmp_path, between(0, FOREVER, UNAVAILABLE), expect).verdict == "Inconclusive"


@pytest.mark.parametrize(("bound", "expected"), [("0.01", "Fail"), ("0.9", "Inconclusive")])
def test_an_aborted_run_says_so_and_never_passes(tmp_path: Path, bound: str, expected: str) -> None:
    made = service_run(between(17 * S, HEALED, UNAVAILABLE), ERRORS.replace("0.01", bound))
    made.change(reasons=("the run was aborted and its faults were healed early, because of errors",))
    verdict = recounted(made, tmp_path)
    assert (verdict.verdict, verdict.reasons[0], verdict.aborted) == (expected, *made.record.reasons * 2)


def test_a_load_that_stood_still_does_not_fail_the_service(tmp_path: Path) -> None:
    made = service_run(hangs(12 * S, 15 * S), ERRORS)
    stall = {
        "what": "heldUp",
        "by": "machine",
        "timeNs": 12 * S,
        "lastedNs": 3 * S,
        "wallTime": "",
        "message": "",
    }
    made.history.append(Event("nemesis", "info", "load", None, stall, 15 * S))
    verdict = recounted(made, tmp_path)
    assert (verdict.verdict, verdict.doubts[0]) == ("Inconclusive", "loadStoodStill")


def test_the_checks_apply_to_a_store(tmp_path: Path) -> None:
    made = short_run(lambda op: S <= op.time < 2 * S)
    made.change(
        spec={
            **made.record.spec,
            "expect": service_run(lambda *_: OK, f"{ERRORS}, {P99}").record.spec["expect"],
        }
    )
    errors, p99 = judged(made, tmp_path).checks[:2]
    assert (errors.result, errors.evidence["count"]) == ("fail", 50)
    assert "only 50 requests" in p99.message


def test_a_store_recovers_once_its_clients_get_answers_again(tmp_path: Path) -> None:
    made = sample(rate=100)
    bounds = [{"check": "recovered", "atMost": bound} for bound in ("2s", "100ms")]
    made.change(spec={**made.record.spec, "expect": bounds})
    assert results(judged(made, tmp_path)).startswith("pass fail")


@pytest.mark.parametrize(("started_ns", "late"), [(BEGINS + S, False), (HEALED + 3 * S, True)])
def test_a_restart_that_kubelet_delayed_is_named(tmp_path: Path, started_ns: int, late: bool) -> None:
    made = service_run(between(BEGINS, max(HEALED, started_ns), UNAVAILABLE), RECOVERED)
    made.change(faults=(replace(made.record.faults[0], action="kill"),))
    for time_ns in (0, started_ns):
        made.say("Started", time_ns, subject="cache-0")
    assert any("not yet restarted cache-0" in sentence for sentence in judged(made, tmp_path).story) == late


def test_changing_any_number_of_the_story_is_noticed(tmp_path: Path) -> None:
    def service(time: int, endpoint: str) -> Answer:
        return (
            hangs(BEGINS, 14 * S)(time, endpoint)
            if time < 14 * S
            else between(0, 22 * S, UNAVAILABLE)(time, "")
        )

    story, run = verdict_of(tmp_path, service, RECOVERED).story, Run(tmp_path)
    changed = [
        f"{sentence[: number.start()]}{int(number[1]) + 7}{sentence[number.end() :]}"
        for sentence in story
        for number in NAME_OR_NUMBER.finditer(sentence)
        if number[1] and not sentence[: number.start()].endswith((".", "From "))
    ]
    assert len(changed) > 12
    assert [sentence for sentence in changed if not problems(run, sentence)] == []
