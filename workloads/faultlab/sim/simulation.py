"""Machines, their network and their processes, in virtual time: a system before anything goes wrong.

Only the members act here. Each system's subclass defines the process on a machine (`start`) and checks its
invariants. Faults come from faults.py.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from faultlab.sim.hardware.clocks import MachineClock
from faultlab.sim.hardware.machine import Machine, Node, Process
from faultlab.sim.hardware.network import Network, NetworkOptions
from faultlab.sim.hardware.transport import Transport

from .loop import MS, Loop
from .marks import Marks
from .streams import RandomStreams
from .trace import Trace, TraceRecorder


class Simulation[NodeT: Node]:
    """The base class of every system's simulation."""

    def __init__(
        self,
        streams: RandomStreams,
        names: Iterable[str],
        network: NetworkOptions,
        marks: Mapping[str, str],
        trace: Trace | None,
        *,
        tick_ns: int,
        max_ticks: int,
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
        self.recorder = TraceRecorder(self.loop, trace)
        self.marks = Marks(self.recorder, marks)
        self.network = Network(self.loop, streams.network, network)
        self.transport = Transport(self)
        self._tick_ns = tick_ns
        self._max_ticks = max_ticks
        self._drift = drift
        self._disk_ns = disk_ns
        self.machines: dict[str, Machine[NodeT]] = {name: self._create_machine(name) for name in names}
        self.recorder.clocks = {name: machine.logical_clocks for name, machine in self.machines.items()}
        self._all_processes: list[Process[NodeT]] = []
        self.on_ended: Callable[[str], object] = _ignore
        """Called with the machine's name when a process has ended by itself."""

    # Implemented by each system.

    def start(self, name: str) -> bool:
        """Starts a process on the machine unless it has one. Returns whether one is running afterwards."""
        raise NotImplementedError

    def find_leader(self) -> Process[NodeT] | None:
        """Returns the leader: the latest of the processes that believe they lead, or None."""
        raise NotImplementedError

    def report_violation(self, member: str, violation: str) -> None:
        """Records that an invariant was violated, and ends the run."""
        raise NotImplementedError

    def on_process_ended(self, name: str) -> None:
        """Called after the process on a machine has ended."""

    def get_machine(self, member_id: str) -> Machine[NodeT]:
        """Returns the machine that a member runs on."""
        return self.machines[member_id]

    def on_request_sent(self, channel: int) -> None:
        """Called when a member sends a request that must not arrive twice."""

    def admits(self, changed: Process[Any]) -> bool:
        """Returns whether a process may connect although its id was known with other data."""
        raise NotImplementedError

    # Processes.

    def register_process(self, process: Process[NodeT]) -> None:
        """Registers a new process as the one running on its machine."""
        process.machine.process = process
        process.watch.events.stamp_with(process.machine.logical_clocks.stamp)
        self._all_processes.append(process)

    def start_ticks(self, process: Process[NodeT]) -> None:
        """Schedules a process's first tick, at a random offset."""
        tick_ns = process.machine.clock.to_simulation_ns(self._tick_ns)
        self.loop.after(
            int(tick_ns * self.streams.clocks.random()), self._tick, process, self.loop.now + tick_ns
        )

    def end_process(self, name: str, *, power: bool, reason: str) -> None:
        """Ends the process on a machine, with a power cut if `power`.

        `reason` goes into the trace. Without a power cut, the other processes soon see their connections to
        it close.
        """
        machine = self.machines[name]
        process = machine.process
        machine.end(power)
        machine.paused = False
        if process is None:
            return
        self.recorder.record("crashed", name, number=process.life, text=reason)
        self.on_process_ended(name)
        if not power:
            # The kernel survives and closes the connections; the others see it.
            for other in self.machines.values():
                if other.process is not None and other is not machine:
                    delay_ns = self.network.draw_delay_ns(name, other.name)
                    self.loop.after(delay_ns, self._report_connection_lost, other.process, process)

    def list_processes(self) -> list[Process[NodeT]]:
        """Returns the running processes, in the order of their machines."""
        return [machine.process for machine in self.machines.values() if machine.process is not None]

    def find_latest_process(self, name: str) -> Process[NodeT] | None:
        """Returns the process that runs on a machine, or else the last one that did."""
        return next(
            (process for process in reversed(self._all_processes) if process.machine.name == name), None
        )

    def forget_earlier_processes(self) -> None:
        """Stops and forgets all but each machine's latest process, so that a simulation with many restarts
        stays small.
        """
        latest = {process.machine.name: process for process in self._all_processes}
        for process in self._all_processes:
            if process is not latest[process.machine.name]:
                process.node.stop()
            process.accepted_peers = {
                other: None for other in process.accepted_peers if not other.ended and not process.ended
            }
        self._all_processes = [
            process for process in self._all_processes if process is latest[process.machine.name]
        ]

    def close(self) -> None:
        """Stops all nodes at the end of the run.

        Pending proposals hold references that the garbage collector cannot see, and would keep the whole
        simulation in memory.
        """
        for process in self._all_processes:
            process.node.stop()

    # Callbacks for machines.

    def on_process_error(self, process: Process[Any], error: BaseException) -> None:
        """Ends a process that raised, unless it has ended already.

        An OSError is handled as a disk failure, and any other error is reported as a violation.
        """
        if process.ended:
            return
        if isinstance(error, OSError):
            self.on_disk_failure(process, error)
            return
        self.end_process(process.machine.name, power=False, reason=repr(error))
        self.report_violation(process.id, f"member broken: {error!r}")

    def on_disk_failure(self, process: Process[Any], error: OSError) -> None:
        """Records a failed disk job and its coverage mark, ends the process, and calls `on_ended`.

        Does nothing if the process has already ended. An error that no fault explains is a violation.
        """
        if process.ended:
            return
        name = process.machine.name
        failure = process.machine.files.failure
        if failure is None:
            self.end_process(name, power=False, reason=repr(error))
            self.report_violation(process.id, f"member broken: {error!r}")
            return
        self.recorder.record("disk", name, text=str(error))
        self.marks.reach(failure)
        self.end_process(name, power=False, reason=str(error))
        self.on_ended(name)

    def _report_connection_lost(self, process: Process[NodeT], gone: Process[NodeT]) -> None:
        """Tells a live process that its connection to `gone` is lost, unless the network hides that."""
        if not process.ended and self.network.can_hear(process.machine.name, gone.machine.name):
            process.enter(process.connection_lost, gone.id)

    def _tick(self, process: Process[NodeT], due_ns: int) -> None:
        """Delivers one tick and schedules the next.

        After a pause, delivers as many ticks as a process would catch up on (runtime/ticker.py).
        """
        if process.ended:
            return
        machine = process.machine
        if machine.paused:
            machine.backlog.append((process, self._tick, (process, due_ns)))
            return
        tick_ns = machine.clock.to_simulation_ns(self._tick_ns)
        next_ns = due_ns + tick_ns
        count = 1
        if self.loop.now >= next_ns:
            missed = (self.loop.now - due_ns) // tick_ns
            next_ns += missed * tick_ns
            count = min(1 + missed, self._max_ticks)
        self.loop.at(next_ns, self._tick, process, next_ns)
        process.enter(process.node.ticks, count)

    def _create_machine(self, name: str) -> Machine[NodeT]:
        """Returns a new machine whose clocks have a random drift and random offsets."""
        rng = self.streams.clocks
        drift = self._drift
        clock = MachineClock(
            self.loop, 1 + rng.uniform(-drift, drift), rng.randrange(10**12), rng.randrange(2000 * MS)
        )
        return Machine(self, name, clock, self.streams.disk, self._disk_ns)


def _ignore(*_: str) -> None:
    """Does nothing. The default of `on_ended` until a supervisor is attached."""
