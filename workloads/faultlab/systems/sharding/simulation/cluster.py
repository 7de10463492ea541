"""A sharded store in virtual time: the real `ShardNode` on simulated machines."""

from pathlib import Path
from typing import Any, cast

import msgspec

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.contract.sharding import Mitigation, NodeSettings, Partitioning, ShardsConfig, StoreSettings
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hardware.machine import Process
from faultlab.sim.loop import MS
from faultlab.sim.simulation import Simulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.settings import TICKS_PER_HEARTBEAT
from faultlab.systems.raft.storage.directories import SNAPSHOTS, list_if_exists
from faultlab.systems.raft.storage.errors import StorageError
from faultlab.systems.sharding.groups.shared_log import SharedLog, SharedLogSettings, open_shared_log
from faultlab.systems.sharding.node import NodeHost, ShardNode
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, GroupId
from faultlab.systems.sharding.replacement import disks
from faultlab.systems.sharding.router.keys import first_key
from faultlab.systems.sharding.store.mover import Pace

from .instrumentation import InstrumentedLog, SimNode, TraceEmitter
from .marks import MARKS
from .observer import Observer
from .options import Options

CLUSTER = "simulated"
DATA_DIR = Path("/data")
_RESTART_DELAY_NS = 100 * MS
"""The delay before a node that exited by itself is restarted."""


