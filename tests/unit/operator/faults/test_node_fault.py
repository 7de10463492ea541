"""NodeFault's aim, its refusals, and the life of `isolate` and `powerOff`.

The members are demo-0 and demo-3 on node-0, demo-1 and demo-4 on node-1, and the leader demo-2 on node-2.
"""

import asyncio
import copy
import socket
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

import pytest
from msgspec import structs

from faultlab.contract.labels import CHAOS, SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab_chaos.contract.wire import WHOLE_NODE, InjectionsStatus, InjectionState, WantedInjections
from faultlab_operator.core import Key, Settings
from faultlab_operator.core.nodes import ZONE_LABEL
from faultlab_operator.faults.leases import OWNER
from faultlab_operator.faults.node import cut

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE, FakeAgents, Lab, make_lab

DEMO = {"system": {"kind": "RaftCluster", "name": "demo"}}
LEADER = {"selector": DEMO, "target": {"role": "leader"}}
ZONES = {"node-0": "a", "node-1": "b", "node-2": "c", "node-3": "c"}
LOST_AT = "2030-01-01T00:00:50Z"
BACK_AT = "2030-01-01T00:01:30Z"


@dataclass
class NodeAgents(FakeAgents):
    """Agents that cut off their nodes. Node N has the address 10.N.0.1, and its pods have 10.N.1.x."""

    series: int = 1
    problem: str = ""
    """Why an injection is not applied."""
    firewalled: tuple[str, ...] = ()
    """The addresses that never answer."""
    sent: list[Any] = field(default_factory=list)
    report_death: Callable[[str], None] = lambda _uid: None
    """Called with the uid of each killed pod, in place of its kubelet."""

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        self.sent += wanted.injections
        for injection in wanted.injections:
            for uid in injection.killed_pods:
                self.report_death(uid)
        return await super().put(node, wanted)

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        await self._asked(node)
        state = InjectionState(
            "", OWNER, WHOLE_NODE, not self.problem, self.problem, 3000, series=self.series
        )
        ids = self.held[node] if self.cut_on(node) else ()
        return InjectionsStatus(tuple(structs.replace(state, id=id_) for id_ in ids))

    async def is_answering(self, address: str, _port: int) -> bool:
        is_cut = self.cut_on(f"node-{address.split('.')[1]}") and not self.ineffective
        return not is_cut and address not in self.firewalled


class NodeLab(Lab):
    agents: NodeAgents

    def __init__(self, clock: ManualClock) -> None:
        lab = make_lab(clock)
        services = replace(lab.services, settings=Settings(node_faults=True))
        super().__init__(services, lab.cache, lab.kube, NodeAgents(), lab.members)
        self.others: list[dict[str, Any]] = []
        """The pods that the cache lacks."""
        self.kube.list = self._list_pods  # type: ignore[method-assign,assignment]
        self.agents.report_death = self._report_death
        self.install_policy(name="faultlab-node-faults")
        for name in ZONES:
            self.node(name)
        for index, name in enumerate(MEMBERS):
            self.pod(name, f"10.{index % 3}.1.{index}", f"node-{index % 3}")
        self.pod("demo-load", "10.0.1.9", "node-0", component="load")

    def _report_death(self, uid: str) -> None:
        for pod in map(copy.deepcopy, self.cache.list("Pod")):
            if pod["metadata"].get("uid") == uid and "state" not in pod["status"]["containerStatuses"][0]:
                pod["status"]["containerStatuses"][0]["state"] = {"terminated": {}}
                self.kube.put(pod)

    async def _list_pods(self, _kind: str, *, fields: str) -> list[Any]:
        pods = (*self.cache.list("Pod"), *self.others)
        return [pod for pod in pods if fields == f"spec.nodeName={pod['spec']['nodeName']}"]

    def node(self, name: str, ready: str = "True", since: str = "", **labels: str) -> None:
        status = {
            "addresses": [{"type": "InternalIP", "address": f"10.{name[-1]}.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
            "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": since}],
        }
        labels = {CHAOS: "enabled", ZONE_LABEL: ZONES[name], **labels}
        self.kube.put(
            {"kind": "Node", "metadata": {"name": name, "namespace": "", "labels": labels}, "status": status}
        )

    def stranger(self, name: str, owner: str = "ReplicaSet", phase: str = "Running", **spec: Any) -> None:
        """Adds a pod to node-2, in a namespace that allows no faults."""
        metadata = {"name": name, "namespace": "bank", "uid": name, "ownerReferences": [{"kind": owner}]}
        status = {"phase": phase, "podIP": f"10.2.1.{100 + len(self.others)}"}
        self.others.append({"metadata": metadata, "spec": {"nodeName": "node-2", **spec}, "status": status})

    def change(self, kind: str, name: str, **metadata: Any) -> None:
        obj = copy.deepcopy(dict(self.cache.get(kind, NAMESPACE, name) or {}))
        obj["metadata"] |= metadata
        self.kube.put(obj)

    def fault(self, name: str = "lose", **spec: Any) -> Key:
        spec = {"action": "powerOff", "duration": "2s", **spec}
        self.kube.put({"kind": "NodeFault", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})
        return Key("NodeFault", NAMESPACE, name)

    async def decide(self, **spec: Any) -> dict[str, Any]:
        """Returns the status of a dry run."""
        key = self.fault(dryRun=True, **spec)
        async with driven(self, key):
            await until(lambda: self.status(key).get("state") in ("DryRun", "Refused"))
        assert not self.agents.puts
        return self.status(key)


