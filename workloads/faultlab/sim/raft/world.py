"""A Raft cluster in virtual time, before anything goes wrong.

The members are the real thing: `RaftNode` on the real core, state machine and storage. What is simulated is
what lies under them: time, the network, the disk. Faults come from faults.py, and care for members that ended
from supervisor.py.
"""

from collections.abc import Callable
from pathlib import Path

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.raft.core.configuration import name_of
from faultlab.raft.errors import RaftError
from faultlab.raft.identity import IdentityRefused, choose_identity
from faultlab.raft.kv.command_validation import needed_language
from faultlab.raft.kv.data.table import LANGUAGE
from faultlab.raft.node.forwarding import REQUEST_CHANNEL
from faultlab.raft.node.raft_node import RaftNode
from faultlab.raft.rules import Rule
from faultlab.raft.storage.errors import StorageError
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hardware.machine import Machine
from faultlab.sim.raft.checks.marks import MARKS
from faultlab.sim.raft.checks.observer import Observer
from faultlab.sim.raft.checks.safety import Safety

from ..loop import MS
from ..streams import Streams
from ..trace import Trace
from ..world import World
from .hosting import host
from .options import Options
from .process import Process

CLUSTER = "simulated"
DATA_DIR = Path("/data")


class SimWorld(World[RaftNode]):
    """One cluster and everything around it."""

    def __init__(
        self,
        streams: Streams,
        options: Options,
        break_rule: Rule | None = None,
        trace: Trace | None = None,
        *,
        keep_events: bool = False,
    ) -> None:
        """`keep_events`: members keep the events that `/events` would show, which costs time."""
        super().__init__(
            streams,
            options.machines,
            options.network,
            MARKS,
            trace,
            tick_ns=options.tick_ns,
            most_ticks=options.heartbeat_ticks,
            drift=options.drift,
            disk_ns=options.disk.latency_ns,
        )
        self.options = options
        self.break_rule = break_rule
        self.keep_events = keep_events
        self.safety = Safety(self.violated)
        self.observer = Observer(self.safety, self.marks, self.recorder)
        self.new_cluster = True
        """Whether an empty disk is that of a cluster's first start."""
        self.ids: dict[str, str] = {}
        """The id that a member's settings name, of those that joined later."""
        self.on_lost_data: Callable[[str, str], object] = _nobody_cares
        """Called with machine and id when a member must not come back under its id."""

    # Members.

    def start(self, name: str) -> bool:
        """A process on that machine, unless there is one; whether one runs then."""
        machine = self.machines[name]
        if machine.process is not None:
            return True
        config = self.config_of(name)
        try:
            identity = choose_identity(machine.files, config, name)
        except IdentityRefused:
            self.marks.reach("wiped member refused")
            self._lost(name, self.ids.get(name, name))
            return False
        process = Process(machine, identity.id, self.options.turn_ns)
        try:
            seen = host(self, process, config, identity)
        except StorageError as error:
            machine.files.release_locks()
            if not isinstance(error.__cause__, OSError):
                self.marks.reach("damaged log refused")
                self._lost(name, identity.id)
            return False
        except OSError as error:
            machine.files.release_locks()
            self.recorder.note("disk", name, text=str(error))
            return False
        self.begin(process)
        self.recorder.note(
            "started", name, process.id, number=process.life, term=process.node.core.term, index=seen.log.last
        )
        self.observer.started(seen)
        self.begin_ticks(process)
        return True

    def ended(self, name: str) -> None:
        """As World.ended."""
        self.observer.ended(name)

    def config_of(self, name: str) -> RaftConfig:
        """The settings that a process on that machine is started with."""
        del name
        options = self.options
        members = options.machines if not self.new_cluster else options.names
        return RaftConfig(
            cluster=CLUSTER,
            members=tuple(PeerAddress(other, other, id=self.ids.get(other)) for other in members),
            data_dir=str(DATA_DIR),
            initial_state="new" if self.new_cluster else "existing",
            election_timeout_ms=max(1, options.election_ns // MS),
            heartbeat_interval_ms=max(1, options.tick_ns * options.heartbeat_ticks // MS),
            reads=options.reads,
            on_follower="forward" if options.forward else "redirect",
            pre_vote=options.pre_vote,
            check_quorum=options.check_quorum,
            max_clock_drift_percent=options.max_clock_drift_percent,
            priorities=options.priorities,
            snapshot_log_bytes=options.snapshot_log_bytes,
            max_uncommitted_bytes=options.max_uncommitted_bytes,
            break_rule=self.break_rule,
        )

    def leader(self) -> Process | None:
        """The process that leads the latest term, of those that think that they lead."""
        leaders = [process for process in self.processes() if process.node.core.role == "leader"]
        return max(leaders, key=lambda process: process.node.core.term, default=None)

    def submit(self, name: str, kind: Kind, command: bytes, slot: Slot) -> bool:
        """A client's prepared command reaches a machine; False if nobody listens there."""
        process = self.machines[name].process
        if process is None:
            return False
        if process.language < LANGUAGE and needed_language(command) > process.language:
            slot.resolve("-BUSY this command is unknown to an older version; nothing happened", None, None)
            return True
        process.enter(process.node.submit, kind, command, slot)
        return True

    def client_saw(self, what: str) -> None:
        """As clients.Watcher."""
        self.marks.reach(what)

    def violated(self, member: str, what: str) -> None:
        """As World.violated, and clients.Watcher."""
        self.observer.violated(member, what)
        self.loop.stopped = True

    # What machines and their connections call.

    def machine_of(self, member_id: str) -> Machine[RaftNode]:
        """As World.machine_of."""
        return self.machines[name_of(member_id)]

    def request_sent(self, channel: int) -> None:
        """As World.request_sent."""
        if channel == REQUEST_CHANNEL:
            self.marks.reach("request forwarded")

    def admits(self, changed: Process) -> bool:
        """As World.admits."""
        # As raft/member.py: reviveEmpty switches the whole guard off.
        if self.break_rule != "reviveEmpty":
            self.loop.after(1, self.refused_by_peer, changed)
            return False
        self.safety.revived(changed.id)
        return True

    def refused_by_peer(self, process: Process) -> None:
        """Another member knows this one's id under other data."""
        if not process.ended:
            self.marks.reach("wiped member refused")
            self.end(process.machine.name, power=False, why="refused by a peer: its data was lost")
            self._lost(process.machine.name, process.id)

    def broke(self, process: Process, error: BaseException) -> None:
        """As World.broke."""
        if process.ended:
            return
        name = process.machine.name
        if isinstance(error, OSError):
            self.disk_failed(process, error)
            return
        if isinstance(error, StorageError):
            self.end(name, power=False, why=str(error))
            self._lost(name, process.id)
            return
        what = f"{type(error).__name__}: {error}" if isinstance(error, RaftError) else repr(error)
        self.end(name, power=False, why=what)
        self.violated(process.id, f"member broken: {what}")
        self.observer.error = self.observer.error or error

    def _lost(self, name: str, member_id: str) -> None:
        self.observer.lost[name] = None
        self.recorder.note("stopped", name, member_id, text="what it had promised is lost")
        self.on_lost_data(name, member_id)


def _nobody_cares(*_: str) -> None:
    """Until somebody looks after the members."""
