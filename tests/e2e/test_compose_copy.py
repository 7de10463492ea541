"""A copy keeps Compose's meaning where Kubernetes behaves differently from Docker."""

import json
from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import Lab

NAMESPACE = "t-compose-copy"
WEB = "mkdir /tmp/notes; echo $NOTE > /tmp/notes/first; exec python -m http.server -d /starts 8000"


def build_service(script: str, **fields: object) -> dict:
    return {
        "image": "python:3.15-slim",
        "command": ["sh", "-c", script.replace("$", "$$")],
        "volumes": ["starts:/starts"],
        "stop_grace_period": "1s",
        **fields,
    }


@pytest.mark.e2e
@pytest.mark.extended
@pytest.mark.also_on_kind
@pytest.mark.usefixtures("enforced_policies")
@pytest.mark.timeout(400)
def test_each_service_starts_once_and_a_protected_one_keeps_its_files(world_lab: Lab, tmp_path: Path) -> None:
    lab = world_lab
    services = {
        "fixtures": build_service("echo fixtures >> /starts/fixtures"),
        "worker": build_service(
            "echo worker >> /starts/worker; exec sleep 999", healthcheck={"test": "true"}
        ),
        "web": build_service(WEB, ports=["8000:8000"]),
    }
    (tmp_path / "compose.yaml").write_text(yaml.safe_dump({"services": services, "volumes": {"starts": {}}}))
    (tmp_path / "extra.yaml").write_text("services: {web: {env_file: web.env}}")
    (tmp_path / "web.env").write_text("NOTE=kept")
    options = (
        f"--override={tmp_path / 'extra.yaml'}",
        f"--out={tmp_path / 'found'}",
        "--budget=30s",
        "--protect=web",
        "--keep",
    )
    try:
        search = lab.faultlab(
            "find", str(tmp_path / "compose.yaml"), "-n", NAMESPACE, *options, timeout_s=300
        )
        assert "It does not restart web." in search.stdout, search.stdout + search.stderr
        assert "It may restart worker," in search.stdout
        assert json.loads((tmp_path / "found" / "find.json").read_text())["findings"] == []

        deployments = lab.objects("deployments", NAMESPACE)
        updated = {found["metadata"]["name"]: found["status"]["updatedReplicas"] for found in deployments}
        assert updated == {"web": 1, "worker": 1}
        (pod,) = lab.objects("pods", NAMESPACE, "com.docker.compose.service=web")
        place = (pod["metadata"]["name"], "-n", NAMESPACE, *lab.cluster_options())
        files = lab.faultlab("exec", *place, "--", "sh", "-c", "cat /starts/* /tmp/notes/first")
        assert files.stdout.split() == ["fixtures", "worker", "kept"]
    finally:
        lab.begin_to_delete_namespace(NAMESPACE)