@pytest.fixture
def lab(loop_clock: ManualClock, monkeypatch: pytest.MonkeyPatch) -> NodeLab:
    lab = NodeLab(loop_clock)
    monkeypatch.setattr(cut, "is_answering", lab.agents.is_answering)
    return lab


@pytest.mark.parametrize(
    ("aim", "nodes", "members"),
    [
        ({"nodes": ["node-1", "node-3"]}, ["node-1", "node-3"], []),
        ({"nodeLabels": {ZONE_LABEL: "c"}}, ["node-2", "node-3"], []),
        ({"nodes": ["node-1"], "selector": DEMO}, ["node-1"], ["demo-1", "demo-4"]),
        (LEADER, ["node-2"], ["demo-2"]),
        ({"selector": DEMO, "target": {"members": ["demo-3"]}}, ["node-0"], ["demo-0", "demo-3"]),
        ({**LEADER, "topologyKey": ZONE_LABEL}, ["node-2", "node-3"], ["demo-2"]),
        (
            {
                "selector": DEMO,
                "target": {"role": "followers"},
                "sharedWith": {"members": ["demo-2", "demo-4"]},
            },
            ["node-1"],
            ["demo-1", "demo-4"],
        ),
    ],
)
async def test_the_aim_is_resolved_to_nodes_and_their_members(
    lab: NodeLab, aim: dict[str, Any], nodes: list[str], members: list[str]
) -> None:
    status = await lab.decide(**aim)
    assert [(node["name"], node["zone"]) for node in status["nodes"]] == [
        (name, ZONES[name]) for name in nodes
    ]
    assert status["targets"] == members


async def test_mode_counts_nodes(lab: NodeLab) -> None:
    status = await lab.decide(selector=DEMO, target={"role": "any", "mode": "all"}, mode="fixed", value="2")
    assert len(status["nodes"]) == 2


async def test_a_dry_run_lists_every_pod_that_it_would_hit_and_no_system_pod(lab: NodeLab) -> None:
    lab.stranger("logs", owner="DaemonSet")
    lab.stranger("static", owner="Node")
    lab.stranger("dns", priorityClassName="system-cluster-critical")
    lab.stranger("finished", phase="Succeeded")
    lab.pod("neighbor", "10.2.1.50", "node-2")
    status = await lab.decide(**LEADER)
    assert [pod["name"] for pod in status["pods"]] == ["demo-2", "neighbor"]
    assert_mentions(status["does"], "would power off node node-2", "lab/demo-2", "lab/neighbor")


def use_settings(lab: NodeLab, **settings: Any) -> None:
    lab.services = replace(lab.services, settings=Settings(**settings))


def keep_one_node(lab: NodeLab) -> None:
    use_settings(lab)
    for name in ("node-0", "node-1", "node-3"):
        lab.cache.drop({"kind": "Node", "metadata": {"name": name}})


def add_operator(lab: NodeLab) -> None:
    use_settings(lab, node_faults=True, node_name="node-2")


def add_load(lab: NodeLab, labels: dict[str, str]) -> None:
    lab.pod("demo-load", "10.2.1.9", "node-2", component="load")
    lab.change("Pod", "demo-load", ownerReferences=[{"kind": "LoadTest", "name": "demo"}])
    lab.change("LoadTest", "demo", labels=labels)


async def test_a_node_with_a_runs_worker_pod_may_be_lost(lab: NodeLab) -> None:
    lab.pod("demo-load-worker-0", "10.2.1.9", "node-2", component="load-worker")
    lab.change("Pod", "demo-load-worker-0", ownerReferences=[{"kind": "LoadTest", "name": "demo"}])
    lab.change("LoadTest", "demo", labels=IN_A_RUN)
    status = await lab.decide(nodes=["node-2"])
    assert status["state"] != "Refused"
    assert "demo-load-worker-0" in [pod["name"] for pod in status["pods"]]


