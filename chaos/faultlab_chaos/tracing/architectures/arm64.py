"""arm64: its system calls, registers and jumps.

Mapping pages restarts one waiting call with its whole timeout. If the tracer dies meanwhile, that thread
keeps only the first 128 bits of its scalable vectors. `make test-arm64` boots a whole kernel, because QEMU's
user mode has neither ptrace nor the kernel's vDSO.
"""

import errno
import signal
import struct
from collections.abc import Sequence
from contextlib import suppress

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing.architectures.base import Architecture, Hook, Thread

_CALLS = {
    "read": 63, "pread64": 67, "readv": 65, "preadv": 69, "preadv2": 286, "write": 64, "pwrite64": 68,
    "writev": 66, "pwritev": 70, "pwritev2": 287, "sendfile": 71, "splice": 76, "copy_file_range": 285,
    "fallocate": 47, "ftruncate": 46, "fsync": 82, "fdatasync": 83, "msync": 227, "truncate": 45, "sync": 81,
    "io_submit": 2, "syncfs": 267, "io_uring_enter": 426, "openat": 56, "openat2": 437, "fcntl": 25,
    "socket": 198, "accept": 202, "socketpair": 199, "accept4": 242, "dup": 23, "pipe2": 59,
    "memfd_create": 279, "pidfd_open": 434, "timerfd_create": 85, "eventfd2": 19, "epoll_create1": 20,
    "inotify_init1": 26, "mmap": 222, "mprotect": 226, "rt_sigprocmask": 135, "clock_gettime": 113,
    "rt_sigreturn": 139, "munmap": 215, "mremap": 216, "pkey_mprotect": 288, "io_uring_setup": 425,
}  # fmt: skip
_NO_SUCH_CALL = 0xFFFF
_SKIP = -1

_X0, _X8, _PC, _PSTATE = 0, 8, 32, 33  # struct user_pt_regs
_BRANCH_TYPE = 0b11 << 10
"""The bits of pstate that demand a landing pad after an indirect branch."""
_FLOATS, _SYSTEM_CALL, _SVE = 2, 0x404, 0x405  # register sets
_FLOATS_BYTES = 528
_FLOATS_MAGIC = 0x46508001
_MAX_SVE_BYTES = 9216

_SVC = 0xD4000001
_RET = 0xD65F03C0
_MOV_SP_X0 = 0x9100001F
_BTI_C = 0xD503245F
_BTI_JC = 0xD50324DF
_PACIASP = 0xD503233F
_PACIBSP = 0xD503237F
_PC_RELATIVE = (
    (0x7C000000, 0x14000000),  # b, bl
    (0x7C000000, 0x34000000),  # cbz, cbnz, tbz, tbnz
    (0xFF000000, 0x54000000),  # b.cond
    (0x1F000000, 0x10000000),  # adr, adrp
    (0x3B000000, 0x18000000),  # ldr of a literal
)
"""Masks and values of the instructions that would do something else at another address."""


