"""The leader's replication: sends the log, tracks followers' progress, and checks the quorum.

Paper, 5.3 and 5.4.2; thesis, 4 (membership), 6.2 (check-quorum), 6.4 (reads) and 10.2 (pipelining, writing in
parallel with the followers). Appends are built in `flush`, once per Ready, so all proposals since the
previous Ready share one message per follower. Followers learn the commit index with the next append or
heartbeat; no message is sent for that alone.
"""

import contextlib
from collections.abc import Callable, Collection, Iterable
from operator import attrgetter

from faultlab.systems.raft.core import reads, snapshots
from faultlab.systems.raft.core.configuration import Configuration, encode_configuration
from faultlab.systems.raft.core.lease import Lease
from faultlab.systems.raft.core.log import ENTRY_OVERHEAD_BYTES
from faultlab.systems.raft.core.messages import (
    Append,
    AppendResponse,
    Entry,
    EntryKind,
    Heartbeat,
    HeartbeatResponse,
    NodeId,
    ReadIndexRequest,
    SnapshotResponse,
    TimeoutNow,
)
from faultlab.systems.raft.core.progress import Progress
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.core.reads import ReadRounds
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.core.succession import Succession
from faultlab.systems.raft.core.transfer import Transfer
from faultlab.systems.raft.errors import Busy, MalformedMessage

_round = attrgetter("round")

FollowerMessage = AppendResponse | HeartbeatResponse | SnapshotResponse | ReadIndexRequest


def next_commit(commit: int, replicated: int, term_of: Callable[[int], int], current_term: int) -> int:
    """Returns a leader's commit index once a majority has its log up to `replicated` (paper, 5.4.2).

    An entry of an earlier term can be replaced although a majority has it (figure 8). It is committed only
    together with a later entry of the current term.
    """
    if replicated > commit and term_of(replicated) == current_term:
        return replicated
    return commit


