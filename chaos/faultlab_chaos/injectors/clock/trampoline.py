"""Builds the patch that shifts a process's clocks: its vDSO's functions jump to our code. No I/O.

A patch holds the settings, the code (`trampoline.c`) that reads them at every call, and a note that says
who owns it. The settings include a deadline, so the shift ends by itself. Offsets are relative to the start
of the vDSO, and may lie outside it.
"""

import struct
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock.note import NOTE_BYTES, Note
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.vdso import parse_functions

CODE: Final = Path(__file__).with_name(f"trampoline-{NATIVE.name}.bin").read_bytes()
WALL_CLOCK_IDS: Final = (0, 5, 11)
"""CLOCK_REALTIME, CLOCK_REALTIME_COARSE and CLOCK_TAI."""
MONOTONIC_CLOCK_IDS: Final = (1, 4, 6, 7)
"""CLOCK_MONOTONIC, CLOCK_MONOTONIC_RAW, CLOCK_MONOTONIC_COARSE and CLOCK_BOOTTIME."""
CLOCK_COUNT: Final = 12

_SETTINGS: Final = struct.Struct(f"<{CLOCK_COUNT}qqqQq")
SETTINGS_BYTES: Final = _SETTINGS.size
PATCH_BYTES: Final = len(CODE) + NOTE_BYTES
ORIGINAL: Final = 128
"""The offset in a patch of the code that calls the kernel's original clock_gettime."""
CLOCK_GETTIME: Final = 160
"""The offset in a patch of its own clock_gettime."""
_ENTRIES: Final = {"clock_gettime": CLOCK_GETTIME, "gettimeofday": 168, "time": 176}


class Settings(NamedTuple):
    """Mirrors `struct settings` in `trampoline.c`; times in ns."""

    shown: tuple[int, ...]
    """The shifted reading at `began`, by clock id. 0 means that the clock is not shifted."""
    began: int
    """The start time on the true monotonic clock."""
    rate: int
    """The drift per nanosecond since `began`, in units of 2**-32."""
    span: int
    """The time from `began` to the deadline."""
    left: int
    """The offset that monotonic clocks keep after the shift."""

    @property
    def until(self) -> int:
        """The shift's deadline on the true monotonic clock, in nanoseconds."""
        return self.began + self.span

    def get_monotonic_offset(self, now: int) -> int:
        """Returns how far the shifted monotonic clock is ahead of the true one at `now`."""
        if not self.shown[1] or now >= self.until:
            return self.left
        return self.shown[1] - self.began + ((now - self.began) * self.rate >> 32)

    def with_deadline(self, until: int) -> Settings:
        """Returns these settings with the deadline `until`.

        After the deadline, a monotonic clock keeps the time that it gained, and catches up on time that it
        lost.
        """
        left = self.left
        if self.shown[1]:
            left = max(0, self._replace(span=until - self.began + 1).get_monotonic_offset(until))
        return self._replace(span=until - self.began, left=left)


class Trampoline:
    """The machine code for the vDSO of this kernel."""

    def __init__(self, pristine: bytes) -> None:
        """Prepares the patch for an unchanged vDSO image.

        Raises KernelRefused if a function is missing or begins with unknown instructions.
        """
        function_offsets = parse_functions(pristine)
        entries = {NATIVE.vdso_prefix + name: _ENTRIES[name] for name in NATIVE.vdso_clocks}
        missing = [name for name in entries if name not in function_offsets]
        if missing:
            raise KernelRefused(f"the vDSO has no {missing[0]}")
        self.pristine = pristine
        tail = (len(pristine.rstrip(b"\0")) + 31) & ~15
        self.tail = tail if tail + PATCH_BYTES <= len(pristine) else None
        """The offset of the vDSO's unused end; None if a patch does not fit there."""
        self._clock = function_offsets[NATIVE.vdso_prefix + "clock_gettime"]
        self._hook = NATIVE.find_hook(pristine, self._clock)
        self.build_code(0)  # Refuses unknown instructions before any process is stopped.
        # clock_gettime comes last: a patch counts as installed once that one jumps to it.
        hooks = [
            (NATIVE.find_hook(pristine, function_offsets[name]), entry_offset)
            for name, entry_offset in reversed(entries.items())
        ]
        self._targets = {hook.site: entry_offset - hook.lead for hook, entry_offset in hooks}
        self.originals = {site: pristine[site : site + NATIVE.jump_bytes] for site in self._targets}
        """The original bytes that the jumps to a patch replace, by offset."""

    def build_code(self, offset: int) -> bytes:
        """Returns the code between the settings and the note of a patch at `offset`."""
        moved = NATIVE.relocate_original(self.pristine, self._clock, offset + ORIGINAL)
        return moved + CODE[ORIGINAL + len(moved) :]

    def build_writes(self, offset: int, settings: Settings, note: Note) -> dict[int, bytes]:
        """Returns the bytes that install a patch at `offset`, by offset and in the order in which to write
        them.
        """
        patch = _SETTINGS.pack(*settings.shown, *settings[1:]) + self.build_code(offset) + note.encode()
        return {offset: patch} | {
            site: NATIVE.encode_jump(site, offset + target) for site, target in self._targets.items()
        }

    def find_patch_offset(self, image: bytes) -> int | None:
        """Returns the offset of the patch in a process's vDSO image, or None if the image is unpatched.

        Raises KernelRefused if the vDSO is not this kernel's, or if another program has changed it.
        """
        if image[:64] != self.pristine[:64]:
            raise KernelRefused("it is not a 64-bit process of this kernel")
        site = self._hook.site
        if image.startswith(self.originals[site], site):
            return None
        target = NATIVE.decode_jump_target(image, site)
        if target is None:
            raise KernelRefused("another program has changed its vDSO: restart the container")
        return target - self._targets[site]

    def is_inside_jump(self, offset: int) -> bool:
        """Returns whether a thread at this offset would resume in the middle of one of the patch's jumps."""
        return any(site < offset < site + NATIVE.jump_bytes for site in self._targets)


def decode_patch(patch: bytes) -> tuple[Settings, Note | None]:
    """Returns the settings and the note that a patch contains; None for a note in another format."""
    values = _SETTINGS.unpack_from(patch)
    return Settings(values[:CLOCK_COUNT], *values[CLOCK_COUNT:]), Note.decode(patch[len(CODE) :])


def make_deadline_write(address: int, settings: Settings) -> tuple[int, bytes]:
    """Returns the address and bytes that change only the deadline of the patch at `address`."""
    return address + SETTINGS_BYTES - 16, struct.pack("<Qq", settings.span, settings.left)


def make_clock_write(address: int, clock: int, reading_ns: int) -> tuple[int, bytes]:
    """Returns the address and bytes that change only one clock's reading at `began`."""
    return address + 8 * clock, struct.pack("<q", reading_ns)
