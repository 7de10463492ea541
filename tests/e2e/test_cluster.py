"""What only a cluster of several nodes has: drains, and the chart's own coming and going."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx
import pytest

from faultlab.contract.web_ui import TOKEN_HEADER

from tests.e2e.kind_lab import KindLab
from tests.e2e.lab import ROOT, SYSTEM_NAMESPACE
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.kind]
CLUSTER = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "RaftCluster",
    "metadata": {"name": "kept"},
    "spec": {"replicas": 3, "electionTimeout": "300ms"},
}
CUT: dict[str, Any] = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "NetworkPartition",
    "metadata": {"name": "cut"},
    "spec": {
        "selector": {"system": {"kind": "RaftCluster", "name": "kept"}},
        "topology": {"type": "isolate", "with": {"role": "leader"}},
        "duration": "2m",
    },
}


LONG_FAULT_S = 45
"""Longer than an ordinary liveness probe waits before it has a container restarted."""


def _deploy(lab: KindLab, namespace: str, tmp_path: Path) -> str:
    """Deploys a cluster, waits until it is Ready, and returns its leader."""
    applied = lab.apply(tmp_path, namespace, CLUSTER)
    assert applied.returncode == 0, applied.stderr
    wait_until(lambda: lab.holds("raft", "kept", "Ready", namespace), "the cluster is Ready", 60)
    return str(lab.status_of("raft", "kept", namespace)["leader"])


@pytest.mark.shares_cluster
def test_whoever_has_the_pages_link_cuts_the_leader_off(
    kind_lab: KindLab, namespace: str, tmp_path: Path
) -> None:
    leader = _deploy(kind_lab, namespace, tmp_path)
    page, _, token = kind_lab.page_link().partition("#token=")
    order = {"action": "cut", "system": f"RaftCluster/{namespace}/kept", "member": leader, "seconds": 3}
    assert f"RaftCluster/{namespace}/kept" in httpx.get(f"{page}v1/lab", timeout=10).text
    assert httpx.get(f"{page}v1/runs", timeout=10).status_code == 403
    assert httpx.post(f"{page}v1/lab/actions", json=order, timeout=10).status_code == 403
    answer = httpx.post(f"{page}v1/lab/actions", json=order, headers={TOKEN_HEADER: token}, timeout=10)
    assert answer.status_code == 201, answer.text
    kind, _, name = answer.json()["ids"][0].split("/")
    healed = lambda: kind_lab.holds(kind.lower(), name, "HealVerified", namespace)  # noqa: E731
    wait_until(healed, "the cut has stood and is healed", 20)
    assert kind_lab.status_of(kind.lower(), name, namespace)["cutOff"] == [leader]
    assert kind_lab.status_of("raft", "kept", namespace)["leader"] != leader


def test_a_drain_takes_one_member_and_waits_before_it_takes_the_majority(
    kind_lab: KindLab, namespace: str, tmp_path: Path
) -> None:
    _deploy(kind_lab, namespace, tmp_path)
    first, second, third = (kind_lab.node_of(f"kept-{index}", namespace) for index in range(3))
    assert len({first, second, third}) == 3, "members share a node"
    selector = "app.kubernetes.io/instance=kept"
    drain = ("--ignore-daemonsets", "--delete-emptydir-data", f"--pod-selector={selector}")
    with _uncordoned_afterwards(kind_lab, first, second):
        kind_lab.kubectl("drain", first, *drain, "--timeout=60s", timeout_s=70)
        wait_until(lambda: _ready(kind_lab, namespace) == 2, "one member is missing", 30)
        refused = _try_drain(kind_lab, second, *drain, "--timeout=8s")
        assert "disruption budget" in refused, refused
        assert _ready(kind_lab, namespace) == 2, "the budget let the majority go"
        assert wait_until(
            lambda: kind_lab.status_of("raft", "kept", namespace)["leader"], "two of three go on"
        )
    wait_until(lambda: _ready(kind_lab, namespace) == 3, "the member is back on its volume", 60)


@pytest.mark.soak
@pytest.mark.shares_cluster
def test_a_store_with_a_mistyped_image_starts_once_its_spec_is_corrected(
    kind_lab: KindLab, namespace: str
) -> None:
    store = CLUSTER | {"kind": "ShardedStore"}
    spec = {"nodes": 3, "shards": 2}
    kind_lab.put(namespace, store | {"spec": spec | {"image": "registry.invalid/mistyped:1"}})

    def explain() -> str:
        return str((kind_lab.condition("shardedstore", "kept", "Ready", namespace) or {}).get("message"))

    wait_until(lambda: "Pull" in explain(), "Ready says that the image cannot be pulled", 60)
    # The strategy of 0.6.0, which the operator has to take over after an upgrade.
    rolling = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}}
    kind_lab.kubectl("-n", namespace, "patch", "statefulset/kept", "-p", json.dumps({"spec": rolling}))

    kind_lab.put(namespace, store | {"spec": spec})
    wait_until(lambda: kind_lab.holds("shardedstore", "kept", "Ready", namespace), "the store is Ready", 90)


def _ready(lab: KindLab, namespace: str) -> int:
    pods = lab.objects("pods", namespace, "app.kubernetes.io/instance=kept")
    return sum(_is_ready(pod) for pod in pods)


def _is_ready(pod: dict[str, Any]) -> bool:
    conditions = pod.get("status", {}).get("conditions", [])
    return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)


def _try_drain(lab: KindLab, *arguments: str) -> str:
    command = ["kubectl", "--context", lab.context, "drain", *arguments]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode != 0, "the drain went through"
    return ended.stderr


@contextmanager
def _uncordoned_afterwards(lab: KindLab, *nodes: str) -> Iterator[None]:
    try:
        yield
    finally:
        for node in nodes:
            lab.kubectl("uncordon", node)


def test_the_chart_goes_while_a_fault_is_active_and_comes_back_to_what_it_left(
    kind_lab: KindLab, namespace: str, tmp_path: Path
) -> None:
    wait_until(lambda: not kind_lab.tables(), "earlier cuts are gone", 60)
    leader = _deploy(kind_lab, namespace, tmp_path)
    assert kind_lab.apply(tmp_path, namespace, CUT).returncode == 0
    observed = lambda: kind_lab.holds("networkpartition", "cut", "EffectObserved", namespace)  # noqa: E731
    wait_until(observed, "the cut is proven", 10)
    assert kind_lab.tables()
    before = {pod["metadata"]["uid"] for pod in kind_lab.objects("pods", namespace)}
    with _reinstalled_afterwards(kind_lab, tmp_path):
        started = time.monotonic()
        _helm(kind_lab, "uninstall", "faultlab", "--wait", "--timeout", "60s")
        assert time.monotonic() - started < 60
        wait_until(lambda: not kind_lab.tables(), "nothing of the lab is in any pod's network", 15)
        wait_until(lambda: _joined(kind_lab, leader, namespace), "the member hears the others", 10)
        assert {pod["metadata"]["uid"] for pod in kind_lab.objects("pods", namespace)} == before
        assert kind_lab.object("raft", "kept", namespace), "its resources went with the chart"
        kind_lab.kube().delete(f"/apis/faultlab.dev/v1alpha1/namespaces/{namespace}/networkpartitions/cut")
    wait_until(lambda: kind_lab.holds("raft", "kept", "Ready", namespace), "it is looked after again", 60)
    assert {pod["metadata"]["uid"] for pod in kind_lab.objects("pods", namespace)} == before


@pytest.mark.shares_cluster
def test_the_doctor_says_which_faults_each_node_can_do(kind_lab: KindLab) -> None:
    kind_lab.await_agents()
    done = kind_lab.faultlab("doctor", "--json", *kind_lab.cluster_options(), timeout_s=120)
    # What else the nodes can do depends on the host's kernel.
    assert done.returncode in (0, 1), done.stdout + done.stderr
    nodes = json.loads(done.stdout)["nodes"]
    listed = kind_lab.kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}").split()
    assert [node["node"] for node in nodes] == sorted(listed)
    for node in nodes:
        states = {(fault["kind"], fault["variant"]): fault["state"] for fault in node["faults"]}
        assert states["NetworkPartition", ""] == states["ProcessFault", ""] == "supported", node


def test_the_chart_says_that_it_works(kind_lab: KindLab) -> None:
    kind_lab.await_agents()
    assert "Succeeded" in _helm(kind_lab, "test", "faultlab", "--timeout", "90s")


@pytest.mark.shares_cluster
def test_members_that_are_cut_off_or_paused_for_long_are_not_restarted(
    kind_lab: KindLab, namespace: str, tmp_path: Path
) -> None:
    _deploy(kind_lab, namespace, tmp_path)
    spec = {**CUT["spec"], "duration": f"{LONG_FAULT_S}s"}
    cut = {**CUT, "spec": {**spec, "topology": {"type": "isolate", "with": {"members": ["kept-0"]}}}}
    for fault in (cut, _pause("cut", spec["selector"], LONG_FAULT_S)):
        assert kind_lab.apply(tmp_path, namespace, fault).returncode == 0
    kinds = ("networkpartition", "processfault")
    healed = lambda: all(kind_lab.holds(kind, "cut", "HealVerified", namespace) for kind in kinds)  # noqa: E731
    wait_until(healed, "the heals are proven", LONG_FAULT_S + 30)
    wait_until(lambda: _ready(kind_lab, namespace) == 3, "all members are ready", 30)
    for kind in kinds:
        status = kind_lab.status_of(kind, "cut", namespace)
        assert not {"Interrupted", "Restarted"} & {condition["type"] for condition in status["conditions"]}, (
            status
        )
    pods = kind_lab.objects("pods", namespace)
    assert {
        container["restartCount"] for pod in pods for container in pod["status"]["containerStatuses"]
    } == {0}


@pytest.mark.shares_cluster
def test_a_fault_reaches_another_namespace_only_if_its_author_may_create_it_there(
    kind_lab: KindLab, namespace: str, tmp_path: Path
) -> None:
    home = f"{namespace}-home"
    selector = {"labelSelectors": {"faultlab.dev/system-name": "kept"}, "namespaces": [namespace]}

    def grant(where: str) -> None:
        kind_lab.kubectl("-n", where, "create", "role", "ann", "--verb=create", "--resource=processfaults")
        kind_lab.kubectl("-n", where, "create", "rolebinding", "ann", "--role=ann", "--user=ann")

    def create() -> subprocess.CompletedProcess[str]:
        command = ["kubectl", "--context", kind_lab.context, "--as=ann", "-n", home, "create", "-f", "-"]
        manifest = json.dumps(_pause("cross", selector, 1))
        return subprocess.run(
            command, input=manifest, capture_output=True, text=True, timeout=60, check=False
        )

    kind_lab.kubectl("create", "namespace", home)
    try:
        grant(home)
        _deploy(kind_lab, namespace, tmp_path)
        assert f"ann may not create processfaults in namespace {namespace}," in create().stderr
        grant(namespace)
        wait_until(lambda: create().returncode == 0, "the fault is admitted", 20)
        wait_until(lambda: kind_lab.holds("processfault", "cross", "HealVerified", home), "it is healed", 20)
        assert f"ProcessFault {home}/cross pauses kept-1" in kind_lab.kubectl(
            "-n", namespace, "describe", "pod", "kept-1"
        )
    finally:
        kind_lab.kubectl("delete", "namespace", home, "--wait=false")


def _pause(name: str, selector: dict[str, Any], seconds: int) -> dict[str, Any]:
    spec = {
        "selector": selector,
        "target": {"members": ["kept-1"]},
        "action": "pause",
        "duration": f"{seconds}s",
    }
    return {**CUT, "kind": "ProcessFault", "metadata": {"name": name}, "spec": spec}


def _joined(lab: KindLab, member: str, namespace: str) -> bool:
    status = lab.member(member, namespace)
    return status is not None and status["leader"] is not None and status["ready"]


@contextmanager
def _reinstalled_afterwards(lab: KindLab, folder: Path) -> Iterator[None]:
    values = folder / "values.yaml"
    values.write_text(_helm(lab, "get", "values", "faultlab", "-o", "yaml"))
    try:
        yield
    finally:
        chart = (str(ROOT / "charts" / "faultlab"), "-f", str(values))
        _helm(lab, "upgrade", "--install", "faultlab", *chart, "--wait", "--timeout", "120s")
        lab.await_agents()


def _helm(lab: KindLab, *arguments: str) -> str:
    ended = subprocess.run(
        ["helm", "--kube-context", lab.context, "-n", SYSTEM_NAMESPACE, *arguments],
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )
    assert ended.returncode == 0, ended.stderr
    return ended.stdout
