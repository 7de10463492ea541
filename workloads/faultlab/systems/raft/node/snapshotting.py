"""The snapshot lifecycle: taking, sending to lagging followers, receiving and installing (thesis, 5).

Nothing here stalls the event loop or the log, because all file access runs as jobs on the disk queue:

- A snapshot is written from a frozen copy of the state, one slice per job, between the writes of the log.
- Chunks for a follower are read by jobs, after the whole file has been verified once.
- A received snapshot is loaded by a job. Entries that are committed meanwhile are deferred.

A leader whose snapshot file is damaged exits: its disk has lost synced data, so the log may be damaged as
well. Another member then leads, and has a snapshot of its own.
"""

from collections.abc import Callable, Iterator
from itertools import islice

import msgspec

from faultlab.contract.member import RaftConfig
from faultlab.systems.raft.core.log import ENTRY_OVERHEAD_BYTES
from faultlab.systems.raft.core.messages import Entry, InstallSnapshot, NodeId, SnapshotMeta
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import ReceivedChunk, SnapshotChunkRequest
from faultlab.systems.raft.kv.snapshot import FrozenStore, read_chunks
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.storage.errors import DamagedLog
from faultlab.systems.raft.storage.snapshots import SnapshotWriter

_KEPT_FRACTION = 0.25
"""The share of the log between two snapshots that is kept for followers that lag slightly."""

_IN_MEMORY_BYTES = 4 * 1024 * 1024
"""How much of the log's end stays in memory if no follower is known to lack more.

A new member, or a follower that is further behind when the leader changes, gets a snapshot.
"""

_RESTORE_FACTOR = 2
"""While a follower is catching up from a snapshot, the next snapshot waits for this multiple of
`snapshot_log_bytes`. Two newer snapshots remove the file that is being sent, and a slow follower must then
start again. Until then all entries after its snapshot stay in memory: about 4 times `snapshot_log_bytes`.
"""

_MAX_LOG_FACTOR = 4
"""Writes are refused once the log reaches this multiple of the snapshot threshold."""
_MIN_LOG_BYTES = 4 * 1024 * 1024

_BLOCKS_PER_JOB = 4
"""Blocks verified per disk job: 4 MiB, a few milliseconds."""

_VERIFIED_FOR_S = 10.0
"""How long a verification stays valid, so that resending the first chunk does not reread the file."""


class _SnapshotInProgress(msgspec.Struct):
    """One snapshot that is being written."""

    meta: SnapshotMeta
    keep_after: int
    """The log may then be compacted up to here."""
    slices: Iterator[bytes]
    writer: SnapshotWriter
    started_s: float
    ended: bool = False


