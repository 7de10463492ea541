"""The Raft algorithm as a state machine without I/O, in the manner of etcd/raft.

"Paper" in this package is Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm (2014).
"Thesis" is Ongaro, Consensus: Bridging Theory and Practice (2014).

The contract with the host
--------------------------
The host owns the network, the disk, the timer and the replicated state machine. It must:

- call `tick` at a fixed interval, and `step` with every message from a peer;
- call `ready` while `has_ready`, and do the work in each `Ready`: write the entries, send the messages and
  apply the committed entries, in the order that `Ready` documents;
- send `Ready.after_persist` only once the writes are synced, and then call `persisted`;
- make all calls from one thread.

In return the core never blocks, and tolerates lost, duplicated and reordered messages. It is deterministic:
it uses only the random generator and the clock that it was given, so the same calls yield the same Readys.
Batching is up to the host: all work between two calls of `ready` becomes one append per follower, one read
round and one write.

The path of a message
---------------------
1. `step` compares the message's term with this member's. A later term normally makes the member a follower;
   a message of an earlier term is refused (roles.py).
2. `_dispatch` passes the message on: a leader's appends and heartbeats to follower.py, the responses to
   replication.py, votes to election.py, and snapshot chunks to snapshots.py.
3. The handler updates the log (log.py), and puts its responses into the outbox (state.py).
4. `ready` lets a leader add the appends that its followers need, and hands the outbox to the host.

The path of a tick
------------------
1. A leader steps down if no majority has responded for an election timeout. Otherwise it sends heartbeats
   every `heartbeat_ticks` (replication.py), and looks for a successor if it should make way (succession.py).
2. Any other member advances its election timer, and campaigns when the timer expires (election.py).

Deliberate bugs
---------------
Every branch on `config.break_rule` is a deliberate bug for teaching. It switches off one of Raft's rules, so
that a lesson or simulation can show what goes wrong without it (../rules.py). `break_rule` is normally None:
skip these branches to read the correct algorithm.
"""

import random
from collections.abc import Callable, Mapping

from faultlab.contract.member import PeerProgress, RaftRole
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.follower import handle_append, handle_heartbeat
from faultlab.systems.raft.core.log import RaftLog
from faultlab.systems.raft.core.messages import (
    Append,
    Entry,
    HardState,
    Heartbeat,
    InstallSnapshot,
    Message,
    NodeId,
    ReadIndexResponse,
    SnapshotMeta,
    TimeoutNow,
    VoteRequest,
    VoteResponse,
)
from faultlab.systems.raft.core.poll import Poll
from faultlab.systems.raft.core.ready import Ready
from faultlab.systems.raft.core.replication import FollowerMessage
from faultlab.systems.raft.core.roles import Roles
from faultlab.systems.raft.core.snapshots import SnapshotReceiver
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import BadState, MalformedMessage, NotLeader


