"""A group of hosted members in virtual time: the node of runtime/hosted on simulated machines."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, cast

import msgspec

from faultlab.runtime.errors import MemberError
from faultlab.runtime.hosted.event_recorder import EventRecorder
from faultlab.runtime.hosted.node import Host, HostedNode
from faultlab.runtime.hosted.protocol import Event, MemberContext, Message, ProtocolRole
from faultlab.runtime.hosted.signing import Signer
from faultlab.runtime.hosted.storage import Storage
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.hosted.table import Table
from faultlab.sim.hardware.machine import Process

from ..simulation import Simulation
from ..streams import RandomStreams
from ..trace import Trace, TraceRecorder
from .fakes import Fake, FakeCalls
from .observer import FinalState, Observer, Watched
from .options import TICK_NS, Options

_DATA = Path("/data")
_MAX_TICKS = 5


class _TracingWatch(EventRecorder):
    """A member's watch that also writes each event to the trace."""

    def __init__(self, role: str, process: Process[HostedNode], recorder: TraceRecorder) -> None:
        machine = process.machine
        super().__init__(machine.name, role, machine.clock, f"{machine.name}/{process.life}")
        self._recorder = recorder

    def record(self, event: Event) -> None:
        """Records the event, and writes the member's role and the event's message to the trace."""
        super().record(event)
        state = "leader" if self.leader == self.member else self.role
        self._recorder.record("role", self.member, self.leader or "", term=self.term or 0, text=state)
        self._recorder.record("told", self.member, text=event.message)


class _ObservedStorage(Storage):
    """Reports each write to the observer, and compacts early so that faults meet compactions."""

    min_log_bytes = 2048

    def __init__(self, simulation: HostedSimulation, member: str, new_uuid: str) -> None:
        super().__init__(simulation.machines[member].files, _DATA / member, simulation.system, new_uuid)
        self._simulation = simulation
        self._member = member
        if self.uuid == new_uuid:
            simulation.observer.durable(member, self.state)

    def save(self, state: msgspec.Struct | None, changes: Mapping[Any, Any]) -> None:
        """Saves the state and the changed rows, notes the time, and tells the observer they are durable."""
        super().save(state, changes)
        self._simulation.last_write_ns = self._simulation.loop.now
        if state is not None:
            self._simulation.observer.durable(self._member, state)
        if changes:
            self._simulation.observer.rows_durable(self._member, changes)


class _IdleRole(ProtocolRole[Any]):
    """The protocol on a machine that only runs a fake server."""

    def step(self, message: Message) -> None:
        """Raises TypeError, because a fake server answers only calls and never protocol messages."""
        raise TypeError(f"{message.sender} sent a message to the server {self.name}: use call instead")


