"""The judge: what makes a run a Pass, a Fail, or none of both."""

import re
import time
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.run import PhaseRecord, VerdictDocument
from faultlab.history.events import Event
from faultlab_operator.judge.expectations import find_expectation_errors
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.runs.errors import RecordError, SpecError
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.scenario.environment import Progress
from faultlab_operator.scenario.progress import set_verdict
from faultlab_operator.scenario.resource import ScenarioStatus

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.operator.judge.sample import CUT_AT, HEALED_AT, MEMBERS, MS, SPEC, S, Sample, at, sample


def judged(made: Sample, directory: Path) -> VerdictDocument:
    return judge(load_run(made.write(directory)), run_faultlab_checker, time.monotonic() + 20)


@pytest.mark.slow
def test_a_good_run_is_a_pass_with_its_numbers(tmp_path: Path) -> None:
    verdict = judged(sample(), tmp_path)
    assert verdict.reasons == ()
    assert verdict.verdict == "Pass"
    assert verdict.leader_before == "demo-0"
    assert verdict.leader_after == "demo-2"
    assert verdict.terms == (3, 4)
    assert verdict.failover_ms == pytest.approx(700, abs=60)
    assert verdict.unavailability_ms == pytest.approx(700, abs=60)
    assert verdict.operations.ok > 5000
    assert {check.name for check in verdict.checks} == {
        "linearizable", "leaderChanged", "failover", "electionSafety", "logMatching", "memberInvariants",
    }  # fmt: skip
    assert all(check.result == "pass" for check in verdict.checks)


@pytest.mark.slow
def test_a_read_that_goes_back_in_time_fails_with_its_operations(tmp_path: Path) -> None:
    made = sample()
    made.history += [
        Event(9001, "invoke", "write", "solo", 1, 8 * S),
        Event(9001, "ok", "write", "solo", 1, 8 * S + MS),
        Event(9001, "invoke", "read", "solo", None, 9 * S),
        Event(9001, "ok", "read", "solo", None, 9 * S + MS),
    ]
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    check = verdict.checks[0]
    assert (check.name, check.result) == ("linearizable", "fail")
    assert check.evidence["key"] == "solo"
    assert {operation["f"] for operation in check.evidence["window"]} == {"write", "read"}


def test_proof_counts_also_in_a_run_that_does_not(tmp_path: Path) -> None:
    made = sample()
    made.change(reasons=("the load failed: gone",), history_complete=False)
    made.say("LeaderElected", 11 * S, subject="demo-4", term=4, incarnation="a")
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    safety = next(check for check in verdict.checks if check.name == "electionSafety")
    assert safety.result == "fail"
    assert {event["subject"] for event in safety.evidence["events"]} == {"demo-2", "demo-4"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "advised"),
    [("the load did not start within the timeout of 2m", True), ("the load failed: SyntaxError", False)],
)
def test_more_time_is_advised_only_after_a_timeout(tmp_path: Path, reason: str, advised: bool) -> None:
    made = sample()
    broken_off = PhaseRecord("Heal", at(120 * S if advised else 60 * S), None)
    phases = (made.record.phases[0], broken_off)
    made.change(reasons=(reason,), phases=phases, faults=(), spec={**SPEC, "timeout": "2m"})
    advice = find_mention(judged(made, tmp_path).reasons, "kubectl delete scenario")
    assert ("--set timeout" in advice) == advised


@pytest.mark.slow
def test_a_leader_found_at_the_start_may_tell_its_election_itself(tmp_path: Path) -> None:
    made = sample()
    made.say("LeaderElected", 0, subject="demo-0", term=3, incarnation="")
    made.say("LeaderElected", -S, subject="demo-0", term=3, incarnation="a")
    made.events = [event for event in made.events if event.term != 3 or event.incarnation is not None]
    assert judged(made, tmp_path).verdict == "Pass"
    made.say("LeaderElected", S, subject="demo-1", term=3, incarnation="")
    assert judged(made, tmp_path).verdict == "Fail"


