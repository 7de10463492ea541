"""A scenario's Environment in a few lines, under virtual time."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec

from faultlab.contract.load import LoadOffer, LoadStatus, LoadWindow
from faultlab.contract.run import FaultRecord
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.scenario.environment import (
    Action,
    ApplyLoad,
    ApplySystem,
    BeginPlan,
    ChangeSystem,
    Cleanup,
    CollectHistory,
    CreateFault,
    DryRun,
    FinishLoad,
    HealFault,
    Judge,
    Observation,
    ObservedFault,
    ObservedLoad,
    ObservedSystem,
    OfferAtMost,
    Progress,
)
from faultlab_operator.scenario.phases import plan
from faultlab_operator.scenario.resource import ScenarioSpec

DEMO = Key("RaftCluster", "lab", "demo")
EPOCH = datetime(2026, 1, 31, tzinfo=UTC)
WAYS = ("Deploy", "Healthy", "WarmUp", "Fault", "Heal", "Settle", "FinalRead", "Check", "Done")


def spec(**changes: Any) -> ScenarioSpec:
    partition = {"topology": {"type": "minority"}, "duration": "10s"}
    whole = {
        "systems": [{"kind": "RaftCluster", "metadata": {"name": "demo"}}],
        "load": {"system": {"kind": "RaftCluster", "name": "demo"}},
        "warmUp": {"duration": "5s"},
        "timeline": [{"at": "2s", "fault": {"kind": "NetworkPartition", "spec": partition}}],
        "settle": "3s",
        "expect": [{"check": "linearizable"}],
        **changes,
    }
    return ScenarioSpec.model_validate(whole)


def nothing(_world: SimulatedWorld) -> None:
    """Leaves the world as it is. This is the default of `bend`."""


@dataclass
class SimulatedWorld:
    """A world in which every action succeeds within one iteration. Tests disturb it through `bend`."""

    scenario: ScenarioSpec = field(default_factory=spec)
    now: datetime = EPOCH
    observed: Observation = field(default_factory=lambda: Observation(systems={DEMO: ObservedSystem()}))
    progress: Progress = field(default_factory=Progress)
    done: list[tuple[str, Action]] = field(default_factory=list)
    offered_since: datetime = EPOCH
    fault_at: dict[str, datetime] = field(default_factory=dict)
    changed_at: datetime | None = None
    begun: bool = False
    bend: Callable[[SimulatedWorld], None] = nothing

    def run(self, limit_s: float = 600) -> SimulatedWorld:
        while self.progress.phase != "Done":
            assert self.now < EPOCH + timedelta(seconds=limit_s), f"stuck in {self.progress.phase}"
            self._pass_time()
            self.bend(self)
            step = plan("run", self.scenario, self.progress, self.observed, self.now)
            self.progress = step.progress
            for action in step.actions:
                self.done.append((self.progress.phase, action))
                self._do(action)
            self.now += timedelta(seconds=max(0.01, step.requeue_after_s or 0.01))
        return self

    def phases(self) -> tuple[str, ...]:
        return tuple(record.name for record in self.progress.phases)

    def actions(self, kind: type) -> list[Any]:
        return [action for _, action in self.done if isinstance(action, kind)]

    def _pass_time(self) -> None:
        load = self.observed.load
        if load.status is not None:
            elapsed = int((self.now - self._load_from).total_seconds() * 1e9)
            status = load_status(load.status.phase, elapsed)
            offer = LoadOffer(begin=self.begun or None)
            load = replace(load, status=msgspec.structs.replace(status, told=offer, ended=load.status.ended))
        faults = {}
        for name, fault in self.observed.faults.items():
            ended = self.now - self.fault_at[name] > timedelta(seconds=10)
            faults[name] = replace(fault, over=fault.over or ended, closed=fault.closed or ended)
        self.observed = replace(self.observed, load=load, faults=faults)

    def _do(self, action: Action) -> None:
        match action:
            case DryRun():
                self._see(refusals=())
            case ApplySystem(key):
                self._see(systems={key: ObservedSystem(exists=True, ready=True)})
            case ApplyLoad():
                self._load_from = self.now
                self._see(load=ObservedLoad(exists=True, status=load_status("running", 0)))
            case CreateFault(_, name):
                self.fault_at.setdefault(name, self.now)
                record = FaultRecord(name, "NetworkPartition", None, None, None, None)
                self._see(faults={**self.observed.faults, name: ObservedFault(record)})
            case ChangeSystem(key, changed):
                before = self.observed.systems[key]
                self._see(systems={key: replace(before, ready=False, applied_changes=changed + 1)})
                self.changed_at = self.now
            case HealFault(name):
                healed = replace(self.observed.faults[name], over=True, closed=True)
                self._see(faults={**self.observed.faults, name: healed})
            case FinishLoad():
                self._see(load=replace(self.observed.load, status=load_status("finished", 0)))
            case CollectHistory():
                self._see(history_collected=True)
            case Judge():
                self._see(verdict="Pass")
            case BeginPlan():
                self.begun = True
            case Cleanup() | OfferAtMost():
                pass

    def _see(self, **changes: Any) -> None:
        self.observed = replace(self.observed, **changes)


def load_status(phase: Any, elapsed_ns: int) -> LoadStatus:
    window = LoadWindow(600, 300, 600, 0, 0, 1.0, 2.0)
    return LoadStatus("demo", phase, 0, 0, 0, 0, 20, window, elapsed_ns, format_time(EPOCH), 0, 0)
