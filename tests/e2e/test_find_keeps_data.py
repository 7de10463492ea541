"""A search restarts only what is disposable, and so keeps a note that a restart or a clock would lose."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.lab import Lab
from tests.support.polling import wait_until

Document = dict[str, Any]
NAMESPACE = "t-find-keeps-data"
NOTE = "do-not-lose-me"
PROBE = {"httpGet": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 3, "failureThreshold": 2}


def build_objects(name: str, replicas: int, **fields: Any) -> list[Document]:
    """Returns the Deployment and its Service."""
    labels = {"app": name}
    container = {
        "name": "python",
        "image": "python:3.15-slim",
        "command": ["python", "-uc", Path(__file__).with_name("data_holder.py").read_text(), name],
        "ports": [{"name": "http", "containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5},
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", "2"]}}},
        **fields,
    }
    pod = {"containers": [container], "terminationGracePeriodSeconds": 5}
    deployment = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    service = {"selector": labels, "ports": [{"port": 8080}]}
    return [
        {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
        for version, kind, spec in (("apps/v1", "Deployment", deployment), ("v1", "Service", service))
    ]


def list_pods(lab: Lab, name: str) -> set[str]:
    return {pod["metadata"]["name"] for pod in lab.objects("pods", NAMESPACE, f"app={name}")}


def ask_notes(lab: Lab, path: str) -> str:
    (pod,) = list_pods(lab, "notes")
    program = f"from urllib.request import urlopen; print(urlopen('http://localhost:8080/{path}').read())"
    options = ("-n", NAMESPACE, *lab.cluster_options())
    return lab.faultlab("exec", pod, *options, "--", "python", "-c", program).stdout


@pytest.mark.soak
@pytest.mark.also_on_kind
@pytest.mark.timeout(2400)
def test_a_search_keeps_the_note_and_restarts_what_is_disposable(world_lab: Lab, tmp_path: Path) -> None:
    lab = world_lab
    lab.make_namespace(NAMESPACE, {"faultlab.dev/chaos": "enabled", "faultlab.dev/pod-faults": "enabled"})
    try:
        lab.put(NAMESPACE, *build_objects("notes", 1, livenessProbe=PROBE), *build_objects("front", 2))
        wait_until(lambda: list_pods(lab, "notes") and NOTE in ask_notes(lab, f"add/{NOTE}"), "a note", 120)
        old_fronts = list_pods(lab, "front")

        options = ("--service", "front", "--disposable", "front", "--out", str(tmp_path / "found"))
        search = lab.faultlab("find", NAMESPACE, *options, timeout_s=2100)
        print(search.stdout, search.stderr)

        assert NOTE in ask_notes(lab, "")
        cells = json.loads((tmp_path / "found" / "find.json").read_text())["experiments"]
        tried = {(cell["shape"], cell["target"]) for cell in cells if cell["outcome"] != "notTried"}
        assert tried >= {("kill", "front"), ("rollout", "front"), ("partition", "front → notes")}
        assert old_fronts.isdisjoint(list_pods(lab, "front"))
    finally:
        lab.begin_to_delete_namespace(NAMESPACE)
