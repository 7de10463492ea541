"""A simulated machine: a disk, two clocks, and at most one member process.

All input (frames, requests, ticks, finished disk jobs) passes through `Process.enter`. An ended process drops
it, and a paused one gets it on resuming.
"""

from collections import deque
from collections.abc import Callable
from random import Random
from typing import Any, Protocol

from faultlab.contract.member import MemberEvent
from faultlab.runtime.events import EventRing
from faultlab.runtime.host import Peers
from faultlab.runtime.logical_clocks import LogicalClocks
from faultlab.sim.hardware.clocks import MachineClock
from faultlab.sim.hardware.disk import SimDiskQueue
from faultlab.sim.hardware.files import SimFiles
from faultlab.sim.loop import Loop


class Node(Protocol):
    """A member's protocol and its host, the same as in a real process."""

    def received(self, peer: str, channel: int, payload: bytes) -> None:
        """Handles a frame from `peer`."""
        ...

    def disconnected(self, peer: str) -> None:
        """Handles the loss of the link to `peer`."""
        ...

    def process_ended(self, peer: str) -> None:
        """Handles the end of `peer`'s process."""
        ...

    def learned(self, peer: str, uuid: str) -> None:
        """Remembers the uuid of a peer's data."""
        ...

    def ticks(self, count: int) -> None:
        """Advances time by `count` ticks."""
        ...

    def stop(self) -> None:
        """Answers all pending requests with an unknown outcome."""
        ...


class EventSource(Protocol):
    """Holds the events that a member reports to the lab."""

    events: EventRing[MemberEvent]


class Links(Peers, Protocol):
    """The outgoing links of one process."""

    def ensure_link(self, member: str) -> None:
        """Adds a link to `member` unless there is one."""
        ...


class Connector(Protocol):
    """Attaches new processes to the network."""

    def peers_of(self, process: Process[Any]) -> Links:
        """Creates the links of a new process."""
        ...


class MachineOwner(Protocol):
    """The part of the simulation that a machine uses."""

    loop: Loop

    @property
    def transport(self) -> Connector:
        """The transport that carries frames between processes."""
        ...

    def on_process_error(self, process: Process[Any], error: BaseException) -> None:
        """Handles an exception that escaped from a process's code, which ends the process."""
        ...

    def on_disk_failure(self, process: Process[Any], error: OSError) -> None:
        """Handles a failed disk job, which ends the process."""
        ...


class Machine[NodeT: Node]:
    """A simulated machine, on which at most one process runs at a time."""

    def __init__(
        self, simulation: MachineOwner, name: str, clock: MachineClock, rng: Random, latency_ns: int
    ) -> None:
        self.simulation = simulation
        self.name = name
        self.clock = clock
        self.logical_clocks = LogicalClocks(name)
        """The machine's logical clocks. They outlive its processes, as if each step were durable."""
        self.files = SimFiles(rng)
        self.latency_ns = latency_ns
        """The mean duration of a disk job."""
        self.slowed = 1.0
        """The current slowdown factor of the disk."""
        self.process: Process[NodeT] | None = None
        self.lives = 0
        """The number of processes that have been started on this machine."""
        self.paused = False
        self.backlog: list[tuple[Process[NodeT], Callable[..., object], tuple[Any, ...]]] = []
        self.down_reasons: dict[str, None] = {}
        """The names of the reasons that currently keep this machine's process down."""
        self._rng = rng

    def draw_job_ns(self) -> int:
        """Draws the duration of the next disk job."""
        return 1 + int(self.latency_ns * self.slowed * self._rng.uniform(0.4, 1.6))

    def pause(self) -> None:
        """Pauses the process: its inputs are queued until `resume`."""
        self.paused = True

    def resume(self) -> None:
        """Resumes the process, and delivers its queued inputs."""
        self.paused = False
        backlog = self.backlog
        self.backlog = []
        for process, action, args in backlog:
            process.enter(action, *args)

    def repair(self) -> None:
        """Ends a slow, hung, full or failing disk and the clock's drift, and resumes a paused process."""
        self.clock.drift(1.0)
        self.slowed = 1.0
        self.files.full = False
        self.files.write_fails = self.files.sync_fails = 0
        if self.process is not None:
            self.process.disk.resume()
        if self.paused:
            self.resume()

    def end(self, power: bool) -> None:
        """Ends the process, drops its queued inputs and disk jobs, and releases its locks.

        With `power`, unsynced data may be lost too.
        """
        process = self.process
        self.process = None
        self.backlog.clear()
        if process is not None:
            process.ended = True
            process.disk.end(power)
        if power:
            self.files.lose_power()
        self.files.release_locks()
        self.files.failure = None


