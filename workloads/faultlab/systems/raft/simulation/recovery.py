"""The end of a run: a healthy majority, the *core*, must make progress whatever happens outside it.

TigerBeetle's simulator ends like this ("liveness mode"). Requiring progress once every fault is over proves
little, because a production cluster never gets there. So all machines are healed and restarted, and a core is
chosen that is a quorum of every configuration in use. The other machines get faults that last until the end
(lasting_faults.py). Within a bound of virtual time, clients must be served, and the core's members must have
applied everything that was committed before.

The service must also be able to last. The leader must have those clients' writes on its own disk, because
otherwise it serves only until its buffers are full. And it must stay in office for a while, unless a fault
comes and goes, or pre-vote or check-quorum is off.
"""

from msgspec.structs import replace

from faultlab.systems.raft.simulation.supervisor import Supervisor

from .clients import ClientPool
from .cluster import RaftSimulation
from .lasting_faults import INTERMITTENT_KINDS, LastingFaults
from .process import Process

PROGRESS_OPERATIONS = 10
"""New operations that must succeed before a cluster counts as recovered."""
STABLE_ELECTIONS = 4
"""The number of election timeouts for which one leader must stay in office."""
PATIENT_ELECTIONS = 15
"""How many election timeouts a client waits while the leader works off abandoned requests."""


class Recovery:
    """Checks that the cluster makes progress again after the run's faults are undone."""

    def __init__(self, sim: RaftSimulation, supervisor: Supervisor, pool: ClientPool) -> None:
        self._sim = sim
        self._supervisor = supervisor
        self._pool = pool
        self._rng = sim.streams.stream("core")
        self.core: tuple[str, ...] = ()
        """The healthy machines."""
        self._goal = 0
        self._commit_goal = 0
        self._served_commit: int | None = None
        """The commit index once enough operations had succeeded."""
        self._stable_ns = 0
        """How long the leader must have been in office."""
        self._term = 0
        self._term_since_ns = 0
        self._done = False
        self._back_off_at_ns = 0

    def run(self) -> None:
        """Repairs the network and all machines, starts lasting faults outside a random core, and runs more
        operations. Reports a violation unless the cluster recovers within `recovery_ns`.
        """
        sim = self._sim
        options = self._sim.options
        sim.recorder.record("phase", text="recovery")
        sim.network.heal()
        # Drop the messages in flight. A clogged link could otherwise deliver a configuration that no member
        # has now, and the core is chosen only from the current ones.
        sim.transport.lose_all()
        for machine in sim.machines.values():
            machine.repair()
        self._supervisor.start_all()
        self.core = self._choose_core()
        lasting_faults = LastingFaults(sim, self._rng)
        kinds = {lasting_faults.begin(name) for name in sim.machines if name not in self.core}
        if options.pre_vote and options.check_quorum and kinds.isdisjoint(INTERMITTENT_KINDS):
            self._stable_ns = STABLE_ELECTIONS * options.election_ns
        self._pool.add_operations(PROGRESS_OPERATIONS)
        self._goal = self._pool.completions + PROGRESS_OPERATIONS
        self._commit_goal = sim.safety.commit
        self._back_off_at_ns = sim.loop.now + options.recovery_ns // 4
        sim.loop.after(options.election_ns, self._poll)
        sim.loop.run(sim.loop.now + options.recovery_ns)
        self._observe()
        if sim.observer.violation is None and not (self._done or self._has_recovered()):
            sim.observer.report_violation("", self._describe_liveness_failure())

    def _choose_core(self) -> tuple[str, ...]:
        """Chooses the healthy machines, leaving out some that no quorum needs."""
        names = list(self._sim.machines)
        self._rng.shuffle(names)
        outside: list[str] = []
        for name in names[: self._rng.randint(1, len(names))]:
            if self._supervisor.can_spare([*outside, name]):
                outside.append(name)
        return tuple(name for name in self._sim.machines if name not in outside)

    def _poll(self) -> None:
        """Stops the run once the cluster has recovered and all operations have started.

        Otherwise polls again, and adds operations if they ran out before enough had completed.
        """
        self._observe()
        # Recovering once is enough: a restart outside the core or a transfer may depose the leader again.
        self._done = self._done or self._has_recovered()
        if self._done and not self._pool.remaining:
            self._sim.loop.stopped = True
        else:
            if self._pool.completions < self._goal and not self._pool.remaining:
                self._pool.add_operations(PROGRESS_OPERATIONS)
            if not self._done and self._sim.loop.now >= self._back_off_at_ns:
                self._adjust_patience()
            self._sim.loop.after(self._sim.options.election_ns // 2, self._poll)

    def _observe(self) -> None:
        """Notes when a new leader has taken office, and the commit index once clients have been served."""
        sim = self._sim
        leader = sim.find_leader()
        if leader is not None and leader.node.core.term != self._term:
            self._term = leader.node.core.term
            self._term_since_ns = sim.loop.now
        if self._served_commit is None and self._pool.completions >= self._goal:
            self._served_commit = sim.safety.commit

    def _adjust_patience(self) -> None:
        """Makes the clients wait longer while the leader has more uncommitted entries than there are clients.

        Impatient clients can keep a slow leader's queue so long that each write is committed only after its
        client has given up. The cluster then makes progress, but no operation shows it.
        """
        clients = self._sim.options.clients
        leader = self._sim.find_leader()
        if leader is not None and leader.node.core.last_index - leader.node.core.commit > clients.count:
            clients = replace(clients, patience_ns=PATIENT_ELECTIONS * self._sim.options.election_ns)
        self._pool.options = clients

    def _has_recovered(self) -> bool:
        """Returns whether enough operations have completed, a stable leader has synced them, and the core's
        voters that are connected to the leader have applied all earlier commits.
        """
        leader = self._sim.find_leader()
        if self._served_commit is None or leader is None:
            return False
        if leader.node.core.synced_index < self._served_commit:
            return False
        if self._sim.loop.now - self._term_since_ns < self._stable_ns:
            return False
        voters = leader.node.core.configuration.voters
        return all(
            process.node.store.applied_index >= self._commit_goal
            for process in self._sim.list_processes()
            if process.id in voters
            and process.machine.name in self.core
            and self._are_connected(leader, process)
        )

    def _are_connected(self, leader: Process, process: Process) -> bool:
        """Returns whether the leader and the process can reach each other.

        A leader outside the core may have a majority without reaching all of the core. Raft does not
        guarantee that it makes way for a leader that could reach more.
        """
        network = self._sim.network
        leader_name = leader.machine.name
        member_name = process.machine.name
        return network.can_hear(leader_name, member_name) and network.can_hear(member_name, leader_name)

    def _describe_liveness_failure(self) -> str:
        """Returns the violation's message: how many operations succeeded, and each running member's state."""
        sim = self._sim
        done = self._pool.completions - self._goal + PROGRESS_OPERATIONS
        states = "; ".join(
            f"{process.id} {process.node.core.role} of term {process.node.core.term}, applied"
            f" {process.node.store.applied_index}, synced {process.node.core.synced_index}"
            for process in sim.list_processes()
        )
        return (
            f"liveness: {done} of {PROGRESS_OPERATIONS} operations succeeded within "
            f"{sim.options.recovery_ns / 1e9:.1f} s after the faults had ended in the core "
            f"({', '.join(self.core)}), and entry {self._commit_goal} was committed before; "
            f"the latest leader took office {(sim.loop.now - self._term_since_ns) / 1e9:.1f} s ago: "
            f"{states or 'no member is running'}"
        )
