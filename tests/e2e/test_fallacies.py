"""The remedies in the manual prevent what their scenarios show."""

import hashlib
import json
import secrets
from pathlib import Path

import pytest

from tests.e2e.lab import ROOT, Lab

pytestmark = [pytest.mark.e2e, pytest.mark.soak]


def assert_prevented(lab: Lab, namespace: str, out: Path, name: str, *settings: str) -> None:
    options = [word for setting in settings for word in ("--set", setting)]
    code, verdict = lab.run(ROOT / "chaos" / "scenarios" / f"{name}.yaml", out, "-n", namespace, *options)
    assert code == 0, out.with_suffix(".log").read_text()
    assert verdict["checks"][0]["damage"] is None


def test_sessions_count_once(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    assert_prevented(world_lab, namespace, tmp_path / "out", "fallacy-reliable", "load.sessions=true")


def test_a_password_stops_the_stranger(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    password = secrets.token_hex()
    digest = hashlib.sha256(password.encode()).hexdigest()
    user = {"name": "app", "passwordSha256": digest, "rules": [{"prefix": "", "access": "all"}]}
    data = {"username": "app", "password": password, "users.json": json.dumps({"users": [user]})}
    metadata = {"name": "login", "labels": {"faultlab.dev/load": "enabled"}}
    secret = tmp_path / "secret.yaml"
    secret.write_text(
        json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
    )
    assert world_lab.faultlab("apply", "-n", namespace, "-f", str(secret)).returncode == 0
    settings = ("clientAuth.secretName=login", "load.clientAuth.secretName=login", "cleanup=never")
    settings += ("expect.0.forbidden=true",)
    assert_prevented(world_lab, namespace, tmp_path / "out", "fallacy-secure", *settings)
    (stranger,) = world_lab.objects("pods", namespace, "app=stranger")
    assert "NOAUTH" in world_lab.faultlab("logs", "-n", namespace, stranger["metadata"]["name"]).stdout
