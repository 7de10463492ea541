"""The vDSO of a process: the kernel's code that tells it the time without a system call.

Every process has the same, at an address of its own. What is written there concerns that process alone, and
those that it forks from then on; one that it executes has a new vDSO.
"""

import os
import struct
from functools import cache
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing import memory

_ELF_64: Final = b"\x7fELF\x02"
_DYNAMIC: Final = 2
_STRINGS, _SYMBOLS = 5, 6
_SYMBOL: Final = struct.Struct("<IBBHQQ")


class Vdso(NamedTuple):
    """A snapshot of a process's vDSO."""

    process: int
    address: int
    image: bytes


def vdso_of(process: int) -> Vdso:
    """Raises KernelRefused for a process that has none, has ended, or may not be inspected."""
    found = next((region for region in memory.regions(process) if region.name == "[vdso]"), None)
    if found is None:
        raise KernelRefused(f"process {process} has no vDSO")
    return Vdso(process, found.start, memory.read(process, found.start, found.end - found.start))


@cache
def is_writable() -> bool:
    """Whether a vDSO can be written without tracing its process.

    Not with CONFIG_PROC_MEM_FORCE_PTRACE, CONFIG_PROC_MEM_NO_FORCE or the matching `proc_mem.force_override`.
    """
    own = vdso_of(os.getpid())
    try:
        memory.write(own.process, own.address, own.image[:1])
    except KernelRefused:
        return False
    return True


def section_headers(image: bytes) -> int:
    """The offset of 256 or more executable bytes that only debuggers read. Raises KernelRefused."""
    offset, size, count = struct.unpack_from("<Q10xHH", image, 40)
    if size * count < 256 or offset + size * count > len(image):
        raise KernelRefused("the vDSO has no section headers")
    return int(offset)


def functions(image: bytes) -> dict[str, int]:
    """Name -> offset of what a vDSO offers. Raises KernelRefused for one of another make."""
    if not image.startswith(_ELF_64):
        raise KernelRefused("the vDSO is not that of a 64-bit process")
    headers, count = struct.unpack_from("<Q", image, 32)[0], struct.unpack_from("<H", image, 56)[0]
    tables: dict[int, int] = {}
    for at in range(headers, headers + 56 * count, 56):
        kind, _, offset, _, _, size = struct.unpack_from("<IIQQQQ", image, at)
        if kind == _DYNAMIC:
            tables = dict(struct.iter_unpack("<QQ", image[offset : offset + size]))
    symbols, strings = tables.get(_SYMBOLS, 0), tables.get(_STRINGS, 0)
    if not 0 < symbols < strings < len(image):
        raise KernelRefused("the vDSO has no symbol table in the expected place")
    found = {}
    for at in range(symbols, strings - _SYMBOL.size + 1, _SYMBOL.size):  # The names follow the symbols.
        name, _, _, _, offset, _ = _SYMBOL.unpack_from(image, at)
        found[image[strings + name : image.index(b"\0", strings + name)].decode("latin-1")] = offset
    return found
