"""A finding blames only a fault that causes it, and lasting damage never becomes the next run's baseline."""

from collections import Counter
from dataclasses import replace
from itertools import cycle

import pytest

from faultlab_cli.validation.destination import Destination
from faultlab_operator.resources.duration import Duration
from faultlab_search.find.observations import Errors, Violation
from faultlab_search.find.timelines import get_length_s

from tests.support.sentences import assert_mentions, find_mention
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


def count(failed, requests, status=404):
    return Errors(requests, +Counter({f"status {status}": failed}))


def reject(check, errors):
    """Returns a run that these failed requests have made fail the check."""
    violation = Violation(check, None, errors.describe(), False, errors=errors)
    return replace(fail(), violations=[violation], errors=errors, has_recovered=True)


def is_hit(spec):
    return has_fault(spec, "reset", "database")


def test_a_failure_is_confirmed_only_by_the_same_check(tmp_path):
    def search(*checks):
        runs = cycle(checks)
        lab = Lab(tmp_path, lambda spec: fail(next(runs)) if has_fault(spec, "idle", "database") else PASS)
        return lab.search(make_shop(is_created_per_run=True), 300)

    results = search("errorRate", "recovered", "noFalseRejections")
    assert (results.findings, results.doubt) == ([], "suspicion")
    assert [found.check for found in search("errorRate", "recovered", "recovered").findings] == ["recovered"]


@pytest.mark.slow
def test_the_run_without_the_fault_is_as_long_as_the_failed_one_and_has_its_lasting_checks(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("errorsStop", load_s=75) if is_hit(spec) else PASS)
    assert len(lab.search(make_shop(), 400).findings) == 1
    baseline = lab.scenarios[lab.labels.index("baseline")]
    assert (baseline["spec"]["timeline"], baseline["spec"]["settle"]) == ([], "75s")
    assert get_bounds(baseline["spec"], "errorsStop")
    assert not Destination().find_mistakes(baseline)


def test_the_run_without_the_fault_is_as_long_as_the_full_one(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("restarts") if is_hit(spec) else PASS)
    lab.search(make_shop(), 400)
    baseline, full = lab.scenarios[lab.labels.index("baseline")]["spec"], lab.read_reproducer()
    recovery_s = Duration(get_bounds(full, "recovered")[0]["atMost"]).seconds
    assert Duration(baseline["settle"]).seconds > get_length_s(full["timeline"]) + recovery_s


def test_without_a_valid_run_without_the_fault_a_failure_stays_a_suspect(tmp_path):
    def behave(spec):
        if lab.labels[-1] == "baseline":
            return INCONCLUSIVE
        return fail("restarts") if is_hit(spec) else PASS

    lab = Lab(tmp_path, behave)
    results = lab.search(make_shop(), 500)
    assert (results.findings, results.doubt) == ([], "suspicion")


@pytest.mark.parametrize(("failed", "findings"), [(1, 0), (40, 1)], ids=["as usual", "far more"])
def test_an_error_that_also_occurs_without_faults_is_blamed_only_if_the_fault_makes_it_frequent(
    tmp_path, failed, findings
):
    def behave(spec):
        if is_hit(spec):
            return reject("errorRate", count(failed, 100))
        return replace(PASS, errors=count(2, 1200) if lab.labels[-1] == "baseline" else count(0, 200))

    lab = Lab(tmp_path, behave)
    results = lab.search(make_shop(), 600)
    assert (len(results.findings), list(results.dropped_checks)) == (findings, ["errorRate"][findings:])
    assert not any(result.suspicion for result in results.experiments)
    assert_mentions(find_mention(results.notes, "need no fault"), "status 404")


@pytest.mark.parametrize(
    ("failed_by_run", "findings"), [((1, 0, 1), 0), ((1, 1, 0), 0), ((1, 1, 1), 1), ((1, 0, 9), 1)]
)
def test_errors_so_few_that_they_may_be_chance_must_occur_in_both_full_runs(
    tmp_path, failed_by_run, findings
):
    runs = cycle(failed_by_run)

    def behave(spec):
        failed = has_fault(spec, "idle", "database") and next(runs)
        return reject("errorRate", count(failed, 170)) if failed else replace(PASS, errors=count(0, 400))

    results = Lab(tmp_path, behave).search(make_shop(is_created_per_run=True), 300)
    assert len(results.findings) == findings


@pytest.mark.slow
def test_a_routine_error_that_begins_late_is_no_finding(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("errorsStop") if get_bounds(spec, "errorsStop") else PASS)
    results = lab.search(make_shop(), None)
    results.requires_complete = True
    results.idle_workloads.remove("bank")  # It would be a second reason for doubt.
    assert (results.findings, list(results.dropped_checks)) == ([], ["errorsStop"])
    assert (results.doubt, lab.labels.count("baseline")) == ("droppedCheck", 1)


def test_a_logged_error_that_stays_ends_a_search_that_may_restart_nothing(tmp_path):
    lab = Lab(tmp_path, lambda _: fail("errorsStop") if len(lab.labels) == 2 else PASS)
    results = lab.search(replace(make_shop(), disposable=()), None)
    assert (len(lab.labels), results.findings, results.exit_code) == (2, [], 2)
    assert_mentions(results.stopped, "--disposable web")


