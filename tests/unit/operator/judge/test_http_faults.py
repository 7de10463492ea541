"""Runs with an HttpFault: what its counts say about the run, and the checks of retries."""

import re
from itertools import count

import pytest
from msgspec.structs import replace

from faultlab.contract.http_calls import CallReading, CallsRecord, HttpCounts
from faultlab.contract.pod_traffic import FaultTraffic
from faultlab.contract.run import FaultRecord
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.faults.http.validity import find_no_request_doubt
from faultlab_operator.judge_run import judge_directory

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S, at
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    REFUSED,
    between,
    hangs,
    service_run,
)
from tests.unit.operator.judge.short_run import judged

pytestmark = pytest.mark.slow

ERRORS = '{check: errorRate, during: fault, atMost: "0.01"}'
BOUNDED = '{check: amplification, atMost: "1.5"}'
COUNTS = HttpCounts((8080,), seen=300, matched=100, affected=30)
NOTHING = HttpCounts((8080,), seen=0, matched=0, affected=0)


def http_run(expect, calls=lambda _time, _endpoint: 1, counts=COUNTS, service=lambda *_: OK, **options):
    """Returns a run with an HttpFault.

    `calls` gives the number of calls that a request makes, by its time and endpoint.
    """
    run = service_run(service, expect, **options)
    made = [(event.time, calls(event.time, event.key)) for event in run.history if event.type == "invoke"]
    readings = tuple(
        CallReading(parse_wall_ns(at(now)), sum(count for time, count in made if time < now), 0, 3)
        for now in range(-S, ENDS + S, 500 * MS)
    )
    observed_at = at(BEGINS) if counts.affected else None
    fault = replace(run.record.faults[0], kind="HttpFault", action="", http=counts, observed_at=observed_at)
    record = CallsRecord(0, "POST /charge to payments-0", readings)
    run.record = replace(run.record, faults=(fault,), calls=(record,))
    return run


def retries(times, start_ns=BEGINS, end_ns=HEALED, endpoint=""):
    return lambda time, asked: (times if start_ns <= time < end_ns else 1) * (endpoint in ("", asked))


def with_readings(run, change):
    (calls,) = run.record.calls
    readings = tuple(
        filter(None, (change(reading, reading.time_ns - parse_wall_ns(at(0))) for reading in calls.readings))
    )
    run.record = replace(run.record, calls=(replace(calls, readings=readings),))
    return run


@pytest.mark.parametrize(
    ("changes", "facts"),
    [
        ({}, ["arrived", "port 8080"]),
        ({"listening": False}, ["listens", "port 8080"]),
        ({"tls_connections": 4}, ["use TLS"]),
        ({"other_connections": 4}, ["not speak HTTP"]),
        ({"bypassed_bytes": 900}, ["older"]),
        ({"seen": 12, "tls_connections": 1}, ["12 requests", "port 8080", "`match`"]),
        ({"seen": 12, "matched": 2}, ["`percent`"]),
        ({"seen": 12, "matched": 2, "skipped": {"notGrpc": 2}}, ["gRPC"]),
    ],
)
def test_a_fault_that_affected_no_request_says_why(tmp_path, changes, facts):
    document = judged(http_run(ERRORS, counts=replace(NOTHING, **changes)), tmp_path)
    assert (document.verdict, document.doubts) == ("Inconclusive", ("noRequestAffected",))
    assert_mentions(document.reasons[0], *facts)


@pytest.mark.parametrize(
    ("path", "literal"),
    [
        ("/orders/{id}", "{...}"),
        ("/orders/<int:id>/items", "<...>"),
        ("/orders/:id", ":name"),
        ("/orders/.*", "a regular expression"),
        ("/orders/[0-9]+", "a regular expression"),
        ("/v1/orders/*:cancel", None),
        ("/shop.*", None),
    ],
)
def test_a_path_template_that_matched_nothing_is_explained(path: str, literal: str | None) -> None:
    fault = FaultRecord("orders", "HttpFault", at(BEGINS), None, None, None)
    reason = find_no_request_doubt(
        replace(fault, spec={"match": {"path": path}}, http=replace(NOTHING, seen=1))
    )
    assert (f"takes {literal} literally" in str(reason)) if literal else ("literally" not in str(reason))


