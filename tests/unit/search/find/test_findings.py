"""One cause is one finding, with its simplest reproducer and an honest count of its runs."""

from dataclasses import replace

import pytest

from faultlab.contract.run import CheckRecord
from faultlab_search.find.observations import Violation
from faultlab_search.find.summary import describe_totals

from tests.support.sentences import assert_mentions
from tests.unit.search.find.fakes import (
    INCONCLUSIVE,
    PASS,
    Lab,
    fail,
    get_bounds,
    has_fault,
    is_short,
    make_shop,
)

HEALTH = "GET /health"
STARVED = replace(
    INCONCLUSIVE,
    open_checks=[CheckRecord(f"errorRate of {HEALTH}", "unknown", 2, 0, check="errorRate", part=HEALTH)],
)
INDEPENDENT = replace(PASS, unaffected_endpoints=[HEALTH, "GET /"])


def kills_database(spec):
    return has_fault(spec, '"kill"', "database")


def test_a_database_that_loses_writes_is_one_finding_with_a_plain_kill(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit") if kills_database(spec) else PASS)
    (finding,) = lab.search(make_shop(), 900).findings
    assert finding.title == "Kill database"
    assert lab.get_outcome("coldStart", "web → database") == "failed"


def test_a_mild_fault_that_fails_later_replaces_the_outage_in_the_reproducer(tmp_path):
    def behave(spec):
        is_hit = has_fault(spec, '"40s"', "database") or has_fault(spec, "pause", "database")
        return fail("recovered") if is_hit else PASS

    lab = Lab(tmp_path, behave)
    (finding,) = lab.search(make_shop(is_created_per_run=True), 900).findings
    assert lab.labels.index("longOutage") < lab.labels.index("pause")
    assert (finding.title, has_fault(lab.read_reproducer(), "pause")) == ("Pause database", True)
    assert (finding.failed, finding.runs) == (3, 3)


def test_the_full_runs_that_passed_count_against_data_that_a_short_run_lost(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit") if kills_database(spec) and is_short(spec) else PASS)
    (finding,) = lab.search(make_shop(is_created_per_run=True), 250).findings
    assert (finding.failed, finding.runs) == (1, 3)


@pytest.mark.parametrize("is_own", [False, True])
def test_a_starved_check_leaves_a_run_inconclusive_only_if_the_user_wrote_it(tmp_path, is_own):
    own = [{"check": "errorRate", "during": "fault", "endpoint": HEALTH, "atMost": "0"}] * is_own
    lab = Lab(tmp_path, lambda spec: STARVED if has_fault(spec, "oneWay", "database") else INDEPENDENT)
    lab.search(make_shop(expect=own), 300)
    lab.output.print_summary()
    assert lab.get_outcome("loseResponse", "web → database") == ("inconclusive" if is_own else "survived")
    text = lab.console.export_text()
    assert (["loseResponse", "✔?"] in [line.split()[:2] for line in text.splitlines()]) != is_own
    if not is_own:
        assert_mentions(text, f"could not decide errorRate of {HEALTH}")
        assert_mentions(text.splitlines()[-1], "stayed open")


@pytest.mark.parametrize(
    ("violation", "kept"),
    [
        (Violation("audit", None, "lost", True), []),
        (Violation("errorRate", "GET /", "hung", False), ["GET /"]),
    ],
)
def test_a_reproducer_keeps_no_check_that_can_starve_besides_its_own(tmp_path, violation, kept):
    failed = replace(fail(), violations=[violation])
    lab = Lab(tmp_path, lambda spec: failed if has_fault(spec, "oneWay", "database") else INDEPENDENT)
    lab.search(make_shop(), 300)
    assert len(get_bounds(lab.scenarios[lab.labels.index("loseResponse")]["spec"], "errorRate")) == 2
    assert [bound["endpoint"] for bound in get_bounds(lab.read_reproducer(), "errorRate")] == kept


def test_a_starved_repeat_says_nothing_about_the_check_that_the_reproducer_exists_for(tmp_path):
    def behave(spec):
        if lab.labels[-1] == "confirm-1":
            return STARVED
        hung = replace(fail(), violations=[Violation("errorRate", HEALTH, "hung", False)])
        return hung if has_fault(spec, "oneWay", "database") else INDEPENDENT

    lab = Lab(tmp_path, behave)
    (finding,) = lab.search(make_shop(), 900).findings
    assert (finding.failed, finding.runs, "confirm-1" in lab.labels) == (2, 2, True)


def test_the_last_line_counts_the_suspects_beside_a_finding(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit") if kills_database(spec) else PASS)
    results = lab.search(make_shop(), 500)
    assert "suspect" not in describe_totals(results)
    results.experiments[0].suspicion = "a short run failed"
    assert_mentions(describe_totals(results), "Found 1 failure", "1 further suspect")


def test_a_stalled_worker_is_one_finding_whichever_check_shows_it_and_lost_writes_are_another(tmp_path):
    unsettled = Violation("audit", None, "never settled", True, is_unsettled=True)

    def behave(spec):
        if has_fault(spec, "pause", "database"):
            return fail("audit")
        if kills_database(spec):
            return replace(fail(), violations=[unsettled, *fail("workResumes").violations])
        return fail("errorsStop") if has_fault(spec, "oneWay", "database") else PASS

    findings = Lab(tmp_path, behave).search(make_shop(is_created_per_run=True), 900).findings
    assert [finding.title for finding in findings] == ["Kill database", "Pause database"]
