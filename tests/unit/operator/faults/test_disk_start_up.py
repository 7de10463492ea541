"""A DiskFault whose tracer is slow to attach, as on a busy node."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest

from faultlab_chaos.contract.wire import Capabilities, Capability, InjectionsStatus, InjectionState
from faultlab_operator.core import Key
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.leases import OWNER

from tests.support.polling import until
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import NAMESPACE, FakeAgents, Lab, make_lab

pytestmark = pytest.mark.slow

STARVED = "the container's tracer did not answer within 0.8 s"
KEY = Key("DiskFault", NAMESPACE, "slow")
SPEC = {
    "selector": {"system": {"kind": "RaftCluster", "name": "demo"}},
    "target": {"members": ["demo-1"]},
    "action": {"slow": "50ms"},
    "duration": "5s",
}


@dataclass
class TracingAgents(FakeAgents):
    problem: str = STARVED

    fetch_states = Agents.fetch_states

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        await self._asked(node)
        states = [
            InjectionState(injection.id, OWNER, pod, not self.problem, self.problem, 3000)
            for _, injection in self.held.get(node, {}).values()
            for pod in injection.pods
        ]
        return InjectionsStatus(tuple(states))

    async def fetch_capabilities(self, node: str) -> Capabilities:
        await self._asked(node)
        return Capabilities("", "", (Capability("disk", True),))


@asynccontextmanager
async def starved(clock: Any) -> AsyncIterator[tuple[Lab, TracingAgents]]:
    lab = make_lab(clock)
    lab.agents = agents = TracingAgents()
    lab.kube.put({"kind": KEY.kind, "metadata": {"name": KEY.name, "namespace": NAMESPACE}, "spec": SPEC})
    async with driven(lab, KEY):
        yield lab, agents


async def test_a_tracer_that_attaches_late_still_injects_the_fault(loop_clock: Any) -> None:
    async with starved(loop_clock) as (lab, agents):
        await until(lambda: loop_clock.elapsed_s > 12, within_s=60)
        assert lab.conditions(KEY)["Injected"] == "Unknown"
        agents.problem = ""
        await until(lambda: lab.conditions(KEY)["Injected"] == "True")


async def test_a_tracer_that_never_attaches_is_given_up(loop_clock: Any) -> None:
    async with starved(loop_clock) as (lab, agents):
        await until(lambda: lab.conditions(KEY).get("Injected") == "False", within_s=16)
        await until(lambda: not any(agents.held.values()))
    assert STARVED in lab.message(KEY, "Injected")
