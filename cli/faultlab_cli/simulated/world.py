"""A scenario's environment in virtual time: one Raft cluster, its load and its network faults."""

import platform
from pathlib import Path

import msgspec

from faultlab import __version__
from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.contract.run import SIMULATION, Verdict
from faultlab.sim.hardware.clocks import MachineClock
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.systems.raft.rules import parse_rule
from faultlab.systems.raft.settings import make_core_config
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import DiskOptions, Options
from faultlab.systems.raft.simulation.supervisor import Supervisor
from faultlab_cli.errors import CliError
from faultlab_cli.simulated.faults import SimulatedFaults, find_unsupported
from faultlab_cli.simulated.users import SimulatedLoad
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.core import Key
from faultlab_operator.errors import OperatorError
from faultlab_operator.faults.node.resource import NodeFault
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.loads.offers import build_offer
from faultlab_operator.loads.pod import PROTOCOL_WITH_SESSIONS, build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.runs.errors import ScenarioError
from faultlab_operator.runs.record import HISTORY_FILE, get_history_bytes, write_record
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.environment import (
    Action,
    ApplyLoad,
    ApplySystem,
    BeginPlan,
    ChangeLoad,
    ChangeSystem,
    Cleanup,
    CollectHistory,
    CreateFault,
    DryRun,
    FinishLoad,
    HealFault,
    Judge,
    Observation,
    ObservedLoad,
    ObservedSystem,
    OfferAtMost,
    Progress,
    ReleaseFault,
)
from faultlab_operator.scenario.fault_length import FaultOperations
from faultlab_operator.scenario.load_changes import build_load_patch, build_load_specs
from faultlab_operator.scenario.manifests import (
    build_fault_manifest,
    build_load_manifest,
    build_system_manifest,
    get_all_systems,
    get_load_name,
    get_loaded_system,
    get_own_systems,
)
from faultlab_operator.scenario.nemesis.plan import find_plan_errors
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.run_record import LoadInfo, build_run_record
from faultlab_operator.systems.raft.children import build_initial_membership, build_raft_config
from faultlab_operator.systems.raft.resource import RaftCluster

MAX_LOG_BYTES = 2 * 1024 * 1024
"""Simulated disks live in memory, so members compact their logs sooner than real ones."""


