"""Builds the patch that shifts a process's clocks: its vDSO's functions jump to our code. Pure.

A patch holds the settings, the code (`trampoline.c`) that reads them at every call, and a note that says
whose it is. The settings include a deadline, so the shift ends by itself. Offsets are relative to the start
of the vDSO, and may lie outside it.
"""

import struct
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock.note import NOTE_BYTES, Note
from faultlab_chaos.tracing.vdso import functions

CODE: Final = Path(__file__).with_name("trampoline.bin").read_bytes()
WALL: Final = (0, 5, 11)
"""CLOCK_REALTIME, its coarse one, CLOCK_TAI."""
MONOTONIC: Final = (1, 4, 6, 7)
"""CLOCK_MONOTONIC, the raw one, the coarse one, CLOCK_BOOTTIME."""
CLOCKS: Final = 12

_SETTINGS: Final = struct.Struct(f"<{CLOCKS}qqqQq")
SETTINGS_BYTES: Final = _SETTINGS.size
PATCH_BYTES: Final = len(CODE) + NOTE_BYTES
ORIGINAL: Final = 128
_ORIGINAL_BYTES: Final = 32
CLOCK_GETTIME: Final = 160
_ENTRIES: Final = {"__vdso_clock_gettime": CLOCK_GETTIME, "__vdso_gettimeofday": 168, "__vdso_time": 176}
_JUMP_BYTES: Final = 5
_MOVABLE: Final = (
    *(b"\xf3\x0f\x1e\xfa", b"\x48\x89\xe5", b"\x48\x83\xe4\xf0"),  # endbr64; mov %rsp,%rbp; and $-16,%rsp
    *(bytes([register]) for register in range(0x50, 0x58)),  # push
    *(bytes([0x41, register]) for register in range(0x50, 0x58)),
)
"""Instructions that do the same elsewhere, with which compilers begin a function."""


class Settings(NamedTuple):
    """Mirrors `struct settings` in `trampoline.c`; times in ns."""

    shown: tuple[int, ...]
    """The shifted reading at `began`, by clock id; 0: it is not shifted."""
    began: int
    """The start time on the true monotonic clock."""
    rate: int
    """The drift per nanosecond since `began`, in units of 2**-32."""
    span: int
    left: int
    """The offset that monotonic clocks keep after the shift."""

    @property
    def until(self) -> int:
        return self.began + self.span

    def ahead(self, now: int) -> int:
        """Returns the monotonic clock's offset from the true one."""
        if not self.shown[1] or now >= self.until:
            return self.left
        return self.shown[1] - self.began + ((now - self.began) * self.rate >> 32)

    def lasting(self, until: int) -> "Settings":
        """The same, to end then. A monotonic clock keeps what it has gained, and makes up for what it has
        lost."""
        left = self.left
        if self.shown[1]:
            left = max(0, self._replace(span=until - self.began + 1).ahead(until))
        return self._replace(span=until - self.began, left=left)


class Trampoline:
    """The machine code for the vDSO of this kernel."""

    def __init__(self, pristine: bytes) -> None:
        """Raises KernelRefused if a function is missing or begins with unknown instructions."""
        offered = functions(pristine)
        missing = [name for name in _ENTRIES if name not in offered]
        if missing:
            raise KernelRefused(f"the vDSO has no {missing[0]}")
        self.pristine = pristine
        tail = (len(pristine.rstrip(b"\0")) + 31) & ~15
        self.tail = tail if tail + PATCH_BYTES <= len(pristine) else None
        """The offset of the vDSO's unused end; None if a patch does not fit there."""
        self._clock = clock = offered["__vdso_clock_gettime"]
        self._prologue = pristine[clock : clock + _movable(pristine[clock : clock + _ORIGINAL_BYTES])]
        # clock_gettime comes last: a patch counts as installed once that one jumps to it.
        self._targets = {offered[name]: at for name, at in reversed(_ENTRIES.items())}
        self.originals = {entry: pristine[entry : entry + _JUMP_BYTES] for entry in self._targets}
        """Offset -> the bytes that the jumps to a patch replace."""

    def code(self, offset: int) -> bytes:
        """Returns the code between the settings and the note of a patch at `offset`."""
        length = len(self._prologue)
        moved = self._prologue + _jump(offset + ORIGINAL + length, self._clock + length)
        return moved + CODE[ORIGINAL + len(moved) :]

    def writes(self, offset: int, settings: Settings, note: Note) -> dict[int, bytes]:
        """Offset -> bytes that install a patch at `offset`, in the order in which to write them."""
        patch = _SETTINGS.pack(*settings.shown, *settings[1:]) + self.code(offset) + note.encode()
        return {offset: patch} | {entry: _jump(entry, offset + at) for entry, at in self._targets.items()}

    def offset_in(self, image: bytes) -> int | None:
        """Returns the offset of this vDSO's patch; None if it has none. Raises KernelRefused for a foreign
        vDSO."""
        if image[:64] != self.pristine[:64]:
            raise KernelRefused("it is not a 64-bit process of this kernel")
        if image.startswith(self.originals[self._clock], self._clock):
            return None
        opcode, distance = struct.unpack_from("<ci", image, self._clock)
        if opcode != b"\xe9":
            raise KernelRefused("another program has changed its vDSO: restart the container")
        return self._clock + _JUMP_BYTES + int(distance) - CLOCK_GETTIME

    def is_between(self, offset: int) -> bool:
        """Whether a thread that is there would resume in the middle of a jump."""
        return any(at < offset < at + _JUMP_BYTES for at in self._targets)


def decode(patch: bytes) -> tuple[Settings, Note | None]:
    values = _SETTINGS.unpack_from(patch)
    return Settings(values[:CLOCKS], *values[CLOCKS:]), Note.decode(patch[len(CODE) :])


def deadline_update(address: int, settings: Settings) -> tuple[int, bytes]:
    """Returns the write that changes only the deadline of the patch at `address`."""
    return address + SETTINGS_BYTES - 16, struct.pack("<Qq", settings.span, settings.left)


def clock_update(address: int, clock: int, shown: int) -> tuple[int, bytes]:
    """Returns the write that changes only one clock's reading at `began`."""
    return address + 8 * clock, struct.pack("<q", shown)


def _jump(source: int, target: int) -> bytes:
    return b"\xe9" + struct.pack("<i", target - source - _JUMP_BYTES)


def _movable(begins: bytes) -> int:
    """Counts the bytes of whole instructions that a jump displaces."""
    at = 0
    while at < _JUMP_BYTES:
        instruction = next((each for each in _MOVABLE if begins.startswith(each, at)), None)
        if instruction is None:
            raise KernelRefused(f"the vDSO's clock_gettime begins with unknown instructions: {begins.hex()}")
        at += len(instruction)
    return at
