"""Finds the trampoline in a process, or makes room for it.

It goes into the vDSO's tail if it fits and the agent may write there. Otherwise the tracer maps two pages:
the settings end the first, which is writable, and the code begins the second. Either way a renewal needs no
tracer and does not stop the process.
"""

import itertools
import os
from collections.abc import Sequence
from functools import cache
from mmap import PAGESIZE
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock.note import Note
from faultlab_chaos.injectors.clock.trampoline import (
    PATCH_BYTES,
    SETTINGS_BYTES,
    Settings,
    Trampoline,
    decode_patch,
)
from faultlab_chaos.tracing import memory
from faultlab_chaos.tracing.architectures import NATIVE, UNSUPPORTED
from faultlab_chaos.tracing.attachments import Attachment
from faultlab_chaos.tracing.memory import Region
from faultlab_chaos.tracing.vdso import Vdso, find_scratch, is_writable, read_vdso

_MAX_JUMP_DISTANCE: Final = NATIVE.reach - 2**20
"""The range of a relative jump, less a margin for the sizes of the vDSO and the trampoline."""
_USER_SPACE_END: Final = 2**NATIVE.address_bits - PAGESIZE


class Patch(NamedTuple):
    """The trampoline as installed in one process."""

    address: int
    content: bytes
    settings: Settings
    note: Note | None


@cache
def get_trampoline() -> Trampoline:
    """Returns the trampoline for this node's kernel. Raises KernelRefused where clocks cannot be shifted."""
    if UNSUPPORTED:
        raise KernelRefused(f"clocks can only be shifted {UNSUPPORTED}")
    return Trampoline(read_vdso(os.getpid()).image)


def find_patch(vdso: Vdso) -> Patch | None:
    """Finds the trampoline that clock_gettime jumps to, if any. Raises KernelRefused for foreign code."""
    offset = get_trampoline().find_patch_offset(vdso.image)
    if offset is None:
        return None
    patch = _read_patch(vdso, vdso.address + offset)
    if patch is None:
        raise KernelRefused("another program has changed its vDSO: restart the container")
    return patch


def allocate(attachment: Attachment, vdso: Vdso) -> int:
    """Returns an address for the trampoline in a stopped process, mapping pages if needed.

    Raises KernelRefused.
    """
    tail = get_trampoline().tail
    if tail is not None and is_writable():
        return vdso.address + tail
    regions = memory.read_regions(vdso.process)
    # Pages are never unmapped, since a signal handler may return into them; later faults reuse them.
    for data, code in itertools.pairwise(regions):
        adjacent = data.end == code.start and (data.permissions, code.permissions) == ("rw-p", "r-xp")
        near = abs(code.start - vdso.address) < _MAX_JUMP_DISTANCE
        if adjacent and near and not code.name and (patch := _read_patch(vdso, code.start - SETTINGS_BYTES)):
            return patch.address
    address = find_free_address(regions, vdso.address)
    attachment.map_pages(vdso.process, address, scratch=vdso.address + find_scratch(vdso.image))
    return address + PAGESIZE - SETTINGS_BYTES


def find_free_address(regions: Sequence[Region], near: int) -> int:
    """Returns the address of two unmapped pages within a jump of `near`, away from a growing heap or stack.

    Raises KernelRefused if there are none.
    """
    limits = [min(region.start, _USER_SPACE_END) for region in regions[1:]] + [_USER_SPACE_END]
    candidates = [
        region.end
        for region, limit in zip(regions, limits, strict=False)
        if limit - region.end >= 2 * PAGESIZE
        and region.name != "[heap]"
        and abs(region.end - near) < _MAX_JUMP_DISTANCE
    ]
    if not candidates:
        raise KernelRefused(f"the process has no free addresses within {NATIVE.reach >> 20} MiB of its vDSO")
    return min(candidates, key=lambda address: abs(address - near))


def _read_patch(vdso: Vdso, address: int) -> Patch | None:
    """Returns the patch at this address, or None if the code there is not the trampoline."""
    content = memory.read(vdso.process, address, PATCH_BYTES)
    if not content.startswith(get_trampoline().build_code(address - vdso.address), SETTINGS_BYTES):
        return None
    return Patch(address, content, *decode_patch(content))
