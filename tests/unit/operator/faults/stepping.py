"""ProcessFaults reconciled one step at a time, on a clock that only the test advances."""

import asyncio
from dataclasses import dataclass, field
from typing import Any

from faultlab_chaos.contract.wire import (
    Capabilities,
    Capability,
    InjectionsStatus,
    InjectionState,
    WantedInjections,
)
from faultlab_operator.core import Key
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.leases import OWNER
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.support.fake_clocks import ManualClock
from tests.unit.operator.faults.fakes import NAMESPACE, FakeAgents, Lab, make_lab


@dataclass
class ProcessAgents(FakeAgents):
    """Agents that pause and kill whatever they are asked to."""

    clock: ManualClock = field(default_factory=ManualClock)
    answers_after_s: float = 0.0
    marked: dict[str, int] = field(default_factory=dict)
    """Pod -> when it reached its mark, in Unix nanoseconds."""

    fetch_states = Agents.fetch_states

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        await super().put(node, wanted)
        self.clock.elapsed_s += self.answers_after_s
        return InjectionsStatus(())

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        await self._asked(node)
        states = []
        for _, injection in self.held.get(node, {}).values():
            for pod in (*injection.held, *injection.killed):
                marked = self.marked.get(pod.name, 0)
                applied = bool(marked) or not injection.mark
                states.append(
                    InjectionState(injection.id, OWNER, pod, applied, "", 3000, marked_unix_ns=marked)
                )
        return InjectionsStatus(tuple(states))

    async def fetch_capabilities(self, node: str) -> Capabilities:
        await self._asked(node)
        return Capabilities("0.2.0", "6.1", (Capability("ptrace", True),))


class SteppedLab(Lab):
    agents: ProcessAgents

    def __init__(self) -> None:
        self.clock = ManualClock()
        lab = make_lab(self.clock)
        super().__init__(lab.services, lab.cache, lab.kube, ProcessAgents(clock=self.clock), lab.members)
        self.reconciler = FaultReconciler(self.services, self.agents)  # type: ignore[arg-type]

    def fault(self, name: str = "hit", namespace: str = NAMESPACE, **spec: Any) -> Key:
        """Creates a ProcessFault; by default it pauses demo-1."""
        spec = {
            "selector": {"system": {"kind": "RaftCluster", "name": "demo"}},
            "target": {"members": ["demo-1"]},
            "action": "pause",
            "duration": "60s",
            **spec,
        }
        metadata = {"name": name, "namespace": namespace}
        self.kube.put({"kind": "ProcessFault", "metadata": metadata, "spec": spec})
        return Key("ProcessFault", namespace, name)

    async def step(self, key: Key, after_s: float = 0) -> dict[str, Any]:
        """Reconciles once and returns the status."""
        self.clock.elapsed_s += after_s
        async with asyncio.timeout(30):  # The reconciler's own deadlines never pass on this clock.
            await self.reconciler.reconcile(key)
        await asyncio.sleep(0)  # Events are posted by tasks of their own.
        return self.status(key)
