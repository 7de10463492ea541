"""The descendants of this process, including those whose parent has exited."""

import ctypes
import os
from contextlib import suppress
from typing import Final

import psutil

_PR_SET_CHILD_SUBREAPER: Final = 36


def become_subreaper() -> None:
    """Makes Linux hand orphaned descendants to this process instead of init. Raises OSError."""
    if ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        number = ctypes.get_errno()
        raise OSError(number, f"prctl(PR_SET_CHILD_SUBREAPER): {os.strerror(number)}")


class ProcessTree:
    """All processes that this process starts from now on, and their descendants. It must be a subreaper."""

    def __init__(self) -> None:
        # A shell that execs us may leave us children of its own, such as the `tee` of its log.
        self._inherited = set(psutil.Process().children())

    def find_alive(self) -> list[psutil.Process]:
        """Returns the running processes, parents first, so a script is signalled before its next line."""
        found: list[psutil.Process] = []
        for child in psutil.Process().children():
            if child not in self._inherited:
                with suppress(psutil.Error):
                    found += [child, *child.children(recursive=True)]
        return [process for process in found if _is_running(process)]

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
