"""Operations of a tracer on a stopped thread: write into its code, and make it call the kernel.

Runs in the worker, so it uses the standard library only. Everything here raises OSError.
"""

import ctypes
import errno
import mmap
import os
import signal
import struct
from collections.abc import Sequence

from faultlab_chaos.tracing.architectures import NATIVE

PEEK = 1
POKE = 4
CONT = 7
SYSCALL = 24
SEIZE = 0x4206
INTERRUPT = 0x4207
LISTEN = 0x4208
GET_MASK = 0x420A
SET_MASK = 0x420B
GET_EVENT_MESSAGE = 0x4201
GET_SIGNAL_INFO = 0x4202
GET_SET = 0x4204
SET_SET = 0x4205
TRACE_SYSGOOD = 0x01
SYSCALL_STOP = signal.SIGTRAP | 0x80
EVENT_STOP = 128
ALL_THREADS = 0x40000000

_WORD = 8
_MAX_STOPS = 100
_MAP_FIXED_NOREPLACE = 0x100000
_GENERAL = 1  # NT_PRSTATUS
_REGISTERS = struct.Struct(f"<{NATIVE.register_count}q")
_Vector = ctypes.c_ulong * 2  # struct iovec

_libc = ctypes.CDLL(None, use_errno=True)
_libc.ptrace.argtypes = [ctypes.c_long] * 4
_libc.ptrace.restype = ctypes.c_long


def ptrace(request: int, thread: int, data: int = 0, *, address: int = 0) -> int:
    """Makes a ptrace(2) request and returns its result. Raises OSError."""
    ctypes.set_errno(0)  # PEEK may return -1 as a value.
    result: int = _libc.ptrace(request, thread, address, data)
    if result == -1 and (number := ctypes.get_errno()):
        raise OSError(number, os.strerror(number))
    return result


