"""Runs one seed of a hosted system: first faults, then a recovery in which clients must get replies."""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from random import Random
from typing import Any, ClassVar, NamedTuple

import msgspec

from faultlab.runtime.hosted.protocol import Message
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.text import format_count

from ..action import Action
from ..case import Case
from ..faults import Faults, Undo
from ..formatting import TraceFormatter
from ..outcome import SimulationOutcome
from ..runner import collect_garbage_afterwards, run_phases
from ..spec import SimulationSpec
from ..streams import RandomStreams
from ..trace import Trace, TraceEvent
from .clients import Client, ClientPool, Draw, StatelessClient
from .fakes import Fake
from .observer import Observer, format_message
from .options import CRASH_AT, Options, draw_options, draw_plan
from .simulation import HostedSimulation, expand_rule

_HOST_MARKS = {"power lost by all": "No member had power, at the same moment."}
_MAX_DRAWS = 1000
_MAX_QUIET_PERIODS = 30


class Simulated(NamedTuple):
    """Describes a hosted system to the simulator."""

    system: HostedSystem
    observer: type[Observer]
    """Checks the invariants."""
    marks: Mapping[str, str]
    """The coverage marks that a campaign of many seeds must reach, and what each means."""
    roles: Mapping[str, Sequence[int]]
    """How many members each role may have."""
    draw: Draw | None = None
    """Generates the requests of clients that need no state. Give this or `client`."""
    client: type[Client] = Client
    settings: Mapping[str, Sequence[Any]] = {}
    """The values that a seed chooses from, for each setting."""
    fakes: Mapping[str, Callable[[], Fake]] = {}
    """A fake server for each role in `HostedSystem.drivers`."""
    adjust: Callable[[Random, Options], Options] = lambda _rng, options: options
    """Changes a seed's options, for example to add clock jumps or a member that lies."""


class _HostedFaults(Faults):
    """Adds crashes that wait for a failpoint of the protocol."""

    _simulation: HostedSimulation

    def stop(self, action: Action, name: str, power: bool) -> Undo | None:
        """Stops a machine, and returns a function that restarts it; None if it is already down.

        A crash that names a failpoint waits until the member reaches it, and its undo also cancels that wait.
        """
        if action.kind != "crash" or not action.detail:
            return super().stop(action, name, power)
        restarts: list[Undo | None] = []
        self._simulation.traps[name, action.detail] = lambda: restarts.append(
            Faults.stop(self, action, name, power)
        )

        def undo() -> None:
            self._simulation.traps.pop((name, action.detail), None)
            for restart in filter(None, restarts):
                restart()

        return undo


def simulate(
    simulated: Simulated,
    seed: int,
    options: Options,
    plan: Sequence[Action],
    rule: str | None = None,
    trace: Trace | None = None,
) -> SimulationOutcome:
    """Runs one seed; `rule` is `RULE` or `RULE@MEMBER,...`, and `trace` is called with every event."""
    with collect_garbage_afterwards():
        return _run(simulated, seed, options, plan, rule, trace)


def _run(
    simulated: Simulated,
    seed: int,
    options: Options,
    plan: Sequence[Action],
    rule: str | None,
    trace: Trace | None,
) -> SimulationOutcome:
    """Builds the simulation and its clients, runs the faults and the recovery, and returns the outcome."""
    marks = {**simulated.marks, **_HOST_MARKS}
    simulation = HostedSimulation(
        simulated.system,
        simulated.observer,
        marks,
        RandomStreams(seed),
        options,
        rule,
        trace,
        simulated.fakes,
    )
    clients = [
        StatelessClient(simulated.draw) if simulated.draw else simulated.client(simulation.settings)
        for _ in range(options.clients.count)
    ]
    pool = ClientPool(simulation, clients)
    faults = _HostedFaults(simulation, plan)

    def start() -> None:
        for name in options.names:
            simulation.start(name)
        pool.start()

    after_chaos: list[Callable[[], None]] = [partial(_recover, simulation, faults, pool)]
    if simulated.observer.calm is not Observer.calm:
        after_chaos.append(partial(_settle, simulation, pool))
    return run_phases(
        simulation,
        start=start,
        chaos_ns=options.chaos_ns,
        after_chaos=after_chaos,
        violation=lambda: simulation.violation,
        operations=lambda: pool.operations,
    )


def _recover(simulation: HostedSimulation, faults: Faults, pool: ClientPool) -> None:
    """Heals all faults, restarts stopped members, and runs the clients for up to `recovery_ns`.

    Reports a liveness violation unless a client gets a reply in that time.
    """
    faults.end_all()
    simulation.network.heal()
    for name, machine in simulation.machines.items():
        machine.repair()
        simulation.start(name)
    simulation.recorder.record("phase", text="recovery")
    pool.limit = math.inf
    pool.start()
    before = pool.successes
    end = simulation.loop.now + simulation.options.recovery_ns
    step_ns = simulation.options.recovery_ns // 20
    while simulation.loop.now < end and pool.successes < before + 3 and simulation.violation is None:
        simulation.loop.run(simulation.loop.now + step_ns)
    if pool.successes == before and simulation.violation is None:
        simulation.report_violation(
            "", f"liveness: nobody was answered within {simulation.options.recovery_ns / 1e9:.1f} s"
        )


