"""A Locust file gets variables and a login from Secrets that opt in, and from no other."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_operator.runs.diagnostics import read_containers

from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.smoke, pytest.mark.shares_cluster, pytest.mark.timeout(420)]
SERVICE = Path(__file__).parent / "scenarios" / "frozen-service.yaml"
ENABLED = {"faultlab.dev/load": "enabled"}
CODE = """
import os

from locust import HttpUser, constant, task

names = os.environ["FAULTLAB_SECRET_VARIABLES"].split(",")
assert names == ["API_TOKEN", "FAULTLAB_USERNAME", "FAULTLAB_PASSWORD"], names
assert [os.environ[name][::-1] for name in names] == ["1-rekram", "2-rekram", "3-rekram"]

class Visitor(HttpUser):
    wait_time = constant(0.1)

    @task
    def home(self):
        self.client.get("/")
"""


def _secret(name: str, labels: dict[str, str], **data: str) -> dict[str, Any]:
    metadata = {"name": name, "labels": labels}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}


def test_a_load_takes_only_secrets_that_opt_in(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    def apply(*documents: dict[str, Any]) -> None:
        applied = world_lab.apply(tmp_path, namespace, *documents)
        assert applied.returncode == 0, applied.stderr

    def reason() -> str:
        return str((world_lab.condition("LoadTest", "mine", "Ready", namespace) or {}).get("reason"))

    def secrets() -> set[str]:
        return {secret["metadata"]["name"] for secret in world_lab.objects("Secret", namespace)}

    scenario = yaml.safe_load(SERVICE.read_text())
    deployment, service, system = scenario["spec"].pop("systems")
    load = scenario["spec"]["load"] | {"clientAuth": {"secretName": "login"}, "locustfile": {"inline": CODE}}
    token = {"name": "api", "key": "token", "variable": "API_TOKEN"}
    standalone = load | {"locustfile": {"inline": CODE, "secrets": [token]}}
    lab_api = {"apiVersion": scenario["apiVersion"]}
    apply(
        deployment,
        service,
        lab_api | system,
        _secret("login", ENABLED, username="marker-2", password="marker-3"),
        _secret("api", {}, token="marker-1"),
        lab_api | {"kind": "LoadTest", "metadata": {"name": "mine"}, "spec": standalone},
    )
    wait_until(lambda: reason() == "SecretNotEnabled" or None, "the load waits for the label", 120)
    assert world_lab.object("Pod", "mine-load", namespace) is None

    # A run does not wait, and prints the command that helps.
    scenario["spec"]["load"] = load
    (tmp_path / "scenario.yaml").write_text(yaml.safe_dump(scenario))
    options = ("-n", namespace, "--secret", "API_TOKEN=api/token")
    code, _ = world_lab.run(tmp_path / "scenario.yaml", tmp_path / "out", *options)
    printed = " ".join((tmp_path / "out.log").read_text().split())
    assert code == 2, printed
    assert "label --overwrite secret api faultlab.dev/load=enabled" in printed
    # The run did not create these pods, so on a cluster their logs need the namespace's label too.
    reasons = {entry.reason for entry in read_containers(tmp_path / "out").withheld_logs}
    assert ("noConsent" in reasons) == isinstance(world_lab, KindLab)

    apply(_secret("api", ENABLED, token="marker-1"))
    wait_until(
        lambda: world_lab.status_of("LoadTest", "mine", namespace).get("ok") or None, "the load runs", 90
    )
    for kind in ("Pod", "ConfigMap", "LoadTest", "Event"):
        assert "marker-" not in str(world_lab.objects(kind, namespace)), kind

    assert len(secrets()) == 3
    deleted = world_lab.faultlab("delete", "loadtest", "mine", "-n", namespace)
    assert deleted.returncode == 0, deleted.stderr
    wait_until(lambda: secrets() == {"api", "login"} or None, "the load's copy is deleted")
