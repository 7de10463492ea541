"""A store's load follows a pod to its successor, and a run whose pods cannot start says why."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.lab import ROOT, Lab
from tests.e2e.proof import assert_story_is_true

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(300)]


def redis_deployment(tmp_path: Path, **container: Any) -> Path:
    """Writes a scenario that deletes the only pod of a Redis without persistence."""
    scenario = yaml.safe_load((ROOT / "chaos/scenarios/redis-power-failure.yaml").read_text())
    _, server, system = scenario["spec"]["systems"]
    server["kind"] = "Deployment"
    del server["spec"]["serviceName"]
    server["spec"]["template"]["spec"]["containers"][0] |= {"args": ["--save", ""], **container}
    deletion = {"target": {"role": "leader"}, "action": "delete", "duration": "60s"}
    scenario["spec"] = {
        "systems": [server, system],
        "load": scenario["spec"]["load"],
        "timeline": [{"at": "2s", "fault": {"kind": "PodFault", "spec": deletion}}],
        "expect": [{"check": "acknowledgedWritesKept"}],
    }
    scenario["metadata"]["name"] = "redis-deleted"
    file = tmp_path / "scenario.yaml"
    file.write_text(yaml.safe_dump(scenario))
    return file


def test_a_redis_without_persistence_loses_its_writes_with_its_pod(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    out = tmp_path / "out"
    code, verdict = world_lab.run(redis_deployment(tmp_path), out, "-n", namespace, timeout_s=240)
    failed = [check["name"] for check in verdict["checks"] if check["result"] == "fail"]
    assert (code, failed) == (1, ["acknowledgedWritesKept"]), (tmp_path / "out.log").read_text()
    assert_story_is_true(out, verdict)


def test_a_crash_loop_ends_the_run_before_its_timeout(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    file = redis_deployment(tmp_path, args=["--no-such-option"])
    code, verdict = world_lab.run(file, tmp_path / "out", "-n", namespace, timeout_s=240)
    assert code == 2
    assert verdict["reasons"][0].startswith("cannot become healthy: redis-")
    assert "CrashLoopBackOff: container redis exited with code 1" in verdict["reasons"][0]