def add_lock_member(lab: NodeLab, name: str, labels: dict[str, str]) -> None:
    metadata = {"name": "locks", "namespace": NAMESPACE, "labels": labels}
    lab.kube.put({"kind": "LockComparison", "metadata": metadata, "spec": {"backends": [{"type": "etcd"}]}})
    lab.pod(name, "10.2.1.70", "node-2")
    lab.change("Pod", name, labels={SYSTEM_KIND: "LockComparison", SYSTEM_NAME: "locks"})


IN_A_RUN = {SCENARIO: "run"}
CONTROL_PLANE = {"node-role.kubernetes.io/control-plane": ""}


@pytest.mark.parametrize(
    ("arrange", "reason", "says"),
    [
        (keep_one_node, "OnlyNode", "only one node"),
        (use_settings, "NodeFaultsOff", "nodeFaults.enabled"),
        (
            lambda lab: use_settings(lab, node_faults=True, watch_namespaces=(NAMESPACE,)),
            "NodeFaultsOff",
            "watchNamespaces",
        ),
        (
            lambda lab: lab.install_policy(name="faultlab-node-faults", action="Warn"),
            "NoConsent",
            "node-faults",
        ),
        (lambda lab: lab.node("node-2", **{CHAOS: ""}), "NodeNotEnabled", "kubectl label node node-2"),
        (lambda lab: lab.node("node-2", **CONTROL_PLANE), "Protected", "control plane"),
        (add_operator, "Protected", "runs the operator"),
        (lambda lab: lab.stranger("ledger"), "NamespaceNotEnabled", "bank/ledger"),
        (lambda lab: add_load(lab, IN_A_RUN), "CarriesLoad", "demo-load"),
        (lambda lab: add_lock_member(lab, "locks-guard-0", IN_A_RUN), "CarriesLoad", "locks-guard-0"),
        (lambda lab: add_lock_member(lab, "locks-etcd-holder", IN_A_RUN), "CarriesLoad", "locks-etcd-holder"),
        (lambda lab: lab.node("node-2", ready="Unknown"), "NodeNotReady", "node-2"),
        (lambda lab: lab.agents.unable.add("node-2"), "NodeCannot", "not in this kernel"),
        (lambda lab: setattr(lab.agents, "firewalled", ("10.2.0.1",)), "ProbesBlocked", "10250"),
    ],
)
async def test_a_node_that_may_not_be_lost_is_refused(
    lab: NodeLab, arrange: Any, reason: str, says: str
) -> None:
    arrange(lab)
    status = await lab.decide(nodes=["node-2"])
    assert (status["state"], status["reason"]) == ("Refused", reason)
    assert_mentions(status["message"], says)


@pytest.mark.parametrize(
    ("aim", "says"),
    [
        ({"nodes": ["node-9"]}, "no node node-9"),
        ({"nodeLabels": {ZONE_LABEL: "z"}}, "no node has the labels"),
        ({**LEADER, "topologyKey": "rack"}, "no label rack"),
        ({**LEADER, "sharedWith": {"members": ["demo-0"]}}, "sharedWith"),
        ({"nodes": ["node-0"], "selector": DEMO, "maxAffected": 1}, "2 members"),
    ],
)
async def test_an_aim_that_fits_nothing_or_too_much_is_refused(lab: NodeLab, aim: Any, says: str) -> None:
    assert_mentions((await lab.decide(**aim))["message"], says)


async def test_the_node_of_a_standing_load_or_of_a_runs_lock_server_may_be_lost(lab: NodeLab) -> None:
    add_load(lab, {})
    add_lock_member(lab, "locks-etcd-0", IN_A_RUN)
    assert (await lab.decide(**LEADER))["state"] == "DryRun"


@pytest.mark.slow
@pytest.mark.parametrize(("action", "killed"), [("isolate", ()), ("powerOff", ("demo-2-1",))])
async def test_a_lost_node_is_proven_and_its_heal_waits_until_it_is_ready(
    lab: NodeLab, action: str, killed: tuple[str, ...]
) -> None:
    lab.stranger("logs", owner="DaemonSet")
    key = lab.fault(**LEADER, action=action)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        assert [node for node in ZONES if lab.agents.cut_on(node)] == ["node-2"]
        ((_, injection),) = lab.agents.held["node-2"].values()
        assert (injection.power_off, injection.killed_pods) == (bool(killed), killed)
        assert injection.pod_addresses == ("10.2.1.100", "10.2.1.2")
        lab.node("node-2", ready="Unknown", since=LOST_AT)
        await until(lambda: lab.status(key).get("healedAt"))
        assert not lab.agents.cut_on("node-2")
        await asyncio.sleep(12)
        assert lab.conditions(key)["HealVerified"] == "Unknown"
        lab.node("node-2", since=BACK_AT)
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    (node,) = lab.status(key)["nodes"]
    assert (node["notReadyAt"], node["readyAt"]) == (LOST_AT, BACK_AT)
    assert lab.status(key).get("reason") is None


