"""Feeds the processes' actions into the invariant checks, the coverage marks and the trace."""

import msgspec

from faultlab.sim.marks import Marks
from faultlab.sim.trace import TraceRecorder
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
from faultlab.systems.raft.simulation.checks.safety import WINDOW, SafetyChecker, ShadowLog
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
        "commit",
        "commit_when_elected",
        "configuration",
        "configuration_index",
        "last_chunk_source",
        "log",
        "previous_configuration",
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
        self.previous_configuration = configuration
        """The previous configuration, which a commit in the same Ready may have used."""
        self.configuration_index = 0
        self.last_chunk_source: tuple[str, int] | None = None
        """The sender and the snapshot index of the latest chunk received."""


class Observer:
    """Observes all members, and reports violations."""

    def __init__(self, safety: SafetyChecker, marks: Marks, recorder: TraceRecorder) -> None:
        self._safety = safety
        self._marks = marks
        self._recorder = recorder
        self.views: dict[str, ProcessView] = {}
        """The view of the running process on each machine."""
        self.applied = 0
        """The highest index that any member has applied."""
        self.configuration = Configuration()
        """The latest committed configuration."""
        self._configuration_index = -1
        self.lost: dict[str, None] = {}
        """Names of members that have lost data."""
        self._campaigns: dict[int, dict[str, None]] = {}
        self._winners: dict[int, str] = {}
        self._transfer_targets: dict[str, None] = {}
        """The members that a leader is transferring its leadership to."""
        self._requests: dict[tuple[int, int], int] = {}
        """For each (session, request number), the term in which the request was first committed."""
        self._log_time_ms = 0
        self.violation: str | None = None
        self.error: BaseException | None = None
        """The exception that broke a member, if one did."""

    def report_violation(self, member: str, message: str) -> None:
        """Records a violated invariant. The first violation is the run's result."""
        self._recorder.record("violation", member, text=message)
        if self.violation is None:
            self.violation = message

    def on_started(self, view: ProcessView) -> None:
        """Registers a new process's view under its machine's name."""
        self.views[view.process.machine.name] = view

    def on_ended(self, machine: str) -> None:
        """Forgets the view of a machine's ended process, and reaches a coverage mark if the process led in
        joint consensus.
        """
        view = self.views.pop(machine, None)
        if view is not None and view.role == "leader" and view.configuration.joint:
            self._marks.reach("leader lost in joint consensus")

    # Callbacks from the instrumented core.

    def on_message(self, view: ProcessView, core: Raft, message: Message) -> None:
        """Reaches the coverage marks of an incoming vote request, snapshot chunk or chunk rejection."""
        if type(message) is VoteRequest:
            if message.pre_vote and core.leader is not None and message.term > core.term:
                self._marks.reach("pre-vote ignored beside a live leader")
            log = view.log
            if (message.last_term, message.last_index) < (log.term(log.last) or 0, log.last):
                self._marks.reach("candidate with a stale log")
        elif type(message) is InstallSnapshot:
            source = (message.sender, message.meta.index)
            if message.offset and view.last_chunk_source != source:
                self._marks.reach("snapshot chunk resumed")
            view.last_chunk_source = source
        elif type(message) is SnapshotResponse and message.rejected:
            self._marks.reach("snapshot chunk rejected")

    def on_ready(self, view: ProcessView, core: Raft, ready: Ready) -> None:
        """Checks the safety of what a Ready installs, writes, commits and applies, on its way to the host.

        Also handles its events, and reaches coverage marks.
        """
        member = view.process.id
        if ready.snapshot is not None:
            if view.log.last > ready.snapshot.index:
                self._marks.reach("snapshot replaced a longer log")
            last = ready.snapshot.index if ready.entries else core.last_index
            self._safety.check_installed(member, ready.snapshot, last, view.log)
        if ready.entries:
            if ready.entries[0].index <= view.log.last:
                self._marks.reach("conflicting entries replaced")
            self._safety.check_written(member, ready.entries, view.log)
        for event in ready.events:
            self._on_event(view, core, event)
        if ready.lost_reads:
            self._marks.reach("read lost with the leadership")
        if ready.read_states:
            self._mark_reads(core)
        commit = core.commit
        if commit != view.commit:
            self._check_commit(view, core, commit)
        if ready.committed:
            self._safety.check_applied(member, ready.committed)
            if view.process.log_version < LOG_VERSION:
                self._check_log_version(member, view.process.log_version, ready.committed)
            if ready.committed[-1].index > self.applied:
                self._mark_new_entries(ready.committed)

    def on_synced(
        self, view: ProcessView, entries: list[Entry], state: HardState | None, installed: SnapshotMeta | None
    ) -> None:
        """Records a batch that a member has synced."""
        self._safety.record_synced(view.process.id, entries, state, installed)

    def on_snapshot_taken(self, view: ProcessView, index: int) -> None:
        """Records a member's durable snapshot, and drops old history to bound the memory."""
        self._recorder.record("snapshot", view.process.machine.name, index=index)
        self._marks.reach("snapshot taken")
        self._safety.compact(view.process.id, index, view.log)
        if len(self._requests) > WINDOW:
            self._requests = dict(list(self._requests.items())[-WINDOW:])

    def check_state(self, view: ProcessView, store: KeyValueStore) -> None:
        """Checks that the member's state equals that of every other member at the same index."""
        self._safety.check_state(view.process.id, store.applied_index, store.fingerprint())

    # Checks and marks.

    def _check_commit(self, view: ProcessView, core: Raft, commit: int) -> None:
        """Checks a member's new commit index, and tracks the latest committed configuration."""
        machine = view.process.machine
        previous_commit = self._safety.commit
        self._recorder.record("commit", machine.name, index=commit)
        leads = core.role == "leader" and commit > view.commit_when_elected
        configurations = (view.previous_configuration, core.configuration) if leads else ()
        self._safety.check_committed(view.process.id, commit, core.term, view.log, configurations)
        view.commit = commit
        if (
            core.role == "leader"
            and commit > previous_commit
            and view.log.term(previous_commit + 1) not in (None, core.term)
        ):
            self._marks.reach("entry of an earlier term committed")
        if view.configuration_index <= commit and view.configuration_index > self._configuration_index:
            self._configuration_index = view.configuration_index
            self.configuration = view.configuration
        view.previous_configuration = view.configuration

    def _check_log_version(self, member: str, log_version: int, entries: list[Entry]) -> None:
        """Reports a violation if a member must apply a command too new for it, which would crash it."""
        for entry in entries:
            if (
                entry.data
                and entry.kind == EntryKind.COMMAND
                and required_log_version(entry.data) > log_version
            ):
                self.report_violation(
                    member, f"rollout: {member} cannot apply entry {entry.index}: it is too old"
                )

    def _mark_new_entries(self, entries: list[Entry]) -> None:
        """Records the coverage marks of entries that no member has applied before, and advances `applied` to
        the last entry.
        """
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

    def _mark_reads(self, core: Raft) -> None:
        """Records the coverage mark for a read served by a follower or under a leader's lease."""
        if core.role != "leader":
            self._marks.reach("follower read served")
        elif core.has_valid_lease():
            self._marks.reach("lease read served")

    def _on_event(self, view: ProcessView, core: Raft, event: CoreEvent) -> None:
        """Turns a core event into coverage marks, trace records and safety checks, according to its type."""
        match event.type:
            case "RoleChanged":
                self._on_role_changed(view, core, event)
            case "LeaderElected":
                view.commit_when_elected = core.commit
                self._on_elected(view, event)
            case "LeaderLost":
                if event.leader == view.process.id:
                    self._marks.reach("leader stepped down without a majority")
            case "ElectionStarted":
                if event.detail != "preVote":
                    self._on_campaign(view, event.term)
            case "ConfigurationChanged":
                self._on_configuration_changed(view, event)
            case "SnapshotInstalled":
                self._recorder.record("installed", view.process.machine.name, index=event.index or 0)
                self._marks.reach("snapshot installed")
                if core.configuration.joint or self.configuration.joint:
                    self._marks.reach("snapshot installed during joint consensus")
            case "LeadershipTransfer":
                self._on_transfer(event)
            case "InvariantViolated":
                self.report_violation(view.process.id, event.detail or "an invariant")

    def _on_role_changed(self, view: ProcessView, core: Raft, event: CoreEvent) -> None:
        """Updates the view's role and term, traces the change, and marks how a leadership ended."""
        role = event.role or "follower"
        if view.role == "leader":
            if view.log.last > core.commit:
                self._marks.reach("leader deposed with uncommitted entries")
            if view.configuration.joint:
                self._marks.reach("leader lost in joint consensus")
            if view.process.id not in view.configuration.members:
                self._marks.reach("removed leader stepped down")
        view.role = role
        view.term = event.term
        self._recorder.record(
            "role", view.process.machine.name, core.leader or "", term=event.term, text=role
        )

    def _on_elected(self, view: ProcessView, event: CoreEvent) -> None:
        """Records the term's winner and the election's coverage marks, and checks the new leader's log."""
        member = view.process.id
        for other in self.views.values():
            if other is not view and other.role == "leader" and other.term < event.term:
                self._marks.reach("two leaders in different terms")
        self._winners[event.term] = member
        if member in self._transfer_targets:
            self._marks.reach("transfer completed")
        self._transfer_targets.clear()
        self._safety.check_elected(member, event.term, view.log)

    def _on_campaign(self, view: ProcessView, term: int) -> None:
        """Records a candidate, and marks a split vote if the previous term had rivals but no winner."""
        previous_candidates = self._campaigns.get(term - 1)
        if previous_candidates is not None and len(previous_candidates) > 1 and term - 1 not in self._winners:
            self._marks.reach("vote split")
        self._campaigns.setdefault(term, {})[view.process.id] = None

    def _on_configuration_changed(self, view: ProcessView, event: CoreEvent) -> None:
        """Updates the view's configuration, traces the change, and records its coverage marks."""
        old, new = view.configuration, event.configuration
        assert new is not None
        view.previous_configuration = old
        view.configuration = new
        index = event.index or 0
        if index < view.configuration_index:
            self._marks.reach("configuration taken back")
        view.configuration_index = index
        self._recorder.record("configuration", view.process.machine.name, index=index, text=new.describe())
        if any(member not in old.learners for member in new.learners):
            self._marks.reach("learner added")
        if view.role == "leader":
            self._mark_membership_change(old, new)

    def _mark_membership_change(self, old: Configuration, new: Configuration) -> None:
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

    def _on_transfer(self, event: CoreEvent) -> None:
        """Marks an abandoned leadership transfer, or remembers the target of a transfer in progress."""
        if event.detail == "given up":
            self._marks.reach("transfer given up")
        elif event.leader is not None:
            self._transfer_targets[event.leader] = None
