"""The descendants of this process, including those whose parent has exited."""

import ctypes
import os
import sys
from contextlib import suppress
from typing import Final

import psutil

HAS_SUBREAPER: Final = sys.platform == "linux"
_PR_SET_CHILD_SUBREAPER: Final = 36


def become_subreaper() -> None:
    """Makes Linux hand orphaned descendants to this process instead of init. Raises OSError."""
    if ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        number = ctypes.get_errno()
        raise OSError(number, f"prctl(PR_SET_CHILD_SUBREAPER): {os.strerror(number)}")


class ProcessTree:
    """All processes that this process starts from now on, and their descendants.

    A subreaper sees all of them. Any other process sees an orphan only if `find_alive` was called while the
    orphan's parent still ran.
    """

    def __init__(self) -> None:
        # A shell that execs us may leave us children of its own, such as the `tee` of its log.
        self._inherited = set(psutil.Process().children())
        self._known: list[psutil.Process] = []

    def find_alive(self) -> list[psutil.Process]:
        """Returns the running processes, parents first, so a script is signalled before its next line.

        Remembers them, so that they are still found after their parents have exited.
        """
        children = [child for child in psutil.Process().children() if child not in self._inherited]
        found: dict[psutil.Process, None] = {}
        for root in (*children, *self._known):
            if root not in found:
                with suppress(psutil.Error):
                    found |= dict.fromkeys([root, *root.children(recursive=True)])
        self._known = [process for process in found if _is_running(process)]
        return self._known

    def terminate(self) -> None:
        """Sends SIGTERM to each running process of the tree that we may signal, parents first."""
        for process in self.find_alive():
            with suppress(psutil.Error):
                process.terminate()

    def kill(self) -> None:
        """Sends SIGKILL to each process that we may signal.

        One may fork meanwhile, so repeat until none is alive.
        """
        for process in self.find_alive():
            with suppress(psutil.Error):
                process.kill()

    def has_children(self) -> bool:
        """Returns whether a subreaper has any descendant left, and reaps the children that have ended.

        `find_alive` may miss a process whose parent dies during the scan. This method cannot: a parent stays
        our child until we reap it, and by then its orphans are our children.
        """
        children = [child for child in psutil.Process().children() if child not in self._inherited]
        for child in children:
            with suppress(ChildProcessError):
                os.waitpid(child.pid, os.WNOHANG)
        return bool(children)


def _is_running(process: psutil.Process) -> bool:
    """Returns whether a process is alive and not a zombie. Assumes so if access is denied."""
    try:
        # A process whose main thread has exited looks like a zombie while its other threads work.
        zombie = process.status() == psutil.STATUS_ZOMBIE and process.num_threads() <= 1
        return bool(process.is_running()) and not zombie
    except psutil.AccessDenied:
        return True
    except psutil.NoSuchProcess:
        return False
