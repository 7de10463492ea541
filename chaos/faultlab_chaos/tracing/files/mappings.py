"""The shared mappings of files, through which a process can write without any system call."""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from faultlab_chaos.tracing.syscalls import NOT_ON_DISK, Inode

_SHARED = re.compile(rb"^(\w+)-(\w+) .(.).s (\w+) (\w+):(\w+) (\d+) +(/.*)$", re.MULTILINE)


class Mapping(NamedTuple):
    thread: int
    address: int
    length: int
    writable: bool
    offset: int
    """Where in the file it begins."""
    listed_inode: Inode
    path: str

    def inode(self) -> Inode:
        """As stat has it. On overlayfs and btrfs, /proc/PID/maps lists another device."""
        with suppress(OSError):
            status = os.stat(f"/proc/{self.thread}/root{self.path}")
            if status.st_dev != self.listed_inode[0]:
                return status.st_dev, status.st_ino
        return self.listed_inode

    def part(self, address: int, length: int) -> range:
        """The offsets in the file that these addresses show; empty if they lie outside the mapping."""
        first = max(address - self.address, 0)
        last = min(address + length - self.address, self.length)
        return range(self.offset + first, self.offset + last)


def mappings_of(thread: int) -> list[Mapping]:
    """Raises OSError."""
    with open(f"/proc/{thread}/maps", "rb") as maps:
        lines = _SHARED.findall(maps.read())
    found = []
    for start, end, writable, offset, major, minor, number, name in lines:
        path = os.fsdecode(name)
        if not path.startswith(NOT_ON_DISK):
            address, inode = int(start, 16), (os.makedev(int(major, 16), int(minor, 16)), int(number))
            length = int(end, 16) - address
            found.append(Mapping(thread, address, length, writable == b"w", int(offset, 16), inode, path))
    return found


class KnownMappings:
    """Those of all processes of a container, so that most calls need no look at /proc/PID/maps."""

    def __init__(self, mappings: Iterable[Mapping] = ()) -> None:
        self.writable: dict[Inode, tuple[str, range]] = {}
        """For each file: its path, and a range that spans all its writable parts."""
        self.outdated = False
        """Whether one of them may have been unmapped."""
        self._addresses: set[tuple[int, int]] = set()
        for mapping in mappings:
            self.add(mapping)

    def add(self, mapping: Mapping) -> None:
        self._addresses.add((mapping.address, mapping.address + mapping.length))
        if mapping.writable and not mapping.path.endswith(" (deleted)"):
            inode = mapping.inode()
            start, stop = mapping.offset, mapping.offset + mapping.length
            if inode in self.writable:
                _, known = self.writable[inode]
                start, stop = min(start, known.start), max(stop, known.stop)
            self.writable[inode] = mapping.path, range(start, stop)

    def any_at(self, address: int, length: int) -> bool:
        """Whether some process has one at these addresses."""
        return any(start < address + max(length, 1) and address < end for start, end in self._addresses)

    def can_write(self, inode: Inode, part: range) -> bool:
        if inode not in self.writable:
            return False
        _, mapped = self.writable[inode]
        return mapped.start < part.stop and part.start < mapped.stop
