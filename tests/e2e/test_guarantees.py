"""The guarantees of docs/faults.md, with a fault of every kind on one member at the same time."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import datetime
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.cluster.kube import build_pod_proxy_path
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import LEASE_MS

from tests.e2e import clusters
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, NEEDS_A_CORE, ROOT, SYSTEM_NAMESPACE, Lab
from tests.support.kernel import skip_without_shaping
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(420)]
NAMESPACE = "t-guarantees"
HEALS_WITHIN_S = LEASE_MS / 1000 + 2
VICTIM = {"members": ["demo-0"]}
SPECS: dict[str, dict[str, Any]] = {
    "DiskFault": {"target": VICTIM, "action": {"slow": "20ms"}},
    "StressFault": {"target": VICTIM, "cpu": {"percent": 20}},
    "ClockFault": {"target": VICTIM, "jump": "1h"},
    "NetworkFault": {"of": {"members": ["demo-1"]}, "towards": VICTIM, "delay": {"time": "50ms"}},
    "NetworkPartition": {"topology": {"type": "oneWay", "with": VICTIM, "direction": "in"}},
    "ProcessFault": {"target": VICTIM, "action": "pause"},
}
"""A fault of each kind, in an order in which no fault keeps a later one from being proven."""


class Cluster:
    """Three members under load."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.kube = lab, lab.kube()
        self.pods = clusters.pods(lab, NAMESPACE)

    def create(self, kind: str, name: str = "fault", metadata: Any = (), **spec: Any) -> None:
        spec = {
            "selector": {"system": {"kind": "RaftCluster", "name": "demo"}},
            "duration": "5m",
            **SPECS[kind],
            **spec,
        }
        self.kube.apply(
            {"apiVersion": clusters.API, "kind": kind, "metadata": dict(metadata, name=name), "spec": spec},
            NAMESPACE,
        )

    def path(self, kind: str, name: str | None = "fault") -> str:
        return self.kube.find_resource(kind).build_path(NAMESPACE, name)

    def status(self, kind: str, name: str = "fault") -> dict[str, Any]:
        return self.kube.get(self.path(kind, name)).get("status", {})

    def inject(self, kind: str, name: str = "fault", **options: Any) -> None:
        self.create(kind, name, **options)
        wait_until(lambda: self.status(kind, name).get("observedAt"), f"{kind} {name} is proven")

    def inject_all(self, **options: Any) -> None:
        """Injects a fault of every kind, and checks that the kernel shows them on the victim but not on its
        neighbor.
        """
        # A lie does not show in the kernel; tests/unit/operator/faults/test_lie_fault.py tests its lease.
        # A PodFault has no lease: it leaves nothing on a node.
        # An HttpFault needs requests; tests/unit/chaos/inside_http.py tests its lease.
        # A NodeFault would take the neighbor too, and needs several nodes.
        assert SPECS.keys() == FAULTS.keys() - {"LieFault", "PodFault", "HttpFault", "NodeFault"}
        for kind in SPECS:
            self.inject(kind, **options)
            if kind == "ClockFault":
                assert (self.hours_ahead("demo-0"), self.hours_ahead("demo-2")) == (1, 0)
        assert self.effects() == {"traced", "stopped", "shaped", "cut"}
        assert not self.effects("demo-2")

    def delete_all(self) -> None:
        for kind in SPECS:
            self.kube.delete(self.path(kind))

    def effects(self, member: str = "demo-0") -> set[str]:
        return self.lab.effects(self.pods[member])

    def hours_ahead(self, member: str = "demo-0") -> int:
        date = self.kube.request("GET", build_pod_proxy_path(NAMESPACE, member, 7002, "/status")).headers[
            "Date"
        ]
        return round((parsedate_to_datetime(date).timestamp() - time.time()) / 3600)

    def assert_heals_in_time(self) -> None:
        time.sleep(HEALS_WITHIN_S)  # The guarantee is about exactly this time.
        assert not self.effects()
        assert self.hours_ahead() == 0

    def assert_doctor_finds_nothing(self) -> None:
        """Waits until operator and agents are back, but not for leftovers to go."""

        def audit() -> str:
            done = self.lab.faultlab(
                "doctor", "--faults", "--json", *self.lab.cluster_options(), timeout_s=90
            )
            return "" if done.returncode == 2 else done.stdout

        report = wait_until(audit, "all nodes are searched", 180)
        assert json.loads(report)["clean"], report
        assert NAMESPACE not in report

    def delay_is(self, delay: str) -> bool:
        options = ("--delay", delay, "-n", NAMESPACE, *self.lab.cluster_options())
        return self.lab.faultlab("witness", "demo-1", "demo-0", *options).returncode == 0


