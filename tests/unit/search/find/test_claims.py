"""`faultlab find` claims only what it measured: what is unknown is neither good nor bad."""

import json
from collections import Counter
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from faultlab.contract.run import CheckRecord
from faultlab_operator.runs.resource_usage import Resource
from faultlab_search.find.observations import Growth, Traffic, Violation
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.repairs import MAX_HEALTH_CHECKS
from faultlab_search.find.report import render_report

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.search.find.fakes import (
    INCONCLUSIVE,
    PASS,
    SHOP_TRAFFIC,
    Lab,
    fail,
    has_fault,
    make_shop,
    make_store,
)

BUSY = replace(INCONCLUSIVE, doubts=["machineBusy"], has_recovered=False)
DOWN = replace(INCONCLUSIVE, doubts=["notStarted"], has_recovered=False, is_down=True)
OWN_ERRORS = {"check": "errorRate", "during": "fault", "atMost": "0.05"}


def leave_health_open(spec):
    return BUSY if has_fault(spec, "reset", "database") else PASS


def search_with_health_checks(folder, checks, behave=leave_health_open):
    """Searches a shop whose first health checks end as given. Returns the lab, and what was restarted."""
    checks, restarted = list(checks), []
    lab = Lab(
        folder,
        lambda spec: checks.pop(0) if checks and lab.labels[-1] == "health" else behave(spec),
        lambda names: restarted.extend(names) or "",
    )
    lab.search(make_shop(), 130)
    return lab, restarted


def summarize(lab):
    """Returns the search's summary, and the messages of its red test cases."""
    lab.console.export_text()
    lab.output.save()
    lab.output.print_summary()
    return lab.console.export_text(), read_red_cases(lab)


def read_red_cases(lab):
    cases = ElementTree.parse(lab.folder / "junit.xml").findall("*/testcase/*")
    return "\n".join(case.get("message") for case in cases if case.tag in ("failure", "error"))


@pytest.mark.parametrize("checks", [[BUSY], [BUSY, BUSY], [DOWN], [DOWN, BUSY]])
def test_an_inconclusive_health_check_is_repeated_and_causes_no_restart_and_no_finding(tmp_path, checks):
    runs = iter([PASS, BUSY])
    lab, restarted = search_with_health_checks(tmp_path, checks, lambda _: next(runs, PASS))
    assert lab.labels[2 : 4 + len(checks)] == ["health"] * (len(checks) + 1) + ["reset"]
    assert (restarted, lab.results.exit_code) == ([], 0)
    assert lab.get_outcome("reset", "web → database") == "survived", (
        "a link's first fault is repeated at once"
    )


def test_health_that_stays_unknown_stops_the_search_without_a_finding(tmp_path):
    lab, restarted = search_with_health_checks(tmp_path, [BUSY] * MAX_HEALTH_CHECKS)
    assert lab.labels == ["control", "reset", *["health"] * MAX_HEALTH_CHECKS]
    assert (restarted, lab.results.exit_code, lab.results.state) == ([], 2, "stopped")
    assert not lab.results.findings


def test_a_system_that_is_seen_down_twice_is_restarted_and_its_fault_is_suspect(tmp_path):
    lab, restarted = search_with_health_checks(tmp_path, [DOWN, DOWN])
    assert (restarted, lab.results.findings, lab.results.exit_code) == (["web"], [], 2)
    assert_mentions(lab.results.experiments[0].suspicion, "damaged")


@pytest.mark.parametrize(
    ("suspect", "fact"),
    [
        (fail("recovered"), "recovered broke"),
        (replace(PASS, growths=[Growth("web", Resource.THREADS, 40)]), "leak"),
        (replace(BUSY, undecided_checks=["p99 during after"]), "p99 during after"),
        (replace(INCONCLUSIVE, doubts=["podCrashed"]), "did not work"),
    ],
)
def test_a_suspected_failure_that_no_time_was_left_for_gives_2(tmp_path, suspect, fact):
    lab = Lab(tmp_path, lambda _: suspect if len(lab.labels) == 3 else PASS)
    results = lab.search(make_shop(is_created_per_run=True), 55)
    assert (results.findings, results.doubt, results.exit_code) == ([], "suspicion", 2)
    for text in summarize(lab):
        assert_mentions(text, fact)


