"""The nemesis and repeated faults: what is drawn, when it begins, and what a failed run leaves."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from faultlab.contract.run import FaultRecord, MemberView
from faultlab.contract.sharding import ShardsStatus
from faultlab_operator.common.times import format_time
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import NemesisFault
from faultlab_operator.scenario.environment import (
    CheckRecovery,
    CreateFault,
    Observation,
    ObservedFault,
    Progress,
)
from faultlab_operator.scenario.manifests import build_fault_manifest, fill_defaults
from faultlab_operator.scenario.nemesis.plan import find_plan_errors, plan_faults
from faultlab_operator.scenario.nemesis.recovery import CatchUpCheck
from faultlab_operator.scenario.nemesis.spec import list_nemesis_faults
from faultlab_operator.scenario.nemesis.targets import draw_spec, find_target_errors
from faultlab_operator.scenario.phases import Step, plan
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import SPEC

EPOCH = datetime(2030, 1, 1, tzinfo=UTC)


def with_nemesis(**nemesis: Any) -> ScenarioSpec:
    fields = {"timeline": [], "timeout": "1h", "nemesis": {"faults": ["partition"], **nemesis}}
    return ScenarioSpec.model_validate(SPEC | fields)


def with_fault(**fields: Any) -> ScenarioSpec:
    fault = {"kind": "NetworkPartition", "spec": {"topology": {"type": "halves"}, "duration": "5s", **fields}}
    return ScenarioSpec.model_validate(SPEC | {"timeline": [{"at": "5s", "fault": fault}]})


def system(kind: str = "RaftCluster", **spec: Any) -> dict[str, Any]:
    return {"kind": kind, "metadata": {"name": "demo"}, "spec": spec}


def healed(at_s: float, *, verified: bool = True) -> ObservedFault:
    timestamp = format_time(EPOCH + timedelta(seconds=at_s))
    return ObservedFault(
        FaultRecord("", "", timestamp, timestamp, timestamp, timestamp if verified else None),
        over=True,
        closed=True,
    )


def step(spec: ScenarioSpec, at_s: float, *faults: ObservedFault, **seen: Any) -> Step:
    observed = Observation(faults={f"run-fault-{n}": fault for n, fault in enumerate(faults, 1)}, **seen)
    return plan("run", spec, Progress().enter("Fault", EPOCH), observed, EPOCH + timedelta(seconds=at_s))


def test_the_seed_decides_the_plan_and_every_drawn_spec_is_valid() -> None:
    spec = with_nemesis(faults=list(list_nemesis_faults()), duration="30m")
    planned = plan_faults(spec, 1)
    assert planned == plan_faults(spec, 1) != plan_faults(spec, 2)
    assert plan_faults(with_nemesis(seed=7), 1) == plan_faults(with_nemesis(seed=7), 2)
    last_steps = [fault for fault in planned if not any(other.follows is fault for other in planned)]
    assert {fault.name for fault in last_steps[: len(list_nemesis_faults())]} == set(list_nemesis_faults())
    assert all(5000 <= fault.rest_ms <= 15000 for fault in planned if not fault.follows)
    assert all(5000 <= fault.duration_ms <= 15000 for fault in last_steps)
    for fault in planned:
        fill_defaults(fault.kind, draw_spec(spec.nemesis, fault, system(replicas=5)))


@pytest.mark.parametrize(
    ("store", "sizes"),
    [(system(replicas=3), {1}), (system(replicas=7), {1, 2, 3}), (system("ShardedStore", nodes=7), {1})],
)
def test_only_a_minority_of_every_group_is_affected(store: dict[str, Any], sizes: set[int]) -> None:
    scenario = with_nemesis(duration="10m")
    specs = [draw_spec(scenario.nemesis, fault, store) for fault in plan_faults(scenario, 1)]
    assert {len(spec["topology"]["with"]["members"]) for spec in specs} == sizes


def test_corruption_needs_checksums_and_stays_within_one_minority(monkeypatch: pytest.MonkeyPatch) -> None:
    rot = NemesisFault("rot", lambda members, _: {"on": members}, needs_checksums=True)
    monkeypatch.setitem(FAULTS, "ClockFault", FAULTS["ClockFault"]._replace(nemesis=(rot,)))
    spec = with_nemesis(faults=["rot"], duration="10m")
    assert "checksum" in find_target_errors(spec.nemesis, system("ExistingSystem", speaks="etcd"))[0]
    assert "no minority" in find_target_errors(spec.nemesis, system(replicas=1))[0]
    assert not find_target_errors(spec.nemesis, system(replicas=5))
    hit: set[str] = set()
    for fault in plan_faults(spec, 1):
        hit.update(draw_spec(spec.nemesis, fault, system(replicas=5))["on"])
    assert len(hit) == 2


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        (with_nemesis(interval="9s-3s"), "the shorter first"),
        (with_nemesis(interval="0s"), "between 1s and 1h"),
        (with_nemesis(duration="2h"), "write a longer timeout"),
        (with_nemesis(duration="50m", interval="1s"), "at most 500 faults"),
        (with_nemesis(overlap=True), "no two of these faults can overlap"),
        (with_nemesis(faults=["pause", "kill"], overlap=True), "no two of these faults can overlap"),
        (with_fault(repeat={"times": 50}), "write a longer timeout"),
        (with_fault(schedule="@hourly"), "takes no schedule"),
        (with_fault(paused=True), "would never begin"),
    ],
)
def test_impossible_plans_are_refused(spec: ScenarioSpec, message: str) -> None:
    (error,) = find_plan_errors(spec, 1)
    assert message in error


def test_the_next_fault_waits_for_the_heal_the_quiet_time_and_the_recovery() -> None:
    spec, first = with_nemesis(interval="5s", duration="20s"), healed(10)
    assert step(spec, 16, replace(first, closed=False), recovered_for=1).actions == ()
    assert step(spec, 14, first, recovered_for=1).actions == ()
    assert step(spec, 16, first, recovered_for=0).actions == (CheckRecovery(1),)
    assert step(spec, 16, first, recovered_for=1).actions == (CreateFault(1, "run-fault-2"),)
    assert step(spec, 22, first, healed(21), recovered_for=1).actions == (CheckRecovery(2),)
    assert step(spec, 22, first, healed(21), recovered_for=2).progress.phase == "Heal"
    assert "demo-1 is not ready" in step(spec, 400, first, lagging="demo-1 is not ready").progress.reasons[0]
    assert "not verified" in step(spec, 16, healed(10, verified=False)).progress.reasons[0]


def test_each_round_of_a_repeated_fault_is_a_resource_of_its_own() -> None:
    spec = with_fault(repeat={"times": 3, "gap": "2s"})
    assert step(spec, 11, healed(10)).actions == ()
    assert step(spec, 12, healed(10)).actions == (CreateFault(1, "run-fault-2"),)
    assert step(spec, 19, healed(10), healed(17)).actions == (CreateFault(2, "run-fault-3"),)
    assert step(spec, 24, healed(10), healed(17), healed(24)).progress.phase == "Heal"
    assert (
        "repeat" not in build_fault_manifest(Scenario(metadata={"name": "run"}, spec=spec), 2, "x", 0)["spec"]
    )


def test_members_have_caught_up_once_they_reach_what_any_had_at_the_first_check() -> None:
    recovery = CatchUpCheck()

    def problem(**applied: dict[str, int]) -> str:
        views = {
            name: MemberView(
                name, True, ShardsStatus(system="shards", member=name, cluster="", ready=True, applied=logs)
            )
            for name, logs in applied.items()
        }
        recovery.check(("a", "b"), views)
        return recovery.problem

    assert problem(a={"1": 80}) == "b is not ready"
    assert_mentions(problem(a={"1": 90, "2": 7}, b={"1": 10}), "b has", "group 1", "10 of 90")
    assert not problem(a={"1": 120, "2": 9}, b={"1": 90})


def test_faults_are_created_early_and_keep_their_distance_from_a_late_one() -> None:
    spec = with_fault()
    spec.timeline.append(type(spec.timeline[0])(at="15s", fault=spec.timeline[0].fault))
    assert step(spec, 4.5, lead_s=1).actions == (CreateFault(0, "run-fault-1", EPOCH + timedelta(seconds=5)),)
    assert step(spec, 17, healed(9), lead_s=1).actions == ()
    assert step(spec, 19, healed(9), lead_s=1).actions == (CreateFault(1, "run-fault-2"),)


def test_the_nemesis_stops_at_a_refused_fault() -> None:
    refused = replace(healed(10), refused="no member matches")
    stopped = step(with_nemesis(interval="5s", duration="20s"), 16, refused, recovered_for=1)
    assert (stopped.progress.phase, stopped.actions) == ("Heal", ())
    assert "no member matches" in stopped.progress.reasons[0]
