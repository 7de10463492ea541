"""A NetworkFault on a host outside the cluster. That host is a server which the test starts."""

import json
import secrets
import subprocess
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import Lab
from tests.support.kernel import skip_without_shaping
from tests.support.manual_pages import blocks
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.soak]
Document = dict[str, Any]
API, IMAGE, NAME = "faultlab.dev/v1alpha1", "python:3.15-slim", "payments.example.test"
SYSTEM = {"kind": "ExistingSystem", "name": "shop"}
SHOP = {"labels": {"app": "shop"}}
SERVER = """
import http.server, sys, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            for url in sys.argv[1:]:
                urllib.request.urlopen(url, timeout=1).close()
            self.send_response(200)
        except OSError:
            self.send_response(502)
        self.end_headers()
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
"""
ADD_ADDRESS = """
import fcntl, socket, struct
address = struct.pack("16sH2x4s16x", b"eth0:1", socket.AF_INET, socket.inet_aton({!r}))
fcntl.ioctl(socket.socket(), 0x8916, address)  # SIOCSIFADDR
"""
CONNECT = "import socket, sys; socket.create_connection((sys.argv[1], 8080), float(sys.argv[2]))"


def server_pod(name: str, *command: str, **spec: Any) -> Document:
    probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 2}
    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["python", "-c", *command],
        "readinessProbe": probe,
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [container], **spec},
    }


@pytest.fixture
def namespace(world_lab: Lab) -> Iterator[str]:
    """Without Pod Security, as these pods are written as most users' are."""
    name = f"t-external-{secrets.token_hex(2)}"
    world_lab.make_namespace(name, {"faultlab.dev/chaos": "enabled"})
    yield name
    world_lab.begin_to_delete_namespace(name)


@pytest.mark.embedded
def test_a_host_that_is_a_pods_second_address(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    """The world has no way out, so a pod that is no member takes an address that no pod is ever given."""
    skip_without_shaping()
    (node,) = world_lab.kube().get("/api/v1/nodes")["items"]
    address = str(ip_address(node["status"]["addresses"][0]["address"]) + 98)
    world_lab.put(namespace, server_pod("payments", ADD_ADDRESS.format(address) + SERVER))
    wait_until(lambda: world_lab.holds("Pod", "payments", "Ready", namespace), "the host is up", 120)
    check_faults_on(address, world_lab, namespace, tmp_path)


@pytest.mark.kind
def test_a_container_beside_kind(kind_lab: KindLab, namespace: str, tmp_path: Path) -> None:
    skip_without_shaping()

    def docker(*arguments: str) -> str:
        done = subprocess.run(["docker", *arguments], capture_output=True, text=True, timeout=120, check=True)
        return done.stdout.strip()

    (network,) = json.loads(docker("inspect", kind_lab.nodes()[0]))[0]["NetworkSettings"]["Networks"]
    container = docker("run", "--detach", "--network", network, IMAGE, "python", "-c", SERVER)
    try:
        address = json.loads(docker("inspect", container))[0]["NetworkSettings"]["Networks"][network]
        check_faults_on(address["IPAddress"], kind_lab, namespace, tmp_path)
    finally:
        docker("rm", "--force", container)


def check_faults_on(address: str, lab: Lab, namespace: str, folder: Path) -> None:
    service = {"selector": {"app": "shop"}, "ports": [{"port": 8080}]}
    system = {"selector": {"matchLabels": {"app": "shop"}}, "speaks": "http"}
    system["service"] = {"name": "shop", "port": 8080}
    lab.put(
        namespace,
        server_pod(
            "shop", SERVER, f"http://{NAME}:8080/", hostAliases=[{"ip": address, "hostnames": [NAME]}]
        ),
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shop"}, "spec": service},
        {"apiVersion": API, "kind": "ExistingSystem", "metadata": {"name": "shop"}, "spec": system},
    )
    wait_until(lambda: lab.holds("ExistingSystem", "shop", "Ready", namespace), "the shop is ready", 120)
    _names_inside_the_cluster_or_nowhere_are_refused(lab, namespace)
    _a_cut_to_everything_leaves_the_cluster_alone(lab, namespace)
    _a_run_shows_the_cut_host(address, lab, namespace, folder)


def cut(lab: Lab, namespace: str, name: str, host: str, **metadata: Any) -> None:
    spec = {"selector": {"system": SYSTEM}, "of": SHOP, "externalHosts": [host], "loss": {"percent": "100"}}
    fault = {"apiVersion": API, "kind": "NetworkFault", "metadata": {"name": name, **metadata}}
    lab.put(namespace, fault | {"spec": spec | {"duration": "5m"}})


def _names_inside_the_cluster_or_nowhere_are_refused(lab: Lab, namespace: str) -> None:
    for name, host, why in (
        ("inside", f"shop.{namespace}", "belongs to a Service"),
        ("nowhere", f"nobody.{namespace}.svc.cluster.local.", "does not resolve in shop"),
    ):
        cut(lab, namespace, name, host)
        status = lambda name=name: lab.status_of("NetworkFault", name, namespace)  # noqa: E731
        wait_until(lambda status=status: status().get("state") == "Refused", f"{host} is refused", 60)
        assert why in status()["message"]
        lab.kube().delete(lab.kube().find_resource("NetworkFault").build_path(namespace, name), wait_s=10)


def _a_cut_to_everything_leaves_the_cluster_alone(lab: Lab, namespace: str) -> None:
    def connects(host: str, wait_s: str = "20") -> bool:
        command = ("exec", "shop", "-n", namespace, *lab.cluster_options(), "--", "python", "-c", CONNECT)
        done = lab.faultlab(*command, host, wait_s)
        assert done.returncode == 0 or "TimeoutError" in done.stderr, done.stderr
        return done.returncode == 0

    def status() -> Document:
        return lab.status_of("NetworkFault", "all", namespace)

    cut(lab, namespace, "all", "0.0.0.0/0")
    wait_until(lambda: status().get("injectedAt"), "it is injected", 60)
    assert connects(f"shop.{namespace}"), "a name, and a Service"
    assert (lab.condition("NetworkFault", "all", "EffectObserved", namespace) or {})[
        "reason"
    ] == "AwaitingTraffic"
    lab.put(namespace, server_pod("late", SERVER))
    wait_until(lambda: lab.holds("Pod", "late", "Ready", namespace), "a new pod is ready", 120)
    assert connects(lab.status_of("Pod", "late", namespace)["podIP"])
    assert not connects(NAME, "1")
    wait_until(lambda: status().get("observedAt"), "real packets prove it")
    assert lab.holds("Pod", "shop", "Ready", namespace), "the kubelet's probes pass"
    cut(lab, namespace, "all", "0.0.0.0/0", annotations={"faultlab.dev/heal": "now"})
    wait_until(lambda: status().get("healVerifiedAt"), "it has healed")
    assert connects(NAME)


def _a_run_shows_the_cut_host(address: str, lab: Lab, namespace: str, folder: Path) -> None:
    (block,) = (block for block in blocks("fault-kinds.md", "yaml") if "externalHosts" in block)
    documented = yaml.safe_load(block)
    documented["metadata"]["namespace"] = namespace
    scenario = folder / "scenario.yaml"
    scenario.write_text(yaml.safe_dump(documented))
    code, verdict = lab.run(scenario, folder / "run")
    assert code == 0, (folder / "run.log").read_text()
    assert f"the traffic from shop to {NAME} outside the cluster" in " ".join(verdict["story"])
    assert f"{NAME} was {address}" in (folder / "run" / "report.html").read_text()
