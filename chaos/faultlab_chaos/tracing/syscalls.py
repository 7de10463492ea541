"""The system calls that effects intercept, and one such call in progress."""

import ctypes
import os
import stat
import struct
import time
from functools import cached_property

from faultlab_chaos.linux_calls import RWF_DSYNC, RWF_SYNC
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.tracee import ptrace


def look_up_numbers(*names: str) -> frozenset[int]:
    """Returns the numbers of the named system calls, without those that this architecture lacks."""
    return frozenset(NATIVE.calls[name] for name in names if name in NATIVE.calls)


READS = look_up_numbers("read", "pread64", "readv", "preadv", "preadv2")
WRITE = NATIVE.calls["write"]
PWRITE = NATIVE.calls["pwrite64"]
WRITEV = NATIVE.calls["writev"]
PWRITEV2 = NATIVE.calls["pwritev2"]
FCNTL = NATIVE.calls["fcntl"]
WRITES = look_up_numbers("write", "pwrite64", "writev", "pwritev", "pwritev2")
OTHER_WRITES = look_up_numbers("sendfile", "splice", "copy_file_range", "fallocate")
SYNCS = look_up_numbers("fsync", "fdatasync")
OPENS = look_up_numbers("open", "creat", "openat", "openat2")
NEW_DESCRIPTORS = (
    OPENS
    | look_up_numbers("socket", "accept", "socketpair", "accept4")
    | look_up_numbers("pipe", "dup", "pipe2", "memfd_create", "pidfd_open")
    | look_up_numbers("epoll_create", "epoll_create1", "inotify_init", "inotify_init1")
    | look_up_numbers("timerfd_create", "eventfd", "eventfd2")
)
_WRITE_TO_THIRD = look_up_numbers("splice", "copy_file_range")

_GET_SYSCALL_INFO = 0x420E  # Linux 5.3
_ENTRY = 1
_INFO = struct.Struct("B3xI16xq6q")
_info = ctypes.create_string_buffer(_INFO.size)
_info_address = ctypes.addressof(_info)
NOT_ON_DISK = ("/proc/", "/sys/", "/dev/", "/memfd:")
_LOG_OUTPUT = (1, 2)

Inode = tuple[int, int]
"""A file's device and inode number."""


def read_inode(file: str | int) -> Inode:
    """Returns the device and inode number of a path or descriptor. Raises OSError."""
    status = os.stat(file)
    return status.st_dev, status.st_ino


def strip_tag(address: int) -> int:
    """Returns the address without its top byte, which may be a pointer tag on arm64."""
    return address & (2**56 - 1)


def read_stop(thread: int) -> tuple[bool, int, list[int]]:
    """Returns (True, number, arguments) at the entry of a call, and (False, result, ...) at its exit.

    The calls of a 32-bit program all have the number -1.
    """
    ptrace(_GET_SYSCALL_INFO, thread, _info_address, address=_INFO.size)
    kind, architecture, value, *arguments = _INFO.unpack(_info)
    return kind == _ENTRY, value if architecture == NATIVE.audit else -1, arguments


class OpenFile:
    """One of a thread's file descriptors."""

    def __init__(self, thread: int, descriptor: int) -> None:
        self.thread = thread
        self.descriptor = descriptor
        self.link = f"/proc/{thread}/fd/{descriptor}"

    @cached_property
    def path(self) -> str:
        """The file or directory as the container names it; empty for sockets, devices and log output."""
        try:
            path = os.readlink(self.link)
            if self.descriptor in _LOG_OUTPUT or not path.startswith("/") or path.startswith(NOT_ON_DISK):
                return ""
            return path if stat.S_IFMT(os.stat(self.link).st_mode) in (stat.S_IFREG, stat.S_IFDIR) else ""
        except OSError:
            return ""

    @cached_property
    def position_and_flags(self) -> tuple[int, int]:
        """The descriptor's offset and open flags. Raises OSError."""
        with open(f"/proc/{self.thread}/fdinfo/{self.descriptor}", "rb", buffering=0) as info:
            _, position, _, flags, *_ = info.read(128).split()
        return int(position), int(flags, 8)


def list_open_files(process: int) -> list[OpenFile]:
    """Returns a process's file descriptors. The list is empty if it has ended or may not be inspected."""
    try:
        return [OpenFile(process, int(name)) for name in os.listdir(f"/proc/{process}/fd")]
    except OSError:
        return []


class Call(OpenFile):
    """A system call between its entry and its exit."""

    def __init__(self, thread: int, number: int, arguments: list[int]) -> None:
        super().__init__(thread, arguments[2 if number in _WRITE_TO_THIRD else 0] & 0xFFFFFFFF)
        self.number = number
        self.arguments = arguments
        self.entered_at = time.monotonic()
        self.error: int = 0
        """The errno with which the tracer has failed the call, or 0."""
        self.late_s: float | None = None
        """How much longer than requested the call was delayed. None until the delay is over."""

    @property
    def write_flags(self) -> int:
        """The `RWF_*` flags of a pwritev2 call, or 0 for any other call."""
        return self.arguments[5] if self.number == PWRITEV2 else 0

    @property
    def syncs(self) -> bool:
        """Whether the call makes data durable: an fsync, or a synchronous write. Raises OSError."""
        if self.number not in WRITES:
            return self.number in SYNCS
        return bool(self.write_flags & (RWF_DSYNC | RWF_SYNC) or self.position_and_flags[1] & os.O_DSYNC)
