"""`faultlab doctor --context`, from the nodes and their agents' answers to the output and the exit code."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest
from rich.console import Console

from faultlab_chaos.agent.capabilities import _run_check
from faultlab_chaos.contract.signing import Response
from faultlab_chaos.contract.wire import Capabilities, Capability
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.contract import CapabilityCheck
from faultlab_cli.doctor.nodes import fetch_support, print_support
from faultlab_cli.terminal.documents import Output
from faultlab_operator.core import Settings
from faultlab_operator.core.cache import Cache
from faultlab_operator.errors import KubeError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.target_selection import explain_missing_capability
from faultlab_operator.http.fault_support import FaultSupportReport
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME

from tests.support.sentences import Fact, assert_mentions

CHECKED = [name for injector in INJECTORS.values() for name in injector.capability_checks]
RUNNING = {"phase": "Running", "podIP": "192.0.2.1"}
AGENT_SPEC = {"nodeSelector": {"pool": "lab"}, "tolerations": [{"key": "tolerated", "operator": "Exists"}]}


class Cluster(Agents):
    """The real look-up of agents, with prepared answers in place of HTTP."""

    def __init__(self) -> None:
        super().__init__(Cache(), Mock(), "faultlab-system", Mock(value="key"))
        self.list_ids: list[dict[str, Any]] = []
        self.settings = Settings(node_faults=True)
        self.answers: dict[str, Capabilities] = {}
        self.mismatches: dict[str, str] = {}
        self.kube = SimpleNamespace(list=AsyncMock(return_value=self.list_ids))

    def add_node(self, name: str, pool: str = "lab", **fields: Any) -> None:
        self.list_ids.append({"metadata": {"name": name, "labels": {"pool": pool}}, **fields})

    def add_agent(self, name: str, spec: dict[str, Any], status: dict[str, Any]) -> None:
        metadata = {"name": name, "namespace": self.namespace, "labels": {APP_NAME: AGENT_APP}}
        self._cache.put({"kind": "Pod", "metadata": metadata, "spec": AGENT_SPEC | spec, "status": status})

    def add(self, node: str, lacks: str = "") -> None:
        self.add_node(node)
        self.add_agent(node, {"nodeName": node}, RUNNING)
        found = tuple(Capability(name, name != lacks, f"no {name}", f"get {name}") for name in CHECKED)
        self.answers[node] = Capabilities("0.3.0", "6.1", found)

    async def _compare_version(self, node: str) -> str:
        return self.mismatches.get(node, "")

    async def _send(self, _method: str, node: str, *_request: Any) -> Response:
        self.get_address(node)
        if node not in self.answers:
            raise AgentError(f"the agent of node {node} cannot be reached")
        return Response(200, msgspec.json.encode(self.answers[node]), "")

    async def doctor(self, output: Output = Output.table) -> tuple[int, str]:
        report = await FaultSupportReport(
            SimpleNamespace(kube=self.kube, cache=self._cache, settings=self.settings), self
        ).report()
        operator = Mock(get=lambda *_: SimpleNamespace(content=msgspec.json.encode(report)))
        console = Console(record=True, width=300)
        code = print_support(fetch_support(operator), console, output)
        return code, " ".join(console.export_text().split())


async def test_equal_nodes_are_shown_once() -> None:
    cluster = Cluster()
    for index in range(200):
        cluster.add(f"node-{index:03}")
    code, text = await cluster.doctor()
    assert code == 0
    assert "200 nodes: node-000, " in text
    assert_mentions(text, "192 more", "-o json", f"(Linux 6.1, agent 0.3.0) can {', '.join(FAULTS)} Every")


async def test_a_kind_that_is_off_is_named_with_its_remedy_and_is_no_problem_of_a_node() -> None:
    cluster = Cluster()
    cluster.settings = Settings()
    cluster.add("sound")
    code, text = await cluster.doctor()
    assert code == 0
    assert text.count("NodeFault") == 1
    assert_mentions(text, "NodeFault is left out", "nodeFaults.enabled")


@pytest.mark.parametrize(
    ("lacks", "faults"),
    [
        ("shaping", "NetworkFault"),
        ("egress", "NetworkFault with externalHosts on outgoing packets"),
        ("disk", "DiskFault, StressFault with descriptors"),
    ],
)
async def test_a_missing_capability_is_shown_with_its_faults_and_the_reason_that_a_run_gets(
    lacks: str, faults: str
) -> None:
    cluster = Cluster()
    cluster.add("sound")
    cluster.add("limited", lacks)
    code, text = await cluster.doctor()
    assert code == 1
    reason = await explain_missing_capability(cluster, "limited", lacks)
    assert_mentions(text, f"cannot {faults} why", reason, f"get {lacks}", "node sound")


async def test_an_agent_of_another_version_leaves_its_node_unchecked() -> None:
    cluster = Cluster()
    cluster.add("old")
    cluster.mismatches["old"] = "the agent has version 0.0.1"
    code, text = await cluster.doctor()
    assert code == 2
    assert_mentions(text, "0.0.1", "rollout status")


def test_every_capability_that_a_fault_needs_is_checked() -> None:
    for kind in FAULTS.values():
        needs = {kind.needs, *(name for variant in kind.variants for name in variant.needs)}
        assert needs - {""} <= set(CHECKED)


def _taints(*keys: str) -> dict[str, Any]:
    return {"spec": {"taints": [{"key": key, "effect": "NoSchedule"} for key in keys]}}


@pytest.mark.parametrize(
    ("node", "code", "expected"),
    [
        ({"pool": "other"}, 1, "lacks the label pool=lab"),
        (_taints("tolerated", "gpu"), 1, "has the taint gpu:NoSchedule"),
        (_taints("tolerated"), 1, "describe daemonset faultlab-agent"),
        ({"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}, 2, "the node is not ready"),
    ],
)
async def test_a_node_without_an_agent_can_only_lose_pods(
    node: dict[str, Any], code: int, expected: str
) -> None:
    cluster = Cluster()
    cluster.add("sound")
    cluster.add_node("bare", **node)
    found, text = await cluster.doctor()
    assert found == code
    assert "node bare can PodFault, NodeFault " in text
    assert "NodeFault with action: isolate, NodeFault with action: powerOff why" in text
    assert expected in text


_PINNED = {
    "nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]}]
}
_UNSCHEDULED = {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": _PINNED}}}
_CRASHING = RUNNING | {"containerStatuses": [{"state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}


@pytest.mark.parametrize(
    ("spec", "status", "code", "expected"),
    [
        (_UNSCHEDULED, {"phase": "Pending"}, 1, ["not running (not scheduled"]),
        ({"nodeName": "a"}, _CRASHING, 1, ["not running (CrashLoopBackOff)"]),
        ({"nodeName": "a"}, RUNNING, 2, ["agent of node a", "cannot be reached"]),
    ],
)
async def test_an_agent_that_does_not_answer_is_explained_by_its_pod(
    spec: dict[str, Any], status: dict[str, Any], code: int, expected: list[Fact]
) -> None:
    cluster = Cluster()
    cluster.add_node("a")
    cluster.add_agent("agent", spec, status)
    found, text = await cluster.doctor()
    assert found == code
    assert_mentions(text, *expected)


async def test_without_the_right_to_list_nodes_the_answer_is_incomplete() -> None:
    cluster = Cluster()
    cluster.add("sound")
    cluster.kube.list.side_effect = KubeError(403, "Forbidden", "cannot list nodes")
    code, text = await cluster.doctor()
    assert code == 2
    assert "node sound" in text
    assert "cannot list nodes" in text


def test_a_failed_check_carries_its_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab_chaos.agent.capabilities.enter_new_network", lambda: None)
    check = CapabilityCheck("purpose", Mock(side_effect=OSError("refused")), "load it")
    assert _run_check("name", check) == Capability("name", False, "refused", "load it")


@pytest.mark.parametrize(
    ("kind", "spec", "needed"),
    [
        (
            "NetworkFault",
            {"externalHosts": ["a.test"], "direction": "in", "loss": {"percent": "5"}},
            {"external"},
        ),
        ("NetworkFault", {"externalHosts": ["a.test"], "loss": {"percent": "5"}}, {"external", "egress"}),
        ("StressFault", {"target": {"role": "leader"}, "cpu": {"percent": 50}}, set()),
    ],
)
def test_a_run_needs_the_capabilities_of_its_variants_only(
    kind: str, spec: dict[str, Any], needed: set[str]
) -> None:
    common = {"selector": {"system": {"kind": "RaftCluster", "name": "demo"}}, "duration": "5s"}
    fault = FAULTS[kind].resource.parse({"metadata": {"name": "f"}, "spec": common | spec})
    assert set(FAULTS[kind].capabilities_for(fault)) == {FAULTS[kind].needs, *needed}
