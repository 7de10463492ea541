"""Machines, their network and their processes, in virtual time: a system before anything goes wrong.

Only the members act here. Each system's subclass defines the process on a machine (`start`) and checks its
invariants. Faults come from faults.py.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Generic

from faultlab.sim.hardware.clocks import MachineClock
from faultlab.sim.hardware.machine import Machine, NodeT, Process
from faultlab.sim.hardware.network import Network, NetworkOptions
from faultlab.sim.hardware.transport import Transport

from .loop import MS, Loop
from .marks import Marks
from .streams import Streams
from .trace import Recorder, Trace


class World(Generic[NodeT]):
    """The base class of every system's simulation."""

    def __init__(
        self,
        streams: Streams,
        names: Iterable[str],
        network: NetworkOptions,
        marks: Mapping[str, str],
        trace: Trace | None,
        *,
        tick_ns: int,
        most_ticks: int,
        drift: float,
        disk_ns: int,
    ) -> None:
        """Creates a machine for each of `names`, without processes.

        `tick_ns` is measured on a member's own clock; after a pause, a member catches up by at most
        `max_ticks`. Clocks run faster or slower by up to the share `drift`. `disk_ns` is the mean duration of
        a disk job.
        """
        self.loop = Loop()
        self.streams = streams
        self.recorder = Recorder(self.loop, trace)
        self.marks = Marks(self.recorder, marks)
        self.network = Network(self.loop, streams.network, network)
        self.transport = Transport(self)
        self._tick_ns = tick_ns
        self._most_ticks = most_ticks
        self._drift = drift
        self._disk_ns = disk_ns
        self.machines: dict[str, Machine[NodeT]] = {name: self._machine(name) for name in names}
        self.recorder.clocks = {name: machine.logical_clocks for name, machine in self.machines.items()}
        self._lives: list[Process[NodeT]] = []
        self.on_ended: Callable[[str], object] = _nobody_cares
        """Called with the machine's name when a process has ended by itself."""

    # Implemented by each system.

    def start(self, name: str) -> bool:
        """Starts a process on the machine unless it has one. Returns whether one is running afterwards."""
        raise NotImplementedError

    def leader(self) -> Process[NodeT] | None:
        """Returns the leader: the latest of the processes that believe they lead, or None."""
        raise NotImplementedError

    def report_violation(self, member: str, violation: str) -> None:
        """Records that an invariant was violated, and ends the run."""
        raise NotImplementedError

    def ended(self, name: str) -> None:
        """Called after the process on a machine has ended."""

    def machine_of(self, member_id: str) -> Machine[NodeT]:
        """Returns the machine that a member runs on."""
        return self.machines[member_id]

    def request_sent(self, channel: int) -> None:
        """Called when a member sends a request that must not arrive twice."""

    def admits(self, changed: Process[Any]) -> bool:
        """Returns whether a process may connect although its id was known with other data."""
        raise NotImplementedError

    # Processes.

    def begin(self, process: Process[NodeT]) -> None:
        """Registers a new process as the one running on its machine."""
        process.machine.process = process
        process.watch.events.stamp_with(process.machine.logical_clocks.stamp)
        self._lives.append(process)

    def begin_ticks(self, process: Process[NodeT]) -> None:
        """Schedules a process's first tick, at a random offset."""
        tick_ns = process.machine.clock.world_ns(self._tick_ns)
        self.loop.after(
            int(tick_ns * self.streams.clocks.random()), self._tick, process, self.loop.now + tick_ns
        )

    def end(self, name: str, *, power: bool, reason: str) -> None:
        """Ends the process on a machine, with a power cut if `power`. `reason` goes into the trace."""
        machine = self.machines[name]
        process = machine.process
        machine.end(power)
        machine.paused = False
        if process is None:
            return
        self.recorder.record("crashed", name, number=process.life, text=reason)
        self.ended(name)
        if not power:
            # The kernel survives and closes the connections; the others see it.
            for other in self.machines.values():
                if other.process is not None and other is not machine:
                    delay_ns = self.network.delay_ns(name, other.name)
                    self.loop.after(delay_ns, self._connection_lost, other.process, process)

    def processes(self) -> list[Process[NodeT]]:
        """Returns the running processes, in the order of their machines."""
        return [machine.process for machine in self.machines.values() if machine.process is not None]

    def latest_process(self, name: str) -> Process[NodeT] | None:
        """Returns the process that runs on a machine, or else the last one that did."""
        return next((process for process in reversed(self._lives) if process.machine.name == name), None)

    def forget_earlier_lives(self) -> None:
        """Keeps only each machine's latest process, so that a simulation with many restarts stays small."""
        latest = {process.machine.name: process for process in self._lives}
        for process in self._lives:
            if process is not latest[process.machine.name]:
                process.node.stop()
            process.met = {other: None for other in process.met if not other.ended and not process.ended}
        self._lives = [process for process in self._lives if process is latest[process.machine.name]]

    def close(self) -> None:
        """Stops all nodes at the end of the run.

        Pending proposals hold references that the garbage collector cannot see, and would keep the whole
        simulation in memory.
        """
        for process in self._lives:
            process.node.stop()

    # Callbacks for machines.

    def broke(self, process: Process[Any], error: BaseException) -> None:
        """Ends a process that raised. Anything but a disk error is a violation."""
        if process.ended:
            return
        if isinstance(error, OSError):
            self.disk_failed(process, error)
            return
        self.end(process.machine.name, power=False, reason=repr(error))
        self.report_violation(process.id, f"member broken: {error!r}")

    def disk_failed(self, process: Process[Any], error: OSError) -> None:
        """Ends a process whose disk job failed."""
        if process.ended:
            return
        name = process.machine.name
        self.recorder.record("disk", name, text=str(error))
        self.marks.reach(self.machines[name].files.failure)
        self.end(name, power=False, reason=str(error))
        self.on_ended(name)

    def _connection_lost(self, process: Process[NodeT], gone: Process[NodeT]) -> None:
        if not process.ended and self.network.hears(process.machine.name, gone.machine.name):
            process.enter(process.connection_lost, gone.id)

    def _tick(self, process: Process[NodeT], due_ns: int) -> None:
        """Delivers one tick, or after a pause as many as a process would catch up on (runtime/ticker.py)."""
        if process.ended:
            return
        machine = process.machine
        if machine.paused:
            machine.backlog.append((process, self._tick, (process, due_ns)))
            return
        tick_ns = machine.clock.world_ns(self._tick_ns)
        next_ns, count = due_ns + tick_ns, 1
        if self.loop.now >= next_ns:
            missed = (self.loop.now - due_ns) // tick_ns
            next_ns += missed * tick_ns
            count = min(1 + missed, self._most_ticks)
        self.loop.at(next_ns, self._tick, process, next_ns)
        process.enter(process.node.ticks, count)

    def _machine(self, name: str) -> Machine[NodeT]:
        rng, drift = self.streams.clocks, self._drift
        clock = MachineClock(
            self.loop, 1 + rng.uniform(-drift, drift), rng.randrange(10**12), rng.randrange(2000 * MS)
        )
        return Machine(self, name, clock, self.streams.disk, self._disk_ns)


def _nobody_cares(*_: str) -> None:
    """Does nothing. The default of `on_ended` until a supervisor is attached."""
