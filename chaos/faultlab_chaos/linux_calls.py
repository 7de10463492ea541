"""Linux system calls and constants that Python lacks, or that its portable builds leave out.

CPython has some only if it was compiled against a recent C library, and the builds of conda-forge were not.
Every function raises OSError if its call fails.
"""

import ctypes
import os
import socket
from typing import Final

P_PIDFD: Final = 3
"""Tells `os.waitid` that its id is a pidfd."""
CLONE_NEWCGROUP: Final = 0x02000000
CLONE_NEWNET: Final = 0x40000000
RWF_DSYNC: Final = 0x2
RWF_SYNC: Final = 0x4

_MFD_CLOEXEC: Final = 0x1
# These numbers are the same on every architecture.
_SYS_PIDFD_SEND_SIGNAL: Final = 424
_SYS_PIDFD_OPEN: Final = 434
_SYS_PIDFD_GETFD: Final = 438
_SOCKADDR_BYTES: Final = 16

_libc: Final = ctypes.CDLL(None, use_errno=True)


def memfd_create(name: str) -> int:
    """Creates an anonymous file in memory, and returns its descriptor."""
    return _check(_libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC))


def pidfd_open(pid: int) -> int:
    """Returns a descriptor that refers to the process, even after its id has been reused."""
    return _check(_libc.syscall(_SYS_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(pidfd: int, signal_number: int) -> None:
    """Sends a signal to the process that `pidfd` refers to."""
    _check(_libc.syscall(_SYS_PIDFD_SEND_SIGNAL, pidfd, int(signal_number), None, 0))


def pidfd_getfd(pidfd: int, descriptor: int) -> int:
    """Returns a copy of another process's descriptor. The caller needs the right to trace that process."""
    return _check(_libc.syscall(_SYS_PIDFD_GETFD, pidfd, descriptor, 0))


def disconnect(descriptor: int) -> None:
    """Resets a TCP socket's connection, by connecting it to an address of the family AF_UNSPEC."""
    _check(_libc.connect(descriptor, bytes(_SOCKADDR_BYTES), _SOCKADDR_BYTES))


def shutdown(descriptor: int) -> None:
    """Shuts a socket down in both directions. Wrapping it in a `socket.socket` could change its flags."""
    _check(_libc.shutdown(descriptor, int(socket.SHUT_RDWR)))


def setns(descriptor: int, kind: int) -> None:
    """Moves the calling thread into a namespace. `kind` is the namespace's `CLONE_NEW*` flag."""
    _check(_libc.setns(descriptor, kind))


def unshare(kind: int) -> None:
    """Moves the calling thread into a new namespace. `kind` is the namespace's `CLONE_NEW*` flag."""
    _check(_libc.unshare(kind))


def _check(result: int) -> int:
    """Returns the result of a C call, or raises OSError from errno if the result is negative."""
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
