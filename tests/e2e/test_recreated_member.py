"""A pod of somebody's own store is deleted under load, and comes back at another address."""

from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import ROOT, Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.extended, pytest.mark.timeout(240)]


def test_the_load_follows_a_primary_to_its_new_address(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    scenario = yaml.safe_load((ROOT / "chaos/scenarios/valkey-restarts-empty.yaml").read_text())["spec"]
    service, servers, system = scenario["systems"]
    pod = servers["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    container["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    pod["securityContext"] |= {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
    load = {**system, "kind": "LoadTest", "spec": scenario["load"] | {"mix": {"read": 0, "write": 1}}}
    applied = world_lab.apply(tmp_path, namespace, service, servers, system, load)
    assert applied.returncode == 0, applied.stderr
    kube = world_lab.kube()
    primary = kube.find_resource("pods").build_path(namespace, "valkey-0")

    def status(path: str) -> dict:
        return (kube.find(path) or {}).get("status") or {}

    def written() -> int:
        return status(kube.find_resource("loadtests").build_path(namespace, "valkey")).get("ok", 0)

    wait_until(lambda: written() > 100, "the load writes", 120)
    old_address = status(primary)["podIP"]
    kube.delete(primary)
    wait_until(lambda: status(primary).get("podIP") not in (None, old_address), "it has a new address", 60)
    # More than the status can lag behind: the load offers 150 writes a second.
    enough = written() + 1000
    wait_until(lambda: written() > enough, "the load writes again", 40)
