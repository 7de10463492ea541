"""Replays a log's segments, and finds the recovered state and the position of the next write."""

from collections.abc import Iterator
from operator import attrgetter
from pathlib import Path

import msgspec

from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.messages import Entry, HardState, NodeId, SnapshotMeta

from ..rules import Rule
from .directories import list_segments, list_snapshots
from .errors import DamagedLog, ForeignLog
from .groups import (
    FORMAT,
    SECTOR_BYTES,
    GroupBody,
    GroupHeader,
    Owner,
    WritePosition,
    compute_salt,
    decode_body,
    is_body_intact,
    read_header,
)
from .snapshots import read_meta, verify
from .tail import Tail, classify_tail, find_group_at

_index = attrgetter("index")


class Segment(msgspec.Struct):
    """A segment as it was found, or as it is being written."""

    number: int
    path: Path
    size: int
    max_index: int = 0
    """The highest index ever written to the segment.

    Once a snapshot covers it, the segment can be removed.
    """


class Group(msgspec.Struct, frozen=True):
    """A complete group that was read from a segment."""

    segment: Segment
    header: GroupHeader
    body: GroupBody


class SegmentStart(msgspec.Struct, frozen=True):
    """The first group of a segment, which names the log's owner and chains to the previous segment."""

    header: GroupHeader
    owner: Owner


def read_segment_start(files: FileSystem, path: Path, number: int) -> SegmentStart:
    """Reads a segment's first group; raises DamagedLog if it is bad, since it was synced before
    the rename."""
    file = files.open(path)
    try:
        data = file.read_at(0, SECTOR_BYTES)
        header = read_header(data, 0, 0)
        if header is not None and header.end > SECTOR_BYTES:
            data = file.read_at(0, header.end)
    finally:
        file.close()
    if header is None or (header.offset, header.segment) != (0, number) or not is_body_intact(data, header):
        raise DamagedLog(path, 0, "the first group of the segment, synced before it got its name, is bad")
    try:
        owner = decode_body(data, header).owner
    except ValueError as error:
        raise DamagedLog(path, 0, str(error)) from error
    if owner is None:
        raise DamagedLog(path, 0, "the first group of the segment does not identify its member")
    return SegmentStart(header, owner)


class LogReader:
    """Reads the groups of a log once. Afterwards `tail`, `position` and `segments` describe its end."""

    def __init__(self, files: FileSystem, member_dir: Path, ignore_damage: bool = False) -> None:
        """Reads the start of each segment, of which there must be at least one.

        Raises DamagedLog if a segment is missing or its first group is bad. `ignore_damage` is a deliberate
        bug: it treats any damage as a torn tail, and discards everything after it.
        """
        self._files = files
        self._ignore_damage = ignore_damage
        paths = list_segments(files, member_dir)
        self._starts = {number: read_segment_start(files, path, number) for number, path in paths.items()}
        self.segments = [Segment(number, path, 0) for number, path in paths.items()]
        for before, after in zip(self.segments, self.segments[1:], strict=False):
            if after.number != before.number + 1:
                raise DamagedLog(after.path, 0, f"segment {before.number + 1}, the one before it, is gone")
        self.owner = self._starts[self.segments[0].number].owner
        for segment in self.segments[1:]:
            if self._starts[segment.number].owner.uuid != self.owner.uuid:
                raise ForeignLog(f"{segment.path} belongs to another log than {self.segments[0].path}")
        self.salt = compute_salt(self.owner.uuid)
        self.position = WritePosition(self.segments[0].number, 0, 0, 0, 0)
        self.last_group: Group | None = None
        self.tail = Tail("clean", 0, "", 0)
        self.dropped: list[Path] = []
        """The segments after the damage that `ignore_damage` discards."""

    @property
    def last_segment_bytes(self) -> int:
        """The size with which the last segment was created."""
        return self._starts[self.segments[-1].number].owner.segment_bytes

    def read_groups(self) -> Iterator[Group]:
        """Yields every complete group in order, and then sets `tail` to describe the end of the last segment.

        Raises DamagedLog for an incomplete group that was certainly synced.
        """
        first = self._starts[self.segments[0].number].header
        self.position = WritePosition(first.segment, 0, first.number, first.previous, 0)
        for segment, following in zip(self.segments, [*self.segments[1:], None], strict=True):
            self.position = self.position._replace(segment=segment.number, offset=0, salt=0)
            data = self._files.read(segment.path)
            segment.size = len(data)
            yield from self._read_segment(segment, data)
            if following is None:
                self.tail = self._classify_tail(data)
            elif not self._check_segment_complete(segment, data, self._starts[following.number].header):
                self.tail = self._classify_tail(data)
                self.dropped = [later.path for later in self.segments if later.number > segment.number]
                del self.segments[-len(self.dropped) :]
                return

    def _read_segment(self, segment: Segment, data: bytes) -> Iterator[Group]:
        """Yields a segment's groups and advances `position`; raises DamagedLog for an undecodable body."""
        while (header := find_group_at(data, self.position)) is not None:
            try:
                group = Group(segment, header, decode_body(data, header))
            except ValueError as error:
                raise DamagedLog(segment.path, header.offset, str(error)) from error
            if group.body.entries:
                segment.max_index = max(segment.max_index, max(map(_index, group.body.entries)))
            self.last_group = group
            self.position = WritePosition(
                self.position.segment, header.end, header.number + 1, header.crc, self.salt
            )
            yield group

    def _check_segment_complete(self, segment: Segment, data: bytes, following: GroupHeader) -> bool:
        """Returns whether the segment's groups chain to the next segment's first header, `following`.

        If they do not, raises DamagedLog unless damage is ignored.
        """
        position = self.position
        if (position.number, position.previous) == (following.number, following.previous):
            return True
        if self._ignore_damage:
            return False
        problem = classify_tail(data, position).what or f"group {position.number} is gone"
        raise DamagedLog(
            segment.path,
            position.offset,
            f"{problem}; segment {following.segment}, begun only after all of this one had been synced, says"
            f" that groups up to {following.number - 1} were here",
        )

    def _classify_tail(self, data: bytes) -> Tail:
        """Classifies the bytes after the last group. If damage is ignored, a damaged tail counts as torn."""
        tail = classify_tail(data, self.position)
        if tail.verdict == "damaged" and self._ignore_damage:
            return msgspec.structs.replace(tail, verdict="torn")
        return tail


