"""A group of hosted members in virtual time: the node of runtime/hosted on simulated machines."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, cast

from faultlab.runtime.errors import MemberError
from faultlab.runtime.hosted.memory import Memory
from faultlab.runtime.hosted.node import Host, HostedNode
from faultlab.runtime.hosted.protocol import Event, Place
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.hosted.watch import Watch
from faultlab.sim.hardware.machine import Process

from ..streams import Streams
from ..trace import Recorder, Trace
from ..world import World
from .observer import Observer, Watched
from .options import TICK_NS, Options

_DATA = Path("/data")
_MOST_TICKS = 5


class _Watch(Watch):
    """Tells the trace too."""

    def __init__(self, role: str, process: Process[HostedNode], recorder: Recorder) -> None:
        machine = process.machine
        super().__init__(machine.name, role, machine.clock, f"{machine.name}/{process.life}")
        self._recorder = recorder

    def tell(self, event: Event) -> None:
        super().tell(event)
        state = "leader" if self.leader == self.member else self.role
        self._recorder.note("role", self.member, self.leader or "", term=self.term or 0, text=state)
        self._recorder.note("told", self.member, text=event.message)


class HostedWorld(World[HostedNode]):
    """One group."""

    def __init__(
        self,
        system: HostedSystem,
        observer: type[Observer],
        marks: Mapping[str, str],
        streams: Streams,
        options: Options,
        rule: str | None,
        trace: Trace | None,
    ) -> None:
        super().__init__(
            streams,
            options.names,
            options.network,
            marks,
            trace,
            tick_ns=TICK_NS,
            most_ticks=_MOST_TICKS,
            drift=options.drift,
            disk_ns=options.disk_ns,
        )
        self.system, self.options, self.rule = system, options, rule
        self.roles = {name: role for role, names in options.group.items() for name in names}
        self.observer = observer(self.violated, self.marks.reach, self.roles)
        self.violation: str | None = None

    def start(self, name: str) -> bool:
        """Starts a process on the machine unless it has one; returns whether one is running."""
        machine = self.machines[name]
        if machine.process is not None:
            return True
        process: Process[HostedNode] = Process(machine, name, 0)
        rng = self.streams.stream(f"member/{name}/{process.life}")
        try:
            memory = Memory(
                machine.files,
                _DATA / name,
                self.system.first,
                f"{rng.getrandbits(128):032x}",
                lambda kept: self.observer.durable(name, kept),
            )
        except (OSError, MemberError) as error:
            machine.files.release_locks()
            self.violated(name, f"memory: {name} cannot read what it has kept: {error}")
            return False
        role = self.roles[name]
        protocol = self.system.roles[role](Place(name, self.options.group, rng, self.rule), memory.kept)
        watch = _Watch(role, process, self.recorder)
        process.uuid, process.watch = memory.uuid, watch
        process.node = HostedNode(
            self.system,
            name,
            Watched(protocol, name, self.observer),
            memory,
            Host(process, process.disk, process.peers),
            watch,
            lambda error: self.broke(process, error),
            self.rule,
        )
        process.peers.update_peers({other: ("", 0) for other in self.machines if other != name})
        self.begin(process)
        self.recorder.note("started", name, name, number=process.life, text=role)
        self.recorder.note("role", name, text=role)
        self.observer.started(name, memory.kept, process.life)
        self.begin_ticks(process)
        return True

    def leader(self) -> Process[HostedNode] | None:
        """Returns the process that leads in the highest term, if any."""
        leading = [process for process in self.processes() if self._leads(process)]
        return max(leading, key=lambda process: cast("_Watch", process.watch).term or 0, default=None)

    def violated(self, member: str, what: str) -> None:
        """Records an invariant violation and stops the run."""
        self.recorder.note("violation", member, text=what)
        self.violation = self.violation or what
        self.loop.stopped = True

    def admits(self, changed: Process[Any]) -> bool:
        """Admits every process, because no durable data is lost in this world."""
        return changed is not None

    @staticmethod
    def _leads(process: Process[HostedNode]) -> bool:
        watch = cast("_Watch", process.watch)
        return watch.leader == watch.member
