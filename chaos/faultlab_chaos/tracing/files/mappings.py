"""The shared mappings of files, through which a process can write without any system call.

A sync of such a file protects no other file. Otherwise Kafka, which often calls `msync`, would lose nothing.
"""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from faultlab_chaos.tracing.syscalls import NOT_ON_DISK, Inode

_SHARED = re.compile(rb"^(\w+)-(\w+) .(.).s (\w+) (\w+):(\w+) (\d+) +(/.*)$", re.MULTILINE)


class Mapping(NamedTuple):
    """A shared mapping of a file, from one line of /proc/PID/maps."""

    thread: int
    address: int
    length: int
    writable: bool
    offset: int
    """The offset in the file at which the mapping begins."""
    listed_inode: Inode
    path: str

    def resolve_inode(self) -> Inode:
        """Returns the file's inode as stat reports it.

        On overlayfs and btrfs, /proc/PID/maps lists another device.
        """
        with suppress(OSError):
            status = os.stat(f"/proc/{self.thread}/root{self.path}")
            if status.st_dev != self.listed_inode[0]:
                return status.st_dev, status.st_ino
        return self.listed_inode

    def to_file_range(self, address: int, length: int) -> range:
        """Returns the file offsets that these addresses map. The range is empty outside the mapping."""
        first = max(address - self.address, 0)
        last = min(address + length - self.address, self.length)
        return range(self.offset + first, self.offset + last)


def read_mappings(thread: int) -> list[Mapping]:
    """Returns a thread's shared mappings of files on disk. Raises OSError."""
    with open(f"/proc/{thread}/maps", "rb") as maps:
        lines = _SHARED.findall(maps.read())
    found: list[Mapping] = []
    for start, end, writable, offset, major, minor, number, name in lines:
        path = os.fsdecode(name)
        if not path.startswith(NOT_ON_DISK):
            address = int(start, 16)
            inode = (os.makedev(int(major, 16), int(minor, 16)), int(number))
            length = int(end, 16) - address
            found.append(Mapping(thread, address, length, writable == b"w", int(offset, 16), inode, path))
    return found


class KnownMappings:
    """Caches the shared mappings of all of a container's processes, so that most calls need not read
    /proc/PID/maps.
    """

    def __init__(self, mappings: Iterable[Mapping] = ()) -> None:
        self.writable: dict[Inode, tuple[str, range]] = {}
        """The path of each writably mapped file, with a range that spans all its writable mappings."""
        self.outdated = False
        """Whether any of the mappings may have been unmapped."""
        self._addresses: set[tuple[int, int]] = set()
        for mapping in mappings:
            self.add(mapping)

    def add(self, mapping: Mapping) -> None:
        """Records a mapping's addresses and, if it is writable, widens its file's range in `writable`."""
        self._addresses.add((mapping.address, mapping.address + mapping.length))
        if mapping.writable and not mapping.path.endswith(" (deleted)"):
            inode = mapping.resolve_inode()
            start, stop = mapping.offset, mapping.offset + mapping.length
            if inode in self.writable:
                _, known = self.writable[inode]
                start, stop = min(start, known.start), max(stop, known.stop)
            self.writable[inode] = mapping.path, range(start, stop)

    def has_mapping_at(self, address: int, length: int) -> bool:
        """Returns whether any process has a shared mapping that overlaps these addresses."""
        return any(start < address + max(length, 1) and address < end for start, end in self._addresses)

    def can_write(self, inode: Inode, byte_range: range) -> bool:
        """Returns whether a writable mapping may cover any of these offsets of the file."""
        if inode not in self.writable:
            return False
        _, mapped = self.writable[inode]
        return mapped.start < byte_range.stop and byte_range.start < mapped.stop
