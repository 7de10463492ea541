"""A window for a fault that somebody else injects, and the run's wait for a lost node."""

import asyncio
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.run import FaultRecord, MemberView
from faultlab_operator.common.readiness import get_condition
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.metering.traces import Pod, Trace, Traces
from faultlab_operator.runs.reading import read_record
from faultlab_operator.scenario.environment import FinishLoad, ObservedSystem
from faultlab_operator.scenario.nemesis.plan import find_plan_errors
from faultlab_operator.scenario.outside_faults import OutsideFaults, Sighting, Window
from faultlab_operator.scenario.reconciler import ScenarioReconciler

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.simulated_world import DEMO, EPOCH, SimulatedWorld, spec
from tests.unit.operator.scenario.surroundings import CLOCK, LEADS, NAMESPACE, JudgeHere, Lab, events_of, run

UP = Sighting(True, ("first",))
RESTARTED = Sighting(True, ("second",))
KILL = {"kind": "ProcessFault", "spec": {"mode": "all", "action": "kill", "duration": "2s"}}


def outside(at: str = "0s", **fields: Any) -> dict[str, Any]:
    return {"at": at, "fault": {"kind": "OutsideFault", "spec": {"duration": "10s", **fields}}}


def at(seconds: float) -> datetime:
    return EPOCH + timedelta(seconds=seconds)


def watch(states: dict[int, dict[str, Sighting]], until_s: int = 30) -> FaultRecord:
    """Looks once a second at `b`, which serves, and at others in these states. The window lasts 10 s."""
    window = Window({}, EPOCH, at(10), EPOCH, {"a": UP.containers, "b": UP.containers})
    others = {"a": UP}
    for second in range(1, until_s + 1):
        others = states.get(second, others)
        if not window.is_over:
            window.update({"b": UP, **others}, at(second))
    return window.to_fault("fault").record


def silent(since_s: float) -> dict[str, Sighting]:
    return {"a": Sighting(False, UP.containers, at(since_s))}


def test_the_effect_runs_from_the_last_answer_to_the_return_even_beyond_the_window() -> None:
    record = watch({6: silent(3.5), 20: {"a": RESTARTED}})
    times = record.began_at, record.injected_at, record.observed_at, record.closed_at, record.healed_at
    assert times == tuple(format_time(at(seconds)) for seconds in (3.5, 6, 9, 10, 20))
    assert record.pods == ("a",)


@pytest.mark.parametrize(
    "states",
    [{}, {2: silent(1), 4: {"a": UP}, 6: silent(5), 8: {"a": UP}}, {12: {}}],
    ids=["nothing", "two hiccups", "after the window"],
)
def test_no_effect_is_seen_in(states: dict[int, dict[str, Sighting]]) -> None:
    record = watch(states)
    assert (record.onset, record.healed_at, record.pods) == (None, None, ())


def test_a_member_that_fell_silent_just_before_the_window_closed_counts() -> None:
    assert watch({9: silent(8), 15: {"a": UP}}).healed_at == format_time(at(15))


def test_a_brief_absence_counts_if_the_container_ended() -> None:
    record = watch({4: {"a": RESTARTED}})
    assert (record.onset, record.healed_at) == (format_time(at(3)), format_time(at(4)))


def test_a_successor_of_another_name_ends_the_effect() -> None:
    record = watch({2: {}, 3: {"c": Sighting(False, ("new",))}, 5: {"c": UP}})
    assert record.healed_at == format_time(at(5))


def test_the_effect_is_not_over_while_a_member_is_away_again() -> None:
    assert watch({2: {}, 4: {"a": RESTARTED}, 8: {}}).healed_at is None


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"timeline": [outside(action="kill")]}, "leave action out"),
        ({"timeline": [outside(repeat={"times": 2, "gap": "1s"})]}, "leave repeat out"),
        ({"timeline": [{**outside(), "extendUpTo": "1m"}]}, "leave extendUpTo out"),
        ({"timeline": [outside(duration=None)]}, "duration"),
        ({"timeline": [outside(), {"at": "9s", "fault": KILL}]}, "no other fault"),
        ({"timeline": [outside()], "changes": [{"at": "20s", "spec": {"replicas": 3}}]}, "no changes"),
    ],
)
def test_a_window_that_cannot_be_judged_is_refused(fields: dict[str, Any], words: str) -> None:
    find_mention(find_plan_errors(spec(**fields), 0), "timeline[0]", words)


def test_a_window_opens_only_once_the_fault_before_it_is_over() -> None:
    scenario = spec(timeline=[{"at": "0s", "fault": KILL}, outside("2s")])
    assert not find_plan_errors(scenario, 0)

    def proves(world: SimulatedWorld) -> None:
        change_records(world, observed_at=format_time(EPOCH))

    world = SimulatedWorld(scenario, bend=proves).run()  # Its faults take 10 s.
    assert world.fault_at["run-fault-2"] - world.fault_at["run-fault-1"] >= timedelta(seconds=10)


def change_records(world: SimulatedWorld, **fields: Any) -> None:
    faults = {
        name: replace(fault, record=msgspec.structs.replace(fault.record, **fields))
        for name, fault in world.observed.faults.items()
    }
    world.observed = replace(world.observed, faults=faults)


