"""Raft-specific faults: data loss, leadership transfers and membership changes."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar

from faultlab.sim.action import Action
from faultlab.sim.faults import Faults, Undo, undo_nothing
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.errors import RaftError
from faultlab.systems.raft.simulation.supervisor import Supervisor

from .clients import ClientPool
from .cluster import DATA_DIR, RaftSimulation
from .damage import damage as damage_disk
from .process import Process


class RaftFaults(Faults):
    """Injects a plan's faults into a Raft cluster."""

    _simulation: RaftSimulation

    def __init__(
        self, sim: RaftSimulation, supervisor: Supervisor, pool: ClientPool, plan: Iterable[Action]
    ) -> None:
        super().__init__(sim, plan)
        self._supervisor = supervisor
        self._pool = pool

    def pause(self, _action: Action, name: str) -> Undo | None:
        """Pauses a process, and returns the function that resumes it; None if there is no process or it is
        already paused. Resuming reaches a coverage mark if the pause outlasted a leader's lease.
        """
        machine = self._simulation.machines[name]
        process = machine.process
        if process is None or machine.paused:
            return None
        leads = process.node.core.role == "leader"
        machine.pause()
        self._simulation.recorder.record("paused", name)

        def resume() -> None:
            if process.ended:
                return
            self._simulation.recorder.record("resumed", name)
            if (
                leads
                and self._simulation.options.reads == "lease"
                and not process.node.core.has_valid_lease()
            ):
                self._simulation.marks.reach("lease expired by a pause")
            machine.resume()

        return resume

    def damage(self, action: Action, name: str) -> Undo | None:
        """Stops a process and removes or corrupts its synced data, which the member notices at its next
        start. Returns the function that undoes the stop; None if there is no process or the cluster cannot
        afford to lose its data.
        """
        machine = self._simulation.machines[name]
        process = machine.process
        if process is None or not self._supervisor.can_lose_data([name]):
            return None
        member_id = process.id
        undo = self.stop(action, name, power=False)
        if damage_disk(
            machine.files, DATA_DIR / member_id, action.detail, action.amount, self._simulation.streams.disk
        ):
            self._supervisor.mark_damaged(member_id)
        return undo

    def wipe(self, action: Action, name: str) -> Undo | None:
        """Cuts a machine's power and empties its disk, and returns the function that restarts it.

        Returns None if there is no process or the cluster cannot afford to lose its data.
        """
        machine = self._simulation.machines[name]
        process = machine.process
        if process is None or not self._supervisor.can_lose_data([name]):
            return None
        member_id = process.id
        undo = self.stop(action, name, power=True)
        machine.files.wipe()
        self._supervisor.mark_damaged(member_id)
        return undo

    def transfer(self, action: Action, name: str) -> Undo | None:
        """Asks the member, if it leads, to transfer its leadership.

        Returns an undo that does nothing, or None if the machine has no process.
        """
        process = self._simulation.machines[name].process
        if process is None:
            return None
        process.enter(_transfer_leadership, process, action.voters)
        return undo_nothing

    def members(self, action: Action, name: str) -> Undo | None:
        """Requests `action.voters` as the voters, or overlapping changes if the action has a `detail`.

        Returns an undo that does nothing, or None if the fault is skipped, as it is while a damaged member is
        in use.
        """
        if self._supervisor.is_damaged_member_in_use():
            return None
        if action.detail:
            return self._propose_overlapping_changes(action, name)
        self._supervisor.set_desired_voters(action.voters)
        return undo_nothing

    def _propose_overlapping_changes(self, action: Action, name: str) -> Undo | None:
        """Schedules three membership changes in quick succession, directly at the leader's core.

        Returns an undo that does nothing, or None if the machine has no process or the desired membership is
        not reached.
        """
        process = self._simulation.machines[name].process
        if process is None or not self._supervisor.reached:
            return None

        def propose(others: int) -> None:
            if not self.has_ended:
                process.enter(_shrink, process, others)

        loop = self._simulation.loop
        step_ns = self._simulation.options.election_ns // 8
        for position, others in enumerate((int(action.amount), int(action.amount) - 1, int(action.amount))):
            loop.after(position * step_ns, propose, others)
        return undo_nothing

    def load(self, action: Action, _name: str) -> Undo | None:
        """Starts a burst of `action.amount` client requests, and returns an undo that does nothing."""
        self._pool.start_burst(int(action.amount))
        return undo_nothing

    kinds: ClassVar[Mapping[str, Callable[[Any, Action, str], Undo | None]]] = {
        **Faults.kinds,
        "pause": pause,
        "damage": damage,
        "wipe": wipe,
        "transfer": transfer,
        "members": members,
        "load": load,
    }


def _transfer_leadership(process: Process, to: tuple[str, ...]) -> None:
    """Starts a transfer to the first member in `to`, if it is a voter, or to the best one if `to` is empty.

    A refusal is ignored.
    """
    node = process.node
    candidates: list[str] | None = None
    if to:
        target = node.changes.find_voter(to[0])
        if target is None:
            return
        candidates = [target]
    try:
        node.changes.transfer_leadership(candidates)
    except RaftError:
        return


def _shrink(process: Process, others: int) -> None:
    """Proposes a configuration of the leader and `others` other voters, even during another change.

    Does nothing if the leader is not a voter or the core refuses.
    """
    core = process.node.core
    current = core.configuration
    if process.id not in current.voters:
        return  # The leader itself is being removed.
    voters = (process.id, *[voter for voter in current.voters if voter != process.id][:others])
    addresses = {voter: current.addresses[voter] for voter in voters}
    try:
        core.propose_configuration(Configuration(voters, (), (), addresses))
    except RaftError:
        return
    process.node.wake()