@pytest.mark.slow
def test_members_that_applied_different_logs_fail(tmp_path: Path) -> None:
    made = sample()
    made.say("Applied", 19 * S, subject="demo-1", term=3, index=900, digest="other", incarnation="a")
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "logMatching", "index 900")


def test_a_member_that_reports_a_broken_invariant_fails(tmp_path: Path) -> None:
    made = sample()
    made.say(
        "InvariantViolated",
        12 * S,
        subject="demo-3",
        term=4,
        detail="commit truncated at 17",
        incarnation="a",
    )
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert "commit truncated at 17" in verdict.reasons[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "doubt"),
    [
        ({"observed_at": None}, "noEffect"),
        ({"heal_verified_at": None}, "healUnverified"),
        ({"injected_at": None}, "notInjected"),
    ],
)
def test_a_fault_without_its_proofs_is_inconclusive(
    tmp_path: Path, changes: dict[str, None], doubt: str
) -> None:
    made = sample()
    made.change(faults=(msgspec.structs.replace(made.record.faults[0], **changes),))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == (doubt,)
    assert_mentions(verdict.reasons[0], "raft-fault-1")


def test_too_few_operations_under_the_fault_are_inconclusive(tmp_path: Path) -> None:
    made = sample()
    short = msgspec.structs.replace(
        made.record.faults[0], healed_at=at(CUT_AT + S // 2), heal_verified_at=at(CUT_AT + S)
    )
    made.change(faults=(short,))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "tooFewOperations" in verdict.doubts
    find_mention(verdict.reasons, "raft-fault-1", 500)


def test_a_side_without_clients_is_inconclusive(tmp_path: Path) -> None:
    made = sample()
    for event in made.history:
        if event.member in ("demo-0", "demo-1"):
            event.member = "demo-2"
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "sideWithoutLoad" in verdict.doubts
    assert_mentions(verdict.reasons[0], "demo-0", "demo-1", absent="demo-2")


def test_a_slow_warm_up_is_inconclusive(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "warmUp": {"duration": "5s", "minimumOperationsPerSecond": 5000}})
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == ("slowWarmUp",)
    assert_mentions(verdict.reasons[0], 5000)


def test_a_slow_failover_fails_a_run_that_counts(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"check": "failover", "atMost": "300ms"}]})
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "failover", "704 ms", "300 ms")


@pytest.mark.slow
@pytest.mark.parametrize(("at_most", "result"), [("3s", "pass"), ("650ms", "unknown"), ("300ms", "fail")])
def test_at_a_low_rate_no_number_is_stated_and_only_a_clear_case_is_decided(
    tmp_path: Path, at_most: str, result: str
) -> None:
    made = sample(rate=200)
    made.change(spec={**SPEC, "expect": [{"check": "failover", "atMost": at_most}]})
    verdict = judged(made, tmp_path)
    assert (verdict.failover_ms, verdict.unavailability_ms) == (None, None)
    assert "writes/s were offered" in verdict.not_stated["failover"]
    assert next(check.result for check in verdict.checks if check.name == "failover") == result


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "shown"), [(200, r"≤7\d\dms"), (600, r"7\d\dms")])
def test_the_status_shows_an_upper_bound_without_an_exact_failover(
    tmp_path: Path, rate: int, shown: str
) -> None:
    verdict, status = judged(sample(rate=rate), tmp_path), ScenarioStatus()
    set_verdict(status, Progress().enter("Done", datetime.now(UTC)), verdict, tmp_path)
    assert re.fullmatch(shown, status.failover or "")
    assert (status.failover_ms is None) == (verdict.failover_at_most_ms is not None) == (rate == 200)


def test_an_expected_anomaly_that_does_not_occur_is_no_pass(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"anomaly": "nonLinearizable"}]})
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "nonLinearizable", "not occur")


