"""What `find` expects behind a service's front door."""

import math
from dataclasses import replace

import pytest

from faultlab.contract.audits import LOSS_AUDIT
from faultlab.contract.run import CheckRecord
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.aftermath import LinkWork
from faultlab_operator.runs.scenario_spec import LinkRate
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_search.find.examiner import MIN_REDELIVERY_S
from faultlab_search.find.observations import Traffic, Violation
from faultlab_search.find.planner import list_experiments

from tests.support import ROOT
from tests.unit.search.find.fakes import PASS, SHOP_TRAFFIC, Lab, fail, get_bounds, has_fault, make_shop

WORKING = replace(
    PASS,
    traffic=[Traffic("bank", "cache", 6379, 999), *SHOP_TRAFFIC],
    steady_links=[LinkRate("bank", "cache", 30), LinkRate("web", "database", 20)],
)


def list_watched(spec):
    (entry,) = get_bounds(spec, "workResumes")
    return [link["caller"] for link in entry["baseline"]]


def test_a_stalled_worker_is_found_and_restarted_and_its_reproducer_carries_the_baseline(tmp_path):
    dead = set()

    def behave(spec):
        if has_fault(spec, "reset", "bank"):
            dead.add("bank")
        return fail("workResumes", "errorsStop") if dead and "bank" in list_watched(spec) else WORKING

    lab = Lab(tmp_path, behave, lambda names: dead.difference_update(names) or "")
    (finding,) = lab.search(make_shop(), 400).findings
    assert (finding.check, dead) == ("workResumes", set())
    assert list_watched(lab.scenarios[lab.labels.index("health")]["spec"]) == ["bank"]
    assert list_watched(lab.read_reproducer()) == ["bank"]
    assert get_bounds(lab.read_reproducer(), "errorsStop")
    ScenarioSpec.model_validate(lab.read_reproducer())


def test_a_service_that_may_have_a_cache_must_resume_only_the_calls_that_the_fault_stopped(tmp_path):
    lab = Lab(tmp_path, lambda _: WORKING)
    lab.search(make_shop(is_created_per_run=True), 400)
    specs = [scenario["spec"] for scenario in lab.scenarios if has_fault(scenario["spec"], "idle")]
    watched = {spec["title"].rpartition(" of ")[2] for spec in specs if "web" in list_watched(spec)}
    assert (len(specs), watched) == (3, {"web → database"})


def test_a_link_whose_traffic_falls_from_run_to_run_is_followed_until_it_is_idle(tmp_path):
    rates = iter((30, 12, 5, 1))

    def behave(_):
        rate = next(rates, 0)
        return replace(WORKING, working_links=[LinkWork("bank", "cache", (0, 0, rate), rate)])

    lab = Lab(tmp_path, behave)
    lab.search(make_shop(), 200)
    baselines = [
        get_bounds(scenario["spec"], "workResumes")[0]["baseline"] for scenario in lab.scenarios[1:5]
    ]
    watched = [
        [link["messagesPerSecond"] for link in links if link["caller"] == "bank"] for links in baselines
    ]
    assert watched == [[30], [12], [5], []]


def test_the_users_wait_keeps_the_baseline_and_extends_the_timeout(tmp_path):
    lab = Lab(tmp_path, lambda _: WORKING)
    lab.search(make_shop(expect=[{"check": "workResumes", "drainTimeout": "10m"}]), 100)
    spec = lab.scenarios[1]["spec"]
    assert get_bounds(spec, "workResumes")[0]["drainTimeout"] == "10m"
    assert "bank" in list_watched(spec)
    assert int(spec["timeout"].removesuffix("s")) > 600


@pytest.mark.parametrize("withheld", [None, "noConsent"])
def test_without_logs_errors_are_not_checked_and_the_gap_is_named(tmp_path, withheld):
    lab = Lab(tmp_path, lambda _: replace(WORKING, withheld_logs=withheld))
    results = lab.search(make_shop(), 100)
    assert bool(get_bounds(lab.scenarios[1]["spec"], "errorsStop")) == (not withheld)
    assert ("errorsStop" in results.dropped_checks) == bool(withheld)


@pytest.mark.parametrize(
    ("checks", "word"), [(["audit"], "durable"), (["audit", "workResumes"], "Reconnect")]
)
def test_an_audit_that_fails_for_a_stalled_worker_gets_its_remedy(tmp_path, checks, word):
    lab = Lab(tmp_path, lambda spec: fail(*checks) if spec["timeline"] else WORKING)
    assert word in lab.search(make_shop(is_created_per_run=True), 100).findings[0].remedy


def test_unfinished_work_beside_a_working_worker_is_blamed_on_a_lost_job(tmp_path):
    unsettled = replace(fail("audit"), violations=[fail("audit").violations[0]._replace(is_unsettled=True)])
    lab = Lab(tmp_path, lambda spec: unsettled if spec["timeline"] else WORKING)
    assert "job" in lab.search(make_shop(is_created_per_run=True), 100).findings[0].remedy


