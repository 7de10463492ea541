"""The loop of `faultlab find`: what it runs, what it calls a finding, and what it hands back."""

import json
from dataclasses import replace
from itertools import product
from xml.etree import ElementTree

import pytest

from faultlab_cli.validation.destination import Destination
from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.runs.resource_usage import Resource
from faultlab_search.find import examiner
from faultlab_search.find.observations import Growth, Traffic
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.stores import STORE_SHAPES
from faultlab_search.find.summary import describe_confirmation
from faultlab_search.find.trials import RECOVERY_S

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.search.find.fakes import (
    INCONCLUSIVE,
    LOST,
    PASS,
    SHOP_TRAFFIC,
    Lab,
    fail,
    get_bounds,
    has_fault,
    is_short,
    list_faults,
    make_shop,
    make_store,
)

WITH_BANK = replace(PASS, traffic=[*SHOP_TRAFFIC, Traffic("web", "bank", 8080, 100)])


def test_a_sound_store_gets_every_shape_once_before_any_twice_and_then_pairs(tmp_path):
    lab = Lab(tmp_path)
    results = lab.search(make_store(), 1500)
    assert lab.labels[: len(STORE_SHAPES) + 2] == [
        "control",
        *(shape.name for shape in STORE_SHAPES),
        "partition",
    ]
    assert lab.labels[-1] == "pair"
    assert 1400 < lab.now <= 1500
    assert (results.exit_code, results.findings) == (0, [])


@pytest.mark.slow
def test_the_seed_decides_the_pairs(tmp_path):
    def list_titles(seed):
        return [result.title for result in Lab(tmp_path).search(make_store(), 1500, seed).experiments]

    assert list_titles(1) == list_titles(1) != list_titles(2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "subject", [make_store(), make_shop(is_created_per_run=True)], ids=["store", "service"]
)
def test_every_run_is_a_valid_scenario(tmp_path, subject):
    growth = Growth("web", Resource.MEMORY, 40 << 20)
    seen = replace(WITH_BANK, unaffected_endpoints=["GET /"], growths=[growth])
    lab = Lab(tmp_path, lambda spec: seen if has_fault(spec, "503") else WITH_BANK)
    lab.search(subject, 2000)
    assert "pair" in lab.labels
    for scenario in dict(zip(lab.labels, lab.scenarios, strict=True)).values():
        assert not Destination().find_mistakes(scenario), scenario


def test_a_failure_is_shrunk_to_the_fault_that_it_needs_and_confirmed(tmp_path):
    """The kill's target was "the members that fault 0 hit", so it must inherit that fault's target."""
    lab = Lab(
        tmp_path, lambda spec: fail(LOST) if has_fault(spec, '"all"') and has_fault(spec, "kill") else PASS
    )
    results = lab.search(make_store(), 430)
    (finding,) = results.findings
    assert (finding.faults, finding.failed, finding.runs, finding.minimal) == (1, 3, 3, True)
    (entry,) = lab.read_reproducer()["timeline"]
    assert (entry["at"], entry["fault"]["spec"]["target"]) == ("1s", {"role": "any", "mode": "all"})
    shrink = lab.labels.index("shrink-1")
    assert lab.labels[shrink + 1 : shrink + 3] == ["confirm-1", "confirm-1"]
    assert lab.scenarios[shrink + 2]["spec"] == lab.read_reproducer()
    assert results.exit_code == 1


def test_two_faults_that_are_both_needed_stay(tmp_path):
    lab = Lab(
        tmp_path, lambda spec: fail(LOST) if has_fault(spec, "isolate") and has_fault(spec, "hitBy") else PASS
    )
    finding = lab.search(make_store(), 700).findings[0]
    assert (finding.faults, finding.minimal) == (2, True)
    assert lab.labels.count("shrink-1") == 2


