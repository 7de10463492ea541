"""Searches a container's writable file systems for database files, which it recognizes by their content.

It also looks for settings that turn a store's durability off. It reads through `/proc/PID/root`, so the image
needs no shell. It writes nothing, follows no symbolic link, and reports no content.
"""

import os
import re
import stat
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.data_search import (
    DURABILITY_OFF,
    PLAIN,
    REDIS_LOG,
    SEARCH_TIMEOUT_S,
    ContainerData,
    DataFile,
    SearchContainer,
)
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.tracing.processes import read_process_tree

MountUse = Literal["data", "settings", "other"]
"""A mount is writable, or it is a Secret, a ConfigMap or a projected volume, or it is not searched."""

MAX_MOUNT_S: Final = SEARCH_TIMEOUT_S / 2
"""The time for one mount, so that a large volume leaves time for the others."""
MAX_DEPTH: Final = 100
_HEAD_BYTES: Final = 256
_MAX_CONFIGURATION_BYTES: Final = 2**20
_CONFIGURATION_SUFFIXES: Final = (".conf", ".cnf")
_START_SLACK_S: Final = 2
"""The runtime notes a container's start in whole seconds, and after its program has begun."""
_SIGNATURES: Final = {
    "SQLite": rb"SQLite format 3\0",
    "Redis": rb"REDIS\d{4}|VALKEY\d{3}|\*2\r\n\$6\r\nSELECT\r\n",
    # A page of a table, and a segment of the write-ahead log.
    "PostgreSQL": rb".{16}\0\x20\x04\x20|.[\xd0\xd1][\x02\x03\x06\x07]\0..\0\0",
    "etcd": rb".\0{6}.\x08\x04\x10",
    "bbolt": rb".{16}\xed\xda\x0c\xed",
    "MySQL": rb".{4}\0{4}.{16}\0\x08.{8}(.{4})\1",
    "MongoDB": rb"\x41\xd8\x01\0\x01\0",
    "Elasticsearch": rb"\x3f\xd7\x6c\x17",
    "ZooKeeper": rb"ZK(LG|SN)\0",
    "Kafka": rb"version: 0\ntopic_id: ",
    "LevelDB": rb"MANIFEST-\d+\n",
    "LMDB": rb"(.{12}|.{16}|.{24})\xde\xc0\xef\xbe",
    "Berkeley DB": rb".{12}(\x62\x31\x05|\x61\x15\x06)\0",
    "dbm": rb"[\xcd-\xd1]\x9a\x57\x13|'[^\n]*', \(\d+, \d+\)\n",
    "DuckDB": rb".{8}DUCK",
    "H2": rb"H:2,",
    "LiteDB": rb".{25,32}\*\* This is a LiteDB",
    "Badger": rb"Bdgr\0",
    "Prometheus": rb"\xba\xaa\xd7\0|\x01\x30\xbc\x91",
}
"""How the files of each format begin. The format of a store that the lab knows has that store's name."""
_FORMATS: Final = {name: re.compile(pattern, re.DOTALL) for name, pattern in _SIGNATURES.items()}
_TRANSIENT_PATH: Final = re.compile(
    r"^/(dev|etc|run)/|/(_?logs?|([^/]*[._-])?cache|__pycache__|hsperfdata_[^/]*)/|\.(lock|log|pid|pyc)$"
    r"|^/product_(name|uuid)$"  # kind copies these into every container.
)
"""The files that a program does not miss after a restart."""
_REDIS_PROGRAMS: Final = ("redis-server", "valkey-server")
_KERNEL_FILE_SYSTEMS: Final = ("proc", "sysfs", "cgroup", "cgroup2", "devpts", "mqueue", "devtmpfs")


