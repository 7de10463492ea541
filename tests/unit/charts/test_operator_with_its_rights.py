"""The operator as a process with its account's token and nothing more: no request of its work is refused."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab.contract.web_ui import TOKEN_HEADER

from tests.support.polling import wait_until
from tests.unit.charts.chart_cluster import Cluster
from tests.unit.charts.chart_lab import NAMESPACE, ROOT, Object

REFUSED = re.compile(r"(?<!\d,)\b40[13]\b|forbidden|not enough permissions", re.IGNORECASE)
"""Matches a refusal in a log line, but not a timestamp that ends in ,401 or ,403."""


class Operator:
    """A running `faultlab-operator`."""

    def __init__(self, cluster: Cluster, folder: Path, namespaces: str) -> None:
        self._log = folder / "operator.log"
        kubeconfig = folder / "kubeconfig"
        kubeconfig.write_text(cluster.api.kubeconfig(cluster.token("faultlab-operator")))
        with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as two:
            ports = one.getsockname()[1], two.getsockname()[1]
        environment = {key: value for key, value in os.environ.items() if not key.startswith("KUBERNETES_")}
        environment |= {
            "KUBECONFIG": str(kubeconfig),
            "POD_NAME": "operator",
            "POD_NAMESPACE": NAMESPACE,
            "FAULTLAB_NAMESPACES": namespaces,
            "FAULTLAB_DATA_DIR": str(folder / "data"),
            "FAULTLAB_HTTP_PORT": str(ports[0]),
            "FAULTLAB_LOCUST_PORT": str(ports[1]),
            "FAULTLAB_SCENARIOS": str(ROOT / "chaos" / "scenarios"),
        }
        self._environment = environment
        with self._log.open("wb") as out:
            self._process = subprocess.Popen(
                [sys.executable, "-m", "faultlab_operator.main"], env=environment, stdout=out, stderr=out
            )

    def until(self, done: Callable[[], object], what: str) -> None:
        """Waits for a condition. Fails at once if the operator ends, and adds its log to a failure."""
        try:
            wait_until(lambda: done() or self._process.poll() is not None, what)
            assert self._process.poll() is None, "the operator ended"
        except AssertionError as error:
            error.add_note(self.log())
            raise

    def log(self) -> str:
        return self._log.read_text()

    def refusals(self) -> list[str]:
        return [line for line in self.log().splitlines() if REFUSED.search(line)]

    def link(self) -> str:
        """Returns the link to the web UI, as the program prints it in the operator's pod."""
        command = [sys.executable, "-m", "faultlab_operator.main", "--page"]
        done = subprocess.run(command, env=self._environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def stop(self) -> None:
        self._process.send_signal(signal.SIGTERM)
        try:
            self._process.wait(10)
        finally:
            self._process.kill()
            self._process.wait()


@pytest.fixture(params=["", "faultlab"], ids=["all namespaces", "one namespace"])
def operator(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path: Path
) -> Iterator[tuple[Cluster, Operator]]:
    served: str = request.param
    cluster.ensure_installed({"operator": {"watchNamespaces": [served]}} if served else {})
    running = Operator(cluster, tmp_path, served)
    yield cluster, running
    running.stop()


def get(cluster: Cluster, path: str) -> dict[str, Any]:
    """Returns the object at the path, or an empty one if there is none."""
    status, answer = cluster.api.request("GET", path)
    return answer if status == 200 else {}


SYSTEM_OF_NOBODY = {"system": {"kind": "RaftCluster", "name": "nobody"}}
PARTITION: Object = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "NetworkPartition",
    "metadata": {"name": "waiting"},
    "spec": {
        "selector": SYSTEM_OF_NOBODY,
        "topology": {"type": "isolate", "with": {"members": ["nobody-0"]}},
        "duration": "10s",
    },
}
LOAD: Object = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "LoadTest",
    "metadata": {"name": "waiting"},
    "spec": SYSTEM_OF_NOBODY,
}
SCENARIO: Object = yaml.safe_load((ROOT / "chaos/scenarios/raft-leader-partition.yaml").read_text())
GOOD = yaml.safe_load((ROOT / "tests/unit/operator/api/good_specs.yaml").read_text())
OWN_STORE: Object = next(
    {"apiVersion": "faultlab.dev/v1alpha1", **case["resource"]}
    for case in GOOD
    if case["name"] == "a scenario that brings its store along"
)
LAB = "namespaces/faultlab"
OURS = f"/apis/faultlab.dev/v1alpha1/{LAB}"


