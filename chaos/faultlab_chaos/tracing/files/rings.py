"""Reads the requests that wait in an io_uring, from the kernel's description of it in /proc/PID/fdinfo."""

import os
import re
from contextlib import suppress
from typing import NamedTuple

from faultlab_chaos.tracing.syscalls import Call, OpenFile

SETUP_SQPOLL = 0x2
"""The flag with which a kernel thread takes the ring's requests, without any system call."""
_ENTER_REGISTERED_RING = 0x10
_FIXED_FILE = 0x1
_CHANGES = ("WRITE", "SPLICE", "FALLOCATE", "FTRUNCATE")
"""The name prefixes of the operations that change a file."""
_COUNT = re.compile(rb"^SQEs:\t(\d+)$", re.MULTILINE)
_REQUEST = re.compile(rb"^ *\d+: opcode:([A-Z]\w*), fd:(-?\d+), flags:([0-9a-f]+),", re.MULTILINE)


class RingRequests(NamedTuple):
    synced: list[OpenFile]
    changed: list[OpenFile]
    """The files that are changed. The description has no lengths, so these changes cannot be undone."""


def read_pending_requests(call: Call) -> RingRequests | None:
    """Returns the files that an io_uring_enter will sync or change, or None if that is unknown.

    Raises OSError.
    """
    found = RingRequests([], [])
    _, to_submit, _, flags, *_ = call.arguments
    if not to_submit & 0xFFFFFFFF:
        return found
    if flags & _ENTER_REGISTERED_RING:
        return None
    if os.readlink(call.link) != "anon_inode:[io_uring]":  # The call will fail.
        return found

    with open(f"/proc/{call.thread}/fdinfo/{call.descriptor}", "rb") as info:
        description = info.read()
    count = _COUNT.search(description)
    requests = _REQUEST.findall(description)
    if count is None or int(count[1]) != len(requests):  # Older kernels do not list them.
        return None

    for operation, descriptor, request_flags in requests:
        is_sync = operation == b"FSYNC"
        if not (is_sync or operation.decode().startswith(_CHANGES)):
            continue
        if int(request_flags, 16) & _FIXED_FILE:
            return None
        (found.synced if is_sync else found.changed).append(OpenFile(call.thread, int(descriptor)))
    return found


def is_polling(thread: int) -> bool:
    """Returns whether this is the kernel thread of a ring with SETUP_SQPOLL."""
    with suppress(OSError), open(f"/proc/{thread}/comm", "rb") as name:
        return name.read().startswith(b"iou-sqp-")
    return False
