"""Kills this process's descendants when it exits, even by SIGKILL. Does nothing outside Linux.

A parent-death signal is not enough: it misses grandchildren, fires when the spawning thread ends, and must be
requested at every spawn. Instead a small watchdog process waits for this one to exit, and kills every process
that inherited its marker in the environment.
"""

import os
import secrets
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

_MARK = "FAULTLAB_STARTED_BY"
_PAUSE_S = 0.02
_MAX_SWEEPS = 500
"""The limit on sweeps, in case a process cannot be killed."""

_guarded_pids: set[int] = set()
"""Holds this process's id once its watchdog runs."""


def end_descendants_with_me() -> None:
    """Starts a watchdog process that kills all descendants when this process ends.

    Call it before starting any, because they are found by a marker that it adds to the environment. Does
    nothing outside Linux, or when called again.
    """
    if sys.platform != "linux" or os.getpid() in _guarded_pids:
        return
    # Imported here, because the watchdog runs this file with nothing but the standard library.
    from faultlab.linux_calls import pidfd_open

    mark = f"{os.getpid()}-{secrets.token_hex(8)}"
    own_pidfd = pidfd_open(os.getpid())
    try:
        # The watchdog has no marker, is out of reach of Ctrl-C, and holds no pipe open. Its standard input
        # becomes readable when this process exits.
        watchdog = subprocess.Popen(
            (sys.executable, "-IS", __file__, mark),
            env={},
            stdin=own_pidfd,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
    finally:
        os.close(own_pidfd)
    watchdog.returncode = 0  # It outlives this process, so `subprocess` must not warn that it still runs.
    os.environ[_MARK] = mark
    _guarded_pids.add(os.getpid())


def _sweep(mark: str) -> None:
    """Kills every process that has the marker in its environment, and repeats until none is left."""
    entry = f"{_MARK}={mark}".encode()
    for _ in range(_MAX_SWEEPS):
        marked_pids = [process for process in _list_pids() if entry in _read_environment(process)]
        if not marked_pids:
            return
        for process in marked_pids:
            try:
                os.kill(process, signal.SIGKILL)
            except ProcessLookupError:
                continue
        time.sleep(_PAUSE_S)


def _list_pids() -> list[int]:
    """Returns the IDs of all processes that are visible in `/proc`."""
    return [int(path.name) for path in Path("/proc").iterdir() if path.name.isdigit()]


def _read_environment(process: int) -> list[bytes]:
    """Returns a process's environment; empty if it has exited or is not ours."""
    try:
        return Path(f"/proc/{process}/environ").read_bytes().split(b"\0")
    except OSError:
        return []


if __name__ == "__main__":
    select.select([0], [], [])
    _sweep(sys.argv[1])
