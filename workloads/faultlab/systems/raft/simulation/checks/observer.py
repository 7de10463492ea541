"""Feeds the processes' actions into the invariant checks, the coverage marks and the trace."""

import msgspec

from faultlab.sim.marks import Marks
from faultlab.sim.trace import Recorder
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.core.messages import (
    Entry,
    EntryKind,
    HardState,
    InstallSnapshot,
    Message,
    SnapshotMeta,
    SnapshotResponse,
    VoteRequest,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import CoreEvent, Ready
from faultlab.systems.raft.kv.command_validation import required_log_version
from faultlab.systems.raft.kv.commands import Op
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.simulation.checks.safety import WINDOW, Safety, ShadowLog
from faultlab.systems.raft.simulation.process import Process

_decode = msgspec.msgpack.Decoder(list).decode
_CONFIGURATION = int(EntryKind.CONFIGURATION)
_REQ = int(Op.REQ)
_TICK = int(Op.TICK)
_STAMPED = (_REQ, int(Op.SESSION_OPEN), int(Op.SESSION_CLOSE), int(Op.EXEC), _TICK)
"""The ops whose last argument is the wall clock of the leader that proposed them."""


class ProcessView:
    """The last observed state of one process."""

    __slots__ = (
        "before",
        "chunk_from",
        "commit",
        "commit_when_elected",
        "configuration",
        "configuration_index",
        "log",
        "process",
        "role",
        "term",
    )

    def __init__(self, process: Process, log: ShadowLog, configuration: Configuration) -> None:
        self.process = process
        self.log = log
        self.role = "follower"
        self.term = 0
        self.commit = 0
        self.commit_when_elected = 0
        self.configuration = configuration
        self.before = configuration
        """The previous configuration, which a commit in the same Ready may have used."""
        self.configuration_index = 0
        self.chunk_from: tuple[str, int] | None = None
        """The sender and the snapshot index of the latest chunk received."""


class Observer:
    """Observes all members, and reports violations."""

    def __init__(self, safety: Safety, marks: Marks, recorder: Recorder) -> None:
        self._safety = safety
        self._marks = marks
        self._recorder = recorder
        self.seen: dict[str, ProcessView] = {}
        """The view of the running process on each machine."""
        self.applied = 0
        """The highest index that any member has applied."""
        self.configuration = Configuration()
        """The latest committed configuration."""
        self._configuration_at = -1
        self.lost: dict[str, None] = {}
        """Names of members that have lost data."""
        self._campaigns: dict[int, dict[str, None]] = {}
        self._won: dict[int, str] = {}
        self._handed: dict[str, None] = {}
        """The members that a leader is transferring its leadership to."""
        self._requests: dict[tuple[int, int], int] = {}
        """For each (session, request number), the term in which the request was first committed."""
        self._log_time_ms = 0
        self.violation: str | None = None
        self.error: BaseException | None = None
        """The exception that broke a member, if one did."""

    def violated(self, member: str, message: str) -> None:
        """Records a violated invariant. The first violation is the run's result."""
        self._recorder.record("violation", member, text=message)
        if self.violation is None:
            self.violation = message

    def started(self, seen: ProcessView) -> None:
        """Records the start of a process."""
        self.seen[seen.process.machine.name] = seen

    def ended(self, machine: str) -> None:
        """Records that the process on a machine has ended."""
        view = self.seen.pop(machine, None)
        if view is not None and view.role == "leader" and view.configuration.joint:
            self._marks.reach("leader lost in joint consensus")

    # Callbacks from the instrumented core.

    def received(self, seen: ProcessView, core: Raft, message: Message) -> None:
        """Checks an incoming message for coverage marks."""
        if type(message) is VoteRequest:
            if message.pre_vote and core.leader is not None and message.term > core.term:
                self._marks.reach("pre-vote ignored beside a live leader")
            log = seen.log
            if (message.last_term, message.last_index) < (log.term(log.last) or 0, log.last):
                self._marks.reach("candidate with a stale log")
        elif type(message) is InstallSnapshot:
            source = (message.sender, message.meta.index)
            if message.offset and seen.chunk_from != source:
                self._marks.reach("snapshot chunk resumed")
            seen.chunk_from = source
        elif type(message) is SnapshotResponse and message.rejected:
            self._marks.reach("snapshot chunk rejected")

    def ready(self, seen: ProcessView, core: Raft, ready: Ready) -> None:
        """Checks a Ready on its way to the host."""
        member = seen.process.id
        if ready.snapshot is not None:
            if seen.log.last > ready.snapshot.index:
                self._marks.reach("snapshot replaced a longer log")
            last = ready.snapshot.index if ready.entries else core.last_index
            self._safety.installed(member, ready.snapshot, last, seen.log)
        if ready.entries:
            if ready.entries[0].index <= seen.log.last:
                self._marks.reach("conflicting entries replaced")
            self._safety.written(member, ready.entries, seen.log)
        for event in ready.events:
            self._event(seen, core, event)
        if ready.lost_reads:
            self._marks.reach("read lost with the leadership")
        if ready.read_states:
            self._reads(core)
        commit = core.commit
        if commit != seen.commit:
            self._committed(seen, core, commit)
        if ready.committed:
            self._safety.applied(member, ready.committed)
            if seen.process.log_version < LOG_VERSION:
                self._check_log_version(member, seen.process.log_version, ready.committed)
            if ready.committed[-1].index > self.applied:
                self._first_applied(ready.committed)

    def synced(
        self, seen: ProcessView, entries: list[Entry], state: HardState | None, installed: SnapshotMeta | None
    ) -> None:
        """Records a batch that a member has synced."""
        self._safety.synced(seen.process.id, entries, state, installed)

    def snapshot_taken(self, seen: ProcessView, index: int) -> None:
        """Records a member's durable snapshot, and drops old history to bound the memory."""
        self._recorder.record("snapshot", seen.process.machine.name, index=index)
        self._marks.reach("snapshot taken")
        self._safety.compact(seen.process.id, index, seen.log)
        if len(self._requests) > WINDOW:
            self._requests = dict(list(self._requests.items())[-WINDOW:])

    def state(self, seen: ProcessView, store: KeyValueStore) -> None:
        """Checks that the member's state equals that of every other member at the same index."""
        self._safety.state(seen.process.id, store.applied_index, store.fingerprint())

    # Checks and marks.

    def _committed(self, seen: ProcessView, core: Raft, commit: int) -> None:
        """Checks a member's new commit index, and tracks the latest committed configuration."""
        machine = seen.process.machine
        previous_commit = self._safety.commit
        self._recorder.record("commit", machine.name, index=commit)
        leads = core.role == "leader" and commit > seen.commit_when_elected
        configurations = (seen.before, core.configuration) if leads else ()
        self._safety.committed(seen.process.id, commit, core.term, seen.log, configurations)
        seen.commit = commit
        if (
            core.role == "leader"
            and commit > previous_commit
            and seen.log.term(previous_commit + 1) not in (None, core.term)
        ):
            self._marks.reach("entry of an earlier term committed")
        if seen.configuration_index <= commit and seen.configuration_index > self._configuration_at:
            self._configuration_at = seen.configuration_index
            self.configuration = seen.configuration
        seen.before = seen.configuration

    def _check_log_version(self, member: str, log_version: int, entries: list[Entry]) -> None:
        """Reports a violation if an older member must apply an unknown command, which would crash it."""
        for entry in entries:
            if (
                entry.data
                and entry.kind == EntryKind.COMMAND
                and required_log_version(entry.data) > log_version
            ):
                self.violated(member, f"rollout: {member} cannot apply entry {entry.index}: it is too old")

    def _first_applied(self, entries: list[Entry]) -> None:
        """Records the coverage marks of entries that no member has applied before."""
        for entry in entries:
            if entry.index <= self.applied or not entry.data or entry.kind == _CONFIGURATION:
                continue
            op, *args = _decode(entry.data)
            if op == _REQ:
                first_term = self._requests.setdefault((args[0], args[1]), entry.term)
                if first_term != entry.term:
                    self._marks.reach("session retried across terms")
            if op == _TICK:
                self._marks.reach("key expired")
            if op in _STAMPED:
                if args[-1] < self._log_time_ms:
                    self._marks.reach("wall clock behind log time")
                self._log_time_ms = max(self._log_time_ms, args[-1])
        self.applied = entries[-1].index

    def _reads(self, core: Raft) -> None:
        if core.role != "leader":
            self._marks.reach("follower read served")
        elif core.lease_valid():
            self._marks.reach("lease read served")

    def _event(self, seen: ProcessView, core: Raft, event: CoreEvent) -> None:
        match event.type:
            case "RoleChanged":
                self._role(seen, core, event)
            case "LeaderElected":
                seen.commit_when_elected = core.commit
                self._elected(seen, event)
            case "LeaderLost":
                if event.leader == seen.process.id:
                    self._marks.reach("leader stepped down without a majority")
            case "ElectionStarted":
                if event.detail != "preVote":
                    self._campaign(seen, event.term)
            case "ConfigurationChanged":
                self._configured(seen, event)
            case "SnapshotInstalled":
                self._recorder.record("installed", seen.process.machine.name, index=event.index or 0)
                self._marks.reach("snapshot installed")
                if core.configuration.joint or self.configuration.joint:
                    self._marks.reach("snapshot installed during joint consensus")
            case "LeadershipTransfer":
                self._transfer(event)
            case "InvariantViolated":
                self.violated(seen.process.id, event.detail or "an invariant")

    def _role(self, seen: ProcessView, core: Raft, event: CoreEvent) -> None:
        role = event.role or "follower"
        if seen.role == "leader":
            if seen.log.last > core.commit:
                self._marks.reach("leader deposed with uncommitted entries")
            if seen.configuration.joint:
                self._marks.reach("leader lost in joint consensus")
            if seen.process.id not in seen.configuration.members:
                self._marks.reach("removed leader stepped down")
        seen.role = role
        seen.term = event.term
        self._recorder.record(
            "role", seen.process.machine.name, core.leader or "", term=event.term, text=role
        )

    def _elected(self, seen: ProcessView, event: CoreEvent) -> None:
        member = seen.process.id
        for other in self.seen.values():
            if other is not seen and other.role == "leader" and other.term < event.term:
                self._marks.reach("two leaders in different terms")
        self._won[event.term] = member
        if member in self._handed:
            self._marks.reach("transfer completed")
        self._handed.clear()
        self._safety.elected(member, event.term, seen.log)

    def _campaign(self, seen: ProcessView, term: int) -> None:
        previous_candidates = self._campaigns.get(term - 1)
        if previous_candidates is not None and len(previous_candidates) > 1 and term - 1 not in self._won:
            self._marks.reach("vote split")
        self._campaigns.setdefault(term, {})[seen.process.id] = None

    def _configured(self, seen: ProcessView, event: CoreEvent) -> None:
        old, new = seen.configuration, event.configuration
        assert new is not None
        seen.before, seen.configuration = old, new
        index = event.index or 0
        if index < seen.configuration_index:
            self._marks.reach("configuration taken back")
        seen.configuration_index = index
        self._recorder.record("configuration", seen.process.machine.name, index=index, text=new.describe())
        if any(member not in old.learners for member in new.learners):
            self._marks.reach("learner added")
        if seen.role == "leader":
            self._leader_configured(old, new)

    def _leader_configured(self, old: Configuration, new: Configuration) -> None:
        """Marks the steps of a membership change that a leader has taken."""
        promoted = [member for member in old.learners if member in new.voters]
        if promoted:
            self._marks.reach("learner promoted")
        if any(name_of(member) in self.lost for member in promoted):
            self._marks.reach("member replaced")
        if new.joint and not old.joint:
            self._marks.reach("joint consensus entered")
        if old.joint and not new.joint:
            self._marks.reach("joint consensus left")
        if len(old.outgoing) == 1 and len(new.voters) > 1 and not new.joint:
            self._marks.reach("single member grown")

    def _transfer(self, event: CoreEvent) -> None:
        if event.detail == "given up":
            self._marks.reach("transfer given up")
        elif event.leader is not None:
            self._handed[event.leader] = None
