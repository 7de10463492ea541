"""Instruments a process so that the observer sees every incoming message and every Ready.

`InstrumentedRaft` is the real core with hooks that feed the invariants (safety.py), the coverage marks
(marks.py) and the trace. The hooks do not change its behaviour.
"""

from collections.abc import Callable
from typing import Any

from faultlab.systems.raft.core.messages import (
    Entry,
    HardState,
    InstallSnapshot,
    Message,
    SnapshotMeta,
    SnapshotResponse,
    VoteRequest,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import CoreEvent, Ready
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.events import EventReporter
from faultlab.systems.raft.simulation.checks.observer import Observer, ProcessView
from faultlab.systems.raft.storage.store import Storage

STATE_STRIDE = 16
"""Entries between two comparisons of the members' whole states."""


class InstrumentedRaft(Raft):
    """A core that reports to an observer. Set `observer` and `view` before its first Ready."""

    observer: Observer
    view: ProcessView

    def step(self, message: Message) -> None:
        """Handles a message, after showing vote requests and snapshot messages to the observer."""
        kind = type(message)
        if kind is VoteRequest or kind is InstallSnapshot or kind is SnapshotResponse:
            self.observer.on_message(self.view, self, message)
        super().step(message)

    def ready(self) -> Ready:
        """Returns the core's next Ready, after showing the Ready to the observer."""
        ready = super().ready()
        self.observer.on_ready(self.view, self, ready)
        return ready


class SimEventReporter(EventReporter):
    """Passes snapshots and periodic states to the observer. Keeps events only if `keeps_events` is set."""

    observer: Observer
    view: ProcessView
    keeps_events: bool

    def report_core_event(self, event: CoreEvent) -> None:
        """Keeps the event only if `keeps_events` is set. The observer has already seen it in the Ready."""
        if self.keeps_events:
            super().report_core_event(event)

    def report_snapshot(self, meta: SnapshotMeta, detail: str) -> None:
        """Reports a durable snapshot to the observer, and as an event if `keeps_events` is set."""
        self.observer.on_snapshot_taken(self.view, meta.index)
        if self.keeps_events:
            super().report_snapshot(meta, detail)

    def report_checkpoint(self, store: KeyValueStore) -> None:
        """Has the observer compare the store with other members'.

        Called after every STATE_STRIDE-th entry.
        """
        self.observer.check_state(self.view, store)
        if self.keeps_events:
            super().report_checkpoint(store)


OnSynced = Callable[[list[Entry], HardState | None, SnapshotMeta | None], None]
"""Called after a sync with what became durable: entries, a hard state and an installed snapshot."""


class InstrumentedStorage:
    """Wraps the member's storage and reports what becomes durable."""

    def __init__(self, storage: Storage, synced: OnSynced) -> None:
        self._storage = storage
        self._on_synced = synced
        self._entries: list[Entry] = []
        self._state: HardState | None = None
        self._installed: SnapshotMeta | None = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._storage, name)

    # The node reads these two in every loop iteration, and `__getattr__` is ten times slower than a property.

    @property
    def bytes_behind_snapshot(self) -> int:
        """The wrapped storage's count of log bytes written since the latest snapshot."""
        return self._storage.bytes_behind_snapshot

    @property
    def pending_bytes(self) -> int:
        """The wrapped storage's count of bytes that are batched but not yet submitted to the disk."""
        return self._storage.pending_bytes

    def add_entries(self, entries: list[Entry]) -> None:
        """Records the entries and passes them to the storage."""
        self._entries += entries
        self._storage.add_entries(entries)

    def add_hard_state(self, state: HardState) -> None:
        """Records the hard state and passes it to the storage."""
        self._state = state
        self._storage.add_hard_state(state)

    def install(self, meta: SnapshotMeta, disk: Any, done: Any) -> None:
        """Installs a snapshot and discards the entries batched before it."""
        self._entries = []
        self._installed = meta
        self._storage.install(meta, disk, done)

    def start_sync(self, disk: Any, done: Any) -> None:
        """Starts a sync. Once the disk completes it, reports the entries, hard state and snapshot recorded
        before the sync as durable, and calls `done`.
        """
        entries = self._entries
        self._entries = []
        state = self._state
        self._state = None
        installed = self._installed
        self._installed = None

        def on_synced() -> None:
            self._on_synced(entries, state, installed)
            done()

        self._storage.start_sync(disk, on_synced)
