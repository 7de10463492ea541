"""Finds out how a file's file system affects its durability. Everything here raises OSError."""

import ctypes
import fcntl
import os
from contextlib import suppress

_OVERLAYFS = 0x794C7630
_BTRFS = 0x9123683E
_BCACHEFS = 0xCA451A4E
_GET_FLAGS, _SYNC_FLAG = 0x80086601, 0x8  # FS_IOC_GETFLAGS and FS_SYNC_FL
_libc = ctypes.CDLL(None, use_errno=True)


def syncs_every_write(descriptor: int) -> bool:
    """Returns whether the file is on a mount with the option `sync`, or has the attribute S of chattr(1)."""
    if os.fstatvfs(descriptor).f_flag & os.ST_SYNCHRONOUS:
        return True
    with suppress(OSError):  # The file system has no attributes.
        return bool(fcntl.ioctl(descriptor, _GET_FLAGS, bytes(8))[0] & _SYNC_FLAG)
    return False


def may_share_file_system(one: str, other: str) -> bool:
    """Returns whether a syncfs of one file may reach the other.

    Some file systems show several device numbers.
    """
    if os.stat(one).st_dev == os.stat(other).st_dev:
        return True
    types = {_read_file_system_type(one), _read_file_system_type(other)}
    return _OVERLAYFS in types or types in ({_BTRFS}, {_BCACHEFS})


def _read_file_system_type(path: str) -> int:
    """Returns the magic number of the path's file system, which is `f_type` of statfs(2)."""
    status = (ctypes.c_ulong * 16)()  # struct statfs, which begins with f_type
    if _libc.statfs(os.fsencode(path), status):
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return int(status[0])
