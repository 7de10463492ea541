"""Runs with many backends: the kernel's counts must tell which of them had work."""

import json
from pathlib import Path

import pytest
import yaml

from faultlab_operator.runs.reading import read_record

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


@pytest.mark.soak
def test_a_run_without_faults_records_the_links(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    roles = ("web", "broker", "monitor", *TARGETS)
    app, file = tmp_path / "app.yaml", tmp_path / "scenario.yaml"
    app.write_text(yaml.safe_dump_all(document for role in roles for document in neighbour(role)))
    applied = world_lab.faultlab("apply", "-f", str(app), "-n", namespace)
    assert applied.returncode == 0, applied.stderr
    no_errors = {**FEW_ERRORS, "during": "before"}
    spec = {**of_service([], "plain", "/items", {}, no_errors), "timeline": []}
    spec |= {"warmUp": {"duration": "8s"}, "settle": "5s"}
    scenario = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": "links"}}
    file.write_text(yaml.safe_dump({**scenario, "spec": spec}))

    world_lab.run(file, tmp_path / "out", "-n", namespace, timeout_s=240)

    record = read_record(tmp_path / "out")
    role_of = record.workloads
    links = {
        (role_of[link.caller], role_of[link.callee], link.protocol): link.carries_work
        for link in record.links or ()
    }
    assert links.pop(("web", "rare", "tcp"), None) is not None  # Its few calls may or may not count as work.
    assert links == {
        ("web", "broker", "tcp"): True,
        ("worker", "broker", "tcp"): True,
        ("web", "statsd", "udp"): True,
        ("poller", "broker", "tcp"): False,
        ("web", "pinged", "tcp"): False,
        ("web", "killed", "tcp"): False,
        ("monitor", "scraped", "tcp"): False,
        ("monitor", "watched", "tcp"): False,
    }, record.links
