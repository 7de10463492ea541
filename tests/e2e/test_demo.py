"""The main job: the scenario of `make demo`, and the ones that must fail."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.lab import NEEDS_A_CORE, ROOT, Lab
from tests.e2e.proof import assert_story_is_true, passes

pytestmark = pytest.mark.e2e
DEMO = ROOT / "chaos" / "scenarios" / "raft-leader-partition.yaml"
BROKEN = sorted((ROOT / "tests" / "e2e" / "broken").glob("*.yaml"))
EVIDENCE = {
    "stale-reads": {"linearizable"},
    "commit-without-majority": {"linearizable", "logMatching", "memberInvariants"},
    "forget-vote": {"electionSafety"},
}
"""A run has failed for the right reason only if at least one of these checks failed."""


@NEEDS_A_CORE
@pytest.mark.essential
@pytest.mark.also_on_kind
@pytest.mark.root
def test_the_demo_ends_in_pass_with_proof(world_lab: Lab, tmp_path: Path) -> None:
    verdict = passes(world_lab, DEMO, tmp_path)
    _assert_a_leader_fell(verdict, tmp_path / "out")
    containers = json.loads((tmp_path / "out/resource-usage.json").read_text())["containers"].values()
    measured = {container["pod"] for container in containers if any(map(all, container["samples"]))}
    assert measured == {f"demo-{index}" for index in range(5)}


def _assert_a_leader_fell(verdict: dict[str, Any], out: Path) -> None:
    assert sum(verdict["operations"].values()) >= 3000
    (failover,) = (check for check in verdict["checks"] if check["name"] == "failover")
    assert failover["result"] == "pass"
    assert "2,500 ms expected" in failover["message"]
    if verdict["failoverMs"] is None:
        # The bound is proven at any rate, but an exact figure takes 200 writes a second.
        assert "below 200 writes/s" in verdict["notStated"]["failover"]
        assert any(note.startswith("The load was reduced") for note in verdict["notes"])
    else:
        assert 0 < verdict["failoverMs"] <= 2500
        assert verdict["unavailabilityMs"] >= 0
    assert verdict["leaderBefore"] != verdict["leaderAfter"]
    assert len(verdict["terms"]) >= 2
    (fault,) = verdict["faults"]
    assert verdict["leaderBefore"] in fault["cutOff"]
    assert len(fault["cutOff"]) == 2
    assert {check["name"] for check in verdict["checks"]} >= {"linearizable", "leaderChanged", "failover"}
    _assert_events_tell_the_story(out / "events.ndjson", verdict["leaderAfter"])


def _assert_events_tell_the_story(path: Path, leader_after: str) -> None:
    events = [json.loads(line) for line in path.read_text().splitlines()]
    types = {event["type"] for event in events}
    assert types >= {"LeaderLost", "ElectionStarted", "LeaderElected", "Injected", "EffectObserved"}
    assert types >= {"Healed", "HealVerified", "PhaseChanged", "Applied"}
    elected = [event["subject"] for event in events if event["type"] == "LeaderElected"]
    assert leader_after in elected


@pytest.mark.parametrize(
    "scenario",
    [
        pytest.param(
            path, marks=pytest.mark.essential if path.stem == "stale-reads" else pytest.mark.extended
        )
        for path in BROKEN
    ],
    ids=lambda path: path.stem,
)
def test_a_broken_rule_ends_in_fail_with_the_guilty_shown(
    world_lab: Lab, tmp_path: Path, scenario: Path
) -> None:
    _assert_broken(world_lab, tmp_path, scenario)


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("scenario", BROKEN, ids=lambda path: path.stem)
def test_a_broken_rule_ends_in_fail_every_time_in_ten_runs(
    world_lab: Lab, tmp_path: Path, scenario: Path
) -> None:
    for number in range(10):
        round_path = tmp_path / str(number)
        round_path.mkdir()
        _assert_broken(world_lab, round_path, scenario)


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_the_demo_passes_ten_times_in_a_row(world_lab: Lab, tmp_path: Path) -> None:
    for number in range(10):
        code, verdict = world_lab.run(DEMO, tmp_path / str(number))
        assert code == 0, verdict.get("reasons")
        assert verdict["failoverMs"] <= 2500
        assert_story_is_true(tmp_path / str(number), verdict)


def _assert_broken(lab: Lab, tmp_path: Path, scenario: Path) -> None:
    out = tmp_path / "out"
    code, verdict = lab.run(scenario, out)
    assert (code, verdict.get("verdict")) == (1, "Fail"), (tmp_path / "out.log").read_text()
    failed = {check["name"]: check for check in verdict["checks"] if check["result"] == "fail"}
    offending = set(failed) & EVIDENCE[scenario.stem]
    if scenario.stem == "forget-vote" and not offending and not verdict["faults"]:
        # The broken rule also elects a stale log, which can end the run at its start. See the manifest.
        assert "leader completeness" in failed["memberInvariants"]["message"]
        offending = {"memberInvariants"}
    assert offending, f"failed, but for another reason: {list(failed)}"
    assert all(failed[name]["evidence"] for name in offending)
    page = (out / "report.html").read_text()
    assert '<p class="outcome"><strong class="verdict Fail ' in page
    assert all(name in page for name in offending)
