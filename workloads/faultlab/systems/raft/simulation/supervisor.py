"""Supervises the cluster: restarts members, starts new ones and replaces those that lost their data.

The supervisor plays the lab's operator, and sends the same request (`POST /membership` to the leader,
repeated until the goal is reached). Unlike the operator it sees the members' state directly.
"""

from collections.abc import Iterable

from faultlab.contract.member import MembershipRequest, PeerAddress
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.node.membership import Goal, Reached
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.process import Process


class Supervisor:
    """Supervises one cluster for the whole run."""

    def __init__(self, sim: RaftSimulation, period_ns: int | None = None) -> None:
        """The supervisor acts every `period_ns`, by default twice per election timeout."""
        self._sim = sim
        self.desired_voters: tuple[str, ...] = sim.options.names
        """The names of the desired voters."""
        self.damaged: dict[str, None] = {}
        """The ids whose data was damaged, so that quorums must do without them."""
        self.lost: dict[str, None] = {}
        """Ids that were refused a start because of data loss, and must be replaced."""
        self._latest_term = 0
        self.reached = True
        """Whether the leader last reported that the voters are the desired ones."""
        self._period_ns = period_ns or sim.options.election_ns // 2
        sim.on_lost_data = self._on_lost_data
        sim.on_ended = self._restart_later

    def start(self) -> None:
        """Starts the first members, and supervises them from then on."""
        for name in self._sim.options.names:
            self._sim.start(name)
        self._sim.new_cluster = False
        self._sim.loop.after(self._period_ns, self._poll)

    def start_all(self) -> None:
        """Restarts every machine that has run before and that no fault keeps down."""
        for name in self._sim.machines:
            if self._sim.machines[name].lives:
                self._restart(name)

    def set_desired_voters(self, names: Iterable[str]) -> None:
        """Sets the voters that the cluster should change to, and marks that goal as not yet reached."""
        self.desired_voters = tuple(names)
        self.reached = False

    def can_lose_data(self, names: Iterable[str]) -> bool:
        """Returns whether these machines can lose their data without endangering a quorum.

        Every configuration in use must keep a majority with intact data, and no membership change may be in
        progress, because it could need these machines.
        """
        if not self.reached:
            return False
        excluded = set(names)
        # A voter that is down returns with the configuration in its log.
        for voter in self._sim.observer.configuration.voters:
            process = self._sim.find_latest_process(name_of(voter))
            if process is None or not process.ended or process.id in self.damaged:
                continue
            if not self._keeps_quorum(process.node.core.configuration.voters, excluded):
                return False
        return all(
            not configuration.joint
            and not configuration.learners
            and self._keeps_quorum(configuration.voters, excluded)
            for configuration in self.list_configurations()
        )

    def can_spare(self, names: Iterable[str]) -> bool:
        """Returns whether the cluster can do without these machines from now on.

        A majority must remain of both halves of every configuration in use, and of the desired voters.
        """
        excluded = set(names)
        halves: list[tuple[str, ...]] = []
        for configuration in self.list_configurations():
            halves += (configuration.voters, configuration.outgoing)
        return all(self._keeps_quorum(half, excluded) for half in (*halves, self.desired_voters))

    def list_configurations(self) -> list[Configuration]:
        """Returns the committed configuration and every one that a process is using."""
        known = [process.node.core.configuration for process in self._sim.list_processes()]
        return [self._sim.observer.configuration, *known]

    def _keeps_quorum(self, voters: tuple[str, ...], excluded: set[str]) -> bool:
        """Returns whether a majority of `voters` is neither damaged nor on an excluded machine."""
        good = [voter for voter in voters if voter not in self.damaged and name_of(voter) not in excluded]
        return not voters or len(good) >= majority(len(voters))

    def _poll(self) -> None:
        """Schedules the next poll, starts the leader's members, stops removed ones, and requests the desired
        membership. Skips all but the scheduling if the leader is missing, paused or of an earlier term.
        """
        sim = self._sim
        sim.loop.after(self._period_ns, self._poll)
        leader = sim.find_leader()
        if leader is None or leader.machine.paused or leader.node.core.term < self._latest_term:
            return
        self._latest_term = leader.node.core.term
        configuration = leader.node.core.configuration
        for member in configuration.members:
            self._ensure_running(member)
        self._stop_removed(configuration)
        leader.enter(self._request_membership, leader)

    def _ensure_running(self, member: str) -> None:
        """Starts a process under the id that the leader assigned, first ending one that runs under an older
        id. Starts none if one runs, a fault keeps the machine down, or the member has lost its data.
        """
        sim = self._sim
        name = name_of(member)
        machine = sim.machines[name]
        process = machine.process
        if "#" in member:
            sim.ids[name] = member
        if process is not None and process.id != member and sim.ids.get(name) == member:
            sim.end_process(name, power=False, reason=f"continues as {member}")
            process = None
        if process is None and not machine.down_reasons and member not in self.lost:
            sim.start(name)

    def _stop_removed(self, configuration: Configuration) -> None:
        """Stops the processes that are not in `configuration`, once it is committed.

        Spares a leader and a process that waits to join.
        """
        sim = self._sim
        committed = sim.observer.configuration
        if configuration is not committed and configuration != committed:
            return
        members = configuration.members
        for process in sim.list_processes():
            if process.id in members:
                continue
            core = process.node.core
            waits_to_join = not core.configuration.members
            if core.role != "leader" and not waits_to_join:
                sim.end_process(process.machine.name, power=False, reason="removed from the cluster")

    def _request_membership(self, leader: Process) -> None:
        """Gives the leader the desired membership, as the operator does with `POST /membership`, and sets
        `reached` once it is in force. Does nothing if it was reached and no lost member remains.
        """
        replace = tuple(self.lost)
        if self.reached and not any(lost in leader.node.core.configuration.members for lost in replace):
            return
        addresses = tuple(PeerAddress(name, name) for name in self.desired_voters)
        step = leader.node.changes.set_goal(Goal.from_request(MembershipRequest(addresses, replace)))
        if isinstance(step, Reached):
            self.reached = True

    def _on_lost_data(self, name: str, member_id: str) -> None:
        """Marks a member that lost its data as damaged and due for replacement, so that the membership is
        reconciled again.
        """
        del name
        self.damaged[member_id] = None
        self.lost[member_id] = None
        self.reached = False

    def _restart_later(self, name: str) -> None:
        """Schedules the restart of a process that exited by itself."""
        self._sim.loop.after(self._period_ns, self._restart, name)

    def _restart(self, name: str) -> None:
        """Starts a member unless it runs or a fault keeps it down. Retries later unless its data is lost."""
        machine = self._sim.machines[name]
        if machine.down_reasons or machine.process is not None:
            return
        if not self._sim.start(name) and not self.is_lost(name):
            self._restart_later(name)

    def is_lost(self, name: str) -> bool:
        """Returns whether the machine's current member has lost its data and must be replaced."""
        return self._sim.ids.get(name, name) in self.lost

    def mark_damaged(self, member_id: str) -> None:
        """Records that a member's data is damaged, before the member notices."""
        self.damaged[member_id] = None

    def is_damaged_member_in_use(self) -> bool:
        """Returns whether a member that has lost data is still in any configuration in use."""
        return any(
            not self.damaged.keys().isdisjoint(configuration.members)
            for configuration in self.list_configurations()
        )
