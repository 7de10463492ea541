"""Linux system calls that portable builds of Python leave out of `os`.

CPython has these functions only if it was compiled against a recent C library. The builds of conda-forge,
and older ones of uv, were not. The agent and the embedded world do not import this package, so each has
its own wrappers.
"""

import errno
import os
import sys
from typing import Final

RWF_DSYNC: Final = 0x2
"""The flag of pwritev2(2) that syncs the written data before the call returns."""

_MFD_CLOEXEC: Final = 0x1
_SYS_PIDFD_OPEN: Final = 434
"""The same number on every architecture."""


def memfd_create(name: str) -> int:
    """Creates an anonymous file in memory, and returns its descriptor. Raises OSError, also outside Linux."""
    if sys.platform == "linux" and hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _call_libc("memfd_create", os.fsencode(name), _MFD_CLOEXEC)


def pidfd_open(pid: int) -> int:
    """Returns a descriptor that becomes readable when the process exits. Raises OSError."""
    if sys.platform == "linux" and hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _call_libc("syscall", _SYS_PIDFD_OPEN, pid, 0)


def _call_libc(function: str, *arguments: int | bytes) -> int:
    """Returns the result of a C library function. Raises OSError if the call fails, or outside Linux."""
    if sys.platform != "linux":
        raise OSError(errno.ENOSYS, "this system call needs Linux")
    import ctypes  # Imported late, because most builds of Python never get here.

    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
