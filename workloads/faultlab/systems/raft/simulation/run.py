"""Runs one seed: first chaos, then recovery, and then a check of the clients' history.

    outcome = simulate(seed)                    # everything drawn from the seed
    outcome = simulate(seed, plan=some_actions) # the same run with fewer faults

In the chaos phase the plan's faults come and go while clients send requests. Then a majority is healed, and
the cluster must make progress within a bound of virtual time, whatever happens to the other machines
(recovery.py). A run is fully determined by its seed, options and plan.
"""

from collections.abc import Sequence
from typing import Any

import msgspec

from faultlab.checker import check
from faultlab.sim.action import Action
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.runner import collect_garbage_afterwards, run_phases
from faultlab.sim.simulation import Simulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.raft.rules import Rule, parse_rule
from faultlab.systems.raft.simulation.supervisor import Supervisor

from .clients import ClientPool
from .cluster import RaftSimulation
from .faults import RaftFaults
from .options import Options, draw_options
from .plan import draw_plan
from .recovery import Recovery


def simulate(
    seed: int,
    options: Options | None = None,
    *,
    plan: Sequence[Action] | None = None,
    break_rule: Rule | None = None,
    trace: Trace | None = None,
) -> SimulationOutcome:
    """Runs one seed, and returns its outcome.

    Options and plan are drawn from the seed unless they are given. `break_rule` switches one guard off in all
    members. `trace` is called with every event.
    """
    with collect_garbage_afterwards():
        return RaftRun(seed, options, plan, break_rule, trace).run()


def run_seed(seed: int, break_rule: str | None = None) -> SimulationOutcome:
    """Simulates a seed and drops the history, so that the outcome is cheap to send between processes."""
    return msgspec.structs.replace(simulate(seed, break_rule=parse_rule(break_rule)), history=())


def draw_options_and_plan(seed: int) -> tuple[Options, tuple[Action, ...]]:
    """Returns the options and the fault plan that a seed generates."""
    streams = RandomStreams(seed)
    options = draw_options(streams.options, streams.transactions)
    return options, draw_plan(streams.stream("plan"), options)


def check_linearizability(sim: Simulation[Any], pool: ClientPool) -> None:
    """Reports a violation unless the clients' history is shown to be linearizable."""
    result = check(pool.history, "kv", time_limit_s=60)
    if result.result != "valid":
        undecided = " undecided" if result.result == "unknown" else ""
        sim.report_violation("", f"linearizability{undecided}: {result.message}")


class RaftRun:
    """One simulated run of a Raft cluster, with its supervisor, clients and faults."""

    def __init__(
        self,
        seed: int,
        options: Options | None,
        plan: Sequence[Action] | None,
        break_rule: Rule | None,
        trace: Trace | None,
    ) -> None:
        streams = RandomStreams(seed)
        drawn = draw_options(streams.options, streams.transactions)
        self._options = options = drawn if options is None else options
        if plan is None:
            plan = draw_plan(streams.stream("plan"), options)
        self.sim = RaftSimulation(streams, options, break_rule, trace)
        self._supervisor = Supervisor(self.sim)
        self._pool = ClientPool(
            self.sim.loop,
            streams.clients,
            options.clients,
            options.network.delay_ns,
            options.chaos_ns - options.election_ns,
            self._list_client_targets,
            self.sim.submit,
            self.sim.recorder,
            self.sim,
        )
        self._faults = RaftFaults(self.sim, self._supervisor, self._pool, plan)
        self.recovery = Recovery(self.sim, self._supervisor, self._pool)

    def run(self) -> SimulationOutcome:
        """Runs the chaos phase, the recovery phase and the linearizability check, and returns the outcome."""
        return run_phases(
            self.sim,
            start=self._start,
            chaos_ns=self._options.chaos_ns,
            after_chaos=(self._recover, lambda: check_linearizability(self.sim, self._pool)),
            violation=lambda: self.sim.observer.violation,
            operations=lambda: self._pool.operations,
            history=self._pool.history,
        )

    def _start(self) -> None:
        """Starts the supervisor now, and the clients one election timeout later."""
        self._supervisor.start()
        self.sim.loop.after(self._options.election_ns, self._pool.start)

    def _recover(self) -> None:
        """Ends the plan's faults, and runs the recovery, without transactions if they may be refused."""
        self._faults.end_all()
        # A member that was never restarted in a rollout still runs the older version, and keeps the version
        # gate closed. So can a member that stays unreachable, until the first transaction is in the log.
        if self._options.rollout or not any(
            process.node.gate.is_open for process in self.sim.list_processes()
        ):
            self._pool.transactions = 0.0
        self.recovery.run()

    def _list_client_targets(self) -> Sequence[str]:
        """Returns the machines that clients send requests to: those that have ever run a member."""
        return [name for name, machine in self.sim.machines.items() if machine.lives]
