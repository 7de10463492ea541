"""The layout of a data directory, and the member ids in it.

    DATA_DIR/lock                            held as long as a process uses the directory
    DATA_DIR/peer-versions.json              a cache, see raft/peer_versions.py
    DATA_DIR/<id>/wal/0000000001.wal         segments, by their number
    DATA_DIR/<id>/snapshots/<index>-<term>.snap
    .../*.new                                unfinished; removed at the next start

Each id has its own directory, so that a replaced member never reads the files of its predecessor.
"""

from pathlib import Path

from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.configuration import NodeId, name_of

LOCK = "lock"
WAL = "wal"
SNAPSHOTS = "snapshots"
SEGMENT_SUFFIX = ".wal"
SNAPSHOT_SUFFIX = ".snap"
UNFINISHED_SUFFIX = ".new"


def segment_name(number: int) -> str:
    """Returns the file name of a segment."""
    return f"{number:010d}{SEGMENT_SUFFIX}"


def parse_segment_name(name: str) -> int | None:
    """Returns the number in a segment's file name; None if the name is not a segment's."""
    stem = name.removesuffix(SEGMENT_SUFFIX)
    return int(stem) if name == f"{stem}{SEGMENT_SUFFIX}" and len(stem) == 10 and stem.isdecimal() else None


def snapshot_name(index: int, term: int) -> str:
    """Returns the file name of the snapshot up to `index`."""
    return f"{index:012d}-{term:06d}{SNAPSHOT_SUFFIX}"


def parse_snapshot_name(name: str) -> tuple[int, int] | None:
    """Returns (index, term) from a snapshot's file name; None if the name is not a snapshot's."""
    index, _, term = name.removesuffix(SNAPSHOT_SUFFIX).partition("-")
    if not (index.isdecimal() and term.isdecimal()):
        return None
    return (int(index), int(term)) if name == snapshot_name(int(index), int(term)) else None


def list_if_exists(files: FileSystem, directory: Path) -> list[str]:
    """Returns the sorted names in a directory; an empty list if it does not exist."""
    return files.listdir(directory) if files.exists(directory) else []


def list_segments(files: FileSystem, member_dir: Path) -> dict[int, Path]:
    """Returns the paths of one id's segments by their number, in ascending order."""
    wal = member_dir / WAL
    segments: dict[int, Path] = {}
    for name in list_if_exists(files, wal):
        if (number := parse_segment_name(name)) is not None:
            segments[number] = wal / name
    return dict(sorted(segments.items()))


def list_snapshots(files: FileSystem, member_dir: Path) -> dict[tuple[int, int], Path]:
    """Returns the paths of one id's snapshots by (index, term), in ascending order."""
    folder = member_dir / SNAPSHOTS
    snapshots: dict[tuple[int, int], Path] = {}
    for name in list_if_exists(files, folder):
        if (position := parse_snapshot_name(name)) is not None:
            snapshots[position] = folder / name
    return dict(sorted(snapshots.items()))


def is_initialised(files: FileSystem, data_dir: Path, member: NodeId) -> bool:
    """Returns whether `member` has started a log here.

    A directory whose creation was interrupted by a crash does not count: nothing was acknowledged from it.
    """
    member_dir = data_dir / member
    return bool(list_segments(files, member_dir) or list_snapshots(files, member_dir))


def list_ids(files: FileSystem, data_dir: Path, name: str) -> list[NodeId]:
    """Returns the ids of the member `name` that have started a log here, newest last."""
    found = [
        other
        for other in list_if_exists(files, data_dir)
        if name_of(other) == name and is_initialised(files, data_dir, other)
    ]
    return sorted(found, key=parse_join_index)


def remove_older_ids(files: FileSystem, data_dir: Path, member: NodeId) -> list[NodeId]:
    """Removes the directories of earlier ids with the same name, and returns these ids.

    Call it only once `member` is a voter. Until then the removed data might be the only copy.
    """
    older = [
        other
        for other in list_ids(files, data_dir, name_of(member))
        if parse_join_index(other) < parse_join_index(member)
    ]
    for other in older:
        _remove_tree(files, data_dir / other)
    if older:
        files.sync_directory(data_dir)
    return older


def remove_unfinished(files: FileSystem, member_dir: Path) -> None:
    """Removes the temporary files that were never renamed to their final name."""
    for folder in (member_dir / WAL, member_dir / SNAPSHOTS):
        for name in list_if_exists(files, folder):
            if name.endswith(UNFINISHED_SUFFIX):
                files.remove(folder / name)


def _remove_tree(files: FileSystem, member_dir: Path) -> None:
    """Removes one id's directory: snapshots first, then segments from the oldest.

    A crash in between then leaves a log that is refused as incomplete, not one that looks intact.
    """
    for name in list_if_exists(files, member_dir):
        folder = member_dir / name
        for inner in files.listdir(folder):
            files.remove(folder / inner)
        files.remove_directory(folder)
    files.remove_directory(member_dir)


def parse_join_index(member: NodeId) -> int:
    """Returns the N in the id `name#N`, or 0 for a founding member. A higher N means a later id."""
    _, _, index = member.partition("#")
    return int(index) if index.isdecimal() else 0
