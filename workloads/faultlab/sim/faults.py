"""Executes a fault plan: injects each action at its time and undoes it when it ends."""

from collections.abc import Callable, Iterable, Mapping
from random import Random
from typing import Any, ClassVar

from .action import Action
from .loop import MS
from .simulation import Simulation
from .topologies import Cut

Undo = Callable[[], None]


class Faults:
    """Schedules a plan's actions in a simulation, and injects and undoes them."""

    def __init__(self, simulation: Simulation[Any], plan: Iterable[Action]) -> None:
        self._simulation = simulation
        self._rng: Random = simulation.streams.crashes
        self.active: dict[int, Undo] = {}
        """The undo function of each active action, by id."""
        self.has_ended = False
        for action in plan:
            simulation.loop.at(action.at_ns, self._begin, action)

    def end_all(self) -> None:
        """Heals all active faults, and starts no new ones."""
        for action_id in list(self.active):
            self._undo(action_id)
        self.has_ended = True

    def _begin(self, action: Action) -> None:
        """Applies an action of the plan, or records that it was skipped, and schedules its undoing if it has
        a duration.
        """
        if self.has_ended:
            return
        name = self._resolve_target(action)
        undo = self.kinds[action.kind](self, action, name)
        if undo is None:
            self._simulation.recorder.record(
                "action", name, number=action.id, text=f"skipped: {action.describe()}"
            )
            return
        self._simulation.recorder.record("action", name, number=action.id, text=action.describe())
        if action.lasts_ns:
            self.active[action.id] = undo
            self._simulation.loop.after(action.lasts_ns, self._undo, action.id)

    def _undo(self, action_id: int) -> None:
        """Heals the action's fault and records that in the trace, if the action is still active."""
        undo = self.active.pop(action_id, None)
        if undo is not None:
            self._simulation.recorder.record("undone", number=action_id)
            undo()

    def _resolve_target(self, action: Action) -> str:
        """Returns the name of the machine that an action targets, or "" if the action applies to all.

        `leader` is the current leader. `follower`, or `leader` while there is none, is another running
        machine that `action.pick` chooses.
        """
        simulation = self._simulation
        if action.target not in ("leader", "follower"):
            return action.target
        leader = simulation.find_leader()
        if action.target == "leader" and leader is not None:
            return leader.machine.name
        others = [process.machine.name for process in simulation.list_processes() if process is not leader]
        if not others:
            return next(iter(simulation.machines))
        return others[action.pick % len(others)]

    def stop(self, action: Action, name: str, power: bool) -> Undo | None:
        """Ends the process on a machine, with a power cut if `power`.

        Returns a function that restarts the process, or None if none is running.
        """
        machine = self._simulation.machines[name]
        if machine.process is None:
            return None
        reason = f"action {action.id}"
        machine.down_reasons[reason] = None
        self._simulation.end_process(name, power=power, reason=action.kind)

        def restart() -> None:
            machine.down_reasons.pop(reason, None)
            self._start_again(name)

        return restart

    def _start_again(self, name: str) -> None:
        """Restarts the machine's member unless a fault still keeps it down, and reports a failed start."""
        machine = self._simulation.machines[name]
        if not machine.down_reasons and not self._simulation.start(name):
            self._simulation.on_ended(name)

    def crash(self, action: Action, name: str) -> Undo | None:
        """Crashes the process. The kernel keeps what it had written."""
        return self.stop(action, name, power=False)

    def cut_power(self, action: Action, name: str) -> Undo | None:
        """Cuts the machine's power now, or in the middle of its next disk write if the action's detail is
        `writing`. Returns a function that restarts the machine or cancels a pending cut; None if no process
        is running.
        """
        process = self._simulation.machines[name].process
        if action.detail != "writing" or process is None:
            return self.stop(action, name, power=True)
        undos: list[Undo] = []

        def cut_power_now() -> None:
            if not process.ended and action.id in self.active:
                undo = self.stop(action, name, power=True)
                undos.extend([] if undo is None else [undo])

        def restart() -> None:
            process.disk.interrupt = None
            for undo in undos:
                undo()

        process.disk.interrupt = cut_power_now
        return restart

    def cut_all_power(self, action: Action, _name: str) -> Undo | None:
        """Cuts the power of all running machines at once, and returns a function that restarts them (never
        None).
        """
        undos = [
            self.stop(action, process.machine.name, power=True)
            for process in self._simulation.list_processes()
        ]
        self._simulation.marks.reach("power lost by all")

        def restart() -> None:
            for undo in undos:
                if undo is not None:
                    undo()

        return restart

    def pause(self, _action: Action, name: str) -> Undo | None:
        """Pauses a machine's process, and returns a function that resumes it; None if it is down or already
        paused.
        """
        machine = self._simulation.machines[name]
        process = machine.process
        if process is None or machine.paused:
            return None
        machine.pause()
        self._simulation.recorder.record("paused", name)

        def resume() -> None:
            if not process.ended:
                self._simulation.recorder.record("resumed", name)
                machine.resume()

        return resume

    def cut(self, action: Action, name: str) -> Undo | None:
        """Partitions the network, and returns a function that repairs it; None if the action has no cut.

        The target, if there is one, takes the pivot's position in the partition.
        """
        if not action.cut:
            return None
        grudge = _swap_machines(action.cut, action.pivot, name) if name else action.cut
        network = self._simulation.network
        network.cut(grudge)
        return lambda: network.repair(grudge)

    def clog(self, action: Action, name: str) -> Undo | None:
        """Holds all traffic between the machine and one other for the action's duration, then delivers it at
        once. Returns an undo that does nothing, or None if there is no other machine.
        """
        others = [other for other in self._simulation.machines if other != name]
        if not others:
            return None
        other = others[action.pick % len(others)]
        until = self._simulation.loop.now + action.lasts_ns
        for source, target in ((name, other), (other, name)):
            self._simulation.network.get_channel(source, target).clogged_until = until
        return undo_nothing

    def raise_loss(self, action: Action, _name: str) -> Undo | None:
        """Sets the network's loss rate to the action's amount, and returns a function that restores the
        baseline.
        """
        network = self._simulation.network
        network.loss = action.amount
        return network.reset_loss

    def slow_links(self, action: Action, name: str) -> Undo | None:
        """Multiplies the delay of all of a machine's links by the action's amount.

        Returns a function that restores their normal delay.
        """
        channels = self._simulation.network.list_channels_of(name)
        for channel in channels:
            channel.slowed = action.amount

        def undo() -> None:
            for channel in channels:
                channel.slowed = 1.0

        return undo

    def drift(self, action: Action, name: str) -> Undo | None:
        """Sets the rate of a machine's clock to the action's amount.

        The returned undo does nothing, so the rate stays.
        """
        self._simulation.machines[name].clock.drift(action.amount)
        return undo_nothing

    def jump(self, action: Action, name: str) -> Undo | None:
        """Moves a machine's wall clock by the action's amount, in ms.

        The returned undo does nothing, so the offset stays.
        """
        self._simulation.machines[name].clock.jump(int(action.amount * MS))
        return undo_nothing

    def slow_disk(self, action: Action, name: str) -> Undo | None:
        """Multiplies the latency of a machine's disk by the action's amount.

        Returns a function that restores the normal latency.
        """
        machine = self._simulation.machines[name]
        machine.slowed = action.amount

        def undo() -> None:
            machine.slowed = 1.0

        return undo

    def hang_disk(self, _action: Action, name: str) -> Undo | None:
        """Makes a process's disk jobs wait until the returned function is called; None if it is down."""
        process = self._simulation.machines[name].process
        if process is None:
            return None
        process.disk.hang()
        return process.disk.resume

    def fill_disk(self, _action: Action, name: str) -> Undo | None:
        """Makes a machine's disk writes fail with ENOSPC, until the returned function is called."""
        files = self._simulation.machines[name].files
        files.full = True

        def undo() -> None:
            files.full = False

        return undo

    def fail_next_write(self, _action: Action, name: str) -> Undo | None:
        """Makes a machine's next disk write fail with EIO. The returned undo does nothing."""
        self._simulation.machines[name].files.write_fails = 1
        return undo_nothing

    def fail_next_sync(self, _action: Action, name: str) -> Undo | None:
        """Makes a machine's next sync fail, which may lose the data that it should have made durable."""
        self._simulation.machines[name].files.sync_fails = 1
        return undo_nothing

    kinds: ClassVar[Mapping[str, Callable[[Any, Action, str], Undo | None]]] = {
        "crash": crash,
        "power": cut_power,
        "powerAll": cut_all_power,
        "pause": pause,
        "cut": cut,
        "clog": clog,
        "loss": raise_loss,
        "slow": slow_links,
        "drift": drift,
        "jump": jump,
        "slowDisk": slow_disk,
        "hungDisk": hang_disk,
        "full": fill_disk,
        "eio": fail_next_write,
        "fsync": fail_next_sync,
    }
    """The handler for each kind of action. It returns None if the action is not possible now."""


def _swap_machines(cut: Cut, first: str, second: str) -> Cut:
    """Returns a copy of a network partition (whom each machine does not hear) in which two machines have
    traded positions.
    """
    swap = {first: second, second: first}
    swapped: Cut = {}
    for target, sources in cut.items():
        swapped[swap.get(target, target)] = [swap.get(source, source) for source in sources]
    return swapped


def undo_nothing() -> None:
    """Does nothing. The undo function of actions that have nothing to undo."""