class SnapshotManager:
    """Takes, sends, receives and installs the snapshots of one member."""

    def __init__(
        self,
        config: RaftConfig,
        core: Raft,
        store: KeyValueStore,
        host: Host,
        send: Callable[[InstallSnapshot], None],
        on_taken: Callable[[SnapshotMeta, float], None],
        on_broken: Callable[[DamagedLog], None],
    ) -> None:
        """Takes the node's components and three callbacks.

        `send` sends a chunk to a follower. `on_taken(meta, seconds)` is called when a snapshot is on disk.
        `on_broken(error)` is called when a snapshot to be sent is damaged, so that this member must exit.
        """
        self._core = core
        self._store = store
        self._scheduler = host.scheduler
        self._storage = host.storage
        self._disk = host.disk
        self._memory = host.memory
        self._send = send
        self._on_taken = on_taken
        self._on_broken = on_broken
        self._limit_bytes = config.snapshot_log_bytes
        self._max_log_bytes = max(_MAX_LOG_FACTOR * config.snapshot_log_bytes, _MIN_LOG_BYTES)
        """The log size beyond which writes are refused; see `log_is_full`."""
        self._in_progress: _SnapshotInProgress | None = None
        self._stopped = False
        self._verifying: dict[int, dict[NodeId, SnapshotChunkRequest]] = {}
        """The first chunks that wait for verification, by snapshot index, one per follower."""
        self._verified: tuple[int, float] | None = None
        """The index and time of the last snapshot verified."""
        self._loading: SnapshotMeta | None = None
        self._deferred: list[Entry] = []
        self.taken = 0
        self.installed = 0
        self.chunks_sent = 0

    @property
    def loading(self) -> bool:
        """Whether the state machine is behind the log because a snapshot is being loaded."""
        return self._loading is not None

    # Taking a snapshot.

    @property
    def log_is_full(self) -> bool:
        """Whether writes must be refused until the next snapshot, which is then due."""
        if self.log_memory_bytes >= self._memory.max_log_bytes:
            return True
        storage = self._storage
        return storage.bytes_behind_snapshot >= self._limit_bytes and storage.log_bytes > self._max_log_bytes

    @property
    def log_memory_bytes(self) -> int:
        """The memory that the applied entries after the snapshot take if all of them are loaded."""
        entries = self._store.applied_index - self._core.snapshot.index
        return self._storage.bytes_behind_snapshot + ENTRY_OVERHEAD_BYTES * entries

    def is_due(self) -> bool:
        """Returns whether a follower needs a new snapshot, or the log has outgrown its size or its memory.

        Poll this on a timer too: while writes are refused nothing is applied, and only a snapshot ends that.
        For the same reason a full log does not wait for a follower that is catching up.
        """
        if self._in_progress is not None or self._loading is not None:
            return False
        if self._core.needs_snapshot:
            return True
        new_bytes = self._storage.bytes_behind_snapshot
        entries = self._store.applied_index - self._core.snapshot.index
        # This is `log_memory_bytes`, inlined because it runs several times for each write.
        fits = new_bytes + ENTRY_OVERHEAD_BYTES * entries < self._memory.snapshot_log_bytes
        if (fits and new_bytes < self._limit_bytes) or entries <= 0:
            return False
        return (
            new_bytes >= _RESTORE_FACTOR * self._limit_bytes
            or not self._core.is_restoring_follower
            or self.log_is_full
        )

    def evict(self) -> None:
        """Frees the memory of old entries, except while a leader's snapshot is being loaded."""
        if self._loading is None:
            self._core.evict(_IN_MEMORY_BYTES)

    def take(self) -> None:
        """Starts to write a snapshot of the store's current state, slice by slice in disk jobs.

        The log is compacted once the snapshot is durable.
        """
        frozen = self._store.freeze()
        index = frozen.applied_index
        meta = SnapshotMeta(index, frozen.applied_term, self._core.configuration_at(index))
        writer = self._storage.open_snapshot_writer()
        keep_after = self._core.find_compaction_index(
            index, _KEPT_FRACTION
        )  # Later these entries may be evicted.
        slices = frozen.chunks(consume=True)
        self._in_progress = taking = _SnapshotInProgress(
            meta, keep_after, slices, writer, self._scheduler.time()
        )

        def write() -> None:
            data = next(taking.slices, None)
            if data is not None:
                writer.write(data)
            else:
                taking.meta = writer.finish(taking.meta)
                taking.ended = True

        def on_written() -> None:
            if self._in_progress is not taking:
                return  # Abandoned, because a newer snapshot was installed.
            if self._stopped:
                self._disk.run(writer.discard, _do_nothing)
            elif taking.ended:
                self._finish_snapshot(taking)
            else:
                self._disk.run(write, on_written)

        self._disk.run(write, on_written)

    def stop(self) -> None:
        """Abandons the snapshot that is being taken, because a shard's files may be removed next."""
        self._stopped = True

    def _finish_snapshot(self, taking: _SnapshotInProgress) -> None:
        """Compacts the log in memory and on disk and reports the snapshot, now that it is durable.

        Does nothing if the core has meanwhile received a snapshot that is at least as new.
        """
        if taking.meta.index <= self._core.snapshot.index:
            return  # The core has received a leader's snapshot, and `install` comes next.
        self._in_progress = None
        self._core.compact(taking.meta, taking.keep_after)
        self._storage.compact(taking.meta, taking.keep_after, self._disk, _do_nothing)
        self.taken += 1
        self._on_taken(taking.meta, self._scheduler.time() - taking.started_s)

    # Sending a snapshot.

    def send(self, requests: list[SnapshotChunkRequest]) -> None:
        """Reads and sends the chunks that the core requests. The core requests a missing chunk again."""
        for request in requests:
            if request.offset or self._is_verified(request.meta):
                self._read_and_send(request)
            else:
                self._verify_and_send(request)

    def _is_verified(self, meta: SnapshotMeta) -> bool:
        """Returns whether this snapshot's file was verified within the last `_VERIFIED_FOR_S`."""
        if self._verified is None:
            return False
        index, at_s = self._verified
        return index == meta.index and self._scheduler.time() - at_s < _VERIFIED_FOR_S

    def _verify_and_send(self, request: SnapshotChunkRequest) -> None:
        """Verifies the whole file in disk jobs before sending its first chunk, since the follower would
        notice damage only later. A request for a file that is already being verified waits for that result.
        """
        meta = request.meta
        waiting = self._verifying.get(meta.index)
        if waiting is not None:
            waiting[request.to] = request
            return
        self._verifying[meta.index] = {request.to: request}
        blocks = self._storage.read_snapshot(meta)
        has_more = True
        errors: list[DamagedLog | FileNotFoundError] = []

        def read() -> None:
            nonlocal has_more
            try:
                has_more = sum(1 for _ in islice(blocks, _BLOCKS_PER_JOB)) == _BLOCKS_PER_JOB
            except (DamagedLog, FileNotFoundError) as error:
                errors.append(error)

        def on_read() -> None:
            if has_more and not errors:
                self._disk.run(read, on_read)
            else:
                self._finish_verification(meta, errors)

        self._disk.run(read, on_read)

    def _finish_verification(self, meta: SnapshotMeta, errors: list[DamagedLog | FileNotFoundError]) -> None:
        """Sends the chunks that waited for a snapshot file's check, unless the file is gone or damaged.

        Damage is reported as fatal.
        """
        waiting = self._verifying.pop(meta.index)
        for error in errors:
            if isinstance(error, DamagedLog):
                self._on_broken(error)
            return  # The file is damaged, or was removed after newer snapshots were taken.
        self._verified = meta.index, self._scheduler.time()
        for request in waiting.values():
            self._read_and_send(request)

    def _read_and_send(self, request: SnapshotChunkRequest) -> None:
        """Reads a chunk in a disk job and sends it, unless its file is gone."""
        found: list[bytes] = []

        def read() -> None:
            data = self._storage.read_snapshot_chunk(request.meta, request.offset, request.length)
            if data is not None:
                found.append(data)

        def on_read() -> None:
            for data in found:
                self.chunks_sent += 1
                self._send(request.build_message(data))

        self._disk.run(read, on_read)

    # Receiving a snapshot.

    def receive(self, chunks: list[ReceivedChunk]) -> None:
        """Queues the chunks of a leader's snapshot for writing, after all earlier disk jobs."""
        for chunk in chunks:
            self._receive(chunk)

    def _receive(self, chunk: ReceivedChunk) -> None:
        """Writes a received chunk to the incoming snapshot's file in a disk job."""
        self._disk.run(
            lambda: self._storage.incoming.write(chunk.meta, chunk.offset, chunk.data), _do_nothing
        )

    def install(self, meta: SnapshotMeta, done: Callable[[list[Entry]], None]) -> None:
        """Restarts the log from a received snapshot, and loads the snapshot into the state machine.

        `done` is then called with the entries that were committed meanwhile, which must be applied.
        """
        if self._in_progress is not None:
            # At most one job of the abandoned snapshot is ahead in the queue, and no more will follow.
            self._disk.run(self._in_progress.writer.discard, _do_nothing)
            self._in_progress = None
        self._loading = meta
        self._deferred = []
        self._storage.install(meta, self._disk, _do_nothing)
        loaded_stores: list[FrozenStore] = []

        def load() -> None:
            if self._loading is meta:
                loaded_stores.append(read_chunks(self._storage.read_snapshot(meta)))

        def on_loaded() -> None:
            if self._loading is not meta:
                return  # A newer snapshot is being installed.
            self._store.load(loaded_stores[0])
            self._loading = None
            self.installed += 1
            deferred = self._deferred
            self._deferred = []
            done(deferred)

        self._disk.run(load, on_loaded)

    def defer_if_loading(self, entries: list[Entry]) -> bool:
        """Keeps the entries for later if a snapshot is being loaded, and returns whether it did.

        Their number is bounded by what a leader sends ahead of acknowledgements, because these wait for the
        disk just as the loading does.
        """
        if self._loading is None:
            return False
        self._deferred += entries
        return True


def _do_nothing() -> None:
    """Serves as the callback of a disk job that needs none."""
