"""Hosts one Raft core: carries out its Readys (ready.py) and connects it to client requests.

All input from one iteration of the event loop (requests, messages, ticks, finished syncs) is collected and
handled together in `_process`. That makes one proposal for all writes, one round for all reads, one append
per follower, and one disk write, which is batched while the previous one syncs (group commit).

Clients get -BUSY at the limits on requests (requests.py), pending writes (proposals.py), unwritten bytes and
log size (`_explain_no_room`). The core limits what is in flight to each follower. Messages that pile up
behind a stalled sync are dropped, which Raft tolerates.
"""

import logging
from collections.abc import Callable
from functools import partial

from faultlab.contract.member import RaftConfig
from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.failpoints import moment
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.core.messages import (
    Append,
    Entry,
    HardState,
    InstallSnapshot,
    Message,
    SnapshotMeta,
    decode,
    encode,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import CoreEvent, Ready
from faultlab.systems.raft.errors import MalformedMessage
from faultlab.systems.raft.kv.commands import stamp
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.changes import MembershipChanger
from faultlab.systems.raft.node.events import EventReporter, format_event
from faultlab.systems.raft.node.forwarding import REPLY_CHANNEL, REQUEST_CHANNEL, Forwarder, ForwardReceiver
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.node.lock_waiters import PREFIX, LockWaiters
from faultlab.systems.raft.node.proposals import Proposals
from faultlab.systems.raft.node.requests import RequestRouter
from faultlab.systems.raft.node.snapshotting import SnapshotManager
from faultlab.systems.raft.node.version_gate import VersionGate
from faultlab.systems.raft.node.waiting_reads import WaitingReads

log = logging.getLogger("faultlab.raft")

RAFT_CHANNEL = 16

MAX_PENDING_BYTES = 64 * 1024 * 1024
"""The limit on data buffered for a busy disk; further writes are refused with -BUSY."""
MAX_WAITING_MESSAGES = 16_384
"""Limit on messages that wait for a disk sync. Further ones are dropped."""
_MAX_READYS_PER_ITERATION = 32
_TICKS_PER_EXPIRY = 10
_BATCHING_THRESHOLD = 8
"""A leader with a shared log and more pending writes than this batches requests until a sync ends."""
_MAX_PENDING_FOR_IMMEDIATE = 2
"""A leader with at most this many pending requests handles each response immediately."""


class RaftNode:
    """Connects one Raft core to its storage, peers, clients and state machine.

    `on_broken` is called with an error after which the member must exit.
    """

    # Without slots, CPython 3.11 cannot optimize the method calls of an object with over 30 attributes.
    __slots__ = (
        "_acks_before_sync",
        "_after_sync",
        "_disk",
        "_forward_receiver",
        "_hard_state",
        "_last_to_sync",
        "_links",
        "_lock_waiters",
        "_member",
        "_must_sync",
        "_on_broken",
        "_on_vote",
        "_peers",
        "_reporter",
        "_scheduled",
        "_scheduler",
        "_shares_log",
        "_stale_reads",
        "_stopped",
        "_storage",
        "_syncing",
        "_ticks",
        "_wall_ms",
        "changes",
        "core",
        "encode_entries",
        "forwarder",
        "gate",
        "member_id",
        "proposals",
        "reads",
        "requests",
        "snapshots",
        "store",
        "syncs",
    )

    def __init__(
        self,
        config: RaftConfig,
        member_id: NodeId,
        core: Raft,
        store: KeyValueStore,
        host: Host,
        reporter: EventReporter,
        on_broken: Callable[[BaseException], None],
        on_vote: Callable[[], None] | None = None,
        expected_log_version: Callable[[NodeId], int] = lambda _peer: 0,
    ) -> None:
        """Creates the node. `store` must contain the state of the snapshot that `core` starts from.

        `on_vote` is called once, when this member is a voter in a committed configuration. For
        `expected_log_version` see `VersionGate`.
        """
        self.core = core
        self.store = store
        member = name_of(member_id)
        self._member = member
        self.member_id = member_id
        self._stale_reads = config.reads == "stale"
        self._acks_before_sync = config.break_rule == "ackBeforeSync"
        self._scheduler = host.scheduler
        self._storage = host.storage
        self._disk = host.disk
        self._peers = host.peers
        self._links = host.peers.links
        self._wall_ms = host.clock.wall_ms
        self._reporter = reporter
        self._on_broken = on_broken
        self._on_vote = on_vote
        self.proposals = Proposals(member)
        self.reads = WaitingReads(member, store)
        self._lock_waiters = LockWaiters(store, host.scheduler)
        self.forwarder = Forwarder(self._links, host.clock.monotonic_ns())
        self.gate = VersionGate(core, store, expected_log_version)
        self.requests = RequestRouter(
            config,
            core,
            host.scheduler,
            host.clock.wall_ms,
            self.proposals,
            self.reads,
            self.forwarder,
            self.gate,
            store,
            self._explain_no_room,
            host.memory,
        )
        self.changes = MembershipChanger(
            config, core, member_id, self._is_reachable, self.wake, host.scheduler.time, self.gate
        )
        self.snapshots = SnapshotManager(
            config, core, store, host, self._send_snapshot_chunk, self._on_snapshot_taken, self._fail
        )
        self._forward_receiver = ForwardReceiver(member, self._links, host.scheduler, self._submit_forwarded)
        self._shares_log = host.shares_log
        self._scheduled = False
        self._stopped = False
        self._ticks = 0
        self._hard_state: HardState | None = None
        self._must_sync = False
        self._syncing = False
        self._after_sync: list[Message] = []
        self._last_to_sync: Entry | None = None
        self.syncs = 0
        self.encode_entries: Callable[[list[Message]], bytes] = encode
        """Encodes the messages that carry entries. A lying leader replaces it."""
        self._update_peers()

    def submit(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Queues a client's request.

        `slot` gets the reply within about `requests.timeout_s`. A LOCKWAIT blocks for its own timeout
        instead, and a read is answered at once from the local store if stale reads are on.
        """
        if command.startswith(PREFIX):
            self._lock_waiters.add(command, slot)
        elif self._stale_reads and kind is Kind.READ:
            if self.store.expiring_count:
                command = stamp(command, self._wall_ms())
            slot.resolve(self.store.read(command), self._member, self.core.term)
        elif self.requests.enqueue(kind, command, slot) and not self._scheduled:
            self._wake()

    def received(self, peer: NodeId, channel: int, payload: bytes) -> None:
        """Handles a frame from `peer`, which holds Raft messages, forwarded requests or their replies.

        Raises ProtocolError if the frame is malformed.
        """
        if channel == RAFT_CHANNEL:
            self._step(peer, payload)
        elif channel == REQUEST_CHANNEL:
            self._forward_receiver.handle_requests(peer, payload)
        elif channel == REPLY_CHANNEL:
            self.forwarder.handle_replies(peer, payload)
        else:
            raise ProtocolError(f"unknown channel {channel}")

    def disconnected(self, peer: NodeId) -> None:
        """Fails the requests forwarded to `peer`, because the link to it is down and they may be lost."""
        self.forwarder.on_disconnected(peer)

    def process_ended(self, peer: NodeId) -> None:
        """Campaigns early if `peer` is the leader. It closed its connection, so it has probably exited."""
        if peer == self.core.leader and not self._stopped:
            try:
                self.core.on_leader_disconnected()
            except Exception as error:
                self._handle_error(error)
            self.wake()

    def learned(self, peer: NodeId, uuid: str) -> None:
        """Persists the uuid of `peer` immediately, so that even an idle cluster remembers it."""
        self._storage.add_peer(peer, uuid)
        self._must_sync = True
        self.wake()

    def ticks(self, count: int) -> None:
        """Advances the core by `count` ticks, and does the periodic work, unless the node has stopped.

        That work advances a membership change, expires keys, times out waiting requests, and carries out the
        core's Readys.
        """
        if self._stopped:
            return
        try:
            for _ in range(count):
                self.core.tick()
            self.changes.advance()
            self.requests.expire_keys()
            if self._shares_log:
                self.requests.start()  # writes are waiting for a slow disk
        except Exception as error:
            self._handle_error(error)
        if self._lock_waiters.count:
            self._lock_waiters.expire(self._scheduler.time())
        self._ticks += count
        if self._ticks >= _TICKS_PER_EXPIRY:
            self._ticks = 0
            now_s = self._scheduler.time()
            self.proposals.expire(now_s)
            self.reads.expire(now_s)
            self.forwarder.expire(now_s)
            self._check_voter_status()
            self.gate.warn_of_outdated()
            self.snapshots.evict()
        if not self._scheduled:
            self._process()

    def wake(self) -> None:
        """Schedules `_process`. Call it after calling the core from outside this class."""
        if not self._scheduled:
            self._wake()

    def stop(self) -> None:
        """Stops the node, and answers every pending request at once.

        Writes that have started get an unknown outcome, and requests that have not are refused.
        """
        self._stopped = True
        self.requests.abandon()
        self.proposals.abandon()
        self.reads.expire(float("inf"))
        self._lock_waiters.expire(float("inf"))
        self.forwarder.abandon()
        self.snapshots.stop()

    def _submit_forwarded(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Queues a request that another member forwarded, and schedules processing if necessary."""
        if self.requests.enqueue_forwarded(kind, command, slot) and not self._scheduled:
            self._wake()

    def _step(self, peer: NodeId, payload: bytes) -> None:
        """Passes a frame of Raft messages from `peer` to the core, and processes the result now or soon.

        Raises ProtocolError for a malformed message or another sender. Does nothing once the node has
        stopped.
        """
        if self._stopped:
            return
        try:
            for message in decode(payload):
                if message.sender != peer:
                    raise ProtocolError(f"a message of {message.sender!r} on the connection of {peer!r}")
                try:
                    self.core.step(message)
                except Exception as error:
                    self._handle_error(error)
        except MalformedMessage as error:
            raise ProtocolError(str(error)) from error
        if not self._scheduled:
            if self._should_process_now():
                self._process()
            else:
                self._wake()

    def _should_process_now(self) -> bool:
        """Returns whether to process a message now instead of at the end of the loop iteration.

        Under light load there is nothing to batch, and waiting would be most of the latency.
        """
        if self.core.role == "leader":
            return len(self.proposals) + self.reads.read_count <= _MAX_PENDING_FOR_IMMEDIATE
        return not self._syncing

    def _wake(self) -> None:
        """Schedules `_process` on the event loop, and notes that a call is pending."""
        self._scheduled = True
        self._scheduler.call_soon(self._process)

    def _process(self) -> None:
        """Starts the queued requests, carries out the core's Readys, serves confirmed reads, and starts a
        snapshot or sync if due. Schedules itself again if work remains. Does nothing once the node has
        stopped.
        """
        self._scheduled = False
        if self._stopped:
            return
        core = self.core
        requests = self.requests
        try:
            if not (self._syncing and self._should_batch_requests()):
                requests.start()
            readys = 0
            while core.has_ready():
                self._handle_ready(core.ready())
                readys += 1
                if readys == _MAX_READYS_PER_ITERATION:
                    self._wake()
                    break
            if self.reads.read_count:
                self.reads.serve_ready()
            if self.snapshots.is_due():
                self.snapshots.take()
            if self._must_sync or self._after_sync:
                self._start_sync()
            if requests.is_holding and not self._scheduled and requests.can_release():
                self._wake()
        except Exception as error:
            self._handle_error(error)

    def _should_batch_requests(self) -> bool:
        """Returns whether to hold requests back until the current sync has ended.

        With many groups in one process, each gets few requests per loop iteration, and every proposal costs a
        round trip to each follower.
        """
        return self._shares_log and len(self.proposals) > _BATCHING_THRESHOLD

    def _handle_error(self, error: Exception) -> None:
        """Stops the member, because an exception leaves the core or the state machine inconsistent.

        A MalformedMessage is the sender's fault and leaves the state intact, so it is raised again instead.
        """
        if isinstance(error, MalformedMessage):
            raise error
        self._fail(error)

    def _fail(self, error: Exception) -> None:
        """Marks the node as stopped, and passes the fatal error to the `on_broken` callback."""
        self._stopped = True
        self._on_broken(error)

    def _explain_no_room(self) -> str | None:
        """Returns the reason why writes must be refused now, or None if there is room."""
        storage = self._storage
        if storage.pending_bytes > MAX_PENDING_BYTES:
            return f"{storage.pending_bytes} bytes wait for the disk"
        if self.snapshots.log_is_full:
            return f"the log has {storage.log_bytes} bytes and waits for a snapshot"
        return None

    def _handle_ready(self, ready: Ready) -> None:
        """Does the work of one Ready, in the order that `Ready` documents.

        Buffers its writes for the next sync, reports its events, sends its messages, applies its committed
        entries, and confirms or fails its reads.
        """
        if ready.received:
            earlier, later = ready.split_received()
            self.snapshots.receive(earlier)
            if ready.snapshot is not None:
                moment("snapshotReceived")
                self.snapshots.install(ready.snapshot, self._on_snapshot_loaded)
            self.snapshots.receive(later)
            self._must_sync = True
        if ready.entries:
            self._storage.add_entries(ready.entries)
            self._last_to_sync = ready.entries[-1]
        if ready.hard_state is not None:
            self._hard_state = ready.hard_state
        self._must_sync |= ready.must_sync
        # Events are reported first, so that by logical clocks an election precedes the effects of its
        # messages.
        for event in ready.events:
            self._reporter.report_core_event(event)
        if ready.messages:
            self._send(ready.messages)
        if ready.chunks:
            self.snapshots.send(ready.chunks)
        if ready.after_persist:
            self._send_after_sync(ready.after_persist)
        for event in ready.events:
            self._handle_event(event)
        if ready.committed:
            moment("committed")
            self._apply(ready.committed)
        for context, index in ready.read_states:
            self.reads.confirm(context, index)
        for context in ready.lost_reads:
            self.reads.fail(context)

    def _handle_event(self, event: CoreEvent) -> None:
        """Logs a core event. A new configuration updates the peers; a won election reaches a failpoint."""
        if log.isEnabledFor(logging.INFO):
            log.info("%s", format_event(event))
        if event.type == "ConfigurationChanged":
            self._update_peers()
        elif event.type == "LeaderElected":
            moment("elected")

    def _update_peers(self) -> None:
        """Updates the peer links to match the configuration in force, unless it has no members."""
        configuration = self.core.configuration
        if configuration.members:
            self._peers.update_peers(
                {
                    member_id: (address.host, address.peer_port)
                    for member_id, address in configuration.addresses.items()
                    if member_id != self.member_id
                }
            )

    def _is_reachable(self, peer: NodeId) -> bool:
        """Returns whether the link to the peer exists and is currently connected."""
        link = self._links.get(peer)
        return link is not None and link.connected

    def _check_voter_status(self) -> None:
        """Calls `on_vote`, at most once, if this member is a voter in a committed configuration."""
        core = self.core
        if (
            self._on_vote is not None
            and self.member_id in core.configuration.voters
            and core.configuration_index <= core.commit
        ):
            on_vote = self._on_vote
            self._on_vote = None
            on_vote()

    def _apply(self, entries: list[Entry]) -> None:
        """Applies committed entries to the store, replies to the clients that wait for them, and reports the
        checkpoints that are due. While a snapshot is being loaded, defers the entries instead.
        """
        if self.snapshots.defer_if_loading(entries):
            return  # They are applied once the snapshot has been loaded.
        store = self.store
        applied = self.proposals.on_applied
        reporter = self._reporter
        for entry in entries:
            applied(entry.index, entry.term, store.apply(entry))
            if entry.index % reporter.stride == 0:
                reporter.report_checkpoint(store)
        if self._lock_waiters.count:
            self._lock_waiters.wake()

    def _send_after_sync(self, messages: list[Message]) -> None:
        """Sends messages once all buffered data is synced. Drops them if too many are waiting already."""
        # The deliberate bug ackBeforeSync sends acknowledgements before their data is on disk.
        if self._acks_before_sync or not (self._must_sync or self._syncing):
            self._send(messages)
        elif len(self._after_sync) < MAX_WAITING_MESSAGES:
            self._after_sync += messages

    def _start_sync(self) -> None:
        """Starts a sync of all buffered data, unless one is in progress."""
        if self._syncing:
            return
        if self._hard_state is not None:
            self._storage.add_hard_state(self._hard_state)
            self._hard_state = None
        messages = self._after_sync
        self._after_sync = []
        last = self._last_to_sync
        self._last_to_sync = None
        self._must_sync = False
        self._syncing = True
        moment("beforeSync")
        self._storage.start_sync(self._disk, partial(self._on_synced, messages, last))

    def _on_synced(self, messages: list[Message], last: Entry | None) -> None:
        """Sends the messages that waited for the sync, reports the last synced entry to the core, and
        processes the resulting work, unless the node has stopped.
        """
        self._syncing = False
        self.syncs += 1
        moment("synced")
        if self._stopped:
            return
        try:
            self._send(messages)
            if last is not None:
                self.core.persisted(last.index, last.term)
        except Exception as error:
            self._handle_error(error)
        self._process()

    def _on_snapshot_loaded(self, deferred: list[Entry]) -> None:
        """Applies the entries that were committed while the leader's snapshot was being loaded."""
        if self._stopped:
            return
        try:
            self._apply(deferred)
        except Exception as error:
            self._handle_error(error)
        self.wake()

    def _on_snapshot_taken(self, meta: SnapshotMeta, took_s: float) -> None:
        """Logs and reports a finished snapshot, and then reaches the failpoint `snapshotTaken`."""
        detail = f"{meta.size} bytes in {took_s * 1000:.0f} ms"
        log.info("SnapshotTaken index=%d %s", meta.index, detail)
        self._reporter.report_snapshot(meta, detail)
        moment("snapshotTaken")

    def _send(self, messages: list[Message]) -> None:
        """Sends each message with entries as its own bulk frame, and all others in one urgent frame per peer.
        A message to this member goes straight to the core, and a message to a peer without a link is dropped.
        """
        urgent: dict[NodeId, list[Message]] = {}
        for message in messages:
            if message.to == message.sender:
                self.core.step(message)  # a sole voter's own vote, which is on disk now
            elif type(message) is Append and message.entries:
                link = self._links.get(message.to)
                if link is not None:
                    link.send_bulk(RAFT_CHANNEL, self.encode_entries([message]))
            else:
                urgent.setdefault(message.to, []).append(message)
        for peer, batch in urgent.items():
            link = self._links.get(peer)
            if link is not None:
                link.send_urgent(RAFT_CHANNEL, encode(batch))

    def _send_snapshot_chunk(self, message: InstallSnapshot) -> None:
        """Sends a chunk as bulk traffic; drops the chunk if there is no link or the node has stopped."""
        link = self._links.get(message.to)
        if link is not None and not self._stopped:
            link.send_bulk(RAFT_CHANNEL, encode([message]))