class HostedSimulation(Simulation[HostedNode]):
    """Simulates one group of members that run a hosted protocol."""

    def __init__(
        self,
        system: HostedSystem,
        observer: type[Observer],
        marks: Mapping[str, str],
        streams: RandomStreams,
        options: Options,
        rule: str | None,
        trace: Trace | None,
        fakes: Mapping[str, Callable[[], Fake]],
    ) -> None:
        """Sets up the machines. Raises ValueError for bad settings or an unknown member.

        All members break `rule`, or only some if it is given as `RULE@MEMBER,...`.
        """
        super().__init__(
            streams,
            options.names,
            options.network,
            marks,
            trace,
            tick_ns=TICK_NS,
            max_ticks=_MAX_TICKS,
            drift=options.drift,
            disk_ns=options.disk_ns,
        )
        self.system = system
        self.options = options
        self.settings = system.parse_settings(options.settings, options.group)
        self._rules = options.member_rules | expand_rule(rule, options.names)
        self.roles: dict[str, str] = {}
        for role, names in options.group.items():
            self.roles |= dict.fromkeys(names, role)
        self.observer = observer(self.report_violation, self.marks.reach, self.roles)
        self.observer.configured(self.settings, self._rules)
        self.violation: str | None = None
        self.last_write_ns = 0
        self.traps: dict[tuple[str, str], Callable[[], None]] = {}
        """The faults that wait for a failpoint, by (member, failpoint)."""
        self.protocols: dict[str, Any] = {}
        """The protocol of each member's latest process, to read its state from."""
        self._fakes = {name: fakes[role]() for name, role in self.roles.items() if role in system.drivers}
        self._storages: dict[str, Storage] = {}
        # Wall clocks start equal; drift and faults move them apart.
        start_us = min(machine.clock.wall_us() for machine in self.machines.values())
        for machine in self.machines.values():
            machine.clock.jump((start_us - machine.clock.wall_us()) * 1000)

    def start(self, name: str) -> bool:
        """Starts a member's process from its durable state, unless one is running.

        Returns whether one runs afterwards. Data that cannot be recovered is reported as a violation.
        """
        machine = self.machines[name]
        if machine.process is not None:
            return True
        process: Process[HostedNode] = Process(machine, name, 0)
        rng = self.streams.stream(f"member/{name}/{process.life}")
        try:
            storage = self._storages[name] = _ObservedStorage(self, name, f"{rng.getrandbits(128):032x}")
        except (OSError, MemberError) as error:
            machine.files.release_locks()
            self.report_violation(name, f"storage: {name} cannot recover its data: {error}")
            return False
        role = self.roles[name]
        context = MemberContext(
            name,
            self.options.group,
            rng,
            self._rules.get(name),
            settings=self.settings,
            clock=machine.clock.wall_us,
            table=Table(storage.rows),
            signer=Signer(b"simulation", name),
        )
        self.protocols[name] = self.system.roles.get(role, _IdleRole)(context, storage.state)
        protocol = Watched(self.protocols[name], name, self.observer)
        watch = _TracingWatch(role, process, self.recorder)
        process.uuid = storage.uuid
        process.watch = watch
        host = Host(
            process,
            process.disk,
            process.peers,
            call=FakeCalls(self, self._fakes, process).start,
            on_failpoint=lambda failpoint: self._on_failpoint(process, failpoint),
            on_broken=lambda error: self.on_process_error(process, error),
        )
        process.node = HostedNode(self.system, context, protocol, storage, host, watch)
        process.peers.update_peers({other: ("", 0) for other in self.machines if other != name})
        self.register_process(process)
        self.recorder.record("started", name, name, number=process.life, text=role)
        self.recorder.record("role", name, text=role)
        self.observer.started(name, storage.state, process.life)
        self.start_ticks(process)
        return True

    def on_process_ended(self, name: str) -> None:
        """Restarts the machine's fake server, if it has one, so that the server crashes with the process."""
        if name in self._fakes:
            self._fakes[name].restart()

    def count_server_writes(self) -> int:
        """Returns the sum of the fake servers' `writes`."""
        return sum(fake.writes for fake in self._fakes.values())

    def get_final_states(self) -> dict[str, FinalState]:
        """Returns each member's current durable state and table, and its fake server if it has one."""
        return {
            name: FinalState(storage.state, storage.rows, self._fakes.get(name))
            for name, storage in self._storages.items()
        }

    def find_leader(self) -> Process[HostedNode] | None:
        """Returns the process that leads in the highest term, if any."""
        leading = [process for process in self.list_processes() if self._is_leader(process)]
        return max(leading, key=lambda process: cast("_TracingWatch", process.watch).term or 0, default=None)

    def report_violation(self, member: str, violation: str) -> None:
        """Records an invariant violation and stops the run."""
        self.recorder.record("violation", member, text=violation)
        self.violation = self.violation or violation
        self.loop.stopped = True

    def admits(self, changed: Process[Any]) -> bool:
        """Admits every process, because no durable data is lost in this simulation."""
        return changed is not None

    def _on_failpoint(self, process: Process[HostedNode], failpoint: str) -> None:
        """Fires the fault that waits for the member at this failpoint, if any, and stops the node."""
        trap = self.traps.pop((process.id, failpoint), None)
        if trap is not None:
            self.recorder.record("told", process.id, text=f"{process.id} reaches the moment {failpoint}")
            trap()
            process.node.stop()

    @staticmethod
    def _is_leader(process: Process[HostedNode]) -> bool:
        """Returns whether the member believes that it is the leader."""
        watch = cast("_TracingWatch", process.watch)
        return watch.leader == watch.member


def expand_rule(rule: str | None, members: tuple[str, ...]) -> dict[str, str]:
    """Returns the broken rule by member: for all members given `RULE`, for those listed given
    `RULE@MEMBER,...`. The result is empty if `rule` is None. Raises ValueError for an unknown member.
    """
    if rule is None:
        return {}
    name, at, listed = rule.partition("@")
    chosen = listed.split(",") if at else members
    for member in chosen:
        if member not in members:
            raise ValueError(f"there is no member {member!r}; choose from {', '.join(members)}")
    return dict.fromkeys(chosen, name)
