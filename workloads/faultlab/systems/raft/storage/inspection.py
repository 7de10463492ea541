"""Inspects a member's log and snapshots read-only, and predicts what recovery would do.

It uses the recovery code, takes no lock and writes nothing, so it is safe while the member runs. It may then
see a half-written group or a dropped segment, so a problem is reported only if a second read confirms it.
"""

import time
from collections import deque
from pathlib import Path
from typing import Literal

import msgspec

from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.configuration import Configuration, NodeId, decode_configuration
from faultlab.systems.raft.core.messages import Entry, EntryKind, HardState, SnapshotMeta

from ..errors import MalformedMessage
from .directories import list_segments, list_snapshots
from .errors import DamagedLog, ForeignLog
from .recovery import Group, LogReader, Replay, Segment, read_segment_start
from .snapshots import read_meta, verify

type State = Literal["ok", "torn", "damaged"]

MAX_ATTEMPTS = 20
PAUSE_S = 0.15
"""The pause between attempts. It is longer than a sync, so a running member has finished its group."""


class Range(msgspec.Struct, rename="camel"):
    """An inclusive range from `first` to `last`."""

    first: int
    last: int

    def extend(self, first: int, last: int) -> None:
        """Extends the range so that it includes `first` and `last`."""
        self.first = min(self.first, first)
        self.last = max(self.last, last)


class SegmentReport(msgspec.Struct, rename="camel"):
    """One file of the log."""

    file: str
    bytes_used: int
    bytes_total: int
    groups: Range
    entries: Range | None = None
    terms: Range | None = None


class GroupReport(msgspec.Struct, rename="camel"):
    """Describes one group: the data of a single write and sync."""

    number: int
    segment: int
    offset: int
    bytes: int
    entries: Range | None
    terms: Range | None
    hard_state: HardState | None
    reset_to: int | None
    """The index of a snapshot after which the log restarts with this group."""


class SnapshotReport(msgspec.Struct, rename="camel"):
    """One snapshot file."""

    file: str
    index: int
    term: int
    bytes: int
    checksum: str
    damage: str | None


class WalReport(msgspec.Struct, rename="camel"):
    """The result of inspecting one id's directory."""

    directory: str
    state: State
    what: str
    """A description of the problem; empty if there is none."""
    file: str | None
    offset: int | None
    """The offset of the problem."""
    a_start_would: str
    """What starting the member would do. Completes the sentence "A start would ..."."""
    cluster: str | None = None
    member: NodeId | None = None
    uuid: str | None = None
    hard_state: HardState | None = None
    snapshot_index: int = 0
    entries: Range | None = None
    """The entries after the snapshot, which a start would pass to the core."""
    configuration: Configuration | None = None
    """The latest configuration in the log, committed or not, or else the snapshot's."""
    known_peers: dict[NodeId, str] = {}
    segments: list[SegmentReport] = []
    snapshots: list[SnapshotReport] = []
    last_groups: list[GroupReport] = []

    def format_verdict(self) -> tuple[str, str]:
        """Returns a sentence in two pieces: the state, and then the problem and what a start would do."""
        location = "" if self.file is None else f" at {self.file}:{self.offset}: {self.what}"
        return (
            "torn tail" if self.state == "torn" else self.state,
            f"{location}. A start would {self.a_start_would}.",
        )


class NoLogFound(Exception):
    """A directory that holds no log; the message says what it holds instead."""


class LogKeepsChanging(Exception):
    """A log whose member changed it during every read, so that nothing can be said about it."""


def find_member_directories(files: FileSystem, directory: Path) -> list[Path]:
    """Returns the ids' directories in `directory`, or the one that it is or is part of; raises NoLogFound."""
    if not files.exists(directory):
        raise NoLogFound(f"there is no directory {directory}; name a member's data directory")
    try:
        names = files.listdir(directory)
    except NotADirectoryError as error:
        raise NoLogFound(f"{directory} is a file; name a member's data directory") from error
    if _contains_log(files, directory):
        return [directory]
    if directory.name in ("wal", "snapshots") and _contains_log(files, directory.parent):
        return [directory.parent]
    found = [directory / name for name in names if _contains_log(files, directory / name)]
    if found:
        return found
    contents = "it is empty"
    if names:
        contents = f"it holds {', '.join(names[:5])}{', ...' if len(names) > 5 else ''}"
    raise NoLogFound(
        f"{directory} is not a member's data directory: {contents}; expected an id's directory (`demo-0`) "
        "with `wal` in it, or one that contains such directories"
    )


def inspect_directory(files: FileSystem, member_dir: Path, last_groups: int = 0) -> WalReport:
    """Inspects one id's directory until it is intact or shows the same problem twice.

    The report lists the last `last_groups` groups. Raises LogKeepsChanging after `MAX_ATTEMPTS` reads.
    """
    previous_problem = None
    for _ in range(MAX_ATTEMPTS):
        report = _inspect_once(files, member_dir, last_groups)
        problem = (report.file, report.offset, report.what)
        if report.state == "ok" or problem == previous_problem:
            return report
        previous_problem = problem
        time.sleep(PAUSE_S)
    raise LogKeepsChanging(
        f"{member_dir} changed during each of {MAX_ATTEMPTS} reads; try again, or stop the member first"
    )


def _inspect_once(files: FileSystem, member_dir: Path, last_groups: int) -> WalReport:
    """Reads the snapshots and the log once, and returns a report. Damage is reported, not raised."""
    report = WalReport(str(member_dir), "ok", "", None, None, "take all of it")
    try:
        snapshot = _inspect_snapshots(files, member_dir, report)
        _inspect_log(files, member_dir, report, snapshot, last_groups)
    except DamagedLog as error:
        _record_problem(report, "damaged", error.problem, error.path, error.offset)
    except (ForeignLog, FileNotFoundError) as error:
        _record_problem(report, "damaged", str(error), member_dir, 0)
    return report