class Raft:
    """One member of a Raft cluster.

    Clients' requests enter through `propose` and `read_index`. A host may also change the membership
    (`propose_configuration`), transfer the leadership (`transfer_leadership`) and `compact` the log.

    This complete host runs a cluster of one member, and skips the disk:

        >>> import random, time
        >>> config = CoreConfig(id="a", election_ticks=10, heartbeat_ticks=1)
        >>> initial = SnapshotMeta(configuration=Configuration(voters=("a",)))
        >>> raft = Raft(config, HardState(), initial, [], random.Random(1), time.monotonic_ns)
        >>> def process_readys():
        ...     while raft.has_ready():
        ...         ready = raft.ready()
        ...         # A real host sends ready.messages here, and syncs ready.entries and ready.hard_state.
        ...         if ready.entries:
        ...             raft.persisted(ready.entries[-1].index, ready.entries[-1].term)
        ...         for message in ready.after_persist:
        ...             raft.step(message)  # Here, every message is for this member.
        ...         for entry in ready.committed:
        ...             print("apply", entry.index, entry.data)
        >>> while raft.role != "leader":
        ...     raft.tick()
        ...     process_readys()
        apply 1 b''
        >>> index, term = raft.propose([b"x = 1"])
        >>> process_readys()
        apply 2 b'x = 1'

    Entry 1 is the no-op that every new leader appends.
    """

    __slots__ = ("_last_hard_state", "_log", "_poll", "_roles", "_snapshot_receiver", "_state")

    def __init__(
        self,
        config: CoreConfig,
        hard_state: HardState,
        snapshot: SnapshotMeta,
        entries: list[Entry],
        rng: random.Random,
        clock_ns: Callable[[], int],
    ) -> None:
        """Starts or restarts a member from its durable state, as a follower without a leader.

        `snapshot` is the latest durable snapshot. A member without one passes a snapshot of index 0 with its
        initial configuration, which is empty if the member waits to be added. `entries` must continue the
        snapshot without a gap, and may begin before its end. The core may keep that list without copying it.
        `clock_ns` is a monotonic clock.

        The host's state machine starts from the snapshot, so the first Readys return the committed entries
        after the snapshot again. Raises BadState if the arguments contradict each other.
        """
        self._log = RaftLog(snapshot, entries, hard_state.commit)
        if self._log.last_term > max(hard_state.term, snapshot.term):
            raise BadState(
                f"the log ends with term {self._log.last_term} but the hard state knows only term"
                f" {hard_state.term}; expected it synced before any entry of that term"
            )
        initial_state = hard_state
        if snapshot.term > hard_state.term:
            # A crash came between the snapshot's sync and the hard state's: no vote was given in that term.
            initial_state = HardState(snapshot.term, None, hard_state.commit, hard_state.promise_ns)
        self._state = State(config, initial_state, self._log, clock_ns)
        self._roles = Roles(self._state, rng)
        self._poll = Poll(self._state)
        self._snapshot_receiver = SnapshotReceiver(self._state)
        self._last_hard_state = HardState(
            hard_state.term, hard_state.vote, self._log.commit, hard_state.promise_ns
        )
        """The hard state that the host has, either from the start or from the latest Ready."""

    def tick(self) -> None:
        """Advances one tick, which may send heartbeats, start a campaign or make a leader step down."""
        self._roles.tick()

    def step(self, message: Message) -> None:
        """Handles a message from a peer.

        The sender need not be in this member's configuration, which may be out of date (thesis, 4.1). Raises
        MalformedMessage if the message is misaddressed or invalid. Raises BadState if a leader contradicts a
        committed entry; the member must then exit.
        """
        state = self._state
        # A member sends itself only one message: a sole voter's own vote, which counts once it is synced.
        if message.to != state.id or (message.sender == state.id and type(message) is not VoteResponse):
            raise MalformedMessage(
                f"a message from {message.sender!r} to {message.to!r} reached {state.id!r}"
            )
        if message.term > state.term:
            if not self._roles.enter_later_term(message):
                return
        elif message.term < state.term:
            self._handle_earlier_term(message)
            return
        self._dispatch(message)
        # The message may have appended or truncated a configuration entry.
        if self._log.history.latest is not state.configuration:
            state.adopt_configuration()
        leadership = self._roles.leadership
        if leadership is not None and leadership.removed:
            self._roles.step_down_if_removed()

    def propose(self, payloads: list[bytes]) -> tuple[int, int]:
        """Appends one entry for each payload, and returns (index of the first entry, term).

        A payload has taken effect once the entry in `Ready.committed` at its index has this term. It is lost
        if that entry has another term. Payloads must not be empty.

        Raises NotLeader, or Busy if `max_uncommitted_bytes` is exceeded or a leadership transfer is in
        progress. Nothing is appended in these cases.
        """
        leadership = self._roles.require_leadership()
        if not payloads or not all(payloads):
            raise ValueError("propose at least one payload and none that is empty; empty ones mark no-ops")
        return leadership.propose(payloads), self._state.term

    def propose_configuration(self, target: Configuration) -> tuple[int, int]:
        """Starts a membership change to `target`, and returns (index, term) of the change's first entry.

        `target.outgoing` must be empty. If the voters change, the core goes through joint consensus by itself
        (thesis, 4.3), which takes a second entry. A change of only learners or addresses takes one entry. The
        change is complete when `configuration` is not joint and `configuration_index` is committed.

        Raises NotLeader, Busy during another change or a leadership transfer, or ValueError for an invalid
        configuration. Nothing is appended in these cases.
        """
        leadership = self._roles.require_leadership()
        if target.outgoing:
            raise ValueError(
                f"propose the target configuration, not the joint configuration {target.describe()}"
            )
        self._state.configuration.step_toward(target).check()
        return leadership.propose_configuration(target), self._state.term

    def transfer_leadership(self, to: NodeId) -> None:
        """Starts to transfer the leadership to another voter (thesis, 3.10).

        Proposals raise Busy until the transfer succeeds, or is aborted after an election timeout.
        LeadershipTransfer events report its start and an abort. Repeating the call for the same member has no
        effect. Raises NotLeader, UnsuitableTarget, or Busy during a transfer to another member.
        """
        self._roles.require_leadership().start_transfer(to)

    def read_index(self, context: int) -> None:
        """Requests the index at which a read is linearizable (ReadIndex; thesis, 6.4).

        A later Ready returns `context` in `read_states`, together with the index, or in `lost_reads`. A
        follower or learner asks its leader. A new leader delays reads until it has committed an entry of its
        own term. An isolated leader returns nothing until it steps down, so give each read a deadline.

        Raises NotLeader if no leader is known, or Busy if `max_waiting_reads` reads are waiting. The read is
        not queued in these cases.
        """
        state = self._state
        if self._roles.leadership is not None:
            self._roles.leadership.enqueue_read(context)
        elif state.leader is None:
            raise NotLeader(None)
        elif state.config.break_rule == "readAtOwnCommit":
            state.read_states.append((context, self._log.commit))
        else:
            self._roles.follower_reads.enqueue(context)

    @property
    def is_transferring(self) -> bool:
        """Whether this leader is transferring its leadership, so that proposals raise Busy for now."""
        leadership = self._roles.leadership
        return leadership is not None and leadership.is_transferring()

    def has_valid_lease(self) -> bool:
        """Returns whether this member leads and no other leader can have been elected yet (lease.py)."""
        leadership = self._roles.leadership
        return leadership is not None and leadership.has_valid_lease

    def get_lease_period_ns(self) -> tuple[int, int] | None:
        """Returns the start and end of a leader's latest lease on its own clock, or None if it has none."""
        leadership = self._roles.leadership
        return None if leadership is None else leadership.lease_period_ns

    def on_leader_disconnected(self) -> None:
        """Campaigns early, because the leader's connection closed and its process has probably exited.

        A false alarm is harmless: the campaign begins with a pre-vote, which members that still hear the
        leader refuse. Does nothing without pre-vote, or with leases, whose safety depends on waiting.
        """
        self._roles.on_leader_disconnected()

    def campaign_early(self) -> None:
        """Campaigns within a few ticks if the term is still 0, so that a new cluster gets a
        leader quickly."""
        if self._state.term == 0:
            self._roles.election.campaign_early()

    def compact(self, meta: SnapshotMeta, keep_after_index: int) -> None:
        """Records a durable snapshot, and drops the entries up to `keep_after_index` (at most `meta.index`).

        Keeps the entries that a follower needs after the snapshot that it is receiving. Ignores a snapshot
        that is not newer than the latest. Raises ValueError if the snapshot covers entries that no Ready has
        returned for applying.
        """
        if meta.index > self._log.applied:
            raise ValueError(
                f"a snapshot up to {meta.index}, but entries up to {self._log.applied} were applied"
            )
        if not self._log.snapshot.index < meta.index <= self._log.commit:
            return  # It can exceed the commit index only if a broken rule replaced committed entries.
        keep_after = min(keep_after_index, meta.index)
        if self._roles.leadership is not None:
            keep_after = self._roles.leadership.limit_compaction(keep_after)
        self._log.compact(meta, keep_after)

    def evict(self, kept_bytes: int) -> None:
        """Frees the memory of old applied entries, until the log in memory takes only `kept_bytes`.

        A leader keeps every entry that a follower lacks. A host that evicts must take a snapshot whenever
        `needs_snapshot` is true.
        """
        leadership = self._roles.leadership
        self._log.evict(kept_bytes, self.last_index if leadership is None else leadership.min_match_index)

    @property
    def needs_snapshot(self) -> bool:
        """Whether a follower waits for evicted entries that no snapshot covers yet."""
        leadership = self._roles.leadership
        return leadership is not None and leadership.needs_snapshot()

    def find_compaction_index(self, index: int, share: float) -> int:
        """Returns the `keep_after_index` for `compact` that keeps `share` of the log between the previous
        snapshot and a new one at `index`."""
        return self._log.find_compaction_index(index, share)

    def configuration_at(self, index: int) -> Configuration:
        """Returns the configuration to store in a snapshot up to the applied entry `index`."""
        history = self._log.history
        # This deliberate bug omits the membership changes since the previous snapshot.
        if self._state.config.break_rule == "snapshotWithoutConfiguration":
            return history.base
        return history.at(index)

    def has_ready(self) -> bool:
        """Returns whether `ready` would return any work."""
        state = self._state
        log = self._log
        roles = self._roles
        return bool(
            state.messages
            or state.after_persist
            or log.written < log.last_index
            or log.applied < log.commit
            or state.events
            or state.read_states
            or state.lost_reads
            or state.chunks
            or state.received
            or (roles.follower_reads if roles.leadership is None else roles.leadership).has_work()
            or self._last_hard_state.commit != log.commit
            or self._last_hard_state.term != state.term
            or self._last_hard_state.vote != state.vote
            or self._last_hard_state.promise_ns != state.promise.longest_ns
        )

    def ready(self) -> Ready:
        """Returns the work that has accumulated since the last call.

        First queues the appends and read rounds that are due. No work is returned twice: the entries count as
        written or applied from now on.
        """
        state = self._state
        log = self._log
        previous = self._last_hard_state
        (self._roles.leadership or self._roles.follower_reads).flush()
        entries = log.take_unwritten()
        hard_state = None
        promise_ns = state.promise.longest_ns
        # A forgotten term, vote or lease promise could allow two leaders. The commit index needs no sync,
        # because a restarted member learns it again from the leader.
        must_sync_hard_state = (
            previous.term != state.term
            or previous.vote != state.vote
            or previous.promise_ns != promise_ns
            or state.must_sync
        )
        if must_sync_hard_state or previous.commit != log.commit:
            hard_state = self._last_hard_state = HardState(state.term, state.vote, log.commit, promise_ns)
        ready = Ready(
            hard_state=hard_state,
            entries=entries,
            must_sync=must_sync_hard_state or bool(entries or state.received),
            committed=log.take_committed(state.config.max_committed_per_ready),
            messages=state.messages,
            after_persist=state.after_persist,
            chunks=state.chunks,
            received=state.received,
            snapshot=state.snapshot,
            read_states=state.read_states,
            lost_reads=state.lost_reads,
            events=state.events,
        )
        state.clear_outbox()
        return ready

    def persisted(self, last_index: int, last_term: int) -> None:
        """Records that the host has synced all Readys up to the one whose last entry has this index and term.

        A leader counts its own copy of an entry towards the majority only after this call. Calls must follow
        the order of the Readys, and one call may cover several. A pair that ends no outstanding Ready is
        ignored.
        """
        self._state.promise.synced = True  # The first Ready's hard state contained the promise.
        leadership = self._roles.leadership
        if self._log.mark_synced(last_index, last_term) and leadership is not None:
            # The leader's own copy may complete a majority, also for the entry that removes this member.
            leadership.maybe_commit()
            self._roles.step_down_if_removed()

    @property
    def role(self) -> RaftRole:
        """The current role; a learner is a follower."""
        return self._state.role

    @property
    def term(self) -> int:
        """The latest term this member knows of; 0 before the first election."""
        return self._state.term

    @property
    def leader(self) -> NodeId | None:
        """The current leader, which may be this member; None if unknown."""
        return self._state.leader

    @property
    def vote(self) -> NodeId | None:
        """Whom this member has voted for in its term; None if it has not voted."""
        return self._state.vote

    @property
    def votes(self) -> Mapping[NodeId, bool]:
        """The votes that this member has received in its latest campaign: True if granted, False
        if refused."""
        return self._roles.election.votes

    @property
    def election_timer(self) -> tuple[int, int]:
        """The election timer, in ticks: (elapsed, timeout). A non-leader campaigns at the timeout."""
        return self._roles.election.elapsed, self._roles.election.timeout

    @property
    def ignores_campaigns(self) -> bool:
        """Whether this member ignores candidates of a later term, because its leader is alive."""
        return self._roles.election.ignores_campaigns()

    @property
    def entries(self) -> list[Entry]:
        """A copy of the log from `first_index` on."""
        return self._log.range(self.first_index, self.last_index)

    @property
    def commit(self) -> int:
        """The highest index known to be committed; 0 if none."""
        return self._log.commit

    @property
    def first_index(self) -> int:
        """The index at which the log starts, even if it is empty; earlier entries are compacted."""
        return self._log.offset + 1

    @property
    def last_index(self) -> int:
        """The index of the last entry in this member's log, synced or not; 0 if there is none."""
        return self._log.last_index

    @property
    def synced_index(self) -> int:
        """The index of the last entry that is synced to this member's disk."""
        return self._log.synced

    @property
    def snapshot(self) -> SnapshotMeta:
        """The latest snapshot that this core knows of: taken, installed or started from."""
        return self._log.snapshot

    @property
    def snapshots_refused(self) -> int:
        """The number of received snapshots that failed verification since the start."""
        return self._snapshot_receiver.refused

    @property
    def is_restoring_follower(self) -> bool:
        """Whether this leader is bringing a follower up to date from a snapshot.

        Taking two newer snapshots meanwhile would restart the transfer.
        """
        leadership = self._roles.leadership
        return leadership is not None and leadership.is_restoring_follower

    @property
    def configuration(self) -> Configuration:
        """The configuration in force: the latest in this member's log, committed or not."""
        return self._state.configuration

    @property
    def configuration_index(self) -> int:
        """The index of the entry that contains `configuration`, or of the snapshot that it came from."""
        return self._log.history.latest_index

    @property
    def learners_caught_up(self) -> frozenset[NodeId]:
        """The learners that keep up with this leader, so that they may vote (thesis, 4.2.1)."""
        leadership = self._roles.leadership
        return frozenset() if leadership is None else leadership.learners_caught_up

    @property
    def active_followers(self) -> frozenset[NodeId]:
        """The members that responded within an election timeout and receive entries as they are appended.

        Empty unless this member leads.
        """
        leadership = self._roles.leadership
        return frozenset() if leadership is None else leadership.active_followers

    @property
    def log_versions(self) -> Mapping[NodeId, int | None]:
        """Each peer's log format version; None if unknown or silent for an election timeout. Empty unless
        this member leads."""
        leadership = self._roles.leadership
        return {} if leadership is None else leadership.log_versions

    @property
    def leader_log_version(self) -> int:
        """The log format version that the leader last announced."""
        return self._state.leader_log_version

    @property
    def progress(self) -> Mapping[NodeId, PeerProgress]:
        """The replication progress of each other member; empty unless this member leads."""
        leadership = self._roles.leadership
        if leadership is None:
            return {}
        learners = self._state.configuration.learners
        return {node: peer.to_status(learner=node in learners) for node, peer in leadership.peers.items()}

    @property
    def next_indexes(self) -> Mapping[NodeId, int]:
        """The next entry to send to each other member; empty unless this member leads."""
        leadership = self._roles.leadership
        return {} if leadership is None else {node: peer.next for node, peer in leadership.peers.items()}

    def _handle_earlier_term(self, message: Message) -> None:
        """Rejects a message of an earlier term, unless the deliberate bug acceptOldAppends obeys it."""
        state = self._state
        if (
            state.config.break_rule == "acceptOldAppends"
            and type(message) is Append
            and self.role == "follower"
        ):
            handle_append(state, message)
        else:
            self._roles.reject_earlier_term(message)

    def _dispatch(self, message: Message) -> None:
        """Handles a message of the current term, or a pre-vote for a later one. Common types come first."""
        if type(message) is Append:
            if self._roles.accept_leader(message.sender):
                self._state.leader_log_version = message.log_version
                handle_append(self._state, message)
        elif type(message) is Heartbeat:
            if self._roles.accept_leader(message.sender):
                self._state.leader_log_version = message.log_version
                handle_heartbeat(self._state, message, self._poll)
        elif isinstance(message, FollowerMessage):
            if self._roles.leadership is not None:
                self._roles.leadership.handle_message(message)
        else:
            self._dispatch_rare(message)

    def _dispatch_rare(self, message: Message) -> None:
        """Handles the message types of elections, snapshots, follower reads and leadership transfers."""
        match message:
            case InstallSnapshot():
                if self._roles.accept_leader(message.sender):
                    self._snapshot_receiver.handle_chunk(message)
            case VoteRequest():
                self._roles.election.handle_vote_request(message)
            case VoteResponse() if message.poll:
                self._poll.record_vote(message)
            case VoteResponse():
                self._roles.count_vote(message)
            case ReadIndexResponse():
                self._roles.follower_reads.handle_response(message)
            case TimeoutNow():
                self._roles.handle_timeout_now()
