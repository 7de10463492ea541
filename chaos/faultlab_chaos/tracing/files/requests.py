"""Reads what a system call asks of a file, from its arguments and from the caller's memory.

Everything here raises OSError. Its errno is EFAULT for an address that the kernel will refuse too.
"""

import errno
import os
import struct
from collections.abc import Iterator
from typing import NamedTuple

from faultlab_chaos.linux_calls import RWF_DSYNC, RWF_SYNC
from faultlab_chaos.tracing import syscalls
from faultlab_chaos.tracing.syscalls import Call, OpenFile

COPIES = syscalls.look_up_numbers("sendfile", "splice", "copy_file_range")
_SENDFILE = syscalls.look_up_numbers("sendfile")
_OPENAT2 = syscalls.look_up_numbers("openat2")
_FLAGS_ARGUMENT = dict.fromkeys(syscalls.look_up_numbers("open"), 1) | dict.fromkeys(
    syscalls.look_up_numbers("openat"), 2
)

_MAX_VECTORS = 1024
_MAX_IOCBS = 65536
_MAX_PATH = 4096
_RWF_APPEND = 0x10
_RWF_NOAPPEND = 0x20
_IOCB = struct.Struct("12xIH2xIQQq")
"""The fields rw_flags, opcode, fildes, buf, nbytes and offset of a `struct iocb`."""
_AIO_PWRITE = 1
_AIO_FSYNC = 2
_AIO_FDSYNC = 3
_AIO_PWRITEV = 8


class Write(NamedTuple):
    file: OpenFile
    offset: int | None
    """The offset in the file, or None for an append."""
    length: int
    """The maximum number of bytes that the call may write."""
    synchronous: bool


class Sync(NamedTuple):
    file: OpenFile


def parse_write(call: Call) -> Write:
    """Returns the write that a call of `syscalls.WRITES` or `COPIES` requests."""
    _, address, count, fourth, fifth, _ = call.arguments
    if call.number in _SENDFILE:
        return _make_write(call, None, fourth)
    if call.number in COPIES:
        offset = _read_number(call.thread, fourth) if fourth else None
        return _make_write(call, offset, fifth)

    is_vectored = call.number not in (syscalls.WRITE, syscalls.PWRITE)
    length = _sum_vector_lengths(call.thread, address, count) if is_vectored else count
    has_offset = call.number not in (syscalls.WRITE, syscalls.WRITEV) and fourth >= 0
    return _make_write(call, fourth if has_offset else None, length, call.write_flags)


def iter_submitted(call: Call) -> Iterator[tuple[int, Write | Sync]]:
    """Yields the writes and syncs of an io_submit, each with its index.

    Stops where the kernel will stop too.
    """
    _, count, pointers, *_ = call.arguments
    try:
        for index in range(min(count, _MAX_IOCBS)):
            iocb = _read(call.thread, _read_number(call.thread, pointers + 8 * index), _IOCB.size)
            flags, opcode, descriptor, address, length, offset = _IOCB.unpack(iocb)
            file = OpenFile(call.thread, descriptor)
            if opcode in (_AIO_FSYNC, _AIO_FDSYNC):
                yield index, Sync(file)
            elif opcode in (_AIO_PWRITE, _AIO_PWRITEV) and offset >= 0:
                if opcode == _AIO_PWRITEV:
                    length = _sum_vector_lengths(call.thread, address, length)
                yield index, _make_write(file, offset, length, flags)
    except OSError as error:
        if error.errno not in (errno.EFAULT, errno.ENOENT):  # A bad address, or a closed descriptor.
            raise


def truncates(call: Call) -> bool:
    """Returns whether a call of `syscalls.OPENS` truncates the file that it opens."""
    if call.number in _OPENAT2:
        return bool(_read_number(call.thread, call.arguments[2]) & os.O_TRUNC)
    if call.number in _FLAGS_ARGUMENT:
        return bool(call.arguments[_FLAGS_ARGUMENT[call.number]] & os.O_TRUNC)
    return True  # creat


def read_path_argument(call: Call) -> str:
    """Returns the path in the call's first argument, as a path under /proc that the tracer can reach."""
    name = os.fsdecode(_read(call.thread, call.arguments[0], _MAX_PATH, min_length=1).partition(b"\0")[0])
    return f"/proc/{call.thread}/{'root' if name.startswith('/') else 'cwd'}/{name}"


def read_setup_flags(call: Call) -> int:
    """Returns the flags of an io_uring_setup call."""
    return _read_number(call.thread, call.arguments[1] + 8) & 0xFFFFFFFF


def _make_write(file: OpenFile, offset: int | None, length: int, flags: int = 0) -> Write:
    """Builds a `Write` from a call's arguments and the descriptor's open flags. An `offset` of None means the
    descriptor's position, and `flags` are those of pwritev2.

    In the result, the offset is None for an append, and the length is 0 for a read-only descriptor.
    """
    position, open_flags = file.position_and_flags
    if open_flags & os.O_ACCMODE == os.O_RDONLY:
        length = 0
    if flags & _RWF_APPEND or (open_flags & os.O_APPEND and not flags & _RWF_NOAPPEND):
        offset = None
    elif offset is None:
        offset = position
    # O_DIRECT alone is not enough: it skips the kernel's cache, but not the disk's.
    synchronous = bool(flags & (RWF_DSYNC | RWF_SYNC) or open_flags & os.O_DSYNC)
    return Write(file, offset, length % 2**64, synchronous)


def _sum_vector_lengths(thread: int, address: int, count: int) -> int:
    """Returns the total length of the `count` iovec buffers listed at `address` in the thread's memory."""
    vectors = _read(thread, address, 16 * min(count & 0xFFFFFFFF, _MAX_VECTORS))
    return sum(length for (length,) in struct.iter_unpack("8xQ", vectors))


def _read_number(thread: int, address: int) -> int:
    """Returns the signed 64-bit integer at `address` in the thread's memory."""
    return int.from_bytes(_read(thread, address, 8), "little", signed=True)


def _read(thread: int, address: int, length: int, min_length: int | None = None) -> bytes:
    """Returns up to `length` bytes of the thread's memory.

    Raises OSError (EFAULT) for fewer than `min_length` bytes, which defaults to `length`.
    """
    with open(f"/proc/{thread}/mem", "rb", buffering=0) as memory:
        try:
            content = os.pread(memory.fileno(), length, syscalls.strip_tag(address))
        except OSError:
            content = b""
    if len(content) < (length if min_length is None else min_length):
        raise OSError(errno.EFAULT, os.strerror(errno.EFAULT))
    return content
