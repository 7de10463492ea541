"""Batches entries, hard state, peers and log resets while the disk is busy."""

from abc import ABC, abstractmethod
from collections.abc import Callable

from faultlab.runtime.disk import DiskQueue
from faultlab.systems.raft.core.messages import Entry, HardState, NodeId

from .groups import GroupBody, Reset


class Gathering(ABC):
    """A log as `Storage` writes to it; where the bytes go is for a subclass to say."""

    def __init__(self, peers: dict[NodeId, str]) -> None:
        self.peers = peers
        """The uuids of others' data."""
        self.appended_bytes = 0
        """Bytes submitted to the disk since the start."""
        self._gathered = False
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
        for at in range(self._counted, len(entries)):
            self._counted_bytes += len(entries[at].data)
        self._counted = len(entries)
        return self._counted_bytes

    def add_entries(self, entries: list[Entry]) -> None:
        """One at least. Each replaces what the log has from its index on."""
        self._new_entries += entries
        self._new_max_index = max(self._new_max_index, entries[-1].index)
        self._gathered = True

    def add_hard_state(self, state: HardState) -> None:
        """Replaces the last one."""
        self._new_hard_state = state
        self._gathered = True

    def add_peer(self, peer: NodeId, uuid: str) -> None:
        """Adds to what is known of others."""
        self.peers[peer] = uuid
        self._new_peers[peer] = uuid
        self._gathered = True

    def reset(self, reset: Reset) -> None:
        """The log continues after a snapshot that is installed by a job given before this group's."""
        self._new_reset = reset
        self._forget_entries()
        self._gathered = True

    @abstractmethod
    def take(self) -> Callable[[], None] | None:
        """The job that makes durable what was gathered; None if nothing was."""

    @abstractmethod
    def drop_until(self, index: int, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Entries up to `index` are no longer needed."""

    @abstractmethod
    def close(self) -> None:
        """Writes what was gathered. No job may be under way."""

    def _take_body(self) -> GroupBody:
        """Returns the buffered records and clears the buffer."""
        body = GroupBody(self._new_reset, self._new_entries, self._new_hard_state, self._new_peers)
        if self._new_entries:
            self._forget_entries()
        self._new_hard_state = None
        if self._new_peers:
            self._new_peers = {}
        self._new_reset = None
        self._gathered = False
        return body

    def _forget_entries(self) -> None:
        self._new_entries, self._new_max_index = [], 0
        self._counted = self._counted_bytes = 0
