"""One member's log in memory, and how far it is committed, applied, written and synced.

    offset, snapshot.index <= applied <= commit <= last_index
    synced <= written <= last_index

`written` is the last entry that the host was given to write, and `synced` the last that it has fdatasynced.

The log begins after `offset`. Earlier entries are compacted (thesis, 5.1), and only their last term is known.
Entries between `offset` and the snapshot's index are a tail kept for followers that lag a little. To save
memory, `offset` may also pass the snapshot (`evict`); the entries between the two are then only on the disk.

`applied` may exceed `commit` only as the result of a deliberate bug (`break_rule`): see `truncate`.

A follower that needs an evicted entry gets a snapshot: reading it back would need an index and I/O in here.
"""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Iterable
from itertools import accumulate
from operator import attrgetter

from faultlab.systems.raft.core.configuration import Configuration, decode_configuration
from faultlab.systems.raft.core.messages import Entry, EntryKind, SnapshotMeta
from faultlab.systems.raft.errors import BadState, MalformedMessage

ENTRY_OVERHEAD_BYTES = 160
"""Approximate memory per entry besides its payload: object, integers, bytes header and list slots (162
measured with CPython 3.12). It dominates for small entries."""

_term = attrgetter("term")
_data = attrgetter("data")
_kind = attrgetter("kind")


class ConfigurationHistory:
    """The snapshot's configuration and those of the entries after the snapshot, oldest first."""

    __slots__ = ("_configurations",)

    def __init__(self, index: int, configuration: Configuration) -> None:
        self._configurations = [(index, configuration)]

    @property
    def latest(self) -> Configuration:
        """The configuration in force: the last in the log, committed or not."""
        return self._configurations[-1][1]

    @property
    def latest_index(self) -> int:
        """The index of the entry or snapshot that contains the latest configuration."""
        return self._configurations[-1][0]

    @property
    def base(self) -> Configuration:
        """The snapshot's configuration."""
        return self._configurations[0][1]

    def extend(self, configurations: Iterable[tuple[int, Configuration]]) -> None:
        """Records newly appended configurations with their indexes."""
        self._configurations += configurations

    def truncate(self, last: int) -> None:
        """Drops the configurations after index `last`, but never the snapshot's."""
        configurations = self._configurations
        while len(configurations) > 1 and configurations[-1][0] > last:
            configurations.pop()

    def compact(self, index: int) -> None:
        """Drops the oldest configurations, so that the one in force at `index` becomes the base."""
        configurations = self._configurations
        while len(configurations) > 1 and configurations[1][0] <= index:
            del configurations[0]

    def at(self, index: int) -> Configuration:
        """Returns the configuration in force at `index`; raises ValueError for an index before
        the snapshot."""
        for entry_index, configuration in reversed(self._configurations):
            if entry_index <= index:
                return configuration
        raise ValueError(
            f"the configuration at {index} is compacted; known are those from {self._configurations[0][0]} on"
        )

    def since(self, index: int) -> list[Configuration]:
        """Returns the configuration in force at `index`, followed by all later configurations."""
        later = [configuration for entry_index, configuration in self._configurations if entry_index > index]
        return [self.at(max(index, self._configurations[0][0])), *later]


def extract_configurations(entries: list[Entry]) -> list[tuple[int, Configuration]]:
    """Returns (index, configuration) for each configuration entry; raises MalformedMessage for a
    bad entry."""
    if not any(map(_kind, entries)):
        return []
    configurations: list[tuple[int, Configuration]] = []
    for entry in entries:
        if entry.kind == EntryKind.CONFIGURATION:
            configurations.append((entry.index, decode_configuration(entry.data)))
        elif entry.kind:
            raise MalformedMessage(f"entry {entry.index} is of unknown kind {entry.kind}; expected 0 or 1")
    return configurations


class _UnsyncedBatch:
    """A batch of entries that the host is writing. `valid_until` is its last entry that was not truncated."""

    __slots__ = ("last_index", "last_term", "valid_until")

    def __init__(self, last_index: int, last_term: int) -> None:
        self.last_index = last_index
        self.last_term = last_term
        self.valid_until = last_index


