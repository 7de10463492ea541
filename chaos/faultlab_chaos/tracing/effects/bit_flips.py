"""Flips bits in files. It stays inside the given volumes: it follows no link and enters no other mount."""

import os
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from itertools import islice
from random import Random

from faultlab_chaos.tracing.effects.base import Effect, to_printable
from faultlab_chaos.tracing.effects.calls import matches_path

MAX_FILES = 256
MAX_DIRECTORIES = 1000
MAX_REMEMBERED_FLIPS = 65_536
"""Flips are remembered so that none undoes another. An hour at the highest rate would make millions."""
RETRY_S = 0.5
_SECTOR = 512
_MAX_DRAWS = 100


class FlipBits(Effect):
    """Flips random bits in the files under `path`, once or every `every_s` seconds."""

    def __init__(
        self, process: int, *, path: str, volumes: list[str], bits: int, every_s: float, seed: int, done: int
    ) -> None:
        """`done` is the number of bits that this fault has already flipped in the pod, through another
        worker.
        """
        super().__init__(process)
        self._path = path
        self._volumes = volumes
        self._bits = bits
        self._every_s = every_s
        self._random = Random(seed + done)
        self._flipped: set[tuple[str, int, int]] = set()
        self.problem = "" if done else f"no file with data matches {path} on its volumes"

    def begin(self) -> None:
        """Flips the first bits now or, if some were flipped before, only schedules the next round."""
        if self.problem:
            self.wake(time.monotonic())
        else:
            self._schedule(time.monotonic())

    def wake(self, now: float) -> None:
        """Flips the configured number of bits in randomly chosen files, and schedules the next round."""
        with ExitStack() as stack:
            files = list(islice(self._open_files(stack), MAX_FILES))
            bits_left = self._bits
            while files and bits_left:
                file = self._random.choice(files)
                if self._flip(*file):
                    bits_left -= 1
                else:
                    files.remove(file)
        self._schedule(now)

    def _schedule(self, now: float) -> None:
        """Sets the next round: after `RETRY_S` while there is a problem, else after `every_s` or never."""
        self.wake_at = now + (RETRY_S if self.problem else self._every_s or float("inf"))

    def _flip(self, path: str, file: int) -> bool:
        """Flips one bit of an open file, and returns whether that succeeded.

        It picks a sector that has data, because logs are often preallocated and mostly zeros.
        """
        with suppress(OSError):
            limit = os.fstat(file).st_size
            for _ in range(_MAX_DRAWS):
                if not limit:
                    break
                offset = self._random.randrange(limit)
                bit = self._random.randrange(8)
                rest = os.pread(file, _SECTOR - offset % _SECTOR, offset)
                if not any(rest):
                    limit = offset
                elif (path, offset, bit) not in self._flipped:
                    changed = bytes([rest[0] ^ 1 << bit])
                    os.pwrite(file, changed, offset)
                    if len(self._flipped) < MAX_REMEMBERED_FLIPS:
                        self._flipped.add((path, offset, bit))
                    self.counters["flippedBits"] += 1
                    self.damage.append({"path": to_printable(path), "offset": offset, "bit": bit})
                    if os.pread(file, 1, offset) == changed:
                        self.problem = ""
                    return True
        return False

    def _open_files(self, stack: ExitStack) -> Iterator[tuple[str, int]]:
        """Yields the path and a writable descriptor of each matching file in the container's volumes."""
        for volume in self._volumes:
            with suppress(OSError):
                top = _open(stack, f"/proc/{self.process}/root", os.O_DIRECTORY)
                for name in filter(None, volume.split("/")):
                    top = _open(stack, name, os.O_DIRECTORY | os.O_NOFOLLOW, top)
                yield from self._walk(stack, volume, top)

    def _walk(self, stack: ExitStack, volume: str, top: int) -> Iterator[tuple[str, int]]:
        """Yields the path and a writable descriptor of each matching regular file on one volume's mount."""
        for folder, folders, names, directory in islice(os.fwalk(dir_fd=top), MAX_DIRECTORIES):
            folders.sort()
            for name in sorted(names):
                path = os.path.normpath(f"{volume}/{folder}/{name}")
                if not matches_path(path, self._path):
                    continue
                with suppress(OSError), ExitStack() as inspection:
                    found = _open(inspection, name, os.O_PATH | os.O_NOFOLLOW, directory)
                    if stat.S_ISREG(os.fstat(found).st_mode) and _read_mount_id(found) == _read_mount_id(top):
                        yield path, _open(stack, f"/proc/self/fd/{found}", os.O_RDWR)


def _open(stack: ExitStack, name: str, flags: int, directory: int | None = None) -> int:
    """Opens `name`, relative to `directory` if given, and returns a descriptor that `stack` closes."""
    descriptor = os.open(name, flags, dir_fd=directory)
    stack.callback(os.close, descriptor)
    return descriptor


def _read_mount_id(descriptor: int) -> str:
    """Returns the `mnt_id` line of the descriptor's fdinfo, which identifies its mount."""
    with open(f"/proc/self/fdinfo/{descriptor}", encoding="ascii") as info:
        return next(line for line in info if line.startswith("mnt_id"))
