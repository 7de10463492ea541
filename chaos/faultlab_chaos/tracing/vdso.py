"""The vDSO of a process: the kernel's code that tells it the time without a system call.

Every process has the same vDSO, at an address of its own. A change to it affects only that process and the
children that it forks afterwards. A program that it executes gets a new vDSO.
"""

import os
import struct
from functools import cache
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing import memory
from faultlab_chaos.tracing.architectures import NATIVE

_ELF_64: Final = b"\x7fELF\x02"
_DYNAMIC: Final = 2
_STRINGS = 5
_SYMBOLS = 6
_SYMBOL: Final = struct.Struct("<IBBHQQ")


class Vdso(NamedTuple):
    """A snapshot of a process's vDSO."""

    process: int
    address: int
    image: bytes


def read_vdso(process: int) -> Vdso:
    """Reads a process's vDSO. Raises KernelRefused if it has none, has ended, or may not be inspected."""
    found = next((region for region in memory.read_regions(process) if region.name == "[vdso]"), None)
    if found is None:
        raise KernelRefused(f"process {process} has no vDSO")
    return Vdso(process, found.start, memory.read(process, found.start, found.end - found.start))


@cache
def is_writable() -> bool:
    """Returns whether a vDSO can be written without tracing its process.

    Not with CONFIG_PROC_MEM_FORCE_PTRACE, CONFIG_PROC_MEM_NO_FORCE or the matching `proc_mem.force_override`.
    """
    own = read_vdso(os.getpid())
    try:
        memory.write(own.process, own.address, own.image[:1])
    except KernelRefused:
        return False
    return True


def find_scratch(image: bytes) -> int:
    """Returns the offset of `NATIVE.scratch_bytes` executable bytes that only debuggers read.

    They are the section headers, with as much of their surroundings as is needed. Raises KernelRefused.
    """
    (sections,) = struct.unpack_from("<Q", image, 40)
    offset = min(int(sections), len(image) - NATIVE.scratch_bytes)
    if any(offset < start + size for _, start, size in _parse_segments(image)):
        raise KernelRefused(f"the vDSO has no {NATIVE.scratch_bytes} bytes to spare")
    return offset


def _parse_segments(image: bytes) -> list[tuple[int, int, int]]:
    """Returns the type, offset and size of each ELF segment."""
    headers = struct.unpack_from("<Q", image, 32)[0]
    count = struct.unpack_from("<H", image, 56)[0]
    return [struct.unpack_from("<I4xQ16xQ", image, at) for at in range(headers, headers + 56 * count, 56)]


def parse_functions(image: bytes) -> dict[str, int]:
    """Returns the offset of each symbol in a vDSO image, by name.

    Raises KernelRefused for an unknown layout.
    """
    if not image.startswith(_ELF_64):
        raise KernelRefused("the vDSO is not that of a 64-bit process")
    tables: dict[int, int] = {}
    for kind, offset, size in _parse_segments(image):
        if kind == _DYNAMIC:
            tables = dict(struct.iter_unpack("<QQ", image[offset : offset + size]))
    symbols = tables.get(_SYMBOLS, 0)
    strings = tables.get(_STRINGS, 0)
    if not 0 < symbols < strings < len(image):
        raise KernelRefused("the vDSO has no symbol table in the expected place")
    found: dict[str, int] = {}
    for at in range(symbols, strings - _SYMBOL.size + 1, _SYMBOL.size):  # The names follow the symbols.
        name, _, _, _, offset, _ = _SYMBOL.unpack_from(image, at)
        found[image[strings + name : image.index(b"\0", strings + name)].decode("latin-1")] = offset
    return found
