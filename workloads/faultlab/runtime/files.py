"""The file system interface of a member's storage, which the simulator can replace.

Written data may be lost, in whole or in part, until `File.sync` has returned. A new, renamed or removed name
may be lost until `sync_directory` has returned. Errors are raised as OSError with the path. Nothing is
retried, because it is not known what the kernel did with the pages of a failed sync (Rebello et al., "Can
Applications Recover from fsync Failures?", ATC 2020). The caller exits instead.
"""

import errno
import os
from contextlib import closing, suppress
from pathlib import Path
from typing import Protocol

from faultlab.linux_calls import RWF_DSYNC

with suppress(ImportError):  # Not on Windows: there members are simulated, and their files with them.
    import fcntl


class InUse(OSError):
    """Another process holds the lock. `strerror` names that process if it is known."""


class File(Protocol):
    """An open file."""

    def write_at(self, offset: int, data: bytes) -> None:
        """Writes all of `data`. A short write is an error."""
        ...

    def write_synced(self, offset: int, data: bytes) -> None:
        """Writes all of `data` and makes it durable, at less cost than with a `sync` after it."""
        ...

    def read_at(self, offset: int, count: int) -> bytes:
        """Reads `count` bytes; fewer only at the end of the file."""
        ...

    def sync(self) -> None:
        """Makes the written data and the file's size durable (fdatasync)."""
        ...

    def truncate(self, size: int) -> None:
        """Cuts the file, or extends it with zeros."""
        ...

    def preallocate(self, size: int) -> None:
        """Reserves disk space up to `size`, filled with zeros where nothing was written.

        Writes within that space neither run out of space nor change the file's size.
        """
        ...

    def size(self) -> int:
        """Returns the size in bytes."""
        ...

    def close(self) -> None:
        """Closes the file without syncing."""
        ...


class Lock(Protocol):
    """A lock that is held."""

    def release(self) -> None:
        """Releases the lock, as the process's exit also does."""
        ...


class FileSystem(Protocol):
    """Files and directories by path."""

    def make_directories(self, path: Path) -> None:
        """Durably creates a directory and its missing parents."""
        ...

    def listdir(self, path: Path) -> list[str]:
        """Returns the sorted names in a directory. Raises FileNotFoundError if the directory is missing."""
        ...

    def exists(self, path: Path) -> bool:
        """Returns whether a file or a directory exists at the path."""
        ...

    def read(self, path: Path) -> bytes:
        """Reads a whole file."""
        ...

    def open(self, path: Path, create: bool = False) -> File:
        """Opens a file for reading and writing. With `create` it is made, empty, if it is missing."""
        ...

    def rename(self, old: Path, new: Path) -> None:
        """Renames a file, atomically replacing any with the new name."""
        ...

    def remove(self, path: Path) -> None:
        """Removes a file."""
        ...

    def remove_directory(self, path: Path) -> None:
        """Removes an empty directory."""
        ...

    def sync_directory(self, path: Path) -> None:
        """Makes a directory's entries durable."""
        ...

    def lock(self, path: Path) -> Lock:
        """Takes the lock that this file represents; raises InUse at once if somebody else has it."""
        ...


def replace_file(files: FileSystem, path: Path, data: bytes) -> None:
    """Replaces a file's content atomically and durably."""
    temporary = path.with_name(f"{path.name}.next")
    with closing(files.open(temporary, create=True)) as file:
        file.truncate(0)
        file.write_at(0, data)
        file.sync()
    files.rename(temporary, path)
    files.sync_directory(path.parent)


