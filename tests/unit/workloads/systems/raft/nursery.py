"""Members that need not start Python and import everything: processes forked off one that did so once.

That takes most of the processor time of a member in a test. `start` gives what tests use of subprocess.Popen.
test_program.py holds the program as users start it.
"""

import contextlib
import functools
import gc
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Sequence
from typing import IO

MAX_REQUEST_BYTES = 65_536


class Process:
    """A member that runs; signals and waits as subprocess.Popen does."""

    def __init__(self, pid: int, ending: socket.socket) -> None:
        self.pid, self.returncode = pid, None
        self._ending = ending

    def poll(self) -> int | None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        if self.returncode is None:
            self._ending.settimeout(timeout)
            try:
                self.returncode = int(self._ending.recv(16))
            except (TimeoutError, BlockingIOError):
                raise subprocess.TimeoutExpired(f"member {self.pid}", timeout or 0) from None
            self._ending.close()
        return self.returncode

    def send_signal(self, number: signal.Signals) -> None:
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def start(arguments: Sequence[str], log: IO[bytes]) -> Process:
    """`faultlab-node ARGUMENTS`, with its standard error in that file."""
    ending, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        socket.send_fds(_nursery(), [json.dumps(arguments).encode()], [theirs.fileno(), log.fileno()])
    return Process(int(ending.recv(16)), ending)


@functools.cache
def _nursery() -> socket.socket:
    """Asks the process that forks; it ends when this end is closed, at the latest with this process."""
    asking, asked = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with asked:
        subprocess.Popen([sys.executable, __file__, str(asked.fileno())], pass_fds=[asked.fileno()])
    return asking


def _serve(asked: socket.socket) -> None:
    import aiohttp.web  # noqa: F401

    from faultlab.node import main

    gc.collect()  # a member collects as it begins: it has little to look at then
    gc.freeze()

    while True:
        request, files, _, _ = socket.recv_fds(asked, MAX_REQUEST_BYTES, 2)
        if not request:
            return
        if os.fork() == 0:
            asked.close()
            ending, log = files
            if _is_member(socket.socket(fileno=ending)):
                os.dup2(log, sys.stderr.fileno())
                main(json.loads(request))
            return
        for file in files:
            os.close(file)
        with contextlib.suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass


def _is_member(ending: socket.socket) -> bool:
    """Forks once more. The parent says the member's pid, and how it ended once it has; then it is done."""
    pid = os.fork()
    if pid == 0:
        ending.close()
        return True
    ending.send(b"%d" % pid)
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    with contextlib.suppress(OSError):
        ending.send(b"%d" % code)
    return False


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a terminal's Ctrl-C is for those who ask
    _serve(socket.socket(fileno=int(sys.argv[1])))
