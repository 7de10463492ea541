"""What was in steady use until a fault has to work again; a login or a rare task does not."""

import random
from collections.abc import Iterable
from itertools import count
from pathlib import Path

import pytest
from msgspec.structs import replace

from faultlab.history.events import Event
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.runs.record import CpuReading, MachineCpu

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S, Sample, at
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_load_keeps_asking import ERRORS, two_faults, with_report
from tests.unit.operator.judge.test_steady_state import FOREVER, results

pytestmark = pytest.mark.slow
RECOVERED = "{check: recovered, atMost: 5s}"
BOTH = f"{ERRORS}, {RECOVERED}"
NO_FAULT_BOUND = "{check: errorRate, during: before, atMost: '0.05'}"
NEWS = "WS news"
_processes = count(100_000)


def sound(expect: str = BOTH) -> Sample:
    return service_run(lambda *_: OK, expect, wait_ms=250)


def add(
    made: Sample, key: str, user: int, times_ns: Iterable[int], answer: Answer = OK, status: int | None = None
) -> Sample:
    """Adds a request at each time.

    `{}` in the key is replaced by a word that differs each time. Only HTTP has a status.
    """
    for time_ns in times_ns:
        process = next(_processes)
        name = key.format(f"m{process}x")
        made.history += [
            Event(process, "invoke", "request", name, None, time_ns, session=user),
            Event(process, answer.outcome, "request", name, status, time_ns + MS, error=answer.error),
        ]
    return made


def pushed(made: Sample, *spans: tuple[int, int], key: str = NEWS, users: Iterable[int] = range(3)) -> Sample:
    """Adds a message every second for each user."""
    for user in users:
        for start_ns, end_ns in spans:
            add(made, key, user, range(start_ns + 500 * MS + user * MS, end_ns, S))
    return made


def test_messages_that_never_resume_are_named_and_nothing_is_called_normal(tmp_path: Path) -> None:
    verdict = recounted(pushed(sound(), (0, BEGINS)), tmp_path)
    assert (verdict.verdict, results(verdict)) == ("Inconclusive", "pass unknown")
    assert verdict.doubts == ("endpointSilent",)
    assert_mentions(verdict.reasons[0], "WS news", "9.5 s", 30, absent="users")
    assert "back to normal" not in str(verdict)
    assert_mentions(verdict.headline[1], "nothing", "WS news")
    assert verdict.service.recovered is False


@pytest.mark.parametrize(
    ("spans", "expected"),
    [
        ([(0, BEGINS)], "Inconclusive"),
        ([(0, 16 * S)], "Inconclusive"),
        ([(0, BEGINS), (HEALED, HEALED + S)], "Inconclusive"),
        ([(0, BEGINS), (HEALED, HEALED + 4 * S)], "Inconclusive"),
        ([(0, BEGINS), (HEALED, HEALED + 6 * S)], "Pass"),
        ([(0, BEGINS), (HEALED, ENDS)], "Pass"),
        ([(0, BEGINS), (28 * S, ENDS)], "Pass"),
        ([(0, 7 * S)], "Pass"),
        ([(0, HEALED + S)], "Pass"),
        ([(0, 24 * S)], "Pass"),
        ([(8 * S, BEGINS)], "Pass"),
        ([(BEGINS, HEALED)], "Pass"),
    ],
    ids=[
        "ends with the fault",
        "ends within it, as in a rollout",
        "only a backlog comes",
        "resumes and soon dies",
        "resumes for longer than it is then silent",
        "resumes at once",
        "resumes late",
        "had ended before",
        "outlasts the fault",
        "ends long after it",
        "had only just begun",
        "used only during the fault",
    ],
)
def test_an_endpoint_is_missed_only_if_the_fault_ended_its_use(
    tmp_path: Path, spans: list[tuple[int, int]], expected: str
) -> None:
    assert recounted(pushed(sound(ERRORS), *spans), tmp_path).verdict == expected


@pytest.mark.parametrize(("subscribed_ns", "doubts"), [(5 * S, ("endpointSilent",)), (8 * S, ())])
def test_a_slow_start_of_the_load_does_not_hide_a_silence(tmp_path, subscribed_ns, doubts):
    made = sound(ERRORS)
    too_early = {event.process for event in made.history if event.time < 5 * S}
    made.history = [event for event in made.history if event.process not in too_early]
    assert judged(pushed(made, (subscribed_ns, BEGINS)), tmp_path).doubts == doubts