@pytest.fixture
def demo(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """Embedded, each test has its own world: repeated kills would add up to minutes of restart back-off."""
    skip_without_shaping()
    on_kind = request.config.getoption("--world") == "kind"
    lab = request.getfixturevalue("world_lab" if on_kind else "own_lab")
    assert on_kind or lab.faultlab("up").returncode == 0
    lab.make_namespace(NAMESPACE, CHAOS_NAMESPACE_LABELS)
    try:
        clusters.start(lab, NAMESPACE)
        clusters.begin_load(lab, NAMESPACE)
        yield Cluster(lab)
    finally:
        if on_kind:
            lab.delete_namespace(NAMESPACE, 120)


@NEEDS_A_CORE
@pytest.mark.parametrize(
    "failing",
    [
        pytest.param("both", marks=[pytest.mark.extended, pytest.mark.smoke]),
        *(pytest.param(failing, marks=pytest.mark.soak) for failing in ("operator", "agent", "frozen")),
    ],
)
def test_heals_without_operator_or_agent(demo: Cluster, failing: str) -> None:
    demo.inject_all()
    with ExitStack() as outage:
        if failing in ("operator", "both"):
            outage.enter_context(demo.lab.operator_away())
        if failing == "frozen":
            outage.enter_context(demo.lab.agent_frozen("demo-0", NAMESPACE))
        if failing in ("agent", "both"):
            demo.lab.kill_agent("demo-0", NAMESPACE)
        if failing == "agent":
            demo.delete_all()  # Otherwise its successor rightly injects them again.
        demo.assert_heals_in_time()
        demo.delete_all()
    demo.assert_doctor_finds_nothing()


@pytest.mark.soak
def test_heals_without_the_api_server(demo: Cluster) -> None:
    demo.inject_all(duration="20s")
    end = datetime.fromisoformat(demo.status("ProcessFault")["healsAt"]).timestamp()
    with demo.lab.api_server_frozen():
        time.sleep(end + HEALS_WITHIN_S - time.time())
        assert not demo.effects()
    demo.assert_doctor_finds_nothing()
    assert demo.hours_ahead() == 0


@pytest.mark.soak
def test_heals_when_the_node_crashes(demo: Cluster) -> None:
    demo.inject_all()
    demo.lab.crash_node(demo.pods["demo-0"]["spec"]["nodeName"])
    Cluster(demo.lab).delete_all()
    wait_until(lambda: demo.lab.member("demo-0", NAMESPACE), "the member is back", 180)
    restarted = Cluster(demo.lab)
    restarted.assert_heals_in_time()
    restarted.assert_doctor_finds_nothing()


@pytest.mark.soak
@pytest.mark.parametrize("delay_ms", [0, 50, 100, 200, 400])
def test_heals_when_the_agent_is_killed_while_it_injects(demo: Cluster, delay_ms: int) -> None:
    with ThreadPoolExecutor(len(SPECS)) as pool:
        list(pool.map(demo.create, SPECS))
    time.sleep(delay_ms / 1000)
    demo.lab.kill_agent("demo-0", NAMESPACE)
    demo.delete_all()
    demo.assert_heals_in_time()
    demo.assert_doctor_finds_nothing()
    assert clusters.pods(demo.lab, NAMESPACE)["demo-0"]["status"]["containerStatuses"][0]["restartCount"] == 0


@pytest.mark.soak
def test_heals_however_it_is_deleted(demo: Cluster) -> None:
    owner, _ = demo.kube.apply(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "owner"}}, NAMESPACE
    )
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
    demo.inject_all(metadata={"ownerReferences": [reference]})
    demo.kube.delete(demo.path("ConfigMap", "owner"))
    demo.assert_heals_in_time()

    demo.inject_all(metadata={"finalizers": ["example.com/stuck"]})
    try:
        demo.delete_all()
        demo.assert_heals_in_time()
    finally:
        for kind in SPECS:
            headers = {"Content-Type": "application/merge-patch+json"}
            demo.kube.request(
                "PATCH", demo.path(kind), headers=headers, json={"metadata": {"finalizers": None}}
            )

    demo.inject_all()
    demo.lab.delete_namespace(NAMESPACE, 120)
    demo.assert_doctor_finds_nothing()