def test_data_that_a_long_run_loses_without_any_fault_is_not_blamed_on_one(tmp_path):
    lab = Lab(tmp_path, lambda spec: fail("audit") if "settle" in spec else PASS)
    (finding,) = lab.search(make_shop(), None).findings
    assert (finding.check, finding.faults, lab.read_reproducer()["timeline"]) == ("audit", 0, [])


class SpoiledCache:
    """Each fault on the link to the database spoils 2 % of the keys, until the service is restarted.

    Like the judge, it compares a run only with its own warm-up. A short run ends before it meets such a key.
    """

    def __init__(self, folder, *, outlasts_restart=False):
        self.lab = Lab(folder, self.behave, self.reset)
        self.outlasts_restart = outlasts_restart
        self.percent = 0
        self.percent_at_start = []

    def behave(self, spec):
        before = self.percent
        self.percent_at_start.append(before)
        if not spec["timeline"]:
            return replace(PASS, errors=count(2 * before, 200, 502))
        spoils = has_fault(spec, "web", "database")
        self.percent += 2 * spoils
        if spoils and not (before or is_short(spec)):
            return reject("recovered", count(self.percent, 100, 502))
        errors = count(before + 80 * spoils, 200, 502)
        # A short warm-up meets a spoiled key only once there are many.
        return replace(PASS, errors=errors, errors_before=count(before // 4, 25, 502))

    def reset(self, _names):
        self.percent *= self.outlasts_restart
        return ""

    def list_survivors(self):
        results = self.lab.results.experiments
        survivors = {result.title for result in results if result.outcome == "survived"}
        specs = [scenario["spec"] for scenario in self.lab.scenarios]
        return [spec for spec in specs if spec["title"] in survivors and has_fault(spec, "web", "database")]


@pytest.mark.slow
def test_errors_that_stay_are_confirmed_and_compared_only_on_a_restarted_system(tmp_path):
    shop = SpoiledCache(tmp_path)
    results = shop.lab.search(make_shop(), None)
    assert {(finding.check, finding.faults) for finding in results.findings} == {("recovered", 1)}
    assert (shop.list_survivors(), results.state) == ([], "finished")
    starts = zip(shop.lab.labels, shop.percent_at_start, strict=True)
    assert {percent for label, percent in starts if label in ("baseline", "confirm")} == {0}
    assert not any("need no fault" in note for note in results.notes)


@pytest.mark.parametrize(
    ("disposable", "reason"), [((), "--disposable web"), (("web", "bank"), "a restart did not help")]
)
def test_errors_that_stay_end_the_search_if_no_restart_can_remove_them(tmp_path, disposable, reason):
    shop = SpoiledCache(tmp_path, outlasts_restart=True)
    results = shop.lab.search(replace(make_shop(), disposable=disposable), None)
    assert (results.findings, results.exit_code, shop.list_survivors()) == ([], 2, [])
    assert_mentions(results.stopped, "status 502", reason)
    assert "baseline" not in shop.lab.labels


def test_an_error_that_a_run_without_the_fault_shows_is_usual_only_after_a_restart(tmp_path):
    """The damage is too rare for a health check, so the system seems healthy when that run begins."""
    damaged = []

    def behave(spec):
        if is_hit(spec):
            damaged.append(True)
            return reject("recovered", count(1, 100))
        return replace(PASS, errors=count(3 * (bool(damaged) and lab.labels[-1] == "baseline"), 1200))

    lab = Lab(tmp_path, behave, lambda _: damaged.clear() or "")
    results = lab.search(make_shop(), 400)
    assert lab.labels[1:6] == ["reset", "baseline", "health", "baseline", "confirm"]
    assert (len(results.findings), results.dropped_checks) == (1, {})


def test_a_run_that_begins_with_new_errors_confirms_nothing(tmp_path):
    def behave(spec):
        failed = replace(reject("recovered", count(5, 100)), errors_before=count(1, 100))
        return failed if is_hit(spec) else PASS

    assert Lab(tmp_path, behave).search(make_shop(), 400).findings == []


def test_errors_that_pass_by_themselves_cost_one_health_check(tmp_path):
    lab = Lab(tmp_path, lambda spec: replace(PASS, errors_after=count(3, 60)) if is_hit(spec) else PASS)
    lab.search(make_shop(), 100)
    assert (lab.labels[1:4], lab.get_outcome("reset", "web → database")) == (
        ["reset", "health", "reset"],
        "survived",
    )


def test_damage_beyond_repair_is_not_blamed_on_a_suspect_if_another_fault_has_run_since(tmp_path):
    def behave(_):
        if "trace" in lab.labels:
            return fail("recovered" if lab.labels[-1] == "trace" else "errorRate")
        return fail("amplification") if len(lab.labels) == 3 else PASS

    lab = Lab(tmp_path, behave)
    results = lab.search(replace(make_shop(), disposable=()), None)
    assert_mentions(results.stopped, "stays damaged")
    assert (results.findings, sum(bool(result.suspicion) for result in results.experiments)) == ([], 2)