def test_a_smaller_run_that_fails_another_check_is_not_taken(tmp_path):
    def behave(spec):
        if not has_fault(spec, "kill", "all") and not has_fault(spec, "loseUnsynced"):
            return PASS
        return fail(LOST if len(spec["timeline"]) == 2 else "restarts")

    assert Lab(tmp_path, behave).search(make_store(), 400).findings[0].faults == 2


def test_a_shrink_that_was_inconclusive_does_not_prove_the_reproducer_minimal(tmp_path):
    def behave(spec):
        if has_fault(spec, "loseUnsynced"):
            return fail(LOST)
        return INCONCLUSIVE if has_fault(spec, "kill", "all") else PASS

    assert not Lab(tmp_path, behave).search(make_store(), 400).findings[0].minimal


def test_a_failure_that_does_not_repeat_says_so_and_inconclusive_runs_do_not_count(tmp_path):
    verdicts = iter([fail(LOST), fail(LOST), INCONCLUSIVE, PASS, PASS])
    lab = Lab(tmp_path, lambda spec: next(verdicts) if has_fault(spec, "jump", "leader") else PASS)
    (finding,) = lab.search(make_store(), 400).findings
    assert (finding.failed, finding.runs) == (2, 3)
    assert_mentions(describe_confirmation(finding), "one Pass will not prove")


def test_experiments_that_contain_a_reproducer_are_not_run(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail(LOST) if has_fault(spec, "isolate", "leader") else PASS)
    assert len(lab.search(make_store(), 700).findings) == 1
    assert lab.get_outcome("killDuringPartition", "leader") == "notTried"
    assert lab.get_outcome("killDuringPartition", "follower") == "survived"


POWER_FAILURE = {
    "kind": "DiskFault",
    "spec": {"mode": "all", "action": {"loseUnsynced": True}, "duration": "5s"},
}


def pause(second, member):
    spec = {"target": {"members": [member]}, "action": "pause", "duration": "5s"}
    return {"at": f"{second}s", "fault": {"kind": "ProcessFault", "spec": spec}}


def test_the_files_own_timeline_runs_first_and_is_shrunk(tmp_path):
    lab = Lab(
        tmp_path, lambda spec: fail(LOST) if has_fault(spec, "m-2") and has_fault(spec, "m-6") else PASS
    )
    lab.search(make_store(timeline=[pause(10 * index, f"m-{index}") for index in range(8)]), 900)
    assert lab.labels[1] == "timeline"
    assert lab.read_reproducer()["timeline"] == [pause(1, "m-2"), pause(12, "m-6")]


def test_a_bound_on_one_fault_of_the_files_timeline_follows_that_fault(tmp_path):
    bound = {"check": "errorRate", "during": "timeline.1", "atMost": "0"}
    lab = Lab(tmp_path, lambda spec: fail("errorRate") if get_bounds(spec, "errorRate") else PASS)
    lab.search(make_store(timeline=[pause(1, "m-0"), pause(10, "m-1")], expect=[bound]), 300)
    assert lab.read_reproducer()["timeline"] == [pause(1, "m-1")]
    assert get_bounds(lab.read_reproducer(), "errorRate") == [{**bound, "during": "timeline.0"}]
    assert get_bounds(lab.scenarios[0]["spec"], LOST), "bounds alone would leave the data unchecked"


@pytest.mark.parametrize(
    ("entry", "option"),
    [(pause(590, "m-0"), "--budget"), ({"at": "1s", "fault": POWER_FAILURE}, "--allow-data-loss")],
)
def test_a_timeline_that_cannot_run_ends_the_search_with_2(tmp_path, entry, option):
    lab = Lab(tmp_path)
    results = lab.search(make_store(is_created_per_run=option == "--budget", timeline=[entry]), 600)
    assert (results.exit_code, option in results.stopped, lab.labels) == (2, True, ["control"])


def test_a_store_that_fails_without_faults_is_the_finding(tmp_path):
    lab = Lab(tmp_path, lambda _: fail(LOST))
    results = lab.search(make_store())
    assert (results.exit_code, results.findings[0].faults, results.experiments) == (1, 0, [])


