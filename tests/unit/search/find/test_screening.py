"""`faultlab find` screens in short runs, confirms in full ones, and spends its budget on what is unknown."""

from collections import Counter
from dataclasses import replace

import pytest

from faultlab_operator.runs.resource_usage import Resource
from faultlab_search.find.observations import Errors, Growth, Traffic
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.service_shapes import SERVICE_SHAPES
from faultlab_search.find.timelines import get_length_s

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.search.find.fakes import (
    INCONCLUSIVE,
    PASS,
    SHOP_TRAFFIC,
    Lab,
    fail,
    get_bounds,
    has_fault,
    is_short,
    make_shop,
    make_store,
)

CHAIN = replace(
    PASS, traffic=[*SHOP_TRAFFIC, Traffic("web", "bank", 8080, 9), Traffic("bank", "cache", 6379, 1)]
)
STUCK = fail("recovered", ends_failing=True)


def resets_database(spec):
    return has_fault(spec, "reset", "idle", "database")


def get_spec(lab, label):
    return lab.scenarios[lab.labels.index(label)]["spec"]


def test_every_link_and_workload_gets_its_best_fault_first_and_proven_shapes_come_before_rare_ones():
    experiments = list_experiments(make_shop(), CHAIN, allows_data_loss=True)
    targets = {experiment.target for experiment in experiments}
    shapes = [experiment.shape.name for experiment in experiments]
    assert {experiment.target for experiment in experiments[: len(targets)]} == targets
    assert set(shapes[: len(targets)]) == {"fail", "reset", "kill"}
    before_clock = shapes[: shapes.index("clock")]
    proven = {shape.name for shape in SERVICE_SHAPES if shape.found}
    assert proven - set(before_clock) == {"killWithBacklog"}, "the shop has no broker"
    assert 2 <= before_clock.count("partition") < shapes.count("partition")


def test_a_workload_that_may_not_be_killed_gets_another_fault_before_any_rare_one():
    experiments = list_experiments(replace(make_shop(), protected=["bank"]), CHAIN, allows_data_loss=False)
    first_rare = next(index for index, experiment in enumerate(experiments) if not experiment.shape.found)
    assert {"bank", "cache"} <= {experiment.target for experiment in experiments[:first_rare]}


def test_a_suspect_is_shown_and_confirmed_in_full_before_the_next_fault(tmp_path):
    crash = fail("restarts", lead="web: terminating connection", exception="KeyError at load.py:7")
    lab = Lab(tmp_path, lambda spec: crash if resets_database(spec) else PASS)
    results = lab.search(make_shop(), 160)
    assert not results.is_complete
    assert lab.labels[:6] == ["control", "reset", "health", "baseline", "confirm", "health"]
    short, full = get_spec(lab, "reset"), lab.read_reproducer()
    assert (is_short(short), get_length_s(short["timeline"])) == (True, 5)
    assert (is_short(full), get_length_s(full["timeline"]), "warmUp" in full) == (False, 9, False)
    progress = lab.console.export_text()
    assert progress.index("Suspected: restarts broke") < progress.index("Cut off")
    lab.output.print_summary()
    assert_mentions(
        lab.console.export_text(), "did not kill it", "terminating connection", "load.py:7", "liveness probe"
    )


@pytest.mark.parametrize("traffic", [SHOP_TRAFFIC, None])
def test_the_idle_period_is_skipped_only_if_the_run_without_faults_measured_the_links(tmp_path, traffic):
    lab = Lab(tmp_path, lambda _: replace(PASS, traffic=traffic))
    lab.search(make_shop(), 150)
    control, first_fault = (scenario["spec"] for scenario in lab.scenarios[:2])
    assert "warmUp" not in control
    assert ("skipIdlePeriod" in first_fault["warmUp"]) == (traffic is not None)


def test_a_short_run_that_compares_numbers_of_calls_keeps_its_whole_baseline(tmp_path):
    lab = Lab(tmp_path, lambda _: CHAIN)
    lab.search(make_shop(), 600)
    warm_ups = [get_spec(lab, shape)["warmUp"]["duration"] for shape in ("fail", "rateLimit", "reset")]
    assert warm_ups == ["5s", "5s", "1s"]