class SimulatedEnvironment:
    """Simulates one scenario. Implements the scenario's port `Environment`."""

    def __init__(self, scenario: Scenario, recorder: Recorder, directory: Path, seed: int) -> None:
        """`directory` gets the run's files, and `recorder` writes the events there.

        Raises CliError for a scenario that cannot be simulated.
        """
        self.scenario = scenario
        self.directory = directory
        self.seed = seed
        self.recorder = recorder
        cluster = get_simulated_cluster(scenario)
        config = build_raft_config(cluster, build_initial_membership(cluster, cluster.spec.replicas))
        self.sim = RaftSimulation(
            RandomStreams(seed), _build_options(config), parse_rule(config.break_rule), keep_events=True
        )
        self._clock = MachineClock(self.sim.loop, 1.0, 0, 0)
        for machine in self.sim.machines.values():
            machine.clock = MachineClock(self.sim.loop, 1.0, 0, 0)
        self._supervisor = Supervisor(self.sim)
        self._pod = get_load_pod_name(get_load_name(scenario))
        self._faults = SimulatedFaults(self.sim, self._pod, self.now)
        self._fault_operations = FaultOperations()
        self._users: SimulatedLoad | None = None
        self._load_started_at: str | None = None
        self._deployed = False
        self._applied_changes = 0
        self._event_cursors: dict[str, int] = {}
        self._history_complete = False
        self._verdict: Verdict | None = None
        self._judge_error = ""

    def now(self) -> str:
        """Returns the wall time of the simulation."""
        return self._clock.wall_time()

    def advance(self, duration_s: float) -> None:
        """Runs the simulation for `duration_s`, and records members' events and invariant violations."""
        loop = self.sim.loop
        until = loop.now + int(duration_s * 1e9)
        while loop.now < until:
            loop.stopped = False
            loop.run(until)
            self._note_violation()
        self._record_events()

    async def observe(self) -> Observation:
        """Returns the current state of the simulated run."""
        status = None if self._users is None else self._users.get_status()
        return Observation(
            systems={self._system: self._observe_system()},
            refusals=(),  # The scenario and all that it creates were already admitted.
            load=ObservedLoad(exists=status is not None, status=status),
            faults=dict(self._faults.states),
            fault_operations=self._fault_operations.count(self._faults.states, status),
            history_collected=(self.directory / HISTORY_FILE).exists(),
            verdict=self._verdict,
            judge_error=self._judge_error,
            lost=self.recorder.write_error,
        )

    async def perform(self, action: Action) -> None:
        """Carries out a scenario action in the simulation, such as starting the load or injecting a fault.

        Ignores actions that are already done or that a simulation does not need.
        """
        match action:
            case ApplySystem() if not self._deployed:
                self._deployed = True
                self._supervisor.start()
            case ApplyLoad() if self._users is None:
                self._start_load()
            case CreateFault(index, name, _, extend_up_to):
                fault = build_fault_manifest(
                    self.scenario, index, name, self.seed, choose_hit=action.choose_hit
                )
                self._faults.create(name, fault, self.seed + index, extend_up_to)
            case ChangeLoad(changed) if self._users is not None:
                manifest = build_load_manifest(self.scenario, self.seed)
                manifest["spec"] = build_load_specs(self.scenario.spec)[changed]
                manifest["metadata"] |= build_load_patch(self.scenario.spec, changed)["metadata"]
                self._users.apply_offer(build_offer(LoadTest.parse(manifest), PROTOCOL_WITH_SESSIONS))
            case ChangeSystem(_, changed):
                self._applied_changes = changed + 1  # It only begins a phase.
            case ReleaseFault(name):
                self._faults.release(name)
            case HealFault(name):
                self._faults.heal(name)
            case BeginPlan() if self._users is not None:
                self._users.begin()
            case FinishLoad() if self._users is not None:
                self._users.finish()
            case CollectHistory(progress):
                self._collect(progress)
            case Judge(progress):
                self._judge(progress)
            case DryRun() | ApplySystem() | ApplyLoad() | BeginPlan() | FinishLoad() | Cleanup():
                pass  # Already done, or unnecessary because nothing outlives the process.
            case OfferAtMost():
                pass  # Never requested, because in virtual time every machine keeps up.

    @property
    def _system(self) -> Key:
        """The key of the system that the scenario's load runs against."""
        system = get_loaded_system(self.scenario)
        assert system is not None, "only a scenario with a load is simulated"
        return system

    def _observe_system(self) -> ObservedSystem:
        """Reports whether the cluster is deployed, and counts it as ready once all members know a leader."""
        if not self._deployed:
            return ObservedSystem()
        leaderless = [name for name in self.sim.machines if not self._knows_leader(name)]
        waiting_message = f"{', '.join(leaderless)} have no leader yet" if leaderless else ""
        return ObservedSystem(
            exists=True, ready=not leaderless, message=waiting_message, applied_changes=self._applied_changes
        )

    def _knows_leader(self, name: str) -> bool:
        """Returns whether the named member is running and knows of a leader."""
        process = self.sim.machines[name].process
        return process is not None and process.node.core.leader is not None

    def _start_load(self) -> None:
        """Creates the simulated load with one worker, and records the load's start time."""
        manifest = build_load_manifest(self.scenario, self.seed)
        # The prefix of keys comes from the LoadTest's uid, which only an API server gives.
        manifest["metadata"]["uid"] = f"{self.seed:08x}"
        # The load follows a redirect only to an address that it knows, so it needs the members' own.
        members = tuple(PeerAddress(name, name) for name in self.sim.machines)
        config = build_load_config(LoadTest.parse(manifest), members, self.seed)
        config = msgspec.structs.replace(config, workers=1, worker_pods=None, data_dir=str(self.directory))
        self._users = SimulatedLoad(self.sim, config, self._pod, self.now)
        self._load_started_at = self.now()
        self.recorder.load_start_ns = parse_wall_ns(self._load_started_at)

    def _collect(self, progress: Progress) -> None:
        """Moves the load's history into the run's directory, and writes the run's record.

        Does nothing if no load was started.
        """
        if self._users is None:
            return
        self._history_complete = self._users.get_status().phase == "finished"
        self._users.history.replace(self.directory / HISTORY_FILE)
        self._write_record(progress)

    def _judge(self, progress: Progress) -> None:
        """Completes the run's files, judges them, and stores the verdict or the judge's error."""
        self.recorder.rewrite_in_time_order()
        self._write_record(progress)
        try:
            self._verdict = judge_directory(self.directory).verdict
        except (ScenarioError, OperatorError, OSError) as error:
            self._judge_error = str(error)

    def _write_record(self, progress: Progress) -> None:
        """Writes the run's record, with its faults, load and versions, into the run's folder."""
        missed = 0 if self._users is None else self._users.get_status().missed
        record = build_run_record(
            self.scenario,
            progress,
            [fault.record for fault in self._faults.states.values()],
            LoadInfo(self._load_started_at, missed, self._history_complete),
            world=SIMULATION,
            seed=self.seed,
            systems={},
            active={},
            versions={
                "faultlab": __version__,
                "python": platform.python_version(),
                self._system.name: f"raft {__version__}",
            },
        )
        record = msgspec.structs.replace(
            record, history_bytes=get_history_bytes(self.directory), event_count=self.recorder.written
        )
        write_record(self.directory, record)

    def _record_events(self) -> None:
        """Passes each running member's new events to the recorder."""
        for process in self.sim.list_processes():
            key = f"{process.machine.name}/{process.life}"
            for number, event in process.watch.events.after(self._event_cursors.get(key, 0), 10_000):
                self._event_cursors[key] = number
                self.recorder.add_member_event(event)

    def _note_violation(self) -> None:
        """Takes the simulator's pending invariant violation, if any, and records an event for the judge."""
        violation = self.sim.observer.violation
        self.sim.observer.violation = None
        if violation is not None:
            # These concern the whole system, but the judge reads members' events.
            subject = next(iter(self.sim.machines))
            now = self.now()
            self.recorder.add(
                "member",
                "InvariantViolated",
                violation,
                now,
                weight="alarm",
                subject=subject,
                detail=violation,
            )