@pytest.mark.parametrize("control", [INCONCLUSIVE, fail("errorRate")])
def test_a_control_that_does_not_pass_ends_the_search_with_2(tmp_path, control):
    lab = Lab(tmp_path, lambda _: control)
    assert lab.search(make_shop()).exit_code == 2
    assert set(lab.labels) == {"control"}


def test_inconclusive_runs_are_tried_once_more_and_count_as_not_tested(tmp_path):
    lab = Lab(tmp_path, lambda spec: INCONCLUSIVE if spec["timeline"] else PASS)
    assert lab.search(make_store()).exit_code == 2
    assert lab.labels.count("powerFailure") == 2


@pytest.mark.slow
@pytest.mark.parametrize("doubt", sorted(examiner._LASTING_DOUBTS))
def test_a_fault_that_does_not_suit_the_system_is_not_tried_again(tmp_path, doubt):
    lab = Lab(tmp_path, lambda spec: replace(INCONCLUSIVE, doubts=[doubt]) if spec["timeline"] else PASS)
    lab.search(make_store())
    assert (doubt in DOUBTS, lab.labels.count("powerFailure")) == (True, 1)


@pytest.mark.slow
def test_faults_follow_the_measured_links_and_idle_workloads_are_named(tmp_path):
    lab = Lab(tmp_path)
    results = lab.search(make_shop(is_created_per_run=True))
    targets = {result.target for result in results.experiments if result.shape != "pair"}
    assert targets == {"web → database", "web → cache", "web", "database", "cache"}
    assert not any(has_fault(scenario["spec"], "HttpFault") for scenario in lab.scenarios)
    assert find_mention(results.notes, "no work", "bank")
    assert find_mention(results.notes, "no audit", "no finding")


def test_only_endpoints_that_survived_a_fast_failure_must_survive_a_silence(tmp_path):
    survivors = replace(PASS, unaffected_endpoints=["GET /products"])
    lab = Lab(tmp_path, lambda spec: survivors if has_fault(spec, "reset", "cache") else PASS)
    lab.search(make_shop(is_created_per_run=True), 700)
    bounded = {}
    for label, scenario in zip(lab.labels, lab.scenarios, strict=True):
        if label == "partition":
            callee = "cache" if has_fault(scenario["spec"], "cache") else "database"
            bounded[callee] = [entry["endpoint"] for entry in get_bounds(scenario["spec"], "errorRate")]
    assert bounded == {"cache": ["GET /products"], "database": []}


def test_a_running_store_that_stays_broken_stops_the_search_with_a_suspicion(tmp_path):
    stuck = replace(INCONCLUSIVE, doubts=["memberNotServing"], has_recovered=False)
    lab = Lab(
        tmp_path, lambda _: stuck if len(lab.labels) > 1 else PASS, lambda _: "nothing can be restarted"
    )
    results = lab.search(make_store(is_created_per_run=False), allows_data_loss=True)
    assert (results.findings, results.exit_code) == ([], 2), "no run has failed"
    assert_mentions(results.stopped, "stays damaged")
    assert results.experiments[0].suspicion


def test_the_users_own_bound_on_recovery_gets_no_second_chance(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("recovered") if spec["timeline"] else PASS)
    lab.search(make_shop(is_created_per_run=True, expect=[{"check": "recovered", "atMost": "3s"}]), 100)
    assert get_bounds(lab.read_reproducer(), "recovered") == [{"check": "recovered", "atMost": "3s"}]


def test_a_member_that_never_serves_again_becomes_a_failed_recovery(tmp_path):
    def behave(spec):
        if get_bounds(spec, "recovered"):
            return fail("recovered")
        return replace(INCONCLUSIVE, doubts=["memberNotServing"]) if spec["timeline"] else PASS

    assert Lab(tmp_path, behave).search(make_store(), 300).findings[0].check == "recovered"


