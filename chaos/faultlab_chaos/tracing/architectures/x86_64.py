"""x86-64: its system calls, registers and jumps."""

import re
import signal
import struct
from collections.abc import Sequence

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing.architectures.base import Architecture, Thread

_CALLS = {
    "read": 0, "pread64": 17, "readv": 19, "preadv": 295, "preadv2": 327, "write": 1, "pwrite64": 18,
    "writev": 20, "pwritev": 296, "pwritev2": 328, "sendfile": 40, "splice": 275, "copy_file_range": 326,
    "fallocate": 285, "ftruncate": 77, "fsync": 74, "fdatasync": 75, "msync": 26, "truncate": 76, "sync": 162,
    "io_submit": 209, "syncfs": 306, "io_uring_enter": 426, "open": 2, "creat": 85, "openat": 257,
    "openat2": 437, "fcntl": 72, "socket": 41, "accept": 43, "socketpair": 53, "accept4": 288, "pipe": 22,
    "dup": 32, "pipe2": 293, "memfd_create": 319, "pidfd_open": 434, "epoll_create": 213, "inotify_init": 253,
    "timerfd_create": 283, "eventfd": 284, "eventfd2": 290, "epoll_create1": 291, "inotify_init1": 294,
    "mmap": 9, "mprotect": 10, "rt_sigprocmask": 14, "restart_syscall": 219, "clock_gettime": 228,
    "munmap": 11, "mremap": 25, "pkey_mprotect": 329, "io_uring_setup": 425,
}  # fmt: skip
_RESTART_ERRORS = (-512, -513, -514)  # ERESTARTSYS, ERESTARTNOINTR, ERESTARTNOHAND
_RESTART_BLOCK = -516

_R11, _R10, _R9, _R8, _RAX, _RCX, _RDX, _RSI, _RDI, _ORIG_RAX, _RIP = range(6, 17)  # struct user_regs_struct
_ARGUMENTS = (_RDI, _RSI, _RDX, _R10, _R8, _R9)
_MOVABS = {
    _RAX: b"\x48\xb8",
    _RCX: b"\x48\xb9",
    _RDX: b"\x48\xba",
    _RSI: b"\x48\xbe",
    _RDI: b"\x48\xbf",
    _R8: b"\x49\xb8",
    _R9: b"\x49\xb9",
    _R10: b"\x49\xba",
    _R11: b"\x49\xbb",
}
_SYSCALL = b"\x0f\x05"
_MASK_BYTES = 8
_MOVABLE = re.compile(
    rb"""
      \xf3\x0f\x1e\xfa                  # endbr64
    | [\x40-\x47]? [\xb8-\xbf] .{4}     # mov of a 32-bit constant
    | [\x40-\x4f]? (?:                  # an optional REX prefix, and then:
        [\x50-\x57]                     # push
      | [\x01\x03\x09\x0b\x21\x23\x29\x2b\x31\x33\x39\x3b\x63\x85\x89\x8b] [\xc0-\xff]  # on two registers
      | \x83 [\xc0-\xff] .              # on a register and an 8-bit constant
      | \x81 [\xc0-\xff] .{4}           # on a register and a 32-bit constant
    )
    """,
    re.VERBOSE | re.DOTALL,
)
"""An instruction whose operands are registers and constants, so that it does the same at any address.

Compilers mix such instructions into a function's prologue in any order.
"""


