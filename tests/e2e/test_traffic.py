"""One run in which many backends are hit: the kernel's counts must tell which of them had work."""

import json
from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import NEEDS_A_CORE, Lab
from tests.e2e.weaknesses.manifests import FOLDER, PYTHON, Document, container, fault, of_service, workload
from tests.e2e.weaknesses.table import FEW_ERRORS

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(300), NEEDS_A_CORE]

WITH_WORK = ("rare", "statsd", "worker")
WITH_BACKGROUND_TRAFFIC = ("pinged", "killed", "scraped", "watched", "poller")
WITH_PROBES = ("probed",)
TARGETS = (*WITH_WORK, *WITH_BACKGROUND_TRAFFIC, *WITH_PROBES)


def neighbour(role: str) -> list[Document]:
    check = {"httpGet": {"port": 8080}} if role == "probed" else {"tcpSocket": {"port": 8080}}
    main = container(
        "app", PYTHON, "python", "-c", (FOLDER / "neighbours.py").read_text(),
        env=[{"name": "ROLE", "value": role}],
        readinessProbe={**check, "periodSeconds": 1, "failureThreshold": 10},
    )  # fmt: skip
    pods, service = workload(role, 8080, [main])
    if role == "statsd":
        service["spec"]["ports"][0]["protocol"] = "UDP"
    return [pods, service]


def test_work_is_distinguished_from_background_traffic(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    systems = [document for role in ("web", "broker", "monitor", *TARGETS) for document in neighbour(role)]
    timeline: list[Document] = []
    for role in TARGETS:
        action = "kill" if role == "killed" else "pause"
        timeline.append(fault("ProcessFault", duration="3s", target={"labels": {"app": role}}, action=action))
    spec = {**of_service([], "plain", "/items", timeline[0], FEW_ERRORS), "timeline": timeline}
    scenario = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": "traffic"}}
    app, file = tmp_path / "app.yaml", tmp_path / "scenario.yaml"
    app.write_text(yaml.safe_dump_all(systems))
    applied = world_lab.faultlab("apply", "-f", str(app), "-n", namespace)
    assert applied.returncode == 0, applied.stderr
    file.write_text(yaml.safe_dump({**scenario, "spec": spec}))

    _, verdict = world_lab.run(file, tmp_path / "out", "-n", namespace, timeout_s=240)

    shown = json.dumps(verdict.get("traffic") or verdict, indent=1)
    met = {TARGETS[traffic["entry"]]: traffic["met"] for traffic in verdict["traffic"]}
    assert {met[role] for role in WITH_WORK} <= {"work", "unclear"}, shown
    assert {met[role] for role in (*WITH_BACKGROUND_TRAFFIC, *WITH_PROBES)} == {"nothing"}, shown
    assert "idleTarget" in verdict["doubts"]
    pods = {pod["group"]: pod for pod in verdict["traffic"][0]["pods"]}
    assert all(pods[role]["chatter"] for role in WITH_BACKGROUND_TRAFFIC), shown
    assert not pods["probed"]["chatter"], "the kubelet's probes were counted"
    assert pods["web"]["share"] == 1