@pytest.mark.slow
@pytest.mark.parametrize(("redelivery_s", "findings"), [(200, 0), (math.inf, 1)])
def test_a_job_that_was_overtaken_gets_minutes_for_its_redelivery(tmp_path, redelivery_s, findings):
    def behave(spec):
        wait_s = Duration(spec.get("auditTimeout", "30s")).seconds
        if not has_fault(spec, "reset", "bank") or wait_s >= redelivery_s:
            return WORKING
        if wait_s >= MIN_REDELIVERY_S:
            return fail("audit")
        return replace(WORKING, verdict="Inconclusive", has_unsettled_work=True, undecided_checks=["audit"])

    lab = Lab(tmp_path, behave)
    results = lab.search(make_shop(), 600)
    assert len(results.findings) == findings
    assert not any(result.suspicion for result in results.experiments)
    if findings:
        assert lab.read_reproducer()["auditTimeout"] == "300s"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "is_suspected"), [('"1h"', False), ('"jump": "3s"', True), ('"pause"', True)]
)
def test_jobs_that_a_clock_jump_has_put_off_are_not_suspected_of_being_lost(tmp_path, fault, is_suspected):
    audit = CheckRecord("audit", "unknown", 0, 0, check="audit", unsettled=True)
    unfinished = replace(
        WORKING,
        verdict="Inconclusive",
        has_unsettled_work=True,
        undecided_checks=["audit"],
        open_checks=[audit],
    )
    lab = Lab(tmp_path, lambda spec: unfinished if has_fault(spec, fault) else WORKING)
    results = lab.search(make_shop(is_created_per_run=True), 1500)
    assert any(has_fault(scenario["spec"], fault) for scenario in lab.scenarios)
    assert any(result.suspicion for result in results.experiments) == is_suspected
    assert any(result.open_checks for result in results.experiments) != is_suspected


@pytest.mark.parametrize(
    ("fault", "is_generated", "is_found"),
    [('"1h"', True, False), ('"1h"', False, True), ('"jump": "3s"', True, True)],
)
def test_objects_of_a_generated_load_may_expire_in_a_clock_jump(tmp_path, fault, is_generated, is_found):
    lost = replace(fail(), violations=[Violation("audit", None, "gone", True, f"audit {LOSS_AUDIT}")])
    lab = Lab(tmp_path, lambda spec: lost if has_fault(spec, fault) else WORKING)
    results = lab.search(replace(make_shop(is_created_per_run=True), has_generated_load=is_generated), 1500)
    assert any(has_fault(scenario["spec"], fault) for scenario in lab.scenarios)
    assert bool(results.findings) == is_found


def test_a_generated_load_counts_a_job_as_lost_after_the_shortest_wait_of_a_search():
    template = ROOT / "search/faultlab_search/openapi/locustfile.py.j2"
    assert f"redelivery_s={MIN_REDELIVERY_S})" in template.read_text()


@pytest.mark.parametrize(
    "behind",
    [
        replace(WORKING, verdict="Inconclusive", has_unsettled_work=True, audit_s=30),
        replace(WORKING, audit_s=27),
    ],
)
def test_slow_workers_get_fewer_users_before_their_audit_is_given_up(tmp_path, behind):
    calm = replace(WORKING, per_second=4)
    lab = Lab(tmp_path, lambda spec: behind if spec["load"].get("users", 20) > 1 else calm)
    given_up = []
    shop = replace(make_shop(), has_generated_load=True)
    results = lab.search(shop, 60, chooses_users=True, reduce_load=given_up.append)
    assert [scenario["spec"]["load"].get("users") for scenario in lab.scenarios[:4]] == [None, 5, 1, 1]
    assert (given_up, results.exit_code) == ([], 0)


def test_added_users_are_taken_back_if_the_workers_then_fall_behind(tmp_path):
    calm = replace(WORKING, per_second=10)
    behind = replace(WORKING, audit_s=27)
    lab = Lab(tmp_path, lambda spec: behind if spec["load"].get("users", 20) > 20 else calm)
    lab.search(replace(make_shop(), has_generated_load=True), 60, chooses_users=True)
    assert [scenario["spec"]["load"].get("users") for scenario in lab.scenarios[:4]] == [None, 40, 10, 10]


@pytest.mark.parametrize(("has_volume", "targets"), [(True, ["bank → cache"]), (False, [])])
def test_a_workers_broker_is_killed_with_a_backlog_if_it_has_a_volume_and_may_be_killed(has_volume, targets):
    shop = make_shop()
    (cache,) = [member for member in shop.members if member.name == "cache"]
    object.__setattr__(cache, "has_volume", has_volume)
    for allows_data_loss in (False, True):
        planned = list_experiments(shop, WORKING, allows_data_loss=allows_data_loss)
        kills = [experiment for experiment in planned if experiment.shape.name == "killWithBacklog"]
        assert [experiment.target for experiment in kills] == targets
        assert all(bool(experiment.refusal) != allows_data_loss for experiment in kills)


@pytest.mark.slow
def test_a_worker_is_killed_while_busy_and_the_reproducer_keeps_the_pause_that_makes_it_busy(tmp_path):
    audited = replace(WORKING, has_audit=True)
    lost = replace(fail(), violations=[Violation("audit", None, "pending", True, is_unsettled=True)])
    lab = Lab(
        tmp_path, lambda spec: lost if has_fault(spec, '"kill"') and "bank" in spec["title"] else audited
    )
    results = lab.search(make_shop(is_created_per_run=True), 1000)
    kills = {
        result.target: result.shape for result in results.singles if result.shape in ("kill", "killWhileBusy")
    }
    assert kills == {"web": "kill", "cache": "kill", "database": "kill", "bank": "killWhileBusy"}
    pause, kill = lab.read_reproducer()["timeline"]
    assert (pause["fault"]["spec"]["action"], kill["fault"]["spec"]["action"]) == ("pause", "kill")
    resumed_s = Duration(pause["at"]).seconds + Duration(pause["fault"]["spec"]["duration"]).seconds
    assert Duration(kill["at"]).seconds > resumed_s
