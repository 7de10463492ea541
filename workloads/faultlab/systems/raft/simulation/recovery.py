"""The end of a run: a healthy core majority must make progress, whatever happens outside it.

TigerBeetle's simulator ends like this ("liveness mode"): requiring progress once every fault is over says
little, since a cluster in the field never gets there. So all machines are healed and run for a moment, a core
is chosen that is a quorum of every configuration in use, and the rest stays faulty (trouble.py) until the run
is over. Within a bound of virtual time clients have to be served, and the core's members have to know
everything that was committed before.
"""

from faultlab.systems.raft.simulation.supervisor import Supervisor

from .clients import ClientPool
from .process import Process
from .trouble import Trouble
from .world import SimWorld

PROGRESS_OPERATIONS = 10
"""New operations that must succeed before a cluster counts as recovered."""


class Recovery:
    """Checks that the cluster makes progress again after the run's faults are undone."""

    def __init__(self, world: SimWorld, supervisor: Supervisor, pool: ClientPool) -> None:
        self._world = world
        self._supervisor = supervisor
        self._pool = pool
        self._rng = world.streams.stream("core")
        self.core: tuple[str, ...] = ()
        """The healthy machines."""
        self._goal = 0
        self._commit_goal = 0
        self._done = False

    def run(self) -> None:
        """Runs the recovery phase; a lack of progress within the bound is a violation."""
        world, options = self._world, self._world.options
        world.recorder.note("phase", text="recovery")
        world.network.heal()
        # A configuration that nobody has any more must not come out of a clogged link: the core is chosen by
        # those that there are.
        world.transport.lose_all()
        for machine in world.machines.values():
            machine.repair()
        self._supervisor.start_all()
        self.core = self._choose_core()
        trouble = Trouble(world, self._rng)
        for name in world.machines:
            if name not in self.core:
                trouble.begin(name)
        self._pool.ask_more(PROGRESS_OPERATIONS)
        self._goal = self._pool.completions + PROGRESS_OPERATIONS
        self._commit_goal = world.safety.commit
        world.loop.after(options.election_ns, self._poll)
        world.loop.run(world.loop.now + options.recovery_ns)
        if world.observer.violation is None and not (self._done or self._recovered()):
            world.observer.violated("", self._what_is_missing())

    def _choose_core(self) -> tuple[str, ...]:
        """Chooses the healthy machines, leaving out some that no quorum needs."""
        names = list(self._world.machines)
        self._rng.shuffle(names)
        outside: list[str] = []
        for name in names[: self._rng.randint(1, len(names))]:
            if self._supervisor.can_spare([*outside, name]):
                outside.append(name)
        return tuple(name for name in self._world.machines if name not in outside)

    def _poll(self) -> None:
        # Once is enough: a leader may be lost again later, to a restart outside or an order to hand over.
        self._done = self._done or self._recovered()
        if self._done and not self._pool.left:
            self._world.loop.stopped = True
        else:
            if self._pool.completions < self._goal and not self._pool.left:
                self._pool.ask_more(PROGRESS_OPERATIONS)
            self._world.loop.after(self._world.options.election_ns // 2, self._poll)

    def _recovered(self) -> bool:
        """Clients are served again, and every voter of the core has what was committed before."""
        leader = self._world.leader()
        if self._pool.completions < self._goal or leader is None:
            return False
        voters = leader.node.core.configuration.voters
        return all(
            process.node.store.applied_index >= self._commit_goal
            for process in self._world.processes()
            if process.id in voters and process.machine.name in self.core and self._can_talk(leader, process)
        )

    def _can_talk(self, leader: Process, process: Process) -> bool:
        """A leader outside the core may have a majority and yet not all of the core: Raft does not guarantee
        that it makes way for one that could reach more."""
        network, one, other = self._world.network, leader.machine.name, process.machine.name
        return network.hears(one, other) and network.hears(other, one)

    def _what_is_missing(self) -> str:
        world = self._world
        done = self._pool.completions - self._goal + PROGRESS_OPERATIONS
        states = "; ".join(
            f"{process.id} {process.node.core.role} of term {process.node.core.term}, applied"
            f" {process.node.store.applied_index}"
            for process in world.processes()
        )
        return (
            f"liveness: {done} of {PROGRESS_OPERATIONS} operations succeeded within "
            f"{world.options.recovery_ns / 1e9:.1f} s after the faults had ended in the core "
            f"({', '.join(self.core)}), and entry {self._commit_goal} was committed before: "
            f"{states or 'no member is running'}"
        )