@pytest.mark.parametrize(("resumes_ns", "result"), [(24 * S, "pass"), (26 * S, "unknown")])
def test_recovery_lasts_until_the_messages_resume(tmp_path: Path, resumes_ns: int, result: str) -> None:
    verdict = recounted(pushed(sound(RECOVERED), (0, BEGINS), (resumes_ns, ENDS)), tmp_path)
    assert (results(verdict), verdict.doubts) == (result, ())
    assert verdict.service.recovery_ms == (resumes_ns - HEALED) / MS + 500


@pytest.mark.parametrize(
    ("key", "named"), [("WS {}", "WS *"), ("WS /rooms?message={}", "WS /rooms?message={id}")]
)
def test_messages_that_each_have_their_own_name_are_missed_too(tmp_path: Path, key: str, named: str) -> None:
    verdict = judged(pushed(sound(ERRORS), (0, BEGINS), key=key), tmp_path)
    assert [reason.partition(" was in")[0] for reason in verdict.reasons] == [named]


def test_a_client_that_gives_up_after_some_failures_is_missed(tmp_path: Path) -> None:
    made = pushed(sound(ERRORS), (0, BEGINS))
    add(made, NEWS, 0, range(BEGINS, 24 * S, S), Answer(MS, "fail", None, "connection: refused"))
    assert judged(made, tmp_path).doubts == ("endpointSilent",)


@pytest.mark.parametrize("requests", [1, 4])
def test_the_logins_of_users_who_start_until_the_fault_are_not_missed(tmp_path: Path, requests: int) -> None:
    made = sound()
    for user, start_ns in enumerate(range(0, BEGINS, 300 * MS), 10):
        attempts = 1 + user % requests
        add(made, "POST /login", user, range(start_ns, start_ns + attempts * 50 * MS, 50 * MS))
        add(made, "GET /", user, range(start_ns + S, ENDS, S))
    assert judged(made, tmp_path).verdict == "Pass"


def test_rare_tasks_are_not_missed(tmp_path: Path) -> None:
    """Many of these are, by chance, not asked for again. Some send several requests in a row."""
    made, chance = sound(), random.Random(1)
    for task in range(150):
        for _ in range(chance.randint(1, 5)):
            start_ns, requests = chance.randrange(ENDS - S), chance.choice((1, 6))
            times_ns = range(start_ns, start_ns + requests * 30 * MS, 30 * MS)
            add(made, f"GET /report-{task}x", chance.randrange(3), times_ns)
    assert judged(made, tmp_path).verdict == "Pass"


def test_two_broadcasts_are_no_steady_use(tmp_path: Path) -> None:
    made = sound(ERRORS)
    made.change(faults=(replace(made.record.faults[0], healed_at=at(12 * S)),))
    for user in range(10):
        add(made, NEWS, user, (5 * S, 9 * S))
    assert judged(made, tmp_path).verdict == "Pass"


def test_a_few_bursts_do_not_make_many_requests_due(tmp_path: Path) -> None:
    made = sound(ERRORS)
    for start_ns in range(S, BEGINS, 2 * S):
        add(made, "GET /image", 0, range(start_ns, start_ns + 300 * MS, 30 * MS))
    assert judged(made, tmp_path).verdict == "Pass"


@pytest.mark.parametrize("every_ns", [2 * S, 4 * S])
def test_a_tail_in_which_few_messages_were_due_proves_nothing(tmp_path: Path, every_ns: int) -> None:
    """Many subscribers of a slow feed make many requests, but few occasions."""
    made = sound(ERRORS)
    for user in range(1 if every_ns == 2 * S else 10):
        add(made, NEWS, user, range(S, BEGINS, every_ns))
    assert judged(made, tmp_path).verdict == "Pass"


@pytest.mark.parametrize("how", ["each at its own pace", "then the next step"])
def test_a_sequence_that_finishes_during_the_fault_is_not_missed(tmp_path: Path, how: str) -> None:
    made = sound(ERRORS)
    for user in range(3):
        pace_ns = 500 * MS + (user * 100 * MS if how == "each at its own pace" else 0)
        add(made, "PUT /part", user, range(0, 25 * pace_ns, pace_ns))
        if how == "then the next step":
            add(made, "GET /upload", user, range(25 * pace_ns, ENDS, pace_ns))
    assert judged(made, tmp_path).verdict == "Pass"