class RaftLog:
    """The entries from `offset` + 1 on, without gaps and with terms that never decrease."""

    __slots__ = (
        "_cumulative_bytes",
        "_entries",
        "_offset_term",
        "_unsynced_batches",
        "applied",
        "commit",
        "history",
        "last_index",
        "offset",
        "previous_snapshot",
        "snapshot",
        "synced",
        "written",
    )

    def __init__(self, snapshot: SnapshotMeta, entries: list[Entry], commit: int) -> None:
        """Takes ownership of `entries`, which are all synced and may begin before the snapshot's end.

        Entries that contradict the snapshot or end before it are dropped: a crash came between the sync of
        the snapshot and that of the log. Raises BadState for a gap, or for a log that ends before `commit`.
        """
        entries = _check_indexes(entries, snapshot)
        self.snapshot = self.previous_snapshot = snapshot
        self.offset = snapshot.index
        self._offset_term = snapshot.term
        if entries and entries[0].index <= snapshot.index:
            if _contains_snapshot_end(entries, snapshot):
                self.offset = entries[0].index
                self._offset_term = entries[0].term
                entries = entries[1:]
            else:
                entries = []
        self._entries = entries
        self._cumulative_bytes = list(accumulate(map(len, map(_data, entries)), initial=0))
        """Running totals of payload bytes, so that the size of any range of entries is one subtraction."""
        self._unsynced_batches: deque[_UnsyncedBatch] = deque()
        self.last_index = self.written = self.synced = self.offset + len(entries)
        if commit > self.last_index:
            raise BadState(
                f"entries up to {commit} were committed but the log ends at {self.last_index}; restore it"
            )
        self.commit = max(commit, snapshot.index)
        self.applied = snapshot.index
        self.history = ConfigurationHistory(snapshot.index, snapshot.configuration)
        self.history.extend(extract_configurations(self.range(snapshot.index + 1, self.last_index)))

    @property
    def last_term(self) -> int:
        """The term of the last entry, or the term at `offset` if no entries are in memory."""
        return self._entries[-1].term if self._entries else self._offset_term

    def term(self, index: int) -> int:
        """Returns the term of the entry at `index`, which must be at least `offset`."""
        if index > self.offset:
            return self._entries[index - self.offset - 1].term
        assert index == self.offset, f"entry {index} is compacted; the log begins behind {self.offset}"
        return self._offset_term

    def matches(self, index: int, term: int) -> bool:
        """Returns whether the entry at `index` has this term.

        Compacted entries are committed, so they match.
        """
        return index < self.offset or (index <= self.last_index and self.term(index) == term)

    def find_conflict_by_term(self, index: int, term: int) -> int:
        """Returns the highest index up to `index` whose term is at most `term`.

        The terms of compacted entries are unknown, so a result below `offset` only means that the answer is
        among them.
        """
        if index < self.offset:
            return index
        count = bisect_right(self._entries, term, hi=min(index, self.last_index) - self.offset, key=_term)
        if count or term >= self._offset_term:
            return self.offset + count
        return max(self.offset - 1, 0)

    def bytes_after(self, index: int) -> int:
        """Returns the memory used by the entries after `index`, which must be at least `offset`."""
        payload = self._cumulative_bytes[-1] - self._cumulative_bytes[index - self.offset]
        return payload + ENTRY_OVERHEAD_BYTES * (self.last_index - index)

    def bytes_between(self, after: int, last: int) -> int:
        """Returns the payload bytes of the entries after `after` (or `offset`, if later) up to `last`."""
        totals = self._cumulative_bytes
        offset = self.offset
        return totals[last - offset] - totals[max(after - offset, 0)] if last > offset else 0

    def find_compaction_index(self, index: int, share: float) -> int:
        """Returns the index to compact to, keeping `share` of the payload between the snapshot and
        `index`."""
        totals = self._cumulative_bytes
        position = min(index, self.last_index) - self.offset
        covered = totals[position] - totals[min(max(self.snapshot.index - self.offset, 0), position)]
        return self.offset + bisect_left(totals, totals[position] - share * covered, hi=position)

    def append(self, entries: list[Entry]) -> None:
        """Adds entries after the last one. The caller must add any configurations among them to `history`."""
        self._entries += entries
        totals = accumulate(map(len, map(_data, entries)), initial=self._cumulative_bytes.pop())
        self._cumulative_bytes += totals
        self.last_index += len(entries)

    def slice(self, first: int, max_bytes: int) -> list[Entry]:
        """Returns the entries from `first` on that fit into `max_bytes` of payload, but at least one."""
        totals = self._cumulative_bytes
        position = first - self.offset
        stop = bisect_right(totals, totals[position - 1] + max_bytes, lo=position) - 1
        return self._entries[position - 1 : max(stop, position)]

    def range(self, first: int, last: int) -> list[Entry]:
        """Returns the entries from `first` to `last`, both inclusive, as far as they exist."""
        offset = self.offset
        return self._entries[max(first - offset - 1, 0) : max(last - offset, 0)]

    def truncate(self, last: int) -> None:
        """Drops all entries after `last`. Their replacements must be appended before the next Ready.

        Only a deliberate bug can drop committed entries. `commit` then falls back to `last`, but `applied`
        does not, so the new entries at those indexes are never applied. This member's state machine is wrong
        from then on, as it would be in a real system with that bug.
        """
        del self._entries[last - self.offset :]
        del self._cumulative_bytes[last - self.offset + 1 :]
        self.last_index = last
        self.commit = min(self.commit, last)
        self.written = min(self.written, last)
        self.synced = min(self.synced, last)
        for batch in self._unsynced_batches:
            batch.valid_until = min(batch.valid_until, last)
        self.history.truncate(last)

    def install(self, meta: SnapshotMeta, *, keep_rest: bool = False) -> None:
        """Replaces the log with a snapshot, because the log contradicts it or ends before it (thesis, 5.3).

        `keep_rest` is the deliberate bug installKeepsLog: it keeps the entries after the snapshot's index.
        """
        rest = self.range(meta.index + 1, self.last_index) if keep_rest else []
        self._entries = rest
        self._cumulative_bytes = list(accumulate(map(len, map(_data, rest)), initial=0))
        self._unsynced_batches.clear()
        self.snapshot = self.previous_snapshot = meta
        self.offset = meta.index
        self._offset_term = meta.term
        self.applied = self.commit = meta.index
        self.written = self.synced = meta.index
        self.last_index = meta.index + len(rest)
        self.history = ConfigurationHistory(meta.index, meta.configuration)
        self.history.extend(extract_configurations(rest))

    def compact(self, meta: SnapshotMeta, keep_after: int) -> None:
        """Records the durable snapshot `meta`, and drops the entries up to `keep_after`."""
        self.previous_snapshot = self.snapshot
        self.snapshot = meta
        self.history.compact(meta.index)
        self._drop_until(keep_after)

    def evict(self, kept_bytes: int, max_index: int) -> None:
        """Drops the oldest entries from memory until `kept_bytes` are left.

        Drops only entries that are applied and synced, and none after `max_index`.
        """
        if self.bytes_after(self.offset) <= kept_bytes:
            return
        last = min(max_index, self.applied, self.commit, self.synced)
        candidates = range(self.offset, last)
        too_old = bisect_left(candidates, True, key=lambda index: self.bytes_after(index) <= kept_bytes)
        self._drop_until(self.offset + too_old)

    def _drop_until(self, keep_after: int) -> None:
        """Removes the entries up to and including index `keep_after`, and advances `offset` to match."""
        count = keep_after - self.offset
        if count > 0:
            self._offset_term = self.term(keep_after)
            self.offset = keep_after
            del self._entries[:count]
            del self._cumulative_bytes[:count]

    def take_unwritten(self) -> list[Entry]:
        """Returns the entries that the host must write next, and counts them as written but not synced."""
        if self.written == self.last_index:
            return []
        entries = self._entries[self.written - self.offset :]
        self.written = self.last_index
        self._unsynced_batches.append(_UnsyncedBatch(self.last_index, entries[-1].term))
        return entries

    def take_committed(self, limit: int) -> list[Entry]:
        """Returns up to `limit` committed entries for the host to apply, and counts them as applied."""
        if self.applied >= self.commit:
            return []
        first = self.applied - self.offset
        self.applied = min(self.commit, self.applied + limit)
        return self._entries[first : self.applied - self.offset]

    def mark_synced(self, last_index: int, last_term: int) -> bool:
        """Marks all batches up to the one with this last entry as durable; returns whether `synced` advanced.

        Batches, not indexes, are matched: an entry that was truncated and written again while the first
        write was being synced counts only with the second.
        """
        for count, batch in enumerate(self._unsynced_batches, start=1):
            if batch.last_index == last_index and batch.last_term == last_term:
                for _ in range(count):
                    self._unsynced_batches.popleft()
                advanced = batch.valid_until > self.synced
                self.synced = max(self.synced, batch.valid_until)
                return advanced
        return False


def _check_indexes(entries: list[Entry], snapshot: SnapshotMeta) -> list[Entry]:
    """Returns `entries` unchanged; raises BadState if there is a gap among them or after the snapshot."""
    if not entries:
        return entries
    first = entries[0].index
    if not 1 <= first <= snapshot.index + 1:
        raise BadState(
            f"the log begins with entry {first} after a snapshot up to {snapshot.index}; expected no gap"
        )
    for position, entry in enumerate(entries, start=first):
        if entry.index != position:
            raise BadState(
                f"entry {entry.index} is at position {position} of the log; expected no gap from {first}"
            )
    return entries


def _contains_snapshot_end(entries: list[Entry], snapshot: SnapshotMeta) -> bool:
    """Returns whether `entries` contain the last entry that the snapshot covers, with the same term."""
    position = snapshot.index - entries[0].index
    return position < len(entries) and entries[position].term == snapshot.term
