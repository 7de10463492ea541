"""What a run's actions do to the cluster, and which objects they leave alone."""

from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import AsyncMock, Mock

import pytest

from faultlab_operator.core import Key
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.extension import get_extension_limit
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.state import BEGIN_AT, HEAL_NOW, parse_fault
from faultlab_operator.scenario.environment import (
    ApplySystem,
    ChangeSystem,
    CreateFault,
    HealFault,
    ReleaseFault,
)
from faultlab_operator.scenario.kubernetes import KubernetesEnvironment
from faultlab_operator.scenario.manifests import build_fault_manifest, build_load_manifest
from faultlab_operator.scenario.observation import observe_load
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.run import OngoingRun

from tests.support.sentences import assert_mentions
from tests.unit.operator.scenario.simulated_world import DEMO, EPOCH, spec
from tests.unit.operator.scenario.surroundings import NAMESPACE, JudgeHere, Lab, run

FAULT = "run-fault-1"
MAX_SEED = 2**53 - 1


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    return Lab(tmp_path)


@pytest.fixture
async def reconciler(lab: Lab) -> AsyncIterator[ScenarioReconciler]:
    reconciler = ScenarioReconciler(lab.services, lab.store)
    yield reconciler
    await reconciler.close()


def make_scenario(uid: str = "one", **changes: Any) -> Scenario:
    return Scenario(metadata={"name": "run", "namespace": NAMESPACE, "uid": uid}, spec=spec(**changes))


def make_environment(
    lab: Lab, change_errors: dict[Key, str] | None = None, **changes: Any
) -> KubernetesEnvironment:
    ongoing = SimpleNamespace(recovered_system=None, left_out=(), outside_faults=Mock())
    ongoing.change_errors = {} if change_errors is None else change_errors
    return KubernetesEnvironment(lab.services, make_scenario(**changes), cast("OngoingRun", ongoing), 1)


def put(lab: Lab, kind: str, name: str, **metadata: Any) -> None:
    lab.kube.put({"kind": kind, "metadata": {"name": name, "namespace": NAMESPACE, **metadata}})


def is_told_to_heal(lab: Lab, kind: str) -> bool:
    return HEAL_NOW in lab.cache.get(kind, NAMESPACE, FAULT)["metadata"].get("annotations", {})


async def set_phase(lab: Lab, key: Key, phase: str) -> None:
    await lab.kube.patch(*key, {"status": {"phase": phase}})


@pytest.mark.parametrize(
    ("own", "other"), [("NetworkPartition", "ProcessFault"), ("ProcessFault", "NetworkPartition")]
)
async def test_a_run_heals_its_own_fault_and_no_other_of_that_name(lab: Lab, own: str, other: str) -> None:
    put(lab, own, FAULT, ownerReferences=[{"kind": "Scenario", "name": "run", "uid": "one"}])
    put(lab, other, FAULT)
    await make_environment(lab).perform(HealFault(FAULT))
    assert is_told_to_heal(lab, own)
    assert not is_told_to_heal(lab, other)


async def test_a_fault_may_be_extended_from_its_creation_to_its_release(lab: Lab) -> None:
    environment = make_environment(lab)
    await environment.perform(CreateFault(0, FAULT, begins_at=EPOCH, extend_up_to="30s"))
    assert get_extension_limit(parse_fault(lab.cache.get("NetworkPartition", NAMESPACE, FAULT))) == "30s"
    await environment.perform(ReleaseFault(FAULT))
    assert lab.cache.get("NetworkPartition", NAMESPACE, FAULT)["metadata"]["annotations"].keys() == {BEGIN_AT}


@pytest.mark.parametrize("own_seed", [{}, {"seed": MAX_SEED}], ids=["of the run", "of the fault"])
def test_the_largest_seed_gives_each_round_a_valid_seed_of_its_own(own_seed: dict[str, int]) -> None:
    partition = {"topology": {"type": "minority"}, "duration": "1s", "repeat": {"times": 3, "gap": "2s"}}
    fault = {"kind": "NetworkPartition", "spec": partition | own_seed}
    scenario = make_scenario(seed=MAX_SEED, timeline=[{"at": "0s", "fault": fault}])
    manifests = [build_fault_manifest(scenario, index, FAULT, MAX_SEED) for index in range(3)]
    assert len({NetworkPartition.parse(manifest).spec.seed for manifest in manifests}) == 3


async def test_the_changes_of_a_system_are_applied_in_turn(lab: Lab) -> None:
    changes = [{"at": "1s", "spec": {"replicas": 3}}, {"at": "2s", "spec": {"replicas": 5}}]
    environment = make_environment(lab, changes=changes)
    await environment.perform(ApplySystem(DEMO))
    for applied, replicas in enumerate([3, 5, 5]):
        await environment.perform(ChangeSystem(DEMO, applied))
        assert lab.cache.get(*DEMO)["spec"]["replicas"] == replicas


async def test_a_refused_change_is_remembered_until_it_succeeds(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    errors: dict[Key, str] = {}
    environment = make_environment(lab, errors, changes=[{"at": "1s", "spec": {"replicas": 3}}])
    await environment.perform(ApplySystem(DEMO))
    with monkeypatch.context() as patch:
        patch.setattr(lab.kube, "patch", AsyncMock(side_effect=KubeError(422, "Invalid", "at most 9")))
        with pytest.raises(KubeError):
            await environment.perform(ChangeSystem(DEMO, 0))
    assert errors == {DEMO: "at most 9"}
    await environment.perform(ChangeSystem(DEMO, 0))
    assert not errors


@pytest.mark.parametrize(("uid", "failed"), [("one", True), ("an earlier run", False)])
async def test_a_failed_load_counts_only_for_the_run_that_made_it(lab: Lab, uid: str, failed: bool) -> None:
    manifest = build_load_manifest(make_scenario(uid), 1)
    lab.kube.put(manifest)
    await set_phase(lab, Key("LoadTest", NAMESPACE, manifest["metadata"]["name"]), phase="Failed")
    assert bool(observe_load(make_scenario(), lab.cache, None).failed) == failed


async def test_users_loads_with_both_possible_names_refuse_the_run_and_are_left_alone(
    lab: Lab, reconciler: ScenarioReconciler
) -> None:
    put(lab, "LoadTest", "demo")
    put(lab, "LoadTest", "run-run")
    status = await run(lab, await lab.scenario(), reconciler)
    assert status["verdict"] == "Inconclusive"
    assert_mentions(status["reasons"][0], "LoadTest run-run", "exists")
    assert (lab.cache.get(*DEMO), lab.kube.deleted) == (None, [])


@pytest.mark.parametrize(("phase", "is_refused"), [("Fault", True), ("Done", False)])
async def test_another_scenarios_system_can_be_used_only_after_its_run(
    lab: Lab, reconciler: ScenarioReconciler, phase: str, is_refused: bool
) -> None:
    await set_phase(lab, await lab.scenario(), phase=phase)
    await make_environment(lab).perform(ApplySystem(DEMO))
    second = await lab.scenario("second", "two", systems=[])
    await reconciler.reconcile(second)
    assert (lab.status(second).get("verdict") == "Inconclusive") == is_refused


async def test_a_scenario_that_is_being_deleted_starts_nothing_more(
    lab: Lab, reconciler: ScenarioReconciler
) -> None:
    key = await lab.scenario()
    await run(lab, key, reconciler, until="Deploy")
    await lab.kube.patch(*key, {"metadata": {"deletionTimestamp": "2026-01-31T12:00:00Z"}})
    assert await reconciler.reconcile(key) is None
    assert lab.cache.get(*DEMO) is None