class NotSimulatedError(CliError):
    """A scenario needs something that the simulation lacks."""


def get_simulated_cluster(scenario: Scenario) -> RaftCluster:
    """Returns the scenario's only system, a RaftCluster.

    Raises NotSimulatedError for other systems, and for faults, checks or a load that cannot be simulated.
    """
    if any(entry.fault.kind == NodeFault.kind_name for entry in scenario.spec.timeline):
        # No NotSimulatedError, whose advice is the embedded world: that has only one node.
        raise CliError(
            "the simulation has no nodes for a NodeFault to take away: use a cluster of several nodes, such "
            "as that of `make kind-up`"
        )
    systems = get_all_systems(scenario)
    if len(systems) != 1 or systems[0].kind != RaftCluster.kind_name or not scenario.spec.systems:
        system_names = ", ".join(f"{key.kind} {key.name}" for key in systems)
        raise NotSimulatedError(
            "the simulation supports only scenarios that create one RaftCluster; this one is "
            f"about {system_names}"
        )
    unsupported_features = {key.kind for key in get_own_systems(scenario) if key not in systems}
    for entry in scenario.spec.timeline:
        unsupported_features.update(find_unsupported(entry.fault.kind, entry.fault.spec.wire()))
    specs = [scenario.spec.wire(), *(entry.fault.spec.wire() for entry in scenario.spec.timeline)]
    for change in scenario.spec.changes:
        if not change.is_for_load and change.spec.wire():
            unsupported_features.add("changes of a system")
        elif "users" in change.spec.wire():
            unsupported_features.add("changes of the load's users")
    for field in ("nemesis", "flapping", "dryRun"):
        if any(spec.get(field) for spec in specs):
            unsupported_features.add(field)
    if any(spec.get("clients") == "split" for spec in specs):
        unsupported_features.add("clients: split")  # One simulated process runs all users.
    if scenario.spec.search:
        raise NotSimulatedError(
            "the simulation's virtual time has no highest rate for load.findLimit to find"
        )
    for expectation in scenario.spec.expectations:
        figure = FIGURES.get(expectation.to_entry().check or "")
        if figure is not None and figure.by.sampled:
            unsupported_features.add(f"the check {figure.name}")
    if any(is_leak_check(expectation.to_entry()) for expectation in scenario.spec.expectations):
        raise NotSimulatedError("the simulation has no containers for noLeaks to measure")
    if errors := find_plan_errors(scenario.spec, 0):
        raise CliError("; ".join(errors))
    if unsupported_features:
        features = " or ".join(sorted(unsupported_features))
        raise NotSimulatedError(f"the simulation does not support {features}")
    load = scenario.spec.load
    if load is not None and load.locustfile is not None:
        raise NotSimulatedError("the simulation has only the lab's own clients, and runs no Locust file")
    arrivals = [spec.get("arrival") or {} for spec in build_load_specs(scenario.spec)]
    is_ever_closed = any(arrival.get("mode") != "constantRate" for arrival in arrivals)
    if (
        load is not None
        and load.shape is not None
        and (load.arrival.mode != "constantRate" or is_ever_closed)
    ):
        raise NotSimulatedError(
            "the simulation can shape only a constant rate (load.arrival.mode: constantRate)"
        )
    return RaftCluster.parse(build_system_manifest(scenario, scenario.spec.systems[0]))


def _build_options(config: RaftConfig) -> Options:
    """Returns the simulator's options for a real member's configuration, with a fixed network and disk."""
    config = msgspec.structs.replace(config, snapshot_log_bytes=min(config.snapshot_log_bytes, MAX_LOG_BYTES))
    core = make_core_config(config, config.members[0].name)
    return Options(
        **config.get_settings(),
        members=len(config.members),
        prefix=f"{config.cluster}-",
        spares=0,
        election_ns=config.election_timeout_ms * MS,
        election_ticks=core.election_ticks,
        heartbeat_ticks=core.heartbeat_ticks,
        drift=0.0,
        snapshot_chunk_bytes=core.snapshot_chunk_bytes,
        max_inflight_messages=core.max_inflight_messages,
        max_entries_bytes_per_message=core.max_entries_bytes_per_message,
        max_committed_per_ready=core.max_committed_per_ready,
        network=NetworkOptions(delay_ns=200_000),
        disk=DiskOptions(latency_ns=500_000, segment_bytes=MAX_LOG_BYTES // 8),
    )