def test_a_failure_that_no_full_run_repeats_is_neither_a_finding_nor_survived(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("restarts") if resets_database(spec) and is_short(spec) else PASS)
    results = lab.search(make_shop(), 500)
    assert (lab.labels.count("confirm"), results.findings, results.doubt) == (2, [], "suspicion")


@pytest.mark.slow
@pytest.mark.parametrize(
    "symptom",
    [fail("restarts"), fail("audit"), replace(INCONCLUSIVE, errors_before=Errors(20, Counter(rejected=20)))],
)
def test_damage_that_appears_in_the_next_run_is_traced_to_its_fault(tmp_path, symptom):
    def behave(spec):
        previous = lab.scenarios[-2]["spec"] if len(lab.scenarios) > 1 else spec
        if resets_database(previous) and is_short(previous):
            return symptom
        return fail(*symptom.proofs, "restarts") if resets_database(spec) and not is_short(spec) else PASS

    lab = Lab(tmp_path, behave)
    (finding,) = lab.search(make_shop(), 600).findings
    assert finding.title == "Reset the connections of web → database"
    assert lab.get_outcome("partition", "web → database") == "survived"
    assert lab.labels.index("baseline") < len(lab.results.singles), "it needs no second pass"


def test_damage_after_the_last_short_run_is_repaired_and_suspected(tmp_path):
    restarted = []
    lab = Lab(
        tmp_path,
        lambda _: fail("errorRate") if lab.labels[-1] == "health" and not restarted else PASS,
        lambda names: restarted.extend(names) or "",
    )
    assert (lab.search(make_shop(), 40).doubt, restarted) == ("suspicion", ["web"])