def test_a_fallback_from_the_onset_on_is_no_next_step(tmp_path: Path) -> None:
    made = pushed(pushed(sound(ERRORS), (0, BEGINS)), (12 * S, ENDS), key="GET /poll")
    assert judged(made, tmp_path).doubts == ("endpointSilent",)


def test_the_second_fault_can_end_an_endpoint(tmp_path: Path) -> None:
    made = two_faults(pushed(sound(ERRORS), (0, BEGINS), (13 * S, 17 * S)), 12 * S, 17 * S)
    assert judged(made, tmp_path).doubts == ("endpointSilent",)


@pytest.mark.parametrize(("dismissed_ns", "expected"), [(16 * S, "Pass"), (28 * S, "Inconclusive")])
def test_a_shape_explains_a_silence_only_if_it_took_the_users_away_then(
    tmp_path: Path, dismissed_ns: int, expected: str
) -> None:
    made = pushed(sound(ERRORS), (0, 16 * S), users=(10, 11, 12))
    with_report(made, started=13, running=10, first_dismissed_ns=dismissed_ns)
    assert judged(made, tmp_path).verdict == expected


@pytest.mark.parametrize(
    ("expect", "expected"), [(RECOVERED, "Fail"), ("{anomaly: notRecovered, atMost: 5s}", "Pass")]
)
def test_a_silence_does_not_cast_doubt_on_damage_that_was_shown(
    tmp_path: Path, expect: str, expected: str
) -> None:
    made = service_run(between(BEGINS, FOREVER, UNAVAILABLE, "GET /cart"), expect)
    assert judged(pushed(made, (0, BEGINS)), tmp_path).verdict == expected


def test_a_silence_is_no_proof_of_an_expected_anomaly(tmp_path: Path) -> None:
    made = pushed(sound("{anomaly: notRecovered, atMost: 5s}"), (0, BEGINS))
    assert judged(made, tmp_path).verdict == "Inconclusive"


def test_users_who_hang_elsewhere_do_not_prolong_the_recovery(tmp_path: Path) -> None:
    made = service_run(between(BEGINS, 24_800 * MS, UNAVAILABLE, "GET /cart"), RECOVERED, wait_ms=250)
    assert judged(pushed(made, (0, BEGINS), (25 * S, ENDS)), tmp_path).verdict == "Pass"


@pytest.mark.parametrize("resumed", [1, 4])
def test_users_who_never_get_a_feed_again_are_missed_although_others_do(tmp_path: Path, resumed: int) -> None:
    made = sound()
    for user in range(5):
        add(made, NEWS, user, range(0, BEGINS, 500 * MS))
        add(made, NEWS, user, range(HEALED, ENDS, 500 * MS) if user < resumed else ())
    verdict = recounted(made, tmp_path)
    assert (results(verdict), verdict.doubts) == ("pass unknown", ("endpointSilent",))
    assert_mentions(verdict.reasons[0], "WS news", 5 - resumed, "5 users")
    assert "back to normal" not in str(verdict)


def test_a_user_whose_polling_ends_with_a_failure_is_missed(tmp_path: Path) -> None:
    made = sound(NO_FAULT_BOUND)
    for user, end_ns in enumerate((BEGINS, ENDS, ENDS)):
        add(made, "GET /poll", user, range(0, end_ns, 500 * MS), status=200)
    add(made, "GET /poll", 0, [BEGINS], UNAVAILABLE, 503)
    assert judged(made, tmp_path).doubts == ("endpointSilent",)


@pytest.mark.parametrize(("last", "doubts"), [(OK, ()), (UNAVAILABLE, ("endpointSilent",))])
def test_polling_that_resumes_and_then_stops_is_missed_only_after_a_failure(
    tmp_path: Path, last: Answer, doubts: tuple[str, ...]
) -> None:
    made = sound(NO_FAULT_BOUND)
    add(made, "GET /poll", 0, range(0, BEGINS, 250 * MS), status=200)
    add(made, "GET /poll", 0, range(BEGINS, HEALED, 250 * MS), UNAVAILABLE, 503)
    add(made, "GET /poll", 0, range(HEALED, 23 * S, 250 * MS), status=200)
    add(made, "GET /poll", 0, [23 * S], last, last.status)
    assert judged(made, tmp_path).doubts == doubts