def test_a_run_that_does_not_count_leaves_a_missing_anomaly_undecided(tmp_path: Path) -> None:
    """This holds too if a violation makes the run a Fail."""
    made = sample()
    made.change(spec={**SPEC, "expect": [{"anomaly": "nonLinearizable"}]}, reasons=("it was interrupted",))
    made.say("LeaderElected", 11 * S, subject="demo-4", term=4, incarnation="a")
    verdict = judged(made, tmp_path)
    results = {check.name: check.result for check in verdict.checks}
    assert verdict.verdict == "Fail"
    assert (results["anomaly nonLinearizable"], results["electionSafety"]) == ("unknown", "fail")


def test_an_expected_anomaly_that_occurs_is_a_pass(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"anomaly": "electionSafety"}]})
    made.say("LeaderElected", 11 * S, subject="demo-4", term=4, incarnation="a")
    assert judged(made, tmp_path).verdict == "Pass"


def _stale(made: Sample, by: str = "system") -> None:
    """Reads may be late because of the system's own setting, or of the load's."""
    spec = {**SPEC, "load": {**SPEC["load"], "reads": by}}
    if by == "system":
        system = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"reads": "stale"}}
        spec = {**SPEC, "systems": [system]}
    made.change(spec={**spec, "expect": [{"check": "promisedReads"}]})


@pytest.mark.slow
@pytest.mark.parametrize(("by", "setting"), [("system", "stale"), ("serializable", "serializable")])
def test_stale_reads_where_no_more_is_promised_are_a_pass(tmp_path: Path, by: str, setting: str) -> None:
    made = sample()
    _stale(made, by)
    made.history += [
        Event(9001, "invoke", "write", "solo", 1, 8 * S),
        Event(9001, "ok", "write", "solo", 1, 8 * S + MS),
        Event(9001, "invoke", "read", "solo", None, 9 * S),
        Event(9001, "ok", "read", "solo", None, 9 * S + MS),
    ]
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Pass"
    assert_mentions(verdict.checks[0].message, f"reads: {setting}")
    find_mention(verdict.story, "1 read", "999 ms")


@pytest.mark.slow
def test_a_made_up_value_fails_even_where_reads_may_be_stale(tmp_path: Path) -> None:
    made = sample()
    _stale(made)
    made.history += [
        Event(9001, "invoke", "read", "k1", None, 9 * S),
        Event(9001, "ok", "read", "k1", "never written", 9 * S + MS),
    ]
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert "never written" in verdict.reasons[0]


def test_an_interrupted_run_keeps_its_reason(tmp_path: Path) -> None:
    made = sample()
    reason = "raft-fault-1 was interrupted: the operator was away"
    made.change(reasons=(reason,))
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.reasons[0]) == ("Inconclusive", reason)


def test_a_run_without_a_history_is_inconclusive(tmp_path: Path) -> None:
    made = sample()
    made.history = []
    made.change(load_started_at=None, history_complete=False)
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "noOperations" in verdict.doubts


def test_an_unknown_expectation_is_refused_with_what_exists(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"check": "serialisable"}]})
    with pytest.raises(SpecError, match=r"write check: one of .*linearizable"):
        judged(made, tmp_path)


def test_a_torn_last_event_is_left_out_and_a_broken_one_in_the_middle_is_refused(tmp_path: Path) -> None:
    made = sample()
    made.write(tmp_path)
    path = tmp_path / "events.ndjson"
    whole = path.read_bytes()
    path.write_bytes(whole + b'{"id": 99')
    assert len(load_run(tmp_path).events) == len(made.events)
    path.write_bytes(b'{"id": 99\n' + whole)
    with pytest.raises(RecordError, match="line 1"):
        load_run(tmp_path)


def test_verdict_says_when_each_fault_was_injected_and_healed(tmp_path: Path) -> None:
    fault = judged(sample(), tmp_path).faults[0]
    assert (fault.injected_at, fault.healed_at) == (at(CUT_AT), at(HEALED_AT))


