"""The smallest host for a Raft core: a disk in memory that syncs at once, and a list as state machine."""

import random
from collections.abc import Callable, Iterator

from faultlab.systems.raft.checksum import crc32c
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, EntryKind, HardState, Message, SnapshotMeta
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import Ready

from .formatting import format_entries, format_event


class TranscriptMember:
    """One core with its durable state and the commands that it has applied."""

    def __init__(self, config: CoreConfig, initial: Configuration, clock_ns: Callable[[], int]) -> None:
        self.name = config.id
        self._config = config
        self._clock_ns = clock_ns
        self._hard_state = HardState()
        self._log: list[Entry] = []
        self._snapshot = SnapshotMeta(configuration=initial)
        self._snapshot_files = {0: b""}
        self.restart()

    def restart(self) -> None:
        """Starts a new core from the durable state, resets the state machine to the snapshot, and forgets
        pending reads.
        """
        rng = random.Random(self.name)
        self.core = Raft(self._config, self._hard_state, self._snapshot, list(self._log), rng, self._clock_ns)
        self._incoming = b""
        self._read_indexes: list[int] = []
        self._restore()

    def drain(self) -> Iterator[str | Message]:
        """Handles every Ready, and yields the lines to print and the messages to send."""
        while self.core.has_ready():
            ready = self.core.ready()
            for step in (*map(format_event, ready.events), *self._persist(ready), *self._apply(ready)):
                if step is not None:
                    yield f"{self.name} {step}"
            yield from ready.messages
            yield from ready.after_persist
            for chunk in ready.chunks:
                file = self._snapshot_files[chunk.meta.index]
                yield chunk.build_message(file[chunk.offset : chunk.offset + chunk.length])

    def take_snapshot(self) -> None:
        """Replaces all applied entries with a snapshot."""
        index, term = self._applied
        file = self._snapshot_files[index] = b" ".join(self._commands)
        self._snapshot = SnapshotMeta(index, term, self.core.configuration_at(index), len(file), crc32c(file))
        self.core.compact(self._snapshot, index)
        self._log = [entry for entry in self._log if entry.index > index]

    def format_status(self) -> str:
        """Describes the role and the durable state in one line."""
        core = self.core
        meta = self._snapshot
        snapshot = f"snapshot={meta.index}@{meta.term} " if meta.index else ""
        return (
            f"{self.name} {core.role:9} term={core.term} vote={self._hard_state.vote or '-'}"
            f" commit={core.commit} {snapshot}{format_entries(self._log)}"
        )

    def _restore(self) -> None:
        """Resets the state machine to the latest snapshot."""
        self._commands = self._snapshot_files[self._snapshot.index].split()
        self._applied = self._snapshot.index, self._snapshot.term

    def _persist(self, ready: Ready) -> Iterator[str]:
        """Stores a Ready's snapshot, hard state and entries, and tells the core that the entries are synced.

        Yields a line if entries were discarded.
        """
        for chunk in ready.received:
            self._incoming = self._incoming[: chunk.offset] + chunk.data
        if ready.snapshot is not None:
            self._snapshot = ready.snapshot
            self._log = []
            self._snapshot_files[ready.snapshot.index] = self._incoming
            self._restore()
        if ready.hard_state is not None:
            self._hard_state = ready.hard_state
        if ready.entries:
            kept = [entry for entry in self._log if entry.index < ready.entries[0].index]
            if discarded := self._log[len(kept) :]:
                yield f"discards {format_entries(discarded)}"
            self._log = kept + ready.entries
            self.core.persisted(self._log[-1].index, self._log[-1].term)

    def _apply(self, ready: Ready) -> Iterator[str]:
        """Applies a Ready's committed entries and serves its reads, and yields a line for each."""
        for entry in ready.committed:
            self._applied = entry.index, entry.term
            if entry.kind == EntryKind.COMMAND and entry.data:
                self._commands.append(entry.data)
        if ready.committed:
            yield f"applies {format_entries(ready.committed)}"
        self._read_indexes += [index for _, index in ready.read_states]
        while self._read_indexes and self._read_indexes[0] <= self._applied[0]:
            state = b" ".join(self._commands).decode() or "empty"
            yield f"serves the read at index {self._read_indexes.pop(0)}: {state}"
        for _ in ready.lost_reads:
            yield "fails the read"
