"""Sampling resource usage, and settling until it has drained."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from faultlab.contract.replacement import RemovedPod
from faultlab.contract.run import PhaseRecord
from faultlab_chaos.contract.resource_usage import NodeUsage, Usage
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.simulated.world import get_simulated_cluster
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.runs.scenario_spec import read_spec
from faultlab_operator.scenario.collection import usage_sampler
from faultlab_operator.scenario.environment import Progress
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.steady.validation import find_steady_state_errors

from tests.unit.operator.judge.sample import START, S, at
from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec

NO_LEAKS = {"check": "noLeaks"}


class FakeNode:
    """A clock, an agent and one pod. Time passes only in `run_for`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.now_ns = 0
        self.container_id = "first"
        self.descriptors = 10
        self.error = ""
        self.start_operator([NO_LEAKS])

    def start_operator(self, expect: list[dict]) -> None:
        self.sampler = usage_sampler.UsageSampler(
            self, read_spec({"expect": expect}), self.directory, self.list_pods
        )

    def time_ns(self) -> int:
        return START + self.now_ns

    def list_pods(self) -> list:
        status = {"name": "app", "containerID": self.container_id, "state": {"running": {}}}
        pod = {
            "metadata": {"name": "web-0", "uid": "uid"},
            "spec": {"nodeName": "node", "containers": [{"name": "app"}]},
            "status": {"containerStatuses": [status]},
        }
        return [("web", pod)]

    async def post(self, _node, _path, request, *_) -> NodeUsage:
        if self.error:
            raise AgentError(self.error)
        return NodeUsage(dict.fromkeys(request.container_ids, Usage(2**20, self.descriptors, 1)))

    async def run_for(self, seconds: int) -> None:
        for _ in range(seconds):
            self.now_ns += S
            await self.sampler.sample()

    def heal(self, kills: tuple = (), removed: tuple = ()) -> None:
        """Reports a fault that has just begun and ended."""
        now = at(self.now_ns + S // 2)
        record = SimpleNamespace(onset=now, replacement=SimpleNamespace(removed=removed))
        progress = Progress("Settle", (PhaseRecord("Fault", now, now), PhaseRecord("Settle", now, None)))
        self.sampler.observe(progress, [SimpleNamespace(record=record, kills=kills)])


@pytest.fixture
async def node(tmp_path: Path, monkeypatch) -> AsyncIterator[FakeNode]:
    fake = FakeNode(tmp_path)
    monkeypatch.setattr(usage_sampler, "time", fake)
    monkeypatch.setattr(usage_sampler, "CHECK_INTERVAL_S", 3600)
    await fake.run_for(10)
    yield fake
    fake.sampler.close()


@pytest.mark.parametrize(("descriptors", "seconds"), [(10, 2), (500, 11)])
async def test_the_wait_ends_when_usage_drains_or_time_is_up(
    node: FakeNode, descriptors: int, seconds: int
) -> None:
    node.heal()
    assert node.sampler.needs_more_time()
    node.descriptors = 500
    await node.run_for(20)
    assert node.sampler.needs_more_time()
    node.descriptors = descriptors
    await node.run_for(seconds)
    assert not node.sampler.needs_more_time()


async def test_a_scenario_without_the_check_never_waits(node: FakeNode) -> None:
    node.start_operator([{"check": "restarts"}])
    node.heal()
    await node.run_for(1)
    assert not node.sampler.needs_more_time()


async def test_an_older_agent_is_recorded_and_not_awaited_for_ever(node: FakeNode) -> None:
    node.error = "refused /v1/usage: 404"
    node.heal()
    await node.run_for(31)
    assert not node.sampler.needs_more_time()
    assert node.sampler.record.error == node.error


@pytest.mark.parametrize(
    ("fault", "state"),
    [
        ({}, "ended"),
        ({"kills": ("first",)}, "killed"),
        ({"removed": (RemovedPod("web-0", "uid", "web", at(0)),)}, "killed"),
    ],
)
async def test_a_restart_begins_another_instance(node: FakeNode, fault: dict, state: str) -> None:
    node.container_id = "second"
    await node.run_for(1)
    node.heal(**fault)
    await node.run_for(1)
    assert [usage.state for usage in node.sampler.record.containers.values()] == [state, "running"]


async def test_a_long_run_is_bounded_and_keeps_its_baseline(node: FakeNode) -> None:
    node.heal()
    await node.run_for(1990)
    seconds = [(sample.time_ns - START) // S for sample in node.sampler.record.containers["first"].samples]
    assert len(seconds) <= 600
    assert {*range(6, 11), *range(1990, 2001)} <= set(seconds)
    assert {second // 50 for second in seconds} == set(range(41))


async def test_too_many_containers_are_marked(node: FakeNode, monkeypatch) -> None:
    monkeypatch.setattr(usage_sampler, "MAX_CONTAINERS", 1)
    node.container_id = "second"
    await node.run_for(1)
    assert (list(node.sampler.record.containers), node.sampler.record.truncated) == (["first"], True)


async def test_the_next_operator_continues_the_samples(node: FakeNode) -> None:
    node.sampler.save()
    node.start_operator([NO_LEAKS])
    await node.run_for(1)
    assert len(node.sampler.record.containers["first"].samples) == 11


def test_a_run_settles_while_usage_drains_but_not_past_its_timeout() -> None:
    def keep_draining(world: SimulatedWorld) -> None:
        world.observed = replace(world.observed, draining=True)

    progress = SimulatedWorld(spec(expect=[NO_LEAKS], timeout="90s"), bend=keep_draining).run().progress
    assert (
        progress.started_at("FinalRead") - progress.started_at("Deploy")
    ).total_seconds() == pytest.approx(90, abs=2)


@pytest.mark.parametrize("of_requests", [False, True])
def test_the_check_is_refused_without_samples(of_requests: bool) -> None:
    assert not list(find_steady_state_errors(spec(expect=[NO_LEAKS]), of_requests=of_requests))
    switched_off = spec(expect=[NO_LEAKS], diagnostics={"resourceUsage": False})
    (error,) = find_steady_state_errors(switched_off, of_requests=of_requests)
    assert "diagnostics.resourceUsage" in error


def test_the_simulation_refuses_the_check() -> None:
    document = yaml.safe_load(SCENARIOS.read_text("raft-leader-partition"))
    document["spec"]["expect"] = [NO_LEAKS]
    with pytest.raises(CliError, match="no containers for noLeaks"):
        get_simulated_cluster(Scenario.parse(document))
