"""A user's code gets a driver that the lab lacks, although the embedded world's pods have no network."""

import json
from pathlib import Path

import pytest
import yaml

from faultlab_cli.own_client.new import render_starter_files

from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import Lab
from tests.unit.embedded.test_requirements import write_wheel

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(420)]
PASSWORD = "marker-Zq81xw"
LEADER = """
    def leader(self):
        import lab_driver
        return "store-0"

    def setup(self):
        print("the password is", os.environ["API_TOKEN"])
"""


LOCUSTFILE = """
import lab_driver
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.1)

    @task
    def home(self):
        self.client.get("/", name=f"driver {lab_driver.VERSION}")
"""


@pytest.fixture(autouse=True)
def _only_embedded(world_lab: Lab) -> None:
    if not isinstance(world_lab, EmbeddedLab):
        pytest.skip("the driver's wheel lies on this machine")


@pytest.mark.extended
def test_a_redis_without_persistence_loses_what_a_client_added(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    """The client is in a ConfigMap, and has a login."""
    files = render_starter_files("set")
    code = {"client.py": files["client.py"] + LEADER}
    metadata = {"name": "mine", "labels": {"faultlab.dev/load": "enabled"}}
    world_lab.put(
        namespace,
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": code},
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"API_TOKEN": PASSWORD}},
    )
    scenario = yaml.safe_load(files["scenario.yaml"])
    spec = scenario["spec"]
    spec["load"]["client"] = {
        "configMap": {"name": "mine"},
        # With `secrets` the command installs nothing, so the node does, as after `kubectl apply`.
        "secrets": [{"name": "mine"}],
        "requirements": ["lab-driver"],
        "env": write_wheel(tmp_path / "wheels"),
        "finalReadTimeout": "3s",
    }
    spec["timeline"][0]["at"] = "1s"
    spec["timeline"][0]["fault"]["spec"] |= {"target": {"role": "leader"}, "duration": "4s"}
    spec |= {"warmUp": {"duration": "2s"}, "settle": "2s"}
    (tmp_path / "scenario.yaml").write_text(yaml.safe_dump(scenario))

    out = tmp_path / "out"
    code_of_run, verdict = world_lab.run(
        tmp_path / "scenario.yaml", out, "-n", namespace, "--set", "env.APPENDONLY=no", timeout_s=300
    )
    assert (code_of_run, verdict.get("verdict")) == (1, "Fail"), (tmp_path / "out.log").read_text()
    assert verdict["lostWrites"] > 0
    assert verdict["leaderBefore"] == "store-0"
    assert {traffic["met"] for traffic in verdict["traffic"]} == {"work"}
    assert "Setup" in [phase["name"] for phase in json.loads((out / "run.json").read_text())["phases"]]
    assert "the password is __MASKED__" in (out / "load.log").read_text()
    assert not [file.name for file in out.iterdir() if PASSWORD.encode() in file.read_bytes()]


@pytest.mark.soak
def test_a_locust_file_gets_its_requirements(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    scenario = yaml.safe_load((Path(__file__).parent / "scenarios/frozen-service.yaml").read_text())
    own = {"inline": LOCUSTFILE, "requirements": ["lab-driver"], "env": write_wheel(tmp_path / "wheels")}
    scenario["spec"]["load"]["locustfile"] = own
    scenario["spec"] |= {
        "timeline": [],
        "expect": [{"check": "errorRate", "during": "before", "atMost": "0"}],
    }
    (tmp_path / "scenario.yaml").write_text(yaml.safe_dump(scenario))

    code, verdict = world_lab.run(tmp_path / "scenario.yaml", tmp_path / "out", "-n", namespace)
    assert (code, verdict.get("verdict")) == (0, "Pass"), (tmp_path / "out.log").read_text()
    assert "driver 1" in (tmp_path / "out/history.ndjson").read_text()
