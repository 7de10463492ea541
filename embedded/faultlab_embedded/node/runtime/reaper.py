"""Exit statuses of the world's children. The process that runs this is PID 1 of the world.

Containers become its children by reparenting, and so does every orphan of a pod that shares the world's PID
namespace: all are waited for here, and nowhere else.
"""

import asyncio
import os
import signal
from collections import OrderedDict

_MAX_UNCLAIMED_EXITS = 1024


class Reaper:
    """Reaps all children and delivers their exit codes.

    Call `install` once, on the loop that owns SIGCHLD.
    """

    def __init__(self) -> None:
        self._awaited: dict[int, asyncio.Future[int]] = {}
        self._unclaimed: OrderedDict[int, int] = OrderedDict()

    def install(self) -> None:
        """Starts reaping children. No other part of the process may call waitpid afterwards."""
        asyncio.get_running_loop().add_signal_handler(signal.SIGCHLD, self.reap)
        self.reap()

    def watch_exit(self, pid: int) -> asyncio.Future[int]:
        """Returns a future of the child's exit code (128 + N if signal N ended it).

        The codes of children that exit before this call are remembered, up to the latest 1024.
        """
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        if pid in self._unclaimed:
            future.set_result(self._unclaimed.pop(pid))
        else:
            self._awaited[pid] = future
        return future

    def reap(self) -> None:
        """Collects every child that has ended, without blocking, and delivers its exit code (128 + N for
        signal N).
        """
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            code = os.waitstatus_to_exitcode(status)
            self._deliver(pid, code if code >= 0 else 128 - code)

    def _deliver(self, pid: int, code: int) -> None:
        """Passes a child's exit code to its waiter, or keeps the code for a waiter that comes later."""
        future = self._awaited.pop(pid, None)
        if future is not None:
            if not future.done():
                future.set_result(code)
            return
        self._unclaimed[pid] = code
        if len(self._unclaimed) > _MAX_UNCLAIMED_EXITS:
            self._unclaimed.popitem(last=False)