def test_a_later_pass_clears_a_suspicion(tmp_path):
    lab = Lab(tmp_path, lambda _: replace(BUSY, undecided_checks=["p99"]) if len(lab.labels) == 2 else PASS)
    assert lab.search(make_store(), 500).exit_code == 0


ALL_BUSY = replace(PASS, called_by_unknown=["bank"])
STARVED = CheckRecord("amplification", "unknown", 0, 0, check="amplification")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("budget_s", "control", "paused", "doubt"),
    [
        (None, ALL_BUSY, PASS, None),
        (None, ALL_BUSY, replace(INCONCLUSIVE, doubts=["idleTarget"]), None),
        (None, ALL_BUSY, replace(INCONCLUSIVE, doubts=["notInjected"], lacks_workers=True), None),
        (50, ALL_BUSY, PASS, "incomplete"),
        (None, ALL_BUSY, INCONCLUSIVE, "incomplete"),
        (None, ALL_BUSY, replace(INCONCLUSIVE, doubts=["notInjected"]), "incomplete"),
        (None, ALL_BUSY, replace(INCONCLUSIVE, doubts=["writesNotFollowed"]), "incomplete"),
        (None, ALL_BUSY, replace(INCONCLUSIVE, open_checks=[STARVED]), "incomplete"),
        (None, PASS, PASS, "incomplete"),
        (None, replace(ALL_BUSY, withheld_logs="noConsent"), PASS, "droppedCheck"),
    ],
)
def test_a_gap_gives_2_in_every_output_unless_it_is_accepted(tmp_path, budget_s, control, paused, doubt):
    """The faults that need permission are never tried here, and do not count."""
    lab = Lab(tmp_path, lambda spec: paused if has_fault(spec, "pause", "web") else control)
    results = lab.search(make_shop(may_replace=False), budget_s)
    assert not all(result.permitted for result in results.experiments)
    assert results.exit_code == 0
    results.requires_complete = True
    assert (results.doubt, results.exit_code) == (doubt, 2 if doubt else 0)
    summary, red_cases = summarize(lab)
    last_line = summary.splitlines()[-1]
    assert last_line.startswith("Covered ") == (doubt == "incomplete" and control is ALL_BUSY)
    assert ("no fault reached bank" in last_line) == (control is PASS)
    assert ("Found nothing" in summary, "--no-require-complete" in summary) == (not doubt, bool(doubt))
    assert bool(red_cases) == bool(doubt)
    assert f"<title>{'Inconclusive' if doubt else 'Pass'}:" in render_report(results)


@pytest.mark.slow
@pytest.mark.parametrize("subject", [make_shop(), make_store(is_created_per_run=False)])
def test_without_a_budget_each_permitted_fault_runs_once_despite_the_kubelets_backoff(tmp_path, subject):
    lab = Lab(tmp_path, restarts=Counter(store=9, database=9))
    results = lab.search(subject, None, allows_data_loss=True)
    assert (results.state, results.is_complete) == ("finished", True)
    assert sum(bool(scenario["spec"]["timeline"]) for scenario in lab.scenarios) == len(results.singles)
    assert_mentions(lab.console.export_text(), f"{len(results.singles)} faults", "minutes", absent="left")


@pytest.mark.parametrize("last_run", [1, 3])
def test_a_killed_search_is_recorded_as_unfinished(tmp_path, last_run):
    def behave(_):
        if len(lab.labels) == last_run:
            raise SystemExit
        return PASS

    lab = Lab(tmp_path, behave)
    with pytest.raises(SystemExit):
        lab.search(make_store())
    stored = json.loads((tmp_path / "find.json").read_text())
    assert stored["state"] == "unfinished"
    assert_mentions(read_red_cases(lab), "unfinished")


def test_a_broken_bound_of_the_users_is_reported_beside_a_worse_violation(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("restarts", "errorRate") if spec["timeline"] else PASS)
    (finding,) = lab.search(make_shop(is_created_per_run=True, expect=[OWN_ERRORS]), 100).findings
    assert finding.checks == ["restarts", "errorRate"]
    assert OWN_ERRORS in lab.read_reproducer()["expect"]
    for text in summarize(lab):
        assert_mentions(text, "restarts broke", "errorRate broke")


