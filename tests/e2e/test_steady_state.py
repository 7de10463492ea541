"""A service is judged by its steady state, with a real Locust and a real fault."""

from pathlib import Path

import pytest

from tests.e2e.lab import Lab
from tests.e2e.proof import assert_story_is_true

pytestmark = [pytest.mark.e2e, pytest.mark.soak]
SCENARIO = Path(__file__).parent / "scenarios" / "frozen-service.yaml"


def test_users_who_hang_are_a_fail_with_proof(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    code, verdict = world_lab.run(SCENARIO, tmp_path / "out", "-n", namespace)
    output = (tmp_path / "out.log").read_text()
    assert code == 1, output
    assert [check["result"] for check in verdict["checks"]] == ["pass", "fail", "fail", *["pass"] * 3], output
    hung = verdict["checks"][1]["evidence"]["requests"]
    assert [request["faults"] for request in hung] == [["frozen-service-fault-1"]] * 5
    assert_story_is_true(tmp_path / "out", verdict)


def test_an_abort_heals_a_long_fault_at_once(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    settings = ("--set", "abortWhen.errorRate=0.9", "--set", "timeline.0.fault.spec.duration=2m")
    code, verdict = world_lab.run(SCENARIO, tmp_path / "out", "-n", namespace, *settings)
    assert code == 1, (tmp_path / "out.log").read_text()
    assert "requests hung" in verdict["aborted"]
    assert verdict["faults"][0]["healVerifiedAt"]
    assert verdict["service"]["periods"][1]["seconds"] < 15
    assert_story_is_true(tmp_path / "out", verdict)