@pytest.mark.slow
@pytest.mark.parametrize(("repeated", "findings"), [(fail("noLeaks"), 1), (PASS, 0)], ids=["leak", "pool"])
def test_growth_is_a_leak_only_if_it_goes_on_when_the_fault_is_repeated(tmp_path, repeated, findings):
    grown = replace(PASS, growths=[Growth("web", Resource.FILE_DESCRIPTORS, 40)])

    def behave(spec):
        if has_fault(spec, "repeat"):
            return repeated
        return grown if has_fault(spec, "reset", "cache") else PASS

    lab = Lab(tmp_path, behave)
    results = lab.search(make_shop(is_created_per_run=True), 400)
    assert (len(results.findings), results.exit_code) == (findings, findings)
    leak = lab.scenarios[lab.labels.index("leak")]["spec"]
    assert leak["expect"] == [{"check": "noLeaks", "of": "web", "tolerance": {"fileDescriptors": 80}}]


def test_a_pool_that_every_stall_fills_is_examined_once_and_a_higher_level_again(tmp_path):
    def behave(spec):
        level = 80 if has_fault(spec, "pause", "web") else 40
        return replace(PASS, growths=[Growth("web", Resource.THREADS, 32, level)] if is_short(spec) else [])

    lab = Lab(tmp_path, behave)
    assert lab.search(make_shop(), 600).exit_code == 0
    assert lab.labels.count("leak") == 2


def test_under_an_audit_a_protected_workload_is_refused_because_it_is_protected():
    shop = replace(make_shop(is_created_per_run=True), protected=["database"])
    experiments = list_experiments(shop, replace(PASS, has_audit=True), allows_data_loss=False)
    (refusal,) = [
        experiment.refusal
        for experiment in experiments
        if (experiment.shape.name, experiment.target) == ("replace", "database")
    ]
    assert "--protect" in refusal


@pytest.mark.parametrize("has_audit", [True, False])
def test_an_audit_is_not_failed_by_replacing_a_pod_whose_data_goes_with_it(has_audit):
    control = replace(PASS, has_audit=has_audit)
    experiments = list_experiments(make_shop(is_created_per_run=True), control, allows_data_loss=False)
    refused = [(planned.shape.name, planned.target) for planned in experiments if planned.refusal]
    assert refused == list(product(("vanish", "replace"), ("database", "cache"))) * has_audit