@pytest.mark.soak
def test_overlapping_faults_add_up_and_reach_a_recreated_pod(demo: Cluster) -> None:
    for kind in ("DiskFault", "StressFault", "ClockFault", "NetworkFault"):
        demo.inject(kind)
    demo.inject("NetworkFault", "second", delay={"time": "100ms"})
    assert demo.delay_is("150ms")
    for kind in ("NetworkFault", "StressFault"):
        demo.kube.delete(demo.path(kind))
    assert demo.delay_is("100ms")
    before = demo.status("DiskFault")["measured"]
    wait_until(lambda: demo.status("DiskFault")["measured"] != before, "the disk is still slow")

    demo.inject("NetworkPartition")
    demo.kube.delete(demo.path("pod", "demo-0"), wait_s=60)
    wait_until(lambda: demo.lab.member("demo-0", NAMESPACE), "the new pod answers", 90)
    demo.pods = clusters.pods(demo.lab, NAMESPACE)
    wait_until(
        lambda: demo.effects() >= {"traced", "shaped", "cut"} and demo.hours_ahead() == 1, "it is affected"
    )
    assert not demo.effects("demo-2")


@pytest.mark.soak
def test_no_kind_reaches_the_lab_or_everything(demo: Cluster) -> None:
    lab = {"namespaces": [SYSTEM_NAMESPACE], "labelSelectors": {"app.kubernetes.io/name": "faultlab-agent"}}
    for reason, selector in (("SelectsEverything", {"labelSelectors": {}}), ("NamespaceNotEnabled", lab)):
        for kind in SPECS:
            demo.create(kind, selector=selector)
            assert wait_until(lambda kind=kind: demo.status(kind).get("reason"), "a refusal") == reason
        demo.delete_all()
    demo.assert_doctor_finds_nothing()


def benchmark(config: pytest.Config, folder: Path, part: str, *options: str) -> dict[str, Any]:
    skip_without_shaping()
    on_kind = config.getoption("--world") == "kind"
    world = ["--context", config.getoption("--kube-context")] if on_kind else []
    program, out = ROOT / "benchmarks" / "fault_lifecycle.py", folder / "result.json"
    subprocess.run([sys.executable, program, *world, "--only", part, *options, "--json", out], check=True)
    return json.loads(out.read_text())[part]


@pytest.mark.soak
def test_faults_begin_and_end_on_time(pytestconfig: pytest.Config, tmp_path: Path) -> None:
    errors = benchmark(pytestconfig, tmp_path, "timed")
    assert max(errors["beginMs"]["median"], errors["endMs"]["median"]) <= 250


@NEEDS_A_CORE
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "count", [pytest.param(40, marks=pytest.mark.extended), pytest.param(1000, marks=pytest.mark.soak)]
)
def test_random_injections_leave_nothing(pytestconfig: pytest.Config, tmp_path: Path, count: int) -> None:
    result = benchmark(pytestconfig, tmp_path, "churn", "--injections", str(count))
    assert (result["healed"], result["leftovers"]) == (count, [])
    for name, slack in (("agentProcesses", 3), ("agentDescriptors", 20), ("agentMB", 20), ("operatorMB", 30)):
        assert result["after"].get(name, 0) <= result["before"].get(name, 0) + slack, result