def test_nothing_of_its_work_is_refused(operator: tuple[Cluster, Operator]) -> None:
    """Covers what the operator does where no pod runs: children and statuses, the key and the lock."""
    cluster, running = operator
    scenario, system = SCENARIO["metadata"]["name"], SCENARIO["spec"]["systems"][0]["metadata"]["name"]
    given = {
        f"{OURS}/scenarios/{scenario}": SCENARIO,
        f"{OURS}/scenarios/own-store": OWN_STORE,
        f"{OURS}/networkpartitions/waiting": PARTITION,
        f"{OURS}/loadtests/waiting": LOAD,
    }
    children = [
        f"{OURS}/raftclusters/{system}",
        f"/api/v1/{LAB}/configmaps/{system}-config",
        f"/api/v1/{LAB}/secrets/{system}-peers",
        f"/api/v1/{LAB}/services/{system}",
        f"/apis/apps/v1/{LAB}/statefulsets/{system}",
        f"/apis/policy/v1/{LAB}/poddisruptionbudgets/{system}",
        f"{OURS}/existingsystems/store",
        f"/api/v1/{LAB}/configmaps/store",
        f"/api/v1/{LAB}/services/store",
        f"/apis/apps/v1/{LAB}/statefulsets/store",
        f"/apis/apps/v1/{LAB}/deployments/proxy",
        f"/apis/policy/v1/{LAB}/poddisruptionbudgets/store",
    ]
    stray = f"/apis/faultlab.dev/v1alpha1/namespaces/{NAMESPACE}/loadtests/waiting"
    home = [
        f"/api/v1/namespaces/{NAMESPACE}/secrets/faultlab-agent",
        f"/api/v1/namespaces/{NAMESPACE}/secrets/faultlab-token",
        f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/faultlab-operator",
    ]
    try:
        for path, obj in given.items():
            status, answer = cluster.api.request("POST", path.rpartition("/")[0], obj)
            assert status == 201, answer["message"]
        assert cluster.api.request("POST", stray.rpartition("/")[0], LOAD)[0] == 201
        for path in (*home, *children):
            running.until(lambda path=path: get(cluster, path), path)
        for path in (*given, children[0]):
            running.until(lambda path=path: get(cluster, path).get("status"), f"status of {path}")
        assert not running.refusals()
    finally:
        # Nobody collects garbage here.
        for path in (*given, *children, stray):
            cluster.api.request("DELETE", path)


def test_scenarios_are_run_and_faults_healed_from_the_page(operator: tuple[Cluster, Operator]) -> None:
    cluster, running = operator
    name, wanted = SCENARIO["metadata"]["name"], {"action": "run", "scenario": SCENARIO["metadata"]["name"]}
    paths = [f"{OURS}/scenarios/{name}", f"{OURS}/networkpartitions/waiting"]
    running.until(lambda: "serving" in running.log(), "it leads")
    page, _, token = running.link().partition("/#token=")

    def do(order: Object) -> int:
        headers = {TOKEN_HEADER: token, "Content-Type": "application/json"}
        request = urllib.request.Request(f"{page}/v1/lab/actions", json.dumps(order).encode(), headers)
        try:
            with urllib.request.urlopen(request, timeout=20) as answer:
                return int(answer.status)
        except urllib.error.HTTPError as error:
            return error.code

    def run_again() -> bool:
        """Ends the run at each attempt, since a pass of the operator that is under way overwrites that."""
        if get(cluster, paths[0]):
            done = ("--subresource=status", "--type=merge", '-p={"status": {"phase": "Done"}}')
            cluster.kubectl("-n", "faultlab", "patch", "scenario", name, *done)
        return do(wanted) == 201

    try:
        assert cluster.api.request("POST", f"{OURS}/networkpartitions", PARTITION)[0] == 201
        running.until(lambda: do(wanted) == 201, "the scenario is made")
        first = get(cluster, paths[0])["metadata"]["uid"]
        running.until(run_again, "it makes room for the next")
        assert get(cluster, paths[0])["metadata"]["uid"] != first
        assert do({"action": "heal"}) == 201
        assert "faultlab.dev/heal" in get(cluster, paths[1])["metadata"]["annotations"]
        assert not running.refusals()
    finally:
        for path in paths:
            cluster.api.request("DELETE", path)
