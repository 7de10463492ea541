"""Linux system calls and constants that portable builds of Python leave out of `os` and `signal`.

CPython has them only if it was compiled against a recent C library, and the builds of conda-forge were not.
Every function raises OSError if its call fails.
"""

import ctypes
import os
from typing import Final

P_PIDFD: Final = 3
"""Tells `os.waitid` that its id is a pidfd."""
RWF_DSYNC: Final = 0x2
RWF_SYNC: Final = 0x4

_MFD_CLOEXEC: Final = 0x1
# These numbers are the same on every architecture.
_SYS_PIDFD_SEND_SIGNAL: Final = 424
_SYS_PIDFD_OPEN: Final = 434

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


def _check(result: int) -> int:
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
