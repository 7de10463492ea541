"""Batches entries, hard state, peers and log resets while the disk is busy."""

from abc import ABC, abstractmethod
from collections.abc import Callable

from faultlab.runtime.disk import DiskQueue
from faultlab.systems.raft.core.messages import Entry, HardState, NodeId

from .groups import GroupBody, Reset


class BatchingLog(ABC):
    """The log as `Storage` writes to it. Buffers records; a subclass decides where their bytes go."""

    def __init__(self, peers: dict[NodeId, str]) -> None:
        self.peers = peers
        """The uuid of each peer's data."""
        self.appended_bytes = 0
        """Bytes submitted to the disk since the start."""
        self._has_batch = False
        self._new_reset: Reset | None = None
        self._new_entries: list[Entry] = []
        self._new_max_index = 0
        self._counted = self._counted_bytes = 0
        self._new_hard_state: HardState | None = None
        self._new_peers: dict[NodeId, str] = {}

    @property
    @abstractmethod
    def log_bytes(self) -> int:
        """The size of the log in bytes."""

    @property
    def pending_bytes(self) -> int:
        """Payload bytes that are batched but not yet submitted to the disk."""
        entries = self._new_entries
        for position in range(self._counted, len(entries)):
            self._counted_bytes += len(entries[position].data)
        self._counted = len(entries)
        return self._counted_bytes

    def add_entries(self, entries: list[Entry]) -> None:
        """Buffers at least one entry. Each entry replaces the log from its index on."""
        self._new_entries += entries
        self._new_max_index = max(self._new_max_index, entries[-1].index)
        self._has_batch = True

    def add_hard_state(self, state: HardState) -> None:
        """Buffers a hard state that replaces the previous one."""
        self._new_hard_state = state
        self._has_batch = True

    def add_peer(self, peer: NodeId, uuid: str) -> None:
        """Records the uuid of a peer's data in `peers`, and buffers it for the next write."""
        self.peers[peer] = uuid
        self._new_peers[peer] = uuid
        self._has_batch = True

    def reset(self, reset: Reset) -> None:
        """Restarts the log after a snapshot, and drops the buffered entries.

        The job that installs the snapshot must be queued before the job of this batch.
        """
        self._new_reset = reset
        self._forget_entries()
        self._has_batch = True

    @abstractmethod
    def take_write_job(self) -> Callable[[], None] | None:
        """Empties the buffer, and returns the disk job that makes it durable; None if it was empty."""

    @abstractmethod
    def drop_until(self, index: int, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Frees the space of the entries up to `index`, which are no longer needed, and then calls `done`."""

    @abstractmethod
    def close(self) -> None:
        """Writes the buffered records. No disk job may be in progress."""

    def _take_body(self) -> GroupBody:
        """Returns the buffered records and clears the buffer."""
        body = GroupBody(self._new_reset, self._new_entries, self._new_hard_state, self._new_peers)
        if self._new_entries:
            self._forget_entries()
        self._new_hard_state = None
        if self._new_peers:
            self._new_peers = {}
        self._new_reset = None
        self._has_batch = False
        return body

    def _forget_entries(self) -> None:
        """Clears the buffered entries, their highest index and their size counters."""
        self._new_entries = []
        self._new_max_index = 0
        self._counted = self._counted_bytes = 0
