"""A Raft cluster in virtual time.

The members run the real code: `RaftNode` with the real core, state machine and storage. Only time, the
network and the disks are simulated. faults.py injects the faults, and supervisor.py restarts and replaces
members.
"""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import cast

import msgspec

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hardware.machine import Machine
from faultlab.sim.loop import MS
from faultlab.sim.simulation import Simulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.raft.assembly import assemble
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.errors import RaftError
from faultlab.systems.raft.identity import Identity, IdentityRefused, choose_identity
from faultlab.systems.raft.kv.command_validation import required_log_version
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.node.forwarding import REQUEST_CHANNEL
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.rules import Rule
from faultlab.systems.raft.settings import make_core_config
from faultlab.systems.raft.simulation.checks.instrumentation import (
    STATE_STRIDE,
    InstrumentedRaft,
    InstrumentedStorage,
    SimEventReporter,
)
from faultlab.systems.raft.simulation.checks.marks import MARKS
from faultlab.systems.raft.simulation.checks.observer import Observer, ProcessView
from faultlab.systems.raft.simulation.checks.safety import SafetyChecker
from faultlab.systems.raft.storage.errors import StorageError
from faultlab.systems.raft.storage.log_writer import StorageSettings
from faultlab.systems.raft.storage.store import Storage

from .options import Options
from .process import Process

CLUSTER = "simulated"
DATA_DIR = Path("/data")