@pytest.mark.slow
def test_each_system_is_judged_by_what_its_own_members_say(tmp_path: Path) -> None:
    made = sample()
    made.change(members={"demo": MEMBERS, "other": ("other-0", "other-1")})
    other = {"kind": "RaftCluster", "metadata": {"name": "other"}}
    made.change(spec={**SPEC, "systems": [*SPEC["systems"], other]})
    for member in ("other-0", "other-1"):
        made.say("Applied", 3 * S, subject=member, term=1, index=900, digest="theirs", incarnation="a")
    made.say("LeaderElected", 2 * S, subject="other-0", term=4, incarnation="a")
    assert judged(made, tmp_path).verdict == "Pass"
    made.say("LeaderElected", 4 * S, subject="other-1", term=4, incarnation="a")
    verdict = judged(made, tmp_path)
    assert_mentions(
        verdict.reasons[0], "electionSafety", "other:", "term 4", "other-0", "other-1", absent=MEMBERS
    )


def test_what_a_run_guarantees_is_that_of_its_kinds(tmp_path: Path) -> None:
    made = sample()
    made.change(kinds={"demo": "StatefulSet"})
    assert {check.name for check in judged(made, tmp_path).checks} == {
        "linearizable", "leaderChanged", "failover",
    }  # fmt: skip


def test_acknowledged_writes_that_are_gone_fail_with_when_and_how_many(tmp_path: Path) -> None:
    made = sample()
    for number, at_ns in enumerate((9 * S, 15 * S, 21 * S, 22 * S)):
        made.history += [
            Event(9001, "invoke", "append", "l0", f"{number},", at_ns, member="demo-0"),
            Event(9001, "ok", "append", "l0", f"{number},", at_ns + MS, member="demo-0"),
        ]
    made.history += [
        Event(9002, "invoke", "read", "l0", None, 25 * S, member="demo-2"),
        Event(9002, "ok", "read", "l0", "0,", 25 * S + MS, member="demo-2"),
    ]
    made.change(spec={**SPEC, "expect": [{"check": "acknowledgedWritesKept"}, {"anomaly": "staleRead"}]})
    verdict = judged(made, tmp_path)
    kept, stale = verdict.checks[:2]
    assert (verdict.verdict, kept.result, stale.result) == ("Fail", "fail", "pass")
    assert_mentions(kept.message, "3 acknowledged writes", "15.0 s", "22.0 s", 2, "healed")
    assert [write["value"] for write in kept.evidence["gone"]] == ["1,", "2,", "3,"]
    assert kept.evidence["acknowledgedBy"] == {"demo-0": 3}
    assert stale.evidence["stale"][0]["newer"]["value"] == "1,"
    stalest = max(stale.evidence["stale"], key=lambda read: read["startNs"] - read["newer"]["endNs"])
    assert stale.evidence["stalest"] == stalest


def test_what_no_system_of_a_run_guarantees_cannot_be_expected_of_it() -> None:
    expect = [
        ExpectEntry(check="linearizable"),
        ExpectEntry(check="singleValueChosen"),
        ExpectEntry(anomaly="electionSafety"),
    ]
    assert [sentence[:9] for sentence in find_expectation_errors(expect, ["RaftCluster", "StatefulSet"])] == [
        "expect[1]"
    ]
    assert [sentence[:9] for sentence in find_expectation_errors(expect, ["PaxosGroup"])] == ["expect[2]"]
    assert find_expectation_errors(expect, ["RaftCluster", "PaxosGroup"]) == []


def test_an_invariant_that_is_expected_is_reported_once_and_in_its_place(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**SPEC, "expect": [{"check": "logMatching"}, {"check": "leaderChanged"}]})
    names = [check.name for check in judged(made, tmp_path).checks]
    assert names == ["logMatching", "leaderChanged", "electionSafety", "memberInvariants"]