class Leadership:
    """The state of a leader, created anew for each term that it leads."""

    __slots__ = (
        "_heartbeat_elapsed",
        "_heartbeat_round",
        "_lease",
        "_log",
        "_needs_flush",
        "_now",
        "_quorum_until",
        "_reads",
        "_state",
        "_succession",
        "_transfer",
        "peers",
        "removed",
    )

    def __init__(self, state: State) -> None:
        """Starts the term with a no-op, because older entries commit only with an entry of this
        term (5.4.2)."""
        self._state = state
        self._log = log = state.log
        self.peers: dict[NodeId, Progress] = {}
        self.removed = False
        """Whether this member has no vote in the latest configuration."""
        self._reads: ReadRounds[reads.Requester] = ReadRounds(state.config.max_waiting_reads)
        self._lease = Lease(state)
        self._transfer = Transfer(state)
        self._succession = Succession(state)
        self._now = 0
        self._quorum_until = 0
        """The tick until which the responses counted so far satisfy check-quorum."""
        self._heartbeat_elapsed = 0
        self._heartbeat_round = 0
        self._needs_flush = True
        self.apply_configuration(log.last_index + 1)
        log.append([Entry(log.last_index + 1, state.term, b"")])

    def apply_configuration(self, next_index: int) -> None:
        """Replicates to the members of the current configuration from now on, and counts only its voters.

        Replication to a new member starts at `next_index`. That entry must exist by the next `flush`, so that
        an append is sent.
        """
        members = self._state.configuration.members
        self.peers = {
            node: self.peers.get(node) or Progress(node, next_index, self._now)
            for node in members
            if node != self._state.id
        }
        self.removed = not self._state.configuration.has_vote(self._state.id)
        self._quorum_until = 0
        self._lease.discard_promises()
        self._transfer.cancel_unless_voter()
        self._needs_flush = True

    def tick(self) -> bool:
        """Advances one tick: sends heartbeats when due, gives up an overdue transfer, and starts a transfer
        to a better leader. Returns False if check-quorum is on and no majority responded for
        election_ticks: the leader must step down.
        """
        config = self._state.config
        self._now += 1
        if config.check_quorum and self._now >= self._quorum_until:
            self._quorum_until = (
                self._state.quorum.find_agreed_value(self._get_last_contact) + config.election_ticks
            )
            if self._now >= self._quorum_until:
                return False
        if self._transfer.tick(self._now):
            self._needs_flush = True
        self._heartbeat_elapsed += 1
        if self._heartbeat_elapsed >= config.heartbeat_ticks:
            self._heartbeat_elapsed = 0
            for peer in self.peers.values():
                peer.stall_checked = False
            if self._transfer.to is None:
                successor = self._succession.choose_successor(self.peers, self._now)
                if successor is not None:
                    self.start_transfer(successor)
            self._send_heartbeats(self.peers.values())
            self._check_read_quorum()
        return True

    def propose(self, payloads: list[bytes]) -> int:
        """Appends an entry for each payload, and returns the first entry's index.

        Raises Busy during a leadership transfer, or if `max_uncommitted_bytes` would be exceeded.
        """
        self._transfer.raise_if_in_progress()
        log = self._log
        term = self._state.term
        uncommitted_bytes = log.bytes_after(log.commit)
        limit = self._state.config.max_uncommitted_bytes
        new_bytes = sum(map(len, payloads)) + ENTRY_OVERHEAD_BYTES * len(payloads)
        if uncommitted_bytes and uncommitted_bytes + new_bytes > limit:
            raise Busy(f"{uncommitted_bytes} of at most {limit} bytes wait to be committed; try again later")
        first = log.last_index + 1
        log.append([Entry(index, term, data) for index, data in enumerate(payloads, first)])
        self._needs_flush = True
        return first

    def propose_configuration(self, target: Configuration) -> int:
        """Appends the first configuration on the way to `target`, and returns its index.

        Raises Busy during another membership change or a leadership transfer.
        """
        self._transfer.raise_if_in_progress()
        current = self._state.configuration
        if self._state.config.break_rule != "changeWhilePending" and (
            current.joint or self._log.history.latest_index > self._log.commit
        ):
            raise Busy(f"another membership change is under way ({current.describe()}); try again later")
        return self._append_configuration(current.step_toward(target))

    def start_transfer(self, to: NodeId) -> None:
        """Starts to transfer the leadership to the voter `to`."""
        self._transfer.begin(to, self._now)
        self._needs_flush = True

    def enqueue_read(self, requester: reads.Requester) -> None:
        """Queues a read for the next round; raises Busy at the limit."""
        self._reads.enqueue(requester)

    def abandon_reads(self) -> list[int]:
        """Abandons the pending reads on stepping down, and returns the local ones' contexts."""
        return [requester for requester in self._reads.abandon() if isinstance(requester, int)]

    def is_transferring(self) -> bool:
        """Returns whether a leadership transfer is in progress."""
        return self._transfer.to is not None

    @property
    def has_valid_lease(self) -> bool:
        """Whether reads can currently be served without a heartbeat round."""
        return self._lease.is_valid and self._has_committed_in_term()

    @property
    def lease_period_ns(self) -> tuple[int, int] | None:
        """The start and end of the latest lease on this member's clock, or None if it has none."""
        return self._lease.period_ns

    @property
    def learners_caught_up(self) -> frozenset[NodeId]:
        """The responsive learners whose latest catch-up round was short (thesis, 4.2.1)."""
        peers = [self.peers[node] for node in self._state.configuration.learners if node in self.peers]
        return frozenset(
            peer.node for peer in peers if peer.caught_up and peer.is_active(self._now, self._state.config)
        )

    @property
    def active_followers(self) -> frozenset[NodeId]:
        """The followers that responded within an election timeout and receive entries as they are
        appended."""
        config = self._state.config
        return frozenset(node for node, peer in self.peers.items() if peer.is_active(self._now, config))

    @property
    def log_versions(self) -> dict[NodeId, int | None]:
        """Each peer's log format version; None if not announced, or silent for an election timeout."""
        now = self._now
        limit = self._state.config.election_ticks
        return {
            node: peer.log_version if now - peer.last_contact < limit else None
            for node, peer in self.peers.items()
        }

    def handle_message(self, message: FollowerMessage) -> None:
        """Records contact with a follower, and handles its response or read request.

        A message from a removed member is ignored.
        """
        peer = self.peers.get(message.sender)
        if peer is None:
            return
        peer.last_contact = self._now
        if type(message) is AppendResponse:
            self._handle_append_response(peer, message)
        elif type(message) is HeartbeatResponse:
            self._handle_heartbeat_response(peer, message)
        elif type(message) is SnapshotResponse:
            self._handle_snapshot_response(peer, message)
        elif type(message) is ReadIndexRequest:
            self._handle_read_request(message)

    def _handle_append_response(self, peer: Progress, response: AppendResponse) -> None:
        """Updates a follower's progress from its acknowledgement or rejection of an append, and commits what
        a majority now has. Raises MalformedMessage for an index outside the log.
        """
        log = self._log
        peer.log_version = response.log_version
        if not 0 <= response.index <= log.last_index or response.hint_index < 0:
            raise MalformedMessage(
                f"{response.sender} answers for entry {response.index}, and the log ends at {log.last_index}"
            )
        if response.rejected:
            max_match = log.find_conflict_by_term(response.hint_index, response.hint_term)
            if peer.record_rejection(response.index, max_match):
                self._needs_flush = True
            return
        if peer.record_ack(response.index):
            if peer.match > log.commit:
                self.maybe_commit()
            if peer.node in self._state.configuration.learners:
                peer.track_catch_up(self._now, log.last_index, self._state.config.election_ticks)
        if peer.next <= log.last_index or self._transfer.to == peer.node:
            self._needs_flush = True

    def _handle_heartbeat_response(self, peer: Progress, response: HeartbeatResponse) -> None:
        """Counts a follower's confirmation that it knows no later term towards the lease and pending reads.

        Also tracks a learner's catch-up, and retries replication to a follower that lacks entries.
        """
        peer.log_version = response.log_version
        if response.round > peer.round:
            peer.round = response.round
            peer.won_poll = response.won_poll
            self._lease.record_promise(peer.node, response.round, response.promise_ns)
            self._check_read_quorum()
        if peer.node in self._state.configuration.learners:
            # Without writes there is no append response, so a heartbeat response must end the catch-up round.
            peer.track_catch_up(self._now, self._log.last_index, self._state.config.election_ticks)
        if not peer.stall_checked and peer.match < self._log.last_index:
            peer.retry_if_stalled()
            self._needs_flush = True

    def _handle_snapshot_response(self, peer: Progress, response: SnapshotResponse) -> None:
        """Passes a follower's response to its snapshot transfer, and schedules the next chunks.

        A response for another snapshot is ignored.
        """
        if peer.snapshot_sender is not None and peer.snapshot_sender.meta.index == response.index:
            peer.snapshot_sender.handle_response(response)
            self._needs_flush = True

    def _handle_read_request(self, request: ReadIndexRequest) -> None:
        """Queues a follower's read request. Over the limit it is dropped, and the follower retries."""
        with contextlib.suppress(Busy):
            self._reads.enqueue((request.sender, request.number))

    def maybe_commit(self) -> None:
        """Advances the commit index to the last entry that a majority has synced, if it is of this term
        (5.4.2).
        """
        log = self._log
        state = self._state
        rule = state.config.break_rule
        index = (
            log.synced
            if rule == "commitWithoutMajority"
            else state.quorum.find_agreed_value(self._get_match_index)
        )
        if rule != "commitOldTerms":
            index = next_commit(log.commit, index, log.term, state.term)
        if index > log.commit:
            log.commit = index
            if state.configuration.joint:
                self._needs_flush = True

    @property
    def must_step_down(self) -> bool:
        """Whether this member has no vote in a committed configuration, so that it must step down (thesis,
        4.2.2). A learner first commits an entry of its term, which replaces the voters' outdated entries.
        """
        return (
            self.removed
            and self._log.history.latest_index <= self._log.commit
            and self._has_committed_in_term()
        )

    def has_work(self) -> bool:
        """Returns whether `flush` would send a message or release a read."""
        return self._needs_flush or self._can_start_round()

    def flush(self) -> None:
        """Sends each follower the entries that it lacks, as flow control allows, and starts the next read
        round. Also ends a committed joint consensus, and advances a leadership transfer, whose TimeoutNow
        disables the lease. With a valid lease, reads are released without heartbeats.
        """
        if self._needs_flush:
            self._needs_flush = False
            if self._state.configuration.outgoing:
                self._leave_joint()
            for peer in self.peers.values():
                self._replicate_to(peer)
            if self._transfer.to is not None and self._transfer.advance(self.peers):
                self._lease.disable()
        if self._can_start_round():
            # The deliberate bug staleReads skips the confirmation that this member is still the leader.
            if self._lease.is_valid or self._state.config.break_rule == "staleReads":
                self._reads.start(self._heartbeat_round, self._log.commit)
                self._release_reads(self._heartbeat_round)
            else:
                self._send_heartbeats(self._choose_read_quorum())
                self._reads.start(self._heartbeat_round, self._log.commit)
                self._check_read_quorum()

    def appoint_successor(self) -> None:
        """Asks the most up-to-date voter to campaign, so that this leader's exit costs no
        election timeout."""
        state = self._state
        voters = [node for node in state.configuration.voters if node in self.peers]
        if voters:
            successor = max(voters, key=self._get_match_index)
            state.messages.append(TimeoutNow(state.id, successor, state.term))

    @property
    def is_restoring_follower(self) -> bool:
        """Whether a responsive follower is receiving a snapshot, or lacks entries that the latest snapshot
        covers and the next compaction may drop."""
        log = self._log
        now = self._now
        config = self._state.config
        for peer in self.peers.values():
            if peer.snapshot_sender is not None:
                if peer.snapshot_sender.is_responsive:
                    return True
            elif log.offset <= peer.match < log.snapshot.index and peer.is_active(now, config):
                return True
        return False

    @property
    def min_match_index(self) -> int:
        """The last entry that every follower is known to have."""
        return min((peer.match for peer in self.peers.values()), default=self._log.last_index)

    def needs_snapshot(self) -> bool:
        """Returns whether a follower lacks entries that are neither in memory nor in the latest snapshot."""
        log = self._log
        return log.snapshot.index < log.offset and any(
            peer.next <= log.offset for peer in self.peers.values()
        )

    def limit_compaction(self, keep_after: int) -> int:
        """Returns `keep_after`, lowered so that a follower keeps the entries after the snapshot it is
        receiving.
        """
        latest = self._log.snapshot.index
        indexes_in_transfer = (
            peer.snapshot_sender.meta.index
            for peer in self.peers.values()
            if peer.snapshot_sender is not None
        )
        return min([keep_after, *(index for index in indexes_in_transfer if index >= latest)])

    def _leave_joint(self) -> None:
        """Appends the configuration that ends joint consensus, once the joint one is committed and no
        leadership transfer is in progress (thesis, 4.3).
        """
        state = self._state
        history = self._log.history
        if history.latest_index <= self._log.commit and self._transfer.to is None:
            self._append_configuration(state.configuration.leave_joint())

    def _append_configuration(self, configuration: Configuration) -> int:
        """Appends a configuration entry, puts the configuration into effect, and returns its index."""
        log = self._log
        state = self._state
        index = log.last_index + 1
        data = encode_configuration(configuration)
        log.append([Entry(index, state.term, data, EntryKind.CONFIGURATION)])
        log.history.extend([(index, configuration)])
        state.adopt_configuration()
        self.apply_configuration(index)
        return index

    def _has_committed_in_term(self) -> bool:
        """Returns whether an entry of this term is committed.

        Until then the commit index may be stale (6.4).
        """
        log = self._log
        state = self._state
        return log.term(log.commit) == state.term or state.config.break_rule == "readBeforeOwnTerm"

    def _can_start_round(self) -> bool:
        """Returns whether a read round is ready to start and this term has a committed entry."""
        return self._reads.can_start and self._has_committed_in_term()

    def _check_read_quorum(self) -> None:
        """Updates the lease, and completes the read round if a quorum has confirmed it."""
        self._lease.update_expiry()
        if self._reads.in_flight:
            self._release_reads(self._state.quorum.find_agreed_value(self._get_confirmed_round))

    def _release_reads(self, number: int) -> None:
        """Releases the reads in flight if heartbeat round `number` is late enough to confirm them."""
        reads.release_reads(self._state, self._reads.confirm(number), self._reads.index)

    def _choose_read_quorum(self) -> Collection[Progress]:
        """Returns the followers that responded last, as many as a read round needs besides the leader.

        If one of them stays silent, the next regular heartbeat confirms the round, because it goes to all
        followers. Later rounds then use the followers that responded to it. In joint consensus all followers
        are returned.
        """
        configuration = self._state.configuration
        if configuration.outgoing:
            return self.peers.values()
        voters = [self.peers[node] for node in configuration.voters if node in self.peers]
        needed = majority(len(configuration.voters)) - (len(configuration.voters) - len(voters))
        return sorted(voters, key=_round, reverse=True)[:needed]

    def _send_heartbeats(self, peers: Iterable[Progress]) -> None:
        """Starts a new heartbeat round, and sends its heartbeat to `peers`."""
        state = self._state
        commit = self._log.commit
        self._heartbeat_round += 1
        self._lease.record_heartbeat(self._heartbeat_round)
        for peer in peers:
            state.messages.append(
                Heartbeat(
                    state.id,
                    peer.node,
                    state.term,
                    min(peer.match, commit),
                    self._heartbeat_round,
                    state.config.log_version,
                    peer.is_polled,
                )
            )

    def _replicate_to(self, peer: Progress) -> None:
        """Sends the follower the entries that it lacks, as flow control allows, or the snapshot if they are
        compacted. Sends an empty append if the follower has stalled and no entries were sent.
        """
        config = self._state.config
        log = self._log
        while peer.next <= log.last_index and peer.next > log.offset and peer.can_send(config, log):
            first = peer.next
            entries = log.slice(first, config.max_entries_bytes_per_message)
            self._send_append(peer, first - 1, entries)
            peer.record_sent(first + len(entries) - 1)
            peer.needs_empty_append = False
        if peer.next <= log.offset or peer.snapshot_sender is not None:
            self._send_snapshot(peer)
        elif peer.needs_empty_append:
            peer.needs_empty_append = False
            self._send_append(peer, peer.next - 1, [])

    def _send_append(self, peer: Progress, prev: int, entries: list[Entry]) -> None:
        """Queues an Append for the peer with the entries that follow index `prev`."""
        state = self._state
        log = self._log
        state.messages.append(
            Append(
                state.id,
                peer.node,
                state.term,
                prev,
                log.term(prev),
                log.commit,
                entries,
                state.config.log_version,
            )
        )

    def _send_snapshot(self, peer: Progress) -> None:
        """Asks the host to send the next chunks of the latest snapshot, or of the previous one if its
        transfer has begun. Starts the transfer if necessary. Does nothing if the log does not continue the
        latest snapshot.
        """
        state = self._state
        log = self._log
        if log.snapshot.index < log.offset:
            return  # The log does not continue the snapshot, so the host must take a new one.
        sender = peer.snapshot_sender
        usable = [log.snapshot]
        if sender is not None and not sender.is_at_start:
            usable.append(log.previous_snapshot)
        if sender is None or sender.meta not in usable:
            config = state.config
            sender = snapshots.SnapshotSender(
                log.snapshot, config.snapshot_chunk_bytes, config.max_inflight_chunks
            )
            peer.send_snapshot(sender)
        for offset, length in sender.take_next_chunks():
            snapshots.request_chunk(state, peer.node, sender.meta, offset, length)

    def _get_match_index(self, node: NodeId) -> int:
        """Returns the last index that a peer has replicated, or that the leader itself has synced."""
        peer = self.peers.get(node)
        return self._log.synced if peer is None else peer.match

    def _get_confirmed_round(self, node: NodeId) -> int:
        """Returns the last heartbeat round that a peer confirmed; for the leader, the current round."""
        peer = self.peers.get(node)
        return self._heartbeat_round if peer is None else peer.round

    def _get_last_contact(self, node: NodeId) -> int:
        """Returns the tick at which a peer was last heard from; for the leader, the current tick."""
        peer = self.peers.get(node)
        return self._now if peer is None else peer.last_contact