def test_each_bound_of_the_users_gets_a_finding_although_the_worst_violation_is_known(tmp_path):
    def behave(spec):
        crash, period = fail("restarts"), "fault" if has_fault(spec, "reset") else "after"
        errors = Violation("errorRate", None, f"errors {period}", False, f"errorRate during {period}")
        is_hit = has_fault(spec, "database")
        return replace(crash, violations=[*crash.violations, errors]) if is_hit else PASS

    lab = Lab(tmp_path, behave)
    subject = make_shop(is_created_per_run=True, expect=[OWN_ERRORS, OWN_ERRORS | {"during": "after"}])
    findings = lab.search(subject, 150).findings
    assert [[found.message, *found.other_messages] for found in findings] == [
        ["restarts broke", "errors fault"],
        ["errors after"],
    ]


def test_a_bound_of_the_users_that_shrinking_loses_gets_a_reproducer_of_its_own(tmp_path):
    def behave(spec):
        broken = ["restarts"] * has_fault(spec, "m-0") + ["errorRate"] * has_fault(spec, "m-1")
        return fail(*broken) if broken else PASS

    pauses = [{"target": {"members": [name]}, "action": "pause", "duration": "1s"} for name in ("m-0", "m-1")]
    timeline = [{"at": "1s", "fault": {"kind": "ProcessFault", "spec": spec}} for spec in pauses]
    lab = Lab(tmp_path, behave)
    findings = lab.search(make_store(timeline=timeline, expect=[OWN_ERRORS]), 170).findings
    assert [(found.check, found.faults) for found in findings] == [("restarts", 1), ("errorRate", 1)]
    assert has_fault(lab.read_reproducer(2), "m-1")


def test_each_failing_caller_of_a_database_gets_a_finding(tmp_path):
    def behave(spec):
        if has_fault(spec, "database") and not has_fault(spec, "PodFault"):
            return fail("restarts")
        return replace(PASS, traffic=[SHOP_TRAFFIC[0], Traffic("bank", "database", 5432, 100)])

    lab = Lab(tmp_path, behave)
    findings = lab.search(make_shop(is_created_per_run=True), 700).findings
    assert lab.get_outcome("kill", "database") == "failed"
    assert [finding.title.partition(" of ")[2] for finding in findings] == [
        "web → database",
        "bank → database",
    ]
    assert has_fault(lab.read_reproducer(2), "bank")


def test_a_workload_that_is_called_through_a_gateway_is_tested(tmp_path):
    control, subject = replace(PASS, called_by_unknown=["web", "bank"]), make_shop(is_created_per_run=True)
    experiments = list_experiments(subject, control, allows_data_loss=False)
    shapes = {(planned.shape.name, planned.target) for planned in experiments}
    assert {("kill", "bank"), ("pause", "bank"), ("rollout", "bank"), ("replace", "bank")} <= shapes
    assert ("replace", "web") not in shapes
    notes = Lab(tmp_path, lambda _: control).search(subject, 15).notes
    assert_mentions(find_mention(notes, "bank"), "unknown caller", absent="web")
    assert not any("no work" in note for note in notes)


def test_a_generated_load_that_reaches_no_store_of_a_copy_stops_the_search_before_any_fault(tmp_path):
    copy = replace(make_shop(), is_copy=True, has_generated_load=True, left_out_operations=["POST /orders"])
    lab = Lab(tmp_path, lambda _: replace(PASS, traffic=[], per_second=4))
    results = lab.search(copy, chooses_users=True)
    assert (lab.labels, results.exit_code) == (["control"], 2)
    assert_mentions(results.stopped, "no store", "database", "cache", "--locustfile", absent="bank")
    assert find_mention(results.notes, "POST /orders")


@pytest.mark.parametrize(
    ("subject_fields", "observed"),
    [
        ({"is_copy": False}, {}),
        ({"has_generated_load": False}, {}),
        ({}, {"has_audit": True}),
        ({}, {"traffic": [Traffic("web", "bank", 8080, 100)]}),
        ({}, {"traffic": None}),
    ],
)
def test_idle_stores_stop_no_search_that_has_something_else_to_test(tmp_path, subject_fields, observed):
    subject = replace(make_shop(), **{"is_copy": True, "has_generated_load": True} | subject_fields)
    results = Lab(tmp_path, lambda _: replace(PASS, **{"traffic": []} | observed)).search(subject, 60)
    assert (results.stopped, results.exit_code) == ("", 0)
