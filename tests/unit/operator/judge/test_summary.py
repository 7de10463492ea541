"""The top of a verdict says what the scenario exists to show, with its size, its cause and its remedy."""

from pathlib import Path

import pytest

from faultlab.contract.run import CheckRecord, FaultRecord
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.summary.figures import rank_figures
from faultlab_operator.judge.summary.outcome import choose_tone, describe_outcome

from tests.support.sentences import assert_mentions, find_mention
from tests.support.stored_runs import read_without_summary
from tests.unit.operator.judge.sample import SPEC, S, at, sample
from tests.unit.operator.judge.short_run import recounted, short_run
from tests.unit.operator.judge.split_brain import split_brain
from tests.unit.operator.judge.test_story import judged

LOST = Damage(68, "count", "68 acknowledged writes were lost")
LEADER_CHANGED = get_declaration("leaderChanged")
WRITES_KEPT = get_declaration("acknowledgedWritesKept")


def check(name: str, result: str = "pass", **fields: object) -> CheckRecord:
    return CheckRecord(name, result, 1, 0.0, check=name, **fields)


def anomaly(result: str = "pass", **fields: object) -> CheckRecord:
    return check("acknowledgedWritesKept", result, anomaly="acknowledgedWritesLost", **fields)


def test_an_intended_anomaly_comes_first_and_what_went_well_is_left_out():
    checks = [check("leaderChanged"), anomaly(damage=LOST)]
    assert_mentions(describe_outcome("Pass", checks), "intended", LOST.clause, absent=LEADER_CHANGED.held)
    assert choose_tone("Pass", checks) == "shown"


def test_an_anomaly_that_a_setting_prevented_is_green():
    checks = [anomaly(prevented_by="replication=quorum")]
    assert_mentions(describe_outcome("Pass", checks), "prevented", "replication=quorum", WRITES_KEPT.held)
    assert choose_tone("Pass", checks) == "prevented"


def test_a_fail_begins_with_what_failed_and_still_states_the_anomaly():
    checks = [anomaly(damage=LOST), check("leaderChanged", "fail")]
    outcome = describe_outcome("Fail", checks)
    assert_mentions(outcome, "not", "expected", LEADER_CHANGED.violated, "intended", LOST.clause)


def test_an_anomaly_that_did_not_occur_is_not_reported_as_damage():
    outcome = describe_outcome("Fail", [anomaly("fail")])
    assert_mentions(outcome, "not", "expected", WRITES_KEPT.held, "opposite", absent=WRITES_KEPT.violated)


def test_an_inconclusive_run_holds_no_unmet_expectation_against_the_system():
    outcome = describe_outcome("Inconclusive", [check("leaderChanged", "fail")])
    assert_mentions(outcome, "nothing", absent=["expected", LEADER_CHANGED.violated])


def test_figures_of_real_damage_come_before_zeros_and_each_name_once():
    lost, stale = Figure("lost", "Lost", 0, harm=True), Figure("stale", "Stale", 5, harm=True)
    checks = [anomaly(figures=(lost,)), check("freshReads", figures=(stale,))]
    served = Figure("served", "Served", 9)
    assert rank_figures(checks, [served], [Figure("served", "Served", 1)]) == (stale, lost, served)


def test_a_run_in_which_all_held_shows_the_figures_of_its_expectations_before_general_ones():
    lost, terms, served = (Figure(name, name, 0) for name in ("lost", "terms", "served"))
    checks = [check("electionSafety", figures=(terms,)), check("acknowledgedWritesKept", figures=(lost,))]
    assert rank_figures(checks, [], [served]) == (lost, served, terms)
    assert rank_figures([check("causal", "fail", damage=LOST), *checks], [], [served]) == (
        served,
        terms,
        lost,
    )


