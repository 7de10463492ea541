"""A RaftCluster under a Locust file is judged by its requests, and by what its members report."""

from pathlib import Path

from tests.unit.operator.judge.sample import S, Sample
from tests.unit.operator.judge.service_run import BEGINS, OK, PODS, service_run
from tests.unit.operator.judge.short_run import judged


def make_run(expect: str = "{check: leaderChanged}") -> Sample:
    """Returns a run with one change of leader, in which nothing is written."""
    run = service_run(
        lambda *_: OK,
        f"{{check: recovered, atMost: 5s}}, {expect}",
        systems=[{"kind": "RaftCluster", "metadata": {"name": "shop"}, "spec": {}}],
        load={
            "system": {"kind": "RaftCluster", "name": "shop"},
            "users": 10,
            "locustfile": {"inline": "code"},
        },
    )
    run.say("LeaderElected", -S, subject=PODS[0], term=1)
    run.say("LeaderElected", BEGINS + S, subject=PODS[1], term=2)
    return run


def test_a_file_that_only_reads_can_pass(tmp_path: Path) -> None:
    verdict = judged(make_run(), tmp_path)
    assert verdict.verdict == "Pass"
    assert {"recovered", "leaderChanged", "electionSafety"} <= {check.check for check in verdict.checks}


def test_an_invariant_that_is_expected_must_be_exercised(tmp_path: Path) -> None:
    assert judged(make_run("{check: logMatching}"), tmp_path).verdict == "Inconclusive"


def test_a_violated_invariant_fails_the_run(tmp_path: Path) -> None:
    run = make_run()
    for member in PODS[:2]:
        run.say("Applied", S, subject=member, term=1, index=64, digest=member, incarnation="a")
    verdict = judged(run, tmp_path)
    assert verdict.verdict == "Fail"
    assert [check.check for check in verdict.checks if check.result == "fail"] == ["logMatching"]