class Replay:
    """Accumulates the state that results from a log's groups."""

    def __init__(self) -> None:
        self.entries: list[Entry] = []
        """The log from index `base` on, without gaps."""
        self.base = 1
        self.hard_state = HardState()
        self.peers: dict[NodeId, str] = {}
        self._begun = False

    def apply_group(self, body: GroupBody) -> None:
        """Applies one group's reset, entries, hard state and peers; raises ValueError for entries that leave
        a gap.
        """
        if body.reset is not None:
            self.entries = []
            self.base = body.reset.index + 1
            self._begun = True
        if body.entries:
            self._add_entries(body.entries)
        if body.hard_state is not None:
            self.hard_state = body.hard_state
        if body.peers:
            self.peers.update(body.peers)

    def trim(self, index: int) -> None:
        """Drops the entries up to `index`, which a snapshot covers."""
        dropped = min(max(index + 1 - self.base, 0), len(self.entries))
        if dropped:
            del self.entries[:dropped]
            self.base += dropped

    def get_entries_after(self, snapshot: SnapshotMeta) -> list[Entry] | None:
        """Returns the entries after the snapshot; raises ValueError if there is a gap between them.

        Returns None if the log ends before the snapshot or contradicts it. That happens after a crash between
        installing a snapshot and writing the group that records it.
        """
        index = snapshot.index
        next_index = self.base + len(self.entries)
        if next_index <= index:
            return None
        if self.base > index + 1:
            raise ValueError(
                f"the log begins with entry {self.base}, and the latest snapshot ends with entry {index}"
            )
        if self.base <= index and self.entries[index - self.base].term != snapshot.term:
            return None
        return self.entries[index + 1 - self.base :]

    def derive_hard_state(self, snapshot: SnapshotMeta) -> HardState:
        """Returns the last hard state written, advanced to the term and index that the log and snapshot
        imply.

        An entry or a snapshot of a later term shows that the member was in that term. It cannot have sent a
        vote in that term, because votes are sent only after the sync.
        """
        state = self.hard_state
        term = max(state.term, snapshot.term, self.entries[-1].term if self.entries else 0)
        vote = state.vote if term == state.term else None
        return HardState(term, vote, max(state.commit, snapshot.index), state.promise_ns)

    def _add_entries(self, entries: list[Entry]) -> None:
        """Adds a group's entries, replacing any that they overlap; raises ValueError for a gap."""
        first = entries[0].index
        next_index = self.base + len(self.entries)
        if not self._begun:
            # Earlier entries were in removed segments, and are in a snapshot. `get_entries_after` checks
            # that.
            self._begun = True
            self.base = first
            next_index = first
        if first == next_index and list(map(_index, entries)) == list(range(first, first + len(entries))):
            self.entries += entries
            return
        for entry in entries:
            self._add_entry(entry)

    def _add_entry(self, entry: Entry) -> None:
        """Adds an entry and drops the old entries from its index on; raises ValueError for a gap."""
        next_index = self.base + len(self.entries)
        if not 1 <= entry.index <= next_index:
            raise ValueError(f"entry {entry.index} where {next_index} or an earlier one may come")
        if entry.index < self.base:
            self.base = entry.index
        del self.entries[entry.index - self.base :]
        self.entries.append(entry)


def check_owner(path: Path, found: Owner, cluster: str, member: NodeId) -> None:
    """Raises ForeignLog unless `found` names this cluster, member and format."""
    if found.format != FORMAT:
        raise ForeignLog(
            f"{path} is a log of format {found.format}, and this version reads only format {FORMAT}. Run the"
            " version that wrote it"
        )
    if (found.cluster, found.member) != (cluster, member):
        raise ForeignLog(
            f"{path} is of member {found.member!r} of cluster {found.cluster!r}; this is {member!r} of"
            f" {cluster!r}. Give each member a data directory of its own"
        )


def read_snapshots(
    files: FileSystem, member_dir: Path, cluster: str, break_rule: Rule | None = None
) -> list[SnapshotMeta]:
    """Returns the metadata of all snapshots, latest last; raises DamagedLog if the latest is damaged.

    A damaged older snapshot is left out, because nothing depends on it.
    """
    paths = list_snapshots(files, member_dir)
    metas: list[SnapshotMeta] = []
    for position, path in paths.items():
        is_latest = position == next(reversed(paths))
        try:
            meta = read_meta(files, path, cluster)
            if is_latest:
                verify(files, path, meta)
        except DamagedLog:
            if is_latest and break_rule != "ignoreDamage":
                raise
        else:
            metas.append(meta)
    return metas
