"""The leaderless and the multi-leader store. Their `settings` are those of their protocols."""

from typing import Any, ClassVar

import msgspec

from faultlab.contract.facts.stores import Repairs
from faultlab.course.experiments.experiment import ExperimentError
from faultlab.course.facts.stores import repair_facts
from faultlab.course.run import Member, Value
from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.hosted.protocol import Message, Ready
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hosted.observer import Observer
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.world import HostedWorld
from faultlab.sim.streams import Streams
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.leaderless import messages as quorum
from faultlab.systems.leaderless.merkle import ROOT
from faultlab.systems.leaderless.protocol import preference_list
from faultlab.systems.leaderless.system import SYSTEM as LEADERLESS
from faultlab.systems.leaderless.versions import Record
from faultlab.systems.multileader import messages as sites
from faultlab.systems.multileader.datatypes import Item
from faultlab.systems.multileader.system import SYSTEM as MULTILEADER

from .script import Experiment
from .store import NETWORK, Content, Store, caption, counted, shown


class _Reports(Observer):
    """Keeps the members' reports of their repairs."""

    def configured(self, *_: object) -> None:
        self.repairs: list[Repairs] = []

    def on_send(self, member: str, ready: Ready) -> None:
        del member
        self.repairs += [event.facts for event in ready.events if isinstance(event.facts, Repairs)]


class _Hosted(Store):
    system: ClassVar[HostedSystem]
    world: HostedWorld

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        roles = dict.fromkeys(self.system.roles, experiment.members)
        # Disks take no time, so the step that shows a message also shows what it has changed.
        options = Options(roles=roles, network=NETWORK, drift=0.0, disk_ns=1, settings=experiment.settings)
        try:
            self.world = HostedWorld(self.system, _Reports, {}, Streams(seed), options, None, trace, {})
        except ValueError as error:
            raise ExperimentError(f"simulated.settings: {error}") from error
        self.names = options.names
        self.watched = experiment.watch
        self._decode = msgspec.msgpack.Decoder(list[self.system.messages]).decode  # type: ignore[name-defined]

    def submit(self, member: str, args: list[bytes], slot: Slot) -> None:
        if args[0].decode() not in self.system.commands:
            raise ExperimentError(f"the {self.system.name} store has no command {args[0].decode()}")
        if process := self.world.machines[member].process:
            process.enter(process.node.submit, Kind.WRITE, encode_request(args), slot)

    def content(self, frame: TraceEvent) -> Content | None:
        return next(filter(None, map(self.content_of, self._decode(frame.data))), None)

    def content_of(self, message: Message) -> Content | None:
        raise NotImplementedError

    def rows(self, member: str) -> Any:
        """Returns the member's table, as it is on its disk."""
        return self.world.final_states()[member].table


class Leaderless(_Hosted):
    """A store with quorums."""

    system = LEADERLESS

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        super().__init__(experiment, seed, trace)
        self.has_siblings = self.world.settings.versions == "vectorClocks"

    def picture(self, member: str) -> Member:
        rows = self.rows(member)
        if not self.watched:
            return Member(name=member, role="replica", caption=counted(len(rows), "key"))
        values, role = {}, "no copy"
        for key in self.watched:
            owners = preference_list(key.encode(), tuple(self.names))[: self.world.settings.copies]
            record = Record()
            for owner in owners:
                record = record.merge(rows.get((owner, key.encode()), quorum.Row()).record)
            if member in owners or record.versions:
                values[key] = shown(record.values)
                role = "replica" if member in owners else "substitute"
        return Member(name=member, role=role, caption=caption(values))

    def content_of(self, message: Message) -> Content | None:
        match message:
            case quorum.Put(key=key, record=record):
                value = f"{key.decode()} = {shown(record.values)}"
                return Content(value, value)
            case quorum.Stored():
                return Content("stored", "a confirmation", is_detail=True)
            case quorum.Get(key=key):
                return Content(f"{key.decode()}?", f"a request for {key.decode()}", is_detail=True)
            case quorum.Got(record=record):
                return Content(shown(record.values), f"the value {shown(record.values)}", is_detail=True)
            case quorum.Handoff(records=records):
                return Content("hint", counted(len(records), "missed write"))
            case quorum.Hashes(nodes=nodes) if ROOT not in nodes:
                return Content(f"{len(nodes)} hashes", f"{len(nodes)} hashes")
            case quorum.Leaves(entries=entries):
                return Content("key hashes", f"the hashes of {counted(len(entries), 'key')}")
            case quorum.Repair(records=records) if records:
                return Content(counted(len(records), "value"), counted(len(records), "value"))
        return None

    def facts(self) -> dict[str, Value]:
        assert isinstance(self.world.observer, _Reports)
        return repair_facts(self.world.observer.repairs)


class MultiLeader(_Hosted):
    """A store in which every site takes writes."""

    system = MULTILEADER

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        super().__init__(experiment, seed, trace)
        self.has_siblings = self.world.settings.conflicts == "keepBoth"

    def picture(self, member: str) -> Member:
        values = {}
        for key in self.watched:
            item = Item(self.world.settings)
            for (data_type, its_key, part), row in self.rows(member).items():
                if its_key == key.encode():
                    item.put(data_type, part, row)
            result: Any = item.read("MVGET" if self.has_siblings else "GET", [])[0]
            values[key] = shown(result[1] if self.has_siblings else [result])
        return Member(name=member, role="leader", caption=caption(values))

    def content_of(self, message: Message) -> Content | None:
        if not isinstance(message, sites.Batch):
            return None
        write = message.writes[-1]
        key, value = write.key.decode(), shown([write.version.value])
        if write.type == "counter":
            return Content(f"my count: {value}", f"a site's own count of {key}, which is {value}")
        return Content(f"{key} = {value}", f"{key} = {value}")