@pytest.mark.slow
def test_a_split_brain_opens_with_its_lost_writes_their_fault_and_a_command(tmp_path: Path):
    made = split_brain()
    alternative = {"title": "Wait for a replica", "set": ["a=b c"], "prevents": ["acknowledgedWritesLost"]}
    made.change(spec={**made.record.spec, "alternatives": [alternative]})
    verdict = judged(made, tmp_path)
    summary = verdict.lesson
    assert (verdict.verdict, summary.tone) == ("Pass", "shown")
    assert summary.title == made.record.spec["title"]
    assert_mentions(summary.happened, "intended", "1,400", "lost")
    assert_mentions(summary.cause, "10.0 s", "redis-0", "cut off", "redis-1", "redis-2", "10.0 s")
    assert summary.blamed == ("redis-fault-1",)
    assert [remedy.command for remedy in summary.remedies] == [
        "faultlab run redis-sentinel-split-brain --set 'a=b c'"
    ]
    assert (summary.figures[0].label, summary.figures[0].value) == ("Writes lost", 1400)
    assert verdict.headline == (summary.cause, summary.happened)
    assert not any(record.damage.onsets_ns for record in verdict.checks if record.damage)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("invocation", "why"),
    [({}, "Redis answers first."), ({"set": ["a=b"]}, ""), ({"alternative": "Wait"}, "")],
)
def test_the_description_explains_only_the_scenario_as_written(tmp_path: Path, invocation: dict, why: str):
    made = split_brain()
    made.change(spec={**made.record.spec, "description": "Redis answers\nfirst.\n", "invocation": invocation})
    assert judged(made, tmp_path).lesson.why == why


@pytest.mark.slow
def test_who_was_served_is_no_remark_on_damage(tmp_path: Path):
    made = sample()
    find_mention(judged(made, tmp_path).lesson.remarks, "80 of 80")
    made.change(spec={**made.record.spec, "expect": [{"check": "failover", "atMost": "1ms"}]})
    summary = judged(made, tmp_path).lesson
    assert summary.tone == "broken"
    assert_mentions(" ".join(summary.remarks), absent="80 of 80")


def test_a_run_without_damage_opens_with_what_held_and_has_only_figures_that_were_measured(tmp_path: Path):
    summary = judged(sample(), tmp_path).lesson
    assert (summary.tone, summary.why) == ("held", "")
    assert_mentions(summary.happened, "expected", get_declaration("linearizable").held, absent="not")
    assert_mentions(summary.remarks[0], "demo-2", "demo-0", "640 ms")
    assert summary.remarks_in_checks == summary.remarks[:1], "the check `failover` states the same gap"
    figures = {figure.name: figure.value for figure in summary.figures}
    assert round(figures["longestOutage"]) == 704
    assert figures["operationsRefused"] == 92


def test_the_cause_names_every_target_of_a_fault_that_hit_them_at_different_times(tmp_path: Path):
    made = short_run(action="pause", does="pauses two", onsets={"demo-3": at(S), "demo-4": at(2 * S)})
    cause = recounted(made, tmp_path).lesson.cause
    assert_mentions(cause, "1.0 s", "demo-3", "paused", "2.0 s", "2.0 s", "demo-4", "paused", "1.0 s")


def test_the_faults_of_the_timeline_are_not_among_those_that_the_nemesis_drew(tmp_path: Path):
    made = short_run()
    faults = [
        FaultRecord(f"run-fault-{number}", kind, *(at(number * S + n * S // 10) for n in range(4)), does="is")
        for number, kind in enumerate(["DiskFault", "DiskFault", "ClockFault"], 1)
    ]
    timeline = [{"at": "0s", "fault": {"kind": "DiskFault", "spec": {"repeat": {"times": 2}}}}]
    made.change(faults=tuple(faults), spec={**SPEC, "timeline": timeline, "nemesis": {"duration": "1s"}})
    cause = recounted(made, tmp_path).lesson.cause
    assert_mentions(cause, "nemesis", "1 fault", "1 clock fault", absent="disk")


@pytest.mark.slow
def test_a_verdict_of_an_earlier_release_is_amber_too(tmp_path: Path):
    verdict = judged(split_brain(), tmp_path)
    bare = [
        CheckRecord(record.name, record.result, record.operations, 0.0, record.message)
        for record in verdict.checks
    ]
    summary = read_without_summary(verdict, checks=tuple(bare)).lesson
    assert summary.tone == "shown"
    assert_mentions(summary.happened, "intended", WRITES_KEPT.violated)