def search_container(finder: ContainerFinder, request: SearchContainer) -> ContainerData:
    """Returns what the container holds, or why it cannot be searched. Blocks for up to `SEARCH_TIMEOUT_S`."""
    # Given a pod's uid, the finder would answer for an ended container with the pod's sandbox.
    (container,) = finder.find([PodRef("", "", request.container_id)]).values()
    if not isinstance(container, Container):
        return ContainerData(error=str(container))
    booted_at_s = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    forked_at_s = booted_at_s + container.start_ticks / os.sysconf("SC_CLK_TCK")
    # If the clock has been set forward since, the process seems to be younger than it is.
    forked_at_s = min(forked_at_s, request.started_at_s + 1)
    try:
        return search_process(container.pid, request.started_at_s - _START_SLACK_S, forked_at_s)
    except OSError as error:
        return ContainerData(error=f"its files cannot be read: {error.strerror}")


def search_process(pid: int, written_since_s: float, forked_at_s: float = 0) -> ContainerData:
    """Searches the file systems that a process sees. Raises OSError if it ends, or may not be inspected.

    `written_since_s` is a little before the container's start, and `forked_at_s` is when its process began.
    """
    mounts = _read_mounts(pid)
    deadline = time.monotonic() + SEARCH_TIMEOUT_S
    files: dict[tuple[str, str], DataFile] = {}
    plain_files: dict[str, DataFile] = {}
    unfinished = []
    has_durability_off = False
    for mount in sorted(point for point, use in mounts.items() if use != "other"):
        since_s = written_since_s if mount == "/" else 0
        is_settings = mounts[mount] == "settings"
        walk = _Walk(mounts, since_s, min(deadline, time.monotonic() + MAX_MOUNT_S), forked_at_s, is_settings)
        try:
            for path, modified_s, head in walk.read_heads(f"/proc/{pid}/root{mount}", mount):
                name = next((name for name, pattern in _FORMATS.items() if pattern.match(head)), None)
                if name and not is_settings:
                    files.setdefault((name, mount), DataFile(name, _make_printable(path), mount))
                elif is_settings or path.endswith(_CONFIGURATION_SUFFIXES):
                    has_durability_off |= bool(DURABILITY_OFF.search(head.decode(errors="replace")))
                elif modified_s >= written_since_s and not _TRANSIENT_PATH.search(path):
                    plain_files.setdefault(mount, DataFile(PLAIN, _make_printable(path), mount))
        except OSError:
            unfinished.append(mount)
    programs = set()
    has_unlogged_redis = False
    for process in read_process_tree(pid):
        with suppress(FileNotFoundError, ProcessLookupError):
            program = Path(f"/proc/{process}/comm").read_text(errors="replace").strip()
            logs = list(_list_open_logs(process))
            programs.add(program)
            has_durability_off |= bool(DURABILITY_OFF.search(_read_process_settings(process)))
            has_unlogged_redis |= program in _REDIS_PROGRAMS and not logs
            for path in logs:
                mount = max((point for point in mounts if Path(path).is_relative_to(point)), key=len)
                files[REDIS_LOG, mount] = DataFile(REDIS_LOG, _make_printable(path), mount)
    if has_unlogged_redis:  # The log of one server is no evidence for another in the same container.
        files = {key: file for key, file in files.items() if file.format != REDIS_LOG}
    os.stat(f"/proc/{pid}/root")  # The files of a process that has ended meanwhile only seemed to be absent.
    return ContainerData(
        tuple(files.values()),
        tuple(sorted(programs)),
        has_durability_off,
        tuple(unfinished),
        plain_files=tuple(plain_files.values()),
    )


def _read_mounts(pid: int) -> dict[str, MountUse]:
    """Returns each mount point of the process, with what it may hold."""
    mounts: dict[str, MountUse] = {"/": "data"}
    for line in Path(f"/proc/{pid}/mountinfo").read_text(errors="replace").splitlines():
        fields = line.split(" ")
        point = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), fields[4])
        file_system = fields[fields.index("-", 6) + 1]
        if file_system in _KERNEL_FILE_SYSTEMS or point.startswith(("/proc/", "/sys/")):
            mounts[point] = "other"
        elif "rw" in fields[5].split(","):
            mounts[point] = "data"
        # The kubelet keeps settings in a folder `..DATE`, to which `..data` links. A subPath is a part of it.
        elif re.search(r"/\.\.\w", fields[3]) or os.path.islink(f"/proc/{pid}/root{point}/..data"):
            mounts[point] = "settings"
        else:
            mounts[point] = "other"
    return mounts


