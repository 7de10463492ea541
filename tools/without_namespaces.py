"""Runs a command under a seccomp filter that refuses unshare(2), as Docker's default profile does."""

import ctypes
import errno
import os
import platform
import struct
import sys

UNSHARE = {"x86_64": 272, "aarch64": 97}
PR_SET_SECCOMP = 22
PR_SET_NO_NEW_PRIVS = 38
SECCOMP_MODE_FILTER = 2


def forbid_unshare() -> None:
    """Makes unshare(2) fail with EPERM in this process and its descendants. Raises OSError."""
    instructions = [
        (0x20, 0, 0, 0),  # Load the system call's number.
        (0x15, 0, 1, UNSHARE[platform.machine()]),  # Skip the next instruction unless it is unshare.
        (0x06, 0, 0, 0x00050000 | errno.EPERM),  # Fail the call.
        (0x06, 0, 0, 0x7FFF0000),  # Allow the call.
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *fields) for fields in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: without_namespaces.py COMMAND...")
    forbid_unshare()
    os.execvp(sys.argv[1], sys.argv[1:])
