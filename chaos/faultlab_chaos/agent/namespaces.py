"""Opens network namespaces and runs functions inside them.

Keep a descriptor open only while working with it, because it keeps a dead pod's namespace and veth alive.
Entering a namespace affects only the calling thread. That must be a worker thread that runs nothing else
meanwhile, never the event loop's. Sockets created inside stay in the namespace and can be used from any
thread. Threads and processes started inside stay there too, and keep the namespace alive until they end.
"""

import os
import sys
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import Final

from faultlab_chaos.errors import NamespaceRefused
from faultlab_chaos.linux_calls import CLONE_NEWNET, setns, unshare

_EXIT_STUCK_IN_NAMESPACE: Final = 70


class NetworkNamespace:
    """An open descriptor of a network namespace; a context manager that closes it."""

    def __init__(self, path: str | Path) -> None:
        """Raises NamespaceRefused if there is nothing at `path` (the process has ended) or no permission."""
        try:
            self.descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except OSError as error:
            raise NamespaceRefused(f"cannot open the network namespace {path}: {error.strerror}") from error
        self.inode = os.fstat(self.descriptor).st_ino
        """Identifies the namespace for as long as it exists."""

    def __enter__(self) -> NetworkNamespace:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        os.close(self.descriptor)

    def run[T](self, work: Callable[[], T]) -> T:
        """Runs `work` inside the namespace on the calling thread, and always switches the thread back.

        Raises NamespaceRefused if the kernel does not let this process enter. If the thread cannot switch
        back, the process exits, because later work would otherwise run in a pod's network. The faults then
        end with their leases.
        """
        original = os.open("/proc/thread-self/ns/net", os.O_RDONLY | os.O_CLOEXEC)
        try:
            try:
                setns(self.descriptor, CLONE_NEWNET)
            except OSError as error:
                raise NamespaceRefused(
                    f"cannot enter the pod's network namespace: {error.strerror}; the agent needs "
                    "CAP_SYS_ADMIN over it (a privileged container, or root of the lab's user namespace)"
                ) from error
            try:
                return work()
            finally:
                try:
                    setns(original, CLONE_NEWNET)
                except OSError as error:
                    print(f"cannot leave a pod's network namespace: {error.strerror}", file=sys.stderr)
                    os._exit(_EXIT_STUCK_IN_NAMESPACE)
        finally:
            os.close(original)


def read_host_inodes() -> frozenset[int]:
    """Returns the inodes of the network namespaces that must never be cut: this process's and PID 1's."""
    inodes: set[int] = set()
    for path in ("/proc/self/ns/net", "/proc/1/ns/net"):
        try:
            inodes.add(os.stat(path).st_ino)
        except OSError:
            continue  # PID 1 of another user: its namespace cannot be entered by this process either.
    return frozenset(inodes)


def enter_new_network() -> None:
    """Moves the calling thread into a new, empty network namespace; it ends with the thread.

    Raises OSError if the kernel does not let this process make namespaces.
    """
    unshare(CLONE_NEWNET)