def _read_process_settings(pid: int) -> str:
    """Returns a line for each variable and argument of the process, which has its Secrets' values by now."""
    variables = Path(f"/proc/{pid}/environ").read_text(errors="replace")
    return (variables + Path(f"/proc/{pid}/cmdline").read_text(errors="replace")).replace("\0", "\n")


def _list_open_logs(pid: int) -> Iterator[str]:
    """Yields the append-only files of Redis that the process holds open."""
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        with suppress(FileNotFoundError):
            if re.fullmatch(r"/.*\.aof", path := os.readlink(f"/proc/{pid}/fd/{descriptor}")):
                yield path


def _make_printable(path: str) -> str:
    """Returns the end of a path, with bytes that are not UTF-8 replaced."""
    return os.fsencode(path).decode(errors="replace")[-500:]


@contextmanager
def _open(path: str, flags: int, directory: int | None = None) -> Iterator[int]:
    """Yields a descriptor for reading, which leaves the access time alone if the agent may ask for that."""
    try:
        descriptor = os.open(path, flags | os.O_NOATIME, dir_fd=directory)
    except PermissionError:
        descriptor = os.open(path, flags, dir_fd=directory)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


@dataclass(frozen=True)
class _Walk:
    """Reads the beginnings of one mount's files that have changed since a time, and its settings."""

    mounts: Collection[str]
    since_s: float
    deadline: float
    forked_at_s: float = 0
    is_settings: bool = False
    """Whether every file is read as a configuration file, whatever its name."""

    def read_heads(
        self, name: str, path: str, parent: int | None = None
    ) -> Iterator[tuple[str, float, bytes]]:
        """Yields the path, modification time and first bytes of a file, or of each file below a directory.

        `name` is relative to the descriptor `parent`, and `path` is the container's name for it. Raises
        OSError if something cannot be read, and at the deadline.
        """
        if time.monotonic() > self.deadline or path.count("/") > MAX_DEPTH:
            raise TimeoutError
        # O_PATH opens nothing yet, so the container cannot put a device or a pipe in the file's place.
        with suppress(FileNotFoundError), _open(name, os.O_PATH | os.O_NOFOLLOW, parent) as handle:
            status = os.fstat(handle)
            reopened = f"/proc/self/fd/{handle}"
            if stat.S_ISDIR(status.st_mode):
                with _open(reopened, os.O_RDONLY) as directory, os.scandir(directory) as entries:
                    for entry in entries:
                        if (child := f"{path.rstrip('/')}/{entry.name}") not in self.mounts:
                            yield from self.read_heads(entry.name, child, directory)
            elif stat.S_ISREG(status.st_mode) and status.st_size:
                is_settings = self.is_settings or path.endswith(_CONFIGURATION_SUFFIXES)
                # Outside /etc, an image's configuration files are mostly samples.
                if self._is_written(status) or (is_settings and path.startswith("/etc/")):
                    size = _MAX_CONFIGURATION_BYTES if is_settings else _HEAD_BYTES
                    with _open(reopened, os.O_RDONLY | os.O_NONBLOCK) as file:
                        yield path, status.st_mtime, os.read(file, size)

    def _is_written(self, status: os.stat_result) -> bool:
        """Returns whether the container may have written the file.

        A pull gives its files a new ctime and an old mtime. So does `mv`, but only once the process exists.
        """
        is_unpacked = status.st_ctime < self.forked_at_s and status.st_mtime < self.since_s
        return not self.since_s or (status.st_ctime >= self.since_s and not is_unpacked)
