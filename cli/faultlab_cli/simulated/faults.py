"""A scenario's faults in a simulated network. Their targets are chosen by the operator's own code.

A NetworkFault has the agent's own effects, applied to whole messages in place of packets.
"""

import random
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from math import ceil
from typing import Any

from msgspec import structs

from faultlab.contract.run import CutEdge, FaultRecord
from faultlab.sim.hardware.network import Network
from faultlab.sim.topologies import grudge_to_cut
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab_chaos.contract import effects
from faultlab_chaos.contract.wire import Counter
from faultlab_chaos.traffic.stages import STAGES, Stage
from faultlab_operator.common.times import NS_PER_S, parse_time
from faultlab_operator.core import Key
from faultlab_operator.faults import network
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.network.figures import compute_figures, make_effect_count
from faultlab_operator.faults.network.resource import NetworkFault
from faultlab_operator.faults.partition.resource import NetworkPartition, NetworkPartitionSpec
from faultlab_operator.faults.partition.selection import select
from faultlab_operator.resources.duration import Duration
from faultlab_operator.scenario.environment import ObservedFault


class _Link:
    """Applies a fault's effects to the messages on one edge. Implements `LinkFault`."""

    def __init__(self, stages: Iterable[Stage[Any]]) -> None:
        self._stages = list(stages)

    def __call__(self, arrival_ns: int, size: int, repeatable: bool) -> list[int]:
        """Returns the times at which a message arrives: none if it is lost, several if it is duplicated."""
        message = bytes(size)
        times = [arrival_ns / 1e9]
        for stage in self._stages:
            if isinstance(stage.effect, effects.Duplicate) and not repeatable:
                continue
            passed: list[tuple[float, float]] = []  # When each copy entered the stage, and when it leaves.
            for at in times:
                passed += [(at, due) for due, _ in stage.admit(message, at)]
            for at, due in passed:
                if due > at:
                    stage.on_release(message, at, due, due)
            times = [due for _, due in passed]
        return [max(arrival_ns, round(time_s * 1e9)) for time_s in times]


class DegradedLinks:
    """Applies a fault whose edges have been chosen, until `heal`."""

    def __init__(self, network: Network, fault: NetworkFault) -> None:
        self._fault = fault
        rng = random.Random(fault.status.seed)
        # A corrupted message fails its checksum, and so is lost.
        applied = {
            effect.name: effects.Loss(effect.chance) if isinstance(effect, effects.Corrupt) else effect
            for effect in fault.spec.build_wire_effects()
        }
        self._counters = {name: Counter() for name in applied}
        self._links = {
            network.get_channel(edge.source, edge.target): self._create_link(applied, rng)
            for edge in fault.status.edges
        }
        for channel, link in self._links.items():
            channel.faults.append(link)

    def _create_link(self, applied: Mapping[str, Any], rng: random.Random) -> _Link:
        """Returns a link with a new stage for each effect. All links share the fault's counters."""
        return _Link(
            STAGES[type(effect)](effect, self._counters[name], rng) for name, effect in applied.items()
        )

    def heal(self) -> str:
        """Removes the effects, and returns a description of what they were measured to do."""
        for channel, link in self._links.items():
            channel.faults.remove(link)
        self._fault.status.counts = [
            make_effect_count("", "", name, counter) for name, counter in self._counters.items()
        ]
        return "; ".join(figure.text for figure in compute_figures(self._fault)).replace("packet", "message")


def find_unsupported(kind: str, spec: Mapping[str, Any]) -> list[str]:
    """Returns the features of a fault that cannot be simulated.

    There are no connections, ports or DNS names.
    """
    if kind != NetworkFault.kind_name:
        return [] if kind == NetworkPartition.kind_name else [kind]
    clients = [] if spec.get("peers", "members") == "members" else [f"peers: {spec['peers']}"]
    return clients + [field for field in ("reset", "dns", "ports", "externalHosts") if field in spec]


