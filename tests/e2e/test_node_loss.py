"""A game day on kind: the three examples run, and each worker is lost in turn."""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import httpx
import pytest
import yaml

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_operator.core.nodes import is_not_ready

from tests.e2e.clusters import hand_over
from tests.e2e.kind_lab import KindLab, on_node
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, ROOT, Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.kind, pytest.mark.soak, pytest.mark.timeout(900)]

NAMESPACE = "t-game-day"
SYSTEMS = {"raft": "my-raft", "shardedstore": "my-shards", "lockcomparison": "my-locks"}
WINDOW_S = 80
"""Long enough for Kubernetes to see the node turn NotReady."""
ZONES = ["zone-a", "zone-b", "zone-c"]


@pytest.fixture(scope="module")
def lab(world_lab: Lab) -> Iterator[KindLab]:
    """The cluster, with the three examples running."""
    assert isinstance(world_lab, KindLab)
    world_lab.make_namespace(NAMESPACE, CHAOS_NAMESPACE_LABELS)
    try:
        for example in ("raft", "sharding", "locks"):
            for document in yaml.safe_load_all((ROOT / "examples" / f"{example}.yaml").read_text()):
                # A Scenario does not share a capacity with the standing load.
                document["spec"].pop("capacity", None)
                world_lab.put(NAMESPACE, document)
        yield world_lab
    finally:
        world_lab.delete_namespace(NAMESPACE, 120)