class Arm64(Architecture):
    name = "arm64"
    audit = 0xC00000B7
    calls = _CALLS
    register_count = 34
    result = _X0
    hides_registers = True  # x7 says whether the call is being entered or left.
    scratch_bytes = 1000

    vdso_prefix = "__kernel_"
    vdso_clocks = ("clock_gettime", "gettimeofday")
    jump_bytes = 4
    reach = 2**27
    address_bits = 48
    far_jump = struct.pack("<2I", 0x58000050, 0xD61F0200)  # ldr x16, .+8; br x16

    def is_in_system_call(self, thread: Thread) -> bool:
        """Checks the instructions around the program counter for `svc`.

        The kernel has forgotten an interrupted call, and may have stepped back to its instruction.
        """
        pc = thread.registers()[_PC]
        with suppress(OSError):
            return _SVC in struct.unpack("<2I", thread.read(pc - 4, 8))
        return False

    def fail_call(self, thread: Thread, error: int) -> None:
        """Skips the system call that is being entered, and puts `-error` in x0 as its result."""
        registers = thread.registers()
        registers[_X0] = -error
        _skip_call(thread, registers)

    def postpone_call(self, thread: Thread) -> list[int]:
        """Skips the call being entered and rewinds the PC to repeat it. Returns the new registers."""
        registers = thread.registers()
        self.fail_call(thread, errno.ENOSYS)
        registers[_PC] -= 4
        thread.set_registers(registers)
        return registers

    def prepare_call(
        self, thread: Thread, mask: int, scratch: int, number: int, arguments: Sequence[int]
    ) -> tuple[bytes, list[int]]:
        """Builds a recovery that returns as a signal handler does, because no far jump preserves all
        registers.

        The code is a `struct rt_sigframe` from `uc_stack` on, with the instructions in the padding after the
        mask.
        """
        registers = thread.registers()
        floats = thread.read_set(_FLOATS, _FLOATS_BYTES)
        stack = b"\xff" * 24  # Invalid, so the signal stack stays as it is; and a mask of all signals.
        start = len(stack) + 8
        before_stack = 144
        code = _pack_instructions(
            _SVC,
            # A handler could not run on this frame, which is read-only.
            *(
                _encode_mov(0, signal.SIG_SETMASK),
                _encode_adr(1, -start - 8),
                _encode_mov(2, 0),
                _encode_mov(3, 8),
            ),
            *(_encode_mov(_X8, _CALLS["rt_sigprocmask"]), _SVC),
            *(
                _encode_adr(0, -start - 28 - before_stack),
                _MOV_SP_X0,
                _encode_mov(_X8, _CALLS["rt_sigreturn"]),
                _SVC,
            ),
        )
        frame = struct.pack("<24sq128s8x34q8x", stack, mask, code, *registers)
        frame += struct.pack("<II8s512s8x", _FLOATS_MAGIC, _FLOATS_BYTES, floats[512:520], floats[:512])
        padding = -scratch % 16
        registers[: len(arguments)] = arguments
        registers[_X8] = number
        registers[_PC] = scratch + padding + start
        registers[_PSTATE] &= ~_BRANCH_TYPE
        return bytes(padding) + frame, registers

    def read_volatile_sets(self, thread: Thread) -> dict[int, bytes]:
        """Returns the SVE registers if they are in use, as a system call discards them; otherwise nothing."""
        with suppress(OSError):  # The processor has no scalable vectors.
            vectors = thread.read_set(_SVE, _MAX_SVE_BYTES)
            size, flags = struct.unpack_from("<I8xH", vectors)
            if flags & 1:  # SVE_PT_REGS_SVE: they are in use.
                return {_SVE: vectors[:size]}
        return {}

    def encode_jump(self, source: int, target: int) -> bytes:
        """Returns a B instruction at offset `source` that jumps to `target`, which must be within reach."""
        assert -self.reach <= target - source < self.reach
        return _pack_instructions(0x14000000 | (target - source) >> 2 & 0x3FFFFFF)

    def decode_jump_target(self, image: bytes, site: int) -> int | None:
        """Returns the target of the B instruction at offset `site`, or None for another instruction."""
        word = _read_word(image, site)
        return site + 4 * ((word & 0x1FFFFFF) - (word & 0x2000000)) if word >> 26 == 0b101 else None

    def find_hook(self, image: bytes, function: int) -> Hook:
        """Returns where the jump goes in a function: at its start, or after a landing pad or a `paciasp`,
        whose signing the trampoline undoes. Raises KernelRefused if the function signs with key B.
        """
        first = _read_word(image, function)
        if first == _PACIBSP:
            raise KernelRefused("the vDSO signs return addresses with key B")
        if first == _PACIASP:
            return Hook(function + 4, lead=4)
        return Hook(function + 4 if first in (_BTI_C, _BTI_JC) else function)

    def relocate_original(self, image: bytes, function: int, at: int) -> bytes:
        """Returns code for offset `at` that runs the displaced instructions and jumps back.

        If the hooked instruction is PC-relative and no jump, the code makes the system call instead.
        """
        site = self.find_hook(image, function).site
        kept = image[function:site]
        at = at + site - function
        if (target := self.decode_jump_target(image, site)) is not None:
            return kept + self.encode_jump(at, target)
        if any(_read_word(image, site) & mask == value for mask, value in _PC_RELATIVE):
            return _pack_instructions(
                _encode_mov(_X8, _CALLS["clock_gettime"]), _SVC, _RET
            )  # Slower, but the same answer.
        return kept + image[site : site + 4] + self.encode_jump(at + 4, site + 4)


def _skip_call(thread: Thread, registers: list[int]) -> None:
    """Skips the system call that is being entered, and sets `registers`.

    x0 is both the first argument and the result, and no single step sets it together with the call's number.
    So the call first becomes one that does not exist: if the tracer dies here, it fails with ENOSYS.
    """
    thread.write_set(_SYSTEM_CALL, struct.pack("<i", _NO_SUCH_CALL))
    thread.set_registers(registers)
    thread.write_set(_SYSTEM_CALL, struct.pack("<i", _SKIP))


def _pack_instructions(*instructions: int) -> bytes:
    """Returns the instructions as machine code: little-endian 32-bit words."""
    return struct.pack(f"<{len(instructions)}I", *instructions)


def _read_word(image: bytes, at: int) -> int:
    """Returns the little-endian 32-bit word at offset `at`."""
    return int.from_bytes(image[at : at + 4], "little")


def _encode_mov(register: int, value: int) -> int:
    """Returns the MOVZ instruction that loads a 16-bit value into the register."""
    return 0xD2800000 | value << 5 | register


def _encode_adr(register: int, distance: int) -> int:
    """Encodes an `adr` that loads the address `distance` bytes (a multiple of four) from the instruction."""
    return 0x10000000 | (distance >> 2 & 0x7FFFF) << 5 | register
