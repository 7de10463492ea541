"""A service passes only if its load went on asking: at every endpoint, by every user, without own errors."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.locustfile.left_behind import Miss, Reason
from faultlab.contract.users import USER_STOPPED, ExceptionTally, FailedAtEnd, UserClass, UsersReport
from faultlab.history.events import Event

from tests.support.sentences import assert_mentions, find_mention, mentions
from tests.unit.operator.judge.sample import MS, S, Sample, at
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    Service,
    between,
    hangs,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_steady_state import (
    AVAILABLE,
    FOREVER,
    P99,
    RECOVERED,
    results,
    verdict_of,
)

ERRORS = '{check: errorRate, during: fault, atMost: "0.05"}'
RELATIVE_P99 = '{check: p99, during: fault, relativeTo: before, atMost: "5"}'
FAST = {"wait_ms": 40, "habits": {0: "GET /products"}}
"""One of ten users asks for an endpoint of its own, and the others make thousands of requests."""


def only(endpoint: str, service: Service) -> Service:
    return lambda time, asked: service(time, asked) if asked == endpoint else OK


@pytest.mark.slow
def test_one_endpoint_that_hangs_fails_although_the_others_are_served(tmp_path: Path) -> None:
    service = only("GET /products", hangs(BEGINS, HEALED))
    verdict = verdict_of(tmp_path, service, f"{ERRORS}, {P99}, {AVAILABLE}, {RELATIVE_P99}", **FAST)
    assert (verdict.verdict, results(verdict)) == ("Fail", "fail fail fail fail")
    assert_mentions(verdict.reasons[0], "GET /products", "hung")
    assert [request["endpoint"] for request in verdict.checks[0].evidence["requests"]] == ["GET /products"]


def test_an_endpoint_that_nobody_asks_for_during_the_fault_is_no_stall(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, ERRORS)
    during = (event for event in made.history if BEGINS < event.time < HEALED)
    spared = {event.process for event in during if event.key == "GET /cart"}
    made.history = [event for event in made.history if event.process not in spared]
    assert recounted(made, tmp_path).verdict == "Pass"


@pytest.mark.slow
def test_a_rare_endpoint_that_never_worked_rules_out_a_pass(tmp_path: Path) -> None:
    """An example is an endpoint for which the Locust file has no valid login."""
    service = between(0, FOREVER, Answer(500 * MS, "fail", 401, "status: 401"), "GET /products")
    verdict = verdict_of(tmp_path, service, ERRORS, **FAST)
    assert (verdict.verdict, results(verdict)) == ("Inconclusive", "pass")
    assert verdict.doubts == ("neverServed",)
    assert_mentions(verdict.reasons[0], "GET /products")


@pytest.mark.slow
def test_one_late_answer_is_no_stall_where_few_ask(tmp_path: Path) -> None:
    service = only("GET /products", hangs(12 * S, 15 * S))
    assert verdict_of(tmp_path, service, ERRORS, **FAST).verdict == "Pass"


@pytest.mark.slow
@pytest.mark.parametrize(("stuck", "expected"), [(1, "Pass"), (10, "Fail")])
def test_users_who_hang_while_others_are_served_count_by_their_share(
    tmp_path: Path, stuck: int, expected: str
) -> None:
    """Users hang like this when they are connected to a frozen replica."""
    habits = dict.fromkeys(range(stuck), "frozen")
    made = service_run(only("frozen", hangs(BEGINS, HEALED)), ERRORS, users=30, habits=habits)
    for event in made.history:
        event.key = "GET /"
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == expected
    assert mentions(verdict.checks[0].message, "10 of 30 users", "waited") == (expected == "Fail")


@pytest.mark.slow
def test_users_of_an_open_loop_are_not_stuck_on_one_request(tmp_path: Path) -> None:
    habits = dict.fromkeys(range(10), "frozen")
    made = service_run(only("frozen", hangs(BEGINS, HEALED)), ERRORS, users=30, habits=habits)
    for event in made.history:
        event.key = "GET /"
        if event.type == "invoke":  # Each user who hangs is joined with two who go on.
            event.session = (event.process if event.session is None else event.session) % 10
    assert recounted(made, tmp_path).verdict == "Pass"


@pytest.mark.slow
def test_users_who_back_off_after_a_failure_prove_nothing(tmp_path: Path) -> None:
    made = service_run(between(BEGINS, HEALED, UNAVAILABLE, "GET /products"), ERRORS, **FAST)
    later = [event.process for event in made.history if event.error and event.type == "fail"][1:]
    made.history = [event for event in made.history if event.process not in set(later)]
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "1 of 10 users", "nothing")


@pytest.mark.slow
@pytest.mark.parametrize(("expect", "silent_until"), [(ERRORS, HEALED), (RECOVERED, FOREVER)])
def test_users_who_wait_for_something_unrecorded_prove_nothing(
    tmp_path: Path, expect: str, silent_until: int
) -> None:
    """Users wait like this when they read a streamed body, or when their own client retries without end."""
    made = service_run(lambda *_: OK, expect, wait_ms=40)
    unsent = {
        event.process for event in made.history if event.session == 0 and BEGINS < event.time < silent_until
    }
    made.history = [event for event in made.history if event.process not in unsent]
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "1 of 10 users", "nothing")


def test_users_who_always_pause_for_long_are_not_idle(tmp_path: Path) -> None:
    assert (
        verdict_of(tmp_path, lambda *_: OK, f"{ERRORS}, {RECOVERED}", users=60, wait_ms=6000).verdict
        == "Pass"
    )


@pytest.mark.slow
def test_errors_that_come_slowly_do_not_hide_an_outage(tmp_path: Path) -> None:
    service = between(12 * S, 17 * S, UNAVAILABLE._replace(took_ns=900 * MS))
    verdict = verdict_of(tmp_path, service, ERRORS, wait_ms=10)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "10.0 s", "failed", "none")


def two_faults(made: Sample, healed_ns: int, next_ns: int) -> Sample:
    (fault,), began = made.record.faults, at(next_ns)
    second = msgspec.structs.replace(fault, name="shop-fault-2", injected_at=began, onsets={"cache-0": began})
    made.change(faults=(msgspec.structs.replace(fault, healed_at=at(healed_ns)), second))
    return made


@pytest.mark.slow
def test_a_mild_fault_does_not_make_up_for_a_bad_one(tmp_path: Path) -> None:
    made = service_run(between(19 * S, HEALED, UNAVAILABLE, "GET /cart"), ERRORS, wait_ms=100)
    assert recounted(made, tmp_path).verdict == "Pass"
    verdict = recounted(two_faults(made, 18 * S, 19 * S), tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "errorRate during fault", "19.0 s", "20.0 s")


def test_a_recovery_that_the_next_fault_cuts_short_is_not_shown(tmp_path: Path) -> None:
    made = two_faults(service_run(between(BEGINS, 17 * S, UNAVAILABLE), RECOVERED), 13 * S, 17 * S)
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[-1], "next fault")


@pytest.mark.slow
def test_an_endpoint_that_stays_dead_is_not_hidden_by_the_errors_of_another(tmp_path: Path) -> None:
    def service(time: int, endpoint: str) -> Answer:
        if endpoint == "GET /products":
            return (UNAVAILABLE if time > BEGINS else OK)._replace(took_ns=800 * MS)
        return UNAVAILABLE if endpoint == "GET /cart" and time % 7 == 0 else OK

    assert verdict_of(tmp_path, service, RECOVERED, **FAST).verdict == "Fail"


@pytest.mark.slow
def test_an_endpoint_that_hangs_on_is_not_hidden_by_the_usual_errors(tmp_path: Path) -> None:
    def service(time: int, endpoint: str) -> Answer:
        if endpoint == "GET /products":
            return hangs(BEGINS, FOREVER)(time, endpoint)
        return UNAVAILABLE if time % 29 == 0 else OK

    assert verdict_of(tmp_path, service, RECOVERED, **FAST).verdict == "Fail"


def test_a_bound_can_be_about_one_endpoint(tmp_path: Path) -> None:
    bounds = [
        ERRORS.replace("}", f", endpoint: {name}}}") for name in ("GET /cart", "/cart", "GET /", "/crat")
    ]
    bounds.append("{anomaly: notRecovered, atMost: 5s, endpoint: /cart}")
    verdict = verdict_of(tmp_path, between(BEGINS, FOREVER, UNAVAILABLE, "GET /cart"), ", ".join(bounds))
    assert results(verdict) == "fail fail pass unknown pass"
    assert [check.name for check in verdict.checks[::4]] == [
        "errorRate of GET /cart during fault",
        "anomaly notRecovered of /cart",
    ]
    assert "(100%)" in verdict.checks[0].message
    assert_mentions(verdict.checks[3].message, "no request", "GET /cart")


@pytest.mark.slow
@pytest.mark.parametrize(("waited_ns", "result"), [(1500 * MS, "fail"), (MS, "pass")])
def test_a_failure_without_a_status_counts_with_the_time_that_it_waited(
    tmp_path: Path, waited_ns: int, result: str
) -> None:
    """A custom client may report its timeout in its own words."""
    answer = Answer(waited_ns, "fail", None, "rejected: gave up")
    assert (
        results(verdict_of(tmp_path, between(BEGINS, HEALED, answer, "GET /cart"), P99, users=40)) == result
    )


def test_an_error_status_that_the_file_fails_in_its_own_words_is_still_one(tmp_path: Path) -> None:
    service = between(BEGINS, HEALED, Answer(MS, "fail", 503, "rejected: got 503"))
    assert verdict_of(tmp_path, service, ERRORS, failures=["status"]).verdict == "Fail"


def raised(first_ns: int, last_ns: int = 0, **fields: Any) -> ExceptionTally:
    entry = ExceptionTally(
        "KeyError", "locustfile.py", 19, "'KEY'", "Buyer.order", "nothing", first_ns, last_ns or first_ns
    )
    return msgspec.structs.replace(entry, **fields)


def with_report(made: Sample, *exceptions: ExceptionTally, completed: bool = True, **users: int) -> Sample:
    buyers = msgspec.structs.replace(UserClass("Buyer", started=10, running=10), **users)
    report = UsersReport((buyers,), exceptions, ("Buyer.order",) * completed)
    made.history.append(Event("nemesis", "info", "users", None, msgspec.to_builtins(report), 2 * ENDS))
    made.record.spec["load"]["locustfile"] = {"inline": "..."}
    return made


def test_a_user_who_leaves_later_does_not_excuse_its_earlier_silence(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, ERRORS)
    own = [event for event in made.history if event.session == 0]
    unsent = {event.process for event in own if BEGINS <= event.time < 17 * S or event.time > 19 * S}
    made.history = [event for event in made.history if event.process not in unsent]
    verdict = judged(with_report(made, running=9, stopped=1), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "1 of 10 users", "nothing")


@pytest.mark.parametrize("service", [lambda *_: OK, between(BEGINS, HEALED, UNAVAILABLE)])
def test_a_load_that_missed_its_files_neither_passes_nor_fails(tmp_path: Path, service: Service) -> None:
    made = with_report(service_run(service, ERRORS))
    miss = Miss("glob", "in/*.csv", "locustfile.py", 3, "in/a.csv", Reason.IGNORED, 9, ("in/*.csv",))
    made.history[-1].value["misses"] = [msgspec.to_builtins(miss)]
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == ("missingFiles",)
    assert_mentions(verdict.reasons[0], "line 3", "in/*.csv", "9 files", "--include 'in/*.csv'")


DIED = {"running": 5, "died": 5}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exception", "settings", "of_sound", "of_weak", "doubts", "facts"),
    [
        (
            raised(0, task="", deaths=5),
            DIED,
            "Inconclusive",
            "Inconclusive",
            ("loadBroken",),
            ["5 of 10 users", "died"],
        ),
        (
            raised(0, ENDS, count=314),
            {},
            "Inconclusive",
            "Inconclusive",
            ("loadBroken",),
            ["line 19", "KeyError: 'KEY'", "314 times"],
        ),
        (raised(0), {"completed": False}, "Inconclusive", "Inconclusive", ("loadBroken",), []),
        (raised(0, task=""), {}, "Inconclusive", "Inconclusive", ("loadBroken",), []),
        (
            raised(12 * S, task="", deaths=5),
            DIED,
            "Inconclusive",
            "Fail",
            ("tasksNotRun",),
            ["5 of 10 users"],
        ),
        (
            raised(0, ENDS, after="success"),
            {"completed": False},
            "Inconclusive",
            "Fail",
            ("tasksNotRun",),
            [],
        ),
        (raised(0, 300 * MS), {}, "Pass", "Fail", (), []),
        (raised(3 * S, ENDS, after="success"), {}, "Pass", "Fail", (), []),
        (raised(12 * S, after="failure"), {"completed": False}, "Pass", "Fail", (), []),
    ],
    ids=[
        "users die at the start",
        "a task raises by itself",
        "a rare task always raises",
        "a listener raises",
        "users die during the fault",
        "an assert never holds",
        "a race in the start-up",
        "an assert seldom fails",
        "the consequence of a failure",
    ],
)
def test_exceptions_that_cost_a_part_of_the_load_rule_out_a_pass(
    tmp_path: Path,
    exception: ExceptionTally,
    settings: dict[str, Any],
    of_sound: str,
    of_weak: str,
    doubts: tuple[str, ...],
    facts: list[str],
) -> None:
    weak = with_report(service_run(between(BEGINS, HEALED, UNAVAILABLE), ERRORS), exception, **settings)
    assert recounted(weak, tmp_path).verdict == of_weak
    verdict = recounted(with_report(service_run(lambda *_: OK, ERRORS), exception, **settings), tmp_path)
    assert (verdict.verdict, verdict.doubts) == (of_sound, doubts)
    assert_mentions(" ".join(verdict.reasons), *facts)
    (record,) = verdict.service.exceptions
    assert (record.type, record.file, record.line, record.count) == (
        "KeyError",
        "locustfile.py",
        19,
        exception.count,
    )
    assert verdict.service.users.running == settings.get("running", 10)
    assert_mentions(verdict.story[-1], "Locust file", "KeyError")


def test_the_service_is_not_blamed_for_a_broken_load(tmp_path: Path) -> None:
    made = service_run(
        between(0, FOREVER, Answer(0, "fail", None, "rejected: KeyError"), "GET /cart"), ERRORS
    )
    verdict = recounted(with_report(made, raised(0, ENDS)), tmp_path)
    assert_mentions(verdict.headline[1], "load", "broken", "without")
    assert "unhealthy" not in " ".join((*verdict.reasons, *verdict.story))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("report", "doubt", "facts"),
    [
        (
            {"failedAtEnd": [FailedAtEnd("GET audit", "rejected: 4 scans lost", 5)]},
            "reportedAtEnd",
            ["GET audit", "5 times", "rejected: 4 scans lost"],
        ),
        (
            {"exceptions": [raised(ENDS, task="", at_end=True)]},
            "reportedAtEnd",
            ["exception", "locustfile.py", "line 19", "KeyError: 'KEY'", "once"],
        ),
        ({"exitCode": 3}, "reportedAtEnd", ["exit code 3"]),
        ({"unfinished": True}, "listenerUnfinished", []),
        ({"neededUsers": {"Buyer": 1, "Exporter": 22}}, "classWithoutUsers", ["Exporter", "22 users"]),
    ],
)
def test_a_report_at_the_end_or_a_class_without_users_rules_out_a_pass(
    tmp_path: Path, report: dict[str, Any], doubt: str, facts: list[str]
) -> None:
    made = with_report(service_run(lambda *_: OK, ERRORS))
    made.history[-1].value |= msgspec.to_builtins(report)
    verdict = recounted(made, tmp_path)
    assert (verdict.verdict, results(verdict)) == ("Inconclusive", "pass pass")
    (only_reason,) = verdict.reasons
    assert verdict.doubts == (doubt,)
    assert_mentions(only_reason, *facts)


def test_a_pass_says_that_all_users_ran_without_an_exception(tmp_path: Path) -> None:
    verdict = recounted(with_report(service_run(lambda *_: OK, ERRORS)), tmp_path)
    assert_mentions(verdict.story[-2], "10 users", "none")
    assert_mentions(verdict.story[-1], "no exception")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("running", "last_end_ns", "expect", "expected"),
    [
        (4, 12 * S, ERRORS, "Pass"),
        (0, 2 * S, ERRORS, "Pass"),
        (0, 12 * S, ERRORS, "Inconclusive"),
        (0, 12 * S, '{anomaly: errorRateTooHigh, during: fault, atMost: "0.05"}', "Inconclusive"),
        (0, 25 * S, ERRORS, "Pass"),
        (0, 25 * S, RECOVERED, "Inconclusive"),
    ],
)
def test_users_may_stop_unless_the_last_of_a_class_does_in_the_judged_time(
    tmp_path: Path, running: int, last_end_ns: int, expect: str, expected: str
) -> None:
    users = {"running": running, "stopped": 10 - running, "last_end_ns": last_end_ns}
    assert recounted(with_report(service_run(lambda *_: OK, expect), **users), tmp_path).verdict == expected


def test_throughput_that_fell_because_users_stopped_is_not_the_services_fault(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, f'{RECOVERED}, {{check: throughput, during: after, atLeast: "20"}}')
    gone = {event.process for event in made.history if event.time > BEGINS and (event.session or 0) >= 5}
    made.history = [event for event in made.history if event.process not in gone]
    assert results(recounted(made, tmp_path)) == "fail fail"
    with_report(made, running=5, stopped=5, last_end_ns=BEGINS)
    assert results(recounted(made, tmp_path)) == "pass unknown pass"


def ended_early(made: Sample, by: str) -> Sample:
    ended = {"what": "ended", "by": by, "timeNs": 13 * S, "wallTime": "", "message": "the load ended"}
    made.history.append(Event("nemesis", "info", "load", None, ended, 13 * S))
    return made


@pytest.mark.parametrize(
    ("stop", "by", "expected"),
    [
        (None, "file", "Inconclusive"),
        ({"after": "5m"}, "file", "Inconclusive"),
        ({"after": "10s"}, "plan", "Pass"),
    ],
)
def test_a_file_that_ends_the_load_during_the_fault_earns_no_pass(
    tmp_path: Path, stop: Any, by: str, expected: str
) -> None:
    made = service_run(lambda *_: OK, ERRORS)
    made.record.spec["load"]["stop"] = stop
    assert recounted(ended_early(made, by), tmp_path).verdict == expected


def test_a_search_may_end_under_a_fault(tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, ERRORS)
    made.record.spec["load"]["findLimit"] = {"p99": "50ms"}
    assert "loadEndedEarly" not in judged(ended_early(made, "plan"), tmp_path).doubts


def test_a_file_that_ends_the_load_before_a_change_earns_no_pass(tmp_path: Path) -> None:
    changes = [{"at": "10s", "spec": {"replicas": 1}}]
    made = service_run(lambda *_: OK, ERRORS.replace("fault", "before"), timeline=[], changes=changes)
    made.change(faults=())
    verdict = judged(ended_early(made, "file"), tmp_path)
    (reason,) = verdict.reasons
    assert verdict.doubts == ("loadEndedEarly",)
    assert_mentions(reason, "changes", absent="faults")


def silenced(made: Sample, users: range, start_ns: int, end_ns: int = FOREVER) -> Sample:
    unsent = {
        event.process for event in made.history if event.session in users and start_ns < event.time < end_ns
    }
    made.history = [event for event in made.history if event.process not in unsent]
    return made


@pytest.mark.parametrize(("dismissed_ns", "expected"), [(BEGINS, "unknown"), (25 * S, "fail")])
def test_throughput_that_fell_because_a_shape_took_users_away_is_not_the_services_fault(
    tmp_path: Path, dismissed_ns: int, expected: str
) -> None:
    made = service_run(
        lambda *_: OK, '{check: throughput, during: fault, relativeTo: before, atLeast: "0.9"}'
    )
    with_report(silenced(made, range(5), BEGINS), running=5, first_dismissed_ns=dismissed_ns)
    assert results(recounted(made, tmp_path)) == f"{expected} pass"


@pytest.mark.parametrize(("running", "expected"), [(2, "Pass"), (0, "Inconclusive")])
def test_a_shape_must_leave_somebody_to_ask_during_the_fault(
    tmp_path: Path, running: int, expected: str
) -> None:
    made = silenced(service_run(lambda *_: OK, ERRORS), range(running, 10), 12 * S)
    verdict = recounted(with_report(made, running=running, first_dismissed_ns=12 * S), tmp_path)
    assert verdict.verdict == expected
    assert ("usersLeft" in verdict.doubts) == (running == 0)


def test_users_who_leave_later_do_not_excuse_those_who_were_silent_during_the_fault(tmp_path: Path) -> None:
    made = silenced(service_run(lambda *_: OK, ERRORS), range(3), BEGINS, HEALED)
    verdict = recounted(with_report(made, running=5, first_dismissed_ns=28 * S), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "3 of 10 users", "nothing")


@pytest.mark.parametrize(("timeout", "expected"), [("5s", "Pass"), ("2s", "Fail")])
def test_a_request_that_a_shape_cut_off_fails_only_if_it_was_overdue(
    tmp_path: Path, timeout: str, expected: str
) -> None:
    service = between(16 * S, 16_300 * MS, Answer(3 * S, "info", None, USER_STOPPED))
    made = service_run(service, ERRORS.replace("0.05", "0"), requestTimeout=timeout)
    assert judged(made, tmp_path).verdict == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("away", "expect", "when"),
    [((9 * S, HEALED), ERRORS, "during"), ((15 * S, FOREVER), RECOVERED, "after")],
)
def test_a_shape_must_not_take_all_users_of_an_endpoint_away(
    tmp_path: Path, away: tuple[int, int], expect: str, when: str
) -> None:
    service = between(BEGINS, FOREVER, UNAVAILABLE, "GET /products")
    made = silenced(service_run(service, expect, **FAST), range(1), *away)
    if away[1] == HEALED:  # Those who come back are new users.
        for event in made.history:
            event.session = 10 if event.session == 0 and event.time > BEGINS else event.session
    verdict = recounted(with_report(made, running=9, first_dismissed_ns=away[0]), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == ("endpointsAbandoned",)
    assert_mentions(verdict.reasons[0], "GET /products", when)
    find_mention(verdict.story, "10 users", "shape", 1)


@pytest.mark.slow
@pytest.mark.parametrize("url", ["/order/{}", "/order/{}/items", "/order?id={}", "/order/0a1b2c3d-{:04}"])
def test_a_route_that_hangs_fails_although_each_url_has_another_id(tmp_path: Path, url: str) -> None:
    """The URLs differ like this when a Locust file gives no `name=`."""
    timeouts = between(BEGINS, HEALED, Answer(3 * S, "info", None, "timeout: ReadTimeout"), "GET /products")
    made = service_run(timeouts, ERRORS, **FAST)
    for event in made.history:
        if event.key == "GET /products":
            event.key = f"GET {url.format(event.process)}"
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert "{id}" in verdict.reasons[0]


@pytest.mark.parametrize(("from_ns", "expected"), [(0, "Fail"), (15 * S, "Inconclusive")])
def test_an_endpoint_is_slow_only_beside_its_own_past(tmp_path: Path, from_ns: int, expected: str) -> None:
    service = between(BEGINS, FOREVER, Answer(400 * MS), "GET /search")
    made = service_run(service, RECOVERED, habits=dict.fromkeys(range(6), "GET /search"))
    verdict = judged(silenced(made, range(6), -1, from_ns), tmp_path)
    assert verdict.verdict == expected
    assert mentions(verdict.reasons[0], "nobody", "before") == (expected == "Inconclusive")


def test_a_service_that_fails_until_the_load_ends_is_not_reported_as_healthy(tmp_path: Path) -> None:
    expect = "{check: recovered, atMost: 20s}"
    verdict = judged(service_run(between(BEGINS, FOREVER, UNAVAILABLE), expect), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[-1], "not recovered", "10.0 s")


def test_an_abandoned_endpoint_is_noticed_among_more_urls_than_are_listed(tmp_path: Path) -> None:
    made = silenced(service_run(lambda *_: OK, ERRORS, **FAST), range(1), 9 * S)
    for event in made.history:
        if event.key == "GET /cart":
            event.key = f"GET /cart/{event.process}"
    verdict = judged(with_report(made, running=9, first_dismissed_ns=9 * S), tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == ("endpointsAbandoned",)
    assert_mentions(verdict.reasons[0], "GET /products", "during")