async def test_a_fault_without_a_system_has_a_beginning_and_warns_the_pods(lab: NodeLab) -> None:
    key = lab.fault(nodes=["node-1"])
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healVerifiedAt"))
        await asyncio.sleep(1)
    assert lab.status(key)["beganAt"] <= lab.status(key)["observedAt"]
    assert [name for name, _ in lab.kube.pod_events] == ["demo-1", "demo-4"]
    assert "Recovered" not in lab.conditions(key)


@pytest.mark.slow
async def test_the_heal_is_not_proven_while_a_pods_status_is_from_before_the_power_off(lab: NodeLab) -> None:
    def report_ready(container_id: str) -> None:
        pod = copy.deepcopy(dict(lab.cache.get("Pod", NAMESPACE, "demo-2") or {}))
        pod["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        pod["status"]["containerStatuses"] = [{"containerID": container_id, "state": {"running": {}}}]
        lab.kube.put(pod)

    report_ready("killed")
    lab.agents.report_death = lambda _uid: None
    key = lab.fault(**LEADER)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healedAt"))
        await asyncio.sleep(6)
        assert lab.conditions(key)["HealVerified"] == "Unknown"
        report_ready("new")
        await until(lambda: lab.status(key).get("healVerifiedAt"))
        await asyncio.sleep(6)
        await until(lambda: lab.conditions(key).get("Recovered") == "True")


async def test_the_fault_outlasts_its_pods_and_its_system(lab: NodeLab) -> None:
    key = lab.fault(**LEADER, duration="6s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        await lab.kube.delete("Pod", NAMESPACE, "demo-2")
        await lab.kube.delete("RaftCluster", NAMESPACE, "demo")
        await asyncio.sleep(4)
        assert lab.agents.cut_on("node-2")
        await until(lambda: lab.status(key).get("healVerifiedAt"))


async def test_a_cut_that_the_agent_only_claims_is_not_proven(lab: NodeLab) -> None:
    lab.agents.ineffective = True
    key = lab.fault(**LEADER, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "False")
    assert_mentions(lab.status(key)["message"], "node-2 still answers")


async def test_a_power_off_counts_only_once_the_containers_are_dead(lab: NodeLab) -> None:
    lab.agents.problem = "a process is still alive"
    key = lab.fault(**LEADER)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Injected") == "Unknown")
        assert lab.message(key, "Injected") == "node node-2: a process is still alive"
        lab.agents.problem = ""
        await until(lambda: lab.status(key).get("observedAt"))


@pytest.mark.parametrize(
    ("arrange", "reason"),
    [
        (lambda lab: lab.node("node-2", **{CHAOS: ""}), "NodeNotEnabled"),
        (lambda lab: lab.stranger("ledger"), "NamespaceNotEnabled"),
    ],
)
async def test_a_fault_heals_once_it_is_no_longer_allowed(lab: NodeLab, arrange: Any, reason: str) -> None:
    key = lab.fault(**LEADER, duration="1h")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        arrange(lab)
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert lab.status(key)["reason"] == reason
    assert all(fault.killed_pods == ("demo-2-1",) for fault in lab.agents.sent)


async def test_an_operator_that_starts_on_the_lost_node_does_not_cut_itself_off(lab: NodeLab) -> None:
    key = lab.fault(**LEADER, duration="1h")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
    add_operator(lab)
    lab.agents.sent.clear()
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert not lab.agents.sent


async def test_a_second_fault_on_a_node_waits_for_the_first_ones_heal(lab: NodeLab) -> None:
    first = lab.fault("first", **LEADER)
    second = lab.fault("second", nodes=["node-2"])
    apart = lab.fault("apart", nodes=["node-1"])
    async with driven(lab, first, second, apart):
        await until(lambda: lab.status(apart).get("observedAt") and lab.status(first).get("observedAt"))
        assert lab.status(second)["reason"] == "AlreadyHit"
        await until(lambda: lab.status(second).get("observedAt"))
    assert lab.status(first)["healVerifiedAt"] <= lab.status(second)["beganAt"]


async def test_a_kubelet_that_was_let_go_in_mid_fault_is_reported(lab: NodeLab) -> None:
    key = lab.fault(**LEADER, duration="1h")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.series += 1
        await until(lambda: lab.status(key).get("reason") == "KubeletResumed")


async def test_an_open_and_a_closed_port_both_answer() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert await cut.is_answering(*server.getsockname())
        assert await cut.is_answering(*closed.getsockname())
