"""A store that was there before the scenario and speaks only TLS, with certificates made for the test."""

import base64
from pathlib import Path

import pytest
import yaml

from faultlab_embedded.world.credentials import make_certificates

from tests.e2e.lab import ROOT, Lab

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(240)]
SERVE = """
[ "$POD_NAME" = valkey-0 ] || set -- --replicaof valkey-0.valkey 6379
exec valkey-server --dir /data --appendonly yes --protected-mode no --repl-diskless-sync-delay 0 \
  --port 0 --tls-port 6379 --tls-replication yes --tls-auth-clients no \
  --tls-cert-file /tls/tls.crt --tls-key-file /tls/tls.key --tls-ca-cert-file /tls/ca.crt "$@"
"""


def test_a_valkey_with_tls_and_a_log_survives_a_kill(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    """This is also the counterpart of the library's scenario, which loses everything without the log."""
    scenario = yaml.safe_load((ROOT / "chaos/scenarios/valkey-restarts-empty.yaml").read_text())
    service, servers, system = scenario["spec"].pop("systems")
    made = make_certificates([], ["valkey.test"])
    files = {"ca.crt": made.ca, "tls.crt": made.certificate, "tls.key": made.key}
    data = {name: base64.b64encode(content).decode() for name, content in files.items()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls"}, "data": data}
    pod = servers["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    container["command"][-1] = SERVE
    container["volumeMounts"].append({"name": "tls", "mountPath": "/tls"})
    container["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    pod["securityContext"] |= {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
    pod["volumes"].append({"name": "tls", "secret": {"secretName": "tls"}})
    system["spec"]["tls"] = {"caSecret": {"name": "tls"}, "serverName": "valkey.test"}
    applied = world_lab.apply(tmp_path, namespace, secret, service, servers, system)
    assert applied.returncode == 0, applied.stderr

    scenario["spec"]["expect"] = [{"check": "acknowledgedWritesKept"}]
    (tmp_path / "scenario.yaml").write_text(yaml.safe_dump(scenario))
    code, verdict = world_lab.run(tmp_path / "scenario.yaml", tmp_path / "out", "-n", namespace)
    assert (code, verdict.get("verdict")) == (0, "Pass"), (tmp_path / "out.log").read_text()
    assert verdict["operations"]["ok"] > 1000
