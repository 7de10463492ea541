"""Storage exceptions, all derived from `RaftError`."""

from pathlib import Path

from ..errors import RaftError


class StorageError(RaftError):
    """The data directory cannot serve this member; the message names file, offset and what to do."""


class DamagedLog(StorageError):
    """Data that was synced differs from what was written. The log is never repaired by guessing."""

    def __init__(self, path: Path, offset: int, problem: str) -> None:
        super().__init__(
            f"{path} is damaged at byte {offset}: {problem}. This member may have acknowledged what is lost, "
            "so it must not continue. Replace it: under a new id it gets everything from the others "
            "(`faultlab-node raft --replace`; in Kubernetes the operator does it by itself). For a "
            "ShardedStore node, delete its data directory"
        )
        self.path = path
        self.offset = offset
        self.problem = problem


class ForeignLog(StorageError):
    """The log was written by another member, another cluster or another format."""


class DirectoryInUse(StorageError):
    """Another process holds the data directory."""


class DirectoryUnusable(StorageError):
    """The operating system refuses to create, lock, read or write in the data directory."""
