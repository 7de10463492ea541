"""A run that kills a lock's holder keeps its history, and shows a table of its faults in every output."""

from pathlib import Path

import pytest

from tests.e2e.lab import Lab
from tests.e2e.proof import RUN_TIMEOUT_S, assert_story_is_true

pytestmark = pytest.mark.e2e

SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: killed-holder}
spec:
  systems:
    - kind: LockComparison
      metadata: {name: killed}
      spec: {backends: [{type: redis}], lease: 2s, clients: 1}
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      title: paused before a write
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: pause, when: beforeWrite, duration: 6s, waitForNextHolder: 15s}
    - at: 7s
      title: killed inside acquire
      fault:
        kind: ProcessFault
        spec: {target: {role: holder}, action: kill, when: insideAcquire, duration: 6s}
  settle: 1s
  expect:
    - {check: mutualExclusion}
    - {anomaly: staleWriteAccepted}
"""


@pytest.mark.timeout(RUN_TIMEOUT_S + 60)
def test_a_killed_holder_leaves_no_gap_and_earlier_evidence_stands(world_lab: Lab, tmp_path: Path) -> None:
    scenario = tmp_path / "killed-holder.yaml"
    scenario.write_text(SCENARIO)
    out = tmp_path / "out"
    code, verdict = world_lab.run(
        scenario, out, "--summary", str(tmp_path / "job.md"), timeout_s=RUN_TIMEOUT_S
    )
    printed = (tmp_path / "out.log").read_text()
    assert (code, verdict.get("verdict"), verdict.get("gaps")) == (0, "Pass", None), printed
    assert_story_is_true(out, verdict)
    paused, killed = verdict["parts"][0]["lock"]["faults"]
    assert (paused["state"], paused["lateWritesAccepted"]) == ("tested", 1)
    assert (killed["state"], killed["overlaps"]) == ("tested", 0)
    assert killed["unavailableMs"] > 1000, "the dead holder's key had to expire"
    (table,) = (table for table in verdict["tables"] if table["isMain"])
    for output in (printed, (tmp_path / "job.md").read_text(), (out / "report.html").read_text()):
        assert "killed inside acquire" in output
        assert table["notes"][0] in " ".join(output.split())
