"""Finds Go programs on arm64 that get the time by system call, so that no patch of the vDSO reaches them.

Old versions of Go look up `__kernel_clock_gettime` by the hashes of another name (golang/go#62309). Whether
they find it anyway depends on the hash tables of the kernel's vDSO.
"""

import struct
from contextlib import suppress
from typing import Final

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing import memory

WRONG_KEY: Final = struct.pack("<QII", len("__kernel_clock_gettime"), 0xD35EC75, 0x6E43A318)
"""The middle of a `runtime.vdsoSymbolKey` with the wrong hashes. A pointer to the lookup's result follows."""
MAX_DATA_BYTES: Final = 32 * 2**20


def misses_vdso(pid: int) -> bool:
    """Returns whether the process is a Go program that failed to find the vDSO. False if it has ended."""
    with suppress(KernelRefused):
        data = next(
            (
                region
                for region in memory.read_regions(pid)
                if region.permissions == "rw-p" and region.name[:1] == "/"
            ),
            None,
        )
        if data is not None:  # The program lies below its libraries.
            content = memory.read(pid, data.start, min(data.end - data.start, MAX_DATA_BYTES))
            if pointer := content.partition(WRONG_KEY)[2][:8]:
                return memory.read(pid, int.from_bytes(pointer, "little"), 8) == bytes(8)
    return False
