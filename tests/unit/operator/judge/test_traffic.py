"""What the traffic that a fault met does to the verdict."""

import pytest
from msgspec.structs import replace

from faultlab.contract.pod_traffic import FaultTraffic, PodTraffic
from faultlab_operator.report.traffic import build_traffic_tables

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, UNAVAILABLE, between, service_run
from tests.unit.operator.judge.short_run import judged

ERRORS = "{check: errorRate, during: fault, atMost: '0.05'}"
PODS = (
    PodTraffic("db-0", "db", False, 70, 90, 0, 0, 1.0),
    PodTraffic("web-0", "web", False, 100, 200, 0, 0, 0.25),
    PodTraffic("web-1", "web", False, 300, 600, 0, 0, 0.75),
    PodTraffic("web-2", "web", True, 0, 0, 0, 12, 0.0),
)
NOTHING = FaultTraffic("shop-fault-1", "nothing", False, PODS, entry=0)


def verdict_of(tmp_path, *traffic, service=lambda *_: OK, expect=ERRORS, record=None, **spec):
    tmp_path.mkdir(exist_ok=True)
    run = service_run(service, expect, **spec)
    run.record = replace(run.record, traffic=traffic)
    run.record = record(run.record) if record else run.record
    return judged(run, tmp_path)


def test_an_idle_target_rules_out_a_pass_and_the_verdict_says_where_the_traffic_went(tmp_path):
    verdict = verdict_of(tmp_path, NOTHING)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("idleTarget",))
    for phrase in (
        "web-2 carried only keep-alives",
        "web-1 (75%) and web-0 (25%)",
        "mode: busiest",
        "idleTarget",
    ):
        assert phrase in verdict.reasons[0]
    (table,) = build_traffic_tables(verdict)
    assert (table.rows[-1], table.folded) == (("web-2 (target)", "0% of web", "0", "0", "0", "12"), False)


def test_an_idle_workload_needs_other_requests_and_not_another_pod(tmp_path):
    cache = PodTraffic("cache-0", "cache", True, 0, 0, 0, 0, None)
    (reason,) = verdict_of(tmp_path, replace(NOTHING, pods=(cache, *PODS[:3]))).reasons
    assert_mentions(reason, "web-1", "web-0", "db-0", "send requests")


def test_idle_links_rule_out_a_pass(tmp_path):
    assert verdict_of(tmp_path, replace(NOTHING, on_links=True)).doubts == ("idleLinks",)


def test_a_target_that_only_the_start_up_used_rules_out_a_pass(tmp_path):
    verdict = verdict_of(tmp_path, replace(NOTHING, met="startUp"))
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("onlyAtStart",))


def test_a_target_can_be_idle_on_purpose(tmp_path):
    timeline = [{"at": "5s", "idleTarget": True, "fault": {"kind": "ProcessFault", "spec": {}}}]
    assert verdict_of(tmp_path, NOTHING, timeline=timeline).verdict == "Pass"


@pytest.mark.parametrize(("entry", "verdict"), [(0, "Pass"), (1, "Inconclusive")])
def test_one_round_that_met_work_is_enough_but_not_another_entry(tmp_path, entry, verdict):
    other = replace(NOTHING, fault="shop-fault-2", met="work", entry=entry)
    assert verdict_of(tmp_path, NOTHING, other).verdict == verdict


@pytest.mark.parametrize(
    ("change", "note"),
    [
        ({"met": "unclear"}, "may have been keep-alives"),
        ({"met": "unmeasured", "problem": "no ring"}, "no ring"),
    ],
)
def test_what_is_not_known_is_noted_and_the_run_still_passes(tmp_path, change, note):
    verdict = verdict_of(tmp_path, replace(NOTHING, **change))
    assert verdict.verdict == "Pass"
    assert note in verdict.notes[0]


def test_a_broken_bound_still_fails_but_an_anomaly_that_stays_away_does_not(tmp_path):
    broken = verdict_of(tmp_path / "a", NOTHING, service=between(BEGINS, HEALED, UNAVAILABLE))
    anomaly = ERRORS.replace("check: errorRate", "anomaly: errorRateTooHigh")
    assert (broken.verdict, verdict_of(tmp_path / "b", NOTHING, expect=anomaly).verdict) == (
        "Fail",
        "Inconclusive",
    )
    assert verdict_of(tmp_path / "c", replace(NOTHING, met="work"), expect=anomaly).verdict == "Fail"


@pytest.mark.parametrize(("chatter", "verdict"), [(12, "Pass"), (0, "Inconclusive")])
def test_a_health_check_that_makes_requests_fail_was_no_background_traffic(tmp_path, chatter, verdict):
    traffic = replace(NOTHING, pods=(*PODS[:3], replace(PODS[3], chatter=chatter)))
    failing, tolerant = between(BEGINS, HEALED, UNAVAILABLE, "GET /"), ERRORS.replace("0.05", "0.6")
    assert verdict_of(tmp_path, traffic, service=failing, expect=tolerant).verdict == verdict


def test_failures_do_not_show_that_an_idle_target_mattered_without_a_baseline(tmp_path):
    failing, tolerant = between(BEGINS, HEALED, UNAVAILABLE, "GET /"), ERRORS.replace("0.05", "0.6")
    run = service_run(failing, tolerant)
    run.change(traffic=(NOTHING,))
    unsent = {event.process for event in run.history if event.time < BEGINS}
    run.history = [event for event in run.history if event.process not in unsent]
    assert "idleTarget" in judged(run, tmp_path).doubts


def test_the_measurement_replaces_the_guess_about_session_affinity(tmp_path):
    def sticky(record):
        return replace(
            record, sticky=("web-0", "web-1"), faults=(replace(record.faults[0], pods=("web-1",)),)
        )

    assert verdict_of(tmp_path, replace(NOTHING, met="work"), record=sticky).verdict == "Pass"
