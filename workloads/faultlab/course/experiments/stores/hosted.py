"""The leaderless and the multi-leader store. Their `settings` are those of their protocols."""

import msgspec

from faultlab.contract.facts.stores import Repairs
from faultlab.course.experiments.experiment import ExperimentError
from faultlab.course.experiments.mechanisms.multileader import build_multileader_panels, value_at
from faultlab.course.experiments.mechanisms.quorums import QuorumTracker, get_records, merge_records
from faultlab.course.experiments.mechanisms.values import format_values
from faultlab.course.facts.stores import repair_facts
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member, Value
from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.hosted.protocol import Message, Ready
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hosted.observer import Observer
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.leaderless import messages as quorum
from faultlab.systems.leaderless.merkle import ROOT
from faultlab.systems.multileader import messages as sites
from faultlab.systems.multileader.system import SYSTEM as MULTILEADER

from .script import Experiment, SetClock
from .store import NETWORK, MessageContent, Store, format_caption, format_count


class _RepairObserver(Observer):
    """Keeps the members' reports of their repairs."""

    def configured(self, *_: object) -> None:
        self.repairs: list[Repairs] = []

    def on_send(self, member: str, ready: Ready) -> None:
        del member
        self.repairs += [event.facts for event in ready.events if isinstance(event.facts, Repairs)]


class _HostedStore(Store):
    simulation: HostedSimulation

    def __init__(self, system: HostedSystem, experiment: Experiment, seed: int, trace: Trace) -> None:
        self.system = system
        roles = dict.fromkeys(self.system.roles, experiment.members)
        # Disks take no time, so the step that shows a message also shows what it has changed.
        options = Options(roles=roles, network=NETWORK, drift=0.0, disk_ns=1, settings=experiment.settings)
        try:
            self.simulation = HostedSimulation(
                self.system, _RepairObserver, {}, RandomStreams(seed), options, None, trace, {}
            )
        except ValueError as error:
            raise ExperimentError(f"simulated.settings: {error}") from error
        self.names = options.names
        self.watched = experiment.watch
        self._decode = msgspec.msgpack.Decoder(list[self.system.messages]).decode  # type: ignore[name-defined]

    def submit(self, member: str, args: list[bytes], slot: Slot) -> None:
        if args[0].decode() not in self.system.commands:
            raise ExperimentError(f"the {self.system.name} store has no command {args[0].decode()}")
        if process := self.simulation.machines[member].process:
            process.enter(process.node.submit, Kind.WRITE, encode_request(args), slot)

    def describe_frame(self, frame: TraceEvent) -> MessageContent | None:
        return next(filter(None, map(self.describe_message, self._decode(frame.data))), None)

    def describe_message(self, message: Message) -> MessageContent | None:
        raise NotImplementedError


class Leaderless(_HostedStore):
    """A store with quorums."""

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        self._tracker = QuorumTracker()
        super().__init__(self._tracker.system, experiment, seed, trace)
        self.has_siblings = self.simulation.settings.versions == "vectorClocks"
        self._sets_clocks = any(isinstance(action, SetClock) for action in experiment.script)

    def describe_member(self, member: str) -> Member:
        if not self.watched:
            rows = self.simulation.protocols[member].table
            return Member(name=member, role="replica", caption=format_count(len(rows), "key"))
        values, role = {}, "no copy"
        for key in self.watched:
            if records := get_records(self.simulation, member, key):
                values[key] = format_values(merge_records(records.values()).values)
                role = "replica" if member in records else "substitute"
        return Member(name=member, role=role, caption=format_caption(values))

    def build_panels(self) -> tuple[Panel, ...]:
        return self._tracker.state(self.simulation, self.watched, clocks=self._sets_clocks)

    def describe_message(self, message: Message) -> MessageContent | None:
        match message:
            case quorum.Put(key=key, record=record):
                value = f"{key.decode()} = {format_values(record.values)}"
                return MessageContent(value, value)
            case quorum.Stored():
                return MessageContent("stored", "a confirmation", is_detail=True)
            case quorum.Get(key=key):
                return MessageContent(f"{key.decode()}?", f"a request for {key.decode()}", is_detail=True)
            case quorum.Got(record=record):
                return MessageContent(
                    format_values(record.values), f"the value {format_values(record.values)}", is_detail=True
                )
            case quorum.Handoff(records=records):
                return MessageContent("hint", format_count(len(records), "missed write"))
            case quorum.Hashes(nodes=nodes) if ROOT not in nodes:
                return MessageContent(f"{len(nodes)} hashes", f"{len(nodes)} hashes")
            case quorum.Leaves(entries=entries):
                return MessageContent("key hashes", f"the hashes of {format_count(len(entries), 'key')}")
            case quorum.Repair(records=records) if records:
                return MessageContent(
                    format_count(len(records), "value"), format_count(len(records), "value")
                )
        return None

    def compute_facts(self) -> dict[str, Value]:
        assert isinstance(self.simulation.observer, _RepairObserver)
        return repair_facts(self.simulation.observer.repairs)


class MultiLeader(_HostedStore):
    """A store in which every site takes writes."""

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        super().__init__(MULTILEADER, experiment, seed, trace)
        self.has_siblings = self.simulation.settings.conflicts == "keepBoth"

    def describe_member(self, member: str) -> Member:
        values = {key: value_at(self.simulation.protocols[member], key) for key in self.watched}
        return Member(name=member, role="leader", caption=format_caption(values))

    def build_panels(self) -> tuple[Panel, ...]:
        return build_multileader_panels(self.simulation, self.watched)

    def describe_message(self, message: Message) -> MessageContent | None:
        if not isinstance(message, sites.Batch):
            return None
        write = message.writes[-1]
        key, value = write.key.decode(), format_values([write.version.value])
        if write.type == "counter":
            return MessageContent(f"my count: {value}", f"a site's own count of {key}, which is {value}")
        return MessageContent(f"{key} = {value}", f"{key} = {value}")