class Tracee:
    """A stopped thread; `status` is its latest wait status."""

    def __init__(self, thread: int, status: int) -> None:
        self.thread = thread
        self.status = status

    def read(self, address: int, length: int) -> bytes:
        """Returns `length` bytes at `address` in the thread's memory, read word by word with ptrace."""
        words = range(address, address + length, _WORD)
        return b"".join(
            struct.pack("<q", ptrace(PEEK, self.thread, address=word_address)) for word_address in words
        )[:length]

    def write(self, address: int, content: bytes) -> bytes:
        """Writes regardless of page protection, and returns what was there before."""
        skipped = address % _WORD
        words = range(address - skipped, address + len(content), _WORD)
        before = self.read(words.start, len(words) * _WORD)
        after = before[:skipped] + content + before[skipped + len(content) :]
        for word_address, (word,) in zip(words, struct.iter_unpack("<q", after), strict=True):
            ptrace(POKE, self.thread, word, address=word_address)
        return before[skipped : skipped + len(content)]

    def map_pages(self, address: int, scratch: int) -> None:
        """Maps a writable page at `address` and an executable page after it.

        `scratch` is executable memory that the process does not use; `NATIVE.scratch_bytes` are borrowed.
        """
        flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | _MAP_FIXED_NOREPLACE
        # Executable first: hardened processes may drop that permission, but not gain it.
        self._call(scratch, "mmap", address, 2 * mmap.PAGESIZE, mmap.PROT_READ | mmap.PROT_EXEC, flags, -1, 0)
        self._call(scratch, "mprotect", address, mmap.PAGESIZE, mmap.PROT_READ | mmap.PROT_WRITE)

    def is_in_system_call(self) -> bool:
        return NATIVE.is_in_system_call(self)

    def signal_info(self) -> tuple[int, int]:
        """Returns `si_code` and `si_value` of the signal that is being delivered."""
        info = ctypes.create_string_buffer(128)
        ptrace(GET_SIGNAL_INFO, self.thread, ctypes.addressof(info))
        code, value = struct.unpack_from("8xi12xI", info)
        return code, value

    def fail_call(self, error: int) -> None:
        """Skips the system call that is being entered. The tracer may die at any time."""
        NATIVE.fail_call(self, error)

    def postpone_call(self) -> None:
        """Backs out of the system call that is being entered; the thread makes it again when it resumes."""
        registers = NATIVE.postpone_call(self)
        self._run_to_syscall_stop()
        self.set_registers(registers)  # A seccomp filter may have overwritten one with an error.

    def registers(self) -> list[int]:
        """Reads the thread's general-purpose registers."""
        return list(_REGISTERS.unpack(self.read_set(_GENERAL, _REGISTERS.size)))

    def set_registers(self, values: Sequence[int]) -> None:
        """Overwrites all of the thread's general-purpose registers."""
        self.write_set(_GENERAL, _REGISTERS.pack(*values))

    def read_set(self, kind: int, size: int) -> bytes:
        """Reads a register set, padded to `size`."""
        return self._transfer(GET_SET, kind, bytes(size))

    def write_set(self, kind: int, content: bytes) -> None:
        """Overwrites the thread's register set of type `kind` with `content`."""
        self._transfer(SET_SET, kind, content)

    def _transfer(self, request: int, kind: int, content: bytes) -> bytes:
        """Makes a ptrace request on the register set `kind`, and returns the buffer as the kernel left it."""
        buffer = ctypes.create_string_buffer(content, len(content))
        vector = _Vector(ctypes.addressof(buffer), len(content))
        ptrace(request, self.thread, ctypes.addressof(vector), address=kind)
        return buffer.raw

    def _call(self, scratch: int, name: str, *arguments: int) -> None:
        """Makes the stopped thread execute one system call, with code at `scratch`, and then restores its
        registers, signal mask and memory. Raises OSError if the call fails.

        The steps are ordered so that the tracer may be killed after any of them.
        """
        if NATIVE.hides_registers and self.status >> 8 == SYSCALL_STOP:
            self._run_to_interrupt()
        saved = self.registers()
        other_sets = NATIVE.read_volatile_sets(self)
        mask = ctypes.c_long()
        ptrace(GET_MASK, self.thread, ctypes.addressof(mask), address=_WORD)
        code, call_registers = NATIVE.prepare_call(self, mask.value, scratch, NATIVE.calls[name], arguments)
        borrowed = self.write(scratch, code)
        self.set_registers(call_registers)
        self._set_mask(-1)  # Signals stay pending: no handler may run in a process that is paused.
        self._run_to_syscall_stop()  # entry
        self._run_to_syscall_stop()  # exit
        result = self.registers()[NATIVE.result]
        self._set_mask(mask.value)
        self._run_to_interrupt()
        for kind, content in other_sets.items():
            self.write_set(kind, content)
        self.set_registers(saved)
        self.write(scratch, borrowed)
        if result < 0:
            raise OSError(-result, os.strerror(-result))

    def _run_to_interrupt(self) -> None:
        """Resumes from a call's exit to the kind of stop at which the kernel restarts interrupted calls."""
        ptrace(INTERRUPT, self.thread)
        self._resume(CONT)

    def _run_to_syscall_stop(self) -> None:
        """Resumes the thread until it enters or leaves a system call. Raises OSError after too many stops."""
        for _ in range(_MAX_STOPS):
            self._resume(SYSCALL)
            if self.status >> 8 == SYSCALL_STOP:
                return
        raise OSError(errno.EAGAIN, "the thread is stopped again and again")

    def _resume(self, request: int) -> None:
        """Runs to the next stop. A signal that was being delivered is blocked now, so it is queued again."""
        stop = self.status >> 8
        ptrace(request, self.thread, stop if stop < signal.NSIG else 0)
        _, self.status = os.waitpid(self.thread, ALL_THREADS)
        if not os.WIFSTOPPED(self.status):
            raise OSError(errno.ESRCH, "the process has ended")

    def _set_mask(self, blocked: int) -> None:
        """Sets the thread's mask of blocked signals."""
        mask = ctypes.c_long(blocked)
        ptrace(SET_MASK, self.thread, ctypes.addressof(mask), address=_WORD)