def test_a_reproducer_lacks_the_other_default_bounds_that_its_run_broke(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit", "restarts") if spec["timeline"] else PASS)
    lab.search(make_shop(is_created_per_run=True, expect=[{"check": "audit"}]), 100)
    assert get_bounds(lab.scenarios[1]["spec"], "restarts")
    assert [entry["check"] for entry in lab.read_reproducer()["expect"]] == [
        "audit",
        "noFalseRejections",
        "workResumes",
        "errorsStop",
        "recovered",
    ]


@pytest.mark.slow
def test_failures_of_one_link_are_one_finding_but_a_rollout_and_a_kill_are_two(tmp_path):
    def behave(spec):
        is_front = has_fault(spec, "web", '"kill"') or has_fault(spec, "web", '"restart"')
        return fail("errorRate") if is_front or has_fault(spec, "NetworkPartition", "cache") else PASS

    findings = Lab(tmp_path, behave).search(make_shop(is_created_per_run=True), 900).findings
    assert [finding.title for finding in findings] == ["Kill web", "Roll out web", "Cut off web → cache"]


class BrokenPool:
    """A shop that stays broken after its connections to the database were reset, until it is restarted."""

    def __init__(self, obstacle=""):
        self.is_broken, self.obstacle = False, obstacle
        self.faults_while_broken = 0

    def behave(self, spec):
        self.faults_while_broken += self.is_broken and bool(spec["timeline"])
        self.is_broken |= has_fault(spec, "reset", "database")
        return fail("recovered" if spec["timeline"] else "errorRate") if self.is_broken else PASS

    def reset(self, names):
        assert names == ["web"], "only a caller can have a broken pool"
        self.is_broken = bool(self.obstacle)
        return self.obstacle


def test_lasting_damage_is_reset_and_health_is_proven_before_the_next_fault(tmp_path):
    shop = BrokenPool()
    lab = Lab(tmp_path, shop.behave, shop.reset)
    (finding,) = lab.search(make_shop(), 600).findings
    assert lab.labels[1:6] == ["reset", "health", "health", "baseline", "confirm"]
    assert (finding.failed, shop.faults_while_broken, shop.is_broken) == (3, 0, False)


@pytest.mark.parametrize(
    ("ready_after_s", "failing_checks", "checks", "stops"),
    [(None, 1, 2, False), (None, 2, 2, True), (5, 1, 1, True)],
)
def test_a_restarted_pod_without_a_readiness_probe_gets_a_second_check(
    tmp_path, ready_after_s, failing_checks, checks, stops
):
    shop, subject = BrokenPool(), make_shop()
    members = [replace(member, ready_after_s=ready_after_s) for member in subject.members]

    def behave(spec):
        is_starting = 3 < len(lab.labels) <= 3 + failing_checks
        return fail("errorRate", reasons=("refused",)) if is_starting else shop.behave(spec)

    lab = Lab(tmp_path, behave, shop.reset)
    results = lab.search(replace(subject, members=members), 400)
    following = [] if stops else ["baseline"]
    assert lab.labels[3 : 4 + checks] == ["health"] * checks + following
    assert bool(results.stopped) == stops


def test_damage_that_cannot_be_reset_stops_the_search_and_keeps_the_finding(tmp_path):
    shop = BrokenPool("nothing may be restarted")
    lab = Lab(tmp_path, shop.behave, shop.reset)
    results = lab.search(make_shop())
    assert lab.labels == ["control", "reset", "health"]
    assert_mentions(results.stopped, "stays damaged", "nothing may be restarted")
    assert results.exit_code == 1
    assert has_fault(lab.read_reproducer(), "reset")


@pytest.mark.slow
@pytest.mark.parametrize("allows_data_loss", [False, True])
def test_a_running_system_loses_data_only_with_the_option(tmp_path, allows_data_loss):
    store, shop = Lab(tmp_path), Lab(tmp_path)
    store.search(make_store(is_created_per_run=False), allows_data_loss=allows_data_loss)
    shop.search(make_shop(), allows_data_loss=allows_data_loss)
    assert (
        any(has_fault(scenario["spec"], "loseUnsynced") for scenario in store.scenarios) == allows_data_loss
    )
    assert (shop.get_outcome("replace", "cache") == "survived") == allows_data_loss


def test_a_protected_workload_is_neither_killed_nor_replaced_nor_reset():
    subject = replace(make_shop(), protected=["bank"])
    experiments = list_experiments(subject, WITH_BANK, allows_data_loss=False)
    assert [
        planned.shape.name for planned in experiments if planned.target == "bank" and not planned.refusal
    ] == [
        "longOutage",
        "pause",
    ]
    assert subject.plan_repair(subject.build_data_rule(), ())[0] == ["web"]


def test_the_pause_of_an_only_member_needs_few_operations_because_all_clients_wait(tmp_path):
    lab = Lab(tmp_path, lambda _: replace(PASS, members=1))
    lab.search(make_store(), 95)
    lowered = [
        label
        for label, run in zip(lab.labels, lab.scenarios, strict=True)
        if "minimumOperationsPerFault" in run["spec"]
    ]
    assert lowered == ["pause"]


@pytest.mark.slow
def test_pods_are_replaced_only_with_the_namespaces_consent(tmp_path):
    lab = Lab(tmp_path)
    lab.search(make_shop(may_replace=False))
    assert not any(has_fault(scenario["spec"], "PodFault") for scenario in lab.scenarios)


@pytest.mark.slow
def test_the_kubelets_backoff_is_not_held_against_a_running_system(tmp_path):
    lab = Lab(tmp_path)
    lab.search(make_shop(), 1000)
    allowed = []
    for scenario in lab.scenarios:
        spec = scenario["spec"]
        if any("kill" in fault and "database" in fault for fault in list_faults(spec)):
            allowed.append(int(get_bounds(spec, "recovered")[0]["atMost"][:-1]))
    assert len(allowed) == 4
    # The outages outlast their back-offs of 10 and 20 s. The last is a plain kill, with one of 40 s.
    assert [bound - RECOVERY_S for bound in allowed] == [1, 1, 6, 41]


def test_an_interruption_keeps_what_was_found(tmp_path):
    def behave(spec):
        if len(lab.labels) == 3:
            raise KeyboardInterrupt
        return fail(LOST) if spec["timeline"] else PASS

    lab = Lab(tmp_path, behave)
    with pytest.raises(KeyboardInterrupt):
        lab.search(make_store())
    (finding,) = json.loads((tmp_path / "find.json").read_text())["findings"]
    assert (finding["failed"], finding["runs"], finding["confirmedAfterS"]) == (1, 1, None)
    assert has_fault(lab.read_reproducer(), "isolate")


def test_a_reproducer_has_no_secret_of_its_manifest(tmp_path):
    subject = make_store()
    subject.source.written["spec"]["load"]["locustfile"] = {"env": {"DB_PASSWORD": "hunter2-hunter2"}}
    lab = Lab(tmp_path, lambda spec: fail("audit") if spec["timeline"] else PASS)
    lab.search(subject, 100)
    lab.output.print_summary()
    assert "hunter2" not in (tmp_path / "found-1.yaml").read_text()
    assert_mentions(lab.console.export_text(), "DB_PASSWORD", absent="hunter2")


def test_the_summary_and_junit_show_what_was_survived_failed_and_not_tested(tmp_path):
    def behave(spec):
        if has_fault(spec, "loseUnsynced"):
            return INCONCLUSIVE
        return fail(LOST) if has_fault(spec, "isolate", "leader") else PASS

    lab = Lab(tmp_path, behave)
    lab.search(make_store(), 190)
    lab.results.run_options = ["--client", "client.py"]
    lab.output.save()
    lab.output.print_summary()
    lab.output.write_junit()
    text = lab.console.export_text()
    rows = [line.split() for line in text.splitlines()]
    for row in (["partition", "✘", "1", "✔"], ["killAndRestart", "✔", "·"], ["powerFailure", "?"]):
        assert row in rows, text
    assert_mentions(text, "too few requests", "--budget", "Failed 2 of 2", "found-1.yaml --client client.py")
    suite = ElementTree.parse(tmp_path / "junit.xml").getroot()[0]
    assert (suite.get("failures"), suite.get("errors")) == ("2", "0")
    assert len(suite.findall("testcase/skipped")) == int(suite.get("skipped")) > 0


def test_the_search_goes_on_with_a_load_that_avoids_a_rate_limit(tmp_path):
    limited = replace(fail("errorRate"), rate_limited={"GET /jars"})
    reduced = replace(make_shop(warmUp={"duration": "7s"}), left_out_operations=["GET /jars"])
    lab = Lab(tmp_path, lambda _: limited)
    assert "did not pass" in lab.search(make_shop(), 60).stopped
    lab = Lab(tmp_path, lambda _: replace(PASS, traffic=SHOP_TRAFFIC) if lab.labels[1:] else limited)
    results = lab.search(make_shop(), 120, reduce_load=lambda _: reduced)
    assert lab.scenarios[1]["spec"]["warmUp"] == {"duration": "7s"}
    assert not results.stopped
    assert results.elapsed_s == lab.now - 10
    assert_mentions("\n".join(results.notes), "might reach bank: GET /jars")
