"""Reads and writes the memory of a running process through /proc. Every failure raises KernelRefused."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from faultlab_chaos.errors import KernelRefused


class Region(NamedTuple):
    """One line of /proc/PID/maps."""

    start: int
    end: int
    permissions: str
    name: str
    """Empty for anonymous memory."""


def read_regions(process: int) -> list[Region]:
    """Lists memory regions in address order."""
    with _convert_os_errors(process):
        lines = Path(f"/proc/{process}/maps").read_bytes().splitlines()
    found: list[Region] = []
    for line in lines:
        addresses, permissions, _, _, _, *name = line.decode(errors="replace").split(maxsplit=5)
        start, end = addresses.split("-")
        found.append(Region(int(start, 16), int(end, 16), permissions, "".join(name)))
    return found


def read(process: int, address: int, length: int) -> bytes:
    """Returns exactly `length` bytes at `address` in the process's memory, or raises KernelRefused."""
    with _convert_os_errors(process), open(f"/proc/{process}/mem", "rb", buffering=0) as memory:
        content = os.pread(memory.fileno(), length, address)
    if len(content) < length:
        raise KernelRefused(f"cannot read the memory of process {process}: it has ended or unmapped it")
    return content


def write(process: int, address: int, content: bytes) -> None:
    """Writes into a process's memory.

    Some kernels refuse this for read-only pages: see `vdso.is_writable`.
    """
    with _convert_os_errors(process), open(f"/proc/{process}/mem", "r+b", buffering=0) as memory:
        os.pwrite(memory.fileno(), content, address)


@contextmanager
def _convert_os_errors(process: int) -> Iterator[None]:
    """Turns an OSError in the block into KernelRefused, with a message that names the process."""
    try:
        yield
    except OSError as error:
        message = f"cannot access the memory of process {process}: {error.strerror}"
        raise KernelRefused(message, error.errno or 0) from error
