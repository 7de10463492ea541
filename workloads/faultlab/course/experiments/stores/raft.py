"""A Raft cluster as a key-value store, to compare with the others. Its first member leads at the start."""

import msgspec

from faultlab.contract.member import ReadMode
from faultlab.course.experiments.experiment import ExperimentError, decode
from faultlab.course.experiments.mechanisms.raft import ROLE_TONES, build_raft_panels, role_of
from faultlab.course.experiments.mechanisms.values import format_values
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.raft.core import messages
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import Options

from .script import Experiment
from .store import NETWORK, MessageContent, Store, format_caption


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The experiment's `settings`."""

    reads: ReadMode = "linearizable"
    prefix: str = "node-"


class Raft(Store):
    """One replicated log."""

    simulation: RaftSimulation

    def __init__(self, experiment: Experiment, seed: int, trace: Trace) -> None:
        settings = decode(experiment.settings, Settings, "simulated.settings")
        options = Options(
            members=experiment.members,
            prefix=settings.prefix,
            spares=0,
            election_ns=500 * MS,
            reads=settings.reads,
            drift=0.0,
            network=NETWORK,
        )
        self.simulation = RaftSimulation(RandomStreams(seed), options, trace=trace)
        self.names = options.names
        self._watched = experiment.watch
        self._leader = self.names[0]

    def start(self) -> None:
        super().start()
        self.simulation.list_processes()[0].node.core.campaign_early()
        self.run_until(self.simulation.find_leader, "a leader")

    def submit(self, member: str, args: list[bytes], slot: Slot) -> None:
        spec = COMMANDS.get(args[0].decode())
        command = "" if spec is None else prepare(spec, args)
        if spec is None or isinstance(command, str):
            raise ExperimentError(f"the Raft store does not accept {b' '.join(args).decode()}")
        self.simulation.submit(member, spec.kind, command, slot)

    def describe_member(self, member: str) -> Member:
        process = self.simulation.machines[member].process
        if process is None:
            return Member(name=member)
        values = {key: format_values([process.node.store.value(key.encode())]) for key in self._watched}
        role = role_of(process.node)
        return Member(
            name=member, role=role, caption=format_caption(values), tone=ROLE_TONES.get(role, "plain")
        )

    def build_panels(self) -> tuple[Panel, ...]:
        return build_raft_panels(self.simulation)

    def describe_frame(self, frame: TraceEvent) -> MessageContent | None:
        if frame.text != str(RAFT_CHANNEL):
            return None
        for message in messages.decode(frame.data):
            if isinstance(message, messages.Append) and any(entry.data for entry in message.entries):
                return MessageContent("AppendEntries", "the write (AppendEntries)")
        return None

    def describe_changes(self) -> str:
        leader = self.simulation.find_leader()
        if leader is None or leader.machine.name == self._leader:
            return ""
        self._leader = leader.machine.name
        return f"{self._leader} is elected leader."