class X86_64(Architecture):
    name = "x86_64"
    audit = 0xC000003E
    calls = _CALLS
    register_count = 27
    result = _RAX
    scratch_bytes = 256

    vdso_prefix = "__vdso_"
    vdso_clocks = ("clock_gettime", "gettimeofday", "time")
    jump_bytes = 5
    reach = 2**31
    address_bits = 47
    far_jump = b"\xff\x25\0\0\0\0"  # jmp *0(%rip), which changes no register

    def is_in_system_call(self, thread: Thread) -> bool:
        """Returns whether the thread stopped inside a system call, going by `orig_rax`."""
        return thread.registers()[_ORIG_RAX] >= 0

    def fail_call(self, thread: Thread, error: int) -> None:
        """Skips the system call that is being entered, and puts `-error` in rax as its result."""
        registers = thread.registers()
        registers[_ORIG_RAX] = -1
        registers[_RAX] = -error
        thread.set_registers(registers)

    def postpone_call(self, thread: Thread) -> list[int]:
        """Skips the call being entered and rewinds rip to repeat it. Returns the new registers."""
        registers = thread.registers()
        registers[_ORIG_RAX], registers[_RAX] = -1, registers[_ORIG_RAX]
        registers[_RIP] -= len(_SYSCALL)
        thread.set_registers(registers)
        return registers

    def prepare_call(
        self, thread: Thread, mask: int, scratch: int, number: int, arguments: Sequence[int]
    ) -> tuple[bytes, list[int]]:
        """Returns code for `scratch` that makes a system call and recovers, and the registers to run it."""
        registers = thread.registers()
        code = struct.pack("<q", mask) + _SYSCALL + self._build_recovery(registers, mask_address=scratch)
        registers[_RIP] = scratch + _MASK_BYTES
        registers[_RAX] = number
        registers[_ORIG_RAX] = -1
        for register, argument in zip(_ARGUMENTS, arguments, strict=False):
            registers[register] = argument
        return code, registers

    def _build_recovery(self, saved: list[int], mask_address: int) -> bytes:
        """Returns code that restores the signal mask and the `saved` registers, and resumes the thread."""
        resumed = list(saved)
        if saved[_ORIG_RAX] >= 0 and saved[_RAX] in (*_RESTART_ERRORS, _RESTART_BLOCK):
            resumed[_RAX] = _CALLS["restart_syscall"] if saved[_RAX] == _RESTART_BLOCK else saved[_ORIG_RAX]
            resumed[_RIP] -= len(_SYSCALL)
        set_mask = {_RDI: signal.SIG_SETMASK, _RSI: mask_address, _RDX: 0, _R10: _MASK_BYTES}
        restored = {register: resumed[register] for register in _MOVABS}
        unmask = _encode_loads({_RAX: _CALLS["rt_sigprocmask"]} | set_mask) + _SYSCALL
        return unmask + _encode_loads(restored) + self.far_jump + struct.pack("<q", resumed[_RIP])

    def encode_jump(self, source: int, target: int) -> bytes:
        """Returns a five-byte relative JMP at offset `source` that leads to `target`."""
        return b"\xe9" + struct.pack("<i", target - source - self.jump_bytes)

    def decode_jump_target(self, image: bytes, site: int) -> int | None:
        """Returns the target of the five-byte JMP at offset `site`, or None for another instruction."""
        opcode, distance = struct.unpack_from("<ci", image, site)
        return site + self.jump_bytes + int(distance) if opcode == b"\xe9" else None

    def relocate_original(self, image: bytes, function: int, at: int) -> bytes:
        """Returns code for offset `at` that runs the function's displaced prologue and jumps back.

        Raises KernelRefused for an unknown instruction.
        """
        prologue = image[function : function + 32]
        moved = 0
        while moved < self.jump_bytes:
            if (tail_call := self.decode_jump_target(image, function + moved)) is not None:
                return prologue[:moved] + self.encode_jump(at + moved, tail_call)
            instruction = _MOVABLE.match(prologue, moved)
            if instruction is None:
                raise KernelRefused(
                    f"the vDSO's clock_gettime begins with unknown instructions: {prologue.hex()}"
                )
            moved = instruction.end()
        return prologue[:moved] + self.encode_jump(at + moved, function + moved)


def _encode_loads(values: dict[int, int]) -> bytes:
    """Returns MOVABS instructions that load each register with its 64-bit value."""
    return b"".join(_MOVABS[register] + struct.pack("<q", value) for register, value in values.items())
