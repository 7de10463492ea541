"""The tracer's side of failpoints; the program's side is `faultlab.runtime.failpoints`.

A program reports a failpoint by queueing SIGWINCH for its own thread, with the name's CRC-32 as the value.
To avoid that cost while nobody waits, it may offer a page of flags: a memfd called `faultlab-moments`.
"""

import os
import zlib
from collections.abc import Collection
from contextlib import suppress

from faultlab_chaos.tracing.processes import read_process_tree
from faultlab_chaos.tracing.tracee import Tracee

UNNAMED = "beforeWrite"
"""The failpoint that a SIGWINCH without a value means."""
_PAGE = "/memfd:faultlab-moments (deleted)"
_FLAG_BYTES = 4096
_SI_QUEUE = -1


def to_code(name: str) -> int:
    """Returns the number by which a signal names this failpoint."""
    return zlib.crc32(name.encode())


def read_reported_code(tracee: Tracee) -> int:
    """Returns the code of the failpoint at which a thread has stopped with SIGWINCH."""
    origin, value = tracee.signal_info()
    return value if origin == _SI_QUEUE else to_code(UNNAMED)


class FlagPages:
    """The flag pages of a container's processes."""

    def __init__(self, process: int) -> None:
        self._process = process
        self._pages: dict[int, int] = {}
        """An open descriptor for each process that has a page."""

    def discover(self) -> None:
        """Opens the pages of new processes and of those that were still starting, and closes the pages of
        processes that have ended.
        """
        processes = read_process_tree(self._process).keys()
        for process in self._pages.keys() - processes:
            os.close(self._pages.pop(process))
        for process in processes - self._pages.keys():
            with suppress(OSError), os.scandir(f"/proc/{process}/fd") as links:
                if page := next((link for link in links if os.readlink(link) == _PAGE), None):
                    self._pages[process] = os.open(page, os.O_WRONLY | os.O_NONBLOCK)

    def write(self, codes: Collection[int]) -> None:
        """Asks the program to report exactly these failpoints, and acknowledges the last one that it
        reported.
        """
        flags = bytearray(_FLAG_BYTES)
        for code in codes:
            flags[0] = flags[1] = flags[2 + code % (_FLAG_BYTES - 2)] = 1
        for page in self._pages.values():
            with suppress(OSError):
                os.pwrite(page, flags, 0)