class SimulatedFaults:
    """Injects and heals the timeline's faults, and keeps their state by name."""

    def __init__(self, simulation: RaftSimulation, load_pod: str, now: Callable[[], str]) -> None:
        self._simulation = simulation
        self._load_pod = load_pod
        self._now = now
        self._heal_functions: dict[str, Callable[[FaultRecord], FaultRecord]] = {}
        self._targets: dict[str, tuple[str, ...]] = {}
        """The targets of each NetworkFault, by its name."""
        self._extended: set[str] = set()
        self.states: dict[str, ObservedFault] = {}

    def create(self, name: str, manifest: Mapping[str, Any], seed: int, extend_up_to: str | None) -> None:
        """Injects the fault, records its state, and schedules its end after its duration.

        Does nothing if its target depends on a leader that is not yet known. A refused fault is recorded as
        over, with the reason.
        """
        leader = self._simulation.find_leader()
        leader_name = None if leader is None else leader.machine.name
        scope = Scope(Key("", "", ""), tuple(self._simulation.machines), (self._load_pod,), {}, leader_name)
        duration = str(manifest["spec"]["duration"])
        record = FaultRecord(name, manifest["kind"], None, None, None, None, spec={"duration": duration})
        inject = self._inject_network_fault if record.kind == NetworkFault.kind_name else self._cut
        try:
            record = inject(record, manifest, scope, seed)
        except NotYet:
            return
        except Refusal as error:
            record = structs.replace(record, message=str(error))
            self.states[name] = ObservedFault(record, over=True, closed=True, refused=str(error))
            return
        self.states[name] = ObservedFault(
            structs.replace(record, injected_at=self._now()),
            selected_at=self._now(),
            hit=self._targets.get(name, record.cut_off),
            awaits_release=extend_up_to is not None,
        )
        self._simulation.loop.after(int(Duration(duration).ms * 1e6), self._end_or_extend, name, extend_up_to)

    def release(self, name: str) -> None:
        """Lets the fault end as planned or, if it has been extended, at its next whole second."""
        state = self.states[name] = replace(self.states[name], awaits_release=False)
        if name in self._extended:
            duration = Duration(f"{ceil(self._measure_age_s(name))}s")
            if duration.ms < Duration(state.record.spec["duration"]).ms:
                self._set_duration(name, duration)

    def heal(self, name: str) -> None:
        """Undoes the fault's effect and records the fault as healed, unless it is already over."""
        if heal := self._heal_functions.pop(name, None):
            state = self.states[name]
            record = structs.replace(heal(state.record), healed_at=self._now())
            self.states[name] = replace(state, record=record, over=True, closed=True, awaits_release=False)

    def _end_or_extend(self, name: str, extend_up_to: str | None) -> None:
        if extend_up_to and self.states[name].awaits_release:
            self._extended.add(name)
            self._set_duration(name, Duration(extend_up_to))
        else:
            self.heal(name)

    def _set_duration(self, name: str, duration: Duration) -> None:
        """Records the fault's new duration, and schedules its heal after that."""
        state = self.states[name]
        record = structs.replace(state.record, spec={"duration": str(duration)})
        self.states[name] = replace(state, record=record)
        left_s = duration.seconds - self._measure_age_s(name)
        self._simulation.loop.after(round(left_s * NS_PER_S), self.heal, name)

    def _measure_age_s(self, name: str) -> float:
        injected_at = self.states[name].record.injected_at
        assert injected_at is not None
        return (parse_time(self._now()) - parse_time(injected_at)).total_seconds()

    def _cut(self, record: FaultRecord, manifest: Mapping[str, Any], scope: Scope, seed: int) -> FaultRecord:
        """Cuts the links that a NetworkPartition selects, and returns the fault's updated record.

        Stores the function with which `heal` repairs them.
        """
        spec = NetworkPartitionSpec.model_validate(manifest["spec"])
        links = self._simulation.network
        selection = select(spec, scope.roster, scope.load_pods, seed)

        def is_cut() -> bool:
            return not any(links.can_hear(edge.target, edge.source) for edge in selection.edges)

        def heal(record: FaultRecord) -> FaultRecord:
            links.repair(grudge_to_cut(selection.grudge))
            return structs.replace(record, heal_verified_at=None if is_cut() else self._now())

        links.cut(grudge_to_cut(selection.grudge))
        self._heal_functions[record.name] = heal
        return structs.replace(
            record,
            observed_at=self._now() if is_cut() else None,
            cut_off=selection.cut_off,
            cut_edges=tuple(CutEdge(edge.source, edge.target) for edge in selection.edges),
            message="simulated: nothing on a cut edge arrives",
        )

    def _inject_network_fault(
        self, record: FaultRecord, manifest: Mapping[str, Any], scope: Scope, seed: int
    ) -> FaultRecord:
        """Degrades the links that a NetworkFault selects, and returns the fault's updated record.

        Stores the function with which `heal` removes the effects.
        """
        fault = NetworkFault.parse(manifest)
        fault.status.seed = seed
        network.FAULT.choose(fault, scope, ())
        self._targets[record.name] = tuple(fault.status.targets)
        links = DegradedLinks(self._simulation.network, fault)
        self._heal_functions[record.name] = lambda record: structs.replace(
            record, measured=links.heal(), heal_verified_at=self._now()
        )
        return structs.replace(
            record,
            observed_at=self._now(),
            does=network.FAULT.describe(fault),
            pods=tuple(sorted(network.FAULT.touches(fault))),
            degraded_edges=fault.status.degraded,
            message="simulated: the effects apply to whole messages",
        )
