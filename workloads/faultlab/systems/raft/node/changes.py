"""Drives requested membership changes and leadership transfers to completion."""

from collections.abc import Callable, Collection

from faultlab.contract.member import RaftConfig
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.transfer import TRANSFER_COOLDOWN_TIMEOUTS
from faultlab.systems.raft.errors import RaftError
from faultlab.systems.raft.node.membership import (
    Blocked,
    Goal,
    HandOver,
    Propose,
    Reached,
    Step,
    Wait,
    choose_successor,
    plan_next_step,
)
from faultlab.systems.raft.node.version_gate import VersionGate


class MembershipChanger:
    """Drives a leader's membership change.

    The goal is forgotten with the leadership, so callers repeat it.
    """

    def __init__(
        self,
        config: RaftConfig,
        core: Raft,
        member_id: NodeId,
        is_reachable: Callable[[NodeId], bool],
        wake: Callable[[], None],
        time: Callable[[], float],
        gate: VersionGate,
    ) -> None:
        """Takes three callbacks from the node.

        `is_reachable(id)` returns whether there is a connection to a member. `wake()` is called after the
        core was given work. `time()` returns monotonic seconds.
        """
        self._core = core
        self._member_id = member_id
        self._priorities = config.priorities
        self._is_reachable = is_reachable
        self._wake = wake
        self._time = time
        self._gate = gate
        self._goal: Goal | None = None
        self._cooldown_s = TRANSFER_COOLDOWN_TIMEOUTS * config.election_timeout_ms / 1000
        self._cooldown_until_s = 0.0
        """The earliest time of the next transfer for a membership change; each transfer stalls clients."""

    def set_goal(self, goal: Goal) -> Step:
        """Replaces the goal, and takes and returns the next step towards it. Call it only on a leader.

        A goal that is Blocked or Reached is not kept.
        """
        step = self._take_step(goal)
        self._goal = None if isinstance(step, Reached | Blocked) else goal
        return step

    def advance(self) -> None:
        """Takes the next step towards the goal if possible; called periodically.

        Drops the goal and the cooldown if this member no longer leads.
        """
        if self._goal is None and not self._cooldown_until_s:
            return
        if self._core.role != "leader":
            self._goal = None
            self._cooldown_until_s = 0.0
        elif self._goal is not None:
            self.set_goal(self._goal)

    def transfer_leadership(self, candidates: Collection[NodeId] | None = None) -> NodeId | None:
        """Starts to transfer the leadership to the best reachable candidate, by default among all voters.

        Returns the target, or None if there is none. Raises Busy during a transfer to another member.
        """
        core = self._core
        voters = core.configuration.voters if candidates is None else candidates
        reachable = [voter for voter in voters if voter != self._member_id and self._is_reachable(voter)]
        to = choose_successor(reachable, core.progress, self._priorities)
        if to is not None:
            core.transfer_leadership(to)
            self._wake()
        return to

    def find_voter(self, name: str) -> NodeId | None:
        """Returns the id of the voter with this name, or None."""
        return next((voter for voter in self._core.configuration.voters if name_of(voter) == name), None)

    def _take_step(self, goal: Goal) -> Step:
        """Plans the next step towards the goal, carries it out, and returns what the change is
        waiting for."""
        core = self._core
        outdated = self._gate.outdated
        step = plan_next_step(
            goal,
            core.configuration,
            self._member_id,
            pending=core.configuration_index > core.commit,
            caught_up=core.learners_caught_up - outdated,
            # A process that hangs keeps its connections: it counts only as long as it responds.
            reachable=[peer for peer in core.active_followers if self._is_reachable(peer)],
            next_index=core.last_index + 1,
        )
        if type(step) is Wait and (learners := outdated & set(core.configuration.learners)):
            return Wait(f"{', '.join(sorted(learners))} to run this version: its own is too old for the log")
        try:
            if isinstance(step, Propose):
                core.propose_configuration(step.configuration)
                self._wake()
                return Wait(f"the configuration of {step.configuration.describe()} to be committed")
            if isinstance(step, HandOver):
                return self._step_aside(step)
        except RaftError as error:
            return Wait(str(error))
        return step

    def _step_aside(self, step: HandOver) -> Step:
        """Transfers the leadership so that the membership can change, unless a transfer is in progress.

        Returns `step`, or Blocked during the cooldown after a failed transfer.
        """
        if not self._core.is_transferring:
            now_s = self._time()
            if now_s < self._cooldown_until_s:
                return Blocked("another attempt to hand over, because the last one failed")
            self._cooldown_until_s = now_s + self._cooldown_s
            self.transfer_leadership(step.candidates)
        return step