@pytest.mark.parametrize(
    "why", ["shares one feed", "is replaced", "has left", "moves on", "asks no more", "has finished"]
)
def test_a_user_may_have_its_own_reason_to_do_without_an_endpoint(tmp_path: Path, why: str) -> None:
    """User 0 uses the endpoint until the fault, and user 1 throughout."""
    made, every_ns = sound(NO_FAULT_BOUND), 250 * MS
    user, status = 20 if why == "has left" else 0, 200 if why == "asks no more" else None
    add(made, "RPC step", user, range(0, BEGINS, every_ns), status=status)
    add(made, "RPC step", 1, range(0, ENDS, 4 * every_ns if why == "has finished" else every_ns))
    if why in ("shares one feed", "is replaced"):
        add(made, "RPC step", 1 if why == "shares one feed" else 21, range(HEALED + 5 * MS, ENDS, every_ns))
    if why == "moves on":
        add(made, "RPC other", user, range(BEGINS, ENDS, S))
    assert judged(made, tmp_path).verdict == "Pass"


def test_users_who_ask_at_random_are_not_missed(tmp_path: Path) -> None:
    """Some of so many look steady before the fault, and by chance never ask again."""
    made, chance = sound(ERRORS), random.Random(1)
    for user in range(100, 400):
        add(made, "RPC often", user, range(user * MS, ENDS, 4 * S))
        add(made, "RPC rare", user, sorted(chance.randrange(BEGINS) for _ in range(chance.randint(0, 5))))
        add(
            made,
            "RPC rare",
            user,
            sorted(chance.randrange(HEALED, ENDS) for _ in range(chance.randint(0, 2))),
        )
    assert judged(made, tmp_path).verdict == "Pass"


@pytest.mark.parametrize("how", ["over HTTP", "then the next step", "one by one", "after failures"])
def test_a_sequence_that_finishes_soon_after_the_fault_is_not_missed(tmp_path: Path, how: str) -> None:
    made, status = sound(NO_FAULT_BOUND), 200 if how == "over HTTP" else None
    for user in range(3):
        delay_ns = user * 700 * MS if how == "one by one" else 0
        add(made, "PUT /part", user, range(0, BEGINS, 500 * MS), status=status)
        add(made, "PUT /part", user, range(HEALED, 22_600 * MS + delay_ns, 500 * MS), status=status)
        if how == "then the next step":
            add(made, "GET /upload", user, range(23 * S, ENDS, S))
        if how == "after failures":
            add(made, "PUT /part", user, range(BEGINS, HEALED, 500 * MS), UNAVAILABLE)
    assert judged(made, tmp_path).verdict == "Pass"


def on_a_busy_machine(made: Sample) -> Sample:
    readings = tuple(CpuReading(parse_wall_ns(at(s * S)), 0.5 * s, 0.2 * s, 1.5 * s) for s in range(32))
    made.change(cpu=(MachineCpu(("node",), 2, readings),))
    return made


@pytest.mark.parametrize(
    "bound", ["check: recovered, atMost: 3s", "check: throughput, during: after, atLeast: '4'"]
)
@pytest.mark.parametrize(("how", "result"), [("silent", "fail"), ("slower", "unknown")])
def test_a_busy_machine_explains_a_lower_rate_but_no_silence_while_others_are_served(
    tmp_path: Path, bound: str, how: str, result: str
) -> None:
    made = sound(f"{{{bound}, endpoint: {NEWS}}}")
    pushed(made, (0, HEALED + (0 if how == "slower" else 3 * S)), users=range(8))
    if how == "slower":
        pushed(made, (HEALED, ENDS))
    verdict = judged(on_a_busy_machine(made), tmp_path)
    assert results(verdict) == result
    assert ("kept the machine busy" in verdict.checks[0].message) == (how != "silent")


def test_a_busy_machine_is_not_blamed_for_a_silence_that_delays_the_recovery(tmp_path: Path) -> None:
    made = pushed(sound(RECOVERED), (0, BEGINS), users=range(10))
    [check] = judged(on_a_busy_machine(made), tmp_path).checks
    assert (check.result, "busy" in check.message) == ("unknown", False)
    assert_mentions(check.message, "nothing", "WS news")
