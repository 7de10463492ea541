"""A small process that outlives the router, and then ends the nodes and everything that they started.

It waits for the end of a pipe, which comes however the router dies. A child that has left its node's process
group is found by a token in its environment.
"""

import contextlib
import os
import secrets
import shutil
import signal
import subprocess
import sys
from typing import Final

import psutil

TOKEN: Final = "FAULTLAB_TEST_RUN"
_MAX_SWEEPS: Final = 20


class Reaper:
    """The router's end of the pipe."""

    def __init__(self, folder: str) -> None:
        """`folder` is removed at the end."""
        token = secrets.token_hex(16)
        self.environment = {**os.environ, TOKEN: token}
        """The environment for the nodes, which contains the token."""
        self._process = subprocess.Popen(
            # -P, because a student's own select.py or signal.py may lie in the current folder.
            [sys.executable, "-P", __file__, token, folder],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            start_new_session=True,
        )

    def watch(self, group: int) -> None:
        """Registers a process group to be killed at the end."""
        self._send(group)

    def forget(self, group: int) -> None:
        """Unregisters a process group, because its number may soon belong to another process."""
        self._send(-group)

    def finish(self) -> None:
        """Closes the pipe, which makes the reaper kill the run's processes and delete its folder, and waits
        until it has done so.
        """
        self._process.communicate()

    def _send(self, number: int) -> None:
        """Sends the reaper a process group's id: positive to register the group, negative to forget it."""
        assert self._process.stdin
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.write(b"%d\n" % number)


def _reap(token: str, folder: str) -> None:
    """Tracks process groups until stdin closes, then kills them and every process that has the token, and
    deletes `folder`.
    """
    groups: set[int] = set()
    for line in sys.stdin:
        if (number := int(line)) > 0:
            groups.add(number)
        else:
            groups.discard(-number)
    for group in groups:
        with contextlib.suppress(OSError):
            os.killpg(group, signal.SIGKILL)
    # A process may start another while the list is read.
    for _ in range(_MAX_SWEEPS):
        survivors = [candidate for candidate in psutil.process_iter() if _has_token(candidate, token)]
        if not survivors:
            break
        for process in survivors:
            with contextlib.suppress(psutil.Error):
                process.kill()
    shutil.rmtree(folder, ignore_errors=True)


def _has_token(process: psutil.Process, token: str) -> bool:
    """Returns whether the process's environment has the run's token; False if it cannot be read."""
    try:
        return bool(process.environ().get(TOKEN) == token)
    except psutil.Error, OSError:
        return False


if __name__ == "__main__":
    _reap(*sys.argv[1:])