def test_survived_faults_get_their_full_length_before_any_pair(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit") if has_fault(spec, "oneWay", "cache", '"8s"') else PASS)
    (finding,) = lab.search(make_shop(), 750).findings
    assert finding.title == "Lose the responses of web → cache"


@pytest.mark.slow
def test_giving_up_and_not_retrying_at_the_start_are_two_findings_unless_a_mild_fault_explains_them(tmp_path):
    def search(*words):
        lab = Lab(
            tmp_path, lambda spec: STUCK if any(has_fault(spec, "database", word) for word in words) else PASS
        )
        return [finding.remedy for finding in lab.search(make_shop(), 500).findings]

    remedies = search('"all"')
    assert [find_mention(remedies, "first connection"), find_mention(remedies, "attempts")] == remedies
    assert len(search('"all"', "reset")) == 1


def test_a_spike_that_would_use_up_the_cpu_gets_no_bound_on_latency(tmp_path):
    lab = Lab(tmp_path, lambda _: replace(PASS, unaffected_endpoints=["GET /"], cpu_share=0.3))
    lab.search(make_shop(is_created_per_run=True), 1000)
    assert get_bounds(get_spec(lab, "slow"), "latencyMs")
    assert not get_bounds(get_spec(lab, "slowSpike"), "latencyMs")


def test_an_endpoint_that_needs_no_dependency_must_stay_fast_also_under_a_spike(tmp_path):
    lab = Lab(tmp_path, lambda _: replace(PASS, unaffected_endpoints=["GET /"]))
    lab.search(make_shop(), 250)
    for label, multipliers in (("slow", []), ("slowSpike", [1, 3, 1])):
        spec = get_spec(lab, label)
        assert [bound["endpoint"] for bound in get_bounds(spec, "latencyMs")] == ["GET /"]
        assert [step["times"] for step in spec["load"].get("shape", {}).get("steps", ())] == multipliers


@pytest.mark.parametrize(
    ("replicas", "recreates", "bounded", "advice"),
    [
        (2, False, ["rollout", "kill"], []),
        (1, False, ["rollout"], ["one replica"]),
        (2, True, ["kill"], ["Recreate"]),
    ],
)
def test_an_outage_that_the_manifest_shows_is_advice(tmp_path, replicas, recreates, bounded, advice):
    subject, lab = make_shop(), Lab(tmp_path)
    for member in subject.members:
        vars(member).update(replicas=replicas, recreates=recreates)
    results = lab.search(subject, 200)
    assert [
        shape for shape in ("rollout", "kill") if get_bounds(get_spec(lab, shape), "errorRate")
    ] == bounded
    assert get_bounds(get_spec(lab, "kill"), "recovered")
    assert results.advice == [find_mention(results.advice, word) for word in advice]


@pytest.mark.parametrize(
    ("per_second", "chooses", "capacity", "users"),
    [(10, True, 99, 40), (1, True, 99, 50), (30, True, 99, None), (1, False, 99, None), (1, True, 30, None)],
)
def test_a_thin_load_gets_more_users_if_the_system_carries_them(
    tmp_path, per_second, chooses, capacity, users
):
    thin = replace(PASS, per_second=per_second)
    lab = Lab(tmp_path, lambda spec: fail("errorRate") if spec["load"].get("users", 0) > capacity else thin)
    assert lab.search(make_shop(), 60, chooses_users=chooses).exit_code == 0
    assert get_spec(lab, "reset")["load"].get("users") == users


@pytest.mark.parametrize(
    ("is_generated", "cpu_share", "users"), [(True, 0.6, 10), (True, 0.2, None), (False, 0.6, None)]
)
def test_a_generated_load_that_leaves_no_room_for_a_backlog_gets_fewer_users(
    tmp_path, is_generated, cpu_share, users
):
    lab = Lab(tmp_path, lambda _: replace(PASS, per_second=40, cpu_share=cpu_share))
    lab.search(replace(make_shop(), has_generated_load=is_generated), 60, chooses_users=True)
    assert get_spec(lab, "reset")["load"].get("users") == users


@pytest.mark.parametrize(("failover_s", "duration"), [(0.5, "4s"), (5, "11s"), (20, "25s"), (None, "25s")])
def test_a_stores_faults_outlast_its_measured_failover(tmp_path, failover_s, duration):
    lab = Lab(tmp_path, lambda _: replace(PASS, failover_s=failover_s))
    lab.search(make_store(), 250)
    assert get_spec(lab, "pause")["timeline"][0]["fault"]["spec"]["duration"] == duration


def test_a_run_that_would_outlast_the_budget_is_abandoned_and_the_system_checked(tmp_path):
    lab = Lab(tmp_path, delay_s=lambda spec: 500 * has_fault(spec, "isolate"))
    results = lab.search(replace(make_shop(), disposable=["web"]), 100)
    assert (lab.labels[-2:], lab.now <= 100, results.state) == (["partition", "health"], True, "finished")
    assert lab.get_outcome("partition", "web → database") == "notTried"


@pytest.mark.parametrize("gets_ready", [True, False])
def test_a_caller_is_restarted_only_after_its_dependencies_are_ready(tmp_path, gets_ready):
    steps = []
    lab = Lab(
        tmp_path,
        lambda _: STUCK if len(lab.labels) == 2 else CHAIN,
        lambda names: steps.append(("restart", *names)) or "",
        await_ready=lambda names: steps.append(("wait", *names)) or gets_ready,
    )
    lab.search(make_shop(), 50)
    expected = [
        ("wait", "cache"),
        ("restart", "bank"),
        ("wait", "bank", "cache", "database"),
        ("restart", "web"),
    ]
    assert steps == (expected if gets_ready else expected[:1])


@pytest.mark.parametrize("run", ["more users", "health"])
def test_lost_data_is_a_finding_also_in_a_run_without_faults(tmp_path, run):
    def behave(spec):
        is_first_check = lab.labels[-1] == "health" and lab.labels.count("health") == 1
        loses_data = is_first_check if run == "health" else "users" in spec["load"]
        return fail("audit") if loses_data else replace(PASS, per_second=1)

    lab = Lab(tmp_path, behave)
    assert [finding.check for finding in lab.search(make_shop(), 60, chooses_users=True).findings] == [
        "audit"
    ]


def test_another_failure_of_the_fault_before_does_not_explain_lost_data(tmp_path):
    def behave(_):
        if len(lab.labels) == 3:
            return fail("audit")
        return fail("amplification") if lab.labels[-1] == "trace" else PASS

    lab = Lab(tmp_path, behave)
    (finding,) = lab.search(make_shop(), 400).findings
    assert (finding.check, finding.title) == ("audit", lab.scenarios[2]["spec"]["title"])


def test_a_broken_bound_in_an_inconclusive_full_run_takes_the_tick_back(tmp_path):
    undecided = replace(INCONCLUSIVE, undecided_checks=["recovered"])
    lab = Lab(tmp_path, lambda spec: undecided if resets_database(spec) and not is_short(spec) else PASS)
    assert lab.search(make_shop(), 400).doubt == "suspicion"


def test_a_bound_of_the_users_on_the_time_after_a_fault_begins_promptly(tmp_path):
    lab = Lab(tmp_path)
    lab.search(make_shop(expect=[{"check": "errorRate", "during": "after", "atMost": "0.05"}]), 50)
    assert get_bounds(get_spec(lab, "reset"), "recovered") == [{"check": "recovered", "atMost": "10s"}]


def test_damage_after_an_abandoned_run_is_suspected(tmp_path):
    lab = Lab(
        tmp_path,
        lambda _: fail("errorRate") if lab.labels[-2:] == ["loseResponse", "health"] else PASS,
        delay_s=lambda spec: 500 * has_fault(spec, "oneWay"),
    )
    results = lab.search(make_shop(), 100)
    assert [result.shape for result in results.experiments if result.suspicion] == [
        "partition",
        "loseResponse",
    ]


def test_lost_data_stays_a_finding_if_its_full_run_fails_another_check(tmp_path):
    def behave(spec):
        if not has_fault(spec, "oneWay", "database"):
            return PASS
        return fail("audit" if is_short(spec) else "restarts")

    findings = Lab(tmp_path, behave).search(make_shop(), 250).findings
    assert [finding.check for finding in findings] == ["restarts", "audit"]


@pytest.mark.parametrize(("is_generated", "findings"), [(False, 1), (True, 0)])
def test_only_the_users_own_audit_is_a_finding_without_faults(tmp_path, is_generated, findings):
    subject = replace(make_shop(), has_generated_load=is_generated)
    results = Lab(tmp_path, lambda _: fail("audit")).search(subject, 100)
    assert (len(results.findings), results.exit_code) == (findings, 2 - findings)


def test_a_growth_is_decided_at_once_so_that_it_is_no_suspicion_at_the_end(tmp_path):
    grown = replace(PASS, growths=[Growth("web", Resource.THREADS, 40)])
    lab = Lab(tmp_path, lambda spec: grown if resets_database(spec) and is_short(spec) else PASS)
    assert lab.search(make_shop(), 150).exit_code == 0
    assert lab.labels[:4] == ["control", "reset", "leak", "reset"]


def test_a_fault_that_was_refused_needs_no_health_check(tmp_path):
    refused = replace(INCONCLUSIVE, doubts=["notInjected"], has_recovered=False)
    lab = Lab(tmp_path, lambda spec: refused if resets_database(spec) else PASS)
    lab.search(make_shop(), 100)
    assert lab.labels[:5] == ["control", "reset", "reset", "reset", "kill"]


@pytest.mark.slow
@pytest.mark.parametrize("budget_s", range(200, 260, 10))
def test_a_system_that_needed_a_restart_gets_no_fault_without_the_time_to_recover(tmp_path, budget_s):
    def needs_long_to_recover(spec):
        return bool(spec["timeline"]) and is_short(spec)

    lab = Lab(
        tmp_path,
        lambda spec: STUCK if resets_database(spec) else PASS,
        delay_s=lambda spec: 30 * needs_long_to_recover(spec),
    )
    lab.search(make_shop(), budget_s)
    assert "Abandoned" not in lab.console.export_text()


def test_a_second_link_fails_fast_before_the_first_does_so_again():
    control = replace(PASS, traffic=[Traffic("web", "bank", 8080, 9), Traffic("web", "cache", 6379, 1)])
    first, second, *_ = list_experiments(make_shop(), control, allows_data_loss=True)
    assert (first.target, second.shape.name, second.target) == ("web → bank", "reset", "web → cache")


@pytest.mark.slow
def test_lost_sessions_are_explained_as_such_and_cause_no_restart(tmp_path):
    logged_out, restarts = replace(STUCK, ends_logged_out=True), []
    lab = Lab(
        tmp_path,
        lambda spec: logged_out if has_fault(spec, "kill", "database") else PASS,
        lambda names: restarts.append(names) or "",
    )
    findings = lab.search(make_shop(), 900).findings
    assert findings
    assert all("log in again" in finding.remedy for finding in findings)
    assert restarts == []