class ShardsSimulation(Simulation[ShardNode]):
    """A simulated sharded store: its machines, network and invariant checks."""

    def __init__(
        self, streams: RandomStreams, options: Options, rule: str | None, trace: Trace | None
    ) -> None:
        super().__init__(
            streams,
            options.names,
            options.network,
            MARKS,
            trace,
            tick_ns=options.heartbeat_ms * MS // TICKS_PER_HEARTBEAT,
            max_ticks=TICKS_PER_HEARTBEAT,
            drift=options.drift,
            disk_ns=options.disk_ns,
        )
        self.options = options
        self.violation: str | None = None
        self.observer = Observer(self.report_violation, self.marks, self.recorder)
        nodes = tuple(NodeSettings(PeerAddress(name, name)) for name in options.names)
        mitigation = Mitigation("act" if options.mitigations else "off", stale_reads_ms=options.lease_ms)
        self.config = ShardsConfig(
            cluster=CLUSTER,
            settings=StoreSettings(nodes, mitigation),
            directory=options.names[: options.directory],
            partitioning=Partitioning(type=options.partitioning),
            shards=options.shards,
            replicas=options.replicas,
            election_timeout_ms=options.election_ms,
            heartbeat_interval_ms=options.heartbeat_ms,
            data_dir=str(DATA_DIR),
            break_rule=rule,
        )
        self.on_ended = lambda name: self.loop.after(_RESTART_DELAY_NS, self._restart, name)

    def start(self, name: str) -> bool:
        """Starts a process on the machine unless it has one; returns whether one is running.

        A disk error only prevents the start; stored data that cannot be read is also a durability violation.
        """
        machine = self.machines[name]
        options = self.options
        if machine.process is not None:
            return True
        process: Process[ShardNode] = Process(machine, name, 0)
        rng = self.streams.stream(f"member/{name}/{process.life}")
        settings = SharedLogSettings(options.segment_bytes, options.node_snapshot_bytes)
        directory = disks.find_current_directory(machine.files, DATA_DIR, name)
        if list_if_exists(machine.files, DATA_DIR / directory / SNAPSHOTS):
            self.marks.reach("node's snapshot read back")
        emitter = TraceEmitter(name, machine.clock, f"{name}/{process.life}", self.recorder)
        try:
            log = open_shared_log(
                machine.files,
                DATA_DIR,
                CLUSTER,
                directory,
                process,
                process.disk,
                settings,
                lambda: disks.make_disk_uuid(directory, f"{rng.getrandbits(128):032x}"),
            )
            host = NodeHost(
                cast("SharedLog", InstrumentedLog(log, name, self.observer)),
                process,
                machine.clock,
                process.disk,
                process.peers,
                rng,
                core_settings=self._adjust_core_settings,
                group_settings=self._adjust_group_settings,
                pace=Pace(
                    options.copy_bytes_per_s,
                    part_keys=options.part_keys,
                    few_changes=options.few_changes,
                    chunk_bytes=options.move_chunk_bytes,
                ),
                on_superseded=lambda: self.report_violation(
                    name, f"durability: the only disk of {name} was retired"
                ),
            )
            process.uuid = log.uuid
            process.peer_uuids = dict(log.known_peers)
            process.watch = emitter
            process.node = SimNode(
                self.config,
                name,
                host,
                emitter,
                lambda error: self.on_process_error(process, error),
                self.observer,
            )
        except (OSError, StorageError) as error:
            process.ended = True
            process.disk.end(power=False)
            machine.files.release_locks()
            if isinstance(error, OSError) or isinstance(error.__cause__, OSError):
                self.recorder.record("disk", name, text=str(error))
            else:
                self.report_violation(name, f"durability: {name} cannot read its stored data: {error}")
            return False
        self.register_process(process)
        self.recorder.record("started", name, name, number=process.life, text=f"{len(log.groups)} groups")
        self.start_ticks(process)
        return True

    def submit(self, name: str, kind: Kind, command: bytes, slot: Slot) -> bool:
        """Delivers a client's prepared command to a machine; returns False if it has no process."""
        process = self.machines[name].process
        if process is None:
            return False
        process.enter(process.node.submit, kind, command, first_key(command), _ClientSlot(slot))
        return True

    def find_leader(self) -> Process[ShardNode] | None:
        """Returns the leader of the directory group."""
        return self.leader_of(DIRECTORY)

    def leader_of(self, group: GroupId) -> Process[ShardNode] | None:
        """Returns the process with the highest term among those that believe they lead the group, or None."""
        leaders = [
            (member.node.core.term, process)
            for process in self.list_processes()
            if (member := process.node.groups.get(group)) is not None and member.is_leader
        ]
        return max(leaders, key=lambda pair: pair[0], default=(0, None))[1]

    def report_violation(self, member: str, violation: str) -> None:
        """Records an invariant violation and stops the run."""
        self.recorder.record("violation", member, text=violation)
        self.violation = self.violation or violation
        self.loop.stopped = True

    def on_client_mark(self, what: str) -> None:
        """Ignores client marks; observer.py records the relevant ones."""

    def admits(self, changed: Process[Any]) -> bool:
        """Admits a process with changed data only if it is a replacement."""
        return disks.is_replacement(changed.uuid)

    def wipe(self, name: str) -> None:
        """Empties a stopped node's disk, and begins its replacement as if a peer had refused it once."""
        machine = self.machines[name]
        machine.files.wipe()
        machine.repair()
        disks.begin_replacement(machine.files, DATA_DIR, name)
        self.observer.on_wiped(name)

    def _restart(self, name: str) -> None:
        """Starts a node unless a fault keeps its machine down; a failed start is retried after a delay."""
        if not self.machines[name].down_reasons and not self.start(name):
            self.on_ended(name)

    def _adjust_core_settings(self, config: CoreConfig) -> CoreConfig:
        """Returns the core's settings with this run's size of snapshot chunks."""
        return msgspec.structs.replace(config, snapshot_chunk_bytes=self.options.chunk_bytes)

    def _adjust_group_settings(self, config: RaftConfig) -> RaftConfig:
        """Returns a group's settings with this run's log size at which a snapshot is taken."""
        return msgspec.structs.replace(config, snapshot_log_bytes=self.options.group_snapshot_bytes)


class _ClientSlot:
    """Maps a refusal to an error code that clients know as definite."""

    def __init__(self, slot: Slot) -> None:
        self._slot = slot

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes the reply on, turning -TRYAGAIN into -BUSY."""
        if isinstance(result, str) and result.startswith("-TRYAGAIN "):
            result = result.replace("-TRYAGAIN", "-BUSY", 1)
        self._slot.resolve(result, member, term)