def build_resource(kind: str, name: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "faultlab.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@contextmanager
def power_off(lab: KindLab, node: str) -> Iterator[None]:
    lab.put(NAMESPACE, build_resource("NodeFault", "off", action="powerOff", nodes=[node], duration="10m"))
    try:
        wait_until(lambda: lab.holds("nodefault", "off", "EffectObserved", NAMESPACE), "it is proven", 10)
        yield
    finally:
        lab.kubectl("-n", NAMESPACE, "delete", "nodefault", "off")


@contextmanager
def stop_container(_lab: KindLab, node: str) -> Iterator[None]:
    try:
        subprocess.run(["docker", "stop", "-t", "0", node], check=True, timeout=60)
        yield
    finally:
        subprocess.run(["docker", "start", node], check=True, timeout=60)


def find_worker(lab: KindLab, zone: str) -> str:
    selector = f"topology.kubernetes.io/zone={zone}"
    return lab.kubectl("get", "nodes", "-l", selector, "-o", "jsonpath={.items[0].metadata.name}")


def await_health(lab: KindLab) -> None:
    for kind, name in SYSTEMS.items():
        for condition in ("Ready", "SurvivesNodeLoss"):
            wait_until(lambda: lab.holds(kind, name, condition, NAMESPACE), f"{name}: {condition}", 90)  # noqa: B023
    for name in ("my-raft", "my-shards"):
        wait_until(lambda: lab.holds("loadtest", name, "Ready", NAMESPACE), f"load {name} runs", 60)  # noqa: B023


def move_leader(lab: KindLab, node: str) -> None:
    status = lab.status_of("raft", "my-raft", NAMESPACE)
    members = [member["name"] for member in status["members"] if member["node"] == node]
    if status["leader"] not in members:
        hand_over(lab, NAMESPACE, members[0], "my-raft")


def open_windows(lab: KindLab) -> None:
    """Starts a Scenario on each of the two stores, and waits until both expect an outside fault."""
    safe = [{"check": "linearizable"}, {"check": "acknowledgedWritesKept"}]
    for kind, name, rate, expect in (
        ("RaftCluster", "my-raft", 280, [*safe, {"check": "failover", "atMost": "2500ms"}]),
        ("ShardedStore", "my-shards", 20, safe),
    ):
        load = {
            "system": {"kind": kind, "name": name},
            "arrival": {"mode": "constantRate", "operationsPerSecond": rate},
            "mix": {"read": 20, "write": 80},
        }
        window = {"kind": "OutsideFault", "spec": {"duration": f"{WINDOW_S}s"}}
        timeline = [{"at": "3s", "fault": window}]
        spec = {"load": load, "timeline": timeline, "expect": expect, "timeout": "10m"}
        lab.put(NAMESPACE, build_resource("Scenario", f"judge-{name}", **spec))
    wait = ("wait", "scenarios", "--all", "--for=condition=WindowOpen", "--timeout=90s")
    lab.kubectl("-n", NAMESPACE, *wait, timeout_s=100)


def count_work(lab: KindLab) -> list[int]:
    """Returns the successful operations of both standing loads, and the holds of both locks."""
    loads = [lab.status_of("loadtest", name, NAMESPACE)["ok"] for name in ("my-raft", "my-shards")]
    locks = lab.status_of("lockcomparison", "my-locks", NAMESPACE)["backends"]
    return [*loads, *(backend["holds"] for backend in locks)]


def assert_all_serve(lab: KindLab) -> None:
    before = count_work(lab)

    def count_new_work() -> list[int]:
        return [now - then for now, then in zip(count_work(lab), before, strict=True)]

    # No rate is expected: on two cores, a lock is taken about once a second here even without a fault.
    print("served:", wait_until(count_new_work, "all serve", 10, holds=lambda counts: min(counts) >= 10))
    assert all(lab.holds(kind, name, "Available", NAMESPACE) for kind, name in SYSTEMS.items())


def assert_pages_show(lab: KindLab, lost: str) -> None:
    page, _, token = lab.page_link().partition("#token=")
    with httpx.Client(headers={TOKEN_HEADER: token}, timeout=10) as client:
        shown = client.get(f"{page}v1/lab").json()
        systems = [system for system in shown["systems"] if system["namespace"] == NAMESPACE]
        losses = [{one["node"] for one in system["members"] if one.get("nodeLoss")} for system in systems]
        assert losses == [{lost}] * len(SYSTEMS)
        dashboard = next(load["page"] for load in shown["loads"] if load["id"].endswith("/my-raft"))
        assert lost in client.get(httpx.URL(dashboard).join("faultlab/timeline")).text


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("lose", [stop_container, power_off])
def test_the_examples_outlive_a_worker(
    lab: KindLab, zone: str, lose: Callable[[KindLab, str], AbstractContextManager[None]]
) -> None:
    node = find_worker(lab, zone)
    await_health(lab)
    move_leader(lab, node)
    scenarios = ("-n", NAMESPACE, "wait", "scenarios", "--all", "--timeout=5m")
    try:
        open_windows(lab)
        with lose(lab, node):
            wait_until(lambda: is_not_ready(lab.kube().get(f"/api/v1/nodes/{node}")), "it is NotReady", 30)
            assert_all_serve(lab)
            assert_pages_show(lab, node)
            lab.kubectl(*scenarios, "--for=condition=WindowOpen=False", timeout_s=310)
        lab.kubectl(*scenarios, "--for=condition=Complete", timeout_s=310)
        statuses = [scenario["status"] for scenario in lab.objects("scenarios", NAMESPACE)]
        print(*(check["message"] for status in statuses for check in status["checks"]), sep="\n")
        assert [status["verdict"] for status in statuses] == ["Pass", "Pass"], statuses
    finally:
        lab.kubectl("-n", NAMESPACE, "delete", "scenarios", "--all")
    await_health(lab)
    assert_all_serve(lab)


def test_a_node_returns_without_the_operator_and_its_agent(lab: KindLab) -> None:
    await_health(lab)
    node = lab.node_of("my-raft-0", NAMESPACE)

    def is_back() -> bool:
        """The API server gets a member's status only through the node's network, from a live container."""
        return lab.member("my-raft-0", NAMESPACE) is not None

    with power_off(lab, node), lab.operator_away():
        # The paused kubelet would not act on the deletion of the agent's pod.
        on_node(node, "kill", "-KILL", on_node(node, "pgrep", "-o", "-f", "bin/faultlab-agent").strip())
        wait_until(is_back, "the member answers again", 30)
    await_health(lab)
