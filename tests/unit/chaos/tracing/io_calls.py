"""Calls on files that Python lacks. A test's program executes this file; each returns the kernel's result."""

import ctypes
import mmap
import os
import struct

libc = ctypes.CDLL(None, use_errno=True)
libc.syscall.restype = ctypes.c_long
IO_SETUP, IO_SUBMIT, IO_GETEVENTS = (206, 209, 208) if os.uname().machine == "x86_64" else (0, 2, 4)
IO_URING_SETUP, IO_URING_ENTER, IO_URING_REGISTER, OPENAT2 = 425, 426, 427, 437
AIO = {"read": 0, "write": 1, "fsync": 2, "fdatasync": 3, "writev": 8}
RING = {"nop": 0, "fsync": 3, "read": 22, "write": 23}
SQPOLL, FIXED_FILE = 2, 1
RWF_DSYNC = 2
PAGE = mmap.PAGESIZE
alive = []


def syscall(*arguments):
    return libc.syscall(*map(ctypes.c_long, arguments))


def buffer(content):
    """Returns the address of a copy that begins at a page, as O_DIRECT needs."""
    alive.append(mmap.mmap(-1, len(content) + 1, mmap.MAP_PRIVATE))
    alive[-1].write(content)
    return address_of(alive[-1])


def address_of(mapping):
    return ctypes.addressof(ctypes.c_char.from_buffer(mapping))


def create(name, flags=0):
    return os.open(name, os.O_RDWR | os.O_CREAT | flags)


def map_file(descriptor, pages=1, first=0, protection=mmap.PROT_READ | mmap.PROT_WRITE, kind=mmap.MAP_SHARED):
    libc.mmap.restype = ctypes.c_long
    return libc.mmap(*map(ctypes.c_long, (0, pages * PAGE, protection, kind, descriptor, first * PAGE)))


def on_pages(name, address, *more, pages=1):
    """Calls msync, mprotect or munmap."""
    return getattr(libc, name)(ctypes.c_long(address), ctypes.c_long(pages * PAGE), *more)


def write_synced(descriptor, content, offset):
    """Calls pwritev2 with RWF_DSYNC, and raises OSError as `os.pwritev` does."""
    vector = struct.pack("PN", buffer(content), len(content))
    return checked(libc.pwritev2(descriptor, vector, 1, ctypes.c_long(offset), RWF_DSYNC))


def copy_file_range(source, target, count, source_offset=None, target_offset=None):
    offsets = [
        None if at is None else ctypes.byref(ctypes.c_long(at)) for at in (source_offset, target_offset)
    ]
    return checked(libc.copy_file_range(source, offsets[0], target, offsets[1], ctypes.c_size_t(count), 0))


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def store(address, content):
    ctypes.memmove(address, content, len(content))


def piped(content):
    output, entry = os.pipe()
    os.write(entry, content)
    return output


def openat2(name, flags):
    return syscall(OPENAT2, -100, buffer(name), buffer(struct.pack("3Q", flags, 0, 0)), 24)


def iocb(operation, descriptor, content=b"", offset=0, flags=0):
    address, count = buffer(content) if content else 0, len(content)
    if operation == "writev":
        address, count = buffer(struct.pack("2Q", address, count)), 1
    return buffer(struct.pack("12xIH2xIQQq16x", flags, AIO[operation], descriptor, address, count, offset))


def submit(*iocbs):
    """Submits the requests and waits until they are complete."""
    context = ctypes.c_long()
    assert syscall(IO_SETUP, 8, ctypes.addressof(context)) == 0
    accepted = syscall(IO_SUBMIT, context.value, len(iocbs), buffer(struct.pack(f"{len(iocbs)}Q", *iocbs)))
    if accepted > 0:
        syscall(IO_GETEVENTS, context.value, accepted, accepted, buffer(bytes(256)), 0)
    return accepted


def ring(flags=0):
    """Returns the descriptor of an io_uring, and the address of its parameters."""
    parameters = buffer(struct.pack("8xI108x", flags))
    return syscall(IO_URING_SETUP, 4, parameters), parameters


def through_ring(operation, descriptor, content=b"", offset=0, flags=0):
    """Submits one request to a new ring, and waits until it is complete."""
    own, parameters = ring()
    tail, array = struct.unpack("44xI16xI", ctypes.string_at(parameters, 68))
    queue, entries = mmap.mmap(own, array + 16), mmap.mmap(own, 256, offset=0x10000000)
    if flags & FIXED_FILE:
        assert syscall(IO_URING_REGISTER, own, 2, buffer(struct.pack("i", descriptor)), 1) == 0
        descriptor = 0
    address = buffer(content) if content else 0
    struct.pack_into(
        "BBxxiQQI", entries, 0, RING[operation], flags, descriptor, offset, address, len(content)
    )
    struct.pack_into("I", queue, tail, 1)
    return syscall(IO_URING_ENTER, own, 1, 1, 1, 0, 0)