class RealFile:
    """A file of the operating system."""

    def __init__(self, path: Path, descriptor: int) -> None:
        """Takes ownership of the descriptor."""
        self._path = path
        self._descriptor = descriptor
        self._path_in_errors = _PathInErrors(path)

    def write_at(self, offset: int, data: bytes) -> None:
        """Writes the data at an offset without syncing, and raises OSError if only part is written."""
        with self._path_in_errors:
            written = os.pwrite(self._descriptor, data, offset)
        self._check_write_complete(written, offset, data)

    def write_synced(self, offset: int, data: bytes) -> None:
        """Writes and syncs in one system call (RWF_DSYNC), because each call releases the interpreter lock
        and has to wait for it again. Where Python or the file system lacks the flag, makes two calls."""
        try:
            with self._path_in_errors:
                written = os.pwritev(self._descriptor, (data,), offset, RWF_DSYNC)
        except (OSError, NotImplementedError) as error:
            if isinstance(error, OSError) and error.errno != errno.EOPNOTSUPP:
                raise
            self.write_at(offset, data)
            self.sync()
        else:
            self._check_write_complete(written, offset, data)

    def read_at(self, offset: int, count: int) -> bytes:
        """Reads `count` bytes; fewer only at the end of the file."""
        chunks = []
        with self._path_in_errors:
            while count and (chunk := os.pread(self._descriptor, count, offset)):
                chunks.append(chunk)
                offset += len(chunk)
                count -= len(chunk)
        return chunks[0] if len(chunks) == 1 else b"".join(chunks)

    def sync(self) -> None:
        """Makes earlier writes durable."""
        with self._path_in_errors:
            if hasattr(os, "fdatasync"):
                os.fdatasync(self._descriptor)
            else:  # macOS, where only tests use real files.
                os.fsync(self._descriptor)

    def truncate(self, size: int) -> None:
        """Sets the file's length."""
        with self._path_in_errors:
            os.ftruncate(self._descriptor, size)

    def preallocate(self, size: int) -> None:
        """Reserves disk space for the file. On macOS the file only grows."""
        with self._path_in_errors:
            if hasattr(os, "posix_fallocate"):
                os.posix_fallocate(self._descriptor, 0, size)
            elif size > self.size():
                os.ftruncate(self._descriptor, size)

    def size(self) -> int:
        """Returns the size in bytes."""
        with self._path_in_errors:
            return os.fstat(self._descriptor).st_size

    def close(self) -> None:
        with self._path_in_errors:
            os.close(self._descriptor)

    def _check_write_complete(self, written_bytes: int, offset: int, data: bytes) -> None:
        """Raises OSError (EIO) if fewer bytes were written than `data` has."""
        if written_bytes != len(data):
            message = (
                f"a short write: {written_bytes} of {len(data)} bytes at byte {offset}; "
                "the volume may be full"
            )
            raise OSError(errno.EIO, message, str(self._path))


class RealLock:
    """A flock on a file that carries the holder's process id."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def release(self) -> None:
        """Releases the lock by closing the file's descriptor."""
        os.close(self._descriptor)


class RealFiles:
    """The operating system's files."""

    def make_directories(self, path: Path) -> None:
        """Durably creates a directory and its missing parents. Does nothing if the directory exists."""
        missing = []
        while not path.is_dir():
            missing.append(path)
            path = path.parent
        for directory in reversed(missing):
            directory.mkdir(exist_ok=True)
            self.sync_directory(directory.parent)

    def listdir(self, path: Path) -> list[str]:
        """Returns the names in a directory, sorted."""
        return sorted(os.listdir(path))

    def exists(self, path: Path) -> bool:
        return path.exists()

    def read(self, path: Path) -> bytes:
        """Reads a whole file."""
        return path.read_bytes()

    def open(self, path: Path, create: bool = False) -> RealFile:
        """Opens a file for reading and writing, without truncating it.

        With `create`, a missing file is created.
        """
        flags = os.O_RDWR | os.O_CLOEXEC | (os.O_CREAT if create else 0)
        return RealFile(path, os.open(path, flags, 0o644))

    def rename(self, old: Path, new: Path) -> None:
        os.rename(old, new)

    def remove(self, path: Path) -> None:
        os.remove(path)

    def remove_directory(self, path: Path) -> None:
        os.rmdir(path)

    def sync_directory(self, path: Path) -> None:
        """Makes a directory's entries durable."""
        descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            with _PathInErrors(path):
                os.fsync(descriptor)
        finally:
            os.close(descriptor)

    def lock(self, path: Path) -> RealLock:
        """Takes an exclusive lock on a file, without waiting, and writes this process's id into the file.

        Creates the file if it is missing. Raises InUse, which names the holder's pid, if the lock is taken.
        """
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            os.ftruncate(descriptor, 0)
            os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        except BlockingIOError as error:
            holder = os.pread(descriptor, 32, 0).decode("ascii", "replace").strip() or "unknown"
            os.close(descriptor)
            raise InUse(errno.EWOULDBLOCK, f"in use by another process (pid {holder})", str(path)) from error
        except OSError as error:
            os.close(descriptor)
            raise OSError(error.errno, error.strerror, str(path)) from error
        return RealLock(descriptor)


class _PathInErrors:
    """Adds the path to errors raised by calls on a file descriptor."""

    def __init__(self, path: Path) -> None:
        self._path = str(path)

    def __enter__(self) -> None:
        """Nothing to set up."""

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if isinstance(error, OSError):
            raise OSError(error.errno, error.strerror, self._path) from error
