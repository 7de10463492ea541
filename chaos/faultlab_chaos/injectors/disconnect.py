"""Resets a TCP connection of another process, through a copy of that process's descriptor.

`ss --kill` does the same with less work, but needs CONFIG_INET_DIAG_DESTROY, which the kernels of WSL 2,
Docker Desktop and RHEL lack. A copy needs only the right to trace the process. See pidfd_getfd(2).

Without that right, a fault is refused only if there is an older connection to reset.

A `reject` rule would tell an idle caller only at its next request, and lose that request.
"""

import errno
import os
from collections.abc import Collection, Iterator
from contextlib import ExitStack, suppress
from typing import NamedTuple

from faultlab_chaos import linux_calls
from faultlab_chaos.tracing.processes import list_processes, map_sockets, read_network_inode


class Descriptor(NamedTuple):
    """A process's descriptor of the socket with this inode."""

    pid: int
    number: int
    inode: int


def find_descriptors(inodes: Collection[int], network_inode: int) -> dict[int, Descriptor]:
    """Returns a descriptor for each of the sockets that a visible process has open, by the socket's inode."""
    found: dict[int, Descriptor] = {}
    if not inodes:
        return found
    for pid in _list_processes(network_inode):
        sockets = map_sockets(pid)
        found |= {inode: Descriptor(pid, sockets[inode], inode) for inode in sockets.keys() & inodes}
        if len(found) == len(inodes):
            break
    return found


def disconnect(descriptor: Descriptor) -> bool:
    """Resets the connection at both ends. Returns False if the descriptor has been closed. Raises OSError."""
    with ExitStack() as stack:
        try:
            pidfd = linux_calls.pidfd_open(descriptor.pid)
            stack.callback(os.close, pidfd)
            copy = linux_calls.pidfd_getfd(pidfd, descriptor.number)
        except OSError as error:
            if error.errno in (errno.ESRCH, errno.EBADF):
                return False
            raise
        stack.callback(os.close, copy)
        if os.readlink(f"/proc/self/fd/{copy}") != f"socket:[{descriptor.inode}]":
            return False  # The number has been reused.
        try:
            linux_calls.disconnect(copy)
        except OSError as error:
            # Linux 6.4, 6.5 and some stable kernels of 2023 refuse while a thread is blocked on the socket.
            if error.errno != errno.EBUSY:
                raise
        # Without this, a read after the first error would fail with ENOTCONN. No real reset causes that, so
        # libpq keeps using the connection. The call takes effect although it fails with ENOTCONN itself.
        with suppress(OSError):
            linux_calls.shutdown(copy)
    return True


def _list_processes(network_inode: int) -> Iterator[int]:
    """Yields the pids of all visible processes.

    Those in this network namespace come first, as they nearly always hold its sockets.
    """
    others: list[int] = []
    for pid in list_processes():
        with suppress(OSError):  # It has ended, or may not be inspected.
            if read_network_inode(pid) == network_inode:
                yield pid
            else:
                others.append(pid)
    yield from others