@pytest.mark.parametrize(("away_s", "counts"), [(90, True), (9999, False)])
def test_the_final_read_waits_for_the_members_of_a_lost_node(away_s: int, counts: bool) -> None:
    def loses_a_node(world: SimulatedWorld) -> None:
        change_records(world, nodes=("worker",))
        for began in world.fault_at.values():
            system = ObservedSystem(exists=True, ready=world.now > began + timedelta(seconds=away_s))
            world.observed = replace(world.observed, systems={DEMO: system})

    world = SimulatedWorld(bend=loses_a_node).run()
    final_read = world.progress.started_at("FinalRead")
    assert final_read is not None
    assert final_read - world.fault_at["run-fault-1"] > timedelta(seconds=90)
    assert world.actions(FinishLoad)
    assert (not world.progress.reasons) == counts


@pytest.fixture
async def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    lab = Lab(tmp_path)
    # The lab injects nothing, so the namespace need not consent.
    lab.kube.put({"kind": "Namespace", "metadata": {"name": NAMESPACE}})
    for index in range(3):
        put_pod(lab, f"demo-{index}", "first")
    return lab


def put_pod(lab: Lab, name: str, container: str) -> None:
    status = {
        "conditions": [{"type": "Ready", "status": "True"}],
        "containerStatuses": [{"name": "member", "containerID": container, "state": {"running": {}}}],
    }
    metadata = {"name": name, "namespace": NAMESPACE, "uid": name}
    pod_spec = {"nodeName": f"node-of-{name}", "containers": [{"name": "member"}]}
    lab.kube.put({"kind": "Pod", "metadata": metadata, "spec": pod_spec, "status": status})


async def test_a_members_loss_is_dated_by_its_last_answer_and_a_nodes_by_its_agents(
    lab: Lab, tmp_path: Path
) -> None:
    traces = Traces()
    system = {"metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    faults = OutsideFaults(
        lab.services, {Key("RaftCluster", NAMESPACE, "demo"): system}, traces, tmp_path / "w"
    )
    faults.open("fault", {"duration": "1h"})
    lost_at = CLOCK.now() + timedelta(seconds=1)
    await asyncio.sleep(3)
    faults.observe()
    lab.hub.views["demo-0"] = MemberView("demo-0", False, LEADS)
    lab.hub.last_answers["demo-0"] = lost_at
    traces.by_uid["demo-1"] = Trace(Pod("demo-1", "demo-1", (), "demo"), 0, lost_at.timestamp())
    not_ready = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
    lab.kube.put({"kind": "Node", "metadata": {"name": "node-of-demo-1"}, "status": not_ready})
    faults.observe()
    await asyncio.sleep(3.1)
    record = faults.observe()["fault"].record
    assert record.onsets == dict.fromkeys(("demo-0", "demo-1"), format_time(lost_at))
    assert record.nodes == ("node-of-demo-1",)


async def run_until_open(lab: Lab, reconciler: ScenarioReconciler, duration: str) -> Key:
    system = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    window = outside(duration=duration, instruction="docker stop\n{worker}")
    key = await lab.scenario(systems=[system], timeline=[window])
    for _ in range(200):
        await reconciler.reconcile(key)
        condition = get_condition({"status": lab.status(key)}, "WindowOpen")
        if condition["status"] == "True":
            assert_mentions(condition["message"], duration, "docker stop {worker}")
            return key
        await asyncio.sleep(0.05)
    raise AssertionError(lab.status(key))


@pytest.mark.slow
async def test_a_window_is_announced_once_and_its_effect_survives_the_operator(lab: Lab) -> None:
    reconciler = ScenarioReconciler(lab.services, lab.store)
    key = await run_until_open(lab, reconciler, "20s")
    await reconciler.close()
    put_pod(lab, "demo-1", "second")
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler, poll_s=0.25)
    assert get_condition({"status": status}, "WindowOpen")["status"] == "False"
    assert lab.kube.events[:-1] == ["WindowOpened", "WindowClosed"]
    assert [event.type for event in events_of(lab) if event.type.startswith("Window")] == lab.kube.events[:-1]
    record = read_record(lab.store.get_run_path(NAMESPACE, "run", "one"))
    assert (record.reasons, record.faults[0].pods) == ((), ("demo-1",))
    assert record.faults[0].heal_verified_at
    assert "report.html" in status["artifacts"]


@pytest.mark.slow
async def test_a_run_in_which_nobody_acts_is_inconclusive(lab: Lab) -> None:
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, await run_until_open(lab, reconciler, "2s"), reconciler)
    assert status["verdict"] == "Inconclusive"
    find_mention(status["reasons"], "no effect", "run-fault-1")


@pytest.mark.parametrize(("nodes", "words"), [(1, "only one node"), (3, "nodeFaults.enabled")])
async def test_a_fault_on_nodes_is_refused_before_anything_is_created(
    lab: Lab, nodes: int, words: str
) -> None:
    for index in range(nodes):
        lab.kube.put({"kind": "Node", "metadata": {"name": f"node-{index}"}})
    fault = {
        "kind": "NodeFault",
        "spec": {"action": "powerOff", "target": {"role": "leader"}, "duration": "9s"},
    }
    key = await lab.scenario(timeline=[{"at": "0s", "fault": fault}])
    status = await run(lab, key, ScenarioReconciler(lab.services, lab.store))
    find_mention(status["reasons"], words)
    assert [phase["name"] for phase in status["phases"]] == ["Done"]
