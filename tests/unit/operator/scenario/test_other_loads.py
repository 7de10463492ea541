"""A run beside other loads on its system."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from faultlab_operator.core import Key
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.runs.reading import read_record
from faultlab_operator.scenario.manifests import build_fault_manifest, build_load_manifest
from faultlab_operator.scenario.observation import observe_load
from faultlab_operator.scenario.other_loads import describe_interference
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.surroundings import NAMESPACE, JudgeHere, Lab, run

RAFT = {"kind": "RaftCluster", "name": "demo"}
CODE = {"locustfile": {"inline": "pass"}}


@pytest.fixture
async def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    made = Lab(tmp_path)
    put(made, "RaftCluster", "demo", replicas=3)
    return made


@pytest.fixture
async def reconciler(lab: Lab) -> AsyncIterator[ScenarioReconciler]:
    reconciler = ScenarioReconciler(lab.services, lab.store)
    yield reconciler
    await reconciler.close()


def put(lab: Lab, kind: str, name: str, **spec: Any) -> None:
    metadata = {"name": name, "namespace": NAMESPACE}
    lab.kube.put({"apiVersion": "faultlab.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})


def parse(lab: Lab, key: Key) -> Scenario:
    return Scenario.parse(lab.cache.get(*key) or {})


async def test_runs_in_turn_take_another_name_and_leave_the_standing_load_alone(
    lab: Lab, reconciler: ScenarioReconciler
) -> None:
    put(lab, "LoadTest", "demo", system=RAFT, record=False)
    for name in ("first", "second"):
        status = await run(lab, await lab.scenario(name, name, systems=[]), reconciler)
        assert status["loadName"] == f"{name}-run"
        assert "Settle" in [phase["name"] for phase in status["phases"]]
        assert read_record(lab.store.get_run_path(NAMESPACE, name, name)).load_name == f"{name}-run"
    assert lab.kube.deleted == [("LoadTest", "first-run"), ("LoadTest", "second-run")]


async def test_a_second_run_on_a_standing_system_is_refused_while_the_first_goes_on(
    lab: Lab, reconciler: ScenarioReconciler
) -> None:
    await run(lab, await lab.scenario(systems=[]), reconciler, until="Fault")
    status = await run(lab, await lab.scenario("other", "two", systems=[]), reconciler)
    assert [phase["name"] for phase in status["phases"]] == ["Done"]
    assert_mentions(status["reasons"][0], "RaftCluster demo", "in use", "scenario run")


async def test_of_two_runs_whose_loads_start_together_exactly_one_goes_on(lab: Lab) -> None:
    scenarios = [parse(lab, await lab.scenario(name, name, systems=[])) for name in ("a", "b")]
    for scenario in scenarios:
        scenario.status.load_name = f"{scenario.metadata.name}-run"
        lab.kube.put(build_load_manifest(scenario, 1))
    assert [bool(observe_load(scenario, lab.cache, None).foreign) for scenario in scenarios] == [False, True]


@pytest.mark.parametrize(
    ("kind", "spec", "other", "check", "cause"),
    [
        ("RaftCluster", {}, {}, "linearizable", ""),
        ("QuorumStore", {}, {}, "linearizable", ""),
        ("ExistingSystem", {"speaks": "redis"}, {}, "linearizable", ""),
        ("ShardedStore", {"mitigator": {"mode": "observe"}}, {}, "singleOwner", ""),
        ("ShardedStore", {"capacity": {"operationsPerSecond": 40}}, {}, "linearizable", "capacity"),
        ("ShardedStore", {"capacity": {"slowNodes": {"demo-1": 9}}}, {}, "linearizable", "capacity"),
        ("ShardedStore", {"mitigator": {"mode": "act"}}, {}, "linearizable", "mitigator"),
        ("ShardedStore", {}, {}, "balanced", "balanced"),
        ("RaftCluster", {}, {}, "bytesPerWrite", "bytesPerWrite"),
        ("PaxosGroup", {}, {}, "linearizable", "decision"),
        ("OrderProcessing", {}, {}, "booksBalance", "stock"),
        ("ExistingSystem", {"speaks": "redis"}, CODE, "linearizable", "Locust file"),
    ],
)
async def test_another_load_interferes_only_if_it_shares_more_than_the_servers(
    lab: Lab, kind: str, spec: dict[str, Any], other: dict[str, Any], check: str, cause: str
) -> None:
    system = {"kind": kind, "name": "demo"}
    put(lab, kind, "demo", **spec)
    put(lab, "LoadTest", "light", system=system, **other)
    expect = {"check": check} | ({"atMost": "2"} if check in ("balanced", "bytesPerWrite") else {})
    scenario = parse(lab, await lab.scenario(systems=[], load={"system": system}, expect=[expect]))
    message = describe_interference(scenario, lab.cache)
    assert bool(message) == bool(cause)
    if cause:
        assert_mentions(message, cause, "delete loadtest light")
        await lab.kube.patch("LoadTest", NAMESPACE, "light", {"status": {"phase": "Stopped"}})
        assert not describe_interference(scenario, lab.cache)
        for reason, starts_by_itself in (("SystemNotReady", True), ("SecretNotEnabled", False)):
            status = {"phase": "Waiting", "conditions": [{"type": "Ready", "reason": reason}]}
            await lab.kube.patch("LoadTest", NAMESPACE, "light", {"status": status})
            assert bool(describe_interference(scenario, lab.cache)) == starts_by_itself


@pytest.mark.parametrize("phase", ["Pending", "Fault"])
async def test_an_interfering_load_refuses_a_run_or_spoils_one_that_has_begun(
    lab: Lab, reconciler: ScenarioReconciler, phase: str
) -> None:
    key = await lab.scenario(systems=[])
    await run(lab, key, reconciler, until=phase)
    put(lab, "LoadTest", "light", system=RAFT, **CODE)
    status = await run(lab, key, reconciler)
    find_mention(status["reasons"], "LoadTest light", "verdict")
    assert (len(status["phases"]) == 1) == (phase == "Pending")


async def test_a_comparison_without_a_history_is_refused_before_anything_happens(
    lab: Lab, reconciler: ScenarioReconciler
) -> None:
    put(lab, "LockComparison", "demo", backends=[{"type": "etcd"}], record=False)
    selector = {"system": {"kind": "LockComparison", "name": "demo"}}
    partition = {"selector": selector, "topology": {"type": "minority"}, "duration": "1s"}
    timeline = [{"at": "0s", "fault": {"kind": "NetworkPartition", "spec": partition}}]
    key = await lab.scenario(systems=[], load=None, timeline=timeline, expect=[{"check": "mutualExclusion"}])
    status = await run(lab, key, reconciler)
    assert [phase["name"] for phase in status["phases"]] == ["Done"]
    assert_mentions(status["reasons"][0], "LockComparison demo", "another name", "record: false")


@pytest.mark.parametrize(
    ("named", "pods"), [("demo", {"run-run-load"}), ("light", {"run-run-load", "light-load"})]
)
async def test_a_runs_fault_concerns_its_own_load_and_those_that_it_names(
    lab: Lab, named: str, pods: set[str]
) -> None:
    for name in ("demo", "light"):
        put(lab, "LoadTest", name, system=RAFT)
    cut = {"topology": {"type": "clients", "with": {"role": "leader"}, "loads": [named]}, "duration": "1s"}
    timeline = [{"at": "0s", "fault": {"kind": "NetworkPartition", "spec": cut}}]
    scenario = parse(lab, await lab.scenario(systems=[], timeline=timeline))
    scenario.status.load_name = "run-run"
    lab.kube.put(build_load_manifest(scenario, 1))
    fault = NetworkPartition.parse(build_fault_manifest(scenario, 0, "cut", 1))
    assert set(find_scope(fault, lab.cache).load_pods) == pods
    assert fault.spec.named_loads == ({"demo": "run-run"}.get(named, named),)