def _settle(simulation: HostedSimulation, pool: ClientPool) -> None:
    """Stops the clients and packet loss, runs until no member writes, and shows the final state to the
    observer. Reports a liveness violation instead if the writes do not stop.
    """
    simulation.recorder.record("phase", text="calm")
    pool.limit = 0
    simulation.network.loss = 0.0
    simulation.last_write_ns = simulation.loop.now
    limit_ns = _MAX_QUIET_PERIODS * simulation.options.quiet_ns
    deadline = simulation.loop.now + limit_ns
    server_writes = simulation.count_server_writes()
    while simulation.violation is None:
        if (latest := simulation.count_server_writes()) != server_writes:
            server_writes = latest
            simulation.last_write_ns = simulation.loop.now
        quiet_at = simulation.last_write_ns + simulation.options.quiet_ns
        if simulation.loop.now >= quiet_at:
            simulation.observer.calm(simulation.get_final_states())
            return
        if simulation.loop.now >= deadline:
            simulation.report_violation(
                "", f"liveness: members still write {limit_ns / 1e9:.0f} s after the last request"
            )
            return
        simulation.loop.run(quiet_at)


def _draw_options(simulated: Simulated, rng: Random, rule: str | None, fixed: Mapping[str, Any]) -> Options:
    """Draws options until members and settings fit each other, `rule` and `fixed`. Raises ValueError."""
    crashes = {CRASH_AT + failpoint: 4.0 for failpoint in simulated.system.moments}
    problems: Counter[str] = Counter()
    for _ in range(_MAX_DRAWS):
        options = draw_options(rng, simulated.roles)
        settings = {name: rng.choice(values) for name, values in simulated.settings.items()} | dict(fixed)
        try:
            simulated.system.parse_settings(settings, options.group)
            expand_rule(rule, options.names)
        except ValueError as error:
            problems[str(error)] += 1
        else:
            options = msgspec.structs.replace(options, settings=settings, faults=options.faults | crashes)
            return simulated.adjust(rng, options)
    raise ValueError(problems.most_common(1)[0][0])


class HostedCase(Case, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of a hosted system. Each system has its own subclass."""

    simulated: ClassVar[Simulated]

    seed: int
    options: Options

    def simulate(self, trace: Trace | None) -> SimulationOutcome:
        """Runs this case and returns its outcome."""
        return simulate(self.simulated, self.seed, self.options, self.plan, self.rule, trace)

    def facts(self) -> dict[str, str]:
        """Returns the main options by name, for the report."""
        members = ", ".join(format_count(count, role) for role, count in self.options.roles.items())
        facts = {
            "members": members,
            "network": self.options.network.describe(),
            "settings": ", ".join(f"{name}={value}" for name, value in self.options.settings.items()),
            "faulty": ", ".join(f"{rule}@{name}" for name, rule in self.options.member_rules.items()),
        }
        return {name: text for name, text in facts.items() if text}

    @classmethod
    def of(cls, seed: int, rule: str | None, settings: Mapping[str, Any] | None = None) -> HostedCase:
        """Returns the run of a seed, with `settings` fixed. Raises ValueError for bad settings or members."""
        streams = RandomStreams(seed)
        options = _draw_options(cls.simulated, streams.options, rule, settings or {})
        return cls(seed=seed, options=options, plan=draw_plan(streams.stream("plan"), options), rule=rule)

    @classmethod
    def simulation(cls, settings: Mapping[str, Any] | None = None) -> SimulationSpec:
        """Returns the system's SIMULATION, with `settings` fixed in every seed."""
        system = cls.simulated.system
        case_of = partial(cls.of, settings=settings)
        return SimulationSpec(
            system.name, partial(_run_seed, case_of), case_of, cls, cls.simulated.marks, system.rules
        )


def _run_seed(
    case_of: Callable[[int, str | None], Case], seed: int, rule: str | None = None
) -> SimulationOutcome:
    """Runs the case that `case_of` builds for the seed and broken rule, and returns the outcome."""
    return case_of(seed, rule).run()


def formatter_of(system: HostedSystem, states: Mapping[str, str], routine: type[Message]) -> TraceFormatter:
    """Returns a trace formatter that describes messages by kind and fields, and omits `routine` ones.

    See TraceFormatter for `states`.
    """
    decode = msgspec.msgpack.Decoder(list[system.messages]).decode  # type: ignore[name-defined]

    def format_frame(event: TraceEvent) -> str:
        return "; ".join(format_message(message) for message in decode(event.data))

    def is_routine(event: TraceEvent) -> bool:
        return all(isinstance(message, routine) for message in decode(event.data))

    return TraceFormatter(format_frame, is_routine, states)
