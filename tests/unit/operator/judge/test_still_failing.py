"""An endpoint that has failed since a fault has not recovered until it has succeeded again."""

from collections.abc import Iterable
from itertools import count
from pathlib import Path

import pytest

from faultlab.history.events import Event
from faultlab_operator.judge.steady.evidence import build_evidence_tables

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S, Sample
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    REFUSED,
    UNAVAILABLE,
    Answer,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_load_keeps_asking import two_faults

pytestmark = pytest.mark.slow
RECOVERED = "{check: recovered, atMost: 6s}"
ERRORS = '{check: errorRate, during: fault, atMost: "0.5"}'
AFTER = '{check: errorRate, during: after, atMost: "0.5"}'
TRACK = "POST /track"
BROKEN = Answer(MS, "fail", 500, "status: 500")
_processes = count(100_000)


def ask(made: Sample, times_s: Iterable[float], answer: Answer = OK, key: str = TRACK) -> Sample:
    for time_s in times_s:
        process, start = next(_processes), round(time_s * S)
        made.history += [
            Event(process, "invoke", "request", key, None, start, session=0),
            Event(process, answer.outcome, "request", key, answer.status, start + MS, error=answer.error),
        ]
    return made


def tracked(expect: str = RECOVERED, service=lambda *_: OK, **spec) -> Sample:
    """Returns a run in which the rare endpoint's only success is in the load's first second.

    The fault ends at 20 s.
    """
    return ask(service_run(service, expect, **spec), [0.5])


def noisy(time_ns: int, _endpoint: str) -> Answer:
    return UNAVAILABLE if time_ns % 25 == 0 else OK


def test_a_rare_endpoints_last_failure_is_not_the_recovery(tmp_path: Path) -> None:
    verdict = recounted(ask(tracked(), [21.3, 24.2, 25.5], BROKEN), tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("endpointStillFailing",))
    assert_mentions(verdict.reasons[0], TRACK, "3 times", "status 500")
    assert not any("back to normal" in sentence for sentence in (*verdict.story, *verdict.reasons))
    assert verdict.service
    assert verdict.service.recovered is False
    (table,) = (candidate for candidate in verdict.tables if candidate.title == "Requests by endpoint")
    assert table.heads[3] == "failed while recovering"
    assert table.rows[0] == (TRACK, "0 of 0", "0 of 0", "3 of 3", "0 of 0")