@pytest.mark.parametrize(
    ("changes", "doubts", "if_broken"),
    [
        ({"ended_connections": 5, "cpu_percent": 60}, (), "Fail"),
        ({"lost": ("payments-0",)}, ("relayLost",), "Inconclusive"),
        ({"ended_in_use": 1}, ("relayBrokeCalls",), "Inconclusive"),
        ({"broken_connections": 1}, ("relayBrokeCalls",), "Inconclusive"),
        ({"cpu_percent": 97}, ("relaySaturated",), "Inconclusive"),
        ({"bypassed_bytes": 80}, ("relayBypassed",), "Fail"),
    ],
)
def test_a_relay_that_missed_calls_rules_out_a_pass_and_one_that_harmed_them_a_fail(
    tmp_path_factory, changes, doubts, if_broken
):
    counts = replace(COUNTS, **changes)
    sound = judged(http_run(ERRORS, counts=counts), tmp_path_factory.mktemp("sound"))
    assert (sound.verdict, sound.doubts) == ("Inconclusive" if doubts else "Pass", doubts)
    broken = http_run(ERRORS, counts=counts, service=between(BEGINS, HEALED, REFUSED))
    assert judged(broken, tmp_path_factory.mktemp("broken")).verdict == if_broken


def test_trouble_of_the_relays_outside_the_fault_counts_while_the_load_runs(tmp_path_factory):
    run = with_readings(
        http_run(ERRORS), lambda reading, ns: replace(reading, broken=reading.broken + (ns > 25 * S))
    )
    assert judged(run, tmp_path_factory.mktemp("broken")).doubts == ("relayBrokeCalls",)
    run = http_run(ERRORS)
    run.record = replace(run.record, calls=(replace(run.record.calls[0], lost=("payments-1",)),))
    assert judged(run, tmp_path_factory.mktemp("lost")).doubts == ("relayLost",)


@pytest.mark.parametrize(
    ("expect", "calls", "verdict", "facts"),
    [
        (BOUNDED, retries(1), "Pass", ["1.00 times", "POST /charge"]),
        (BOUNDED, retries(0), "Pass", ["0.00 times"]),
        (BOUNDED, retries(4), "Fail", ["4.00 times"]),
        (BOUNDED, retries(4, endpoint="POST /order"), "Fail", ["times"]),
        (BOUNDED, retries(4, HEALED, ENDS), "Pass", ["1.00 times"]),
        ('{check: amplification, during: after, atMost: "1.5"}', retries(4, HEALED, ENDS), "Fail", ["4.00"]),
        ('{anomaly: amplificationTooHigh, atMost: "1.5"}', retries(4), "Pass", ["occurred"]),
        ('{anomaly: amplificationTooHigh, atMost: "1.5"}', retries(1), "Fail", ["not occur"]),
        (BOUNDED, lambda time, _: time >= BEGINS, "Inconclusive", ["0 calls"]),
    ],
)
def test_amplification_compares_the_calls_for_each_request_with_before(
    tmp_path, expect, calls, verdict, facts
):
    document = judged(http_run(expect, calls), tmp_path)
    assert document.verdict == verdict
    assert_mentions(document.checks[0].message, *facts)


def test_the_chance_in_a_mix_of_tasks_is_no_storm(tmp_path_factory):
    """One request in three makes a call, so the factor varies around 1."""
    runs = [
        http_run('{check: amplification, atMost: "1"}', retries(1, endpoint="GET /"), seed=seed)
        for seed in range(8)
    ]
    assert {judged(run, tmp_path_factory.mktemp("run")).verdict for run in runs} == {"Pass", "Inconclusive"}


@pytest.mark.parametrize(("times", "result"), [(1, "unknown"), (40, "fail")])
def test_a_few_requests_can_show_a_storm_but_not_its_absence(tmp_path, times, result):
    run = http_run(BOUNDED, retries(times), service=hangs(BEGINS + S // 10, HEALED))
    assert judged(run, tmp_path).checks[0].result == result


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (lambda reading, ns: replace(reading, gaps=int(ns > 15 * S)), "relay"),
        (lambda reading, ns: ns > 12 * S and reading, "long enough"),
    ],
)
def test_amplification_is_unknown_where_calls_went_uncounted(tmp_path, change, says):
    (check, *_) = judged(with_readings(http_run(BOUNDED), change), tmp_path).checks
    assert (check.result, says in check.message) == ("unknown", True)