class Process[NodeT: Node]:
    """One incarnation of a member: its scheduler, disk queue, links and node."""

    def __init__(self, machine: Machine[NodeT], member_id: str, turn_ns: int) -> None:
        machine.lives += 1
        self.machine = machine
        self.id = member_id
        self.life = machine.lives
        self.ended = False
        self.log_version = 1
        """The version of the system's commands that this process's program knows."""
        self.uuid = ""
        self.peer_uuids: dict[str, str] = {}
        """The uuid with which each other member's data was first seen, by member id."""
        self.accepted_peers: dict[Process[Any], None] = {}
        """Processes whose handshake was accepted."""
        self.peers = machine.simulation.transport.peers_of(self)
        self.disk = SimDiskQueue(
            machine.simulation.loop,
            machine._rng,
            machine.files,
            machine.draw_job_ns,
            self.enter,
            lambda error: machine.simulation.on_disk_failure(self, error),
            lambda error: machine.simulation.on_process_error(self, error),
        )
        self.node: NodeT
        self.watch: EventSource
        self._turn_ns = turn_ns
        self._soon: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()
        self._soon_scheduled = False

    def time(self) -> float:
        """Returns the machine's monotonic time in seconds."""
        return self.machine.clock.monotonic_ns() / 1e9

    def call_soon(self, callback: Callable[..., object], *args: object) -> None:
        """Schedules a callback after the current action, or `turn_ns` later if that is not 0."""
        self._soon.append((callback, args))
        if self._turn_ns and not self._soon_scheduled:
            self._soon_scheduled = True
            self.machine.simulation.loop.after(self._turn_ns, self.enter, self._run_soon_callbacks)

    def call_later(self, delay: float, callback: Callable[..., object], *args: object) -> None:
        """Schedules a callback after `delay` seconds of the machine's clock."""
        delay_ns = self.machine.clock.to_simulation_ns(delay * 1e9)
        self.machine.simulation.loop.after(max(1, delay_ns), self.enter, callback, *args)

    def enter(self, action: Callable[..., object], *args: Any) -> None:
        """Runs an action in this process.

        The action is deferred while paused, and dropped after the process ends. An exception goes to the
        simulation's `on_process_error` instead of the caller.
        """
        if self.ended:
            return
        machine = self.machine
        if machine.paused:
            machine.backlog.append((self, action, args))
            return
        try:
            action(*args)
            if not self._turn_ns:
                soon = self._soon
                while soon and not self.ended:
                    callback, callback_args = soon.popleft()
                    callback(*callback_args)
        except Exception as error:
            machine.simulation.on_process_error(self, error)

    def connection_lost(self, member_id: str) -> None:
        """Tells the node that another member's process has ended, as that machine's kernel reports."""
        self.node.disconnected(member_id)
        self.node.process_ended(member_id)

    def _run_soon_callbacks(self) -> None:
        """Runs the callbacks that were queued before this call, and stops early if the process ends."""
        self._soon_scheduled = False
        for _ in range(len(self._soon)):
            callback, args = self._soon.popleft()
            callback(*args)
            if self.ended:
                return