class RaftSimulation(Simulation[RaftNode]):
    """A simulated Raft cluster: its machines, network and invariant checks."""

    def __init__(
        self,
        streams: RandomStreams,
        options: Options,
        break_rule: Rule | None = None,
        trace: Trace | None = None,
        *,
        keep_events: bool = False,
    ) -> None:
        """With `keep_events`, members keep the events that `/events` would show, which costs time."""
        super().__init__(
            streams,
            options.machines,
            options.network,
            MARKS,
            trace,
            tick_ns=options.tick_ns,
            max_ticks=options.heartbeat_ticks,
            drift=options.drift,
            disk_ns=options.disk.latency_ns,
        )
        self.options = options
        self.break_rule = break_rule
        self.keep_events = keep_events
        self.safety = SafetyChecker(self.report_violation)
        self.observer = Observer(self.safety, self.marks, self.recorder)
        self.new_cluster = True
        """Whether the cluster is still bootstrapping, so that an empty disk does not mean lost data."""
        self.ids: dict[str, str] = {}
        """The id in the settings of each member that joined later, by machine name."""
        self.on_lost_data: Callable[[str, str], object] = _ignore
        """Called with machine and id when a member must not come back under its id."""

    # Members.

    def start(self, name: str) -> bool:
        """Starts a process on the machine unless it has one; returns whether one is running.

        A wiped or damaged data directory prevents the start and is reported as lost data. A disk error only
        prevents the start.
        """
        machine = self.machines[name]
        if machine.process is not None:
            return True
        config = self._make_config()
        try:
            identity = choose_identity(machine.files, config, name)
        except IdentityRefused:
            self.marks.reach("wiped member refused")
            self._on_data_lost(name, self.ids.get(name, name))
            return False
        process = Process(machine, identity.id, self.options.turn_ns)
        try:
            view = self._assemble(process, config, identity)
        except StorageError as error:
            machine.files.release_locks()
            if not isinstance(error.__cause__, OSError):
                self.marks.reach("damaged log refused")
                self._on_data_lost(name, identity.id)
            return False
        except OSError as error:
            machine.files.release_locks()
            self.recorder.record("disk", name, text=str(error))
            return False
        self.register_process(process)
        self.recorder.record(
            "started", name, process.id, number=process.life, term=process.node.core.term, index=view.log.last
        )
        self.observer.on_started(view)
        self.start_ticks(process)
        return True

    def _assemble(self, process: Process, config: RaftConfig, identity: Identity) -> ProcessView:
        """Builds the member as a real process does, on the machine's disk and clocks, with instrumentation.

        Raises StorageError or OSError if the disk is unusable.
        """
        machine = process.machine
        options = self.options
        is_older = options.rollout and process.life == 1 and machine.name in options.names[::2]
        process.log_version = 1 if is_older else LOG_VERSION
        rng = self.streams.stream(f"member/{machine.name}/{process.life}")
        core, store, storage, recovered = assemble(
            config,
            identity,
            machine.files,
            rng,
            machine.clock,
            core_settings=_make_core_settings(config, options, process.id, process.log_version),
            log_settings=StorageSettings(options.disk.segment_bytes, 0),
            make_core=InstrumentedRaft,
            make_uuid=lambda: f"{rng.getrandbits(128):032x}",
        )
        assert isinstance(core, InstrumentedRaft)
        if recovered.snapshot.index:
            self.marks.reach("restarted from a snapshot")
        if recovered.truncated_bytes:
            self.marks.reach("restarted with a torn tail")
        log = self.safety.check_started(process.id, recovered)
        view = ProcessView(process, log, core.configuration)
        core.observer = self.observer
        core.view = view
        reporter = SimEventReporter(
            machine.name, machine.clock, options.tick_ns / 1e9, f"{machine.name}/{process.life}"
        )
        reporter.observer = self.observer
        reporter.view = view
        reporter.keeps_events = self.keep_events
        reporter.stride = STATE_STRIDE
        process.watch = reporter
        process.uuid = recovered.uuid
        process.peer_uuids = dict(recovered.known_peers)
        instrumented_storage = cast(
            "Storage", InstrumentedStorage(storage, partial(self.observer.on_synced, view))
        )
        process.node = RaftNode(
            config,
            process.id,
            core,
            store,
            Host(process, machine.clock, instrumented_storage, process.disk, process.peers),
            reporter,
            lambda error: self.on_process_error(process, error),
        )
        return view

    def on_process_ended(self, name: str) -> None:
        """Notifies the observer that a process has ended."""
        self.observer.on_ended(name)

    def _make_config(self) -> RaftConfig:
        """Returns the configuration with which a process starts now, which is the same for every machine.

        A new cluster lists only its first members, and an existing one also the spares.
        """
        options = self.options
        members = options.machines if not self.new_cluster else options.names
        return RaftConfig(
            **options.get_settings(),
            cluster=CLUSTER,
            members=tuple(PeerAddress(other, other, id=self.ids.get(other)) for other in members),
            data_dir=str(DATA_DIR),
            initial_state="new" if self.new_cluster else "existing",
            election_timeout_ms=max(1, options.election_ns // MS),
            heartbeat_interval_ms=max(1, options.tick_ns * options.heartbeat_ticks // MS),
            break_rule=self.break_rule,
        )

    def find_leader(self) -> Process | None:
        """Returns the process with the highest term among those that believe they lead, or None."""
        leaders = [process for process in self.list_processes() if process.node.core.role == "leader"]
        return max(leaders, key=lambda process: process.node.core.term, default=None)

    def submit(self, name: str, kind: Kind, command: bytes, slot: Slot) -> bool:
        """Delivers a client's prepared command to a machine; returns False if it has no process.

        A process whose version is too old for the command replies BUSY.
        """
        process = self.machines[name].process
        if process is None:
            return False
        if process.log_version < LOG_VERSION and required_log_version(command) > process.log_version:
            slot.resolve("-BUSY this command is unknown to an older version; nothing happened", None, None)
            return True
        process.enter(process.node.submit, kind, command, slot)
        return True

    def on_client_mark(self, what: str) -> None:
        """Records a coverage mark that a client reached."""
        self.marks.reach(what)

    def report_violation(self, member: str, violation: str) -> None:
        """Records an invariant violation and stops the run."""
        self.observer.report_violation(member, violation)
        self.loop.stopped = True

    # Callbacks for machines and their connections.

    def get_machine(self, member_id: str) -> Machine[RaftNode]:
        """Returns the machine that a member runs on."""
        return self.machines[name_of(member_id)]

    def on_request_sent(self, channel: int) -> None:
        """Records the coverage mark for forwarded requests."""
        if channel == REQUEST_CHANNEL:
            self.marks.reach("request forwarded")

    def admits(self, changed: Process) -> bool:
        """Returns False for a process whose id was known with other data, and schedules its end.

        If the deliberate bug reviveEmpty is on, reports the revival to the safety checker and returns True.
        """
        # As in raft/member.py, the deliberate bug reviveEmpty switches the whole guard off.
        if self.break_rule != "reviveEmpty":
            self.loop.after(1, self.refused_by_peer, changed)
            return False
        self.safety.report_revived(changed.id)
        return True

    def refused_by_peer(self, process: Process) -> None:
        """Ends a process that a peer knows with different data, and reports its data as lost.

        Does nothing if the process has ended.
        """
        if not process.ended:
            self.marks.reach("wiped member refused")
            self.end_process(process.machine.name, power=False, reason="refused by a peer: its data was lost")
            self._on_data_lost(process.machine.name, process.id)

    def on_process_error(self, process: Process, error: BaseException) -> None:
        """Ends a process that raised.

        A disk error counts as a disk failure, a storage error as lost data, and anything else as a violation.
        """
        if process.ended:
            return
        name = process.machine.name
        if isinstance(error, OSError):
            self.on_disk_failure(process, error)
            return
        if isinstance(error, StorageError):
            self.end_process(name, power=False, reason=str(error))
            self._on_data_lost(name, process.id)
            return
        description = f"{type(error).__name__}: {error}" if isinstance(error, RaftError) else repr(error)
        self.end_process(name, power=False, reason=description)
        self.report_violation(process.id, f"member broken: {description}")
        self.observer.error = self.observer.error or error

    def _on_data_lost(self, name: str, member_id: str) -> None:
        """Tells the observer, the trace and `on_lost_data` that a member lost its acknowledged state."""
        self.observer.lost[name] = None
        self.recorder.record("stopped", name, member_id, text="its acknowledged state is lost")
        self.on_lost_data(name, member_id)


def _make_core_settings(config: RaftConfig, options: Options, member_id: str, log_version: int) -> CoreConfig:
    """Returns a real member's core settings, with the run's tick length and limits small enough to reach."""
    return msgspec.structs.replace(
        make_core_config(config, member_id),
        election_ticks=options.election_ticks,
        heartbeat_ticks=options.heartbeat_ticks,
        tick_ns=options.tick_ns,
        max_inflight_messages=options.max_inflight_messages,
        max_inflight_bytes=options.max_inflight_messages * options.max_entries_bytes_per_message,
        snapshot_chunk_bytes=options.snapshot_chunk_bytes,
        max_entries_bytes_per_message=options.max_entries_bytes_per_message,
        max_committed_per_ready=options.max_committed_per_ready,
        log_version=log_version,
    )


def _ignore(*_: str) -> None:
    """Does nothing. Serves as the default callback until a supervisor is attached."""