def test_a_failure_beyond_the_bound_is_a_fail_that_is_not_called_normal(tmp_path: Path) -> None:
    verdict = recounted(ask(tracked(), [23, 26.5], BROKEN), tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Fail", ())
    assert verdict.lesson
    assert_mentions(verdict.lesson.happened, "not recovered", "6.5 s")


@pytest.mark.parametrize(
    "made",
    [
        pytest.param(lambda: ask(tracked(), [24], BROKEN), id="one failure"),
        pytest.param(lambda: ask(ask(tracked(), [21]), [24], BROKEN), id="a relapse"),
        pytest.param(lambda: ask(tracked(AFTER), [23, 25], BROKEN), id="with a bound on after"),
        pytest.param(lambda: ask(tracked(), [21, 21.8, 22.6, 23.4], BROKEN), id="retries that give up"),
        pytest.param(lambda: ask(tracked(service=noisy), [23, 25, 27, 29], BROKEN), id="among usual errors"),
        pytest.param(lambda: ask(tracked(), [23, 24, 25], BROKEN, "GET /new"), id="not asked for before"),
        pytest.param(
            lambda: ask(ask(tracked(), [3], key="GET /items/1"), [24], BROKEN, "GET /items/2"), id="ids"
        ),
    ],
)
def test_there_is_no_pass_without_a_later_success(made, tmp_path: Path) -> None:
    verdict = judged(made(), tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("endpointStillFailing",))
    assert not any("back to normal" in sentence for sentence in (*verdict.story, *verdict.reasons))


@pytest.mark.parametrize(
    "made",
    [
        pytest.param(lambda: ask(ask(tracked(), [23, 25], BROKEN), [29]), id="it succeeded again"),
        pytest.param(lambda: ask(tracked(), [12, 19], BROKEN), id="only during the fault"),
        pytest.param(lambda: ask(tracked(), [19, 21.5], BROKEN), id="in the first moments"),
        pytest.param(
            lambda: ask(tracked(service=between(BEGINS, 25 * S, UNAVAILABLE)), [24.5], BROKEN),
            id="while the others failed too",
        ),
        pytest.param(lambda: ask(tracked(AFTER), [24], BROKEN), id="once, without recovered"),
        pytest.param(lambda: service_run(between(HEALED, ENDS, REFUSED), ERRORS), id="no recovery expected"),
        pytest.param(lambda: ask(ask(tracked(), [2, 4]), [3, 23, 25], BROKEN), id="it fails now and then"),
        pytest.param(lambda: ask(tracked(service=noisy), [24], BROKEN), id="all fail now and then"),
        pytest.param(lambda: ask(tracked(failures=["5.."]), [23, 25], REFUSED), id="not listed"),
        pytest.param(lambda: ask(tracked(), [24], BROKEN, "GET /blue-shirt"), id="a URL without a name"),
        pytest.param(lambda: ask(tracked(), [23, 24, 25], REFUSED, "WS closed"), id="a name for errors"),
        pytest.param(
            lambda: ask(ask(tracked(), [3, 28], key="GET /items/1"), [24], BROKEN, "GET /items/2"), id="ids"
        ),
    ],
)
def test_a_sound_run_is_not_doubted(made, tmp_path: Path) -> None:
    verdict = judged(made(), tmp_path)
    assert verdict.verdict == "Pass", verdict.reasons


@pytest.mark.parametrize(("expect", "verdict"), [(RECOVERED, "Inconclusive"), (AFTER, "Pass")])
def test_only_recovered_needs_a_success_before_the_next_fault(expect, verdict, tmp_path: Path) -> None:
    made = two_faults(tracked(expect), 11 * S, 19 * S)
    assert judged(ask(ask(made, [13.5, 14.5], BROKEN), [25]), tmp_path).verdict == verdict


def test_an_endpoint_unused_since_an_earlier_fault_keeps_the_whole_recovery_open(tmp_path: Path) -> None:
    made = ask(two_faults(tracked(), 11 * S, 19 * S), [13.5, 14.5], BROKEN)
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("endpointStillFailing",))
    assert_mentions(verdict.checks[0].message, "10.0 s")


def test_a_failed_recovery_names_what_remained_and_not_the_errors_of_the_fault(tmp_path: Path) -> None:
    def service(time_ns: int, endpoint: str) -> Answer:
        if time_ns >= HEALED and endpoint == "GET /cart" and time_ns % 10:
            return Answer(MS, "fail", 200, "rejected: got the cart of another user")
        return UNAVAILABLE if BEGINS <= time_ns < HEALED else OK

    verdict = recounted(service_run(service, RECOVERED), tmp_path)
    assert verdict.verdict == "Fail"
    _, _, remained = verdict.reasons[0].partition(" 6 s ")
    assert_mentions(remained, "limit", "GET /cart", "rejected", "another user", absent=["503", "POST /order"])


@pytest.mark.parametrize(("first_s", "result"), [(23, "Inconclusive"), (27, "Fail")])
def test_every_kind_of_remaining_error_is_named(first_s: int, result: str, tmp_path: Path) -> None:
    wrong_cart = Answer(MS, "fail", 200, "rejected: wrong cart")
    made = ask(ask(tracked(), [first_s], UNAVAILABLE), [first_s + 1, first_s + 2], wrong_cart)
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == result
    assert "rejected (wrong cart) (2), status 503 (1)" in verdict.reasons[0]


def test_the_evidence_of_a_late_recovery_says_which_requests_it_counts(tmp_path: Path) -> None:
    verdict = recounted(ask(tracked(), [27, 28, 29], BROKEN), tmp_path)
    [recovered] = [check for check in verdict.checks if check.result == "fail"]
    assert_mentions(build_evidence_tables(recovered.evidence)[0].title, "ended after 26.0 s")


@pytest.mark.parametrize("is_served_late", [False, True])
def test_an_outage_mentions_the_requests_that_were_served_after_it(
    is_served_late: bool, tmp_path: Path
) -> None:
    def service(time_ns: int, _endpoint: str) -> Answer:
        if is_served_late and HEALED - 300 * MS <= time_ns < HEALED:
            return Answer(400 * MS, "ok", 200)
        return UNAVAILABLE if BEGINS <= time_ns < HEALED else OK

    story = " ".join(recounted(service_run(service, RECOVERED), tmp_path).story)
    assert "No request succeeded" in story
    assert ("did not fail" in story) == is_served_late
