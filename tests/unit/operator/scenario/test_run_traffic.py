"""How a run measures its pods' traffic: when it begins and ends, and whom it takes for replicas."""

from dataclasses import replace

import pytest

from faultlab.contract.pod_traffic import Link
from faultlab.contract.run import FaultRecord
from faultlab_chaos.contract.metering import Flow, MeterReading, MeterReadings
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.faults import traffic_sampler
from faultlab_operator.metering.analysis import TrafficAnalysis
from faultlab_operator.metering.traces import NODE
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import RunRecord, write_record
from faultlab_operator.scenario.collection.run_traffic import HEAD_START_S, MAX_WAIT_S, RunTraffic
from faultlab_operator.scenario.environment import ApplyLoad
from faultlab_operator.scenario.resource import Scenario, WarmUp

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.unit.operator.faults.fakes import NAMESPACE, make_lab
from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec

SYSTEM = Key("ExistingSystem", NAMESPACE, "shop")
PAUSE = {"target": {"role": "any"}, "action": "pause", "duration": "1s"}


class Agents:
    answered = 0

    async def post(self, _node, _path, request, *_):
        self.answered += 1
        return MeterReadings({pod.name: MeterReading() for pod in request.pods})

    def get_address(self, _node):
        return "127.0.0.1"


def traffic_of(clock, speaks="http", agents=None, has_faults=True, warm_up=None, **entry):
    """Sets up the traffic of a run with two pods, each in a workload of its own.

    The timeline's first entry has two rounds.
    """
    members = [{"name": f"demo-{n}", "workload": {"kind": "Deployment", "name": f"app{n}"}} for n in (0, 1)]
    timeline = [
        {"at": "1s", "fault": {"kind": "ProcessFault", "spec": {**PAUSE, "repeat": {"times": 2}}}, **entry},
        {"at": "9s", "fault": {"kind": "ProcessFault", "spec": PAUSE}},
    ]
    metadata = {"name": "run", "namespace": NAMESPACE, "uid": "1"}
    scenario = Scenario.parse(
        {"metadata": metadata, "spec": spec(timeline=timeline if has_faults else []).wire()}
    )
    scenario.spec.warm_up = warm_up or scenario.spec.warm_up
    systems = {SYSTEM: {"spec": {"speaks": speaks}, "status": {"members": members}}}
    services = make_lab(clock).services
    return RunTraffic(services, agents or Agents(), scenario, systems), services


def faults(clock, count):
    now = format_time(clock.now().replace(year=2999))
    return [FaultRecord(f"run-fault-{n + 1}", "ProcessFault", now, now, now, now) for n in range(count)]


@pytest.mark.parametrize(("speaks", "groups"), [("http", ["app0", "app1"]), ("redis", ["shop", "shop"])])
async def test_only_a_service_has_workloads_and_a_head_start(monkeypatch, speaks, groups):
    monkeypatch.setattr(traffic_sampler, "INTERVAL_S", 0.001)
    clock, agents = ManualClock(), Agents()
    traffic, services = traffic_of(clock, speaks, agents)
    traffic.start()
    assert (traffic.needs_head_start, [*services.traffic_rankings]) == (speaks == "http", [SYSTEM])
    clock.elapsed_s += HEAD_START_S
    await until(lambda: agents.answered > 2)
    traffic.close()
    assert (traffic.needs_head_start, services.traffic_rankings) == (False, {})
    records = traffic.to_records(faults(clock, 3))
    assert [record.entry for record in records] == [0, 1, 0]
    assert [pod.group for pod in records[0].pods] == groups


@pytest.mark.slow
@pytest.mark.parametrize(
    ("speaks", "has_faults", "broken", "links"),
    [
        ("http", False, (), ()),
        ("http", False, ("demo-1",), ()),
        ("http", False, ("demo-0", "demo-1"), None),
        ("http", True, (), None),
        ("redis", False, (), None),
    ],
)
async def test_a_service_without_faults_has_links_or_says_why_not(
    monkeypatch, speaks, has_faults, broken, links
):
    class Failing(Agents):
        async def post(self, *arguments):
            readings = (await super().post(*arguments)).pods
            return MeterReadings(readings | dict.fromkeys(broken, MeterReading(problem="no sockets")))

    monkeypatch.setattr(traffic_sampler, "INTERVAL_S", 0.001)
    agents = Failing()
    traffic, _ = traffic_of(ManualClock(), speaks, agents, has_faults)
    traffic.start()
    assert traffic.needs_head_start == (speaks == "http")
    await until(lambda: agents.answered > 8)
    traffic.close()
    found, problem = traffic.to_links()
    assert found == links
    assert (broken[0] in problem and "no sockets" in problem) if broken else not problem


@pytest.mark.parametrize("links", [None, (), (Link("web", "cache", 6379, "tcp", 9, True),)])
def test_unmeasured_links_are_told_from_no_links(tmp_path, links):
    record = RunRecord("run", NAMESPACE, "embedded", 1, "2026-01-01T00:00:00Z", {}, links=links)
    write_record(tmp_path, record)
    assert read_record(tmp_path).links == links


def test_the_wait_for_background_traffic_is_bounded_and_spared_for_a_target_that_is_idle_on_purpose(
    monkeypatch,
):
    monkeypatch.setattr(TrafficAnalysis, "is_pending", lambda *_: True)
    clock = ManualClock()
    assert not traffic_of(clock, idleTarget=True)[0].needs_more_time(faults(clock, 1))
    traffic, _ = traffic_of(clock)
    assert traffic.needs_more_time(faults(clock, 1))
    clock.elapsed_s += MAX_WAIT_S
    assert not traffic.needs_more_time(faults(clock, 1))


def test_the_phases_wait_before_the_load_and_before_the_judge():
    def in_phase_s(world, phase):
        began = world.progress.started_at(phase)
        return 0 if began is None else (world.now - began).total_seconds()

    def bend(world):
        delays_load, waited_s = in_phase_s(world, "WarmUp") < 2, min(in_phase_s(world, "Check"), 100)
        assert not (delays_load and world.actions(ApplyLoad))
        world.observed = replace(
            world.observed,
            awaits_head_start=delays_load,
            awaits_background_traffic=waited_s < 100,
            background_traffic_wait_s=waited_s,
        )

    world = SimulatedWorld(bend=bend).run()
    assert in_phase_s(world, "Check") > 100
    assert world.progress.reasons == (), "the wait must not use up the judge's time"


async def test_reports_to_a_dashboard_are_filed_with_the_labs_own_traffic():
    def flow(peer):
        return Flow(peer=peer, port=7001, is_client=True, counts=())

    class Metering(Agents):
        async def post(self, *_):
            return MeterReadings({"holder": MeterReading(flows=(flow("10.0.0.9"), flow("10.0.0.2")))})

    sampler = traffic_sampler.TrafficSampler(Metering(), tuple, lambda: [{"status": {"podIP": "10.0.0.9"}}])
    readings = await sampler._read("node", [])
    assert [flow.peer for flow in readings["holder"].flows] == [NODE, "10.0.0.2"]


async def test_a_scenario_can_skip_the_head_start():
    traffic, _ = traffic_of(ManualClock(), warm_up=WarmUp(skip_idle_period=True))
    traffic.start()
    traffic.close()
    assert not traffic.needs_head_start