def test_amplification_is_unknown_without_any_count(tmp_path):
    assert judged(service_run(lambda *_: OK, BOUNDED), tmp_path).checks[0].result == "unknown"


def test_the_report_draws_the_calls_above_the_requests_during_a_storm(tmp_path):
    judge_directory(http_run(BOUNDED, retries(4)).write(tmp_path))
    chart = (tmp_path / "report.html").read_text().partition("calls: POST /charge to payments-0")[2]
    paths = {name: path for path, name in re.findall(r'<path d="(.*?)" class="(\w+)"', chart)[:2]}
    requests, calls = (
        [float(y) for y in re.findall(r",([\d.]+)", paths[name])] for name in ("reads", "refused")
    )
    ground, middle = requests[-1], len(calls) // 2
    assert calls[0] == requests[0] < ground
    assert ground - calls[middle] == pytest.approx(4 * (ground - requests[middle]), rel=0.01)


def test_a_fault_that_affected_no_request_is_given_one_reason(tmp_path):
    run = http_run(BOUNDED, retries(0, 0, ENDS), counts=replace(NOTHING, listening=False))
    run.record = replace(
        run.record, traffic=(FaultTraffic(run.record.faults[0].name, "nothing", False, (), 0),)
    )
    document = judged(run, tmp_path)
    assert (document.doubts, len(document.reasons)) == (("noRequestAffected",), 1)


@pytest.mark.parametrize(
    ("fails_for_ns", "recovered", "says"),
    [(200 * MS, None, "too short"), (3 * S, False, "had not recovered")],
)
def test_a_short_time_after_the_fault_shows_no_failure_to_recover(tmp_path, fails_for_ns, recovered, says):
    healed_ns = ENDS - 3 * S
    run = http_run(ERRORS, service=between(BEGINS, healed_ns + fails_for_ns, REFUSED))
    run.record = replace(run.record, faults=(replace(run.record.faults[0], healed_at=at(healed_ns)),))
    document = judged(run, tmp_path)
    assert document.service.recovered is recovered
    assert says in str(document)
    assert ("had not recovered" in str(document)) == (recovered is False)


WAIT = {"headers": {"Retry-After": "3"}}


def rate_limited_run(calls, spec=WAIT, **options):
    timeline = [{"at": "5s", "fault": {"kind": "HttpFault", "spec": {"statusCode": 429, **spec}}}]
    return http_run("{check: retryAfterHonored}", calls, timeline=timeline, **options)


@pytest.mark.parametrize(
    ("calls", "spec", "verdict"),
    [
        pytest.param(retries(4), WAIT, "Fail", id="at once"),
        pytest.param(retries(2), WAIT, "Fail", id="one retry"),
        pytest.param(retries(4, endpoint="GET /"), WAIT, "Fail", id="one endpoint at once"),
        pytest.param(retries(4), {"headers": {"grpc-retry-pushback-ms": "3000"}}, "Fail", id="gRPC"),
        pytest.param(retries(4, BEGINS + 3 * S), WAIT, "Pass", id="after the wait"),
        pytest.param(retries(1, endpoint="GET /"), WAIT, "Pass", id="never"),
        pytest.param(retries(1), {**WAIT, "percent": 1}, "Inconclusive", id="too few rejected"),
        pytest.param(retries(4), {}, "Inconclusive", id="not asked to wait"),
    ],
)
def test_only_retries_before_the_wait_is_over_violate_retry_after(tmp_path, calls, spec, verdict):
    assert judged(rate_limited_run(calls, spec), tmp_path).verdict == verdict


def test_a_cache_that_no_longer_fills_is_not_accused_of_retrying(tmp_path):
    requests = count()
    run = rate_limited_run(lambda time, _endpoint: BEGINS <= time < HEALED or next(requests) % 5 == 0)
    (check,) = judged(run, tmp_path).checks
    assert (check.result, "cache" in check.message) == ("unknown", True)


def test_background_calls_that_go_on_while_users_wait_are_no_early_retries(tmp_path):
    run = rate_limited_run(retries(1), service=hangs(BEGINS, HEALED))
    with_readings(run, lambda reading, now: replace(reading, calls=reading.calls + (now + S) // (20 * MS)))
    assert judged(run, tmp_path).checks[0].result != "fail"
