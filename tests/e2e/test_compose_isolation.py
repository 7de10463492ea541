"""A copy starts only where it cannot reach the outside: here, a server in another namespace."""

import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import Lab
from tests.e2e.network_policies import has_enforcing_plugin
from tests.e2e.test_external_hosts import CONNECT, IMAGE, SERVER, server_pod
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(600)]


@pytest.fixture
def outside(world_lab: Lab) -> Iterator[str]:
    """The address of a user's server."""
    name = f"t-outside-{secrets.token_hex(2)}"
    world_lab.make_namespace(name, {})
    try:
        world_lab.put(name, server_pod("orders", SERVER))
        wait_until(lambda: world_lab.holds("Pod", "orders", "Ready", name), "the server is up", 120)
        yield world_lab.objects("pods", name)[0]["status"]["podIP"]
    finally:
        world_lab.begin_to_delete_namespace(name)


@pytest.fixture
def copy(world_lab: Lab) -> Iterator[str]:
    """The name of the copy's namespace."""
    name = f"t-copy-{secrets.token_hex(2)}"
    yield name
    world_lab.begin_to_delete_namespace(name)


def find(lab: Lab, folder: Path, copy: str, *options: str) -> subprocess.CompletedProcess[str]:
    service = {"image": IMAGE, "command": ["python", "-c", SERVER], "stop_grace_period": "1s"}
    stock = service | {"restart": "always", "healthcheck": {"test": "true"}}
    services = {"web": service | {"ports": ["8080:8080"]}, "stock": stock}
    file = folder / "compose.yaml"
    file.write_text(yaml.safe_dump({"services": services}))
    options += ("-n", copy, f"--out={folder / 'found'}", "--budget=30s", "--keep")
    return lab.faultlab("find", str(file), *options, timeout_s=400)


def assert_is_refused(lab: Lab, folder: Path, copy: str, reason: str) -> None:
    search = find(lab, folder, copy)
    assert search.returncode == 2, search.stdout + search.stderr
    assert all(words in " ".join(search.stderr.split()) for words in (reason, "--allow-outside"))
    assert "Starting web" not in search.stdout + search.stderr
    wait_until(lambda: not lab.object("namespaces", copy), "the namespace is removed", 60)


@pytest.mark.embedded
@pytest.mark.usefixtures("outside")
def test_the_embedded_world_refuses_a_copy_beside_a_users_pod(world_lab: Lab, tmp_path: Path, copy) -> None:
    assert_is_refused(world_lab, tmp_path, copy, "/orders")


@pytest.mark.kind
def test_a_cluster_that_enforces_no_policy_refuses_a_copy(kind_lab: KindLab, tmp_path: Path, copy) -> None:
    if has_enforcing_plugin(kind_lab):
        pytest.skip("kind's own network plugin enforces policies")
    assert_is_refused(kind_lab, tmp_path, copy, "does not enforce")


@pytest.mark.kind
@pytest.mark.usefixtures("enforced_policies")
def test_under_enforcement_a_copy_reaches_only_itself(
    kind_lab: KindLab, tmp_path: Path, copy, outside
) -> None:
    search = find(kind_lab, tmp_path, copy)
    assert (tmp_path / "found" / "find.json").exists(), search.stdout + search.stderr

    def can_reach(host: str) -> bool:
        script = f"{CONNECT}; print('reached')"
        command = ("exec", "deploy/web", "--", "python", "-c", script, host, "2")
        return "reached" in kind_lab.kubectl("-n", copy, *command, check=False)

    wait_until(lambda: can_reach("stock"), "web reaches the copy's other service by its name", 60)
    assert not can_reach(outside)
    kind_lab.kubectl("-n", copy, "delete", "networkpolicy", "compose-egress")
    wait_until(lambda: can_reach(outside), "the server answers without the policy", 60)