def _inspect_snapshots(files: FileSystem, member_dir: Path, report: WalReport) -> SnapshotMeta | None:
    """Verifies all snapshots and adds them to the report; returns the latest, or None if there is none.

    Raises DamagedLog if the latest is damaged.
    """
    latest: SnapshotMeta | None = None
    damaged: DamagedLog | None = None
    for (index, term), path in list_snapshots(files, member_dir).items():
        snapshot_report = SnapshotReport(path.name, index, term, 0, "", None)
        damaged = None
        try:
            latest = read_meta(files, path)
            snapshot_report.bytes = latest.size
            snapshot_report.checksum = f"{latest.checksum:08x}"
            verify(files, path, latest)
        except DamagedLog as error:
            damaged = error
            snapshot_report.damage = error.problem
        report.snapshots.append(snapshot_report)
    if damaged is not None:
        raise damaged
    return latest


def _inspect_log(
    files: FileSystem, member_dir: Path, report: WalReport, snapshot: SnapshotMeta | None, last_groups: int
) -> None:
    """Replays the log and adds its contents, including a torn tail, to the report.

    Raises DamagedLog if a start would refuse the log.
    """
    segments = list_segments(files, member_dir)
    if not segments:
        raise DamagedLog(member_dir / "wal", 0, "there are snapshots, but no segment of the log")
    first_number, first_path = next(iter(segments.items()))
    owner = read_segment_start(files, first_path, first_number).owner
    report.cluster = owner.cluster
    report.member = owner.member
    report.uuid = owner.uuid
    snapshot = snapshot or SnapshotMeta(configuration=owner.bootstrap)
    report.snapshot_index = snapshot.index
    report.configuration = snapshot.configuration
    reader = LogReader(files, member_dir)
    replay = Replay()
    recent: deque[GroupReport] = deque(maxlen=last_groups)
    for group in reader.read_groups():
        try:
            replay.apply_group(group.body)
        except ValueError as error:
            raise DamagedLog(group.segment.path, group.header.offset, str(error)) from error
        described = _describe_group(group)
        recent.append(described)
        _add_to_segment(report, group.segment, described)
    report.last_groups = list(recent)
    tail = reader.tail
    path = reader.segments[-1].path
    if tail.verdict == "damaged":
        raise DamagedLog(path, tail.offset, tail.what)
    try:
        entries = replay.get_entries_after(snapshot) or []
    except ValueError as error:
        raise DamagedLog(reader.segments[0].path, 0, str(error)) from error
    _add_recovered_state(report, replay, snapshot, entries)
    if tail.verdict == "torn":
        _record_problem(report, "torn", tail.what, path, tail.offset)
        report.a_start_would = (
            f"cut off {tail.end - tail.offset} bytes, treated as an unfinished write, and continue"
        )


def _add_recovered_state(
    report: WalReport, replay: Replay, snapshot: SnapshotMeta, entries: list[Entry]
) -> None:
    """Adds the hard state, known peers, entry range and the log's latest configuration to the report.

    Raises ForeignLog if that configuration cannot be decoded.
    """
    report.hard_state = replay.derive_hard_state(snapshot)
    report.known_peers = replay.peers
    if entries:
        report.entries = Range(entries[0].index, entries[-1].index)
    for entry in reversed(entries):
        if entry.kind == EntryKind.CONFIGURATION:
            try:
                report.configuration = decode_configuration(entry.data)
            except MalformedMessage as error:
                raise ForeignLog(
                    f"entry {entry.index} is a configuration that cannot be read: {error}"
                ) from error
            break


def _describe_group(group: Group) -> GroupReport:
    """Returns the report of a group's position, size, index and term ranges, hard state and reset."""
    header = group.header
    body = group.body
    entries = body.entries
    return GroupReport(
        header.number,
        group.segment.number,
        header.offset,
        header.end - header.offset,
        Range(entries[0].index, entries[-1].index) if entries else None,
        Range(entries[0].term, entries[-1].term) if entries else None,
        body.hard_state,
        body.reset.index if body.reset is not None else None,
    )


def _add_to_segment(report: WalReport, segment: Segment, group: GroupReport) -> None:
    """Extends the report of the group's segment so that it covers this group, adding that report if the
    segment is new.
    """
    if not report.segments or report.segments[-1].file != segment.path.name:
        report.segments.append(
            SegmentReport(segment.path.name, 0, segment.size, Range(group.number, group.number))
        )
    segment_report = report.segments[-1]
    segment_report.bytes_used = group.offset + group.bytes
    segment_report.groups.extend(group.number, group.number)
    for name in ("entries", "terms"):
        new, old = getattr(group, name), getattr(segment_report, name)
        if new is not None and old is not None:
            old.extend(new.first, new.last)
        elif new is not None:
            setattr(segment_report, name, Range(new.first, new.last))


def _record_problem(report: WalReport, state: State, problem: str, path: Path, offset: int) -> None:
    """Sets the report's state, problem and location; for damage, predicts that a start is refused."""
    report.state = state
    report.what = problem
    report.file = str(path)
    report.offset = offset
    if state == "damaged":
        report.a_start_would = (
            "be refused (exit code 65), as what is lost may have been acknowledged; replace the member"
        )


def _contains_log(files: FileSystem, directory: Path) -> bool:
    """Returns whether the path is a directory with any log segment or snapshot."""
    try:
        return bool(list_segments(files, directory) or list_snapshots(files, directory))
    except NotADirectoryError:
        return False
