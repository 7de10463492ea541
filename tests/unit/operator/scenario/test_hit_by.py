"""A fault can target the members that an earlier fault of the timeline hit."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab_operator.common.times import format_time
from faultlab_operator.faults.state import parse_fault
from faultlab_operator.runs.reading import read_record
from faultlab_operator.scenario.dry_run import find_hit_by_errors
from faultlab_operator.scenario.environment import CreateFault
from faultlab_operator.scenario.hit_by import replace_references
from faultlab_operator.scenario.observation import observe_fault
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import Fact, Mentioning
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec
from tests.unit.operator.scenario.surroundings import NAMESPACE, JudgeHere, Lab, run

LEADER, FIRST = {"role": "leader"}, {"hitBy": "timeline.0"}
NOW = "2026-01-31T00:00:00Z"


def isolate(at: str, side: dict[str, Any], duration: str = "10s", **more: Any) -> dict[str, Any]:
    partition = {"topology": {"type": "isolate", "with": side}, "duration": duration, **more}
    return {"at": at, "fault": {"kind": "NetworkPartition", "spec": partition}}


def play(timeline: list[dict[str, Any]], members: int = 1) -> SimulatedWorld:
    """Runs a timeline in which each fault hits members that are named after it."""

    def inject(world: SimulatedWorld) -> None:
        for name, fault in world.observed.faults.items():
            began = format_time(world.fault_at[name])
            healed = fault.record.healed_at or (format_time(world.now) if fault.over else None)
            record = msgspec.structs.replace(
                fault.record, injected_at=began, observed_at=began, healed_at=healed
            )
            hit = replace(fault, record=record, hit=(f"of-{name}",) * members)
            world.observed = replace(world.observed, faults={**world.observed.faults, name: hit})

    return SimulatedWorld(spec(timeline=timeline), bend=inject).run()


def test_every_kind_of_side_is_replaced_and_keeps_its_mode() -> None:
    one, second = {**FIRST, "mode": "one"}, {"hitBy": "timeline.1"}
    written = {"target": one, "between": [LEADER, second], "topology": {"with": FIRST}, "headers": {**FIRST}}
    assert replace_references(written, lambda index: {"members": [f"m-{index}"]}) == {
        "target": {"members": ["m-0"], "mode": "one"},
        "between": [LEADER, {"members": ["m-1"]}],
        "topology": {"with": {"members": ["m-0"]}},
        "headers": FIRST,
    }
    assert written["target"] == {"hitBy": "timeline.0", "mode": "one"}


@pytest.mark.parametrize(
    ("side", "at", "says"),
    [
        ({"hitBy": "timeline.1"}, "5s", ["itself"]),
        ({"hitBy": "timeline.2"}, "5s", ["later entry"]),
        ({"hitBy": "timeline.3"}, "5s", ["no timeline.3"]),
        ({"hitBy": 0}, "5s", ["such as timeline.0"]),
        (FIRST, "1s", ["begins later"]),
        ({**FIRST, "role": "leader"}, "5s", ["leave role out"]),
    ],
)
def test_the_dry_run_refuses_what_is_not_an_earlier_fault(side: Any, at: str, says: list[Fact]) -> None:
    timeline = [isolate("2s", LEADER), isolate(at, side), isolate("9s", FIRST)]
    scenario = Scenario.parse({"metadata": {"name": "run"}, "spec": spec(timeline=timeline).wire()})
    assert find_hit_by_errors(scenario) == [Mentioning("timeline[1].fault.spec.topology.with.hitBy", *says)]


def test_a_fault_that_is_due_at_the_same_time_waits_for_the_members() -> None:
    world = play([isolate("2s", LEADER), isolate("2s", FIRST)])
    assert [action.hit for action in world.actions(CreateFault)] == [{}, {0: ("of-run-fault-1",)}]


def test_each_round_takes_the_members_of_the_latest_round_that_has_begun() -> None:
    twice = {"times": 2, "gap": "5s"}
    world = play([isolate("1s", LEADER, repeat=twice), isolate("5s", FIRST, repeat=twice)])
    hit = {action.name: action.hit for action in world.actions(CreateFault) if action.hit}
    assert hit == {"run-fault-2": {0: ("of-run-fault-1",)}, "run-fault-4": {0: ("of-run-fault-3",)}}


@pytest.mark.parametrize(("members", "says"), [(0, "no members"), (10, "10 members")])
def test_the_run_ends_if_a_fault_cannot_name_the_members(members: int, says: str) -> None:
    world = play([isolate("1s", LEADER), isolate("5s", FIRST)], members)
    assert world.progress.reasons == (Mentioning("timeline.0", says),)
    assert list(world.fault_at) == ["run-fault-1"]


@pytest.mark.parametrize(
    ("kind", "fields", "status"),
    [
        ("NetworkPartition", {"topology": {"type": "halves"}}, {"cutOff": ["a"]}),
        ("NetworkFault", {"of": LEADER, "rate": "1Mbit"}, {"targets": ["a"], "towards": ["b"]}),
        ("ProcessFault", {"target": LEADER, "action": "kill"}, {"targets": ["a"]}),
        (
            "ProcessFault",
            {"target": LEADER, "action": "kill", "when": "after-fsync"},
            {"targets": ["a", "b"], "onsets": [{"name": "a", "beganAt": NOW}]},
        ),
    ],
)
def test_only_the_members_that_a_fault_singled_out_count_as_hit(kind: str, fields: Any, status: Any) -> None:
    manifest = {"kind": kind, "metadata": {"name": "f"}, "spec": {**fields, "duration": "1s"}}
    fault = parse_fault({**manifest, "status": status})
    assert fault is not None
    assert observe_fault(fault).hit == ("a",)


@pytest.mark.slow
async def test_a_restarted_operator_finds_the_members_and_the_stored_spec_keeps_hit_by(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    lab = Lab(tmp_path)
    key = await lab.scenario(timeline=[isolate("0s", LEADER, "200ms"), isolate("5s", FIRST, "200ms")])
    first = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, first, until="Fault")
    await first.reconcile(key)
    await first.close()
    assert len(lab.cache.list("NetworkPartition", NAMESPACE)) == 1
    second = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, second)
    await second.close()
    record = read_record(lab.store.get_run_path(NAMESPACE, "run", "one"))
    assert record.faults[1].spec["topology"]["with"]["members"] == ["demo-0"]
    assert record.spec["timeline"][1]["fault"]["spec"]["topology"]["with"]["hitBy"] == "timeline.0"
